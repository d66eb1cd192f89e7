//! One put takes effect once. The clients of `sim::raft` never repeat a request, and no two puts have the same value.
//! So a second entry is a copy that the servers or the network have made, for example of a relayed put. It can undo a
//! later put (§8).
//!
//! A state machine may skip the copy. Its values show whether it has, but only if another put has replaced the value in
//! between. Other copies give a warning, and the test is inconclusive unless some run shows that a copy is skipped.

use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};

use super::Definition;
use crate::base::NodeId;
use crate::histories::linearizability::Verb;
use crate::model::findings::Finding;
use crate::simulator::subject::{AnyNode, LogEntry};
use crate::simulator::world::facts::Change;
use crate::simulator::world::{Checked, Cluster, Observer, Question};

/// The rule belongs to `exactly_once`.
pub(super) const DEFINITIONS: &[Definition] = &[];

/// The checker.
#[derive(Clone, PartialEq, Debug, Default)]
pub(super) struct Checker {
    /// The puts that clients have sent, by value. The value of a put is also the digest of its log entry.
    puts: BTreeMap<u64, Put>,
    /// The copies that would undo a later put, each kept until the states before and after it are known.
    copies: Vec<RepeatedPut>,
    /// The highest index that a node has applied, and the digest of its state there.
    latest: (u64, Option<u64>),
    /// The number of copies that a state machine was seen to skip.
    pub(super) skipped: u64,
}

/// A put that a client has sent.
#[derive(Clone, Copy, PartialEq, Debug)]
struct Put {
    key: u64,
    /// The first index at which it is committed.
    index: Option<u64>,
}

/// A copy of a put in the committed log.
#[derive(Clone, Copy, PartialEq, Debug)]
struct RepeatedPut {
    value: u64,
    /// The index of the original.
    first: u64,
    /// The index of the copy.
    index: u64,
    /// The digest of the state before the copy, once a node has shown it.
    state_before: Option<u64>,
    /// The digest of the state after the copy, once a node has shown it.
    state_after: Option<u64>,
}

/// `explore` compares states by this hash. The hash is empty, since that of the committed log covers the same facts.
impl Hash for Checker {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl Checker {
    /// Called when the put of `value` is committed at `index`. Checks that it is not committed at an earlier index too.
    #[inline(never)]
    fn check_committed_once(&mut self, cluster: &Cluster, index: u64, value: u64) -> Checked {
        let value_at = |index| cluster.view.committed.at(index).map(|entry| entry.digest);
        let Some(put) = self.puts.get_mut(&value) else { return Ok(()) };
        // Check that the earlier entry still exists: a crash may have undone a commit in the memory of a lone voter.
        let Some(first) = put.index.filter(|first| *first < index && value_at(*first) == Some(value)) else {
            put.index = Some(index);
            return Ok(());
        };
        let key = put.key;
        let put_at = |index| self.puts.get(&value_at(index)?).filter(|put| put.key == key);
        // Has another put replaced the value since? A copy does not count, since it may have been skipped too.
        let is_replaced = (first + 1..index).any(|at| put_at(at).is_some_and(|put| put.index == Some(at)));
        if is_replaced {
            let (applied, digest) = self.latest;
            let state_before = if applied + 1 == index { digest } else { None };
            self.copies.push(RepeatedPut { value, first, index, state_before, state_after: None });
        }
        Err(Finding::PutCommittedTwice { value, first, index }.boxed())
    }

    /// Called when a node has the state `digest` after the entry at `applied`. Checks that no copy has changed the
    /// state.
    #[inline(never)]
    fn compare_states(&mut self, applied: u64, digest: Option<u64>) -> Checked {
        for copy in &mut self.copies {
            debug_assert!(copy.first < copy.index, "a copy follows its original");
            if applied == copy.index - 1 {
                copy.state_before = copy.state_before.or(digest);
            } else if applied == copy.index {
                copy.state_after = copy.state_after.or(digest);
            }
        }
        let complete = self.copies.extract_if(.., |copy| copy.state_before.is_some() && copy.state_after.is_some());
        for RepeatedPut { value, first, index, state_before, state_after } in complete {
            if state_before != state_after {
                return Err(Finding::PutAppliedTwice { value, first, index }.boxed());
            }
            self.skipped += 1;
        }
        Ok(())
    }
}

impl Observer for Checker {
    fn asked(&mut self, cluster: &Cluster, question: &Question) {
        if cluster.subject.options.has_plain_puts
            && let Some(access) = question.access
            && matches!(access.verb, Verb::Put(_))
        {
            self.puts.entry(question.digest).or_insert(Put { key: access.key, index: None });
        }
    }

    #[inline]
    fn committed(&mut self, cluster: &Cluster, _: &Change, index: u64, entry: LogEntry) -> Checked {
        let is_put = cluster.subject.options.has_plain_puts && entry.digest != LogEntry::NO_COMMAND;
        if is_put { self.check_committed_once(cluster, index, entry.digest) } else { Ok(()) }
    }

    fn lone_commit_lost(&mut self, last: u64) {
        self.copies.retain(|copy| copy.index <= last);
        self.latest = (0, None);
    }

    #[inline(always)]
    fn applied(&mut self, cluster: &Cluster, _: NodeId, index: u64, subject: &dyn AnyNode) -> Checked {
        let (highest_applied, _) = self.latest;
        if !cluster.subject.options.has_plain_puts || (index <= highest_applied && self.copies.is_empty()) {
            return Ok(());
        }
        let digest = subject.state_digest();
        self.latest = self.latest.max((index, digest));
        if self.copies.is_empty() { Ok(()) } else { self.compare_states(index, digest) }
    }
}
