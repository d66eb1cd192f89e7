//! Servers in processes of their own. Usually there is a proxy on the way from each to each, so that any can be cut off.

use std::collections::BTreeMap;
use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use kvstore::client::{Client, Patience};
use tempfile::TempDir;

use super::ports::Ports;
use super::proxy::Proxy;

/// Nothing here takes longer on any machine.
pub(crate) const PATIENCE: Duration = Duration::from_secs(120);

/// What takes seconds takes less than this, on a busy machine either.
pub(crate) const SOON: Duration = Duration::from_secs(45);

/// How long servers wait for a leader, in milliseconds, and how often one is heard of.
#[derive(Clone, Copy)]
pub(crate) struct Timing {
    election: (u64, u64),
    heartbeat: u64,
}

impl Timing {
    /// Longer than any write takes to become durable on a machine that has much else to do: an election needs some.
    pub(crate) const USUAL: Self = Self { election: (400, 900), heartbeat: 100 };
    /// For a machine that has little else to do.
    pub(crate) const QUICK: Self = Self { election: (150, 400), heartbeat: 50 };
    /// For who expects the same leader from beginning to end, on whatever machine.
    pub(crate) const STEADY: Self = Self { election: (2_000, 4_000), heartbeat: 200 };

    pub(crate) const fn longest_election(self) -> Duration {
        Duration::from_millis(self.election.1)
    }

    fn file(self) -> String {
        let Self { election: (start, end), heartbeat } = self;
        format!("{{\"EToutStart\":{start},\"EToutEnd\":{end},\"HTout\":{heartbeat}\n}}")
    }
}

/// Within three of the longest election timeouts there is a leader that takes writes: one until somebody campaigns, one for a
/// vote that is split, and one for all else.
pub(crate) const RESUMES_WITHIN: Duration = Timing::USUAL.longest_election().saturating_mul(3);

pub(crate) struct Cluster {
    pub(crate) directory: PathBuf,
    /// Deletes `directory`, also after a failure: its message has what is needed from there.
    _temporary: TempDir,
    ports: BTreeMap<u64, Ports>,
    children: BTreeMap<u64, Child>,
    /// On the way from the first to the second.
    proxies: BTreeMap<(u64, u64), Proxy>,
    has_proxies: bool,
    pub(crate) flags: Vec<String>,
    /// The program that runs as the next server to be started.
    pub(crate) program: PathBuf,
    /// The servers that the peers file of one server names, where it does not name all.
    pub(crate) named_for: BTreeMap<u64, Vec<u64>>,
}

impl Cluster {
    pub(crate) fn start(count: u64) -> Self {
        Self::start_with(count, Timing::USUAL, &["--insecure"])
    }

    pub(crate) fn start_with(count: u64, timing: Timing, flags: &[&str]) -> Self {
        let ids: Vec<u64> = (1..=count).collect();
        let mut cluster = Self::without_proxies(&ids, timing, flags);
        cluster.has_proxies = true;
        cluster.start_servers(&ids);
        cluster.leader();
        cluster
    }

    /// Servers that reach each other directly, for tests in which their addresses matter. None is started yet.
    pub(crate) fn without_proxies(ids: &[u64], timing: Timing, flags: &[&str]) -> Self {
        let temporary = TempDir::with_prefix("kvstore-processes-").expect("a directory");
        let directory = temporary.path().to_owned();
        fs::write(directory.join("conf.json"), timing.file()).expect("a file");
        fs::write(directory.join("secret"), "open sesame 123").expect("a file");
        Self {
            ports: ids.iter().map(|id| (*id, Ports::free())).collect(),
            directory,
            _temporary: temporary,
            children: BTreeMap::new(),
            proxies: BTreeMap::new(),
            has_proxies: false,
            flags: flags.iter().map(|flag| (*flag).to_owned()).collect(),
            program: env!("CARGO_BIN_EXE_kvstore").into(),
            named_for: BTreeMap::new(),
        }
    }

    pub(crate) fn servers(&self) -> Vec<u64> {
        self.ports.keys().copied().collect()
    }

    pub(crate) fn ports(&self, id: u64) -> Ports {
        self.ports[&id]
    }

    pub(crate) fn add_ports(&mut self, id: u64) -> Ports {
        *self.ports.entry(id).or_insert_with(Ports::free)
    }

    /// Peers files that are written from now on do not name this server.
    pub(crate) fn forget(&mut self, id: u64) {
        self.ports.remove(&id);
    }

