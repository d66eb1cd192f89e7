//! TLS on the three ports. `tests/data/tls/make` has made the certificates.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::time::Duration;

use kvstore::client::{Client, Patience, Tls, Transport};

use super::cluster::{Cluster, PATIENCE, Timing, until};
use super::passwords::kvstore;
use super::wire;

pub(super) fn file(name: &str) -> String {
    format!("{}/tests/data/tls/{name}", env!("CARGO_MANIFEST_DIR"))
}

/// The options that name these files, as far as there are names.
pub(super) fn options(ca_certificate_and_key: &[&str]) -> Vec<String> {
    let options = ["--tls-ca-file", "--tls-cert-file", "--tls-key-file"];
    options.iter().zip(ca_certificate_and_key).flat_map(|(option, name)| [(*option).to_owned(), file(name)]).collect()
}

fn server_flags(certificate: &str, more: &[&str]) -> Vec<String> {
    let more = ["--insecure"].iter().chain(more).map(ToString::to_string);
    options(&["ca.pem", certificate, "server.key"]).into_iter().chain(more).collect()
}

fn start(ids: &[u64], more: &[&str]) -> Cluster {
    let mut cluster = Cluster::without_proxies(ids, Timing::USUAL, &[]);
    cluster.flags = server_flags("server.pem", more);
    cluster.start_servers(ids);
    cluster
}

fn trusting() -> Tls {
    Tls::from_files(Path::new(&file("ca.pem")), None).expect("a CA file")
}

/// Runs `kvstore client` or `kvstore admin` for one port, with the files that [`options`] takes.
fn run(line: &str, port: u16, files: &[&str]) -> (Option<i32>, String) {
    let (options, server) = (options(files), format!("127.0.0.1:{port}"));
    let words = line.split(' ').chain(["--servers", &server]).chain(options.iter().map(String::as_str));
    kvstore(&words.collect::<Vec<_>>())
}

fn wait_until_ready(cluster: &Cluster, id: u64, files: &[&str]) {
    let (code, text) = run("admin ready --wait 120", cluster.ports(id).admin, files);
    assert_eq!(code, Some(0), "{text}\n{}", cluster.all_logs());
}

/// Expects both programs to fail with this problem.
fn both_fail(cluster: &Cluster, files: &[&str], problem: &str) {
    let ports = cluster.ports(1);
    for (line, port) in
        [("client get a", ports.clients), ("admin status", ports.admin), ("admin transfer 1", ports.admin)]
    {
        let (code, text) = run(line, port, files);
        assert!(code == Some(1) && text.lines().last().is_some_and(|last| last.contains(problem)), "{line}: {text}");
    }
}

#[test]
fn clients_operators_and_peers_use_tls_and_large_messages_arrive() {
    let cluster = start(&[1, 2], &[]);
    for id in [1, 2] {
        wait_until_ready(&cluster, id, &["ca.pem"]);
        assert!(cluster.log(id).contains("tls=true") && !cluster.log(id).contains("tls=false"));
    }
    // More than the sockets hold, so TLS must be flushed.
    let value = vec![b'x'; 1 << 20];
    let patience = Patience { one_server: PATIENCE, in_all: PATIENCE, ..Patience::default() };
    let mut client = Client::new(cluster.addresses(), 1, patience).with_tls(trusting());
    assert_eq!(client.command("put", &[b"large", &value]).as_deref(), Ok("Done"));
    let mut slow = Transport::open(&cluster.addresses()[0], Some(&trusting()), PATIENCE).expect("a server");
    slow.send("GET large\r\n".repeat(8).as_bytes()).expect("sent");
    std::thread::sleep(Duration::from_millis(300));
    let (mut left, mut piece) = (8 * (value.len() + "$1048576\r\n\r\n".len()), vec![0; 1 << 16]);
    while left > 0 {
        let count = slow.receive(&mut piece).expect("the rest of the replies");
        assert!(count > 0, "{left} bytes are missing");
        left -= count;
    }
    let backup = cluster.directory.join("backup");
    let (code, text) = run(&format!("admin backup {}", backup.display()), cluster.ports(1).admin, &["ca.pem"]);
    assert!(code == Some(0) && fs::metadata(backup).is_ok_and(|file| file.len() > 1 << 20), "{text}");
}

