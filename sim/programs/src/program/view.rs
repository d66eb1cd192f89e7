//! What a program shows the checkers.

use std::fmt;

use sim_engine::base::{Membership, NodeId, NodeSet};
use sim_engine::simulator::subject::{LogEntry, Observation};

/// The state of a node as the checkers see it.
///
/// The state of an async program is inside its tasks, where no checker can look. So the program keeps a copy of what the
/// checkers need, and changes it with [`Node::show`](super::Node::show). The copy starts as the default value each time
/// the node starts.
///
/// | View | What is checked |
/// |---|---|
/// | `()` | what clients see |
/// | [`Decided`] | all nodes decide the same commands in the same order |
/// | [`RaftView`] | every property of Figure 3 of the Raft paper |
/// | your own type | your own [invariant](super::Program::invariant), and what the functions below return |
///
/// All functions are optional. Each means the same as the function of [`Subject`](sim_engine::Subject) with the same
/// name. The tables there list the checkers that it enables.
pub trait View: Default + fmt::Debug + 'static {
    /// True if [`decided`](Self::decided) returns what the node has decided.
    const SHOWS_DECIDED: bool = false;

    /// The state of a Raft node. `None`, the default, for every other protocol.
    fn observe(&mut self) -> Option<Observation> {
        None
    }

    /// The entry at `index` of the node's log, counted from 1.
    fn log_entry(&self, index: u64) -> Option<LogEntry> {
        let _ = index;
        None
    }

    /// The cluster configuration that the entry at `index` of the node's log holds.
    fn log_membership(&self, index: u64) -> Option<Membership> {
        let _ = index;
        None
    }

    /// The configurations that entries in the node's log will bring into force once they are applied.
    fn coming_memberships(&self) -> impl Iterator<Item = Membership> {
        std::iter::empty()
    }

    /// The term of the last log entry that the node's snapshot covers.
    fn snapshot_term(&self) -> Option<u64> {
        None
    }

    /// A digest of the whole state of the node's state machine.
    fn state_digest(&self) -> Option<u64> {
        None
    }

    /// For each follower of a leader: `(node, match_index, next_index)`.
    fn observe_progress(&self) -> impl Iterator<Item = (NodeId, u64, u64)> {
        std::iter::empty()
    }

    /// The nodes that back this node's lease at `now_ns` on its own clock.
    fn lease_vouchers(&self, now_ns: u64) -> NodeSet {
        let _ = now_ns;
        NodeSet::default()
    }

    /// The digests of the commands that the node has decided, from position `from` on, counted from 1.
    fn decided(&self, from: u64) -> impl Iterator<Item = u64> {
        let _ = from;
        std::iter::empty()
    }

    /// Sizes that must level off in long runs.
    fn sizes(&self) -> Vec<(&'static str, u64)> {
        Vec::new()
    }
}

/// For programs that show nothing.
impl View for () {}

/// The commands that a node has decided, in order. [`Node::decide`](super::Node::decide) adds one.
#[derive(Clone, Default, Debug)]
pub struct Decided(Vec<u64>);

impl Decided {
    /// Adds a command by its [digest](super::Program::command_digest). For views of your own that contain this one.
    pub fn push(&mut self, digest: u64) {
        self.0.push(digest);
    }
}

impl View for Decided {
    const SHOWS_DECIDED: bool = true;

    fn decided(&self, from: u64) -> impl Iterator<Item = u64> {
        self.0.iter().copied().skip(from as usize - 1)
    }
}

/// The state and the log of a Raft node.
///
/// The program sets the fields of `state`, except for [`last_index`](Observation::last_index) and
/// [`log_changed_from`](Observation::log_changed_from), which follow from the log. It shows what it has found on its
/// disk before its first `await`, since the checkers compare that with the state before the crash.
#[derive(Clone, Default, Debug)]
pub struct RaftView {
    /// The term, the role, the commit index and so on.
    pub state: Observation,
    /// The index before the first of `entries`.
    before: u64,
    entries: Vec<LogEntry>,
    changed_from: Option<u64>,
}

impl RaftView {
    /// Sets the log from `index` on to `entries`. Later entries are removed.
    ///
    /// If the log ends before `index - 1`, a snapshot covers everything before `index`, and the log begins there.
    pub fn set_log(&mut self, index: u64, entries: impl IntoIterator<Item = LogEntry>) {
        self.cut_log(index);
        self.entries.extend(entries);
    }

    /// Removes the entries from `index` on, so that the next entry has this index.
    fn cut_log(&mut self, index: u64) {
        let kept = (index.max(1) - 1).checked_sub(self.before).filter(|kept| *kept <= self.entries.len() as u64);
        match kept {
            Some(kept) => self.entries.truncate(kept as usize),
            None => {
                self.entries.clear();
                self.before = index.max(1) - 1;
            }
        }
        self.changed_from = Some(self.changed_from.map_or(index, |from| from.min(index)));
    }
}

impl View for RaftView {
    fn observe(&mut self) -> Option<Observation> {
        let last_index = self.before + self.entries.len() as u64;
        Some(Observation { last_index, log_changed_from: self.changed_from.take(), ..self.state })
    }

    fn log_entry(&self, index: u64) -> Option<LogEntry> {
        let place = index.checked_sub(self.before + 1).filter(|_| index > self.state.snapshot_index)?;
        self.entries.get(place as usize).copied()
    }
}