    /// Gives a server other ports, which all peers files name that are written from now on.
    pub(crate) fn change_ports(&mut self, id: u64) -> Ports {
        self.ports.insert(id, Ports::free());
        self.ports[&id]
    }

    /// Each server's own peers file: the others may be behind proxies.
    fn write_peers(&mut self, own: u64) -> PathBuf {
        let mut peers = Vec::new();
        for (id, ports) in self.ports.clone() {
            if self.named_for.get(&own).is_some_and(|named| !named.contains(&id)) {
                continue;
            }
            let port = if id == own || !self.has_proxies {
                ports.peers
            } else {
                self.proxies.entry((own, id)).or_insert_with(|| Proxy::start(ports.peers)).port()
            };
            peers.push(format!("{{\"P_id\":{id},\"Host\":\"tcp://127.0.0.1:{port}\"}}"));
        }
        let path = self.directory.join(format!("peers-{own}.json"));
        fs::write(&path, format!("{{\"Peers\":[{}]}}", peers.join(","))).expect("a file");
        path
    }

    pub(crate) fn start_servers(&mut self, ids: &[u64]) {
        ids.iter().for_each(|id| self.start_server(*id));
    }

    /// Starts only these founders, and begins the cluster without the others.
    pub(crate) fn found(&mut self, ids: &[u64]) {
        self.start_servers(ids);
        let (is_done, text) = self.admin(&["--wait", "100", "found"]);
        assert!(is_done, "{text}\n{}", self.all_logs());
    }

    pub(crate) fn start_server(&mut self, id: u64) {
        let flags = self.flags.clone();
        self.start_server_with(id, &flags.iter().map(String::as_str).collect::<Vec<_>>());
    }

    pub(crate) fn start_server_with(&mut self, id: u64, flags: &[&str]) {
        let log = fs::OpenOptions::new()
            .create(true)
            .append(true)
            .open(self.directory.join(format!("log-{id}")))
            .expect("a file");
        self.spawn_server(id, flags, |command| command.stderr(log).spawn());
    }

    /// Starts a server for a test that chooses its stderr: `spawn` gets the whole command line.
    pub(crate) fn spawn_server(
        &mut self,
        id: u64,
        flags: &[&str],
        spawn: impl FnOnce(&mut Command) -> std::io::Result<Child>,
    ) {
        let peers = self.write_peers(id);
        let mut command = self.serve(id, id, peers);
        command.args(flags).stdin(Stdio::null()).stdout(Stdio::null());
        self.children.insert(id, spawn(&mut command).expect("the program"));
    }

    fn serve(&self, id: u64, directory_of: u64, peers: PathBuf) -> Command {
        let ports = self.ports[&id];
        let mut command = Command::new(&self.program);
        command
            .arg("serve")
            .args(["--id", &id.to_string()])
            .args([PathBuf::from("--peers"), peers])
            .args([PathBuf::from("--conf"), self.directory.join("conf.json")])
            .args([PathBuf::from("--data"), self.data(directory_of)])
            .args(["--clients", &format!("127.0.0.1:{}", ports.clients)])
            .args(["--admin", &format!("127.0.0.1:{}", ports.admin)])
            .args(["--segment-mib", "1"]);
        command
    }

    /// What a server says, and whether it ends well, where another has its directory.
    pub(crate) fn serve_in_directory_of(&mut self, other: u64, id: u64) -> (bool, String) {
        let peers = self.write_peers(id);
        let output = self.serve(id, other, peers).arg("--insecure").output().expect("the program");
        (output.status.success(), String::from_utf8_lossy(&output.stderr).into_owned())
    }

    pub(crate) fn data(&self, id: u64) -> PathBuf {
        self.directory.join(format!("data-{id}"))
    }

    pub(crate) fn pid(&self, id: u64) -> u32 {
        self.children[&id].id()
    }

    pub(crate) fn log(&self, id: u64) -> String {
        fs::read_to_string(self.directory.join(format!("log-{id}"))).unwrap_or_default()
    }

    /// Where all listen for clients.
    pub(crate) fn addresses(&self) -> Vec<String> {
        self.ports.values().map(|ports| format!("127.0.0.1:{}", ports.clients)).collect()
    }

    /// A client of all servers that is patient enough for an election.
    pub(crate) fn client(&self) -> Client {
        Client::new(self.addresses(), 1, Patience::default())
    }

