//! Faults aim at each kind of write, and at disks that look wrong. Work without a reason gets a warning.

use sim::faults::{Aim, Effect, Fault, Moment, Step, Trigger, WriteKind};
use sim::plan::Plan;
use sim::raft::{NodeId, scenario};
use sim::run::{run_plan, run_seed};
use sim::story::Verdict;
use sim::{FaultClass, Nemesis};

use super::bug::Bug;
use super::stories::story;
use super::{Server, first_failure};

const KINDS: [WriteKind; 6] = {
    use WriteKind::{Append, Compaction, Members, Snapshot, Truncation, Vote};
    [Vote, Append, Truncation, Snapshot, Compaction, Members]
};

fn plans(nemesis: Nemesis) -> Vec<Plan<usize>> {
    let scenario = scenario::<Server>(nemesis, Bug::None as usize);
    (0..600).map(|seed| scenario.plan(seed)).collect()
}

fn waits_for(plan: &Plan<usize>, moment: Moment) -> bool {
    plan.steps.iter().any(|step| step.trigger().is_some_and(|trigger| trigger.moment == moment))
}

#[test]
fn each_kind_of_write_is_aimed_at_about_as_often_as_any_other() {
    let plans = plans(Nemesis::raft());
    let counts = KINDS.map(|kind| plans.iter().filter(|plan| waits_for(plan, Moment::Writes { kind })).count());
    assert!(counts.iter().all(|count| (70..140).contains(count)), "{counts:?}");
}

#[test]
fn a_nemesis_without_crashes_aims_at_no_write() {
    let moments = [Moment::DiskLooksWrong, Moment::Writes { kind: WriteKind::Vote }];
    assert!(!plans(Nemesis::network()).iter().any(|plan| moments.iter().any(|moment| waits_for(plan, *moment))));
}

/// The number of the first 60 plans in which `moment` comes. No other fault of theirs sets a clock.
fn runs_with(moment: Moment, bug: Bug) -> usize {
    let mut nemesis = Nemesis::raft();
    nemesis.faults.retain(|class| !class.breaks_clocks());
    let has_it = |(seed, mut plan): (u64, Plan<usize>)| {
        let sign = Fault::new(NodeId(0), Effect::StepClock { by_ns: 1 }, 0);
        plan.steps.push(Step::new(0, Some(Trigger::new(moment, Aim::There)), sign));
        (plan.settings, plan.small_knobs) = (bug as usize, u64::MAX);
        run_plan::<Server>(&plan, seed).expect("a plan").totals.faults[FaultClass::ClockForward] > 0
    };
    (0..60).zip(plans(nemesis)).map(has_it).filter(|has_it| *has_it).count()
}

#[test]
fn runs_have_each_kind_of_write_and_a_correct_disk_never_looks_wrong() {
    for kind in KINDS {
        assert!(runs_with(Moment::Writes { kind }, Bug::None) > 0, "{kind:?}");
    }
    assert_eq!(runs_with(Moment::DiskLooksWrong, Bug::None), 0);
}

#[test]
fn seeds_find_a_snapshot_that_takes_two_writes() {
    let failure = first_failure(&scenario(Nemesis::raft(), Bug::SnapshotInTwoWrites as usize), 1_000);
    assert_eq!(failure.expect("a failure").checker, "log_matching");
}

#[test]
fn a_crash_between_those_writes_fails_a_classic_unless_the_start_repairs_the_log() {
    let failed = |bug| {
        let verdicts = story(bug).classics().into_iter();
        Vec::from_iter(verdicts.filter(|(_, verdict)| matches!(verdict, Verdict::Failed(_))))
    };
    let failures = failed(Bug::SnapshotInTwoWrites);
    assert!(
        matches!(&failures[..], [("snapshot_over_a_conflicting_log", Verdict::Failed(why))] if why.contains("log_matching")),
        "{failures:?}"
    );
    assert_eq!(failed(Bug::RepairsSnapshotAtStart), []);
}

#[test]
fn entries_that_a_disk_does_not_show_are_durable_if_a_start_recovers_them() {
    let [ignores, recovers] = [Bug::IgnoresRenamedLog, Bug::RecoversRenamedLog].map(|bug| {
        let scenario = scenario::<Server>(Nemesis::raft(), bug as usize);
        move |seed| run_seed(&scenario, seed).expect("a plan").failure.map(|failure| failure.checker)
    });
    let mut seeds = (0..300).filter(|seed| ignores(*seed).as_deref() == Some("durability"));
    for _ in 0..2 {
        assert_eq!(recovers(seeds.next().expect("a seed loses an entry")), None);
    }
}

#[test]
fn a_leader_that_writes_while_nobody_asks_gets_a_warning() {
    let warnings = |bug: Bug| {
        let scenario = scenario::<Server>(Nemesis::raft(), bug as usize);
        let runs = (0..10).map(|seed| run_seed(&scenario, seed).expect("a plan"));
        let advice = runs.inspect(|run| assert_eq!(run.failure, None)).flat_map(|run| run.totals.features.advice);
        advice.filter(|advice| format!("{advice:?}").contains("come to rest")).count()
    };
    assert!(warnings(Bug::WritesWhenIdle) > 5);
    assert_eq!(warnings(Bug::None), 0);
}
