//! Leader Completeness (Figure 3): if an entry is committed in a given term, then it is present in the logs of
//! the leaders of all higher-numbered terms.
//!
//! Only the last committed entry is compared. By Log Matching, a log that has this entry has all entries before it too.

use std::collections::BTreeMap;

use litemap::LiteMap;

use super::{Definition, Part};
use crate::base::NodeId;
use crate::model::findings::Finding;
use crate::simulator::subject::LogEntry;
use crate::simulator::world::facts::Change;
use crate::simulator::world::view::LogLinks;
use crate::simulator::world::{Checked, Cluster, Observer, SnapshotChange};

const NAME: &str = "leader_completeness";

pub(super) const DEFINITIONS: &[Definition] =
    &[Definition::new(NAME, "a leader's log contains every entry that was committed in earlier terms")
        .source("Raft paper, section 5.4.3 and figure 3")
        .needs(&[Part::State])
        .needs_all_entries()];

/// Remembers what was committed in each term, and where the log of each leader ended at its election.
#[derive(Clone, PartialEq, Hash, Debug, Default)]
pub(super) struct LeaderCompleteness {
    /// By term: the last index that was committed in this term or in an earlier one.
    committed: BTreeMap<u64, u64>,
    /// By term: its leader, and the index and the term of the last entry in the leader's log at its election.
    leaders: LiteMap<u64, (NodeId, (u64, u64))>,
    /// The latest term that has a leader.
    latest_leader: u64,
}

impl LeaderCompleteness {
    /// Called when `node` is elected in `term`. Checks that its log, `log`, has all entries that were committed in
    /// earlier terms. `committed` is the committed log.
    ///
    /// # Errors
    /// If the log lacks an entry that was committed in an earlier term.
    pub(super) fn check_elected(
        &mut self,
        node: NodeId,
        term: u64,
        log: &[LogEntry],
        committed: &[LogEntry],
    ) -> Checked {
        let last_term = log.last().map_or(0, |entry| entry.term);
        let end = (log.len() as u64, last_term);
        self.leaders.insert(term, (node, end));
        self.latest_leader = self.latest_leader.max(term);
        // The last commit of the earlier terms.
        let Some((&earlier, &index)) = self.committed.range(..term).next_back() else { return Ok(()) };
        let offset = (index - 1) as usize;
        if log.get(offset) == committed.get(offset) {
            return Ok(());
        }
        Err(Finding::ElectedWithoutEntry { node, term, index, earlier }.boxed())
    }

    /// Called when a node in `term` commits `entry` at `index`. Checks that the leaders of later terms have it. `logs`
    /// are all entries that logs have had.
    ///
    /// # Errors
    /// If a leader of a later term lacks the entry. That leader was elected before anyone knew that the entry is
    /// committed.
    pub(super) fn check_committed(&mut self, term: u64, index: u64, entry: LogEntry, logs: &LogLinks) -> Checked {
        // The usual case: the entry is committed in the latest term, and no later term has a leader.
        if let Some(mut latest) = self.committed.last_entry()
            && *latest.key() == term
            && self.latest_leader <= term
        {
            let known = latest.get_mut();
            *known = index.max(*known);
            return Ok(());
        }
        // The entry counts as committed in this term and in all later ones.
        let before = self.committed.range(..=term).next_back().map_or(0, |(_, index)| *index);
        self.committed.insert(term, index.max(before));
        for known in self.committed.range_mut(term..).map(|(_, known)| known) {
            *known = (*known).max(index);
        }
        // Each leader of a later term must have had the entry at its election. `leaders` is sorted by term.
        let (Ok(first) | Err(first)) = self.leaders.find_index(&(term + 1));
        let later_leaders = (first..).map_while(|position| self.leaders.get_indexed(position));
        for (&later, &(node, end)) in later_leaders {
            if !logs.holds(end, (index, entry.term)) {
                return Err(Finding::CommittedWithoutLeader { index, term, node, later }.boxed());
            }
        }
        Ok(())
    }
}

pub(super) use LeaderCompleteness as Checker;

impl Observer for LeaderCompleteness {
    fn lone_commit_lost(&mut self, last: u64) {
        for index in self.committed.values_mut() {
            *index = last.min(*index);
        }
        if last == 0 {
            self.committed.clear();
        }
    }

    fn snapshot_changed(&mut self, _: &Cluster, change: &Change, snapshot: &SnapshotChange) -> Checked {
        if snapshot.is_first {
            // The cluster starts from this snapshot, so its entries count as committed before the first term.
            self.committed.insert(0, change.now.snapshot_index);
        }
        Ok(())
    }

    #[inline]
    fn log_recorded(&mut self, cluster: &Cluster, change: &Change) -> Checked {
        if !change.is_elected {
            return Ok(());
        }
        let log = &cluster.view.nodes[change.node].log;
        self.check_elected(change.node, change.term(), log, cluster.view.committed.log())
    }

    #[inline]
    fn committed(&mut self, cluster: &Cluster, change: &Change, index: u64, entry: LogEntry) -> Checked {
        self.check_committed(change.term(), index, entry, &cluster.view.links)
    }
}
