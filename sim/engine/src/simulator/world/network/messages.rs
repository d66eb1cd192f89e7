//! Messages: how they are sent, delivered and lost.

use crate::base::NodeId;
use crate::model::plan::{FaultClass, Moment};
use crate::simulator::subject::adapter::Stance;
use crate::simulator::subject::{AnyAdapter, Handle, SubjectInfo};
use crate::simulator::trace::{Message, Sent, Source, What};
use crate::simulator::world::{Arrivals, Checked, Envelope, Event, HeldMessage, Letter, Observer, Passage, Simulator};

/// The network stops duplicating messages while more events than this wait in the queue. If a protocol answers each
/// message with another one, copies would multiply, and the checker `runaway` would blame the protocol.
const CROWDED: usize = 500;

impl Simulator {
    /// Sends a message in the current step: decides how many copies arrive and when, and schedules them.
    #[inline(always)]
    pub(crate) fn route(
        &mut self,
        adapter: &mut dyn AnyAdapter,
        from: NodeId,
        to: NodeId,
        kind: u8,
        message: Handle,
        stance: Stance,
    ) {
        if self.is_plain
            && self.traffic.is_none()
            && self.ambushes.is_idle()
            && let Some(Arrivals { first_ns, .. }) = self.links.route_plainly(from, to, kind, &mut self.counts)
        {
            self.hash_send(to, kind, u8::from(first_ns.is_some()));
            match first_ns {
                Some(first_ns) => self.post_inlined::<true>(first_ns, from, to, kind, message, stance),
                None => adapter.drop_message(message),
            }
        } else {
            self.route_with_faults(adapter, from, to, kind, message, stance);
        }
    }

    /// Adds a send to the trace hash. So the hash exposes an order of sends that does not depend on the seed alone.
    #[inline(always)]
    fn hash_send(&mut self, to: NodeId, kind: u8, copies: u8) {
        // The 10 in the high bits marks a send. The receiver, the kind and the number of copies have a byte each.
        self.trace.fold(10 << 32 | u64::from(to.0) << 16 | u64::from(kind) << 8 | u64::from(copies));
    }

    /// Like [`route`](Self::route), for all links and all runs.
    #[inline(never)]
    fn route_with_faults(
        &mut self,
        adapter: &mut dyn AnyAdapter,
        from: NodeId,
        to: NodeId,
        kind: u8,
        message: Handle,
        stance: Stance,
    ) {
        if self.cluster.is_searched {
            return self.post(0, from, to, kind, message, stance);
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
            if self.script.is_some() {
                arrivals = super::links::Links::within_settings(from, to, arrivals);
            }
        }
        if let Some(traffic) = &mut self.traffic {
            arrivals = traffic.carry(self.cluster.now_ns, from, to, adapter.message_bytes(&message), arrivals);
        }
        let copies = u8::from(arrivals.first_ns.is_some()) + u8::from(arrivals.again_ns.is_some());
        self.hash_send(to, kind, copies);
        if self.trace.is_recording() {
            self.note_send(adapter, (from, to, kind), &message, copies);
        }
        if arrivals.again_ns.is_some() || arrivals.stale_ns.is_some() {
            self.post_copies(adapter, arrivals, (from, to, kind), &message, stance);
        }
        match arrivals.first_ns {
            Some(first_ns) => self.post_inlined::<false>(first_ns, from, to, kind, message, stance),
            None => adapter.drop_message(message),
        }
        self.notice(Moment::Sent { kind }, from, to);
        if disturbs {
            self.notice(Moment::Disturbed, from, to);
        }
    }

    /// Adds a sent message to the record of the current event.
    #[cold]
    fn note_send(&mut self, adapter: &dyn AnyAdapter, header: (NodeId, NodeId, u8), message: &Handle, copies: u8) {
        self.trace.note_sent(|| {
            let Message { to, message, says, .. } = describe(adapter, &self.cluster.subject, header, message);
            Sent { to, message, says, copies }
        });
    }

    /// Sends the second copy of a message, and the one that arrives long after the others.
    #[cold]
    fn post_copies(
        &mut self,
        adapter: &mut dyn AnyAdapter,
        Arrivals { again_ns, stale_ns, .. }: Arrivals,
        (from, to, kind): (NodeId, NodeId, u8),
        message: &Handle,
        stance: Stance,
    ) {
        if let Some(again_ns) = again_ns {
            self.post(again_ns, from, to, kind, adapter.copy_message(message), stance);
        }
        if let Some(stale_ns) = stale_ns {
            let letter =
                Letter { message: adapter.copy_message(message), generation: self.hosts[from].generation, stance };
            self.report_copy::<false>(from, to, letter.place());
            self.growth.stale_to_come += 1;
            self.queue.push(self.cluster.now_ns + stale_ns, Event::DeliverStaleCopy { from, to, kind, letter });
        }
    }

