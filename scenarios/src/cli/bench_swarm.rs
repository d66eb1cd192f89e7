//! The second half of `raft-sim bench`: how fast the default scenario runs, and how fast those of its runs are in which
//! a class of faults occurred.

use std::time::{Duration, Instant};

use crate::catalogue;
use crate::subjects::CatalogueSubject;
use serde::Serialize;
use sim::command_line::hex;
use sim::command_line::numbers::{counted, grouped, per_second};
use sim::{CampaignReport, FaultClass};

use super::bench::{RunPlan, row};

/// What `bench --json` prints about the default scenario. Rates are per second of real time, on one thread.
#[derive(Serialize)]
pub(super) struct Swarm {
    scenario: &'static str,
    seeds: u64,
    wall_ms: u64,
    events: u64,
    deliveries: u64,
    events_per_second: u64,
    ns_per_event: u64,
    virtual_seconds_per_second: u64,
    trace_hash: String,
    failures: usize,
    classes: Vec<FaultClassSpeed>,
}

/// The speed of the runs in which faults of a class took effect. Most runs have faults of many classes, so the
/// percentages add up to more than 100.
#[derive(Serialize)]
struct FaultClassSpeed {
    name: &'static str,
    runs: u64,
    /// How often a fault of the class took effect, in all runs together.
    strikes: u64,
    events: u64,
    events_percent: u64,
    events_per_second: u64,
}

/// Totals over the runs in which faults of a class took effect.
#[derive(Clone, Default)]
struct ClassTotals {
    runs: u64,
    events: u64,
    wall: Duration,
}

/// Runs the first `seeds` seeds of the default scenario, and measures the time of each.
pub(super) fn measure<S: CatalogueSubject>(seeds: u64, run_plan: RunPlan<S>) -> Result<Swarm, String> {
    let scenario = catalogue::find::<S>(catalogue::DEFAULT, None)?;
    let mut report = CampaignReport::default();
    let mut wall = Duration::ZERO;
    let mut totals = vec![ClassTotals::default(); FaultClass::ALL.len()];
    for seed in 0..seeds {
        let plan = scenario.plan(seed);
        let started = Instant::now();
        let run = run_plan(&plan, seed).map_err(|problem| problem.to_string())?;
        let took = started.elapsed();
        wall += took;
        for (class, total) in FaultClass::ALL.iter().zip(&mut totals) {
            if run.totals.faults[*class] > 0 {
                total.runs += 1;
                total.events += run.totals.events;
                total.wall += took;
            }
        }
        report.add(run);
    }
    let events = report.totals.events;
    let classes = FaultClass::ALL.iter().zip(totals).filter(|(_, total)| total.runs > 0);
    let nanos = u64::try_from(wall.as_nanos()).unwrap_or(u64::MAX);
    Ok(Swarm {
        scenario: scenario.name,
        seeds,
        wall_ms: nanos / 1_000_000,
        events,
        deliveries: report.totals.deliveries,
        events_per_second: per_second(events, wall),
        ns_per_event: nanos / events.max(1),
        virtual_seconds_per_second: report.totals.virtual_ns / nanos.max(1),
        trace_hash: hex(report.trace_hash),
        failures: report.failures.len(),
        classes: classes
            .map(|(class, ClassTotals { runs, events: of_class, wall })| FaultClassSpeed {
                name: class.name(),
                runs,
                strikes: report.totals.faults[*class],
                events: of_class,
                events_percent: 100 * of_class / events.max(1),
                events_per_second: per_second(of_class, wall),
            })
            .collect(),
    })
}

impl Swarm {
    pub(super) fn text(&self) -> String {
        let events = format!("{}  ({} ns each)", grouped(self.events_per_second), self.ns_per_event);
        let mut text = format!(
            "\n\n{}, with all faults and features: {} in {} ms",
            self.scenario,
            counted(self.seeds, "seed"),
            grouped(self.wall_ms)
        );
        text += &row("virtual seconds a second", &grouped(self.virtual_seconds_per_second));
        text += &row("events a second", &events);
        text += &row("trace hash", &self.trace_hash);
        if self.failures > 0 {
            text += &row("runs that failed", &self.failures.to_string());
        }
        text += "\n  runs with faults of a class     runs   faults  of all events  events a second";
        for FaultClassSpeed { name, runs, strikes, events_percent, events_per_second, .. } in &self.classes {
            text += &format!(
                "\n    {name:<24} {:>9} {:>9} {events_percent:>12} % {:>15}",
                grouped(*runs),
                grouped(*strikes),
                grouped(*events_per_second)
            );
        }
        text
    }
}
