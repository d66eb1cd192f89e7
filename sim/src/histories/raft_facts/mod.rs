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
#![cfg_attr(not(all(feature = "check", feature = "os")), allow(dead_code))]

mod checker;
mod completeness;
mod counts;
mod elections;
mod entries;
mod fact;
#[cfg(any(feature = "check", feature = "os"))]
mod libraries;
#[cfg(feature = "check")]
pub(crate) mod logs;
#[cfg(any(feature = "check", feature = "os"))]
mod patterns;
mod reader;
mod results;
pub(crate) mod rules;
mod sequence;
mod speaker;
#[cfg(all(test, feature = "check"))]
mod tests;

pub(crate) use self::checker::Checker;
pub(crate) use self::counts::{FactCounts, RULES};
pub(crate) use self::fact::{Fact, Kind};
pub(crate) use self::reader::{Patterns, Reader};
#[cfg(feature = "check")]
pub(crate) use self::results::{Contradiction, Doubt};
pub(crate) use self::speaker::{Place, Quote, Speaker};
