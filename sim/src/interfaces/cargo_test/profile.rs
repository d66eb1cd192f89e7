//! The hint for a crate whose profile leaves the simulator unoptimised.

use std::io::{self, Write};
use std::sync::Once;

use sim_engine::base::optimisation::{are_random_numbers_optimised, is_engine_optimised};

/// The lines that the guides add to `Cargo.toml`.
const PROFILE: &str = include_str!("../../../profile.toml");

/// Prints the hint if it applies, at most once in a process. It is shown for a test that passes too.
pub(super) fn hint_once() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        let slow = match () {
            () if !is_engine_optimised() => "the simulator is",
            () if !are_random_numbers_optimised() => "the random numbers of the simulator are",
            () => return,
        };
        let _ = write!(
            io::stderr(),
            "\nHint: {slow} not optimised, so seeds take several times as long.\nPut these lines into the Cargo.toml of \
             your workspace, in place of any profile for `sim`:\n\n{PROFILE}\n"
        );
    });
}
