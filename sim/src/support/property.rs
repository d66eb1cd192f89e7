//! The configuration of property tests.
//!
//! Other test executables include this file with `#[path]`, in a module that imports [`Environment`].

use proptest::test_runner::{Config, RngSeed, contextualize_config};

use super::Environment;

/// The configuration of a property test: the same `cases` in every run. `PROPTEST_CASES` or `RAFT_SIM_SEEDS` sets
/// another number of cases, and `PROPTEST_RNG_SEED` or `RAFT_SIM_SEED` draws other ones.
///
/// # Panics
/// If a variable has an invalid value, or if two variables give different values for one setting.
pub(crate) fn property(cases: u32) -> Config {
    let environment = Environment::read().unwrap_or_else(|problem| panic!("{problem}"));
    let seeds = environment.seeds.map(|seeds| u32::try_from(seeds).unwrap_or(u32::MAX));
    // `proptest!` applies proptest's other variables by itself, but `TestRunner::new` does not.
    contextualize_config(Config {
        cases: either("PROPTEST_CASES", "RAFT_SIM_SEEDS", seeds).unwrap_or(cases),
        rng_seed: RngSeed::Fixed(either("PROPTEST_RNG_SEED", "RAFT_SIM_SEED", environment.seed).unwrap_or(0)),
        failure_persistence: None,
        max_shrink_iters: 20_000,
        ..Config::default()
    })
}

/// The value of proptest's variable `name` if that is set, and otherwise `own`, the value of our variable `own_name`.
fn either<T>(name: &str, own_name: &str, own: Option<T>) -> Option<T>
where
    T: std::str::FromStr + std::fmt::Display + PartialEq,
{
    let Some(text) = std::env::var_os(name) else { return own };
    // Proptest only prints a warning, and a passing test hides its output.
    let Ok(value) = text.to_string_lossy().parse() else {
        panic!("{name}: '{}' is not a decimal number of the type {}", text.display(), std::any::type_name::<T>());
    };
    if let Some(own) = own {
        assert!(own == value, "{name} is {value}, but {own_name} is {own}: set only one of them");
    }
    Some(value)
}
