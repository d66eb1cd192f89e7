//! Blocking work has threads that take turns with the tasks of its node.
#![expect(clippy::disallowed_methods, reason = "the threads of a node sleep in virtual time")]

use std::io;
use std::sync::{Arc, Condvar, Mutex};
use std::time::Duration;

use sim::fs::{self, blocking};
use sim::linearizability::Outcome;
use sim::program::{Node, Process, Request};
use sim::{Campaign, FaultClass, Scenario};

use crate::case::{Command, digest, fails_with};
use crate::service::{End, Service, assert_fails, calm, first_failure, service, standard, under};

const FAULTS: [FaultClass; 6] = {
    use FaultClass::{Crash, DiskFull, DiskStall, IoError, LostWrite, ProcessCrash};
    [Crash, LostWrite, DiskStall, IoError, DiskFull, ProcessCrash]
};

/// How a register shares its value with the threads that save it.
#[derive(Clone, Copy, PartialEq, Debug)]
enum Sharing {
    /// A thread has the lock during its sync, and other threads wait for it.
    LockInThreads,
    /// Reads take that lock in their tasks.
    LockInTasks,
    /// One thread gets all requests through channels of tokio.
    Channels,
    /// The new value can be read before it is saved.
    PublishesEarly,
    InPlace,
}

fn save(value: Option<u64>) -> io::Result<()> {
    blocking::write("new", value.map_or(String::new(), |value| value.to_string()))?;
    blocking::File::open("new")?.sync_all()?;
    blocking::rename("new", "value")?;
    blocking::File::open("/")?.sync_all()
}

fn apply(value: &mut Option<u64>, command: &Command) -> Outcome {
    let Command::Write(new) = *command else { return Outcome::Found(value.map(digest)) };
    *value = Some(new);
    save(*value).unwrap();
    Outcome::Done
}

async fn register(node: Node<Service<0>>, sharing: Sharing) -> End {
    let found = blocking::read_to_string("value").ok().and_then(|text| text.parse().ok());
    fs::spawn_blocking(move || save(found)).await??;
    let (value, disk) = (Arc::new(Mutex::new(found)), Arc::new(Mutex::new(())));
    let (requests, mut queue) = tokio::sync::mpsc::channel::<Request<Service<0>>>(1);
    if sharing == Sharing::Channels {
        fs::spawn_blocking(move || {
            let mut value = found;
            while let Some(Request { command, client }) = queue.blocking_recv() {
                client.answer(apply(&mut value, &command));
            }
        });
    }
    loop {
        let Request { command, client } = node.recv_request().await;
        let (value, disk, requests) = (Arc::clone(&value), Arc::clone(&disk), requests.clone());
        match (sharing, command.clone()) {
            (Sharing::LockInTasks | Sharing::PublishesEarly, Command::Read) => {
                client.answer(apply(&mut value.lock().unwrap(), &command));
            }
            (Sharing::InPlace, _) => client.answer(fs::block_in_place(|| apply(&mut value.lock().unwrap(), &command))),
            (Sharing::Channels, _) => {
                _ = fs::spawn_blocking(move || requests.blocking_send(Request { command, client }).is_ok())
            }
            (Sharing::PublishesEarly, Command::Write(new)) => {
                fs::spawn_blocking(move || {
                    *value.lock().unwrap() = Some(new);
                    let _disk = disk.lock().unwrap();
                    let newest = *value.lock().unwrap();
                    save(newest).unwrap();
                    client.answer(Outcome::Done);
                });
            }
            _ => _ = fs::spawn_blocking(move || client.answer(apply(&mut value.lock().unwrap(), &command))),
        }
    }
}

fn registers(sharing: Sharing) -> Scenario<Process<Service<0>>> {
    standard(under(&FAULTS), sharing, move |node| register(node, sharing))
}

#[test]
fn threads_may_wait_for_locks_and_channels() {
    for sharing in [Sharing::LockInThreads, Sharing::LockInTasks, Sharing::Channels, Sharing::InPlace] {
        assert_eq!(first_failure(&registers(sharing), 20), None, "{sharing:?}");
    }
}

