//! What the script `linear-costs` runs to count instructions.

use std::env;

use super::bursts::BURSTS;

/// Runs the burst named by `BURST` with `ITEMS` items. Without `BURST`, prints the names.
#[test]
#[ignore = "the script linear-costs runs it under callgrind"]
#[expect(clippy::disallowed_methods, reason = "the script chooses the burst and its size")]
fn one_burst_runs_to_its_end() {
    let Ok(chosen) = env::var("BURST") else {
        return BURSTS.iter().for_each(|(name, _)| println!("burst {name}"));
    };
    let (_, burst) = BURSTS.iter().find(|(name, _)| *name == chosen).expect("BURST names a burst");
    burst(env::var("ITEMS").ok().and_then(|items| items.parse().ok()).expect("ITEMS is a number"));
}
