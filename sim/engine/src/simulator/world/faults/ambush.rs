//! Faults with a [`Trigger`]: they wait for a moment of the run, such as the start of a write, and are injected when it
//! comes.

use crate::base::{HostSet, NodeId};
use crate::model::plan::{Aim, Entry, Moment, Trigger};
use crate::simulator::subject::{AnyAdapter, Handle, Role};
use crate::simulator::texts::Caption;
use crate::simulator::trace::{Source, What};
use crate::simulator::world::{Event, Simulator};

/// All faults that wait for their moment.
#[derive(Clone, Debug, Default)]
pub(crate) struct Ambushes {
    waiting: Vec<WaitingFault>,
    /// The moments that a fault or a held message waits for, as a set with one [bit](Moment::bit) for each. It is
    /// usually 0, and the simulator then skips all checks for moments.
    awaited: u32,
    /// The subset of `awaited` that held messages wait for.
    releasing: u32,
    /// True if the write that starts now is [compound](crate::Disk::is_compound).
    is_compound: bool,
    /// True if a fault or a held message waits for the start of any write, compound or not.
    awaits_any_write: bool,
    /// The [kinds of write](crate::model::plan::WriteKind::bit) that a fault waits for.
    awaited_writes: u16,
    /// The queue of the faults that [take turns](Trigger::longest_wait_ns), are due, and have not been injected. Only
    /// the first one waits for its moment.
    in_line: Vec<(usize, Trigger)>,
}

/// A fault that waits for its moment.
#[derive(Clone, Copy, Debug)]
struct WaitingFault {
    /// The number of its entry in the plan.
    number: usize,
    trigger: Trigger,
    /// How often the moment must still come before the fault is triggered.
    remaining: u32,
    /// True if only compound writes count as its moment.
    needs_compound: bool,
}

impl Ambushes {
    /// Lets the fault with this number wait for its trigger.
    fn add(&mut self, number: usize, trigger: Trigger) {
        let needs_compound = trigger.needs_compound_write && trigger.moment == Moment::WriteStarts;
        self.waiting.push(WaitingFault { number, trigger, remaining: trigger.nth, needs_compound });
        self.update_awaited();
    }

    /// Removes all faults. They are never injected.
    pub(crate) fn clear(&mut self) {
        *self = Self::default();
    }

    /// True if no fault waits for a moment.
    #[inline]
    pub(crate) fn is_idle(&self) -> bool {
        self.awaited == 0
    }

    /// True if a fault waits for a moment that shows in the role or the commit index of a node.
    pub(crate) fn watch_leaders(&self) -> bool {
        self.awaited & (Moment::LeaderElected.bit() | Moment::LeaderCommits.bit()) != 0
    }

    /// True if a fault waits for [`Moment::Disturbed`].
    pub(crate) fn watch_candidates(&self) -> bool {
        self.awaited & Moment::Disturbed.bit() != 0
    }

    /// True if a fault waits for [`Moment::DiskLooksWrong`].
    #[inline]
    pub(crate) fn watch_disks(&self) -> bool {
        self.awaited & Moment::DiskLooksWrong.bit() != 0
    }

    /// Counts that `moment` has come. Removes and returns the faults that this triggers.
    fn take_triggered(&mut self, moment: Moment) -> Vec<WaitingFault> {
        let mut triggered = Vec::new();
        self.waiting.retain_mut(|fault| {
            let is_wrong_write = fault.needs_compound && !self.is_compound;
            if fault.trigger.moment != moment || is_wrong_write {
                return true;
            }
            fault.remaining -= 1;
            if fault.remaining == 0 {
                triggered.push(*fault);
            }
            fault.remaining > 0
        });
        if !triggered.is_empty() {
            self.update_awaited();
        }
        triggered
    }

    /// Sets the moments that held messages wait for.
    pub(crate) fn set_releasing(&mut self, moments: impl Iterator<Item = Moment>) {
        self.releasing = moments.fold(0, |bits, moment| bits | moment.bit());
        self.update_awaited();
    }

    /// Recomputes what is awaited. Called whenever `waiting` or `releasing` has changed.
    fn update_awaited(&mut self) {
        // The union of the moments of held messages and those of all waiting faults.
        self.awaited = self.waiting.iter().fold(self.releasing, |bits, fault| bits | fault.trigger.moment.bit());
        let accepts_any_write =
            |fault: &WaitingFault| fault.trigger.moment == Moment::WriteStarts && !fault.needs_compound;
        let write_releases_messages = self.releasing & Moment::WriteStarts.bit() != 0;
        self.awaits_any_write = write_releases_messages || self.waiting.iter().any(accepts_any_write);
        self.awaited_writes = self.waiting.iter().fold(0, |bits, fault| match fault.trigger.moment {
            Moment::Writes { kind } => bits | kind.bit(),
            _ => bits,
        });
    }
}

impl Simulator {
    /// Called when the fault with this `number` is due. It begins to wait for its moment, unless it must first wait for
    /// its turn.
    pub(super) fn await_moment(&mut self, number: usize, trigger: Trigger) {
        debug_assert!(!self.are_faults_over, "no fault begins to wait in the recovery phase");
        let takes_turns = trigger.longest_wait_ns.is_some();
        if takes_turns {
            self.ambushes.in_line.push((number, trigger));
        }
        if !takes_turns || self.ambushes.in_line.len() == 1 {
            self.begin_wait_for_moment(number, trigger);
        }
    }