#[test]
fn a_task_can_read_what_a_thread_is_still_syncing() {
    assert_fails(&registers(Sharing::PublishesEarly), 100, &["linearizability"]);
}

#[test]
fn a_lock_that_runs_share_does_not_change_them() {
    let shared = Arc::new(Mutex::new(0_u64));
    let scenario = standard::<0, _>(under(&FAULTS), (), move |node| {
        let shared = Arc::clone(&shared);
        let contend = move || (0..300).for_each(|_| *std::hint::black_box(&mut *shared.lock().unwrap()) += 1);
        tokio::spawn(async move {
            for _ in 0..30 {
                contend();
                fs::spawn_blocking(contend.clone()).await.unwrap();
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        });
        register(node, Sharing::LockInTasks)
    });
    let run = |jobs| Campaign { seeds: 0..12, jobs, fail_fast: false }.run(&scenario, |_| true).unwrap();
    let (alone, together) = (run(1), run(4));
    assert_eq!((together.trace_hash, together.failures), (alone.trace_hash, vec![]));
}

#[test]
fn a_thread_sleeps_and_waits_in_virtual_time() {
    let scenario = service::<0, _>(calm(1), (), async |node| {
        let signal = Arc::new((Mutex::new(false), Condvar::new()));
        let (waiting, began) = (Arc::clone(&signal), node.now());
        let thread = fs::spawn_blocking(move || {
            std::thread::sleep(Duration::from_millis(100));
            let wait = |ms| {
                waiting.1.wait_timeout_while(waiting.0.lock().unwrap(), Duration::from_millis(ms), |is_set| !*is_set)
            };
            let timed_out = [50, 10_000].map(|ms| wait(ms).unwrap().1.timed_out());
            tokio::runtime::Handle::current().block_on(tokio::time::sleep(Duration::from_millis(100)));
            timed_out
        });
        node.sleep(Duration::from_millis(300)).await;
        *signal.0.lock().unwrap() = true;
        signal.1.notify_one();
        Err(format!("{:?} after {}0 ms", thread.await?, (node.now() - began).as_millis() / 10).into())
    });
    assert_fails(&scenario, 1, &["[true, false] after 400 ms"]);
}

#[test]
fn the_panic_of_a_thread_fails_the_run_and_its_log_lines_are_shown() {
    let scenario = service::<0, _>(calm(1), (), async |_| {
        let work = || {
            tracing::warn!("last words");
            panic!("on a thread");
        };
        Ok(fs::spawn_blocking(work).await?)
    });
    fails_with(&scenario, 1, &["panic: on a thread at", "threads.rs:", "n1 WARN", "last words"]);
}

#[test]
fn a_crash_ends_threads_that_would_go_on_for_ever() {
    let alive = Arc::new(());
    let counted = Arc::downgrade(&alive);
    let scenario = standard::<0, _>(sim::Nemesis { clients: (0, 0), ..under(&[FaultClass::Crash]) }, (), move |_| {
        let alive = counted.upgrade();
        fs::spawn_blocking(move || {
            while alive.is_some() {
                let _ = save(None);
                std::thread::sleep(Duration::from_millis(100));
            }
        });
        async { Ok(()) }
    });
    assert_eq!((first_failure(&scenario, 5), Arc::strong_count(&alive)), (None, 1));
}

#[test]
fn work_beyond_the_limit_of_threads_waits_for_one() {
    let scenario = service::<0, _>(calm(1), (), async |_| {
        let (began, pause) = (tokio::time::Instant::now(), Duration::from_millis(50));
        let jobs: Vec<_> = (0..513).map(|_| fs::spawn_blocking(move || std::thread::sleep(pause))).collect();
        for job in jobs {
            job.await?;
        }
        panic!("all have ended after {} pauses", began.elapsed().as_millis() / pause.as_millis());
    });
    assert_fails(&scenario, 1, &["after 2 pauses"]);
}

#[test]
fn blocking_in_a_task_fails_with_advice() {
    let scenario = service::<0, _>(calm(1), (), async |_| {
        drop(tokio::sync::Mutex::new(()).blocking_lock());
        Ok(())
    });
    assert_fails(&scenario, 1, &["sim::fs::spawn_blocking"]);
}
