//! A program that uses what commit 00a1839e added to the public API since c365e2cb, in `sim`, `raft-core` and
//! `sim-exec`.
//!
//! It must compile and pass with every later version. If a change breaks it, correct the change and leave the program
//! as it is: users have programs like this one. CONTRIBUTING.md gives the rules under "Compatibility". The same goes
//! for the file in `clusters/`, and for the tape in `stored/`, which commit 00a1839e wrote.
//!
//! A later version may give another run for a seed, so no test pins a trace hash or the seed of a failure. The test of
//! real servers needs `sh`, and fails if real servers cannot run.

#![cfg(test)]
#![forbid(unsafe_code)]

mod facts;
mod names;
// That file is frozen too.
#[path = "../../c365e2cb/src/raft.rs"]
mod raft;
mod snapshots;
mod stories;
mod tape;

/// Its setting `true` lets it count the votes of earlier terms.
type Raft = sim::raft::Node<raft::Server>;
