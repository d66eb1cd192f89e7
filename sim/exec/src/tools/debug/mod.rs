//! `debug`: gdb on one process of a run. The simulator is the only tracer, so it serves gdb's remote protocol.
//!
//! | File | What it does |
//! |---|---|
//! | `survey.rs` | makes the run once, and chooses the process and the moment |
//! | `replayer.rs` | makes it again on a thread of its own, which halts wherever it is told to |
//! | `travel.rs` | names each moment, and goes back to one by a new replay |
//! | `session.rs` | carries out the user's commands |
//! | `stub.rs`, `registers.rs` | translate for `gdbstub` |
//! | `gdb.rs` | starts gdb, and takes its connections |

mod gdb;
mod registers;
mod replayer;
mod session;
mod stub;
mod survey;
mod travel;

use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;
use sim::command_line::stepping::hide_progress;

use self::replayer::Until;
use self::session::Session;
use self::survey::Survey;
use self::travel::Travel;
use super::{find_run, tell};
use crate::kernel::Id;

/// Replays a run of real servers, and opens gdb on one of them. All machines and the clock wait while gdb does.
///
/// It begins at the failure, or at the start of a run that does not fail. In gdb, `reverse-continue` goes back to the
/// previous hit of a breakpoint or a watchpoint, and `monitor help` lists the commands for events.
#[derive(Parser)]
pub(super) struct Args {
    /// The seed to run, in decimal or hexadecimal (42 or 0x2a), or a tape file
    #[arg(value_name = "SEED|TAPE")]
    seed_or_tape: String,
    /// The cluster file (TOML). A seed needs it
    #[arg(long, value_name = "FILE")]
    cluster: Option<PathBuf>,
    /// Begin before this event, such as 412, or at this virtual time, such as 4200ms
    #[arg(long, value_name = "EVENT|TIME", value_parser = parse_moment)]
    at: Option<Until>,
    /// The machine, such as n2 [default: the one that the failure or the event leads to]
    #[arg(long, value_name = "NAME")]
    host: Option<String>,
    /// The role, if the machine has several
    #[arg(long, value_name = "NAME")]
    role: Option<String>,
    /// The process, if the server has several. `debug` lists them when it starts
    #[arg(long, value_name = "ID")]
    pid: Option<Id>,
    /// Disable this checker, as for `replay`. Can be repeated
    #[arg(long, value_name = "CHECKER")]
    without: Vec<String>,
    /// The debugger to start, such as rust-gdb
    #[arg(long, value_name = "PROGRAM", default_value = "gdb")]
    gdb: PathBuf,
    /// Further arguments for gdb, such as -batch -ex backtrace
    #[arg(last = true, value_name = "GDB ARGUMENTS")]
    gdb_arguments: Vec<OsString>,
}

fn parse_moment(text: &str) -> Result<Until, String> {
    let time = || humantime::parse_duration(text).ok()?.as_nanos().try_into().ok().map(Until::Time);
    let moment = text.parse().ok().map(Until::Event).or_else(time);
    moment.ok_or_else(|| format!("'{text}' is neither an event such as 412 nor a time such as 4200ms"))
}

pub(super) fn run(args: &Args) -> Result<ExitCode, String> {
    let run = find_run("debug", &args.seed_or_tape, args.cluster.as_deref(), args.without.clone())?;
    gdb::check(&args.gdb)?;
    let survey = Survey::of(&run);
    let choice = survey.choose(args)?;
    tell(&format!("{}\n{}", survey.result, choice.description));
    let process = choice.processes[0].clone();
    let travel = Travel::new(run, choice.processes, choice.start)?;
    hide_progress();
    let mut session = Session::new(travel, survey);
    tell(&format!("{} `monitor help` lists the commands for events.", session.when()));
    gdb::run(&args.gdb, &process, &args.gdb_arguments, &mut session)
}
