//! A clean run is the same whatever checkers are on.

use scenarios::catalogue;
use scenarios::subjects::raft_core_subject::RaftCore;
use sim::{checkers, run_seed};

/// Seeds of the swarm that differ in size, settings and faults.
const SEEDS: [u64; 3] = [1, 5, 9];

#[test]
fn no_checker_has_a_part_in_a_run() {
    let swarm = || catalogue::find::<RaftCore>("swarm", None).expect("the catalogue has it");
    for seed in SEEDS {
        let whole = run_seed(&swarm(), seed).expect("a plan");
        assert_eq!(whole.failure, None);
        // `calm` is also the name of a stage.
        for checker in checkers::ALL.iter().filter(|checker| !["runaway", "calm"].contains(&checker.name)) {
            let without = run_seed(&swarm().without(&[checker.name]), seed).expect("a plan");
            assert_eq!(without, whole, "seed {seed} without {}", checker.name);
        }
    }
}
