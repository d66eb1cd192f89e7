//! The Raft under `sim::raft`, and as a `Test`. README.md has the commands for all bugs.

#![expect(clippy::disallowed_methods, reason = "the measurements choose their bug by a variable")]

mod service;
mod state_machine;

use three_ways::Bug;

/// The bug that the variable `BUG` names.
fn chosen() -> Option<Bug> {
    Bug::named(&std::env::var("BUG").expect("BUG names a bug")).expect("the bug is known")
}
