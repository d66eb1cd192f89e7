//! The clients of each workload, its checker, and history files.

mod checks;
mod clients;
mod files;
mod final_reads;
mod history;
mod in_run;
mod report;

use self::clients::Clients;
#[cfg(feature = "check")]
pub(crate) use self::files::TextStream;
#[cfg(feature = "check")]
pub use self::files::{Options, Pairs, check_file, read_text};
pub use self::files::{json_members, read_event, read_reply};
pub(crate) use self::history::Moment;
pub use self::history::{History, Op};
pub(crate) use self::in_run::clients;
pub use self::report::Report;

/// Actions, replies and their parts are `non_exhaustive` for users, and so for this crate too.
const NO_OTHER_VARIANT: &str = "a new variant of `calls.rs` in sim-engine needs an arm here";
