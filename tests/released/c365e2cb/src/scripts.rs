//! What is new for the scripts of a `Test`.

use std::io;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::time::Duration;

use sim::Test;
use sim::net::UdpSocket;
use sim::script::PerRun;
use tokio::time::{Instant, timeout};

const SEEDS: u64 = 2;

async fn echo() -> io::Result<()> {
    let socket = UdpSocket::bind("0.0.0.0:7").await?;
    loop {
        let (_, from) = socket.recv_from(&mut [0]).await?;
        socket.send_to(&[0], from).await?;
    }
}

/// The time until `echo` replies. It waits for a second.
async fn ping() -> io::Result<Duration> {
    let (socket, start) = (UdpSocket::bind("0.0.0.0:0").await?, Instant::now());
    socket.send_to(&[0], "echo:7").await?;
    timeout(Duration::from_secs(1), socket.recv_from(&mut [0])).await??;
    Ok(start.elapsed())
}

#[test]
fn a_script_sets_latency_and_loss() {
    let test = Test::new().host("echo", echo).client("app", async |faults| {
        faults.set_latency("app", "echo", Duration::from_millis(100));
        assert!((200..210).contains(&ping().await?.as_millis()));
        faults.set_loss("app", "echo", 100);
        assert!(ping().await.is_err());
        faults.heal();
        ping().await?;
        Ok(())
    });
    test.check(SEEDS);
}

/// Restarts a host once, and expects so many `starts` of it at the end of each run.
fn counting(starts: u32) -> Test {
    let count = PerRun::new(|| AtomicU32::new(0));
    let host = move || {
        count.get().fetch_add(1, Relaxed);
        echo()
    };
    let test = Test::new().host("echo", host).client("app", async |faults| {
        ping().await?;
        faults.crash("echo");
        faults.restart("echo").await;
        ping().await?;
        Ok(())
    });
    test.after(move || if count.get().load(Relaxed) == starts { Ok(()) } else { Err("another count".into()) })
}

#[test]
fn a_value_outlasts_a_crash_and_is_new_in_each_run() {
    counting(2).check(SEEDS);
}

#[test]
fn an_error_after_the_run_fails_it() {
    let failure = counting(1).expect_failure(SEEDS);
    assert!(failure.detail.contains("another count"), "{failure:?}");
}
