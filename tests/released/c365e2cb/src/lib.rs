//! A program that uses what commit c365e2cb added to the public API since cfa28aff, in `sim`, `sim-raft-core`,
//! `raft-core` and `sim-exec`.
//!
//! It must compile and pass with every later version. If a change breaks it, correct the change and leave the program
//! as it is: users have programs like this one. CONTRIBUTING.md gives the rules under "Compatibility". The same goes
//! for the suite in `clusters/`, and for the tapes in `stored/`, which commit c365e2cb wrote. The data directories of
//! its kvstore are in `kvstore/tests/data/format4-c365e2cb.tar.gz`.
//!
//! A later version may give another run for a seed, so no test pins a trace hash or the seed of a failure. The tests of
//! real servers need `sh`, and fail if real servers cannot run.

#![cfg(test)]
#![forbid(unsafe_code)]

mod application;
mod raft;
mod raft_tests;
mod scripts;
mod steps;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod suite;

use std::fs;

use serde_json::Value;

/// A millisecond in nanoseconds.
const MS: u64 = 1_000_000;

/// Reads a tape of `stored/`. Cargo starts tests in the folder of their package.
fn stored(name: &str) -> String {
    fs::read_to_string(format!("stored/{name}.json")).expect(name)
}

/// Writes a tape again, below `target/`.
fn store(name: &str, json: &str) {
    fs::create_dir_all("target/stored").expect("a folder");
    fs::write(format!("target/stored/{name}.json"), json).expect(name);
}

/// Replays a tape of format 2. It must fail in `checker`, with the signature that it expects.
fn assert_fails_as_before<S: sim::Subject>(name: &str, checker: &str) {
    let json = stored(name);
    let tape: Value = serde_json::from_str(&json).expect(name);
    assert_eq!(tape["version"], 2);
    let failure = sim::replay_tape::<S>(&json).expect(name).failure.expect(name);
    assert_eq!((failure.checker.as_str(), &tape["expects"]), (checker, &failure.signature.into()));
}
