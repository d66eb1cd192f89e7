//! Calls, replies and histories as text, in the format of Jepsen. Client programs of real servers use the same entries.
//!
//! `docs/workloads.md` describes the format.

mod datum;
#[cfg(feature = "check")]
mod edn;
mod entries;
#[cfg(feature = "check")]
mod reading;
mod writing;

#[cfg(feature = "check")]
pub(crate) use self::reading::read_history;
