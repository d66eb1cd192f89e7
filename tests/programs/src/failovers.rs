//! The facts of Raft bring a service into the moments in which leaders have bugs.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use sim::net::UdpSocket;
use sim::{FaultClass, Nemesis, Test};
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep, timeout};

const LEADER: &str = "server-1:7000";
const TIMEOUT: Duration = Duration::from_millis(200);
const SEEDS: u64 = 60;
/// More than the clients of a run can have open at once.
const LONG_TAIL: u32 = 12;

#[derive(Clone, Copy, PartialEq)]
enum Bug {
    /// The leader cannot drop many requests that it has taken without a quorum.
    LongTail,
    /// A task reads the term several times, and expects the same one.
    TermRace,
}

/// A leader that answers only while it hears a peer. When it hears one again, it drops its tail and leads a new term.
async fn lead(bug: Bug) -> io::Result<()> {
    let (socket, term) = (UdpSocket::bind(LEADER).await?, Arc::new(Mutex::new(1)));
    let (mut values, mut heard, mut tail, mut buffer) = (BTreeMap::new(), Instant::now(), 0, [0; 100]);
    sleep(TIMEOUT / 10).await;
    log::info!("raft-fact: leader term=1 :end");
    loop {
        let (length, from) = socket.recv_from(&mut buffer).await?;
        let (text, is_cut_off) = (String::from_utf8_lossy(&buffer[..length]), heard.elapsed() > TIMEOUT / 2);
        let Some((key, value)) = text.split_once('=') else {
            if is_cut_off {
                assert!(bug != Bug::LongTail || tail < LONG_TAIL, "planted");
                let mut term = term.lock().await;
                *term += 1;
                log::info!("raft-fact: leader term={term} :end");
            }
            (heard, tail) = (Instant::now(), 0);
            continue;
        };
        let term = Arc::clone(&term);
        tokio::spawn(async move {
            let checked = *term.lock().await;
            for _ in 0..3 {
                assert!(bug != Bug::TermRace || *term.lock().await == checked, "planted");
            }
        });
        if is_cut_off {
            tail += 1;
            continue;
        }
        if !value.is_empty() {
            values.insert(key.to_owned(), value.to_owned());
        }
        socket.send_to(values.get(key).map_or("", String::as_str).as_bytes(), from).await?;
    }
}

async fn follow() -> io::Result<()> {
    let socket = UdpSocket::bind("0.0.0.0:0").await?;
    loop {
        socket.send_to(b"heartbeat", LEADER).await?;
        sleep(TIMEOUT / 5).await;
    }
}

/// Without a `value`, it only reads.
async fn call(key: &str, value: &str) -> io::Result<Option<String>> {
    let (socket, mut buffer) = (UdpSocket::bind("0.0.0.0:0").await?, [0; 100]);
    socket.send_to(format!("{key}={value}").as_bytes(), LEADER).await?;
    let (length, _) = timeout(TIMEOUT, socket.recv_from(&mut buffer)).await??;
    Ok((length > 0).then(|| String::from_utf8_lossy(&buffer[..length]).into_owned()))
}

/// The number of seeds that find `bug`. No other failure is allowed.
fn hits(bug: Bug, has_facts: bool) -> usize {
    let test = Test::new()
        .hosts("server", 3, async move |number: u8| if number == 1 { lead(bug).await } else { follow().await })
        .workload(
            || (),
            async |(): &(), key: String, value: String| call(&key, &value).await.map(drop),
            async |(): &(), key: String| call(&key, "").await,
        )
        .faults(Nemesis::plain(&[FaultClass::Isolation, FaultClass::Ambush]))
        // Its leader is fixed.
        .without(&["failover"])
        .timeout(TIMEOUT);
    let scenario = if has_facts { test.raft_facts() } else { test }.scenario("failovers");
    let failures = (0..SEEDS).filter_map(|seed| sim::run_seed(&scenario, seed).unwrap().failure);
    failures.inspect(|failure| assert!(failure.detail.contains("planted"), "{}", failure.detail)).count()
}

#[test]
fn a_leader_that_is_cut_off_takes_many_requests() {
    let (with_facts, without) = (hits(Bug::LongTail, true), hits(Bug::LongTail, false));
    assert!(with_facts > 2 * without + 2, "{with_facts} and {without}");
}

#[test]
fn a_task_is_held_while_its_leader_hears_of_a_new_term() {
    let (with_facts, without) = (hits(Bug::TermRace, true), hits(Bug::TermRace, false));
    assert!(with_facts > 2 * without + 2, "{with_facts} and {without}");
}
