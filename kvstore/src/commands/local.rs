//! `kvstore local`: a cluster on this machine. Each server is a process, so that people can kill and pause it.

use std::fs::{self, File, Permissions};
use std::io::{self, Write};
use std::net::TcpListener;
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use kvstore::cluster_files::MAX_SERVERS;
use tempfile::TempDir;
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::{Instant, sleep};

use super::operator_request::Access;
use super::status_table::align;
use super::{Problem, print, survey};

/// The distance between a server's ports for peers, clients and operators.
const PORT_STEP: u16 = 1_000;
/// How often the servers are looked at.
const POLL: Duration = Duration::from_millis(50);
const SLOWEST_START: Duration = Duration::from_secs(60);
/// A server that was killed stays down for this long.
const DOWNTIME: Duration = Duration::from_secs(10);

#[derive(clap::Args, Debug)]
pub(super) struct Args {
    /// The number of servers
    #[arg(default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=MAX_SERVERS as i64))]
    servers: u16,
    /// The first server's port for clients; the others follow. Peers use ports 1000 lower, operators 1000 higher
    #[arg(long, default_value_t = 6_379, value_parser = clap::value_parser!(u16).range(2_024..=64_000))]
    port: u16,
    /// Further options for each `kvstore serve`, such as --no-forward
    #[arg(last = true, value_name = "OPTIONS")]
    options: Vec<String>,
}

impl Args {
    /// Where server `id` listens for peers, clients and operators.
    fn addresses(&self, id: u16) -> [String; 3] {
        [0, 1, 2].map(|index| format!("127.0.0.1:{}", self.port - PORT_STEP + index * PORT_STEP + id - 1))
    }
}

/// The servers and their folder. Dropping it ends them and deletes the folder.
struct Cluster<'a> {
    args: &'a Args,
    folder: TempDir,
    servers: Vec<Process>,
}

struct Process {
    id: u16,
    child: Child,
    ended_at: Option<Instant>,
}

