//! A server that answers a read without a log entry has applied everything that was committed when the read arrived. If
//! it answers as the leader, no later term had a leader by then (§8; dissertation §6.4).
//!
//! A leader fulfils both if it confirms its leadership after the read has arrived. The checker compares the answer with
//! the state of the whole cluster, so it notices a wrong answer even if its value is not stale. The
//! [history](crate::History) judges the values.

use super::About;
use crate::base::NodeId;
use crate::findings::Finding;
use crate::subject::{RequestId, Response, Role};
use crate::world::{Answered, Arrival, Checked, Cluster, Observer};

const NAME: &str = "linearizable_reads";

pub(super) const ABOUT: &[About] = &[About {
    name: NAME,
    property: "a read that bypasses the log sees every entry that was committed when it arrived; if a leader serves it, no later term had a leader by then",
}];

/// Remembers the state of the cluster at the time when each read arrived.
#[derive(Clone, PartialEq, Hash, Debug, Default)]
pub struct LinearizableReads {
    /// The reads without an answer, sorted by request. There are few at a time, so a list is faster than a tree.
    open: Vec<(RequestId, OpenRead)>,
}

/// The state of the cluster when a read arrived at a node.
#[derive(Clone, Copy, PartialEq, Hash, Debug, Default)]
struct OpenRead {
    /// The number of committed entries.
    committed: u64,
    /// The latest term that had had a leader.
    led: u64,
}

impl LinearizableReads {
    /// Called when a read arrives at a node. `committed` is the number of committed entries, and `led` the latest term
    /// that has had a leader.
    pub fn arrived(&mut self, id: RequestId, committed: u64, led: u64) {
        let read = OpenRead { committed, led };
        match self.place_of(id) {
            Ok(place) => self.open[place].1 = read,
            Err(place) => self.open.insert(place, (id, read)),
        }
    }

    /// The position of read `id` in the list, or the position at which to insert it.
    fn place_of(&self, id: RequestId) -> Result<usize, usize> {
        self.open.binary_search_by_key(&id, |(id, _)| *id)
    }

    /// Called when `node` answers read `id` without a log entry. Checks that the answer is not stale. The node has
    /// applied the first `applied` entries. `leads` is the term that it leads, and `None` if it does not lead.
    ///
    /// # Errors
    /// If the node has not applied every entry that was committed when the read arrived. Also if it leads a term, and a
    /// later term already had a leader when the read arrived.
    pub(super) fn check_served(&self, node: NodeId, id: RequestId, applied: u64, leads: Option<u64>) -> Checked {
        let Ok(place) = self.place_of(id) else { return Ok(()) };
        let (_, open) = self.open[place];
        if applied < open.committed {
            return Err(Finding::ReadBeforeApplied { node, applied, committed: open.committed }.boxed());
        }
        match leads {
            Some(term) if term < open.led => Err(Finding::ReadByDeposedLeader { node, term, led: open.led }.boxed()),
            _ => Ok(()),
        }
    }

    /// Called when read `id` is answered. It is then forgotten.
    pub fn ended(&mut self, id: RequestId) {
        if let Ok(place) = self.place_of(id) {
            self.open.remove(place);
        }
    }
}

pub(crate) use LinearizableReads as Checker;

impl Observer for LinearizableReads {
    #[inline]
    fn arrived(&mut self, cluster: &Cluster, arrival: &Arrival) {
        if arrival.is_read {
            Self::arrived(self, arrival.id, cluster.view.committed.last_index(), cluster.view.latest_led);
        }
    }

    #[inline]
    fn answered(&mut self, cluster: &Cluster, answered: &Answered<'_>) -> Checked {
        let &Answered { node, id, response, is_read, .. } = answered;
        if let Response::Done { index: None, .. } = response
            && cluster.view.shows_log
        {
            let seen = cluster.seen(node);
            let leads = (seen.role == Role::Leader).then_some(seen.term_and_vote.term);
            self.check_served(node, id, seen.applied_index, leads)?;
        }
        if is_read {
            self.ended(id);
        }
        Ok(())
    }
}
