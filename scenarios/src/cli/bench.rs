//! `raft-sim bench`: measures how fast runs are.

use std::ffi::OsString;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use crate::catalogue::bench_plan;
#[cfg(feature = "tikv-raft")]
use crate::subjects::tikv_raft::TikvRaft;
use crate::subjects::{CatalogueSubject, SubjectName};
use crate::subjects::{kvstore_go::KvstoreGo, kvstore_subject::KvstoreServer, raft_core_subject::RaftCore};
use clap::Parser;
use serde::Serialize;
use sim::choices::Choices;
use sim::command_line::numbers::{counted, grouped, per_second};
use sim::command_line::{exit_code, hex, print, print_json};
use sim::plan::PlanError;
use sim::run::run_plan_with_general_checkers;
use sim::{CampaignReport, Plan, RunReport, Subject, run_plan};

use super::bench_swarm::{self, Swarm};
use super::full::{VERSION, parsed};

/// Measure the speed of a fixed workload, and of the default scenario by fault class
#[derive(Parser, Debug)]
struct Args {
    /// The protocol to test; `list` shows all
    #[arg(long, value_name = "NAME", default_value = SubjectName::default().name())]
    subject: SubjectName,
    /// Number of seeds of the fixed workload
    #[arg(long, value_name = "N", default_value_t = 20, value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    count: u64,
    /// Length of each run of the fixed workload, in virtual seconds
    #[arg(long, value_name = "S", default_value_t = 60, value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    virtual_seconds: u64,
    /// Number of seeds of the default scenario, which run afterwards; 0 leaves them out
    #[arg(long, value_name = "N", default_value_t = 400, value_parser = clap::value_parser!(u64).range(..=1_000_000))]
    swarm_count: u64,
    /// Print one JSON document instead of text
    ///
    /// Its main keys are `events_per_second`, `virtual_seconds_per_second`, `ns_per_event`, `peak_memory_kib`,
    /// `trace_hash`, `checkers`, and `swarm` for the default scenario.
    #[arg(long)]
    json: bool,
}

/// The checkers that are on in the fixed workload. The default scenario always has all.
#[derive(Clone, Copy, Serialize)]
#[serde(rename_all = "snake_case")]
enum Checkers {
    All,
    /// Those that any protocol can get, without the subject's own.
    General,
}

/// What `bench --json` prints. Rates are per second of real time, on one thread.
#[derive(Serialize)]
struct Document {
    subject: &'static str,
    seeds: u64,
    virtual_seconds_per_seed: u64,
    checkers: Checkers,
    wall_ms: u64,
    events: u64,
    deliveries: u64,
    elections: u64,
    commits: u64,
    events_per_second: u64,
    deliveries_per_second: u64,
    virtual_seconds_per_second: u64,
    ns_per_event: u64,
    ns_per_delivery: u64,
    peak_memory_kib: Option<u64>,
    trace_hash: String,
    failures: usize,
    #[serde(skip_serializing_if = "Option::is_none")]
    swarm: Option<Swarm>,
    version: &'static str,
}

pub(super) fn run(arguments: Vec<OsString>) -> Result<ExitCode, String> {
    let Some(args) = parsed::<Args>(arguments)? else { return Ok(ExitCode::SUCCESS) };
    match args.subject {
        SubjectName::RaftCore => measure::<RaftCore>(
            &args,
            Checkers::General,
            [run_plan_with_general_checkers::<RaftCore>, run_plan::<RaftCore>],
        ),
        SubjectName::Kvstore => measure::<KvstoreServer>(&args, Checkers::All, [run_plan::<KvstoreServer>; 2]),
        SubjectName::KvstoreGo => measure::<KvstoreGo>(&args, Checkers::All, [run_plan::<KvstoreGo>; 2]),
        #[cfg(feature = "tikv-raft")]
        SubjectName::TikvRaft => measure::<TikvRaft>(&args, Checkers::All, [run_plan::<TikvRaft>; 2]),
    }
}

