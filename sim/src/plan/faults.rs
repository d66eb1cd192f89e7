//! Everything that can go wrong in a run: single [`Fault`]s, and the classes to which they belong.
//!
//! A fault is an [`Effect`] on some hosts, for some time. A plan has a [`Step`] for each, which says when it strikes. A
//! [`Nemesis`](crate::Nemesis) draws steps from a list of [`FaultClass`]es. Some classes, such as the loss of messages,
//! have no `Fault`: they are properties of the network, the disks or the clocks.

pub use crate::schedule::{
    Action, Aim, CallTrigger, Calls, CutLinks, Direction, Effect, Fault, FaultClass, FaultCounts, HoldPoint, Milestone,
    Moment, Shape, StartOrder, Step, Trigger, WriteError,
};
