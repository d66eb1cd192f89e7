//! The arguments of `fuzz` and `merge`.

use std::ops::Range;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args as ClapArgs;

use super::shard_number::Shard;
use crate::command_line::args::{Target, parse_time};
use crate::command_line::engine::EngineArgs;
use crate::command_line::known::KnownArgs;
use crate::command_line::session::processors;
use sim_engine::base::environment::parse_seeds;

#[derive(ClapArgs, Debug, Default)]
pub(in crate::command_line) struct FuzzArgs {
    #[command(flatten)]
    pub(in crate::command_line) target: Target,
    #[command(flatten)]
    pub(super) engine: EngineArgs,
    /// Number of seeds to run, starting at 0
    #[arg(long, value_name = "N", conflicts_with = "seeds")]
    pub(super) count: Option<u64>,
    /// Range of seeds to run; B is not included
    #[arg(long, value_name = "A..B", value_parser = parse_seeds)]
    pub(super) seeds: Option<Range<u64>>,
    /// Start no new seed after this time (90s, 5m, 1h). With real servers, it replaces the default of --count, and a
    /// run that goes on for much longer is stopped
    ///
    /// With real servers, runs that are still under way then get a grace period: a tenth of --time, and at least 30 s.
    /// For a --time under 3 s, they get ten times --time, and at least 2 s.
    ///
    /// After the grace period, the simulator stops the remaining runs, and checks their histories so far. The summary
    /// lists them as `UNFINISHED`, and a resumed campaign does not run them again. Unfinished runs make the exit code 6
    /// only if no run has finished. In contrast, runs that a signal stops are not counted, and a resumed campaign runs
    /// them again.
    ///
    /// A campaign with `--time` ends early if real servers answer no request in the first 100 seeds, so that a broken
    /// set-up does not use up the time. Servers without a workload must print a fact instead. This rule does not apply
    /// to shards, to `--forever`, or if you have chosen the seeds.
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    pub(super) time: Option<Duration>,
    /// Stop at the first seed that fails
    #[arg(long)]
    pub(super) fail_fast: bool,
    /// Stop after this many failing seeds
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub(super) enough: Option<u64>,
    /// Start no new seed after this many events in total. Without --count or --seeds, the number of seeds has no
    /// other limit
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub(super) budget_events: Option<u64>,
    /// Run part K of N of the seeds, counted from 0, and store the results in --out for `merge`. auto/N takes K from
    /// SLURM_ARRAY_TASK_ID or JOB_COMPLETION_INDEX. Repeat the command to resume an interrupted shard
    ///
    /// A shard writes to the folder shard-K-of-N in --out. The machines may share that folder, or you copy theirs
    /// together afterwards. A shard needs 20 bytes for each run, 400 for each failing run, and a few MB for its
    /// abstract states. A campaign has at most 100,000 shards.
    ///
    /// A finished shard exits with 0, whatever it found, so that your job scheduler does not retry it. A shard that
    /// `--time`, Ctrl-C or SIGTERM has stopped exits with 6.
    ///
    /// A shard stores its results every 10 seconds, in `progress.json` and `runs.jsonl`. If the shard is killed, the
    /// same command continues from there, and counts no seed twice. See --forever for how it notices a new build of
    /// real servers.
    #[arg(long, value_name = "K/N", value_parser = Shard::parse, requires = "out")]
    #[arg(conflicts_with_all = ["fail_fast", "enough", "budget_events", "against", "known", "shrink_time"])]
    pub(super) shard: Option<Shard>,
    /// Run until Ctrl-C or --time, and keep the reports in --out up to date. Repeat the command to resume
    ///
    /// If you change your code and then continue a campaign of `--forever`, its counts start from 0. The campaign
    /// replays each earlier failure, and marks it as `--against` does. An earlier failure that still occurs sets the
    /// exit code.
    ///
    /// To run `--forever` on several machines, give each machine its own `--out` folder and its own large range of
    /// `--seeds`. A campaign ends at the end of its range, and you cannot widen the range later. `merge` does not
    /// accept the folders of `--forever`.
    ///
    /// The `--out` folder of `--forever` keeps a `progress.json` of at most 30 MB, and one example run of each distinct
    /// failure. `--json` lists only these examples. Each build adds at most 100 distinct failures; further ones are
    /// only counted.
    ///
    /// Each 10-second update has its own budget for shrinking, or the whole --shrink-time. If that budget runs out, a
    /// later update shrinks the remaining examples and writes their folders.
    ///
    /// Shards and `--forever` record each file that real servers read or look for, such as an imported module or a
    /// shared library. If one changes, `--forever` stops with exit code 6, and its next start counts from 0. A shard
    /// stops with exit code 2, and does not resume.
    #[arg(long, requires = "out", conflicts_with_all = ["count", "shard", "fail_fast", "enough", "budget_events", "against"])]
    pub(super) forever: bool,
    #[command(flatten)]
    pub(super) report: ReportArgs,
}

#[derive(ClapArgs, Debug)]
pub(in crate::command_line) struct MergeArgs {
    /// The --out folders of the shards, or folders that contain them
    #[arg(value_name = "DIR", required = true)]
    pub(super) folders: Vec<PathBuf>,
    #[command(flatten)]
    pub(super) report: ReportArgs,
}

/// The options for the results of a campaign.
#[derive(ClapArgs, Debug, Default)]
pub(super) struct ReportArgs {
    /// Number of threads; the results do not depend on it [default: one per processor]
    #[arg(long, value_name = "J", value_parser = clap::value_parser!(u16).range(1..=1024))]
    pub(super) jobs: Option<u16>,
    /// Total time for shrinking the shortest run of each distinct failure. Counting their failing variations may take
    /// as long again [default: a third of the counted budget of `shrink`]
    #[arg(long, value_name = "TIME", value_parser = parse_time, conflicts_with = "no_shrink")]
    pub(super) shrink_time: Option<Duration>,
    /// Do not shrink failing runs
    #[arg(long)]
    pub(super) no_shrink: bool,
    /// Write a summary (campaign.json, index.html) and all shrunk runs to this folder [default: no summary, and
    /// each shrunk run to target/raft-sim/PROTOCOL-SCENARIO-SEED]
    #[arg(long, value_name = "DIR")]
    pub(super) out: Option<PathBuf>,
    /// Compare with the campaign in this --out folder, and mark each distinct failure as new, ongoing, fixed or
    /// regressed
    #[arg(long, value_name = "DIR")]
    pub(super) against: Option<PathBuf>,
    #[command(flatten)]
    pub(super) known: KnownArgs,
    /// Print every counter, and the name of each active checker. `list` defines them
    #[arg(id = "all_counters", long = "verbose")]
    pub(super) verbose: bool,
    /// Print one JSON document instead of text
    #[arg(long, long_help = include_str!("json_keys.txt"))]
    pub(super) json: bool,
}

impl ReportArgs {
    pub(super) fn jobs(&self) -> usize {
        self.jobs.map_or_else(processors, usize::from)
    }
}