#[test]
fn a_side_without_tls_or_trust_is_told_why() {
    let mut cluster = start(&[1, 2], &[]);
    wait_until_ready(&cluster, 1, &["ca.pem"]);
    let ports = cluster.ports(1);
    // Handshakes that stall keep nobody out.
    let _stalled = [ports.peers, ports.clients, ports.admin].map(|port| {
        let mut stream = TcpStream::connect(("127.0.0.1", port)).expect("a server");
        stream.write_all(&[0x16, 3, 1]).expect("sent");
        stream
    });
    assert!(wire::Client::connect(&cluster, 1).ask("PING").starts_with("-ERR this port needs TLS"));
    both_fail(&cluster, &[], "this port needs TLS");
    both_fail(&cluster, &["other-ca.pem"], "not signed by an authority in the CA file");

    cluster.stop(1);
    cluster.start_server_with(1, &["--insecure"]);
    until("both peers say why", || {
        let has = |id, words| cluster.log(id).contains(words);
        has(1, "it takes only TLS") && has(1, "has no --tls-cert-file") && has(2, "it does not speak TLS")
    });
    both_fail(&cluster, &["ca.pem"], "it does not speak TLS");
}

#[test]
fn client_certificates_are_checked_on_all_ports() {
    let cluster = start(&[1, 2], &["--tls-auth-clients"]);
    let right = ["ca.pem", "client.pem", "client.key"];
    wait_until_ready(&cluster, 1, &right);
    assert_eq!(run("client put a 1", cluster.ports(1).clients, &right), (Some(0), "Done\n".to_owned()));
    both_fail(&cluster, &["ca.pem"], "it wants a client certificate");
    both_fail(&cluster, &["ca.pem", "stranger.pem", "client.key"], "this side's certificate");
    let mut peer = Transport::open(&format!("127.0.0.1:{}", cluster.ports(1).peers), Some(&trusting()), PATIENCE);
    let refusal = peer.as_mut().expect("TLS 1.3 refuses after the handshake").receive(&mut [0]);
    assert!(refusal.is_err_and(|error| error.to_string().contains("it wants a client certificate")));
}

#[test]
fn a_certificate_must_name_the_host_also_after_a_redirect() {
    let mut cluster = Cluster::without_proxies(&[1], Timing::USUAL, &[]);
    cluster.flags = server_flags("by-name.pem", &[]);
    cluster.start_server(1);
    until("a warning", || cluster.log(1).contains("(see --announce) will refuse this server's certificate"));
    both_fail(&cluster, &["ca.pem"], "certificate not valid for name \"127.0.0.1\"");
    let by_name = vec![format!("localhost:{}", cluster.ports(1).clients)];
    assert_eq!(Client::new(by_name, 1, Patience::default()).with_tls(trusting()).get(b"a"), Ok(None));

    // All of 127.0.0.0/8 is this machine, and the certificate names one address of it.
    let cluster = start(&[1, 2], &["--no-forward", "--announce", "127.0.0.2"]);
    [1, 2].into_iter().for_each(|id| wait_until_ready(&cluster, id, &["ca.pem"]));
    assert!(cluster.log(1).contains("not valid for name \\\"127.0.0.2\\\""), "{}", cluster.log(1));
    // A client that cannot follow the redirect finds the leader among the addresses that it was given.
    for name in [0, 1] {
        assert_eq!(
            Client::new(cluster.addresses(), name, Patience::default()).with_tls(trusting()).get(b"a"),
            Ok(None)
        );
    }
}

