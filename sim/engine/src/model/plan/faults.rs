//! Everything that can go wrong in a run: single [`Fault`]s, and the classes to which they belong.
//!
//! A fault is an [`Effect`] on some hosts, for some time. A plan has a [`Step`] for each, which says when the fault is
//! injected. A `Nemesis` draws steps from a list of [`FaultClass`]es. Some classes, such as the loss
//! of messages, have no `Fault`: they are properties of the network, the disks or the clocks.

pub use super::classes::{FaultClass, FaultCounts};
pub use super::effect::{CutLinks, Direction, Effect, HoldPoint, Shape, StartOrder, WriteError};
pub use super::fault::Fault;
pub use super::step::{Action, Step};
pub use super::triggers::{Aim, CallTrigger, Calls, FactKind, Milestone, Moment, Trigger, WriteKind};
