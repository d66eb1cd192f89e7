//! Writes that are late or find a full disk, and programs that stop after an error of the disk.

use std::io::ErrorKind;
use std::time::Duration;

use sim::faults::{Effect, Fault, Step, WriteError};
use sim::fs::{self, File};
use sim::linearizability::Outcome;
use sim::program::{Node, Process, Request};
use sim::run::Failure;
use sim::subject::HostSet;
use sim::{FaultClass, NodeSet};
use tokio::io::AsyncWriteExt;

use crate::case::{Command, digest, fails_with};
use crate::service::{End, Service, assert_fails, calm, first_failure, service, standard, under};

const MS: Duration = Duration::from_millis(1);

/// Runs `script` 10 ms after `fault` has struck its node. Returns how the run fails.
fn failure_under<F: Future<Output = End> + 'static>(
    fault: Fault,
    script: impl Fn(Node<Service<0>>) -> F + Copy + Send + Sync + 'static,
) -> Option<Failure> {
    let scenario = service::<0, _>(calm(1), fault, move |node| async move {
        node.sleep(10 * MS).await;
        script(node).await
    });
    let mut plan = scenario.plan(0);
    plan.steps.push(Step::at(0, fault));
    sim::run::run_plan::<Process<Service<0>>>(&plan, 0).unwrap().failure
}

const FULL: Fault =
    Fault { hosts: HostSet::all(1), role: None, effect: Effect::FillDisk { room_bytes: 2 }, for_ns: 500_000_000 };

/// `Node::stop` fails a run even after a disk error, and so shows that a script has come to its end.
#[track_caller]
fn assert_ends(failure: Option<Failure>) {
    assert_eq!(failure.map(|failure| failure.detail).as_deref(), Some("n1 stops: the end"));
}

#[test]
fn a_full_disk_shows_in_the_next_write_or_flush_and_not_in_a_sync() {
    assert_ends(failure_under(FULL, async |node| {
        let (mut file, mut kinds) = (File::create("file").await?, Vec::new());
        file.write_all(b"four").await?;
        file.sync_all().await?;
        kinds.push(file.flush().await.map_err(|error| error.kind()));
        for _ in 0..2 {
            kinds.push(file.write_all(b"x").await.map_err(|error| error.kind()));
        }
        let full = Err(ErrorKind::StorageFull);
        let is_right = kinds == [full, Ok(()), full] && fs::read("file").await? == b"fo";
        node.stop(if is_right { "the end".to_owned() } else { format!("{kinds:?}") });
        Ok(())
    }));
}

#[test]
fn an_operation_that_takes_time_happens_although_nobody_waits_for_it() {
    let fault = Fault::new(NodeSet(1), Effect::DelayFiles { operations: u64::MAX, each_ns: 5_000_000 }, 0);
    assert_ends(failure_under(fault, async |node| {
        File::create("file").await?.write_all(b"late").await?;
        assert_eq!(fs::blocking::read("file")?, b"");
        assert!(node.timeout(MS, fs::rename("file", "moved")).await.is_err());
        node.sleep(10 * MS).await;
        assert_eq!(fs::blocking::read("moved")?, b"late");
        Err("the end".into())
    }));
}

#[test]
fn after_a_disk_error_a_program_may_return_at_any_time_but_panic_only_at_once() {
    let returns = failure_under(FULL, async |node| {
        let result = fs::write("file", "four").await;
        node.sleep(100 * MS).await;
        Ok(result?)
    });
    let panics = failure_under(FULL, async |_| {
        fs::write("file", "four").await.expect("the disk is full");
        Ok(())
    });
    assert_eq!((returns, panics), (None, None));
    let late = failure_under(FULL, async |node| {
        let result = fs::write("file", "four").await;
        node.sleep(MS).await;
        result.expect("it is too late");
        Ok(())
    });
    assert!(late.unwrap().detail.contains("it is too late"));
}

#[test]
fn a_blocking_sync_returns_the_error_of_its_disk() {
    let fault = Fault::new(NodeSet(1), Effect::FailWrites { error: WriteError::Io, down_ns: 0 }, 50_000_000);
    assert_ends(failure_under(fault, async |node| {
        let file = fs::blocking::File::create("file")?;
        let fails = file.sync_all().is_err();
        node.sleep(100 * MS).await;
        node.stop(if fails && file.sync_all().is_ok() { "the end" } else { "another result" });
        Ok(())
    }));
    let panics = failure_under(fault, async |_| {
        fs::blocking::File::create("file")?.sync_all().expect("the disk works");
        std::future::pending().await
    });
    assert_eq!(panics, None);
}

