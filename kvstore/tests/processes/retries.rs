//! Which errors say that a command had no effect, and when a `Client` sends a command again.

use std::io::Write;
use std::net::{TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use kvstore::client::{Client, Failure, Patience};

use super::cluster::{PATIENCE, until};
use super::recovery::start;
use super::wire;

#[test]
fn a_command_without_a_leader_gets_clusterdown_and_never_takes_effect() {
    let mut cluster = start(&[1, 2]);
    cluster.stop_all();
    cluster.start_server(1);
    until("it listens", || cluster.is_up(1));
    let [mut patient, mut hasty] = [1, 1].map(|id| wire::Client::connect(&cluster, id));
    assert_eq!(hasty.ask("CLIENT NO-WAIT"), "+OK");
    let begun = Instant::now();
    for reply in [hasty.ask("SET a 1"), patient.ask("SET b 1")] {
        assert!(reply.starts_with("-CLUSTERDOWN"), "{reply}");
    }
    assert!(begun.elapsed() >= Duration::from_secs(3), "it has not waited for a leader");
    cluster.start_server(2);
    until("a later write takes effect", || patient.ask("SET c 1") == "+OK");
    assert_eq!(cluster.client().raw(&[b"KEYS", b"*"]).as_deref(), Ok("c"));
}

/// Calls `ask` with a client of a mock server. That sends what `answer` returns for a request, or hangs up for `None`.
fn with_mock<'a, T>(mut answer: impl FnMut(String) -> Option<&'a str> + Send, ask: impl FnOnce(Client) -> T) -> T {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let (address, is_done) = (listener.local_addr().expect("an address").to_string(), AtomicBool::new(false));
    let serve = || {
        for stream in listener.incoming().take_while(|_| !is_done.load(Ordering::SeqCst)) {
            let mut connection = wire::Client(stream.expect("a connection"));
            while matches!(connection.0.peek(&mut [0]), Ok(1)) {
                let Some(reply) = answer(connection.reply()) else { break };
                connection.0.write_all(format!("{}\r\n", reply.replace("ADDRESS", &address)).as_bytes()).expect("sent");
            }
        }
    };
    std::thread::scope(|scope| {
        scope.spawn(serve);
        let patience = Patience { one_server: PATIENCE, in_all: PATIENCE, ..Patience::default() };
        let result = ask(Client::new(vec![address.clone()], 1, patience));
        is_done.store(true, Ordering::SeqCst);
        TcpStream::connect(&address).expect("the mock server");
        result
    })
}

/// Calls `Client::raw` on a mock server, and also returns how often the command arrived. The server answers the first
/// attempt with `first`, or hangs up if that is `None`. Later attempts succeed.
fn raw_after(first: Option<&str>) -> (Result<String, Failure>, usize) {
    let mut attempts = 0;
    let answer = |request: String| {
        let is_attempt = request.contains("INCR");
        attempts += usize::from(is_attempt);
        if is_attempt && attempts == 1 { first } else { Some("+OK") }
    };
    (with_mock(answer, |mut client| client.raw(&[b"INCR", b"n"])), attempts)
}

#[test]
fn a_command_is_never_repeated_in_another_session() {
    let (mut sessions, mut attempts) = ([":7", ":8"].into_iter(), Vec::new());
    let answer = |request: String| {
        if !request.contains("KV.DO") {
            return if request.contains("KV.SESSION") { sessions.next() } else { Some("+OK") };
        }
        attempts.push(request);
        (attempts.len() > 1).then_some("-SESSIONEXPIRED the session has expired")
    };
    let result = with_mock(answer, |mut client| client.command("insert", &[b"k", b"v"]));
    assert!(matches!(result, Err(Failure::Unknown(_))), "{result:?}");
    assert!(matches!(&attempts[..], [first, retry] if first == retry), "{attempts:?}");
}

#[test]
fn raw_repeats_a_command_that_surely_had_no_effect() {
    for error in ["-CLUSTERDOWN no leader is known", "-TRYAGAIN later", "-MOVED 0 ADDRESS"] {
        assert_eq!(raw_after(Some(error)), (Ok("OK".to_owned()), 2), "{error}");
    }
}

#[test]
fn raw_never_repeats_a_command_that_may_have_taken_effect() {
    for first in [Some("-UNKNOWN whether the command took effect is not known"), None] {
        let outcome = raw_after(first);
        assert!(matches!(outcome, (Err(Failure::Unknown(_)), 1)), "{first:?}: {outcome:?}");
    }
}
