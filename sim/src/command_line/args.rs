//! The arguments of every command, with their help texts.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args as ClapArgs, Parser, Subcommand, ValueEnum};

use super::engine::EngineArgs;
use super::explore::ExploreArgs;
use super::fuzz::{FuzzArgs, MergeArgs};
use super::narrowing::Narrowing;
use super::regress::RegressArgs;
use sim_engine::model::plan::without::changes_plans;
use sim_engine::simulator::checkers::to_switch_off;
use sim_engine::simulator::subject::SubjectInfo;

/// The commands that every program has. [`Program`](super::Program) adds its own, and the name of the program.
#[derive(Parser, Debug)]
#[command(disable_help_subcommand = true)]
pub(super) struct Args {
    #[command(subcommand)]
    pub(super) verb: Verb,
}

/// The beginning of `--help`.
pub(super) fn long_about(about: &str) -> String {
    format!(
        "{about}\n\nA seed decides the cluster, the faults and the timing of a run. With the same code, it gives the\n\
         same run again, so a failure can be replayed, shrunk and explained. A run of real servers also\n\
         depends on their programs, libraries and files, and on the processor."
    )
}

/// The end of `-h`.
pub(super) fn next_steps(program: &str) -> String {
    format!(
        "Without a command, {program} does what `{program} fuzz` does. When a seed fails:\n  \
         {program} replay SEED    shows what happened\n  \
         {program} explain SEED   says which faults it needs, and when the failure became likely\n  \
         {program} shrink SEED    minimises the run, and writes it as a tape\n  \
         {program} regress TAPE   fails until the bug is fixed"
    )
}

/// What `--help` says after that.
pub(super) const CODES_AND_VARIABLES: &str = "

Exit codes:
  0  no failure
  1  a safety rule was violated
  2  the command line, an environment variable or a file is wrong
  3  a cluster did not recover after its faults (liveness)
  4  a node panicked or exited unexpectedly
  5  nondeterminism: two runs of the same seed differed. For real servers, the code is 6
  6  nothing failed, but the result is inconclusive: a fault class or coverage goal was never
     reached, nothing was tested, a signal stopped the campaign, a shard is incomplete, `explore`
     has too many states, the checker of a workload cannot decide, `regress` has an outdated tape
     or too little evidence of a fix, or a real server was nondeterministic or met a limit of the
     simulator
If failures of several kinds occur, the code is the first of 1, 3, 4 and 5 that applies.

Environment variables:
  RAFT_SIM_SEED=0x2a       `fuzz` and `cargo test` run this seed only
  RAFT_SIM_SHRINK=1        `cargo test` and `fuzz` also shrink the run of RAFT_SIM_SEED
  RAFT_SIM_SHRINK=0        `cargo test` ends a test at its first failure, and shrinks nothing
  RAFT_SIM_SEEDS=1000      `fuzz` and `cargo test` run this many seeds, starting at 0
  RAFT_SIM_LOG=info        timelines show only the nodes' log lines of this level or a higher one
  RAFT_SIM_ARTIFACTS=DIR   failing runs are written here instead of target/raft-sim
  RAFT_SIM_WATCHDOG=60     one step of a node may take this many seconds (default 10, 0: no limit)";

#[derive(Subcommand, Debug)]
pub(super) enum Verb {
    /// Run many seeds, and report every failure
    Fuzz(FuzzArgs),
    /// Merge the shards of a campaign into one report (`fuzz --shard`)
    Merge(MergeArgs),
    /// Run one seed or tape again, and show what happened
    Replay(ReplayArgs),
    /// Minimise a failing run, and save it as a tape (a run as JSON) with a test that replays it
    Shrink(ShrinkArgs),
    /// Check that the bugs of tapes are gone: replay each tape, and variations of its run
    Regress(RegressArgs),
    /// Try every possible run of a small cluster, up to a number of events
    Explore(ExploreArgs),
    /// Say why a seed fails: which faults it needs, when the failure became likely, and what led to it
    Explain(ExplainArgs),
    /// List and define the scenarios, subjects, fault classes, counters, checkers and engines
    List(ListArgs),
}

/// The options that choose what is run.
#[derive(ClapArgs, Debug, Default)]
pub(super) struct Target {
    /// The scenario to run; `list` shows all
    #[arg(long, value_name = "NAME")]
    pub(super) scenario: Option<String>,
    /// The protocol to test; `list` shows those of this build
    #[arg(long, value_name = "NAME")]
    pub(super) subject: Option<String>,
    /// Opt out of this checker, fault class or stage of the recovery. Can be repeated; `list` shows all
    #[arg(long, value_name = "NAME")]
    pub(super) without: Vec<String>,
    #[command(flatten)]
    pub(super) narrowing: Narrowing,
}

impl Target {
    /// Refuses the options that would have no effect on a tape.
    pub(super) fn check_for_tape(&self) -> Result<(), String> {
        let of_plans = self.without.iter().find(|name| changes_plans(name)).map(|name| format!("without {name}"));
        let option = self.narrowing.given().map(str::to_owned).or(of_plans);
        option.map_or(Ok(()), |option| Err(not_with_a_tape(&option)))
    }

    /// The names that the user opts out of.
    pub(super) fn off(&self, subject: &SubjectInfo) -> Result<Vec<&'static str>, String> {
        let names: Vec<&str> = self.without.iter().map(String::as_str).collect();
        to_switch_off(subject, &names).map_err(|error| format!("--without: {}; `list` shows all", error.problem))
    }
}

/// The error for an `option` that is given together with a tape.
pub(super) fn not_with_a_tape(option: &str) -> String {
    format!("--{option} cannot be used with a tape, which has its own settings")
}

