//! The operators' port: calls that are cut off, web pages, and the secret.

use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use super::cluster::{Cluster, PATIENCE, Timing, until};
use super::load::Load;

const SECRET: &str = "open sesame 123";

fn connect(port: u16) -> TcpStream {
    let stream = TcpStream::connect(("127.0.0.1", port)).expect("a server");
    stream.set_read_timeout(Some(PATIENCE)).expect("a socket");
    stream
}

/// Sends a request with these header lines, and returns the status and text of the reply.
fn request(port: u16, line: &str, headers: &[&str]) -> (u16, String) {
    let mut stream = connect(port);
    let headers: String = headers.iter().map(|header| format!("{header}\r\n")).collect();
    stream.write_all(format!("{line} HTTP/1.1\r\n{headers}\r\n").as_bytes()).expect("sent");
    let mut reply = String::new();
    stream.read_to_string(&mut reply).expect("a reply");
    let status = reply.split(' ').nth(1).and_then(|status| status.parse().ok()).expect("a status");
    (status, reply)
}

fn member(status: &serde_json::Value, id: u64) -> Option<&serde_json::Value> {
    status["members"].as_array()?.iter().find(|member| member["id"] == id)
}

/// Sends a whole command without waiting for its reply, until it has its effect: a leader may be too busy for the first.
fn abandon(cluster: &Cluster, command: &str, what: &str, is_done: impl Fn() -> bool) {
    until(what, || {
        connect(cluster.ports(cluster.leader()).admin).write_all(command.as_bytes()).expect("sent");
        (0..100).any(|_| {
            thread::sleep(Duration::from_millis(20));
            is_done()
        })
    });
}

#[test]
fn a_command_that_is_cut_off_is_carried_out_whole_or_not_at_all() {
    let mut cluster = Cluster::start_with(3, Timing::STEADY, &["--insecure"]);
    let load = Load::start(&cluster, 2, 10);
    let leader = cluster.leader_of_all();
    let port = cluster.ports(leader).admin;
    let has_learner =
        |cluster: &Cluster| cluster.status(cluster.leader()).is_some_and(|status| member(&status, 9).is_some());
    let add = "POST /add-learner/9?address=127.0.0.1:1 HTTP/1.1\r\nhost: localhost\r\n\r\n";
    for cut in 0..add.len() {
        connect(port).write_all(&add.as_bytes()[..cut]).expect("sent");
    }
    let refused = |cluster: &Cluster| cluster.metric(leader, "kvstore_connections_refused_total");
    // The connection without a byte is a probe, and no refusal.
    until("all were read", || refused(&cluster) >= Some(add.len() as u64 - 1));
    assert!(!has_learner(&cluster));
    let next = cluster.servers().into_iter().find(|id| *id != leader).expect("three");
    abandon(&cluster, add, "a learner", || has_learner(&cluster));
    abandon(&cluster, "POST /remove/9 HTTP/1.1\r\n\r\n", "no learner", || !has_learner(&cluster));
    let transfer = format!("POST /transfer/{next} HTTP/1.1\r\n\r\n");
    abandon(&cluster, &transfer, "another leader", || cluster.leader() == next);
    load.wait_for(10);
    load.finish_and_check(&cluster);
    cluster.stop_all();
}

#[test]
fn half_open_connections_do_not_keep_operators_out() {
    let mut cluster = Cluster::start(1);
    let port = cluster.ports(1).admin;
    let makes_room = || {
        let half_open: Vec<TcpStream> = (0..80).map(|_| connect(port)).collect();
        // The first ones may be closed already.
        half_open.iter().for_each(|mut stream| drop(stream.write_all(b"POST /snap")));
        until("a status", || cluster.get(1, "/status").is_some());
        let mut reply = String::new();
        let is_read = (&half_open[0]).read_to_string(&mut reply).is_ok();
        !(is_read && reply.contains("too slow"))
    };
    // On a busy machine, the connections may have reached their own timeout first.
    assert!((0..3).any(|_| makes_room()), "operators wait for the timeout of others");
    cluster.stop_all();
}

#[test]
fn web_pages_send_no_commands() {
    let mut cluster = Cluster::start(1);
    let ports = cluster.ports(1);
    let (own, foreign) = (format!("host: localhost:{}", ports.admin), format!("host: evil.example:{}", ports.admin));
    let of_pages = [
        &[&*own, "origin: https://evil.example"][..],
        &[&own, "Origin: null"],
        &[&own, "sec-fetch-site: cross-site"],
        &[&own, "referer: http://evil.example/page"],
        // A page whose name was changed to resolve to this address.
        &[&foreign],
        &[&foreign, &format!("origin: http://evil.example:{}", ports.admin), "sec-fetch-site: same-origin"],
    ];
    for headers in of_pages {
        let (status, text) = request(ports.admin, "POST /snapshot", headers);
        assert_eq!(status, 403, "{headers:?}: {text}");
    }
    for method in ["OPTIONS", "PUT", "DELETE"] {
        assert_eq!(request(ports.admin, &format!("{method} /snapshot"), &[&own]).0, 404);
    }
    assert_eq!(request(ports.admin, "GET /snapshot", &[&own]).0, 404);
    for headers in [&[&*own][..], &[], &["host: a-machine:80", "user-agent: curl/8.0", "accept: */*"]] {
        let (status, text) = request(ports.admin, "POST /snapshot", headers);
        assert_eq!(status, 200, "{headers:?}: {text}");
    }
    // Monitoring tools, and links that an operator follows.
    for page in ["GET /metrics", "GET /status", "GET /"] {
        assert_eq!(request(ports.admin, page, &["host: kv1.example.com", "referer: http://dashboard.example/"]).0, 200);
    }
    // On the peers' port, HTTP is a stranger's noise.
    let mut stream = connect(ports.peers);
    let post = format!("POST /snapshot HTTP/1.1\r\n{own}\r\norigin: https://evil.example\r\n\r\n");
    stream.write_all(post.as_bytes()).expect("sent");
    // The server resets the connection, since it does not read all of it.
    let _ = stream.read_to_end(&mut Vec::new());
    until("a reason in the log", || cluster.log(1).contains("does not speak the peers' protocol"));
    let load = Load::start(&cluster, 1, 11);
    load.wait_for(5);
    load.finish_and_check(&cluster);
    cluster.stop_all();
}