#[test]
fn files_that_cannot_work_stop_the_start() {
    let mut cluster = Cluster::without_proxies(&[1], Timing::USUAL, &[]);
    for (files, more, problem) in [
        (["ca.pem", "expired.pem", "server.key"], None, "expired.pem: certificate expired"),
        (["ca.pem", "server.pem", "client.key"], None, "client.key: this is not the key of the certificate in"),
        (["other-ca.pem", "server.pem", "server.key"], None, "server.pem: the certificate is not signed by an"),
        (["ca.pem", "client.pem", "client.key"], None, "client.pem: certificate does not allow extended key usage"),
        (["ca.pem", "server.key", "server.pem"], None, "server.key: it has no certificate in PEM format"),
        (["ca.pem", "server.pem", "server.pem"], None, "server.pem: it has no private key in PEM format"),
        (["ca.pem", "server.pem", "bare.key"], None, "bare.key: the key lacks its public part"),
        (["ca.pem", "server.pem", "compressed.key"], None, "the public part of the key is compressed"),
        (["ca.pem", "server.pem", "p521.key"], None, "p521.key: the key is not RSA"),
        (["p521-ca.pem", "of-p521-ca.pem", "server.key"], None, "a signature in the chain is of an unsupported kind"),
        (["missing.pem", "server.pem", "server.key"], None, "missing.pem: No such file"),
        (["ca.pem", "by-name.pem", "server.key"], Some("--tls-auth-clients"), "shows it to its peers as a client"),
    ] {
        cluster.flags = options(&files);
        cluster.flags.extend(["--insecure"].into_iter().chain(more).map(str::to_owned));
        cluster.start_server(1);
        assert_eq!(cluster.wait_for_end(1), Some(2), "{problem}");
        assert!(cluster.log(1).lines().last().is_some_and(|last| last.contains(problem)), "{}", cluster.log(1));
    }
    let from_windows = |name: &str| {
        let (path, text) = (cluster.directory.join(name), fs::read_to_string(file(name)).expect("a file"));
        fs::write(&path, format!("\u{feff}{}", text.replace('\n', "\r\n"))).expect("a file");
        path
    };
    let [ca, certificate, key] = ["ca.pem", "client.pem", "client.key"].map(from_windows);
    assert_eq!(Tls::from_files(&ca, Some((&certificate, &key))).err(), None);
}

#[test]
fn a_running_cluster_moves_to_tls_server_by_server() {
    let mut cluster = Cluster::without_proxies(&[1, 2, 3], Timing::USUAL, &["--insecure"]);
    cluster.start_servers(&[1, 2, 3]);
    // A process that has only just begun has no handler for SIGTERM yet.
    wait_until_ready(&cluster, 1, &[]);
    let mut expected = Vec::new();
    for more in [&["--tls-optional"][..], &[]] {
        cluster.flags = server_flags("server.pem", more);
        let mut client = if more.is_empty() { cluster.client().with_tls(trusting()) } else { cluster.client() };
        for id in [1, 2, 3] {
            cluster.stop(id);
            // The other two are a majority only if they work together, whatever each has of TLS.
            client.command("append", &[b"steps", b"x"]).unwrap_or_else(|why| panic!("{why}\n{}", cluster.all_logs()));
            expected.push(b'x');
            cluster.start_server(id);
            wait_until_ready(&cluster, id, &["ca.pem"]);
        }
        assert_eq!(client.get(b"steps"), Ok(Some(expected.clone())));
    }
    let mut plain = TcpStream::connect(("127.0.0.1", cluster.ports(1).admin)).expect("a server");
    let mut reply = String::new();
    plain.write_all(b"GET /status HTTP/1.1\r\n\r\n").and_then(|()| plain.read_to_string(&mut reply)).expect("a reply");
    assert!(reply.starts_with("HTTP/1.1 400 "), "{reply}");
}
