//! Connections on which the other side is silent or gone, and names that change their addresses.

use std::fs;
use std::io::{self, Write};
use std::net::TcpStream;
use std::process::{Child, Command};

use super::cluster::{Cluster, SOON, Timing, is_within, until};
use super::passwords::{authenticated, with_password};
use super::wire::Client;

/// Runs the command of a server as the arguments of a shell script, which `wrapper` starts.
pub(super) fn spawn_within(wrapper: &[&str], script: &str, server: &Command, log: fs::File) -> io::Result<Child> {
    let mut command = Command::new("env");
    command.args(wrapper).args(["sh", "-c", &format!("{script} && exec \"$@\""), "sh"]);
    command.arg(server.get_program()).args(server.get_args()).stderr(log).spawn()
}

fn log_file(cluster: &Cluster, id: u64) -> fs::File {
    fs::File::create(cluster.directory.join(format!("log-{id}"))).expect("a file")
}

pub(super) fn has_namespaces(test: &str) -> bool {
    let output = Command::new("unshare").args(["-r", "-m", "-n", "true"]).output();
    let has_them = output.is_ok_and(|output| output.status.success());
    if !has_them {
        // Not by `eprintln!`, which only a failing test shows.
        let _ = writeln!(io::stderr(), "SKIPPED {test}: unshare cannot make namespaces here");
    }
    has_them
}

#[test]
fn a_silent_connection_is_replaced_and_an_idle_one_is_kept() {
    let cluster = Cluster::start(3);
    cluster.all_apply_the_same(&[1, 2, 3]);
    // Followers have nothing to tell each other. A busy machine may pause a server for too long once or twice.
    let losses = || cluster.all_logs().matches("connection lost").count();
    let is_kept = || {
        let before = losses();
        !is_within(3 * Timing::USUAL.longest_election(), || losses() > before)
    };
    assert!((0..3).any(|_| is_kept()), "{}", cluster.all_logs());
    cluster.silence_open_connections();
    let mut client = Client::connect(&cluster, 1);
    assert!(is_within(SOON, || client.ask("SET a 1") == "+OK"), "{}", cluster.all_logs());
    until("all notice it", || cluster.servers().into_iter().all(|id| cluster.log(id).contains("it was silent")));
    cluster.all_apply_the_same(&[1, 2, 3]);
}

