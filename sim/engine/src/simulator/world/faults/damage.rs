//! Faults of disks: slow ones, and those that lose or damage what was durable.
//!
//! A node whose disk is destroyed never returns. That happens only if the cluster survives it
//! ([`can_lose`](Simulator::can_lose)).

use crate::base::{Choice, HostSet, NodeId, NodeSet};
use crate::model::plan::{FaultClass, Operation};
use crate::simulator::subject::{AnyAdapter, DiskState};
use crate::simulator::texts::Note;
use crate::simulator::world::{Checked, Event, FOR_GOOD, Observer, Simulator};

impl Simulator {
    // ---- Slow disks ----

    /// Adds up to `extra_ns` to each write of `nodes` that starts in the next `for_ns`.
    pub(crate) fn slow_disks(&mut self, nodes: HostSet, extra_ns: u64, for_ns: u64) {
        for node in self.cluster.members(nodes) {
            self.hosts[node].slow = Some((extra_ns, self.cluster.now_ns.saturating_add(for_ns)));
        }
        self.slowed_by_ns = self.slowed_by_ns.max(extra_ns);
    }

    /// Lets no write of `nodes` complete in the next `for_ns`.
    pub(crate) fn stall_disks(&mut self, nodes: HostSet, for_ns: u64) {
        for node in self.cluster.members(nodes) {
            let host = &mut self.hosts[node];
            host.stalled_until_ns = host.stalled_until_ns.max(self.cluster.now_ns.saturating_add(for_ns));
        }
    }

    // ---- Disks that are destroyed, and the nodes that replace them ----

    /// Destroys the disk of `node`, and takes the node down. Returns false if that is not possible now: the node is
    /// down, no other node could replace it, or the cluster would not survive it.
    pub(crate) fn wipe(&mut self, adapter: &mut dyn AnyAdapter, node: NodeId) -> Checked<bool> {
        if self.hosts[node].downed_by.is_some() || self.find_spare_node().is_none() || !self.can_lose(adapter, node) {
            return Ok(false);
        }
        self.counts[FaultClass::Wipe] += 1;
        self.crash(adapter, node, FOR_GOOD)?;
        self.lose_for_good(adapter, node)?;
        Ok(true)
    }

    /// A running node that is not a member of any current configuration. It can replace another one.
    fn find_spare_node(&self) -> Option<NodeId> {
        let all = NodeSet::all(self.cluster.view.servers);
        let memberships = self.cluster.view.current_memberships(all);
        self.cluster
            .members(all.difference(self.damage_budget.gone()))
            .filter(|node| self.hosts[*node].downed_by.is_none())
            .find(|node| !memberships.iter().any(|membership| membership.members().contains(*node)))
    }

    /// An operator asks the leader to replace `gone` by a spare node. Called again every `ask_every_ns`, until `gone`
    /// is no member any more. `fault` is the number of the fault that destroyed its disk.
    pub(crate) fn replace(
        &mut self,
        adapter: &mut dyn AnyAdapter,
        gone: NodeId,
        fault: usize,
        ask_every_ns: u64,
    ) -> Checked {
        let leader = self.current_leader();
        let membership = leader.and_then(|leader| self.cluster.seen(leader).membership);
        if membership.is_some_and(|membership| !membership.is_joint() && !membership.members().contains(gone)) {
            return Ok(());
        }
        self.queue.push(self.cluster.now_ns.saturating_add(ask_every_ns), Event::FaultEnds { fault });
        let (Some(leader), Some(membership)) = (leader, membership) else { return Ok(()) };
        let without_gone = |nodes: NodeSet| nodes.difference(self.damage_budget.gone());
        let remaining = without_gone(membership.voters);
        let voters = self.find_spare_node().map_or(remaining, |spare| remaining.with(spare));
        let learners = without_gone(membership.learners).difference(voters);
        if voters.is_empty() {
            return Ok(());
        }
        let operation = Operation::ChangeMembership { voters, learners };
        self.trace.add_note(Note::AsksForRemoval { leader, operation, gone });
        if let Some(taped) = &mut self.taped {
            taped.operation(self.cluster.now_ns, leader, operation);
        }
        self.step_with_operation(adapter, leader, operation)
    }

