//! Writes: when they are durable, in which order, and what a crash and a broken disk leave of them.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use sim::faults::{Effect, Fault, Step, WriteError};
use sim::program::{Node, Task};
use sim::subject::HostSet;
use sim::{FaultClass, Plan};

use super::{MS, Record, Sample, Settings, count, plan};

/// What the program does if a write fails.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) enum OnError {
    Stop,
    WriteAgain,
}

const DURABLE: u8 = 4;
/// A record of the second file is durable before the record of the first file that was started earlier.
const OVERTAKES: u8 = 5;
const FAILS: u8 = 6;
/// The node starts with records on its disk.
const RESTARTS: u8 = 7;
/// The second file has more records than the first one, although each of them was started later.
const GAP: u8 = 8;

/// Writes the numbers 0, 1, 2 and so on to each of two files, several at a time.
pub(super) async fn run(node: Node<Sample>, on_error: OnError) -> Result<(), String> {
    let mut found = [0, 0];
    for record in node.disk() {
        let Record::Numbered { file, number } = *record else { return Err(format!("who wrote {record:?}?")) };
        let next = &mut found[usize::from(file)];
        if number != *next {
            return Err(format!("file {file} is out of order: {:?}", node.disk()));
        }
        *next += 1;
    }
    if found != [0, 0] {
        node.exercised(RESTARTS);
    }
    if found[0] < found[1] {
        node.exercised(GAP);
    }
    let durable = Rc::new(RefCell::new(found));
    loop {
        let first = *durable.borrow();
        let mut writes = Vec::new();
        for place in 0..3 {
            for file in [0, 1] {
                writes.push(write(&node, on_error, (file, first[usize::from(file)] + place), &durable));
            }
        }
        for write in writes {
            write.await;
        }
        // The crashes of the tests strike while writes are under way.
        node.sleep(Duration::from_micros(10)).await;
    }
}

/// For each file, the number of durable records.
type Durable = Rc<RefCell<[u64; 2]>>;

/// Starts to write a record. The task ends when the record is durable, or the write has failed.
fn write(node: &Node<Sample>, on_error: OnError, (file, number): (u8, u64), durable: &Durable) -> Task<()> {
    let record = Record::Numbered { file, number };
    let (handle, durable) = (node.clone(), Rc::clone(durable));
    if on_error == OnError::Stop {
        let written = node.write(record);
        return node.spawn(async move {
            written.await;
            is_durable(&handle, file, number, &durable);
        });
    }
    let written = node.try_write(record);
    node.spawn(async move {
        match written.await {
            Ok(()) => is_durable(&handle, file, number, &durable),
            Err(_) => handle.exercised(FAILS),
        }
    })
}

fn is_durable(node: &Node<Sample>, file: u8, number: u64, durable: &Durable) {
    let mut durable = durable.borrow_mut();
    assert_eq!(durable[usize::from(file)], number, "file {file} is written in order");
    durable[usize::from(file)] += 1;
    node.exercised(DURABLE);
    if file == 1 && durable[0] <= number {
        node.exercised(OVERTAKES);
    }
}

fn plan_with(on_error: OnError, overtakes: bool, faults: &[(u64, Fault)]) -> Plan<Settings> {
    let mut plan = plan(Settings::Writer(on_error));
    (plan.disk.write_ns, plan.disk.overtakes) = ((MS, 10 * MS), overtakes);
    plan.steps = faults.iter().map(|(at_ms, fault)| Step::at(at_ms * MS, *fault)).collect();
    plan
}

/// How often each feature was exercised in ten runs, and how many writes have overtaken another one.
fn exercised(plan: &Plan<Settings>) -> ([u64; 9], u64) {
    let (mut counts, mut reordered) = ([0; 9], 0);
    for seed in 0..10 {
        let report = super::run(plan, seed);
        assert_eq!(report.failure, None);
        (0..).zip(&mut counts).for_each(|(feature, total)| *total += count(&report, feature));
        reordered += report.totals.faults[FaultClass::ReorderedWrites];
    }
    (counts, reordered)
}

const CRASH: Fault = Fault { hosts: HostSet::all(3), role: None, effect: Effect::Crash, for_ns: 5 * MS };

#[test]
fn writes_to_one_file_are_durable_in_order_and_writes_to_two_files_in_any_order() {
    let crashes = [(200, CRASH), (400, CRASH), (600, CRASH), (800, CRASH)];
    let (counts, reordered) = exercised(&plan_with(OnError::Stop, true, &crashes));
    assert!(reordered > 100 && counts[usize::from(OVERTAKES)] > 100, "{reordered}, {counts:?}");
    assert_eq!(counts[usize::from(RESTARTS)], 10 * 3 * 4);
    assert!(counts[usize::from(GAP)] > 0, "{counts:?}");
}

#[test]
fn all_writes_are_durable_in_order_where_the_plan_says_so() {
    let (counts, reordered) = exercised(&plan_with(OnError::Stop, false, &[(500, CRASH)]));
    assert!(counts[usize::from(DURABLE)] > 1_000, "{counts:?}");
    assert_eq!((reordered, counts[usize::from(OVERTAKES)], counts[usize::from(GAP)]), (0, 0, 0));
}

/// The last records that were under way are lost, and the program never heard of them.
#[test]
fn a_crash_in_the_middle_of_a_write_loses_only_what_was_not_durable() {
    let report = super::run(&plan_with(OnError::Stop, false, &[(500, CRASH)]), 1);
    assert_eq!((&report.failure, report.totals.faults[FaultClass::CrashInWrite]), (&None, 3));
    assert!(report.totals.faults[FaultClass::LostWrite] > 0);
}

const DISK_FULL: Fault = Fault {
    hosts: HostSet::all(3),
    role: None,
    effect: Effect::FailWrites { error: WriteError::Full, down_ns: 5 * MS },
    for_ns: 50 * MS,
};

#[test]
fn a_program_that_expects_errors_goes_on_after_them() {
    let (counts, _) = exercised(&plan_with(OnError::WriteAgain, true, &[(500, DISK_FULL)]));
    assert!(counts[usize::from(FAILS)] > 100 && counts[usize::from(DURABLE)] > 1_000, "{counts:?}");
    assert_eq!(counts[usize::from(RESTARTS)], 0);
}

#[test]
fn any_other_program_stops_and_starts_again_from_its_disk() {
    let (counts, _) = exercised(&plan_with(OnError::Stop, true, &[(500, DISK_FULL)]));
    assert_eq!((counts[usize::from(FAILS)], counts[usize::from(RESTARTS)]), (0, 10 * 3));
}
