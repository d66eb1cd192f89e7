//! The command line of `raft-sim`: all protocols of this package, and the commands that only this project has.

use std::ffi::OsString;

use clap::Parser;
use clap::error::ErrorKind;
use sim::Replayed;
use sim::command_line::{Program, Protocol, usage_error};

use super::{bench, protocol, score, with_kvstore_go, with_raft_core};
use crate::explored::ExploredSubject;
use crate::subjects::kvstore_operators::{self, OperatedServer};
use crate::subjects::kvstore_subject::KvstoreServer;
#[cfg(feature = "tikv-raft")]
use crate::subjects::tikv_raft::TikvRaft;

/// The version in reports.
pub(super) const VERSION: &str = env!("CARGO_PKG_VERSION");

/// The beginning of `--help`. `-h` shows its first line.
const ABOUT: &str = "Deterministic simulation testing for Raft and other distributed systems.

Runs a Raft in simulated clusters with faults, and checks election safety, log matching and more.
Installed on Linux for x86-64, it also tests real servers: raft-sim fuzz --cluster FILE.";

/// Describes the command line.
#[must_use]
pub fn program() -> Program {
    let explored = Replayed::<KvstoreServer>::explored_settings;
    let kvstore = protocol::<KvstoreServer, Replayed<KvstoreServer>>(explored);
    let program = with_raft_core().about(ABOUT).started_by("-p scenarios").with(kvstore);
    let operators = Protocol::new(OperatedServer::ABOUT, [kvstore_operators::scenario()].into_iter().collect());
    let program = with_kvstore_go(program.with(operators.with_shared_state()));
    #[cfg(feature = "tikv-raft")]
    let program = program.with(protocol::<TikvRaft, Replayed<TikvRaft>>(Replayed::<TikvRaft>::explored_settings));
    program
        .command(
            "check",
            "Check a history from raft-sim, Jepsen or elle-cli, or the log files of a Raft",
            sim::command_line::check_history,
        )
        .command(
            "bench",
            "Measure the speed of a fixed workload, and of the default scenario by fault class",
            bench::run,
        )
        .command("score", "Inject known bugs, one at a time, and measure how soon fuzzing finds each", score::run)
}

/// Reads the arguments of a command. `None` if the user only wanted its `--help`, which is then printed.
pub(super) fn parsed<Args: Parser>(arguments: Vec<OsString>) -> Result<Option<Args>, String> {
    match Args::try_parse_from(arguments) {
        Ok(args) => Ok(Some(args)),
        // clap reports `--help` as an error too.
        Err(help) if help.kind() == ErrorKind::DisplayHelp => {
            help.print().map(|()| None).map_err(|error| error.to_string())
        }
        Err(error) => Err(usage_error(&error)),
    }
}
