//! Abstract states, and the estimate of how often another run reaches a new one.

use scenarios::catalogue;
use scenarios::subjects::raft_core_subject::RaftCore;
use sim::environment::Environment;
use sim::states::{self, Coverage};
use sim::{Scenario, run_seed};

fn swarm() -> Scenario<RaftCore> {
    catalogue::find("swarm", None).expect("the catalogue has it")
}

#[test]
fn taking_states_does_not_change_a_run() {
    let swarm = swarm();
    for seed in 0..20 {
        assert_eq!(states::of_seed(&swarm, seed).unwrap().0, run_seed(&swarm, seed).unwrap());
    }
}

/// `RAFT_SIM_SEEDS` sets the size of the campaign, and `--nocapture` shows the numbers.
#[test]
fn half_a_campaign_predicts_how_many_runs_of_the_other_half_reach_a_state_that_it_lacks() {
    let (swarm, half) = (swarm(), Environment::read().unwrap().seeds.unwrap_or(1_000) / 2);
    let states_of = |seed| states::of_seed(&swarm, seed).unwrap().1;
    let mut coverage = Coverage::default();
    for seed in 0..half {
        coverage.add(seed, states_of(seed));
    }
    let predicted = coverage.seeds_with_own_states().len();
    let is_new = |seed: &u64| states_of(*seed).into_iter().any(|state| coverage.runs_of(state) == 0);
    let actual = (half..2 * half).filter(is_new).count();
    println!("of {half} runs: {predicted} predicted, {actual} actual");
    // Three standard deviations of the difference of two binomial counts.
    let variance = 2 * actual * (half as usize - actual) / half as usize;
    assert!(predicted.abs_diff(actual).pow(2) <= 9 * variance, "{predicted} predicted, {actual} actual");
}
