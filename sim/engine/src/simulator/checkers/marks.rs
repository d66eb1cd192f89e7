//! Counts how often a run reaches each coverage goal of Raft ([`Mark`]): rare states in which bugs are often found. It
//! never returns a finding.

use super::Definition;
use crate::base::{Membership, NodeId};
use crate::simulator::subject::{LogEntry, Role};
use crate::simulator::trace::{Mark, MarkCounts};
use crate::simulator::world::facts::Change;
use crate::simulator::world::{Appended, Checked, Cluster, LogChange, Observer, SnapshotChange};

pub(super) const DEFINITIONS: &[Definition] = &[];

/// How often each state was reached.
#[derive(Clone, PartialEq, Hash, Debug, Default)]
pub(super) struct Checker {
    pub(super) counts: MarkCounts,
    /// True if the current step commits an entry of an earlier term.
    commits_older: bool,
}

impl Observer for Checker {
    fn role_changed(&mut self, cluster: &Cluster, change: &Change) -> Checked {
        let Change { before, now, .. } = change;
        let is_deposed = before.role == Role::Leader && change.is_new_term();
        if is_deposed && before.last_index > cluster.view.committed.last_index() {
            self.counts[Mark::DeposedWithTail] += 1;
        }
        // A new leader may end the membership change in the step that elects it. So the configuration before that step
        // counts.
        if change.is_elected && before.membership.or(now.membership).is_some_and(Membership::is_joint) {
            self.counts[Mark::ElectedWhileJoint] += 1;
        }
        Ok(())
    }

    fn snapshot_changed(&mut self, cluster: &Cluster, change: &Change, snapshot: &SnapshotChange) -> Checked {
        let Change { node, before, now, .. } = change;
        // Count only a snapshot from a leader, not the one that the node has found on its disk.
        if !snapshot.is_installed || now.snapshot_index <= cluster.view.nodes[*node].found_snapshot {
            return Ok(());
        }
        if [before, now].iter().any(|seen| seen.membership.is_some_and(Membership::is_joint)) {
            self.counts[Mark::InstalledWhileJoint] += 1;
        }
        let committed = cluster.view.committed.last_index();
        let has_uncommitted_change = |node| cluster.view.configurations.open(node, committed).is_some();
        if NodeId::all(cluster.plan.nodes).any(has_uncommitted_change) {
            self.counts[Mark::InstalledDuringChange] += 1;
        }
        Ok(())
    }

    #[inline]
    fn log_changed(&mut self, cluster: &Cluster, change: &Change, log: &LogChange) -> Checked {
        let Change { before, now, .. } = change;
        let is_superseded = now.role == Role::Leader && change.term() < cluster.view.latest_led;
        if is_superseded && now.last_index > before.last_index {
            self.counts[Mark::SupersededAppends] += 1;
        }
        if log.is_truncated {
            self.counts[Mark::TailTruncated] += 1;
        }
        Ok(())
    }

    #[inline]
    fn appended(&mut self, cluster: &Cluster, change: &Change, appended: &Appended) -> Checked {
        // A leader appends the end of a joint configuration that the leader of another term has begun.
        if appended.known.is_none()
            && let Some(membership) = appended.membership
            && change.now.role == Role::Leader
            && change.term() == appended.entry.term
            && !membership.is_joint()
            && let Some(index) = cluster.view.configurations.joint_at(change.node)
            && let Some(entered_by) = cluster.view.nodes[change.node].log.get(index as usize - 1)
            && entered_by.term != change.term()
        {
            self.counts[Mark::JointTakenOver] += 1;
        }
        Ok(())
    }

    #[inline]
    fn committed(&mut self, _: &Cluster, change: &Change, _: u64, entry: LogEntry) -> Checked {
        self.commits_older |= entry.term < change.term();
        Ok(())
    }

    #[inline]
    fn stepped(&mut self, cluster: &Cluster, change: &Change) -> Checked {
        if !change.commits_first {
            return Ok(());
        }
        if std::mem::take(&mut self.commits_older) {
            self.counts[Mark::OlderEntriesCommitted] += 1;
        }
        let Change { node, before, now, .. } = change;
        // Has a leader committed its own removal? It may step down in the same step, so its role before counts.
        let leads = before.role == Role::Leader && !change.is_new_term();
        let leaves = |membership: Membership| !membership.voters.contains(*node) && !membership.is_joint();
        let is_left_out = now.membership.is_some_and(leaves);
        if leads
            && is_left_out
            && cluster.view.configurations.open(*node, cluster.view.committed.last_index()).is_none()
        {
            self.counts[Mark::LeaderLeaves] += 1;
        }
        Ok(())
    }
}
