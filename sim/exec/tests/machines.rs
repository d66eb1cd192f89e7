//! Machines differ as real ones do: in their clocks, their process ids, and when their threads get a processor.

use std::collections::BTreeSet;

use sim::faults::{Effect, Fault, Step};
use sim::run::{World, finish};
use sim::subject::NodeSet;
use sim::trace::{Length, Slice, timeline};
use sim_exec::Server;

use crate::c_program::CProgram;

const MS: u64 = 1_000_000;

/// The wall clock, the monotonic clock and the process id with which each of three servers starts.
fn starts(program: &CProgram, seed: u64) -> Vec<[u64; 3]> {
    let numbers = |line: &String| line.split(' ').map(|word| word.parse().expect("a number")).collect::<Vec<u64>>();
    program.simulate("start", "", seed).lines.iter().map(|line| numbers(line).try_into().expect("three")).collect()
}

#[test]
fn machines_and_seeds_start_with_other_clocks_and_process_ids() {
    if !sim_exec::is_available() {
        return;
    }
    let program = CProgram { nodes: 3, ..CProgram::compile("simulated/machines.c") };
    let runs: Vec<_> = (0..4).map(|seed| starts(&program, seed)).collect();
    for run in &runs {
        let values = |place: usize| run.iter().map(|start| start[place]).collect::<BTreeSet<_>>();
        assert_eq!([0, 1, 2].map(|place| values(place).len()), [3; 3], "{run:?}");
        assert!(values(0).last().unwrap() - values(0).first().unwrap() < 11 * MS, "{run:?}");
    }
    let seconds: BTreeSet<u64> = runs.iter().map(|run| run[0][0] / (1_000 * MS) - 1_800_000_000).collect();
    assert!(seconds.len() > 1 && seconds.last() <= Some(&60), "{seconds:?}");
}

/// The timeline of a run in which threads are held.
fn with_holds(program: &CProgram, how: &str) -> String {
    program.world(how, "", 0);
    let mut plan = sim_exec::scenario(program.folder.join("cluster.toml")).expect("the file is valid").plan(0);
    let holds = Fault::new(NodeSet::all(1), Effect::HoldThreads { one_in: 1, longest_ns: 40 * MS }, 900 * MS);
    plan.clear_faults();
    plan.steps.push(Step::at(100 * MS, holds));
    (plan.duration_ns, plan.recovery) = (1_000 * MS, None);
    let mut world = World::<Server>::recording(plan, 0).expect("the plan is valid");
    finish(&mut world);
    timeline(1, world.records(), &Slice::default(), Length::Full)
}

#[test]
fn a_thread_can_be_held_after_any_wake_up() {
    if !sim_exec::is_available() {
        return;
    }
    let program = CProgram::compile("simulated/machines.c");
    for how in ["futex", "pipe", "sleep"] {
        assert!(with_holds(&program, how).contains("stdout: late"), "{how}");
    }
}
