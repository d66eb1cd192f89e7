//! Everything that can go wrong in a run: single [`Fault`]s, and the classes to which they belong.
//!
//! A plan names each [`TimedFault`]. A [`Nemesis`](crate::Nemesis) draws them from a list of [`FaultClass`]es. Some
//! classes, such as the loss of messages, have no `Fault`: they are properties of the network, the disks or the clocks.

pub use crate::compat::{Fault, GroupFault, StepFault, TimedFault, Trigger};
pub use crate::schedule::{Aim, Calls, FaultClass, FaultCounts, Milestone, Moment, Shape, WriteError};
