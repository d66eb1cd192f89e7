//! The orders that several workers allow: a task starts late, or is held just after a write or a lock.

use std::future::{pending, ready};
use std::io;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use sim::net::{TcpListener, TcpStream};
use sim::program::Process;
use sim::run::run_tape;
use sim::script::{Error, System};
use sim::shrink::{Shrinking, shrink_seed};
use sim::tape::Tape;
use sim::{Campaign, Options, Test};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot};
use tokio::task::{JoinSet, yield_now};
use tokio::time::{Instant, sleep, timeout};

use crate::store::failure_of;

const MS: Duration = Duration::from_millis(1);
const SEEDS: u64 = 200;
const ONE_THREAD: Options = Options::new().on_one_thread();

fn order_of_spawns() -> Test {
    Test::new().client("app", async |_| {
        let (log, mut tasks) = (Arc::new(Mutex::new(Vec::new())), JoinSet::new());
        for number in 0..5 {
            let log = Arc::clone(&log);
            tasks.spawn(async move { log.lock().unwrap().push(number) });
        }
        tasks.join_all().await;
        assert!(log.lock()?.is_sorted());
        Ok(())
    })
}

#[test]
fn a_task_may_start_after_later_ones_except_on_one_thread() {
    failure_of(&order_of_spawns(), SEEDS, &["is_sorted", "HELD for", "orders.rs:", "before it starts"]);
    order_of_spawns().options(ONE_THREAD).check(SEEDS);
}

#[test]
fn a_task_that_is_spawned_after_blocking_work_may_start_late_too() {
    let test = Test::new().client("app", async |_| {
        let (log, mut tasks) = (Arc::new(Mutex::new(Vec::new())), JoinSet::new());
        for number in 0..5 {
            let log = Arc::clone(&log);
            sim::fs::block_in_place(|| {});
            tasks.spawn(async move { log.lock().unwrap().push(number) });
        }
        tasks.join_all().await;
        assert!(log.lock()?.is_sorted());
        Ok(())
    });
    failure_of(&test, SEEDS, &["is_sorted", "before it starts"]);
}

#[test]
fn the_tape_of_a_late_start_has_one_hold_and_needs_it() {
    let scenario = order_of_spawns().scenario("hosts");
    let report = Campaign { seeds: 0..SEEDS, jobs: 1, fail_fast: true }.run(&scenario, |_| true).unwrap();
    let shrunk = shrink_seed(&scenario, report.failures[0].0, &Shrinking::usual()).unwrap().unwrap();
    let json = shrunk.tape.write::<Process<System>>();
    assert!(json.contains("\"spawn\""), "{json}");
    assert_eq!(sim::run::replay_tape::<Process<System>>(&json).unwrap().failure, Some(shrunk.failure));
    let mut tape: Tape<System> = shrunk.tape;
    assert_eq!(tape.plan.steps.drain(..).count(), 1);
    assert_eq!(run_tape::<Process<System>>(&tape).unwrap().failure, None);
}

#[test]
#[allow(clippy::disallowed_methods, reason = "with `hermetic`, the clock of the standard library is virtual")]
fn late_tasks_have_the_clock_and_the_timers_of_their_host() {
    let nap = async |length| {
        let began = Instant::now();
        assert_eq!(began.into_std(), std::time::Instant::now());
        sleep(length).await;
        assert!((length..length + 20 * MS).contains(&began.elapsed()), "{:?}", began.elapsed());
    };
    let test = Test::new().client("app", async move |_| {
        for length in [Duration::ZERO, MS, 50 * MS, Duration::ZERO, 3 * MS] {
            let task = tokio::spawn(async move { tokio::join!(tokio::spawn(nap(length)), nap(length)).0 });
            nap(length).await;
            task.await??;
        }
        Ok(())
    });
    test.check(SEEDS);
}

#[test]
fn all_ways_to_spawn_and_to_wait_work_beside_late_tasks() {
    let test = Test::new().client("app", async |_| {
        let handle = Handle::current();
        let entering = || {
            let _entered = handle.enter();
            tokio::spawn(async {})
        };
        let ways: [&dyn Fn() -> _; 4] =
            [&entering, &|| tokio::task::spawn_local(async {}), &|| handle.spawn(async {}), &|| tokio::spawn(async {})];
        for first in 0..ways.len() {
            for task in ways.iter().cycle().skip(first).take(6).map(|spawn| spawn()).collect::<Vec<_>>() {
                task.await?;
            }
        }
        let aborted = tokio::spawn(pending::<()>());
        aborted.abort();
        assert!(aborted.await.unwrap_err().is_cancelled());
        Ok(())
    });
    test.check(SEEDS);
}

