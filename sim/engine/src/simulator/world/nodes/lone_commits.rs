//! Commits that a lone voter makes in memory, before its disk has the entries.
//!
//! The view records them at once, since the voter goes on from there: it applies the entries, compacts them, and
//! changes members. If a crash loses the entries, the commits never happened. A checker verifies that no other node or
//! client has seen them.

use crate::base::{NodeId, NodeSet};
use crate::simulator::subject::{AnyDisk, Role, TermAndVote};
use crate::simulator::texts::Note;
use crate::simulator::world::facts::Change;
use crate::simulator::world::view::LoneCommit;
use crate::simulator::world::{Checked, Observer, Simulator};

impl Simulator {
    /// Called before a new commit index is recorded. Returns true if the node [commits alone](Change::commits_alone).
    #[inline(never)]
    pub(super) fn begin_lone_commit(&mut self, change: &Change) -> bool {
        let &Change { node, before, now, .. } = change;
        let view = &mut self.cluster.view;
        let last = view.committed.last_index();
        if now.role != Role::Leader || now.commit_index <= last {
            return false;
        }
        // The node must be a quorum by itself, in the configuration that it uses now or used before this step.
        let mut used = [now.membership.or(Some(view.everyone)), before.membership].into_iter().flatten();
        let Some(membership) = used.find(|used| used.is_quorum(NodeSet::default().with(node))) else { return false };
        let first = LoneCommit { node, term: change.term(), membership, durable: last, written: last };
        view.committed.lone.get_or_insert(first).node == node
    }

    /// Updates how many of the lone commits of `node` would survive a crash. Called when the node has committed alone,
    /// or its `disk` has changed.
    #[cold]
    pub(super) fn advance_lone_commit(&mut self, node: NodeId, disk: &dyn AnyDisk) -> Checked {
        let committed = &mut self.cluster.view.committed;
        let Some(mut lone) = committed.lone.filter(|lone| lone.node == node) else { return Ok(()) };
        let last = committed.last_index();
        let held = disk.holds(committed.log(), lone.durable);
        let term = committed.at(held).map_or(0, |entry| entry.term);
        // A leader commits the entries of earlier terms only with one of its own (§5.4.2).
        lone.written = if term >= lone.term || held == last { held } else { lone.durable };
        lone.term = lone.term.max(term);
        // The commits count only once the disk also has the vote by which the node leads, or a later term.
        let own_vote = TermAndVote { term: lone.term, voted_for: Some(node) };
        let has_vote = disk.state().term_and_vote.is_some_and(|vote| vote == own_vote || vote.term > lone.term);
        let advances = has_vote && lone.written > lone.durable;
        if advances {
            lone.durable = lone.written;
        }
        committed.lone = (lone.durable < last).then_some(lone);
        if advances { self.observer.lone_commit_written(&self.cluster, &lone, disk) } else { Ok(()) }
    }

    /// Takes back the lone commits of `node` that were not durable. Called when the node has crashed, and its disk has
    /// what the crash has left.
    pub(crate) fn lose_lone_commit(&mut self, node: NodeId) {
        let view = &mut self.cluster.view;
        let Some(lone) = view.committed.lone.take_if(|lone| lone.node == node) else { return };
        // Others can have committed more only if `durability` is switched off.
        let others = NodeId::all(view.servers).filter(|other| *other != node);
        let kept = others.map(|other| view.nodes[other].seen.commit_index).fold(lone.durable, u64::max);
        view.committed.truncate(kept);
        view.configurations.forget_commits_after(kept);
        let seen = &mut view.nodes[node].seen;
        seen.commit_index = seen.commit_index.min(kept);
        seen.applied_index = seen.applied_index.min(kept);
        self.trace.add_note(Note::LosesCommits { node, kept });
        self.observer.lone_commit_lost(kept);
    }
}
