//! Raft's rules for any Raft, from its log lines. This layer knows nothing of runs, so `check` uses it too.
//!
//! ```text
//! line ─▶ Reader ─▶ Fact ─▶ (who speaks?) ─▶ Checker ─▶ Contradiction
//! ```
//!
//! `fact.rs` has the format, `patterns.rs` and `libraries.rs` turn other lines into facts, and `counts.rs` says what
//! they were enough for. `logs/` reads files and finds their speakers; in a run, `log_facts/` does. The checkers of
//! state machines share `rules.rs`. The guide is `docs/raft-facts.md`.

// Only `check`, tests of services and real servers have patterns.
#![cfg_attr(not(feature = "check"), allow(dead_code))]

mod checker;
mod completeness;
mod counts;
mod elections;
mod entries;
mod fact;
#[cfg(feature = "patterns")]
mod libraries;
#[cfg(feature = "check")]
pub mod logs;
#[cfg(feature = "patterns")]
mod patterns;
mod reader;
mod results;
mod sequence;
#[cfg(all(test, feature = "check"))]
mod tests;

pub use self::checker::Checker;
pub use self::counts::RULES;
pub use self::fact::{Fact, Kind};
pub use self::reader::Patterns;
pub(crate) use self::reader::Reader;
#[cfg(feature = "check")]
pub use self::results::{Contradiction, Doubt};
