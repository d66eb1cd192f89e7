//! The command line for any protocol: `fuzz`, `merge`, `replay`, `shrink`, `regress`, `explain`, `explore` and `list`.
//!
//! The `main` of a program that has all of them:
//!
//! ```no_run
//! # use sim::{Nemesis, Scenario};
//! # fn scenarios<S: sim::Subject<Settings = ()>>() -> [Scenario<S>; 1] {
//! #     [Scenario::standard("crashes", Nemesis::crashes(), (), (150_000_000, 300_000_000))]
//! # }
//! # struct Main<S>(S);
//! # impl<S: sim::Subject<Settings = ()> + 'static> Main<S> {
//! fn main() -> std::process::ExitCode {
//!     sim::command_line(scenarios::<S>())
//! }
//! # }
//! ```
//!
//! A program for several protocols, or with commands and options of its own, describes itself as a [`Program`]. The
//! project's own command `raft-sim` is one.
//!
//! The module needs the feature `command-line` of this crate, which is on by default.

mod again;
mod args;
#[cfg(feature = "check")]
mod check;
#[cfg(feature = "check")]
mod check_logs;
mod engine;
mod exit;
mod explain;
mod explore;
mod files;
mod fuzz;
mod interrupts;
mod known;
mod list;
mod narrowing;
pub mod numbers;
mod output;
mod program;
mod progress;
mod protocol;
mod regress;
mod replay;
mod replay_files;
mod session;
mod shrink;
#[cfg(feature = "os")]
#[doc(hidden)]
pub mod stepping;
mod tape_file;
mod watch;

use std::process::ExitCode;

use crate::analysis::run::Scenario;
use sim_engine::simulator::subject::Subject;

#[cfg(feature = "check")]
pub use check::check_history;
#[doc(hidden)]
pub use engine::EngineArgs;
#[doc(hidden)]
pub use exit::code as exit_code;
#[doc(hidden)]
pub use output::{hex, print, print_json, usage_error};
pub use program::Program;
pub use protocol::{Files, Protocol, Scenarios};

/// Runs the command line of a program that tests one protocol, and returns the exit code for `main`. The first of
/// `scenarios` is the default one.
///
/// The [module](self) has an example.
///
/// # Panics
/// If `scenarios` is empty.
pub fn command_line<S: Subject + 'static>(scenarios: impl IntoIterator<Item = Scenario<S>>) -> ExitCode {
    let protocol = Protocol::new("", Scenarios::from_iter(scenarios));
    Program::named_after_this_process().with(protocol).run(std::env::args_os())
}
