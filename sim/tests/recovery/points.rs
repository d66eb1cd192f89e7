//! Fault points and `sometimes` assertions.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use sim::campaign::never_met;
use sim::faults::Effect;
use sim::program::{Node, Process, Program};
use sim::{Nemesis, NoClients, Scenario, buggify, knob, sometimes};

use super::{TIMEOUTS_NS, campaign, fails_with, shrunk};

#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
enum Habit {
    HasBugOnRarePath,
    FailsOnRarePathAfterFaults,
    HasBugAtLimit,
    MeetsAssertion,
    MissesAssertion,
    NeverReachesAssertion,
    AssertsUnknownName,
}

struct Ticker;

impl Program for Ticker {
    type Settings = Habit;
    type Message = ();
    type Command = NoClients;
    type Answer = NoClients;
    type Disk = ();
    type View = ();

    const NAME: &'static str = "ticker";
    const FEATURES: &'static [&'static str] = &["restarted"];
    const AT_END: Option<sim::program::Condition<Self>> = Some(|_| Ok(()));

    async fn run(node: Node<Self>) -> Result<(), String> {
        let has_restarted = !node.now().is_zero();
        let limits = || (knob("harmless limit", 9, 1), knob("limit", 1_000, 1));
        let at_start = limits();
        loop {
            node.sleep(Duration::from_millis(500)).await;
            let (_, is_rare) = (buggify("harmless"), buggify("rare path"));
            match node.settings() {
                Habit::HasBugOnRarePath if is_rare => return Err("the bug".into()),
                // The faults last for at most eight seconds.
                Habit::FailsOnRarePathAfterFaults if is_rare && node.now().as_secs() > 8 => return Err("late".into()),
                _ if limits() != at_start => return Err("a knob has changed".into()),
                Habit::HasBugAtLimit if at_start.1 == 1 => return Err("the bug".into()),
                Habit::MeetsAssertion => sometimes(has_restarted, "restarted"),
                Habit::MissesAssertion => sometimes(false, "restarted"),
                Habit::AssertsUnknownName => sometimes(true, "restartet"),
                _ => {}
            }
        }
    }
}

fn standard(habit: Habit) -> Scenario<Process<Ticker>> {
    Scenario::standard("ticks", Nemesis::crashes(), habit, TIMEOUTS_NS)
}

fn plain(habit: Habit) -> Scenario<Process<Ticker>> {
    Scenario::from_nemesis("ticks", Nemesis::crashes(), habit, TIMEOUTS_NS)
}

#[test]
fn a_fault_point_returns_true_in_some_runs_and_the_same_ones_each_time() {
    let failing = |jobs| {
        let campaign = sim::Campaign { seeds: 0..60, jobs, fail_fast: false };
        campaign.run(&standard(Habit::HasBugOnRarePath), |_| true).expect("plans").failures
    };
    let failures = failing(1);
    assert!((10..40).contains(&failures.len()) && failures == failing(2), "{failures:?}");
    assert!(failures.iter().all(|(_, failure)| failure.detail.contains("the bug")));
}

#[test]
fn a_fault_point_returns_false_outside_runs_in_other_scenarios_and_after_the_faults() {
    assert_eq!(campaign(&plain(Habit::HasBugOnRarePath), 20).failures, []);
    assert_eq!(campaign(&standard(Habit::FailsOnRarePathAfterFaults), 40).failures, []);
    let scenario = standard(Habit::HasBugOnRarePath);
    sim::run_seed(&scenario, fails_with(&scenario, &["the bug"]).0).expect("a plan");
    assert!(!buggify("rare path"));
}

#[test]
fn shrinking_leaves_one_call_of_one_fault_point_and_the_timeline_names_it() {
    let scenario = standard(Habit::HasBugOnRarePath);
    let tape = shrunk(&scenario, fails_with(&scenario, &["the bug"]).0).tape;
    let [Effect::FaultPoints { groups, calls }] = Vec::from_iter(tape.plan.faults().map(|fault| fault.effect))[..]
    else {
        panic!("{:#?}", tape.plan);
    };
    assert_eq!((groups.count_ones(), calls.count_ones()), (1, 1));
    let (world, _) = sim::run::record_tape::<Process<Ticker>>(&tape).expect("a plan");
    let records = format!("{:?}", world.records());
    assert!(records.contains("BUGGIFY rare path") && !records.contains("harmless"), "{records}");
}

#[test]
fn a_knob_is_small_for_the_whole_of_some_runs_and_shrinking_keeps_only_the_one_that_matters() {
    let scenario = standard(Habit::HasBugAtLimit);
    let all = sim::Campaign { seeds: 0..100, jobs: 1, fail_fast: false };
    let failures = all.run(&scenario, |_| true).expect("plans").failures;
    assert!((10..30).contains(&failures.len()), "{}", failures.len());
    assert!(failures.iter().all(|(_, failure)| failure.detail.contains("the bug")));
    let tape = shrunk(&scenario, failures[0].0).tape;
    let (world, report) = sim::run::record_tape::<Process<Ticker>>(&tape).expect("a plan");
    let records = format!("{:?}", world.records());
    assert!(report.failure.is_some() && records.contains("the knob") && !records.contains("harmless"), "{records}");
    assert_eq!((campaign(&plain(Habit::HasBugAtLimit), 20).failures, knob("limit", 1_000, 1)), (Vec::new(), 1_000));
}

#[test]
fn even_a_short_campaign_must_meet_a_sometimes_assertion() {
    let unmet = |scenario: Scenario<Process<Ticker>>, seeds| never_met(&scenario, &campaign(&scenario, seeds));
    assert_eq!(unmet(standard(Habit::MeetsAssertion), 20), [""; 0]);
    assert_eq!(unmet(standard(Habit::MissesAssertion), 20), ["restarted"]);
    assert_eq!(unmet(plain(Habit::MissesAssertion), 20), ["restarted"]);
    assert_eq!(unmet(standard(Habit::NeverReachesAssertion), 20), ["restarted"]);
    assert_eq!(unmet(standard(Habit::MissesAssertion), 1), [""; 0], "the replay of one seed");
}

#[test]
fn an_assertion_with_an_unknown_name_fails_the_run() {
    fails_with(&standard(Habit::AssertsUnknownName), &["\"restartet\"", "FEATURES", "recovery/points.rs"]);
    sometimes(true, "outside a run, any name will do");
}