/// Whether Linux has a keepalive timer for the server's end of this connection.
fn has_keepalive_timer(stream: &TcpStream) -> bool {
    let ports = [stream.peer_addr(), stream.local_addr()].map(|end| format!(":{:04X}", end.expect("open").port()));
    is_within(SOON, || {
        fs::read_to_string("/proc/net/tcp").expect("Linux").lines().any(|line| {
            let fields: Vec<_> = line.split_whitespace().collect();
            fields[1].ends_with(&ports[0]) && fields[2].ends_with(&ports[1]) && fields[5].starts_with("02")
        })
    })
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
fn the_socket_of_a_client_that_sends_nothing_has_keepalive() {
    let cluster = Cluster::start(1);
    assert!(has_keepalive_timer(&Client::connect(&cluster, 1).0));
}

#[test]
fn idle_connections_on_all_ports_leave_files_for_the_log_and_places_for_others() {
    let (mut cluster, password) = with_password(&[1]);
    let log = log_file(&cluster, 1);
    let flags = ["--insecure", "--password-file", &password];
    cluster.spawn_server(1, &flags, |server| spawn_within(&[], "ulimit -n 64", server, log));
    cluster.leader();
    let (ports, mut writer) = (cluster.ports(1), authenticated(&cluster, 1));
    let _idle: Vec<_> = [(ports.peers, 70), (ports.admin, 70), (ports.clients, 30)]
        .into_iter()
        .flat_map(|(port, count)| (0..count).map(move |_| Client::at(port)))
        .collect();
    // Each of these needs a new log file, and together they cause a snapshot.
    for _ in 0..5 {
        writer.expect(&[b"SET", b"a", &vec![b'x'; 1 << 20]], "+OK\r\n");
    }
    assert_eq!(authenticated(&cluster, 1).ask("PING"), "+PONG");
    until("a snapshot", || cluster.metric(1, "kvstore_snapshots_total") > Some(1));
    assert!(!cluster.log(1).contains("Too many open files"), "{}", cluster.log(1));
}

/// Starts a server that knows server N as `kvN.test`, and can resolve only the names in the cluster's file `hosts`.
fn start_with_names(cluster: &mut Cluster, id: u64) {
    let (directory, log) = (cluster.directory.clone(), log_file(cluster, id));
    let peer = |id| format!("{{\"P_id\":{id},\"Host\":\"tcp://kv{id}.test:{}\"}}", cluster.ports(id).peers);
    let peers = format!("{{\"Peers\":[{},{}]}}", peer(1), peer(2));
    fs::write(directory.join("nsswitch.conf"), "hosts: files\n").expect("a file");
    let mounts =
        ["hosts", "nsswitch.conf"].map(|name| format!("mount --bind '{}/{name}' /etc/{name}", directory.display()));
    cluster.spawn_server(id, &["--insecure"], |server| {
        fs::write(directory.join(format!("peers-{id}.json")), peers)?;
        spawn_within(&["unshare", "-r", "-m"], &mounts.join(" && "), server, log)
    });
}

#[test]
fn names_may_resolve_late_and_are_resolved_again_when_a_peer_has_moved() {
    if !has_namespaces("names_may_resolve_late") {
        return;
    }
    let mut cluster = Cluster::without_proxies(&[1, 2], Timing::USUAL, &[]);
    let hosts = cluster.directory.join("hosts");
    fs::write(&hosts, "").expect("a file");
    [1, 2].into_iter().for_each(|id| start_with_names(&mut cluster, id));
    until("both run", || [1, 2].into_iter().all(|id| cluster.log(id).contains("cannot listen yet")));
    until("it tries", || cluster.log(1).contains("cannot connect"));
    assert_eq!(cluster.get(1, "/healthz").as_deref(), Some("ok\n"));

    fs::write(&hosts, "127.0.0.2 kv1.test\n127.0.0.3 kv2.test\n").expect("a file");
    cluster.all_apply_the_same(&[1, 2]);
    cluster.kill(2);
    fs::write(&hosts, "127.0.0.2 kv1.test\n127.0.0.4 kv2.test\n").expect("a file");
    start_with_names(&mut cluster, 2);
    cluster.client().command("put", &[b"a", b"1"]).unwrap_or_else(|why| panic!("{why}\n{}", cluster.all_logs()));
}

#[test]
fn a_server_without_a_password_warns_if_it_listens_beyond_loopback() {
    if !has_namespaces("a_server_without_a_password_warns") {
        return;
    }
    let mut cluster = Cluster::without_proxies(&[1], Timing::QUICK, &[]);
    let (peers, secret) =
        (cluster.directory.join("peers-1.json"), cluster.directory.join("secret").display().to_string());
    for (more, warns) in [(&[][..], true), (&["--password-file", &secret], false)] {
        let log = log_file(&cluster, 1);
        cluster.spawn_server(1, &[&["--secret-file", &secret], more].concat(), |server| {
            // In a network of its own, which nobody else reaches.
            fs::write(&peers, fs::read_to_string(&peers)?.replace("127.0.0.1", "0.0.0.0"))?;
            let mut open = Command::new(server.get_program());
            open.args(server.get_args().map(|word| word.to_string_lossy().replace("127.0.0.1", "0.0.0.0")));
            spawn_within(&["unshare", "-r", "-n"], "true", &open, log)
        });
        until("it leads", || cluster.log(1).contains("role=\"leader\""));
        until("a warning, or none", || cluster.log(1).contains("refuses clients on other machines") == warns);
        cluster.stop(1);
    }
}
