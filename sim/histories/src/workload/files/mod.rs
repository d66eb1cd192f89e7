//! Calls, replies and histories as text, in the format of Jepsen. Client programs of real servers use the same entries.
//!
//! `docs/workloads.md` and `check --help` describe the format.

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
pub use self::checking::check_file;
pub use self::entries::{read_event, read_reply};
#[cfg(feature = "check")]
pub(crate) use self::input::TextStream;
#[cfg(feature = "check")]
pub use self::input::read_text;
#[cfg(feature = "check")]
pub use self::keys::Pairs;
#[cfg(feature = "check")]
pub use self::reading::Options;
pub use self::writing::json_members;
