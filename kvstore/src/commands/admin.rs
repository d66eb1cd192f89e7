//! `kvstore admin`.

use std::fs::File;
use std::io::{self, IsTerminal};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use clap::Subcommand;
use kvstore::server::read_secret;
use kvstore::storage::Backup;

use super::credentials::Credentials;
use super::operator_request::{Access, Exchange, Reply};
use super::signals::Signals;
use super::status_table::table;
use super::survey::{self, Answer, TO_OPERATORS};
use super::{Problem, addresses, print};

/// How long to wait before the servers are asked again.
const PAUSE: Duration = Duration::from_millis(100);

#[derive(clap::Args, Debug)]
pub(super) struct Args {
    /// The servers of the cluster (peers.json)
    #[arg(long, value_name = "FILE", global = true)]
    peers: Option<PathBuf>,
    /// Where the servers listen for operators [default: the hosts in the peers file, their ports + 2000]
    #[arg(long, value_name = "ADDR,..", value_delimiter = ',', global = true, conflicts_with = "peers")]
    servers: Vec<String>,
    /// The file with the cluster's secret; only a proof of it is sent
    #[arg(long, value_name = "FILE", global = true)]
    secret_file: Option<PathBuf>,
    /// How long to look for a leader, in seconds
    #[arg(long, value_name = "S", default_value_t = 10, global = true)]
    wait: u64,
    #[command(flatten)]
    credentials: Credentials,
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Subcommand, Debug)]
enum Verb {
    /// Begin a cluster although some founders do not run, or a server of an older one does.
    /// Never use it for servers that have lost their data
    Found,
    /// Add a server, which votes once it has caught up
    Add {
        /// Its id: a new one, or that of a removed server whose directory is empty now
        id: u64,
        /// Where it listens for its peers, as HOST:PORT
        address: String,
        /// Add a learner: it receives the log, and does not vote
        #[arg(long)]
        learner: bool,
    },
    /// Remove a server
    Remove {
        /// Its id
        id: u64,
    },
    /// Tell all servers where a server listens for its peers now
    Move {
        /// Its id
        id: u64,
        /// Its new address, as HOST:PORT
        address: String,
    },
    /// Let a server that lost its data come back on an empty directory, under the same id
    Replace {
        /// Its id
        id: u64,
        /// Where it listens for its peers, if that has changed, as HOST:PORT
        address: Option<String>,
    },
    /// Let a learner vote, once it has caught up
    Promote {
        /// Its id
        id: u64,
    },
    /// Let another server lead
    Transfer {
        /// Its id
        id: u64,
    },
    /// Show the status of every server: a table on a terminal, and otherwise each server's address and JSON
    Status {
        /// Print the table, also into a pipe or a file
        #[arg(long)]
        table: bool,
        /// Print one JSON array
        #[arg(long, conflicts_with = "table")]
        json: bool,
    },
    /// Succeed once a server can serve clients, which needs a leader and a majority; fail after --wait
    Ready {
        /// Succeed only once all the named servers can, and no peer refuses their certificates or passwords
        #[arg(long)]
        all: bool,
    },
    /// Take a snapshot on every server
    Snapshot,
    /// Write all data to a file, from which 'kvstore restore' makes a new cluster
    Backup {
        /// The file, which must not exist
        file: PathBuf,
    },
}