#[derive(ClapArgs, Debug)]
pub(super) struct ReplayArgs {
    /// The seed to run, in decimal or hexadecimal (42 or 0x2a), or a tape file or its folder
    #[arg(value_name = "SEED|TAPE", required_unless_present = "tape")]
    pub(super) seed_or_tape: Option<String>,
    /// Replay the run in this file, which `shrink` and `fuzz` write, instead of a seed
    #[arg(long, value_name = "FILE", conflicts_with_all = ["seed_or_tape", "scenario", "subject"])]
    pub(super) tape: Option<PathBuf>,
    #[command(flatten)]
    pub(super) target: Target,
    #[command(flatten)]
    pub(super) engine: EngineArgs,
    /// How to show the run
    #[arg(long, value_name = "FORMAT", default_value = "short")]
    pub(super) trace: TraceFormat,
    /// Show only the events that led to the failure
    #[arg(long)]
    pub(super) slice: bool,
    /// Write the run to this file as a self-contained HTML report
    #[arg(long, value_name = "FILE")]
    pub(super) html: Option<PathBuf>,
    /// Compare the run with the one in this HTML report, and mark the first difference. The other run may come from
    /// another version of the program
    #[arg(long, value_name = "REPORT", requires = "html")]
    pub(super) beside: Option<PathBuf>,
    /// Write the history of client operations to this file, as JSON that `check` reads
    #[arg(long, value_name = "FILE")]
    pub(super) history: Option<PathBuf>,
    /// Stop the run at this virtual time, such as 4200ms or 9s
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    pub(super) until: Option<Duration>,
    /// Write the files that real servers have at the end of the run, or at --until, into this new folder
    #[arg(long, value_name = "FOLDER")]
    pub(super) disks: Option<PathBuf>,
    /// Print one JSON document instead of text
    #[arg(long)]
    pub(super) json: bool,
}

#[derive(ClapArgs, Debug)]
pub(super) struct ExplainArgs {
    /// The failing seed, in decimal or hexadecimal (42 or 0x2a), or a tape file or its folder
    #[arg(value_name = "SEED|TAPE")]
    pub(super) seed_or_tape: String,
    #[command(flatten)]
    pub(super) target: Target,
    #[command(flatten)]
    pub(super) engine: EngineArgs,
    /// Number of threads. It does not change the results [default: one per processor]
    #[arg(long, value_name = "J", value_parser = clap::value_parser!(u16).range(1..=1024))]
    pub(super) jobs: Option<u16>,
    /// Stop after this time (90s, 5m, 1h), with the answers so far
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    pub(super) time: Option<Duration>,
    /// Print one JSON document instead of text
    #[arg(long)]
    pub(super) json: bool,
}

#[derive(ClapArgs, Debug)]
pub(super) struct ShrinkArgs {
    /// The failing seed, in decimal or hexadecimal (42 or 0x2a), or a tape file or its folder
    #[arg(value_name = "SEED|TAPE")]
    pub(super) seed_or_tape: String,
    #[command(flatten)]
    pub(super) target: Target,
    #[command(flatten)]
    pub(super) engine: EngineArgs,
    /// Number of threads [default: one per processor]
    #[arg(long, value_name = "J", value_parser = clap::value_parser!(u16).range(1..=1024))]
    pub(super) jobs: Option<u16>,
    /// Write the shrunk run, with its tape and its test, to this folder [default:
    /// target/raft-sim/PROTOCOL-SCENARIO-SEED]
    #[arg(long, value_name = "DIR")]
    pub(super) out: Option<PathBuf>,
    /// Stop after this time (90s, 5m, 1h), and keep the shortest run found so far. Counting its failing variations may
    /// take as long again [default: a counted budget of work, which gives the same result on a busy machine]
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    pub(super) shrink_time: Option<Duration>,
    /// Print one JSON document instead of text
    #[arg(long)]
    pub(super) json: bool,
}

#[derive(ValueEnum, Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum TraceFormat {
    /// A timeline of faults, changes of leader, and the events that led to a failure. All events of a short run
    Short,
    /// A timeline of every event
    Full,
    /// JSON Lines: every event on a line of its own, with its cause
    Json,
    /// A log with vector clocks, for ShiViz
    Shiviz,
    /// A sequence diagram of the events that led to a failure, for Mermaid
    Mermaid,
    /// A trace for Perfetto and other tools that read the trace-event format
    Perfetto,
}

#[derive(ClapArgs, Debug)]
pub(super) struct ListArgs {
    /// Print one JSON document instead of text
    #[arg(long)]
    pub(super) json: bool,
}

/// A time such as `250ms`, `90s`, `5m` or `1h`.
pub(super) fn parse_time(text: &str) -> Result<Duration, String> {
    let wrong = || format!("'{text}' is not a time such as 90s, 5m or 1h");
    let digits = text.trim_end_matches(|c: char| c.is_ascii_alphabetic());
    let number: u64 = digits.parse().map_err(|_| wrong())?;
    let seconds = match &text[digits.len()..] {
        "ms" => return Ok(Duration::from_millis(number)),
        "s" => Some(number),
        "m" => number.checked_mul(60),
        "h" => number.checked_mul(3600),
        _ => None,
    };
    seconds.map(Duration::from_secs).ok_or_else(wrong)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_have_a_unit() {
        assert_eq!(parse_time("90s"), Ok(Duration::from_secs(90)));
        assert_eq!(parse_time("5m"), Ok(Duration::from_secs(300)));
        assert_eq!(parse_time("250ms"), Ok(Duration::from_millis(250)));
        for wrong in ["", "s", "5", "5x", "-5s", "1.5s", "99999999999999999999h", "18446744073709551615h"] {
            assert!(parse_time(wrong).is_err(), "{wrong}");
        }
    }
}