#[test]
fn a_disk_error_excuses_no_panic_that_names_another_bug() {
    let failure = failure_under(FULL, async |_| {
        let lengths = Vec::from_iter(fs::write("file", "four").await.map(|()| 4));
        Err(format!("{} bytes are written", lengths[0]).into())
    });
    assert!(failure.unwrap().detail.contains("out of bounds"));
}

#[test]
fn a_process_that_exits_restarts_when_the_disk_has_room() {
    assert_ends(failure_under(FULL, async |node| {
        fs::write("file", "four").await?;
        assert_eq!(node.now(), 510 * MS);
        Err("the end".into())
    }));
}

// ---- A register in a log ----

#[derive(Clone, Copy, PartialEq, Debug)]
enum Mistake {
    None,
    /// It drops the file of a write, and reads it through another.
    NeverFlushes,
    /// At its start, it writes a new log and syncs it, without `flush`.
    SyncsWithoutFlush,
    RepeatsFailedSync,
    NoSyncOfDirectory,
}

async fn last_value() -> Option<u64> {
    let text = fs::read_to_string("log").await.ok()?;
    text.split_inclusive('\n').map_while(|line| line.strip_suffix('\n')?.parse().ok()).last()
}

async fn register(node: Node<Service<0>>, mistake: Mistake) -> End {
    let (found, mut log) = (last_value().await, File::create("new").await?);
    log.write_all(found.map_or(String::new(), |value| format!("{value}\n")).as_bytes()).await?;
    if mistake != Mistake::SyncsWithoutFlush {
        log.flush().await?;
    }
    log.sync_all().await?;
    fs::rename("new", "log").await?;
    if mistake != Mistake::NoSyncOfDirectory {
        File::open("/").await?.sync_all().await?;
    }
    loop {
        let Request { command, client } = node.recv_request().await;
        let Command::Write(new) = command else {
            client.answer(Outcome::Found(last_value().await.map(digest)));
            continue;
        };
        let mut log = File::options().append(true).open("log").await?;
        log.write_all(format!("{new}\n").as_bytes()).await?;
        if mistake != Mistake::NeverFlushes {
            log.flush().await?;
            while let Err(error) = log.sync_all().await {
                // The correct one drains before it exits.
                node.sleep(10 * MS).await;
                if mistake != Mistake::RepeatsFailedSync {
                    return Err(error.into());
                }
            }
        }
        client.answer(Outcome::Done);
    }
}

fn registers(faults: &[FaultClass], mistake: Mistake) -> sim::Scenario<Process<Service<0>>> {
    standard(under(faults), mistake, move |node| register(node, mistake))
}

#[test]
fn each_mistake_with_late_or_failed_writes_is_found() {
    use FaultClass::{Crash, DiskFull, IoError, LostWrite, ProcessCrash};
    assert_eq!(
        first_failure(&registers(&[Crash, LostWrite, IoError, DiskFull, ProcessCrash], Mistake::None), 60),
        None
    );
    assert_fails(&registers(&[], Mistake::NeverFlushes), 60, &["linearizability"]);
    assert_fails(&registers(&[Crash, DiskFull], Mistake::SyncsWithoutFlush), 60, &["linearizability"]);
    assert_fails(&registers(&[Crash, LostWrite, IoError], Mistake::RepeatsFailedSync), 60, &["linearizability"]);
}

#[test]
fn a_report_names_the_rename_that_a_power_failure_has_undone() {
    let scenario = registers(&[FaultClass::Crash, FaultClass::LostWrite], Mistake::NoSyncOfDirectory);
    fails_with(&scenario, 20, &["has undone", "the rename of /new to /log"]);
}

#[test]
fn a_process_that_never_syncs_is_killed_too() {
    let scenario =
        standard::<0, _>(sim::Nemesis { clients: (0, 0), ..under(&[FaultClass::ProcessCrash]) }, (), async |_| Ok(()));
    assert!(sim::check(&scenario, 5).totals.faults[FaultClass::ProcessCrash] > 0);
}
