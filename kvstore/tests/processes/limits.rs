//! A limit that is reached gives the client an error, and the operator a log line and a metric.

use std::fs;

use super::cluster::{Cluster, Timing, until};
use super::dead_connections::spawn_within;
use super::passwords::kvstore;
use super::tls::options;
use super::wire::{Client, command};

const FULL: &str = "max number of clients reached";

fn assert_visible(cluster: &Cluster, limit: &str, times: u64) {
    let metric = format!("kvstore_limit_reached_total{{limit=\"{limit}\"}}");
    assert_eq!(cluster.metric(1, &metric), Some(times), "{limit}");
    until(limit, || cluster.log(1).contains(&format!("a limit is reached limit=\"{limit}\"")));
}

/// A server with 16 places for clients, all taken.
fn full_server(flags: &[&str]) -> (Cluster, Vec<Client>) {
    let mut cluster = Cluster::without_proxies(&[1], Timing::USUAL, &[]);
    let log = fs::File::create(cluster.directory.join("log-1")).expect("a file");
    cluster.spawn_server(1, flags, |server| spawn_within(&[], "ulimit -n 200", server, log));
    cluster.leader();
    let mut held: Vec<_> = (0..16).map(|_| Client::connect(&cluster, 1)).collect();
    assert!(held.iter_mut().all(|client| client.ask("PING") == "+PONG"));
    (cluster, held)
}

#[test]
fn a_client_without_a_place_is_told_so() {
    let (cluster, mut held) = full_server(&["--insecure"]);
    assert_eq!(Client::connect(&cluster, 1).rest(), format!("-ERR {FULL}\r\n"));
    assert_visible(&cluster, "clients", 1);
    assert!(held[0].ask("INFO clients").contains(r"connected_clients:16\r\nmaxclients:16"));
    held.pop();
    until("its place is free", || cluster.metric(1, "kvstore_client_connections") == Some(15));
    assert_eq!(Client::connect(&cluster, 1).ask("PING"), "+PONG");
}

#[test]
fn a_client_without_a_place_is_told_so_over_tls() {
    let files = options(&["ca.pem", "server.pem", "server.key"]);
    let files: Vec<&str> = files.iter().map(String::as_str).collect();
    let (cluster, _held) = full_server(&[&["--insecure", "--tls-optional"], &files[..]].concat());
    let _silent: Vec<_> = (0..12).map(|_| Client::connect(&cluster, 1)).collect();
    let (code, text) =
        kvstore(&["client", "--servers", &cluster.addresses()[0], files[0], files[1], "--timeout", "3000", "get", "a"]);
    assert!(code == Some(1) && text.contains(FULL), "{text}");
}

#[test]
fn limits_of_connections_scripts_and_the_state_machine_are_counted() {
    let cluster = super::recovery::start(&[1]);
    let mut client = Client::connect(&cluster, 1);
    assert!(client.ask("INFO keyspace").ends_with(r"# Keyspace\r\n"), "no line for an empty database");
    let long = |length| vec![b' '; length];
    for (limit, words) in [
        ("key_size", &[&b"SET"[..], &long(70_000), b"1"][..]),
        ("value_size", &[b"SETRANGE", b"k", b"5000000", b"x"]),
        ("pattern", &[b"KEYS", &long(5_000)]),
        ("script_size", &[b"EVAL", &long(300_000), b"0"]),
        ("script_work", &[b"EVAL", b"return ('x'):rep(1e9)", b"0"]),
        (
            "transaction_work",
            &[
                b"EVAL",
                b"for i = 1, 17 do redis.pcall('setrange', 'k', 4e6, 'x') redis.call('del', 'k') end error('hidden')",
                b"0",
            ],
        ),
        ("command_size", &[&b"MSET"[..], b"a", &long(4 << 20), b"b", &long(4 << 20)]),
    ] {
        std::io::Write::write_all(&mut client.0, &command(words)).expect("sent");
        assert!(client.reply().starts_with("-ERR"), "{limit}");
        assert_visible(&cluster, limit, 1);
    }
}

#[test]
fn a_limit_counts_once_on_the_server_of_its_client_and_its_words_alone_do_not() {
    let cluster = Cluster::start_with(2, Timing::STEADY, &["--insecure"]);
    let (follower, leader) = super::redis::follower_and_leader(&cluster);
    let mut client = Client::connect(&cluster, follower);
    for line in [
        "EVAL \"return redis.error_reply('QUOTA the disk is full')\" 0",
        "EVAL \"pcall(error, 'a value is longer than 4 MiB') error('pattern too complex')\" 0",
        "SHOUT \"a backup is being taken\"",
        // It runs twice, since it asks for the time.
        "EVAL \"local e = redis.pcall('set', ('k'):rep(70000), 1) redis.call('time') return e\" 0",
        "SETRANGE k 5000000 x",
    ] {
        assert!(client.ask(line).starts_with('-'), "{line}");
    }
    let counted = |id| {
        let page = cluster.get(id, "/metrics").expect("a page");
        let all = page.lines().filter_map(|line| line.strip_prefix("kvstore_limit_reached_total"));
        all.filter(|line| !line.ends_with(" 0")).collect::<String>()
    };
    assert_eq!([counted(follower), counted(leader)], [r#"{limit="key_size"} 1{limit="value_size"} 1"#, ""]);
}

#[test]
fn a_probe_that_connects_and_closes_or_resets_is_no_refusal() {
    for files in [&[][..], &["ca.pem", "server.pem", "server.key"]] {
        let mut cluster = Cluster::without_proxies(&[1], Timing::USUAL, &["--insecure"]);
        cluster.flags.extend(options(files));
        cluster.start_server(1);
        until("it listens", || cluster.log(1).contains("listening"));
        let (ports, warnings) = (cluster.ports(1), || cluster.log(1).matches(" reason=").count());
        for (before, port) in [ports.peers, ports.clients, ports.admin].into_iter().enumerate() {
            for linger in [None, Some(std::time::Duration::ZERO)].repeat(3) {
                socket2::SockRef::from(&Client::at(port).0).set_linger(linger).expect("a socket");
            }
            let mut stranger = Client::at(port);
            std::io::Write::write_all(&mut stranger.0, &b"*\x01\r\n".repeat(20)).expect("sent");
            stranger.rest();
            until("the stranger is logged", || warnings() > before);
        }
        assert_eq!(warnings(), 3, "{}", cluster.log(1));
    }
}
