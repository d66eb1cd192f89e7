//! `fuzz` runs many seeds, and reports what failed. `merge` reports on a campaign that ran in shards.
//!
//! | What | Files |
//! |---|---|
//! | Arguments | `args.rs`, `shard_number.rs` |
//! | Running | `running.rs` runs seeds, `tally.rs` has their results. `servers/` adds to both for real servers |
//! | Campaigns that outlive a process | `shard.rs`, `merge.rs`, `forever.rs`; their files: `checkpoint.rs` |
//! | Failures | `triage.rs` lists the distinct ones, `shrinking.rs` writes their folders |
//! | `--out` | `campaign_files.rs` names the files of a campaign |
//! | Reports | `report.rs` makes them: `summary.rs` (text, with `counters.rs` and `properties.rs`), `document.rs` (JSON), `page.rs` (HTML) |

mod args;
mod campaign_files;
mod checkpoint;
mod counters;
mod document;
mod forever;
mod merge;
mod page;
mod plan_hashes;
mod properties;
mod report;
mod running;
#[cfg(feature = "os")]
mod servers;
mod shard;
mod shard_number;
mod shrinking;
mod summary;
mod tally;
mod triage;

use std::ops::Range;
use std::time::Instant;

pub(super) use self::args::{FuzzArgs, MergeArgs};
use self::checkpoint::{Identity, hash_of_program};
pub(super) use self::counters::{DEFINITIONS, family_of};
pub(super) use self::merge::Shards;
use self::plan_hashes::PlanHashes;
use self::report::{Reporter, Sample};
use self::running::Fuzzer;
use self::tally::Tally;
use self::triage::Triage;
pub(super) use self::triage::{signatures, signatures_in};
use super::protocol::{Found, Outcome};
use super::session::Session;
use sim_engine::base::map_of;
use sim_engine::base::private_paths::{from_project, hide};

pub(super) fn run(session: &Session, args: &FuzzArgs, found: Found) -> Outcome {
    let (started, seeds) = (Instant::now(), seeds_of(session, args, &found)?);
    let _called = super::again::runs_seeds(session.command.clone(), session.options(&args.target, &args.engine));
    let sample = sample_of(args, &found);
    let mut reporter = Reporter::new(session, &args.report, (&args.target, &args.engine), found, seeds, sample)?;
    let names_seeds = args.seeds.is_some() || args.count.is_none() && session.environment.seed.is_some();
    reporter.is_replay = names_seeds && reporter.seeds.end - reporter.seeds.start == 1;
    reporter.is_endless = args.forever;
    let is_replay =
        session.environment.only_replayed().is_some() && args.seeds.is_none() && args.count.is_none() && !args.forever;
    reporter.shrinks &= !is_replay || args.report.shrink_time.is_some();
    let fuzzer = Fuzzer { args, reporter, started };
    match (&args.report.out, args.shard) {
        (Some(out), Some(shard)) => shard::run(&fuzzer, identity_of(&fuzzer), shard, out),
        (Some(out), None) if args.forever => forever::run(&fuzzer, identity_of(&fuzzer), out),
        _ => run_whole(fuzzer, sample),
    }
}

fn sample_of(args: &FuzzArgs, found: &Found) -> Sample {
    // The page in `--out` always lists the checkers, and the sample of a real server needs no run.
    let may_wait =
        args.report.out.is_none() && args.time.is_none() && found.scenario.subject().platform.has_further_runs;
    if args.fail_fast && may_wait { Sample::FirstSeed } else { Sample::Whole(args.time) }
}

/// Runs a campaign that begins and ends with this process.
fn run_whole(mut fuzzer: Fuzzer<'_>, sample: Sample) -> Outcome {
    let reporter = &fuzzer.reporter;
    let earlier = Triage::earlier(reporter)?;
    let (mut tally, mut problems) = (Tally::new(reporter.seeds.start), Vec::new());
    fuzzer.run(&mut tally, reporter.seeds.end, &mut |_, _| Ok(()))?;
    fuzzer.reporter.left_out = fuzzer.left_out(&tally);
    if matches!(sample, Sample::FirstSeed) {
        problems.extend(fuzzer.reporter.end_sample(&tally).err());
    }
    fuzzer.reporter.conclude(&tally, earlier, problems)
}

fn identity_of(Fuzzer { args, reporter, .. }: &Fuzzer<'_>) -> Identity {
    let PlanHashes { plans, plans_anywhere } = PlanHashes::of(&reporter.scenario);
    let here = std::env::current_dir().ok().filter(|_| !reporter.session.files.0.is_empty());
    Identity {
        subject: reporter.scenario.subject().name.to_owned(),
        scenario: reporter.scenario.name.to_owned(),
        without: args.target.without.clone(),
        narrowing: args.target.narrowing.clone(),
        engine: reporter.scenario.engine(),
        files: map_of(
            reporter
                .session
                .files
                .0
                .iter()
                .map(|(option, path)| ((*option).to_owned(), hide(&path.to_string_lossy()).into())),
        ),
        started_in: here.and_then(|folder| from_project(&folder).into_os_string().into_string().ok()),
        is_guided: false,
        seeds: reporter.seeds.clone(),
        shard: args.shard,
        plans,
        plans_anywhere,
        program: hash_of_program(),
    }
}

/// The seeds to run: those of the command line, those of the environment, or the usual ones.
fn seeds_of(session: &Session, args: &FuzzArgs, found: &Found) -> Result<Range<u64>, String> {
    // The few seeds that real servers have by default would leave most of the time unused. Shards divide a fixed range.
    let fills_time = args.time.is_some() && args.shard.is_none() && found.scenario.subject().platform.is_slow;
    let seeds = match (&args.seeds, args.count) {
        (Some(seeds), _) => seeds.clone(),
        (None, Some(0)) => return Err("--count: 0 runs would test nothing; it must be at least 1".to_owned()),
        (None, Some(count)) => 0..count,
        (None, None) if args.forever => 0..u64::MAX,
        (None, None) if args.budget_events.is_some() || fills_time => session.environment.seeds_or(0..u64::MAX),
        (None, None) => session.environment.seeds_or(0..session.default_count),
    };
    if seeds.is_empty() {
        return Err("RAFT_SIM_SEEDS: 0 runs would test nothing; it must be at least 1".to_owned());
    }
    Ok(seeds)
}
