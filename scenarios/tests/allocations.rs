//! Counts how often runs allocate memory. That is a measure of their speed which does not depend on the machine or its
//! load, so a test can set a limit.
//!
//! If a change clones what it could borrow, or collects what it could iterate over, it shows here long before it shows
//! in a time. Counting instructions would show more, but takes extra tools.

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;

use scenarios::catalogue::{self, bench_plan};
use scenarios::subjects::raft_core_subject::RaftCore;
use sim::choices::Choices;
use sim::{RunReport, run_plan};

struct Counting;

thread_local! {
    static ALLOCATIONS: Cell<u64> = const { Cell::new(0) };
}

// SAFETY: all calls go to the system's allocator. Beside that, only a cell without a destructor is incremented.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        ALLOCATIONS.set(ALLOCATIONS.get() + 1);
        // SAFETY: the caller's guarantees are those that `System` asks for.
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, memory: *mut u8, layout: Layout) {
        // SAFETY: the caller's guarantees are those that `System` asks for.
        unsafe { System.dealloc(memory, layout) }
    }

    unsafe fn realloc(&self, memory: *mut u8, layout: Layout, new_size: usize) -> *mut u8 {
        ALLOCATIONS.set(ALLOCATIONS.get() + 1);
        // SAFETY: the caller's guarantees are those that `System` asks for.
        unsafe { System.realloc(memory, layout, new_size) }
    }
}

#[global_allocator]
static ALLOCATOR: Counting = Counting;

/// Makes a run, which must not fail. Returns its number of allocations, and its report.
fn counted(run: impl FnOnce() -> RunReport) -> (u64, RunReport) {
    let before = ALLOCATIONS.get();
    let report = run();
    assert_eq!(report.failure, None);
    (ALLOCATIONS.get() - before, report)
}

/// Each command takes one allocation, which the leader's disk and all followers share, and leads to seven deliveries.
/// The other allocations are for retries after losses, for windows that start again, and for growing logs. Measured: 31
/// per 100 deliveries.
#[test]
fn the_fixed_workload_allocates_at_most_once_in_three_deliveries() {
    let plan = bench_plan::<RaftCore>(&mut Choices::new(1).plan(), 20_000);
    let (allocations, report) = counted(|| run_plan::<RaftCore>(&plan, 1).expect("the plan is valid"));
    let (deliveries, percent) = (report.totals.deliveries, 100 * allocations / report.totals.deliveries);
    assert!(deliveries > 20_000, "{deliveries}");
    assert!(percent <= 33, "{allocations} allocations for {deliveries} deliveries: {percent} per 100");
}

/// With all features and faults on, requests and answers are boxed, snapshots are copied, and nodes restart.
#[test]
fn the_default_scenario_allocates_at_most_twice_for_each_delivery() {
    let swarm = catalogue::find::<RaftCore>(catalogue::DEFAULT, None).expect("it is there");
    let (mut allocations, mut deliveries) = (0, 0);
    for seed in 0..30 {
        let plan = swarm.plan(seed);
        let (of_run, report) = counted(|| run_plan::<RaftCore>(&plan, seed).expect("the plan is valid"));
        allocations += of_run;
        deliveries += report.totals.deliveries;
    }
    let percent = 100 * allocations / deliveries;
    assert!(percent <= 200, "{allocations} allocations for {deliveries} deliveries: {percent} per 100");
}
