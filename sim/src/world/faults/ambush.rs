//! Faults with a [`Trigger`]: they wait for a moment of the run, such as the start of a write, and strike when it
//! comes.

use crate::base::{HostSet, NodeId};
use crate::plan::{Aim, Entry, Moment, Trigger};
use crate::subject::{AnyAdapter, Handle, Role};
use crate::trace::{Source, What};
use crate::world::{Event, Observer, Simulator};

/// All faults that wait for their moment.
#[derive(Clone, Debug, Default)]
pub(crate) struct Ambushes {
    waiting: Vec<WaitingFault>,
    /// The [bits](Moment::bit) of all moments that a fault waits for. Mostly 0: then the simulator looks for no moment.
    awaited: u32,
    /// Those of the bits that would release held messages.
    releasing: u32,
    /// The write that starts now is [compound](crate::Disk::is_compound).
    is_compound: bool,
    /// Something waits for the start of any write.
    awaits_any_write: bool,
    /// The faults that [take turns](Trigger::longest_wait_ns), have not struck, and whose time has come. It is
    /// the turn of the first.
    in_line: Vec<(usize, Trigger)>,
}

/// A fault that waits for its moment.
#[derive(Clone, Copy, Debug)]
struct WaitingFault {
    /// The number of its entry in the plan.
    number: usize,
    trigger: Trigger,
    /// How often the moment must still come before the fault strikes.
    remaining: u32,
    /// Of all writes, only compound ones count.
    needs_compound: bool,
}

impl Ambushes {
    /// Lets the fault with this number wait for its trigger.
    fn add(&mut self, number: usize, trigger: Trigger) {
        let needs_compound = trigger.needs_compound_write && trigger.moment == Moment::WriteStarts;
        self.waiting.push(WaitingFault { number, trigger, remaining: trigger.nth, needs_compound });
        self.update_awaited();
    }

    /// Removes all faults. They never strike.
    pub(crate) fn clear(&mut self) {
        *self = Self::default();
    }

    /// True if a fault waits for a moment that shows in the role or the commit index of a node.
    pub(crate) fn watch_leaders(&self) -> bool {
        self.awaited & (Moment::LeaderElected.bit() | Moment::LeaderCommits.bit()) != 0
    }

    /// True if a fault waits for [`Moment::Disturbed`].
    pub(crate) fn watch_candidates(&self) -> bool {
        self.awaited & Moment::Disturbed.bit() != 0
    }

    /// Counts that `moment` has come. Removes and returns the faults that strike because of that.
    fn take_triggered(&mut self, moment: Moment) -> Vec<WaitingFault> {
        let mut triggered = Vec::new();
        self.waiting.retain_mut(|fault| {
            if fault.trigger.moment != moment || fault.needs_compound && !self.is_compound {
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

    fn update_awaited(&mut self) {
        self.awaited = self.waiting.iter().fold(self.releasing, |bits, fault| bits | fault.trigger.moment.bit());
        let is_met = |fault: &WaitingFault| fault.trigger.moment == Moment::WriteStarts && !fault.needs_compound;
        self.awaits_any_write = self.releasing & Moment::WriteStarts.bit() != 0 || self.waiting.iter().any(is_met);
    }
}

impl<O: Observer> Simulator<O> {
    /// The time of the fault with this `number` has come.
    pub(super) fn await_moment(&mut self, number: usize, trigger: Trigger) {
        self.ambushes.in_line.extend(trigger.longest_wait_ns.map(|_| (number, trigger)));
        if trigger.longest_wait_ns.is_none() || self.ambushes.in_line.len() == 1 {
            self.begin_wait_for_moment(number, trigger);
        }
    }

    fn begin_wait_for_moment(&mut self, number: usize, trigger: Trigger) {
        let waits = || What::FaultWaits { number, says: trigger.in_words(self.cluster.subject.message_kinds) };
        self.trace.note(self.cluster.now_ns, None, Source::Plan, waits);
        self.ambushes.add(number, trigger);
        if let Some(ns) = trigger.longest_wait_ns {
            self.queue.push(self.cluster.now_ns.saturating_add(ns), Event::FaultStopsWaiting { fault: number });
        }
    }

    /// Called when the fault with this `number` has struck.
    pub(super) fn pass_turn(&mut self, number: usize) {
        if self.ambushes.in_line.first().is_some_and(|(first, _)| *first == number) {
            self.ambushes.in_line.remove(0);
            self.ambushes
                .in_line
                .first()
                .copied()
                .inspect(|(next, trigger)| self.begin_wait_for_moment(*next, *trigger));
        }
    }

    /// Lets the fault with this `number` strike, if it still waits.
    #[cold]
    pub(crate) fn end_wait_for_moment(&mut self, number: usize) {
        let Some(place) = self.ambushes.waiting.iter().position(|fault| fault.number == number) else { return };
        let WaitingFault { trigger, .. } = self.ambushes.waiting.remove(place);
        self.ambushes.update_awaited();
        let stated = self.latest_stated_leadership().map(|(leader, _)| leader);
        let leader = stated.or_else(|| self.latest_leader()).unwrap_or(NodeId(0));
        self.fire(number, trigger, leader, leader);
    }

    /// Lets the faults strike that wait for `moment`, which has come at `node`. `peer` is the other node that the
    /// moment is about, such as the receiver of a message. Where there is none, it is `node` too.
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
    }

    /// Releases the messages that wait for this moment. Aims each fault that it triggers, and schedules when it strikes.
    #[cold]
    fn trigger_faults(&mut self, moment: Moment, node: NodeId, peer: NodeId) {
        if self.ambushes.releasing & moment.bit() != 0 {
            self.release_from_holds(moment, node, peer);
        }
        for WaitingFault { number, trigger, .. } in self.ambushes.take_triggered(moment) {
            self.fire(number, trigger, node, peer);
        }
    }

    fn fire(&mut self, number: usize, trigger: Trigger, node: NodeId, peer: NodeId) {
        let (all, only) = (HostSet::all(self.cluster.plan.nodes), HostSet::only);
        let leader = self.stated_leader().or_else(|| self.latest_leader()).unwrap_or(node);
        let targets = match trigger.aim {
            Aim::Named => None,
            Aim::There => Some(only(node)),
            Aim::Peer => Some(only(peer)),
            Aim::Leader => Some(only(leader)),
            Aim::Followers => Some(all.without(leader)),
        };
        if let Some(targets) = targets.filter(|targets| !targets.is_empty())
            && let Entry::OnMoment(_, fault) = &mut self.entries[number]
        {
            fault.aim_at(targets, all, &trigger);
        }
        self.trace.leads_to(Source::Fault(number));
        self.queue.push(self.cluster.now_ns.saturating_add(trigger.after_ns), Event::FaultStrikes { fault: number });
        if trigger.longest_wait_ns.is_some()
            && let [_, (next, along @ Trigger { longest_wait_ns: Some(0), .. }), ..] = self.ambushes.in_line[..]
        {
            self.ambushes.in_line.remove(1);
            self.fire(next, along, node, peer);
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