pub(super) fn run(args: &Args) -> Result<(), Problem> {
    let addresses = addresses(args.peers.as_deref(), &args.servers, TO_OPERATORS)?;
    let secret = args.secret_file.as_deref().map(read_secret).transpose().map_err(Problem::Usage)?;
    let access = Access { secret: secret.or(args.credentials.password()?), tls: args.credentials.tls()? };
    let wait = Duration::from_secs(args.wait);
    let at = |address: &str| format!("?address={}", address.trim_start_matches("tcp://"));
    let target = match &args.verb {
        Verb::Add { id, address, learner: false } => format!("/add/{id}{}", at(address)),
        Verb::Add { id, address, learner: true } => format!("/add-learner/{id}{}", at(address)),
        Verb::Move { id, address } => format!("/move/{id}{}", at(address)),
        Verb::Replace { id, address } => format!("/replace/{id}{}", address.as_deref().map_or(String::new(), at)),
        Verb::Backup { file } => {
            return backup(file, || insist(wait, || ask_the_leader(&addresses, "/backup", &access)));
        }
        Verb::Found => return print(&insist(wait, || found(&addresses, &access))?),
        Verb::Remove { id } => format!("/remove/{id}"),
        Verb::Promote { id } => format!("/promote/{id}"),
        Verb::Transfer { id } => format!("/transfer/{id}"),
        Verb::Status { table, json } => {
            return status(&addresses, &access, *table || !json && io::stdout().is_terminal(), *json);
        }
        Verb::Ready { all } => return print(&insist(wait, || ready(&addresses, &access, *all))?),
        Verb::Snapshot => return snapshot(&addresses, &access),
    };
    let reply = insist(wait, || ask_the_leader(&addresses, &target, &access))?.reply();
    print(&format!("{}\n", reply.map_err(|error| Problem::Failed(error.to_string()))?.text()))
}

/// Writes a new file, which is there whole and durable or not at all.
fn backup(file: &Path, ask: impl FnOnce() -> Result<Exchange, Problem>) -> Result<(), Problem> {
    if file.symlink_metadata().is_ok() {
        return Err(Problem::Usage(format!("{}: the file exists already", file.display())));
    }
    let failed = |error: io::Error| Problem::Failed(format!("{}: {error}", file.display()));
    let folder = file.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let signals = Signals::catch().map_err(failed)?;
    // It has a name of its own, only its owner can read it, and it is removed after an error.
    let unfinished = tempfile::Builder::new().prefix("kvstore-backup-").suffix(".part").tempfile_in(folder);
    let mut unfinished = unfinished.map_err(failed)?;
    signals.remove_at_first(unfinished.path().to_owned()).map_err(failed)?;
    let mut exchange = ask()?;
    let length = exchange.length;
    Backup::copy(&mut exchange, unfinished.as_file_mut(), length).map_err(failed)?;
    unfinished.as_file().sync_all().map_err(failed)?;
    unfinished.persist_noclobber(file).map_err(|refused| failed(refused.error))?;
    File::open(folder).and_then(|folder| folder.sync_all()).map_err(failed)?;
    print(&format!("{}: {length} bytes\n", file.display()))
}

/// Tells all servers not to wait for missing founders. Succeeds once they have a leader.
fn found(addresses: &[String], access: &Access) -> Result<String, Refused> {
    let answers = survey::ask_all(addresses, ("POST", "/found"), access, |_| false);
    let refuses = |answer: &&Answer| answer.reply.as_ref().is_ok_and(|reply| !matches!(reply.status, 200 | 503));
    match answers.iter().find(refuses) {
        Some(answer) => Err(Refused::Finally(format!("{}: {}", answer.address, answer.text()))),
        None if !answers.iter().any(Answer::is_ok) => ready(addresses, access, false),
        None => ready(addresses, access, false).map_err(|(Refused::NobodyLeads(why) | Refused::Finally(why))| {
            Refused::NobodyLeads(format!(
                "the running servers no longer wait for all founders, but need a majority: {why}"
            ))
        }),
    }
}

/// Asks again until there is a leader, or `wait` is over.
#[expect(clippy::disallowed_methods, reason = "a real operator")]
fn insist<T>(wait: Duration, mut ask: impl FnMut() -> Result<T, Refused>) -> Result<T, Problem> {
    let until = Instant::now() + wait;
    loop {
        match ask() {
            Err(Refused::NobodyLeads(_)) if Instant::now() < until => std::thread::sleep(PAUSE),
            Err(Refused::NobodyLeads(problem) | Refused::Finally(problem)) => return Err(Problem::Failed(problem)),
            Ok(reply) => return Ok(reply),
        }
    }
}

enum Refused {
    /// No server that answered leads. The text has the reason of each.
    NobodyLeads(String),
    /// Another attempt would end the same way.
    Finally(String),
}

impl Refused {
    fn by(answers: &[Answer], problems: &[String]) -> Self {
        let problems = problems.join("; ");
        if answers.iter().all(Answer::is_denied) { Self::Finally(problems) } else { Self::NobodyLeads(problems) }
    }
}

