//! The check of liveness makes fewer and shorter runs of a machine, and reports a stall in other words.

use std::time::Duration;

use sim::{Scenario, run_seed};

use super::fake::{Behaviour, Fake};
use super::{FAULTS_END_NS, MS, failure, machine, ordinary, plan, plan_with_crash};

const BOUND_S: u64 = 40;

/// The shortest and the longest healed phase of some seeds, in whole seconds. The condition is always true.
fn healed_phases_s<const IS_MACHINE: bool>(scenario: Scenario<Fake<IS_MACHINE>>) -> (u64, u64) {
    let scenario = scenario.with_liveness_within(Duration::from_secs(BOUND_S));
    let length_s = |seed| (run_seed(&scenario, seed).expect("a plan").totals.virtual_ns - FAULTS_END_NS) / (1_000 * MS);
    (0..24).map(length_s).fold((u64::MAX, 0), |(least, most), length| (least.min(length), most.max(length)))
}

/// The text of the failure of a node that ignores all requests after a restart.
fn stall<const IS_MACHINE: bool>() -> String {
    failure(&super::scenario::<IS_MACHINE>(&plan_with_crash(Behaviour::StallsAfterRestart))).expect("a stall").detail
}

#[test]
fn the_condition_of_a_machine_must_stay_true_for_a_fortieth_of_the_bound_instead_of_a_quarter() {
    let plan = plan(Behaviour::Works);
    assert_eq!(healed_phases_s(machine(&plan)).0, BOUND_S / 40);
    assert_eq!(healed_phases_s(ordinary(&plan)).0, BOUND_S / 4);
}

#[test]
fn only_an_ordinary_subject_sometimes_runs_for_the_whole_bound() {
    let plan = plan(Behaviour::Works);
    assert!(healed_phases_s(machine(&plan)).1 < BOUND_S);
    assert!(healed_phases_s(ordinary(&plan)).1 >= BOUND_S);
}

#[test]
fn only_an_ordinary_subject_is_probed_with_rare_commands_from_the_time_of_the_faults() {
    let plan = plan(Behaviour::IgnoresCompactions);
    assert_eq!(failure(&machine(&plan)), None);
    let detail = failure(&ordinary(&plan)).unwrap().detail;
    assert!(detail.contains("like Compact("), "{detail}");
}

#[test]
fn a_machine_must_not_keep_refusing_requests_either() {
    let plan = plan_with_crash(Behaviour::RefusesWritesAfterRestart);
    for detail in [failure(&machine(&plan)), failure(&ordinary(&plan))].map(|failure| failure.unwrap().detail) {
        assert!(detail.contains("refuses Write(") && detail.contains("without faults"), "{detail}");
    }
    assert_eq!(failure(&machine(&plan).without(&["rounds"])), None);
}

#[test]
fn the_report_of_a_stalled_machine_quotes_its_condition_instead_of_advice_about_clients() {
    let (of_machine, of_ordinary) = (stall::<true>(), stall::<false>());
    assert!(of_machine.contains("n1 has closed its port") && !of_machine.contains("NoClients"), "{of_machine}");
    assert!(!of_ordinary.contains("n1 has closed its port") && of_ordinary.contains("NoClients"), "{of_ordinary}");
}

#[test]
fn the_report_of_a_stalled_machine_has_its_last_output_instead_of_tasks() {
    let (of_machine, of_ordinary) = (stall::<true>(), stall::<false>());
    assert!(of_machine.contains("news from the machines:\n- on {n1}: waiting for a lock\nIf "), "{of_machine}");
    assert!(of_ordinary.contains("tasks may wait for ever:\n- on {n1}: waiting for a lock\nIf "), "{of_ordinary}");
}