    // ---- Disks that lose or damage a part of what was durable ----

    /// Crashes `node`, and removes the end of its durable log. Does nothing if the node is down or writing, or if the
    /// other nodes need its log: a quorum of them must have everything that is committed.
    pub(crate) fn lose_log(&mut self, adapter: &mut dyn AnyAdapter, node: NodeId, fault: usize) -> Checked {
        let host = &self.hosts[node];
        let is_busy = host.downed_by.is_some() || !host.writes.is_empty();
        if is_busy || !self.cluster.can_do_without(adapter, self.damage_budget.gone(), node) {
            return Ok(());
        }
        self.crash(adapter, node, fault)?;
        let DiskState { snapshot_index, last_index, .. } = adapter.disk(node).state();
        let mut kept = self.hosts[node].crash_choice.stream().within((snapshot_index, last_index));
        if let Some(taped) = &mut self.taped {
            kept = taped.left(node, kept, last_index).max(snapshot_index);
        }
        if adapter.disk_mut(node).lose_entries_after(kept) {
            self.counts[FaultClass::LostLog] += 1;
            self.trace.add_note(Note::KeepsLog { node, kept });
            self.observe_lost_log(adapter, node, kept)?;
        }
        Ok(())
    }

    /// Crashes `node`, and damages a record on its disk. Returns false if the node is down, or if the cluster would not
    /// survive its loss.
    pub(crate) fn rot(&mut self, adapter: &mut dyn AnyAdapter, node: NodeId, fault: usize) -> Checked<bool> {
        if self.hosts[node].downed_by.is_some() || !self.can_lose(adapter, node) {
            return Ok(false);
        }
        self.crash(adapter, node, fault)?;
        // If the disk has lied, the crash may have destroyed it (`reveal_lie`). Then nothing is left to damage.
        if self.hosts[node].downed_by == Some(fault)
            && self.draw_damage(node, |choice| adapter.disk_mut(node).damage_record(choice))
        {
            self.hosts[node].is_rotten = true;
            self.counts[FaultClass::BitRot] += 1;
        }
        Ok(true)
    }

    /// Calls `draw` with the random numbers that decide how the disk of `node` is damaged, or with those that a tape
    /// names.
    pub(crate) fn draw_damage<T>(&mut self, node: NodeId, draw: impl FnOnce(&mut Choice) -> T) -> T {
        let mut choice = self.hosts[node].crash_choice.stream().clone();
        if let Some(taped) = &mut self.taped {
            choice = taped.damage(node, &choice);
        }
        let drawn = draw(&mut choice);
        *self.hosts[node].crash_choice.stream() = choice;
        drawn
    }

    // ---- Disks that lie ----

    /// From now on the disk of `node` may report writes as durable that are not. Returns false if the node is down, or
    /// its disk lies already.
    pub(crate) fn begin_lie(&mut self, adapter: &dyn AnyAdapter, node: NodeId) -> bool {
        let host = &mut self.hosts[node];
        if host.downed_by.is_some() || host.disk_before_lie.is_some() {
            return false;
        }
        host.disk_before_lie = Some(adapter.disk(node).state());
        true
    }

    /// Crashes `node`, whose disk has lied long enough. Does nothing if an earlier crash has revealed the lie.
    pub(crate) fn end_lie(&mut self, adapter: &mut dyn AnyAdapter, node: NodeId) -> Checked {
        if self.hosts[node].disk_before_lie.is_some() { self.crash(adapter, node, FOR_GOOD) } else { Ok(()) }
    }

