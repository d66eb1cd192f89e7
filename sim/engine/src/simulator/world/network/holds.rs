//! [Holds](crate::faults::Effect::Hold): messages that would be lost are kept, and arrive after a certain moment.

use crate::base::NodeId;
use crate::model::plan::{FaultClass, Moment};
use crate::simulator::subject::AnyAdapter;
use crate::simulator::world::{Event, HeldMessage, Passage, Simulator};

/// A hold that is in force.
#[derive(Clone, Debug)]
pub(crate) struct Hold {
    /// The number of the fault in the plan.
    fault: usize,
    /// The kind of message that it keeps.
    kind: u8,
    /// The largest number of messages that it keeps for each link.
    room: u16,
    /// The moment that releases the messages. They arrive `after_ns` later.
    until: Moment,
    after_ns: u64,
    messages: Vec<HeldMessage>,
}

impl Hold {
    pub(crate) fn new(fault: usize, kind: u8, room: u16, until: Moment, after_ns: u64) -> Self {
        Self { fault, kind, room, until, after_ns, messages: Vec::new() }
    }

    /// True if `message` is of this hold's kind, and the hold has room for another message of its link.
    fn takes(&self, message: &HeldMessage) -> bool {
        let on_its_link = self.messages.iter().filter(|held| (held.from, held.to) == (message.from, message.to));
        message.kind == self.kind && on_its_link.count() < usize::from(self.room)
    }
}

impl Simulator {
    /// Called for a message that cannot be delivered. It is lost for the reason `why`, unless a hold takes it.
    #[cold]
    pub(crate) fn hold_or_drop(&mut self, adapter: &mut dyn AnyAdapter, message: HeldMessage, why: &'static str) {
        let Some(index) = self.holds.iter().position(|hold| hold.takes(&message)) else {
            return self.drop_message(adapter, message, why);
        };
        self.note_held(adapter, &message);
        self.holds[index].messages.push(message);
        self.await_releases();
    }

    /// Schedules the arrival of the messages that wait for `moment`. The arguments are those of
    /// [`notice`](Self::notice).
    pub(crate) fn release_from_holds(&mut self, moment: Moment, node: NodeId, peer: NodeId) {
        let is_released = |held: &mut HeldMessage| {
            let ends = [held.from, held.to];
            let gets_through =
                self.links.passage(held.from, held.to) == Passage::Open && self.hosts[held.to].downed_by.is_none();
            ends.contains(&node) && ends.contains(&peer) && gets_through
        };
        for hold in self.holds.iter_mut().filter(|hold| hold.until == moment) {
            for HeldMessage { from, to, kind, letter } in hold.messages.extract_if(.., is_released) {
                self.counts[FaultClass::Reordering] += 1;
                self.queue.push(self.cluster.now_ns + hold.after_ns, Event::Deliver { from, to, kind, letter });
            }
        }
        self.await_releases();
    }

    /// Ends the holds whose number in the plan passes `is_over`. Their messages are lost.
    pub(crate) fn end_holds(&mut self, adapter: &mut dyn AnyAdapter, is_over: impl Fn(usize) -> bool) {
        for hold in self.holds.extract_if(.., |hold| is_over(hold.fault)) {
            for held in hold.messages {
                adapter.drop_message(held.letter.message);
            }
        }
        self.await_releases();
    }

    /// Lets the run look for the moments that would release a message, and for no others.
    fn await_releases(&mut self) {
        let filled = self.holds.iter().filter(|hold| !hold.messages.is_empty());
        self.ambushes.set_releasing(filled.map(|hold| hold.until));
    }
}
