//! A run that ends before its time has its history checked all the same.

use sim::run::{World, run_plan};
use sim::workload::{Action, Call, Reply, Workload};
use sim::{Choice, FailureKind};

use super::{Bugs, Data, Store};

/// The store panics at this call, if it has that bug.
const LAST_CALL: usize = 30;

#[derive(Default)]
struct Set {
    elements: Vec<u64>,
    calls: usize,
}

impl Data for Set {
    const WORKLOAD: Workload = Workload::set();

    fn work(&mut self, bug: &str, call: &Call, _: usize, _: &mut Choice) -> Option<Reply> {
        self.calls += 1;
        assert!(!bug.contains("panics") || self.calls < LAST_CALL, "the store gives up");
        if let Action::Add { value } = call.action {
            self.elements.push(value);
            return Some(Reply::Done);
        }
        let invented = bug.contains("invents").then_some(u64::from(u32::MAX));
        Some(Reply::Values(self.elements.iter().copied().chain(invented).collect()))
    }
}

/// A run that was stepped until the store has had a few calls.
fn stepped(bug: &str) -> World<Store<Set>> {
    let mut world = World::new(Bugs::<Set>::scenario(bug).plan(1), 1).expect("the plan is valid");
    while world.node(sim::NodeId(0)).is_none_or(|store: &Store<Set>| store.data.calls < LAST_CALL) {
        assert!(world.step(), "{:?}", world.failure());
    }
    world
}

#[test]
fn the_history_so_far_can_be_checked() {
    let [mut correct, mut wrong] = ["", "invents"].map(stepped);
    correct.check_history();
    wrong.check_history();
    assert_eq!(correct.failure(), None);
    assert_eq!(wrong.failure().map(|failure| failure.checker.as_str()), Some("workload"));
}

#[test]
fn a_run_goes_on_unchanged_after_its_history_was_checked() {
    let [mut checked, mut unchecked] = ["", ""].map(stepped);
    checked.check_history();
    checked.run();
    unchecked.run();
    assert_eq!((checked.failure(), checked.trace_hash()), (None, unchecked.trace_hash()));
    assert_eq!(checked.totals().keys_left_open, 0);
}

#[test]
fn a_crash_does_not_hide_an_earlier_wrong_reply() {
    let kind = |bug| {
        let report = run_plan::<Store<Set>>(&Bugs::<Set>::scenario(bug).plan(1), 1).expect("the plan is valid");
        report.failure.map(|failure| failure.kind)
    };
    assert_eq!(["panics", "invents, then panics"].map(kind), [Some(FailureKind::Crash), Some(FailureKind::Safety)]);
}
