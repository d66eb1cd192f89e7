//! What happened in a run: a hash of everything, and on request a record of every event with its cause.
//!
//! A normal run computes only the hash. A recorded run keeps a [`Record`] for each event. The functions here show
//! these records as a timeline, or in the formats of other tools.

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
pub use timeline::{Length, MAX_ON_A_PAGE, timeline};
pub(crate) use timeline::{with_all_ticks, with_legend};
