//! One node and one disk of any subject, as the simulator and the checkers read them.

use crate::base::choices::Choice;
use crate::base::membership::Membership;
use crate::base::node::{NodeId, NodeSet};
use crate::subject::{Disk, LogEntry, Observation, Subject, TermAndVote};

/// A running node. Most functions are those of [`Subject`].
pub(crate) trait AnyNode {
    /// What the node shows after a step, or in the middle of one.
    fn show(&mut self) -> Shown;
    fn observe(&mut self) -> Option<Observation>;
    fn deadline_ns(&self) -> Option<u64>;
    fn shows_state(&self) -> bool;
    fn log_entry(&self, index: u64) -> Option<LogEntry>;
    fn log_membership(&self, index: u64) -> Option<Membership>;
    fn coming_memberships(&self, each: &mut dyn FnMut(Membership));
    fn snapshot_term(&self) -> Option<u64>;
    fn state_digest(&self) -> Option<u64>;
    fn observe_progress(&self, into: &mut Vec<(NodeId, u64, u64)>);
    fn lease_vouchers(&self, now_ns: u64) -> NodeSet;
    fn decided(&self, from: u64) -> Box<dyn Iterator<Item = u64> + '_>;
    fn status(&self) -> Option<String>;
}

/// What a node shows after a step.
pub(crate) struct Shown {
    pub(crate) deadline_ns: Option<u64>,
    /// False if the node [shows nothing now](Subject::shows_state).
    pub(crate) is_visible: bool,
    /// The state of a Raft. `None` for other protocols, and unless the node is visible.
    pub(crate) state: Option<Observation>,
}

impl<S: Subject> AnyNode for S {
    fn show(&mut self) -> Shown {
        let (deadline_ns, is_visible) = (S::deadline_ns(self), S::shows_state(self));
        Shown { deadline_ns, is_visible, state: if is_visible && !S::SHOWS_DECIDED { S::observe(self) } else { None } }
    }

    fn observe(&mut self) -> Option<Observation> {
        S::observe(self)
    }

    fn deadline_ns(&self) -> Option<u64> {
        S::deadline_ns(self)
    }

    fn shows_state(&self) -> bool {
        S::shows_state(self)
    }

    fn log_entry(&self, index: u64) -> Option<LogEntry> {
        S::log_entry(self, index)
    }

    fn log_membership(&self, index: u64) -> Option<Membership> {
        S::log_membership(self, index)
    }

    fn coming_memberships(&self, each: &mut dyn FnMut(Membership)) {
        S::coming_memberships(self).for_each(each);
    }

    fn snapshot_term(&self) -> Option<u64> {
        S::snapshot_term(self)
    }

    fn state_digest(&self) -> Option<u64> {
        S::state_digest(self)
    }

    fn observe_progress(&self, into: &mut Vec<(NodeId, u64, u64)>) {
        for follower in S::observe_progress(self) {
            into.push(follower);
        }
    }

    fn lease_vouchers(&self, now_ns: u64) -> NodeSet {
        S::lease_vouchers(self, now_ns)
    }

    fn decided(&self, from: u64) -> Box<dyn Iterator<Item = u64> + '_> {
        Box::new(S::decided(self, from))
    }

    fn status(&self) -> Option<String> {
        S::status(self)
    }
}

/// The disk of a node. Most functions are those of [`Disk`].
pub(crate) trait AnyDisk {
    fn state(&self) -> DiskState;
    fn entry(&self, index: u64) -> Option<LogEntry>;
    /// The last index up to which the disk has `log`, given that it has it up to `held`. A snapshot counts as its
    /// entries.
    fn holds(&self, log: &[LogEntry], held: u64) -> u64;
    fn has_cached_writes(&self) -> bool;
    fn lose_cached_writes(&mut self);
    fn lose_entries_after(&mut self, kept: u64) -> bool;
    fn damage_record(&mut self, choice: &mut Choice) -> bool;
    fn erase(&mut self);
}

/// What is durable of a Raft, apart from its log entries.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DiskState {
    /// `None` for a disk that shows no state of a Raft.
    pub(crate) term_and_vote: Option<TermAndVote>,
    pub(crate) last_index: u64,
    pub(crate) snapshot_index: u64,
}

impl<D: Disk> AnyDisk for D {
    fn state(&self) -> DiskState {
        DiskState {
            term_and_vote: self.term_and_vote(),
            last_index: self.last_index(),
            snapshot_index: self.snapshot_index(),
        }
    }

    fn entry(&self, index: u64) -> Option<LogEntry> {
        self.log_entry(index)
    }

    fn holds(&self, log: &[LogEntry], held: u64) -> u64 {
        let mut held = self.snapshot_index().min(log.len() as u64).max(held);
        while log.get(held as usize).is_some_and(|entry| self.log_entry(held + 1) == Some(*entry)) {
            held += 1;
        }
        held
    }

    fn has_cached_writes(&self) -> bool {
        self.has_cached()
    }

    fn lose_cached_writes(&mut self) {
        self.lose_cache();
    }

    fn lose_entries_after(&mut self, kept: u64) -> bool {
        self.lose_log_after(kept)
    }

    fn damage_record(&mut self, choice: &mut Choice) -> bool {
        self.rot(choice)
    }

    fn erase(&mut self) {
        *self = Self::default();
    }
}
