//! The arguments of `score`.

use std::ops::Range;
use std::path::PathBuf;

use crate::subjects::SubjectName;
use clap::Parser;
use sim::command_line::EngineArgs;
use sim::environment::parse_seeds;

/// Inject known bugs, one at a time, and measure how soon fuzzing finds each
///
/// The exit code is 1 if a bug was not found, or is harder to find than before.
#[derive(Parser, Debug)]
pub(super) struct Args {
    /// Folder of the bugs, with one patch per bug [default: tests/bugs of the project]
    #[arg(long, value_name = "DIR")]
    pub(super) bugs_dir: Option<PathBuf>,
    /// The bugs to try, by name (E7a-last-term-alone), by id (E7a), or with all variants (E7) [default: all]
    #[arg(long, value_name = "ID,..", value_delimiter = ',')]
    pub(super) bugs: Vec<String>,
    /// Try only this many bugs, which --turn selects from those that at least one seed in twenty showed in the score of
    /// --against. One of the others is built, but not tried
    #[arg(long, value_name = "N", requires = "against", value_parser = clap::value_parser!(u64).range(1..))]
    pub(super) some: Option<u64>,
    /// A number that selects the bugs of --some. If it grows by one each time, like the number of commits, every bug
    /// gets its turn
    #[arg(long, value_name = "T", requires = "some", default_value_t = 0)]
    pub(super) turn: u64,
    /// Folder of the project [default: the one that contains the current folder]
    #[arg(long, value_name = "DIR")]
    pub(super) source: Option<PathBuf>,
    /// The cargo profile with which the copy of the project is built
    #[arg(long, value_name = "NAME", default_value = "quick", value_parser = ["quick", "light"])]
    pub(super) profile: String,
    /// Range of seeds to run for each bug; B is not included
    #[arg(long, value_name = "A..B", value_parser = parse_seeds, default_value = "0..20000")]
    pub(super) seeds: Range<u64>,
    /// Start no new seed for a bug after this many events in total
    #[arg(long, value_name = "N", default_value_t = 20_000_000, value_parser = clap::value_parser!(u64).range(1..))]
    pub(super) budget_events: u64,
    /// Continue with the next bug after this many failing seeds
    #[arg(long, value_name = "N", default_value_t = 100, value_parser = clap::value_parser!(u64).range(1..))]
    pub(super) enough: u64,
    /// The scenario to run, for bugs whose patch names none; `list` shows all
    #[arg(long, value_name = "NAME", default_value = crate::catalogue::DEFAULT)]
    pub(super) scenario: String,
    /// The protocol to test, for bugs whose patch names none; `list` shows all
    #[arg(long, value_name = "NAME", default_value = SubjectName::default().name())]
    pub(super) subject: SubjectName,
    /// Number of bugs to try at the same time [default: one per processor]
    #[arg(long, value_name = "J", value_parser = clap::value_parser!(u16).range(1..=1024))]
    pub(super) jobs: Option<u16>,
    /// Also write the result to this file, as JSON. Until all bugs are tried, FILE.part has the results so far.
    /// Repeat the command to resume from there
    #[arg(long, value_name = "FILE")]
    pub(super) out: Option<PathBuf>,
    /// Also write the table to this file, as Markdown
    #[arg(long, value_name = "FILE")]
    pub(super) markdown: Option<PathBuf>,
    #[command(flatten)]
    pub(super) engine: EngineArgs,
    /// Compare with an earlier score, in a file that holds what --json printed. Fail if a bug has become harder to find
    #[arg(long, value_name = "FILE")]
    pub(super) against: Option<PathBuf>,
    /// Print one JSON document instead of text
    ///
    /// Its main keys are `bugs`, each with `name`, `detected`, `runs`, `detections`, `median_events` and `checker`, and
    /// `control` for the code without a bug.
    #[arg(long)]
    pub(super) json: bool,
}