/// Finds the leader, and sends it the command. No command goes to a server that hangs: it might carry it out much later.
fn ask_the_leader(addresses: &[String], target: &str, access: &Access) -> Result<Exchange, Refused> {
    let answers = survey::statuses_of_members(addresses, access, |answers| survey::leader(answers).is_some());
    let mut problems = Vec::new();
    // Without a leader, each server says why. A follower can also take a backup.
    for answer in survey::leader(&answers).map_or(answers.as_slice(), std::slice::from_ref) {
        let address = &answer.address;
        let reply = match answer.reply.as_ref().map(|_| Exchange::begin(address, "POST", target, access)) {
            Ok(Ok(exchange)) if exchange.status == 200 => return Ok(exchange),
            begun => begun.map(|exchange| exchange?.reply()),
        };
        match reply {
            Ok(Ok(reply)) if matches!(reply.status, 421 | 503) => problems.push(format!("{address}: {}", reply.text())),
            Ok(Ok(reply)) => return Err(Refused::Finally(format!("{address}: {}", reply.text()))),
            Ok(Err(error)) => problems.push(format!("{address}: {error}")),
            Err(error) => problems.push(format!("{address}: {error}")),
        }
    }
    Err(Refused::by(&answers, &problems))
}

/// Asks the servers whether they can serve, and returns a line for each that can.
fn ready(addresses: &[String], access: &Access, needs_all: bool) -> Result<String, Refused> {
    let is_enough = |answers: &[Answer]| match needs_all {
        true => answers.iter().all(Answer::is_ok),
        false => answers.iter().any(Answer::is_ok),
    };
    let target = if needs_all { "/readyz?peers" } else { "/readyz" };
    let answers = survey::ask_all(addresses, ("GET", target), access, is_enough);
    let lines = |is_ok: bool| {
        let chosen = answers.iter().filter(|answer| answer.is_ok() == is_ok);
        chosen.map(|answer| format!("{}: {}", answer.address, answer.text())).collect::<Vec<_>>()
    };
    if is_enough(&answers) { Ok(lines(true).join("\n") + "\n") } else { Err(Refused::by(&answers, &lines(false))) }
}

fn status(addresses: &[String], access: &Access, as_table: bool, as_json: bool) -> Result<(), Problem> {
    let answers = match as_table || as_json {
        true => survey::statuses_of_members(addresses, access, |_| false),
        false => survey::statuses(addresses, access, |_| false),
    };
    let json = |answer: &Answer| match answer.status() {
        Some(status) => serde_json::json!({ "address": answer.address, "status": status }),
        None => serde_json::json!({ "address": answer.address, "error": answer.text() }),
    };
    print(&match (as_table, as_json) {
        (true, _) => table(&answers),
        (_, true) => format!("{:#}\n", answers.iter().map(json).collect::<serde_json::Value>()),
        _ => one_by_one(&answers),
    })?;
    if answers.iter().any(|answer| answer.status().is_some()) { Ok(()) } else { check_refusals(&answers) }
}

fn snapshot(addresses: &[String], access: &Access) -> Result<(), Problem> {
    let answers = survey::ask_all(addresses, ("POST", "/snapshot"), access, |_| false);
    print(&one_by_one(&answers))?;
    check_refusals(&answers)
}

fn one_by_one(answers: &[Answer]) -> String {
    answers.iter().map(|answer| format!("{}\n{}\n", answer.address, answer.text())).collect()
}

/// Fails if a server has refused, or none has answered.
fn check_refusals(answers: &[Answer]) -> Result<(), Problem> {
    let replies = || answers.iter().filter_map(|answer| answer.reply.as_ref().ok());
    let mut refusals: Vec<String> = replies().filter(|reply| reply.status != 200).map(Reply::text).collect();
    refusals.dedup();
    match refusals.as_slice() {
        [] if replies().next().is_some() => Ok(()),
        [] => Err(Problem::Failed(match answers.iter().find(|answer| answer.is_denied()) {
            Some(denied) => format!("{}: {}", denied.address, denied.text()),
            None => "no server answered".to_owned(),
        })),
        refusals => Err(Problem::Failed(refusals.join("; "))),
    }
}
