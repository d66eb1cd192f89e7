//! Calls, replies and histories as text, in the format of Jepsen. Client programs of real servers use the same entries.
//!
//! `docs/workloads.md` describes the format.

#[cfg(feature = "check")]
mod checking;
mod datum;
#[cfg(feature = "check")]
mod edn;
mod entries;
#[cfg(feature = "check")]
mod foreign;
#[cfg(feature = "check")]
mod input;
#[cfg(feature = "check")]
mod keys;
#[cfg(feature = "check")]
mod reading;
#[cfg(feature = "check")]
mod syntax;
#[cfg(feature = "check")]
mod times;
mod writing;

#[cfg(feature = "check")]
pub(crate) use self::{checking::check_file, input::TextStream, input::read_text, keys::Pairs, reading::Options};
