//! The command line.

mod admin;
mod client;
mod credentials;
mod local;
mod operator_request;
mod restore;
mod serve;
mod signals;
mod status_table;
mod survey;

use std::io::{self, Write};
use std::path::Path;
use std::process::ExitCode;

use clap::{CommandFactory, Parser, Subcommand};
use kvstore::cluster_files::ClusterFiles;
use kvstore::server::LogOutput;

/// A replicated key-value store.
#[derive(Parser, Debug)]
#[command(name = "kvstore", version = env!("FULL_VERSION"))]
struct Args {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Subcommand, Debug)]
enum Verb {
    /// Run a server
    Serve(serve::Args),
    /// Run a cluster on this machine to try things out; Ctrl-C stops it and deletes its data
    Local(local::Args),
    /// Read or change one key; a command takes effect once, even if it has to be sent again
    Client(client::Args),
    /// Show the servers, change the members, move leadership, take snapshots
    Admin(admin::Args),
    /// Make the first server of a new cluster from a backup, or from a server whose cluster is lost
    ///
    /// If a cluster has stopped answering because servers run on old copies or without their data, first stop all
    /// servers, and start each on its current directory. If those are lost, restore the directory that the message
    /// names. That directory stays unchanged. Start the restored server, and add the others on new directories, with
    /// --join and 'kvstore admin add'.
    Restore(restore::Args),
    /// Print completions for a shell
    Completions {
        /// The shell
        shell: clap_complete::Shell,
    },
}

/// Why the program ends.
pub(crate) enum Problem {
    /// The command line or a file it names makes no sense: exit code 2.
    Usage(String),
    /// The command failed: exit code 1.
    Failed(String),
}

pub(crate) fn run() -> ExitCode {
    let log = match LogOutput::start(io::stderr()) {
        Ok(log) => log,
        Err(error) => {
            // Nothing is left to report to if stderr fails too.
            let _ = writeln!(io::stderr(), "kvstore: cannot start a thread: {error}");
            return ExitCode::FAILURE;
        }
    };
    let result = match Args::try_parse() {
        Ok(args) => carry_out(args.verb, &log),
        // The text that --help and --version ask for.
        Err(text) if !text.use_stderr() => print(&text.to_string()),
        Err(wrong) => {
            log.finish_with(&wrong.to_string());
            return ExitCode::from(2);
        }
    };
    let (last_line, code) = match result {
        Ok(()) => (String::new(), ExitCode::SUCCESS),
        Err(Problem::Usage(problem)) => (format!("kvstore: {problem}\n"), ExitCode::from(2)),
        Err(Problem::Failed(problem)) => (format!("kvstore: {problem}\n"), ExitCode::FAILURE),
    };
    log.finish_with(&last_line);
    code
}

fn carry_out(verb: Verb, log: &LogOutput) -> Result<(), Problem> {
    match verb {
        Verb::Serve(args) => serve::run(&args, log),
        Verb::Local(args) => local::run(&args),
        Verb::Client(args) => client::run(&args),
        Verb::Admin(args) => admin::run(&args),
        Verb::Restore(args) => print(&(restore::run(&args)? + "\n")),
        Verb::Completions { shell } => {
            let mut script = Vec::new();
            clap_complete::generate(shell, &mut Args::command(), "kvstore", &mut script);
            print(&String::from_utf8_lossy(&script))
        }
    }
}

/// Prints to stdout. A reader that has closed the pipe, as `head -1` does, has what it wants: that is no failure.
fn print(text: &str) -> Result<(), Problem> {
    let mut stdout = io::stdout();
    match stdout.write_all(text.as_bytes()).and_then(|()| stdout.flush()) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
            Err(Problem::Failed(format!("cannot write to stdout: {error}")))
        }
        _ => Ok(()),
    }
}

/// The addresses in `named`, or else those in the peers file, with `further` added to each port.
fn addresses(peers: Option<&Path>, named: &[String], further: u16) -> Result<Vec<String>, Problem> {
    let Some(peers) = peers else {
        return match named {
            [] => Err(Problem::Usage("which cluster? give --peers or --servers".to_owned())),
            named => Ok(named.to_vec()),
        };
    };
    let files = ClusterFiles::read(None, Some(peers)).map_err(Problem::Usage)?;
    let address = |peer: &kvstore::cluster_files::Peer| match peer.host.port().checked_add(further) {
        Some(port) => Ok(format!("{}:{port}", peer.host.name())),
        None => Err(Problem::Usage(format!(
            "{}: there is no port {further} above {}: use --servers",
            peers.display(),
            peer.host.port()
        ))),
    };
    files.peers().unwrap_or_default().iter().map(address).collect()
}
