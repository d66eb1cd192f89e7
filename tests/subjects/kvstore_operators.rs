//! A sample of the scenario `operators`. The soak runs many more seeds.

use scenarios::subjects::kvstore_operators::{Action, OperatedServer, OperatorSettings, Step, scenario};
use sim::{run_plan, run_seed};

#[test]
fn kvstore_keeps_both_promises_under_an_operator() {
    let scenario = scenario();
    for seed in 0..40 {
        assert_eq!(run_seed(&scenario, seed).expect("a plan").failure, None, "seed {seed}");
    }
}

#[test]
fn a_seed_gives_the_same_run_twice() {
    assert_eq!(run_seed(&scenario(), 7), run_seed(&scenario(), 7));
}

/// Runs these actions, each while those servers are away, under the faults of some seeds.
fn assert_clean(founders: u64, actions: &[(Action, &[u64])]) {
    let step = |(action, away): &(Action, &[u64])| Step {
        action: action.clone(),
        away: away.to_vec(),
        is_clean: true,
        pause_ms: 2_000,
    };
    for seed in 0..4 {
        let mut plan = scenario().plan(seed);
        plan.settings = OperatorSettings { founders, steps: actions.iter().map(step).collect(), ..plan.settings };
        plan.settings.has_late_founder = false;
        assert_eq!(run_plan::<OperatedServer>(&plan, seed).expect("a plan").failure, None, "seed {seed}");
    }
}

fn add(server: u64) -> (Action, &'static [u64]) {
    (Action::Add { server, is_alone_in_file: true }, &[])
}

#[test]
fn a_majority_on_young_copies_stops_when_it_meets_the_witness() {
    assert_clean(3, &[(Action::OldCopies { servers: vec![2, 3], age: 0 }, &[1])]);
}

#[test]
fn founders_without_their_volumes_stop_when_they_meet_a_later_server() {
    assert_clean(3, &[add(4), (Action::LoseVolumes { servers: vec![1, 2, 3], joins: false }, &[4])]);
}

#[test]
fn a_restored_server_that_was_refused_does_not_serve_later() {
    assert_clean(3, &[(Action::RestoreOnto(2), &[]), (Action::Restart(vec![2]), &[1, 3])]);
}

/// That cluster is older, has the same founder, and now runs at its address.
#[test]
fn the_only_server_of_another_cluster_stops_no_majority() {
    assert_clean(1, &[add(2), add(3), (Action::Foreign(1), &[])]);
}
