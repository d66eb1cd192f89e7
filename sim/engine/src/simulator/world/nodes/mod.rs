//! Nodes: how they start, step and write to their disks, and what they show.

pub(crate) mod disks;
pub(crate) mod host;
mod lone_commits;
pub mod machines;
pub(crate) mod observing;
mod open_steps;
pub(crate) mod outputs;
pub(super) mod statements;
pub(crate) mod step_changes;
pub(crate) mod steps;
mod wrong_disks;
