//! What happened in a run: a hash of everything, and on request a record of every event with its cause.
//!
//! A normal run computes only the hash. A recorded run keeps a [`Record`] for each event. The functions here show
//! these records as a timeline, or in the formats of other tools.
//!
//! # Log lines
//!
//! With the feature `logs`, the records of a run have the lines that its nodes log with `tracing` or `log`.
//!
//! - **Your own subscriber or logger gets no lines while the simulator searches seeds or shrinks.** Yours gets lines
//!   only if you start a single run yourself, with `run_plan`, `run_seed`, `run_tape` or a `World` that does not
//!   record. If a task has its own subscriber, its lines go there.
//! - **All levels are shown**, except tokio's own events. `RAFT_SIM_LOG=info` hides the lower levels, and
//!   `RAFT_SIM_LOG=off` hides all lines.
//! - **Some reports show only a part of the lines.** A failing test prints a few lines for each event. The text reports
//!   and a short `replay` have the 100 most severe lines. `original.html` has the lines of the run before shrinking.
//! - **Limits:** 4 KB for a line, the last 1,000 lines of an event, and the last 16 MB of a run.
//!
//! The crate `log` allows one logger for the whole process, so it matters who installs one first:
//!
//! - **You install none:** `sim` installs its own when it first makes a timeline or looks for facts. After that,
//!   `env_logger::init()` and `tracing_subscriber::fmt().init()` panic. Call them earlier, or use `try_init`.
//! - **You install `tracing-log`**, as `tracing_subscriber::fmt().init()` does: lines appear in timelines.
//! - **You install another**, such as `env_logger`: lines go there instead, without node and virtual time. While `sim`
//!   searches seeds, `log` is off for all threads.
//!
//! The simulator looks for facts in the runs of most tests. So even in a passing test, it installs its logger and
//! formats every line of the levels info, warn and error. It formats a debug line only if the line begins with a fact,
//! or if the test declares facts.

mod brief;
mod contradiction;
pub(crate) mod current;
mod decisive;
pub(crate) mod divergence;
#[cfg(feature = "command-line")]
pub(crate) mod elle;
mod gaps;
mod lists;
mod mentions;
mod mermaid;
mod named;
#[cfg(feature = "command-line")]
mod perfetto;
mod shiviz;
mod slice;
mod stall;
mod standstill;
mod timeline;

pub(crate) use brief::brief_events;
pub(crate) use contradiction::{Contradiction, quoted_in};
pub(crate) use decisive::decisive_events;
pub use divergence::{Difference, Divergence};
pub(crate) use lists::List;
pub use mermaid::mermaid;
pub(crate) use named::{Named, history_lines};
#[cfg(feature = "command-line")]
pub(crate) use perfetto::perfetto;
pub use shiviz::{SHIVIZ_PARSER, shiviz};
#[doc(inline)]
pub use sim_engine::simulator::trace::{Change, Message, Record, Request, Sent, StateChange, What};
pub use slice::Slice;
pub(crate) use slice::concerns_of;
#[cfg(feature = "command-line")]
pub(crate) use timeline::FOR_SHORT_TIMELINE;
pub use timeline::{Length, MAX_ON_A_PAGE, timeline};
pub(crate) use timeline::{with_all_ticks, with_legend};