    pub(crate) fn kill(&mut self, id: u64) {
        if let Some(mut child) = self.children.remove(&id) {
            child.kill().expect("a process");
            child.wait().expect("a process");
        }
    }

    /// Whether a server listens for clients.
    pub(crate) fn is_up(&self, id: u64) -> bool {
        TcpStream::connect(("127.0.0.1", self.ports[&id].clients)).is_ok()
    }

    pub(crate) fn signal(&self, id: u64, signal: &str) {
        let pid = self.children[&id].id().to_string();
        assert!(Command::new("kill").args([signal, &pid]).status().expect("kill").success());
    }

    pub(crate) fn pause(&self, id: u64) {
        self.signal(id, "-STOP");
    }

    pub(crate) fn resume(&self, id: u64) {
        self.signal(id, "-CONT");
    }

    /// Nothing reaches the server from others, nor others from it. Clients do.
    pub(crate) fn cut_off(&self, id: u64) {
        let is_its = |(from, to): &(u64, u64)| *from == id || *to == id;
        self.proxies.iter().filter(|(way, _)| is_its(way)).for_each(|(_, proxy)| proxy.cut());
    }

    /// The connections between servers carry nothing any more, and nobody is told. New ones work.
    pub(crate) fn silence_open_connections(&self) {
        self.proxies.values().for_each(Proxy::silence_open_connections);
    }

    /// Each connection between servers carries only so many bytes a second.
    pub(crate) fn limit_bandwidth(&self, bytes: u32) {
        self.proxies.values().for_each(|proxy| proxy.limit_bandwidth(bytes));
    }

    pub(crate) fn heal(&self) {
        self.proxies.values().for_each(Proxy::heal);
    }

    /// Whoever says that it leads, in the highest term.
    pub(crate) fn leader(&self) -> u64 {
        let deadline = Instant::now() + PATIENCE;
        loop {
            let leads = |id: &u64| {
                let status = self.get(*id, "/status")?;
                let status: serde_json::Value = serde_json::from_str(&status).ok()?;
                (status["role"] == "leader").then(|| (status["term"].as_u64(), *id))
            };
            if let Some((_, leader)) = self.ports.keys().filter_map(leads).max() {
                return leader;
            }
            assert!(Instant::now() < deadline, "nobody leads: {}", self.all_logs());
            std::thread::sleep(Duration::from_millis(20));
        }
    }

    /// The leader, once all servers know it.
    pub(crate) fn leader_of_all(&self) -> u64 {
        let mut known = None;
        until("all know one leader", || {
            let leader = self.leader();
            known = Some(leader);
            let knows = |id: &u64| self.status(*id).is_some_and(|status| status["leader"] == leader);
            self.children.keys().all(knows)
        });
        known.expect("it was just found")
    }

    /// Waits until one of `ids` leads, they are the only members, and all of them have applied what the leader has.
    pub(crate) fn all_apply_the_same(&self, ids: &[u64]) {
        let mut seen = Vec::new();
        let is_so = is_within(SOON, || {
            seen = ids.iter().filter_map(|id| self.status(*id)).collect();
            let Some(leader) = seen.iter().find(|status| status["role"] == "leader") else { return false };
            let fields = ["term", "leader", "applied", "history"];
            let is_equal = |status: &serde_json::Value| fields.iter().all(|field| status[field] == leader[field]);
            leader["members"].as_array().map_or(0, Vec::len) == ids.len()
                && seen.len() == ids.len()
                && seen.iter().all(is_equal)
        });
        assert!(is_so, "servers {ids:?} do not apply the same: {seen:?}\n{}", self.all_logs());
    }

    pub(crate) fn all_logs(&self) -> String {
        self.ports.keys().map(|id| format!("--- {id}\n{}", self.log(*id))).collect()
    }

    pub(crate) fn status(&self, id: u64) -> Option<serde_json::Value> {
        serde_json::from_str(&self.get(id, "/status")?).ok()
    }

    /// A page of the operators' port.
    pub(crate) fn get(&self, id: u64, path: &str) -> Option<String> {
        let mut stream = TcpStream::connect(("127.0.0.1", self.ports[&id].admin)).ok()?;
        stream.set_read_timeout(Some(Duration::from_secs(1))).ok()?;
        write!(stream, "GET {path} HTTP/1.1\r\n\r\n").ok()?;
        let mut text = String::new();
        stream.read_to_string(&mut text).ok()?;
        text.split_once("\r\n\r\n").map(|(_, body)| body.to_owned())
    }

