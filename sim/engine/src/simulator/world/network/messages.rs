//! Messages: how they are sent, delivered and lost.

use crate::base::NodeId;
use crate::model::plan::{FaultClass, Moment};
use crate::simulator::subject::{AnyAdapter, Handle, SubjectInfo};
use crate::simulator::trace::{Message, Sent, What};
use crate::simulator::world::{Arrivals, Checked, Envelope, Event, HeldMessage, Letter, Observer, Passage, Simulator};

/// The network stops duplicating messages while more events than this wait in the queue. If a protocol answers each
/// message with another one, copies would multiply, and the checker `runaway` would blame the protocol.
const CROWDED: usize = 500;

impl Simulator {
    /// Sends a message in the current step: decides how many copies arrive and when, and schedules them.
    #[inline(always)]
    pub(crate) fn route(&mut self, adapter: &mut dyn AnyAdapter, from: NodeId, to: NodeId, kind: u8, message: Handle) {
        if self.cluster.is_searched {
            return self.post_rare(0, from, to, kind, message);
        }
        let disturbs = self.ambushes.watch_candidates() && self.disturbs(adapter, to, &message);
        let mut arrivals = self.links.route(from, to, kind, &mut self.counts);
        if self.script.is_some() {
            arrivals = self.links.follow_settings((from, to, kind), arrivals, &mut self.counts);
        }
        if arrivals.again_ns.is_some() && self.queue.len() > CROWDED + self.growth.stale_to_come {
            arrivals = Arrivals { first_ns: arrivals.first_ns, ..Arrivals::default() };
        }
        if let Some(taped) = &mut self.taped {
            arrivals = taped.sent((from, to, kind), arrivals, self.cluster.plan.network.median_ns());
        }
        if let Some(traffic) = &mut self.traffic {
            arrivals = traffic.carry(self.cluster.now_ns, from, to, adapter.message_bytes(&message), arrivals);
        }
        // The trace hash includes the order of sends, so it exposes an order that does not depend on the seed alone.
        // The 10 in the high bits marks a send. The receiver, the kind and the number of copies have a byte each.
        let copies = u64::from(arrivals.first_ns.is_some()) + u64::from(arrivals.again_ns.is_some());
        self.trace.fold(10 << 32 | u64::from(to.0) << 16 | u64::from(kind) << 8 | copies);
        self.trace.note_sent(|| {
            let Message { to, message, says, .. } =
                describe(adapter, &self.cluster.subject, (from, to, kind), &message);
            Sent { to, message, says, copies: copies as u8 }
        });
        if arrivals.again_ns.is_some() || arrivals.stale_ns.is_some() {
            self.post_copies(adapter, arrivals, from, to, kind, &message);
        }
        match arrivals.first_ns {
            Some(first_ns) => self.post(first_ns, from, to, kind, message),
            None => adapter.drop_message(message),
        }
        self.notice(Moment::Sent { kind }, from, to);
        if disturbs {
            self.notice(Moment::Disturbed, from, to);
        }
    }

    /// Sends the second copy of a message, and the one that arrives long after the others.
    #[cold]
    fn post_copies(
        &mut self,
        adapter: &mut dyn AnyAdapter,
        Arrivals { again_ns, stale_ns, .. }: Arrivals,
        from: NodeId,
        to: NodeId,
        kind: u8,
        message: &Handle,
    ) {
        if let Some(again_ns) = again_ns {
            self.post_rare(again_ns, from, to, kind, adapter.copy_message(message));
        }
        if let Some(stale_ns) = stale_ns {
            let letter = self.seal(from, to, adapter.copy_message(message));
            self.growth.stale_to_come += 1;
            self.queue.push(self.cluster.now_ns + stale_ns, Event::DeliverStaleCopy { from, to, kind, letter });
        }
    }

    /// Puts one copy of a message on its way, which takes `delay_ns`.
    #[inline(always)]
    fn post(&mut self, delay_ns: u64, from: NodeId, to: NodeId, kind: u8, message: Handle) {
        let letter = self.seal(from, to, message);
        let mut at_ns = self.cluster.now_ns + delay_ns;
        if let Some(connections) = &mut self.connections {
            at_ns = connections.sent(letter.place(), from, to, at_ns);
        }
        self.queue.push_inlined(at_ns, Event::Deliver { from, to, kind, letter });
    }

    /// Like [`post`](Self::post), but not inlined: for second copies, and for exhaustive searches.
    #[cold]
    #[inline(never)]
    fn post_rare(&mut self, delay_ns: u64, from: NodeId, to: NodeId, kind: u8, message: Handle) {
        self.post(delay_ns, from, to, kind, message);
    }

    /// Makes the letter for one copy of a message, and reports that it is sent.
    #[inline(always)]
    fn seal(&mut self, from: NodeId, to: NodeId, message: Handle) -> Letter {
        let letter = Letter { message, generation: self.hosts[from].generation };
        self.observer.sent(&self.cluster, &Envelope { place: letter.place(), from, to }, self.trace.events);
        self.trace.leads_to(letter.source());
        if let Some(taped) = &mut self.taped {
            taped.posted(letter.place());
        }
        letter
    }

