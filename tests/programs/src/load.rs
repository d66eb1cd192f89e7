//! The load and the errors that services meet: bursts, resets, failing accepts and failing writes.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use sim::net::{TcpListener, TcpStream};
use sim::workload::{Action, Reply, Workload};
use sim::{FaultClass, Nemesis, Test, fs};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::Semaphore;
use tokio::time::sleep;

use crate::case::{Tokio, case_under};
use crate::store::failure_of;

const MS: Duration = Duration::from_millis(1);

fn only(classes: &[FaultClass]) -> Nemesis {
    Nemesis { duration: (2, 4), ..Nemesis::plain(classes) }
}

/// A register whose calls each need a place in a pool of this `size`.
fn pool(size: usize) -> Test {
    let state = sim::script::PerRun::new(move || (Semaphore::new(size), Mutex::new([None; 64])));
    Test::new().host("idle", async || io::Result::Ok(())).faults(only(&[])).calls(
        Workload::register(),
        move || state.get(),
        async |state, call| {
            let _place = state.0.try_acquire().expect("the pool is empty");
            sleep(MS).await;
            io::Result::Ok(match (call.action, state.1.lock().unwrap()) {
                (Action::Put { key, value }, mut values) => (values[key as usize] = Some(value), Reply::Done).1,
                (Action::Get { key }, values) => Reply::Value(values[key as usize]),
                _ => unreachable!(),
            })
        },
    )
}

#[test]
fn some_runs_have_64_calls_at_once_and_none_has_more() {
    assert!(pool(63).expect_failure(40).detail.contains("the pool is empty"));
    pool(64).check(40);
}

/// Returns all bytes. With `survives`, it tries a failed `accept` again, without a pause.
async fn echo(survives: bool) -> io::Result<()> {
    let listener = TcpListener::bind("0.0.0.0:7").await?;
    loop {
        let (mut reader, mut writer) = match listener.accept().await {
            Err(_) if survives => continue,
            accepted => accepted?.0.into_split(),
        };
        tokio::spawn(async move { tokio::io::copy(&mut reader, &mut writer).await });
    }
}

async fn ping(count: u8) -> io::Result<()> {
    let mut stream = TcpStream::connect("echo:7").await?;
    for byte in 0..count {
        stream.write_u8(byte).await?;
        assert_eq!(stream.read_u8().await?, byte);
    }
    Ok(())
}

#[test]
fn the_network_resets_an_established_connection_and_a_new_one_works() {
    let test = Test::new().host("echo", || echo(false));
    let never_reconnects = test.clone().client("app", async |_| Ok(ping(5).await?)).faults(Nemesis::network());
    failure_of(&never_reconnects, 50, &["app stops: connection reset", "FAULT connections of {"]);
    let reconnects = test.client("app", async |_| {
        while let Err(error) = ping(5).await {
            assert_eq!(error.kind(), ErrorKind::ConnectionReset);
        }
        Ok(())
    });
    let report = reconnects.faults(only(&[FaultClass::ConnectionReset])).check(50);
    assert!(report.totals.faults[FaultClass::ConnectionReset] > 0);
}

#[test]
fn accept_fails_for_a_while_and_the_connection_waits() {
    let test = |survives| {
        let test = Test::new().host("echo", move || echo(survives)).faults(only(&[FaultClass::AcceptError]));
        test.client("app", async |_| {
            ping(2).await?;
            Ok(ping(2).await?)
        })
    };
    failure_of(&test(false), 50, &["echo stops: Too many open files", "`accept` fails on {echo}"]);
    test(true).check(50);
}

#[test]
fn accept_may_fail_for_longer_than_the_timeout() {
    let serve = async || -> io::Result<()> {
        let listener = TcpListener::bind("0.0.0.0:80").await?;
        for _ in 0..50 {
            while listener.accept().await.is_ok() {}
            sleep(Duration::from_millis(10)).await;
        }
        panic!("all slots have leaked");
    };
    let test = Test::new().host("db", serve).faults(only(&[FaultClass::AcceptError])).client("app", async |_| {
        TcpStream::connect("db:80").await?;
        sleep(Duration::from_secs(1)).await;
        Ok(())
    });
    assert!(test.expect_failure(400).detail.contains("all slots have leaked"));
}

#[test]
fn the_classes_for_sockets_change_no_plan_of_a_program_without_sockets() {
    let plans = |classes: &[FaultClass]| {
        let scenario = case_under(only(classes), "no-sockets", |_: Tokio| std::future::pending()).with_buggify();
        (0..20).map(|seed| format!("{:?} {:?}", scenario.faults, scenario.plan(seed))).collect::<Vec<_>>()
    };
    use FaultClass::{AcceptError, Ambush, ConnectionReset, Partition};
    assert_eq!(plans(&[ConnectionReset, AcceptError, Partition, Ambush]), plans(&[Partition, Ambush]));
}

#[test]
fn each_write_and_each_sync_of_a_short_job_fails_in_some_run_although_the_one_before_it_works() {
    let reached = Arc::new(Mutex::new(BTreeSet::new()));
    let noted = Arc::clone(&reached);
    let job = async move || -> io::Result<()> {
        sleep(5 * MS).await;
        let (mut file, mut failed) = (fs::File::create("log").await?, Vec::new());
        for record in 0..5 {
            let written = file.write_all(&[0; 1_000]).await.and(file.flush().await);
            failed.extend(written.is_err().then_some(("write", record)));
            failed.extend(file.sync_all().await.is_err().then_some(("sync", record)));
        }
        let follows_success = |(kind, record): &(&str, i32)| !failed.contains(&(kind, record - 1));
        noted.lock().unwrap().extend(failed.iter().copied().filter(follows_success));
        std::future::pending().await
    };
    let test = Test::new().host("db", job).client("app", async |_| {
        sleep(1_000 * MS).await;
        Ok(())
    });
    test.faults(Nemesis::plain(&[FaultClass::IoError, FaultClass::DiskFull])).check(400);
    let reached = reached.lock().unwrap();
    assert_eq!(reached.len(), 10, "{reached:?}");
}
