//! Seeds under `cargo test`: `RAFT_SIM_SEED=0x2a` runs one of them, `RAFT_SIM_SEEDS=100000` that many.

use own_protocol::{Node, scenario};
use proptest::prelude::*;
use sim::Campaign;
use sim::strategies::{any_plan, check_plan};

#[test]
fn the_log_survives_faults() {
    let report = sim::check(&scenario::<false>(), 300);
    assert!(report.totals.commits > 0, "a log in which nothing is decided survives anything");
}

proptest! {
    // The same cases in every run. `PROPTEST_RNG_SEED` draws other ones, and `PROPTEST_CASES` sets their number.
    #![proptest_config(sim::strategies::config(256))]

    #[test]
    fn the_log_survives_any_plan(plan in any_plan(Just(())), seed: u64) {
        check_plan::<Node<false>>(&plan, seed)?;
    }
}

/// The tests can fail: the same seeds find the mistake.
#[test]
fn a_leader_that_does_not_wait_for_its_own_disk_is_caught() {
    let campaign = Campaign { seeds: 0..300, jobs: 1, fail_fast: true };
    let report = campaign.run(&scenario::<true>(), |_| true).expect("plans that make sense");
    let (seed, failure) = report.failures.first().expect("a failure");
    println!("seed {seed:#x}: {}: {}", failure.checker, failure.detail);
    assert_eq!(failure.checker, "decided");
}

/// Shows what a failing test looks like: `cargo test -- --ignored`.
#[test]
#[ignore = "it fails, as it should"]
fn the_hasty_log_survives_faults() {
    sim::check(&scenario::<true>(), 300);
}

#[test]
#[ignore = "a measurement: see tests/bugs/EXAMPLES.md in the repository of the simulator"]
fn detection_rates() {
    let campaign = Campaign { seeds: 0..2_000, jobs: 2, fail_fast: false };
    let report = campaign.run(&scenario::<true>(), |_| true).expect("valid plans");
    let found = report.failures.iter().filter(|(_, failure)| failure.checker == "decided").count();
    println!("rate: own-protocol/hasty-leader decided {found} {}", report.runs);
    assert!(found > 0);
}