    fn begin_wait_for_moment(&mut self, number: usize, trigger: Trigger) {
        let message_kinds = self.cluster.subject.message_kinds;
        let waits =
            || What::FaultWaits { number, says: Caption::AwaitsMoment { trigger: &trigger, message_kinds }.text() };
        self.trace.note(self.cluster.now_ns, None, Source::Plan, waits);
        self.ambushes.add(number, trigger);
        if let Some(ns) = trigger.longest_wait_ns {
            self.queue.push(self.cluster.now_ns.saturating_add(ns), Event::FaultStopsWaiting { fault: number });
        }
    }

    /// Called when the fault with this `number` has been injected. If it was the first in line, the next one begins to
    /// wait for its moment.
    pub(super) fn pass_turn(&mut self, number: usize) {
        if self.ambushes.in_line.first().is_some_and(|(first, _)| *first == number) {
            self.ambushes.in_line.remove(0);
            if let Some(&(next, trigger)) = self.ambushes.in_line.first() {
                self.begin_wait_for_moment(next, trigger);
            }
        }
    }

    /// Called when the wait of the fault with this `number` times out. If the fault still waits, it is triggered as if
    /// its moment had come at the leader.
    #[cold]
    pub(crate) fn end_wait_for_moment(&mut self, number: usize) {
        let Some(index) = self.ambushes.waiting.iter().position(|fault| fault.number == number) else { return };
        let WaitingFault { trigger, .. } = self.ambushes.waiting.remove(index);
        self.ambushes.update_awaited();
        let stated = self.latest_stated_leadership().map(|(leader, _)| leader);
        let leader = stated.or_else(|| self.latest_leader()).unwrap_or(NodeId(0));
        self.fire(number, trigger, leader, leader);
    }

    /// Triggers the faults that wait for `moment`, which has come at `node`. `peer` is the other node that the
    /// moment is about, such as the receiver of a message. If there is none, it is `node` too.
    #[inline]
    pub(crate) fn notice(&mut self, moment: Moment, node: NodeId, peer: NodeId) {
        if self.ambushes.awaited != 0 && self.ambushes.awaited & moment.bit() != 0 {
            self.trigger_faults(moment, node, peer);
        }
    }

    /// Like [`notice`](Self::notice), for the start of `write`.
    #[inline]
    pub(crate) fn notice_write(&mut self, adapter: &dyn AnyAdapter, node: NodeId, write: &Handle) {
        if self.ambushes.awaited & Moment::WriteStarts.bit() != 0 {
            self.ambushes.is_compound = adapter.is_compound(write);
            if self.ambushes.is_compound || self.ambushes.awaits_any_write {
                self.trigger_faults(Moment::WriteStarts, node, node);
            }
        }
        if self.ambushes.awaited_writes != 0 {
            for &kind in self.cluster.subject.write_kinds {
                if self.ambushes.awaited_writes & kind.bit() != 0 && adapter.is_of_kind(node, write, kind) {
                    self.trigger_faults(Moment::Writes { kind }, node, node);
                }
            }
        }
    }

    /// Releases the messages that wait for this moment. Fires each fault that it triggers.
    #[cold]
    fn trigger_faults(&mut self, moment: Moment, node: NodeId, peer: NodeId) {
        if self.ambushes.releasing & moment.bit() != 0 {
            self.release_from_holds(moment, node, peer);
        }
        for WaitingFault { number, trigger, .. } in self.ambushes.take_triggered(moment) {
            self.fire(number, trigger, node, peer);
        }
    }

    /// Chooses the hosts of a triggered fault, and schedules its injection. `node` and `peer` are those of
    /// [`notice`](Self::notice).
    fn fire(&mut self, number: usize, trigger: Trigger, node: NodeId, peer: NodeId) {
        let all = HostSet::all(self.cluster.plan.nodes);
        let leader = self.stated_leader().or_else(|| self.latest_leader()).unwrap_or(node);
        let targets = match trigger.aim {
            Aim::Named => None,
            Aim::There => Some(HostSet::only(node)),
            Aim::Peer => Some(HostSet::only(peer)),
            Aim::Leader => Some(HostSet::only(leader)),
            Aim::Followers => Some(all.without(leader)),
        };
        if let Some(targets) = targets.filter(|targets| !targets.is_empty())
            && let Entry::OnMoment(_, fault) = &mut self.entries[number]
        {
            fault.aim_at(targets, all, &trigger);
        }
        self.trace.leads_to(Source::Fault(number));
        self.queue.push(self.cluster.now_ns.saturating_add(trigger.after_ns), Event::FaultStrikes { fault: number });
        // If the next fault in line has a longest wait of 0, it fires at the same moment.
        if trigger.longest_wait_ns.is_some()
            && let [_, (next, next_trigger @ Trigger { longest_wait_ns: Some(0), .. }), ..] = self.ambushes.in_line[..]
        {
            self.ambushes.in_line.remove(1);
            self.fire(next, next_trigger, node, peer);
        }
    }

    /// The node that leads the latest term, among the nodes that are not down. It may be paused, or be the node of the
    /// current step. [`current_leader`](Self::current_leader) returns neither.
    fn latest_leader(&self) -> Option<NodeId> {
        NodeId::all(self.cluster.plan.nodes)
            .filter(|node| self.hosts[*node].downed_by.is_none())
            .filter(|node| self.cluster.seen(*node).role == Role::Leader)
            .max_by_key(|node| self.cluster.seen(*node).term_and_vote.term)
    }
}