    /// Called when `node` has crashed. If its disk has lied about a term, a vote or log entries, the disk is destroyed,
    /// provided that the cluster survives that. If not, the disk turns out to have written everything.
    pub(crate) fn reveal_lie(&mut self, adapter: &mut dyn AnyAdapter, node: NodeId) -> Checked {
        let Some(before) = self.hosts[node].disk_before_lie.take() else { return Ok(()) };
        let now = adapter.disk(node).state();
        let has_lied = before.last_index != now.last_index || before.term_and_vote != now.term_and_vote;
        if has_lied && self.can_lose(adapter, node) {
            self.counts[FaultClass::LyingSync] += 1;
            self.trace.add_note(Note::DiskLied(node));
            self.hosts[node].downed_by = Some(FOR_GOOD);
            return self.lose_for_good(adapter, node);
        }
        // `end_lie` has taken the node down, so no other fault would restart it.
        if self.hosts[node].downed_by == Some(FOR_GOOD) && !self.are_faults_over {
            return self.restart(adapter, node, FOR_GOOD);
        }
        Ok(())
    }

    // ---- What the cluster can lose ----

    /// The nodes with a damaged record on their disks. They may never start again.
    pub(crate) fn rotten(&self) -> NodeSet {
        let nodes = self.cluster.members(NodeSet::all(self.cluster.plan.nodes));
        nodes.filter(|node| self.hosts[*node].is_rotten).fold(NodeSet::default(), NodeSet::with)
    }

    /// True if the cluster survives the permanent loss of `node`: the other nodes are a quorum of every configuration
    /// that counts, and a quorum of them has all committed entries.
    fn can_lose(&self, adapter: &dyn AnyAdapter, node: NodeId) -> bool {
        let all = NodeSet::all(self.cluster.plan.nodes);
        let damaged = self.rotten().with(node);
        // Another disk that lies may be lost as well.
        let lies = |other: NodeId| self.hosts[other].disk_before_lie.is_some();
        let is_another_lying = self.cluster.members(all).any(|other| other != node && lies(other));
        !is_another_lying
            && self.damage_budget.spares(damaged, all, &self.memberships_to_satisfy(adapter, all))
            && self.cluster.can_do_without(adapter, damaged.union(self.damage_budget.gone()), node)
    }

    /// Destroys the disk of `node`, which is down and never starts again.
    pub(crate) fn lose_for_good(&mut self, adapter: &mut dyn AnyAdapter, node: NodeId) -> Checked {
        self.damage_budget.lose(NodeSet::default().with(node));
        let host = &mut self.hosts[node];
        host.downed_by = Some(FOR_GOOD);
        host.disk_before_lie = None;
        host.is_rotten = false;
        adapter.disk_mut(node).erase();
        self.observer.disk_lost(&self.cluster, node, adapter.disk(node))
    }

    // ---- The end of the faults ----

    /// Called when the faults end. Nodes with a damaged record on their disks never start again. Disks that lie turn
    /// out to have written everything.
    pub(crate) fn settle_damage(&mut self, adapter: &mut dyn AnyAdapter) -> Checked {
        for node in NodeId::all(self.cluster.plan.nodes) {
            if self.hosts[node].is_rotten {
                self.lose_for_good(adapter, node)?;
            }
            self.hosts[node].disk_before_lie = None;
        }
        Ok(())
    }

    /// Lets the disk and the clock of `node` work normally from now on.
    pub(crate) fn repair(&mut self, adapter: &dyn AnyAdapter, node: NodeId) {
        self.set_failing(node, None);
        self.forgive_sync_error(node);
        let host = &mut self.hosts[node];
        host.slow = None;
        let now_ns = self.cluster.now_ns;
        let stalled_until_ns = std::mem::take(&mut host.stalled_until_ns);
        if stalled_until_ns > now_ns {
            // Cancel the scheduled completions of the stalled writes, and complete them all now.
            host.write_generation += 1;
            host.writes_end_ns = now_ns;
            host.writes_due_ns.iter_mut().for_each(|due_ns| *due_ns = now_ns);
            for _ in 0..host.writes.len() {
                self.queue.push(now_ns, host.written(node));
            }
        }
        self.restart_clock(adapter, node);
    }
}
