//! How the failure of a machine is shrunk, and what its folder contains.

use std::fs;
use std::path::Path;
use std::sync::atomic::Ordering;

use sim::choices::Choices;
use sim::faults::{Effect, Fault, Step};
use sim::shrink::{Shrinking, Shrunk, shrink_seed, write_folder};
use sim::tape::Otherwise;
use sim::{NodeSet, Plan, Scenario};

use super::fake::{Behaviour, Fake, Settings};
use super::{CRASH_AT_NS, MS, SEED, empty_folder, machine, ordinary, plan, plan_with_crash, scenario};

pub(super) fn shrunk<const IS_MACHINE: bool>(scenario: &Scenario<Fake<IS_MACHINE>>) -> Shrunk<Settings> {
    shrink_seed(scenario, SEED, &Shrinking::usual()).expect("a plan").expect("a failure")
}

/// Writes the files of a node that stops after a restart.
fn write_failure<const IS_MACHINE: bool>(folder: &Path) {
    let shrunk = shrunk(&scenario::<IS_MACHINE>(&plan_with_crash(Behaviour::StopsAfterRestart)));
    write_folder::<Fake<IS_MACHINE>>(folder, &shrunk, "replay").expect("the files are written");
}

/// [`SEED`] needs 14 requests to fail, which is too many for a short run. All other seeds need one.
fn with_shorter_seeds<const IS_MACHINE: bool>() -> Scenario<Fake<IS_MACHINE>> {
    let first_draw = Choices::new(SEED).plan().below(u64::MAX);
    Scenario::new("mixed", "", &[], move |choice| {
        plan(Behaviour::StopsAtRequest(if choice.below(u64::MAX) == first_draw { 14 } else { 1 }))
    })
}

#[test]
fn single_steps_are_removed_only_for_an_ordinary_subject() {
    let plan = plan_with_crash(Behaviour::StopsAfterRestart);
    let decisions = shrunk(&machine(&plan)).tape.decisions;
    assert_eq!((decisions.otherwise, decisions.values.len()), (Otherwise::Seed, 0));
    assert_eq!(shrunk(&ordinary(&plan)).tape.decisions.otherwise, Otherwise::Nothing);
}

#[test]
fn the_shrunk_plan_of_a_machine_ends_at_the_failure_and_has_no_needless_fault() {
    let plan = shrunk(&machine(&plan_with_crash(Behaviour::StopsAtRequest(1)))).tape.plan;
    assert!(plan.steps.is_empty() && plan.recovery.is_none() && plan.duration_ns < CRASH_AT_NS, "{plan:#?}");
}

#[test]
fn a_change_that_leaves_the_plan_as_it_is_costs_no_run() {
    let plain = plan(Behaviour::StopsAtRequest(1));
    let mut lossy = plain.clone();
    lossy.network.loss_ppm = 1;
    assert_eq!(shrunk(&machine(&plain)).tries + 1, shrunk(&machine(&lossy)).tries);
}

#[test]
fn a_slow_candidate_ends_when_the_time_for_shrinking_is_over() {
    let plan = plan_with_crash(Behaviour::StopsOrCrawls);
    let plan = Plan {
        steps: vec![Step::at(CRASH_AT_NS, Fault::new(NodeSet::all(1), Effect::Crash, 90 * MS))],
        duration_ns: 200 * MS,
        ..plan
    };
    let crawls = || plan.settings.crawls.load(Ordering::Relaxed);
    let how = Shrinking { may_go_on: &|| crawls() == 0, ..Shrinking::usual() };
    let shrunk = shrink_seed(&machine(&plan), SEED, &how).expect("a plan").expect("a failure");
    assert_eq!((shrunk.is_done, shrunk.tape.plan.steps.len()), (false, 1));
    // The whole candidate has more than 15.
    assert!((1..10).contains(&crawls()), "{}", crawls());
}

#[test]
fn other_seeds_are_shrunk_only_for_an_ordinary_subject() {
    assert_eq!(shrunk(&with_shorter_seeds::<true>()).tape.seed, SEED);
    assert_ne!(shrunk(&with_shorter_seeds::<false>()).tape.seed, SEED);
}

#[test]
fn only_a_machine_keeps_the_time_before_its_first_fault() {
    let plan = plan_with_crash(Behaviour::StallsAfterRestart);
    assert_eq!(shrunk(&machine(&plan)).tape.plan.steps[0].at_ns, CRASH_AT_NS);
    assert!(shrunk(&ordinary(&plan)).tape.plan.steps[0].at_ns < CRASH_AT_NS);
}

#[test]
fn the_report_of_a_machine_counts_faults_instead_of_steps() {
    let folder = empty_folder("report");
    write_failure::<true>(&folder);
    let report = fs::read_to_string(folder.join("report.txt")).unwrap();
    assert!(report.contains("tries to 1 fault\n"), "{report}");
    write_failure::<false>(&folder);
    let report = fs::read_to_string(folder.join("report.txt")).unwrap();
    assert!(report.contains("steps to 1 in"), "{report}");
}

#[test]
fn the_folder_of_a_machine_has_its_disks_and_none_of_an_earlier_run() {
    let folder = empty_folder("disks");
    fs::create_dir_all(folder.join("disks/n2")).unwrap();
    write_failure::<true>(&folder);
    assert!(fs::read_to_string(folder.join("disks/n1/log")).unwrap().starts_with("started\n"));
    assert!(!folder.join("disks/n2").exists());
}

#[test]
fn an_ordinary_subject_leaves_a_folder_named_disks_alone() {
    let folder = empty_folder("no-disks");
    fs::create_dir_all(folder.join("disks/mine")).unwrap();
    write_failure::<false>(&folder);
    assert!(folder.join("disks/mine").exists() && !folder.join("disks/n1").exists());
}
