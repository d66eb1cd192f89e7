//! One node and one disk of any subject, as the simulator and the checkers read them.

use crate::base::{Choice, MAX_NODES, Membership, NodeId, NodeSet, PerNode};
use crate::simulator::subject::{Disk, LogEntry, Observation, Subject, TermAndVote};

/// A running node. Most functions are those of [`Subject`].
pub trait AnyNode {
    fn observe(&mut self) -> Option<Observation>;
    fn deadline_ns(&self) -> Option<u64>;
    fn shows_state(&self) -> bool;
    fn log_entry(&self, index: u64) -> Option<LogEntry>;
    /// The first index after `after` at which the node does not show the entry of `log`.
    fn differs_from(&self, log: &[LogEntry], after: u64) -> Option<u64>;
    fn log_membership(&self, index: u64) -> Option<Membership>;
    fn coming_memberships(&self, each: &mut dyn FnMut(Membership));
    fn snapshot_term(&self) -> Option<u64>;
    fn state_digest(&self) -> Option<u64>;
    /// The followers whose progress the node shows. Sets `changed` to those whose progress is not the `known` one.
    fn observe_progress(&self, known: &PerNode<(u64, u64)>, changed: &mut NewProgress) -> NodeSet;
    fn lease_vouchers(&self, now_ns: u64) -> NodeSet;
    fn decided(&self, from: u64) -> Box<dyn Iterator<Item = u64> + '_>;
    fn sizes(&self) -> Vec<(&'static str, u64)>;
    fn names_sizes(&self) -> bool;
    fn status(&self) -> Option<String>;
    fn waiting_tasks(&self) -> Vec<String>;
    fn busy_tasks(&self, now_ns: u64) -> Option<(u64, u32, Vec<String>)>;
}

/// The followers whose progress a step of their leader has changed, each with its match index and next index.
#[derive(Clone, Debug)]
pub struct NewProgress {
    followers: [(NodeId, u64, u64); MAX_NODES + 1],
    len: usize,
}

impl NewProgress {
    #[inline]
    pub(crate) fn followers(&self) -> &[(NodeId, u64, u64)] {
        &self.followers[..self.len]
    }
}

impl Default for NewProgress {
    fn default() -> Self {
        Self { followers: [(NodeId(0), 0, 0); _], len: 0 }
    }
}

/// What a node shows after a step.
#[derive(Default)]
pub struct Shown {
    /// Not read in the middle of a step, where a subject need not know it.
    pub(crate) deadline_ns: Option<u64>,
    /// False if the node [shows nothing now](Subject::shows_state).
    pub(crate) is_visible: bool,
    /// `None` unless it shows the state of a Raft.
    pub(crate) now: Option<Observation>,
    /// True if that state is another than before.
    is_changed: bool,
}

impl Shown {
    /// Reads what `subject` shows now, except its deadline. `seen` is what it has shown before.
    #[inline(always)]
    pub(super) fn read<S: Subject>(&mut self, subject: &mut S, seen: &Observation) {
        self.is_visible = S::shows_state(subject);
        if self.is_visible && !S::OPTIONS.shows_decided {
            self.now = S::observe(subject);
            self.is_changed = match &self.now {
                Some(now) => now != seen,
                None => false,
            };
        }
    }

    /// The state of the Raft, if it is another than before.
    #[inline]
    pub(crate) fn changed(&self) -> Option<&Observation> {
        self.now.as_ref().filter(|_| self.is_changed)
    }
}

impl<S: Subject> AnyNode for S {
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

    fn differs_from(&self, log: &[LogEntry], after: u64) -> Option<u64> {
        let mut index = after;
        for entry in log.get(after as usize..)? {
            index += 1;
            if S::log_entry(self, index) != Some(*entry) {
                return Some(index);
            }
        }
        None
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

    fn observe_progress(&self, known: &PerNode<(u64, u64)>, changed: &mut NewProgress) -> NodeSet {
        let mut followers = NodeSet::default();
        let mut len = 0;
        for (follower, match_index, next_index) in S::observe_progress(self) {
            followers = followers.with(follower);
            let (known_match, known_next) = known[follower];
            if known_match != match_index || known_next != next_index || next_index == 0 {
                let place = changed.followers.get_mut(len).expect("`observe_progress` must name each follower once");
                *place = (follower, match_index, next_index);
                len += 1;
            }
        }
        changed.len = len;
        followers
    }

    fn lease_vouchers(&self, now_ns: u64) -> NodeSet {
        S::lease_vouchers(self, now_ns)
    }

    fn decided(&self, from: u64) -> Box<dyn Iterator<Item = u64> + '_> {
        Box::new(S::decided(self, from))
    }

    fn sizes(&self) -> Vec<(&'static str, u64)> {
        S::sizes(self)
    }

    fn names_sizes(&self) -> bool {
        S::names_sizes(self)
    }

    fn status(&self) -> Option<String> {
        S::status(self)
    }

    fn waiting_tasks(&self) -> Vec<String> {
        S::waiting_tasks(self)
    }

    fn busy_tasks(&self, now_ns: u64) -> Option<(u64, u32, Vec<String>)> {
        S::busy_tasks(self, now_ns)
    }
}

/// The disk of a node. Most functions are those of [`Disk`].
pub trait AnyDisk {
    fn state(&self) -> DiskState;
    fn entry(&self, index: u64) -> Option<LogEntry>;
    /// The last index up to which the disk has `log`, given that it has it up to `held`. A snapshot counts as its
    /// entries.
    fn holds(&self, log: &[LogEntry], held: u64) -> u64;
    fn named_sizes(&self) -> Vec<(&'static str, u64)>;
    fn has_cached_writes(&self) -> bool;
    /// `seed` is for a disk with files.
    fn lose_cached_writes(&mut self, seed: Option<u64>);
    fn lose_entries_after(&mut self, kept: u64) -> bool;
    fn damage_record(&mut self, choice: &mut Choice) -> bool;
    fn erase(&mut self);
}

/// What is durable of a Raft, apart from its log entries.
#[derive(Clone, Copy, Debug)]
pub struct DiskState {
    /// `None` for a disk that shows no state of a Raft.
    pub(crate) term_and_vote: Option<TermAndVote>,
    pub(crate) last_index: u64,
    pub(crate) snapshot_index: u64,
}

/// A disk after a change.
pub struct DiskChange<'a> {
    pub(crate) disk: &'a dyn AnyDisk,
    pub(crate) state: DiskState,
    /// The first index of its log that has changed.
    pub(crate) log_from: Option<u64>,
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

    #[inline]
    fn holds(&self, log: &[LogEntry], held: u64) -> u64 {
        let mut held = self.snapshot_index().min(log.len() as u64).max(held);
        while log.get(held as usize).is_some_and(|entry| self.log_entry(held + 1) == Some(*entry)) {
            held += 1;
        }
        held
    }

    fn named_sizes(&self) -> Vec<(&'static str, u64)> {
        self.sizes()
    }

    fn has_cached_writes(&self) -> bool {
        self.has_cached()
    }

    fn lose_cached_writes(&mut self, seed: Option<u64>) {
        match seed {
            Some(seed) => self.lose_power(seed),
            None => self.lose_cache(),
        }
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
