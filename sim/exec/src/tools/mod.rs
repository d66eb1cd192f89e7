//! The tools that look inside real servers. Each makes its own replays, and watches them as an [`Observer`].
//!
//! | Tool | Files |
//! |---|---|
//! | `debug` | `debug/` |
//! | The further options of `replay` | `replay.rs`, `core_file.rs`, `call_log.rs` |
//! | `doctor` | `doctor.rs` |

mod call_log;
mod core_file;
mod debug;
mod doctor;
mod replay;

use std::cell::RefCell;
use std::ffi::OsString;
use std::io::Write;
use std::path::Path;
use std::process::ExitCode;
use std::rc::Rc;

use clap::Parser;
use clap::error::ErrorKind;
use sim::NodeId;
use sim::command_line::stepping::Unstarted;
use sim::command_line::{Program, usage_error};
use sim::run::World;

use crate::Server;
use crate::kernel::Kernel;
use crate::kernel::observer::{OBSERVER, Observer};

/// Gives a command line the subcommands `debug` and `doctor`, and gives `replay` the options `--cores`, `--syscalls`
/// and `--dump-threads`. It must also get [`add_to`](crate::add_to). See `docs/debugging.md`.
#[must_use]
pub fn add_tools_to(program: Program) -> Program {
    program
        .command("debug", "Open gdb on a real server at any moment of a run", |words| parsed(words, debug::run))
        .command("doctor", "Check that this machine can run real servers", |words| parsed(words, doctor::run))
        .extend_replay(replay::add_options, replay::around)
}

fn parsed<Args: Parser>(words: Vec<OsString>, run: fn(&Args) -> Result<ExitCode, String>) -> Result<ExitCode, String> {
    match Args::try_parse_from(words) {
        Ok(args) => run(&args),
        Err(help) if help.kind() == ErrorKind::DisplayHelp => {
            help.print().map(|()| ExitCode::SUCCESS).map_err(|error| error.to_string())
        }
        Err(error) => Err(usage_error(&error)),
    }
}

/// The run that the user has named. `tool` is for the error.
fn find_run(tool: &str, seed_or_tape: &str, cluster: Option<&Path>, without: Vec<String>) -> Result<Unstarted, String> {
    let lack =
        || format!("{tool} is for real servers: add --cluster FILE, or see docs/debugging.md for other subjects");
    Unstarted::find(seed_or_tape, cluster, without, &|| crate::scenario(cluster.ok_or_else(lack)?))
}

/// Lets `observer` watch the runs that `action` makes on this thread.
fn observed(observer: Rc<RefCell<dyn Observer>>, action: impl FnOnce()) {
    OBSERVER.set(Some(observer));
    action();
    OBSERVER.set(None);
}

/// Those of the machines that are up.
fn kernels(world: &World<Server>) -> impl Iterator<Item = &Kernel> {
    (0..world.plan().nodes).filter_map(|node| world.node(NodeId(node))?.kernel())
}

/// As timelines show a time.
fn milliseconds(ns: u64) -> String {
    format!("{}.{:03}", ns / 1_000_000, ns / 1_000 % 1_000)
}

/// Prints a line to the standard error, unless that is closed.
fn tell(news: &str) {
    let _ = std::io::stderr().write_all(format!("{news}\n").as_bytes());
}