/// Passes connections on to a port, and keeps all bytes that clients send.
fn eavesdrop(to: u16) -> (u16, Arc<Mutex<Vec<u8>>>) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let port = listener.local_addr().expect("a port").port();
    let heard = Arc::new(Mutex::new(Vec::new()));
    let all = heard.clone();
    thread::spawn(move || {
        for client in listener.incoming() {
            let (mut client, mut server) = (client.expect("a client"), connect(to));
            let (mut replies, mut to_client) =
                (server.try_clone().expect("a socket"), client.try_clone().expect("a socket"));
            thread::spawn(move || {
                let _ = std::io::copy(&mut replies, &mut to_client);
                let _ = to_client.shutdown(Shutdown::Both);
            });
            let heard = heard.clone();
            thread::spawn(move || {
                let mut piece = [0; 1024];
                while let Ok(count @ 1..) = client.read(&mut piece) {
                    heard.lock().expect("no panic").extend(&piece[..count]);
                    if server.write_all(&piece[..count]).is_err() {
                        return;
                    }
                }
                let _ = server.shutdown(Shutdown::Both);
            });
        }
    });
    (port, all)
}

fn snapshot(port: u16, secret_file: &std::path::Path) -> (bool, String) {
    let output = std::process::Command::new(env!("CARGO_BIN_EXE_kvstore"))
        .args(["admin", "snapshot", "--servers", &format!("127.0.0.1:{port}"), "--secret-file"])
        .arg(secret_file)
        .output()
        .expect("the program");
    let text = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
    (output.status.success(), text.into_owned())
}

#[test]
fn operators_prove_that_they_know_the_secret_without_sending_it() {
    let directory = tempfile::tempdir().expect("a directory");
    let (right, wrong) = (directory.path().join("right"), directory.path().join("wrong"));
    std::fs::write(&right, format!("{SECRET}\n")).expect("a file");
    std::fs::write(&wrong, "open barley 123\n").expect("a file");
    let mut cluster = Cluster::start_with(1, Timing::STEADY, &["--secret-file", right.to_str().expect("text")]);
    let port = cluster.ports(1).admin;
    let (relay, heard) = eavesdrop(port);

    let (done, text) = snapshot(relay, &right);
    assert!(done && text.contains("begun"), "{text}");
    let heard = heard.lock().expect("no panic").clone();
    assert!(heard.starts_with(b"POST /snapshot ") && !String::from_utf8_lossy(&heard).contains("sesame"));
    // What an eavesdropper has is worth nothing on another connection.
    let second = heard.windows(5).rposition(|window| window == b"POST ").expect("two requests");
    for replayed in [&heard[..], &heard[second..]] {
        let mut stream = connect(port);
        stream.write_all(replayed).and_then(|()| stream.shutdown(Shutdown::Write)).expect("sent");
        let mut reply = String::new();
        stream.read_to_string(&mut reply).expect("a reply");
        assert!(reply.starts_with("HTTP/1.1 401 ") && !reply.contains("200 OK"), "{reply}");
    }

    let (done, text) = snapshot(port, &wrong);
    assert!(!done && text.ends_with("\nkvstore: this is not the cluster's secret: see --secret-file\n"), "{text}");
    let (done, text) = cluster.admin(&["snapshot"]);
    assert!(!done && text.ends_with("\nkvstore: show the cluster's secret: --secret-file\n"), "{text}");
    let (done, text) = cluster.admin(&["transfer", "1"]);
    assert!(!done && text.contains("show the cluster's secret: --secret-file"), "{text}");
    // What curl sends, from the same machine.
    assert_eq!(request(port, "POST /snapshot", &[&format!("authorization: Bearer {SECRET}")]).0, 200);
    assert_eq!(request(port, "POST /snapshot", &["authorization: Bearer open barley 123"]).0, 401);
    cluster.stop_all();
}

#[test]
fn the_secret_itself_is_not_sent_to_a_program_that_asks_for_it() {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let port = listener.local_addr().expect("a port").port();
    let server = thread::spawn(move || {
        let reply = |line: &str| {
            let (mut stream, _) = listener.accept().expect("a client");
            let mut request = Vec::new();
            let mut byte = [0];
            while !request.ends_with(b"\r\n\r\n") {
                stream.read_exact(&mut byte).expect("a request");
                request.push(byte[0]);
            }
            write!(stream, "HTTP/1.1 {line}\r\ncontent-length: 6\r\nconnection: close\r\n\r\nbegun\n").expect("sent");
            String::from_utf8(request).expect("text")
        };
        reply("401 Unauthorized")
    });
    let secret = tempfile::NamedTempFile::new().expect("a file").into_temp_path();
    std::fs::write(&secret, SECRET).expect("a file");
    let (done, text) = snapshot(port, &secret);
    assert!(!done && text.contains("begun"), "it has tried again: {text}");
    assert!(!server.join().expect("a request").contains("authorization"));
}
