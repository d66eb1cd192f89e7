//! A program that uses the public API of `sim`, `raft-core` and `kvstore` as it was in commit 5e7105b.
//!
//! It must compile and pass with every later version. If a change breaks it, correct the change and leave the program
//! as it is: users have programs like this one. CONTRIBUTING.md gives the rules under "Compatibility".
//!
//! Commit 5e7105b wrote the files in `stored/`.

#![cfg(test)]
// A renamed item may be deprecated under its old name, but must work.
#![allow(deprecated)]

mod campaigns;
mod checkers;
mod failures;
mod linearizability;
mod outputs;
mod plans;
mod raft;
mod raft_alone;
mod register;
mod search;
mod sequencer;
mod store;
mod stored;
mod tapes;