#[test]
fn a_busy_wait_for_a_late_task_ends() {
    let test = Test::new().client("app", async |_| {
        let task = tokio::spawn(async {});
        while !task.is_finished() {
            yield_now().await;
        }
        Ok(())
    });
    test.check(50);
}

#[test]
fn a_task_may_be_held_with_a_lock_that_it_has_just_taken() {
    let test = Test::new().client("app", async |_| {
        let lock = Arc::new(tokio::sync::Mutex::new(0));
        let shared = Arc::clone(&lock);
        tokio::spawn(async move { *shared.lock().await += 1 });
        Ok(tokio::spawn(async move { assert!(lock.try_lock().is_ok(), "the lock is taken") }).await?)
    });
    assert!(test.expect_failure(SEEDS).detail.contains("the lock is taken"));
    test.options(ONE_THREAD).check(SEEDS);
}

/// Runs `script` with a connection to a server that returns all bytes: in the main task, and in one of tokio.
fn with_echo<F: Future<Output = Result<(), Error>> + Send + 'static>(script: fn(TcpStream) -> F) -> [Test; 2] {
    let echo = async || -> io::Result<()> {
        let (mut reader, mut writer) = TcpListener::bind("0.0.0.0:7").await?.accept().await?.0.into_split();
        tokio::io::copy(&mut reader, &mut writer).await.map(drop)
    };
    [false, true].map(|is_spawned| {
        Test::new().host("echo", echo).client("app", async move |_| {
            let script = script(TcpStream::connect("echo:7").await?);
            if is_spawned { tokio::spawn(script).await? } else { script.await }
        })
    })
}

#[test]
fn a_reply_may_arrive_before_the_statement_after_a_write_except_on_one_thread() {
    let tests = with_echo(|stream| async move {
        let ((mut reader, mut writer), (waiters, mut waiting)) = (stream.into_split(), mpsc::unbounded_channel());
        tokio::spawn(async move {
            while reader.read_u8().await.is_ok() {
                let _ = oneshot::Sender::send(waiting.try_recv().expect("nobody waits"), ());
            }
        });
        for _ in 0..3 {
            let (waiter, reply) = oneshot::channel();
            writer.write_u8(1).await?;
            waiters.send(waiter)?;
            reply.await?;
        }
        Ok(())
    });
    for test in tests {
        failure_of(&test, SEEDS, &["nobody waits", "just after its write"]);
        test.options(ONE_THREAD).check(50);
    }
}

#[test]
fn no_other_future_of_the_task_gets_between_a_write_and_its_next_statement() {
    let tests = with_echo(|mut stream| async move {
        let ((reader, mut writer), is_sent) = (stream.split(), AtomicBool::new(false));
        let read = async { reader.readable().await.map(|()| assert!(is_sent.load(SeqCst))) };
        let write = async { writer.write_u8(1).await.map(|()| is_sent.store(true, SeqCst)) };
        tokio::try_join!(read, write)?;
        timeout(MS, stream.write_u8(2)).await??;
        assert_eq!(rest_of(stream).await?, [1, 2]);
        Ok(())
    });
    tests.iter().for_each(|test| drop(test.check(SEEDS)));
}

async fn rest_of(mut stream: TcpStream) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    stream.shutdown().await?;
    stream.read_to_end(&mut bytes).await.map(|_| bytes)
}

#[test]
fn a_program_may_rely_on_a_cancelled_write_having_sent_nothing() {
    let by_select = with_echo(|mut stream| async move {
        let mut sent = Vec::new();
        for byte in 0..6 {
            tokio::select! {
                result = stream.write_u8(byte) => result.map(|()| sent.push(byte))?,
                () = ready(()) => {}
            }
        }
        assert_eq!(rest_of(stream).await?, sent);
        Ok(())
    });
    let by_abort = with_echo(|stream| async move {
        let ((mut reader, mut writer), sent) = (stream.into_split(), Arc::new(AtomicUsize::new(0)));
        let counted = Arc::clone(&sent);
        let task = tokio::spawn(async move { writer.write_u8(1).await.map(|()| counted.fetch_add(1, SeqCst)) });
        yield_now().await;
        task.abort();
        assert_eq!(reader.read_to_end(&mut Vec::new()).await?, sent.load(SeqCst));
        Ok(())
    });
    by_select.iter().chain(&by_abort).for_each(|test| drop(test.check(SEEDS)));
}

#[test]
fn a_run_that_drops_a_held_write_is_counted_as_without_a_verdict() {
    let [test, _] = with_echo(|mut stream| async move {
        tokio::select! {
            biased;
            result = stream.write_u8(1) => result?,
            () = ready(()) => {}
        }
        Ok(())
    });
    assert!(test.check(SEEDS).unknown > 0);
}
