//! One put takes effect once. The clients of `sim::raft` never repeat a request, and no two puts have the same value.
//! So a second entry is a copy that the servers or the network have made, for example of a relayed put. It can undo a
//! later put (§8).
//!
//! A state machine may skip the copy. Its values show whether it has, but only if another put has replaced the value in
//! between. Other copies are advice, and the test is inconclusive unless some run shows a skipped one.

use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};

use super::About;
use crate::base::NodeId;
use crate::findings::Finding;
use crate::linearizability::Verb;
use crate::subject::{AnyNode, LogEntry};
use crate::world::facts::Change;
use crate::world::{Checked, Cluster, Observer, Question};

/// The rule belongs to `exactly_once`.
pub(super) const ABOUT: &[About] = &[];

#[derive(Clone, PartialEq, Debug, Default)]
pub(super) struct Checker {
    /// By value.
    puts: BTreeMap<u64, Put>,
    /// The copies that would undo a later put, until the states before and after one are known.
    copies: Vec<RepeatedPut>,
    /// The digest of the state at the highest index that a node has applied.
    latest: (u64, Option<u64>),
    pub(super) skipped: u64,
}

#[derive(Clone, Copy, PartialEq, Debug)]
struct Put {
    key: u64,
    /// The first index at which it is committed.
    index: Option<u64>,
}

#[derive(Clone, Copy, PartialEq, Debug)]
struct RepeatedPut {
    value: u64,
    first: u64,
    index: u64,
    /// The digests of the states before and after its entry.
    states: [Option<u64>; 2],
}

/// The hash ignores everything, since the committed log has the same.
impl Hash for Checker {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl Checker {
    #[inline(never)]
    fn check(&mut self, cluster: &Cluster, index: u64, value: u64) -> Checked {
        let value_at = |index| cluster.view.committed.at(index).map(|entry| entry.digest);
        let Some(put) = self.puts.get_mut(&value) else { return Ok(()) };
        // A crash may have taken back what a lone voter had committed in its memory.
        let Some(first) = put.index.filter(|first| *first < index && value_at(*first) == Some(value)) else {
            put.index = Some(index);
            return Ok(());
        };
        let key = put.key;
        let put_at = |index| self.puts.get(&value_at(index)?).filter(|put| put.key == key);
        // A copy of another put may have been skipped too, so it replaces nothing.
        let is_replaced = (first + 1..index).any(|at| put_at(at).is_some_and(|put| put.index == Some(at)));
        if is_replaced {
            let before = self.latest.1.filter(|_| self.latest.0 + 1 == index);
            self.copies.push(RepeatedPut { value, first, index, states: [before, None] });
        }
        Err(Finding::PutCommittedTwice { value, first, index }.boxed())
    }

    /// A node has the state `digest` after the entry at `applied`.
    #[cold]
    fn compare_states(&mut self, applied: u64, digest: Option<u64>) -> Checked {
        for copy in self.copies.iter_mut().filter(|copy| (copy.index - 1..=copy.index).contains(&applied)) {
            let state = &mut copy.states[usize::from(applied == copy.index)];
            *state = state.or(digest);
        }
        for RepeatedPut { value, first, index, states } in
            self.copies.extract_if(.., |copy| !copy.states.contains(&None))
        {
            if states[0] != states[1] {
                return Err(Finding::PutAppliedTwice { value, first, index }.boxed());
            }
            self.skipped += 1;
        }
        Ok(())
    }
}

impl Observer for Checker {
    fn asked(&mut self, cluster: &Cluster, question: &Question) {
        let is_checked = cluster.subject.options.has_plain_puts;
        if let Some(access) = question.access.filter(|access| is_checked && matches!(access.verb, Verb::Put(_))) {
            self.puts.entry(question.digest).or_insert(Put { key: access.key, index: None });
        }
    }

    #[inline]
    fn committed(&mut self, cluster: &Cluster, _: &Change, index: u64, entry: LogEntry) -> Checked {
        let is_put = cluster.subject.options.has_plain_puts && entry.digest != LogEntry::NO_COMMAND;
        if is_put { self.check(cluster, index, entry.digest) } else { Ok(()) }
    }

    fn lone_commit_lost(&mut self, last: u64) {
        self.copies.retain(|copy| copy.index <= last);
        self.latest = (0, None);
    }

    #[inline]
    fn applied(&mut self, cluster: &Cluster, _: NodeId, index: u64, subject: &dyn AnyNode) -> Checked {
        if !cluster.subject.options.has_plain_puts || index <= self.latest.0 && self.copies.is_empty() {
            return Ok(());
        }
        let digest = subject.state_digest();
        self.latest = self.latest.max((index, digest));
        if self.copies.is_empty() { Ok(()) } else { self.compare_states(index, digest) }
    }
}