    /// Puts one copy of a message on its way, which takes `delay_ns`.
    #[inline(never)]
    fn post(&mut self, delay_ns: u64, from: NodeId, to: NodeId, kind: u8, message: Handle, stance: Stance) {
        self.post_inlined::<false>(delay_ns, from, to, kind, message, stance);
    }

    /// Like [`post`](Self::post), for first copies. `IS_PLAIN` may be true only in a [plain](Self::is_plain) run.
    #[inline(always)]
    fn post_inlined<const IS_PLAIN: bool>(
        &mut self,
        delay_ns: u64,
        from: NodeId,
        to: NodeId,
        kind: u8,
        message: Handle,
        stance: Stance,
    ) {
        self.report_copy::<IS_PLAIN>(from, to, message.place());
        let mut at_ns = self.cluster.now_ns + delay_ns;
        if let Some(connections) = &mut self.connections {
            at_ns = connections.sent(message.place(), from, to, at_ns);
        }
        let generation = self.hosts[from].generation;
        self.queue.push_inlined(at_ns, || Event::Deliver {
            from,
            to,
            kind,
            letter: Letter { message, generation, stance },
        });
    }

    /// Reports that one copy of a message is sent. `place` is that of its [letter](Letter::place).
    #[inline(always)]
    fn report_copy<const IS_PLAIN: bool>(&mut self, from: NodeId, to: NodeId, place: u32) {
        self.observer.sent(&self.cluster, &Envelope { place, from, to }, self.trace.events);
        if !IS_PLAIN {
            self.trace.leads_to(Source::Letter(place));
            if let Some(taped) = &mut self.taped {
                taped.posted(place);
            }
        }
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

    /// Like [`deliver`](Self::deliver), for the event loop. `IS_PLAIN` may be true only in a
    /// [plain](Self::is_plain) run.
    // Whether it gets through is decided on arrival. So a message arrives even if its sender has crashed since, or if
    // there was a partition when it was sent that is over now.
    #[inline(always)]
    pub(crate) fn deliver_inlined<const IS_PLAIN: bool>(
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
            match letter.stance {
                Stance::Leads(term) => self.note_leader(to, term),
                Stance::Follows(term) => self.note_follower(from, to, term),
                Stance::Campaigns => self.note_leadership(from, to, adapter.leadership(&letter.message)),
                Stance::Nothing => {}
            }
        }
        self.observer.delivered(&self.cluster, &Envelope { place: letter.place(), from, to });
        self.deliveries += 1;
        if !IS_PLAIN && let Some(taped) = &mut self.taped {
            taped.delivered(self.cluster.now_ns, to, letter.place());
        }
        if !IS_PLAIN && self.trace.is_recording() {
            self.note_delivery(adapter, from, to, kind, &letter);
        }
        self.step_inlined(adapter, to, IS_PLAIN, |driver, adapter, local_ns| {
            adapter.receive(driver, to, local_ns, from, letter.message);
        })?;
        if self.cluster.view.vote_request.is_some() { self.end_vote_request() } else { Ok(()) }
    }

    /// A message arrives.
    #[inline(never)]
    pub(crate) fn deliver(
        &mut self,
        adapter: &mut dyn AnyAdapter,
        from: NodeId,
        to: NodeId,
        kind: u8,
        letter: Letter,
    ) -> Checked {
        self.deliver_inlined::<false>(adapter, from, to, kind, letter)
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
        let result = self.deliver(adapter, from, to, kind, letter);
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
    #[inline]
    pub(crate) fn drop_message(&mut self, adapter: &mut dyn AnyAdapter, message: HeldMessage, why: &'static str) {
        if self.trace.is_recording() {
            self.note_drop(adapter, &message, why);
        }
        adapter.drop_message(message.letter.message);
    }

    #[cold]
    #[inline(never)]
    fn note_drop(&mut self, adapter: &dyn AnyAdapter, message: &HeldMessage, why: &'static str) {
        let HeldMessage { from, to, kind, ref letter } = *message;
        let drop =
            || What::Drop { message: describe(adapter, &self.cluster.subject, (from, to, kind), &letter.message), why };
        self.trace.note(self.cluster.now_ns, Some(to), letter.source(), drop);
        self.trace.note_details(|details| details.meaning = adapter.meaning_of(&letter.message));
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
