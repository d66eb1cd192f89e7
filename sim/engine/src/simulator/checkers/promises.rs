//! A server promises nothing that a crash could make it forget: it votes and acknowledges entries only after both are
//! durable (Figure 2: "updated on stable storage before responding to RPCs").
//!
//! A candidate may ask for votes while it writes its term, or while it writes its last entry, but not both. After a
//! crash it could campaign in the same term with a shorter log, and count the votes that the longer one has won.

use super::{Definition, Part};
use crate::base::NodeId;
use crate::model::findings::Finding;
use crate::simulator::subject::{
    AnyAdapter, AnyDisk, AnyNode, Candidacy, Claim, DiskState, LogEntry, Promise, TermAndVote,
};
use crate::simulator::world::{Checked, Cluster, Observer};

const NAME: &str = "promises";

pub(super) const DEFINITIONS: &[Definition] = &[Definition::new(
    NAME,
    "a server persists a vote or log entry before it sends the vote or acknowledges the entry, and a \
               candidate persists its term or its last entry before it asks for votes",
)
.source("Raft paper, figure 2: persistent state")
.needs(&[Part::Claims])
.uses(&[Part::Disks])
.needs_all_entries()];

/// Checks that a crash cannot take back what `node` has promised in a message. `disk` is its disk when it sent the
/// message. For an acknowledgement, `entry` is the entry that the node's log has in memory at the acknowledged index,
/// and `term_now` is the node's term in memory. `latest_led` is the latest term that is known to have had a leader.
///
/// # Errors
/// If the disk does not hold what the node has promised.
#[inline(always)]
pub(super) fn check_promise(
    node: NodeId,
    promise: Promise,
    entry: Option<LogEntry>,
    (term_now, latest_led): (u64, u64),
    disk: &dyn AnyDisk,
) -> Checked {
    let DiskState { term_and_vote, last_index, snapshot_index } = disk.state();
    let Some(durable) = term_and_vote else { return Ok(()) };
    match promise {
        Promise::Vote { term, candidate } => {
            if durable == (TermAndVote { term, voted_for: Some(candidate) }) || durable.term > term {
                return Ok(());
            }
            Err(Finding::VoteNotDurable { node, candidate, term }.boxed())
        }
        Promise::Log { term, index } => {
            // A later leader may have replaced or removed this entry in memory. Its own entry there can be of a later
            // or of an earlier term. Memory then no longer tells which entry was acknowledged, so any entry on the disk
            // is accepted. The message is only late, as if the network had delayed it.
            let is_superseded = match entry {
                Some(entry) => entry.term > term || (entry.term < term && term_now.min(latest_led) > term),
                None => term_now > term,
            };
            let is_acknowledged = |held: LogEntry| is_superseded || Some(held) == entry;
            // By Log Matching, the entry at `index` implies all entries before it. So does a snapshot.
            let is_held = index <= snapshot_index || disk.entry(index).is_some_and(is_acknowledged);
            // Once the disk is in a later term too, it may have followed that leader and lack the entry. That does no
            // harm: if the entry were committed, that leader would have it.
            let follows_later_leader = durable.term > term && is_superseded;
            if (durable.term >= term && is_held) || follows_later_leader {
                return Ok(());
            }
            let held = if index > snapshot_index && entry.is_some() { disk.entry(index) } else { None };
            let disk = match held.filter(|held| !is_acknowledged(*held)) {
                Some(held) => {
                    Finding::DiskHasOtherEntry { durable: durable.term, last: last_index, index, held: held.term }
                }
                None => Finding::DiskIsBehind { durable: durable.term, last: last_index },
            };
            Err(Finding::AcknowledgedNotDurable { node, index, term, disk: disk.boxed() }.boxed())
        }
    }
}

/// The checker. It remembers nothing.
#[derive(Clone, PartialEq, Hash, Debug, Default)]
pub(super) struct Checker;

impl Observer for Checker {
    #[inline(always)]
    fn acknowledged(
        &mut self,
        cluster: &Cluster,
        node: NodeId,
        term: u64,
        index: u64,
        subject: &dyn AnyNode,
        disk: &dyn AnyDisk,
    ) -> Checked {
        // If a snapshot has replaced the entry in memory, the disk may still hold it. It is the committed one.
        let entry = match index {
            0 => None,
            _ => subject.log_entry(index).or_else(|| cluster.view.committed.at(index)),
        };
        let promise = Promise::Log { term, index };
        // The view does not have the result of this step yet. If the step has written a later term, the disk shows it.
        let view = &cluster.view.nodes[node];
        let term_now = view.seen.term_and_vote.term.max(view.durable.term);
        check_promise(node, promise, entry, (term_now, cluster.view.latest_led), disk)
    }

    fn asks_for_votes(&mut self, node: NodeId, candidacy: Candidacy, disk: &dyn AnyDisk) -> Checked {
        let Candidacy { term, last: (last_term, last) } = candidacy;
        let state = disk.state();
        let is_held = last <= state.snapshot_index || disk.entry(last).is_some_and(|entry| entry.term >= last_term);
        match state.term_and_vote {
            Some(durable) if durable.term < term && !is_held => {
                Err(Finding::CandidacyNotDurable { node, term, last, last_term }.boxed())
            }
            _ => Ok(()),
        }
    }

    fn claimed(&mut self, cluster: &Cluster, node: NodeId, claim: Claim, adapter: &dyn AnyAdapter) -> Checked {
        let Claim::Promises(promise) = claim else { return Ok(()) };
        let term_now = cluster.seen(node).term_and_vote.term;
        check_promise(node, promise, None, (term_now, cluster.view.latest_led), adapter.disk(node))
    }
}
