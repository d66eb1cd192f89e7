//! Tests of the core alone: a folder for each subject, and `by_hand`, the driver that they share.

mod by_hand;
mod catching_up;
mod costs;
mod features;
mod hostile_input;
mod leadership;
mod membership;
mod paper;
mod reads;
mod serialisation;

use proptest::test_runner::{Config, RngSeed, contextualize_config};

/// The configuration of a property test: the same `cases` in every run. `PROPTEST_CASES` sets another number of cases, and
/// `PROPTEST_RNG_SEED` draws other ones.
fn property(cases: u32) -> Config {
    contextualize_config(Config {
        cases,
        rng_seed: RngSeed::Fixed(0),
        failure_persistence: None,
        max_shrink_iters: 20_000,
        ..Config::default()
    })
}
