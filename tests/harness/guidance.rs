//! Guided campaigns.

use scenarios::catalogue;
use scenarios::subjects::raft_core_subject::{RaftCore, Settings};
use sim::guided::{Guide, GuidedRun};
use sim::{Scenario, replay_tape, run_plan};

fn swarm() -> Scenario<RaftCore> {
    catalogue::find("swarm", None).expect("the catalogue has it")
}

fn runs_of(scenario: &Scenario<RaftCore>, jobs: usize) -> Vec<GuidedRun<Settings>> {
    let mut all = Vec::new();
    let watch = |_, runs: &[_]| {
        all.extend_from_slice(runs);
        true
    };
    Guide::new(scenario).and_then(|mut guide| guide.run(0..60, jobs, watch)).expect("plans that make sense");
    all
}

#[test]
fn the_tape_of_a_continued_copy_gives_the_same_run_from_the_start() {
    let runs = runs_of(&swarm().with_copies(), 2);
    assert!(runs.iter().filter(|run| run.is_changed).count() > 100);
    for run in runs {
        let again = replay_tape::<RaftCore>(&run.tape.write::<RaftCore>()).unwrap();
        assert_eq!((again.trace_hash, again.failure), (run.report.trace_hash, None));
    }
}

#[test]
fn the_number_of_threads_changes_nothing() {
    let reports = |jobs| runs_of(&swarm().with_copies(), jobs).into_iter().map(|run| run.report);
    assert!(reports(1).eq(reports(3)));
}

#[test]
fn copies_save_events_and_give_the_same_runs() {
    let (with, without) = (runs_of(&swarm().with_copies(), 2), runs_of(&swarm(), 2));
    assert!(with.iter().map(|run| run.report.trace_hash).eq(without.iter().map(|run| run.report.trace_hash)));
    let events = |runs: &[GuidedRun<_>]| runs.iter().map(|run| run.report.totals.events).sum::<u64>();
    assert!(events(&with) < events(&without));
}

#[test]
fn each_salt_of_a_redraw_gives_another_run() {
    let hash = |salt| {
        let mut plan = swarm().plan(1);
        plan.faults.push(sim::TimedFault::at(plan.duration_ns / 2, sim::Fault::Redraw { salt }));
        run_plan::<RaftCore>(&plan, 1).unwrap().trace_hash
    };
    assert_eq!(hash(1), hash(1));
    assert_ne!(hash(1), hash(2));
}