    /// A counter or gauge in `/metrics`.
    pub(crate) fn metric(&self, id: u64, name: &str) -> Option<u64> {
        let page = self.get(id, "/metrics")?;
        page.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.parse().ok())
    }

    /// What `kvstore admin` prints, and whether it succeeded.
    pub(crate) fn admin(&self, arguments: &[&str]) -> (bool, String) {
        self.admin_at(&self.servers(), arguments)
    }

    /// Like [`admin`](Self::admin), where the command line names only `servers`.
    pub(crate) fn admin_at(&self, servers: &[u64], arguments: &[&str]) -> (bool, String) {
        let servers: Vec<String> = servers.iter().map(|id| format!("127.0.0.1:{}", self.ports[id].admin)).collect();
        let output = Command::new(env!("CARGO_BIN_EXE_kvstore"))
            .args(["admin", "--servers", &servers.join(",")])
            .args(arguments)
            .output()
            .expect("the program");
        let text = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
        (output.status.success(), text.into_owned())
    }

    /// Adds a server at this address of its peers, and waits until it is a member: it votes once it has caught up.
    pub(crate) fn add_at(&self, id: u64, port: u16) {
        self.admin_until(&["add", &id.to_string(), &format!("127.0.0.1:{port}")], "it is a member", |cluster| {
            cluster.status(cluster.leader()).is_some_and(|status| role_of(id, &status).is_some())
        });
    }

    pub(crate) fn remove(&self, id: u64) {
        self.admin_until(&["remove", &id.to_string()], "it is no member", |cluster| {
            cluster.status(cluster.leader()).is_some_and(|status| role_of(id, &status).is_none())
        });
    }

    /// Has an operator ask until it is so: who asks while leadership changes is told to ask again, or that nobody knows.
    pub(crate) fn admin_until(&self, arguments: &[&str], what: &str, is: impl Fn(&Self) -> bool) {
        let deadline = Instant::now() + PATIENCE;
        while !is(self) {
            let (_, text) = self.admin(arguments);
            let next = Instant::now() + Duration::from_secs(5);
            while !is(self) && Instant::now() < next {
                std::thread::sleep(Duration::from_millis(20));
            }
            assert!(Instant::now() < deadline, "never: {what}; {text}\n{}", self.all_logs());
        }
    }

    /// With what code the process of a server has ended, if it has.
    pub(crate) fn has_ended(&mut self, id: u64) -> Option<Option<i32>> {
        let status = self.children.get_mut(&id).expect("started").try_wait().expect("a process")?;
        self.children.remove(&id);
        Some(status.code())
    }

    /// Waits until the process of a server ends by itself, and says with what code.
    pub(crate) fn wait_for_end(&mut self, id: u64) -> Option<i32> {
        let deadline = Instant::now() + PATIENCE;
        loop {
            if let Some(code) = self.has_ended(id) {
                return code;
            }
            assert!(Instant::now() < deadline, "it does not end: {}", self.log(id));
            std::thread::sleep(Duration::from_millis(20));
        }
    }

    /// A server stops when it is told to, with exit code 0.
    pub(crate) fn stop(&mut self, id: u64) {
        self.signal(id, "-TERM");
        assert_eq!(self.wait_for_end(id), Some(0), "{}", self.log(id));
    }

    pub(crate) fn stop_all(&mut self) {
        for id in self.children.keys().copied().collect::<Vec<_>>() {
            self.stop(id);
        }
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for child in self.children.values_mut() {
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

/// What `id` is to a server of this status.
pub(crate) fn role_of(id: u64, status: &serde_json::Value) -> Option<&str> {
    status["members"].as_array()?.iter().find(|member| member["id"] == id)?["role"].as_str()
}

/// Waits until `is` is so.
pub(crate) fn until(what: &str, is: impl FnMut() -> bool) {
    assert!(is_within(PATIENCE, is), "never: {what}");
}

/// Whether `is` becomes so in time.
pub(crate) fn is_within(patience: Duration, mut is: impl FnMut() -> bool) -> bool {
    let deadline = Instant::now() + patience;
    while !is() {
        if Instant::now() >= deadline {
            return false;
        }
        std::thread::sleep(Duration::from_millis(20));
    }
    true
}