/// [`run_plan`] for the subject `S`.
pub(super) type RunPlan<S> = fn(&Plan<<S as Subject>::Settings>, u64) -> Result<RunReport, PlanError>;

/// `run_workload` makes the runs of the fixed workload, with `checkers`. `run_swarm` makes those of the swarm.
fn measure<S: CatalogueSubject>(
    args: &Args,
    checkers: Checkers,
    [run_workload, run_swarm]: [RunPlan<S>; 2],
) -> Result<ExitCode, String> {
    let mut report = CampaignReport::default();
    let mut wall = Duration::ZERO;
    for seed in 0..args.count {
        let plan = bench_plan::<S>(&mut Choices::new(seed).plan(), args.virtual_seconds * 1_000);
        let started = Instant::now();
        let run = run_workload(&plan, seed).map_err(|problem| problem.to_string())?;
        wall += started.elapsed();
        report.add(run);
    }
    let nanos = u64::try_from(wall.as_nanos()).unwrap_or(u64::MAX);
    let document = Document {
        subject: S::NAME,
        seeds: args.count,
        virtual_seconds_per_seed: args.virtual_seconds,
        checkers,
        wall_ms: nanos / 1_000_000,
        events: report.totals.events,
        deliveries: report.totals.deliveries,
        elections: report.totals.elections,
        commits: report.totals.commits,
        events_per_second: per_second(report.totals.events, wall),
        deliveries_per_second: per_second(report.totals.deliveries, wall),
        virtual_seconds_per_second: report.totals.virtual_ns / nanos.max(1),
        ns_per_event: nanos / report.totals.events.max(1),
        ns_per_delivery: nanos / report.totals.deliveries.max(1),
        peak_memory_kib: peak_memory_kib(),
        trace_hash: hex(report.trace_hash),
        failures: report.failures.len(),
        swarm: (args.swarm_count > 0).then(|| bench_swarm::measure::<S>(args.swarm_count, run_swarm)).transpose()?,
        version: VERSION,
    };
    if args.json {
        print_json(&document)?;
    } else {
        print(&text(&document))?;
    }
    Ok(ExitCode::from(exit_code(report.failures.iter().map(|(_, failure)| failure))))
}

/// The measurements as text: those of the fixed workload, and then those of the default scenario.
fn text(document: &Document) -> String {
    let Document { subject, seeds, virtual_seconds_per_seed, .. } = document;
    let memory = document.peak_memory_kib.map_or_else(|| "unknown".to_owned(), |kib| format!("{} KiB", grouped(kib)));
    let checkers = match document.checkers {
        Checkers::All => "all checkers on",
        Checkers::General => "general checkers on, its own checkers off",
    };
    let mut text = format!(
        "{subject}: {} of {} in {} ms, one thread, {checkers}",
        counted(*seeds, "seed"),
        counted(*virtual_seconds_per_seed, "virtual second"),
        grouped(document.wall_ms)
    );
    for (label, value) in [
        ("virtual seconds a second", grouped(document.virtual_seconds_per_second)),
        ("events a second", format!("{}  ({} ns each)", grouped(document.events_per_second), document.ns_per_event)),
        (
            "deliveries a second",
            format!("{}  ({} ns each)", grouped(document.deliveries_per_second), document.ns_per_delivery),
        ),
        (
            "per seed",
            format!(
                "{} events, {} deliveries, {} commits, {} elections",
                grouped(document.events / seeds),
                grouped(document.deliveries / seeds),
                grouped(document.commits / seeds),
                grouped(document.elections / seeds)
            ),
        ),
        ("peak memory", memory),
        ("trace hash", document.trace_hash.clone()),
    ] {
        text += &row(label, &value);
    }
    text + &document.swarm.as_ref().map_or(String::new(), Swarm::text)
}

/// A line of the report, with the line break before it.
pub(super) fn row(label: &str, value: &str) -> String {
    format!("\n  {label:<24}  {value}")
}

/// The most memory that this process has used so far. `None` where the system does not say.
fn peak_memory_kib() -> Option<u64> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"))?;
    line.trim().strip_suffix("kB")?.trim().parse().ok()
}
