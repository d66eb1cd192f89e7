//! The moves of an exhaustive search, and their limits.

use crate::base::NodeId;

/// The limits of a search.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Bounds {
    /// The largest number of events in a run.
    pub depth: u32,
    /// The largest number of commands from clients. They go to the leader, if the subject shows one.
    pub commands: u32,
    /// In this term and later ones, only a leader's timers fire. `None` for no such limit.
    pub terms: Option<u64>,
    /// The largest number of crashes. If [writes take time](crate::plan::DiskPlan::write_ns) and [can be
    /// lost](crate::plan::DiskPlan::loses), each crash loses any number of them.
    pub crashes: u32,
    /// The largest number of messages that arrive twice. Anything may happen between the two.
    pub duplications: u32,
    /// The largest number of states to remember. A search that finds more ends with
    /// `Verdict::Unknown`.
    pub states: u64,
    /// True if only one order of two commuting moves is tried. This makes the search faster and does not change its
    /// result.
    pub reduction: bool,
}

impl Bounds {
    /// Limits for a search of elections only, in runs of up to `depth` events. There are no commands, crashes or
    /// duplicates. As in every search, messages may arrive in any order, late or never, and nodes may pause.
    #[must_use]
    pub fn to_depth(depth: u32) -> Self {
        Self { depth, commands: 0, terms: None, crashes: 0, duplications: 0, states: 50_000_000, reduction: true }
    }
}

/// A move of the search: one event that may happen next.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Move {
    /// A message arrives, or a write becomes durable. The number is its index among everything that is under way.
    Happen(u16),
    /// A message arrives, and will arrive once more.
    HappenTwice(u16),
    /// The deadline of a node is reached.
    Timer(NodeId),
    /// A node crashes. The number says how many of its unfinished writes survive.
    Crash(NodeId, u8),
    /// A crashed node starts again.
    Restart(NodeId),
    /// A client's request reaches a node.
    Ask(NodeId),
    /// The leader gets the next operation of the plan.
    Operate,
}
