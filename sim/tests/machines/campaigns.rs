//! Which runs a campaign makes, and what it requires of them.

use sim::campaign::never_met;
use sim::engine::Pct;
use sim::{Campaign, Engine, FailureKind, run_seed};

use super::fake::Behaviour;
use super::{FAULTS_END_NS, SEED, failure, machine, ordinary, plan};

#[test]
fn only_a_machine_refuses_random_priorities() {
    let (plan, engine) = (plan(Behaviour::Works), Engine::Pct(Pct::USUAL));
    let error = run_seed(&machine(&plan).under(engine), SEED).unwrap_err();
    assert_eq!((error.field, &*error.problem), ("engine", "real servers run only in the order of time"));
    assert_eq!(failure(&ordinary(&plan).under(engine)), None);
}

#[test]
fn check_adds_runs_under_random_priorities_only_for_an_ordinary_subject() {
    // `check` never uses random priorities if messages keep their order.
    let [with_order, without_order] = [true, false].map(|keeps_order| {
        let mut plan = plan(Behaviour::Works);
        plan.network.keeps_order = keeps_order;
        sim::check(&machine(&plan), 2);
        let runs_of_machine = plan.settings.take_runs();
        sim::check(&ordinary(&plan), 2);
        (runs_of_machine, plan.settings.take_runs())
    });
    assert_eq!((without_order.0, with_order.0), (2, 2));
    assert!(without_order.1 > with_order.1, "{without_order:?}, {with_order:?}");
}

#[test]
fn only_an_ordinary_subject_has_long_runs() {
    let plan = plan(Behaviour::Works);
    assert_eq!(machine(&plan).with_long_runs(1).plan(SEED).duration_ns, FAULTS_END_NS);
    assert!(ordinary(&plan).with_long_runs(1).plan(SEED).duration_ns > FAULTS_END_NS);
}

#[test]
fn only_a_machine_must_exercise_its_features_in_a_short_campaign() {
    let plan = plan(Behaviour::SkipsItsFeature);
    let (machine, ordinary) = (machine(&plan), ordinary(&plan));
    let campaign = Campaign { seeds: 0..2, jobs: 1, fail_fast: true };
    assert_eq!(never_met(&machine, &campaign.run(&machine, |_| true).unwrap()), ["start"]);
    assert_eq!(never_met(&ordinary, &campaign.run(&ordinary, |_| true).unwrap()), [""; 0]);
}

#[test]
fn runs_that_differ_are_a_limit_of_the_simulator_only_for_a_machine() {
    let plan = plan(Behaviour::DiffersInEachRun);
    let of_machine = run_seed(&machine(&plan), 0).unwrap().failure.unwrap();
    assert_eq!((of_machine.kind, &*of_machine.checker), (FailureKind::Divergence, "simulator_limit"));
    assert!(of_machine.detail.contains("that the simulator does not control"), "{}", of_machine.detail);
    let of_ordinary = run_seed(&ordinary(&plan), 0).unwrap().failure.unwrap();
    assert_eq!((of_ordinary.kind, &*of_ordinary.checker), (FailureKind::Divergence, "replay"));
    assert!(of_ordinary.detail.contains("usual causes"), "{}", of_ordinary.detail);
}