    /// Makes another copy of a message that is under way, and reports it as sent. `link` has the sender first.
    #[cold]
    pub(crate) fn copy_letter(&mut self, adapter: &mut dyn AnyAdapter, link: (NodeId, NodeId), of: &Letter) -> Letter {
        let letter = Letter { message: adapter.copy_message(&of.message), ..*of };
        let envelope = Envelope { place: letter.place(), from: link.0, to: link.1 };
        self.observer.sent(&self.cluster, &envelope, self.trace.events);
        self.trace.leads_to(letter.source());
        if let Some(taped) = &mut self.taped {
            taped.copied(of.place(), letter.place());
        }
        letter
    }

    /// A message arrives.
    // Whether it gets through is decided on arrival. So a message arrives even if its sender has crashed since, or if
    // there was a partition when it was sent that is over now.
    #[inline(always)]
    pub(crate) fn deliver(
        &mut self,
        adapter: &mut dyn AnyAdapter,
        from: NodeId,
        to: NodeId,
        kind: u8,
        letter: Letter,
    ) -> Checked {
        if self.links.passage(from, to) != Passage::Open {
            self.stop_message(adapter, from, to, kind, letter);
            return Ok(());
        }
        if let Some(why) = self.is_lost(from, to, &letter) {
            self.hold_or_drop(adapter, HeldMessage { from, to, kind, letter }, why);
            return Ok(());
        }
        if self.cluster.open_step(to).is_none() {
            self.note_leadership(from, to, adapter.leadership(&letter.message));
        }
        self.observer.delivered(&self.cluster, &Envelope { place: letter.place(), from, to });
        self.deliveries += 1;
        if let Some(taped) = &mut self.taped {
            taped.delivered(self.cluster.now_ns, to, letter.place());
        }
        if self.trace.is_recording() {
            self.note_delivery(adapter, from, to, kind, &letter);
        }
        self.step_inlined(adapter, to, |driver, adapter, local_ns| {
            adapter.receive(driver, to, local_ns, from, letter.message);
        })?;
        if self.cluster.view.vote_request.is_some() { self.end_vote_request() } else { Ok(()) }
    }

    /// Like [`deliver`](Self::deliver), but not inlined.
    #[inline(never)]
    pub(crate) fn deliver_rare(
        &mut self,
        adapter: &mut dyn AnyAdapter,
        from: NodeId,
        to: NodeId,
        kind: u8,
        letter: Letter,
    ) -> Checked {
        self.deliver(adapter, from, to, kind, letter)
    }

    /// Called when a message arrives on an open link. Returns why it is lost anyway, or `None` if the node receives it.
    #[inline(always)]
    fn is_lost(&mut self, from: NodeId, to: NodeId, letter: &Letter) -> Option<&'static str> {
        if !self.cluster.running.contains(to) {
            return Some("down");
        }
        if letter.generation != self.hosts[from].generation && self.are_faults_over && self.exposes_raft() {
            return Some("from before the end of the faults");
        }
        let connections = self.connections.as_mut()?;
        (!connections.arrives(letter.place(), from, to)).then_some("its connection has broken")
    }

    /// A stale copy of a message arrives, long after the first one.
    #[cold]
    pub(crate) fn deliver_stale_copy(
        &mut self,
        adapter: &mut dyn AnyAdapter,
        from: NodeId,
        to: NodeId,
        kind: u8,
        letter: Letter,
    ) -> Checked {
        self.growth.stale_to_come -= 1;
        // Stale copies are a fault. Once the faults are over, they are dropped.
        if self.are_faults_over {
            adapter.drop_message(letter.message);
            return Ok(());
        }
        let before = self.deliveries;
        let result = self.deliver_rare(adapter, from, to, kind, letter);
        self.counts[FaultClass::StaleReplay] += self.deliveries - before;
        result
    }

    /// Adds the delivery of a message to the record of the current event.
    #[cold]
    fn note_delivery(&mut self, adapter: &dyn AnyAdapter, from: NodeId, to: NodeId, kind: u8, letter: &Letter) {
        let delivery = || What::Delivery(describe(adapter, &self.cluster.subject, (from, to, kind), &letter.message));
        self.trace.note(self.cluster.now_ns, Some(to), letter.source(), delivery);
        self.trace.note_details(|details| details.meaning = adapter.meaning_of(&letter.message));
    }

    /// Drops a message, and notes `why` in the trace.
    #[cold]
    pub(crate) fn drop_message(
        &mut self,
        adapter: &mut dyn AnyAdapter,
        HeldMessage { from, to, kind, letter }: HeldMessage,
        why: &'static str,
    ) {
        let drop =
            || What::Drop { message: describe(adapter, &self.cluster.subject, (from, to, kind), &letter.message), why };
        self.trace.note(self.cluster.now_ns, Some(to), letter.source(), drop);
        self.trace.note_details(|details| details.meaning = adapter.meaning_of(&letter.message));
        adapter.drop_message(letter.message);
    }
}

/// A message as timelines show it.
pub(crate) fn describe(
    adapter: &dyn AnyAdapter,
    subject: &SubjectInfo,
    (from, to, kind): (NodeId, NodeId, u8),
    message: &Handle,
) -> Message {
    Message { from, to, message: subject.message_name(kind), says: adapter.describe_message(message) }
}