pub(super) fn run(args: &Args) -> Result<(), Problem> {
    for id in 1..=args.servers {
        for (address, users) in args.addresses(id).iter().zip(["peers", "clients", "operators"]) {
            TcpListener::bind(address).map_err(|error| {
                Problem::Failed(format!(
                    "server {id} cannot listen for {users} on {address}: {error}; choose another --port"
                ))
            })?;
        }
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(failed)?;
    runtime.block_on(async {
        let mut interrupt = signal(SignalKind::interrupt()).map_err(failed)?;
        let mut terminate = signal(SignalKind::terminate()).map_err(failed)?;
        let mut hangup = signal(SignalKind::hangup()).map_err(failed)?;
        let mut cluster = Cluster::start(args).map_err(|error| {
            Problem::Failed(format!("cannot start servers in {}: {error}", std::env::temp_dir().display()))
        })?;
        tokio::select! {
            result = cluster.supervise() => result,
            _ = interrupt.recv() => Ok(()),
            _ = terminate.recv() => Ok(()),
            _ = hangup.recv() => Ok(()),
        }
    })
}

#[expect(clippy::needless_pass_by_value, reason = "for `map_err`")]
fn failed(error: io::Error) -> Problem {
    Problem::Failed(format!("cannot run the cluster: {error}"))
}

/// Opens a file that only its owner can read, and makes it if it does not exist.
fn append_to(path: &Path) -> io::Result<File> {
    File::options().create(true).append(true).mode(0o600).open(path)
}

impl<'a> Cluster<'a> {
    fn start(args: &'a Args) -> io::Result<Self> {
        let owner_only = Permissions::from_mode(0o700);
        let folder = tempfile::Builder::new().prefix("kvstore-local-").permissions(owner_only).tempdir()?;
        let mut cluster = Self { args, folder, servers: Vec::new() };
        let peer = |id| serde_json::json!({ "P_id": id, "Host": format!("tcp://{}", args.addresses(id)[0]) });
        let peers = serde_json::json!({ "Peers": (1..=args.servers).map(peer).collect::<Vec<_>>() });
        writeln!(append_to(&cluster.folder.path().join("peers.json"))?, "{peers:#}")?;
        // Many servers on one machine and one disk need longer for an election.
        let election_ms = 400 + 40 * args.servers;
        let timeouts =
            serde_json::json!({ "EToutStart": election_ms, "EToutEnd": 2 * election_ms, "HTout": election_ms / 5 });
        writeln!(append_to(&cluster.folder.path().join("raft_conf.json"))?, "{timeouts}")?;
        for id in 1..=args.servers {
            cluster.servers.push(cluster.spawn(id)?);
        }
        Ok(cluster)
    }

    fn log(&self, id: u16) -> PathBuf {
        self.folder.path().join(format!("server-{id}.log"))
    }

    fn spawn(&self, id: u16) -> io::Result<Process> {
        let mut command = Command::new(std::env::current_exe()?);
        command.args(["serve", "--insecure", "--stop-with-stdin", "--id", &id.to_string()]).args(&self.args.options);
        for (option, name) in
            [("--peers", "peers.json"), ("--conf", "raft_conf.json"), ("--data", &format!("data-{id}"))]
        {
            command.arg(option).arg(self.folder.path().join(name));
        }
        if !self.args.options.iter().any(|option| option.starts_with("--segment-mib")) {
            command.arg("--segment-mib=4");
        }
        let log = append_to(&self.log(id))?;
        // In a process group of its own, a server does not get the terminal's Ctrl-C.
        let child = command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(log).process_group(0).spawn()?;
        Ok(Process { id, child, ended_at: None })
    }

    /// Shows the cluster once it is ready, and then restarts servers that were killed. Returns only if that fails.
    async fn supervise(&mut self) -> Result<(), Problem> {
        self.wait_for_leader().await?;
        print(&self.describe())?;
        loop {
            sleep(POLL).await;
            for index in 0..self.servers.len() {
                let Process { id, ref mut child, ended_at } = self.servers[index];
                let Some(status) = child.try_wait().map_err(failed)? else { continue };
                let has_failed = status.code().is_some_and(|code| code != 0);
                if ended_at.is_none() {
                    self.servers[index].ended_at = Some(Instant::now());
                    print(&match has_failed {
                        true => format!("Server {id} has stopped: {}\n", self.last_words(id)),
                        false => format!("Server {id} has ended, and starts again in {} s.\n", DOWNTIME.as_secs()),
                    })?;
                } else if !has_failed && ended_at.is_some_and(|at| at.elapsed() >= DOWNTIME) {
                    self.servers[index] = self.spawn(id).map_err(failed)?;
                    print(&format!("Server {id} runs again, as process {}.\n", self.servers[index].child.id()))?;
                }
            }
        }
    }

    async fn wait_for_leader(&mut self) -> Result<(), Problem> {
        let operators: Vec<String> = (1..=self.args.servers).map(|id| self.args.addresses(id)[2].clone()).collect();
        let is_ready = |answer: &survey::Answer| answer.status().is_some_and(|status| status["cluster"].is_string());
        let begun = Instant::now();
        while !survey::statuses(&operators, &Access::default(), |_| false).iter().all(is_ready) {
            if let Some(id) =
                self.servers.iter_mut().find_map(|server| server.child.try_wait().ok()?.map(|_| server.id))
            {
                return Err(Problem::Failed(format!("server {id} does not start: {}", self.last_words(id))));
            }
            if begun.elapsed() > SLOWEST_START {
                return Err(Problem::Failed(format!("the servers have no leader after {} s", SLOWEST_START.as_secs())));
            }
            sleep(POLL).await;
        }
        Ok(())
    }

    /// Why a server has stopped, as its log says.
    fn last_words(&self, id: u16) -> String {
        let log = fs::read_to_string(self.log(id)).unwrap_or_default();
        let words = log.lines().rev().find_map(|line| line.strip_prefix("kvstore: ").or(line.strip_prefix("error: ")));
        words.unwrap_or("it gave no reason").to_owned()
    }

    fn describe(&self) -> String {
        let row = |server: &Process| {
            let [_, clients, operators] = self.args.addresses(server.id);
            vec![server.id.to_string(), clients, operators, server.child.id().to_string()]
        };
        format!(
            "{}\n  redis-cli -p {} SET greeting hello\n  kvstore admin --servers {} status\n\nData, logs and peers.json are in {}\n\
             The cluster is ready. Ctrl-C stops it and deletes that folder.\n",
            align(&["ID", "CLIENTS", "OPERATORS", "PROCESS"], self.servers.iter().map(row)),
            self.args.port,
            self.args.addresses(1)[2],
            self.folder.path().display()
        )
    }
}

impl Drop for Cluster<'_> {
    fn drop(&mut self) {
        // The data goes anyway, and a paused server would not react to a request to stop.
        for server in &mut self.servers {
            let _ = server.child.kill().and_then(|()| server.child.wait());
        }
    }
}
