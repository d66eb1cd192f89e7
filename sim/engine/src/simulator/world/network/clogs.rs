//! Links that are cut off or clogged: they drop the messages that arrive, or hold them back until the clog is over.

use super::messages::describe;
use crate::base::NodeId;
use crate::model::plan::FaultClass;
use crate::simulator::subject::AnyAdapter;
use crate::simulator::trace::What;
use crate::simulator::world::{Event, Letter, Passage, Simulator};

/// A message that a clog or a hold keeps back.
#[derive(Clone, Debug)]
pub struct HeldMessage {
    pub from: NodeId,
    pub to: NodeId,
    pub kind: u8,
    pub letter: Letter,
}

impl Simulator {
    /// Called when a message arrives on a link that is not open. A clogged link holds the message if it has room for
    /// it. Otherwise the message is lost.
    #[cold]
    pub(crate) fn stop_message(
        &mut self,
        adapter: &mut dyn AnyAdapter,
        from: NodeId,
        to: NodeId,
        kind: u8,
        letter: Letter,
    ) {
        debug_assert!(self.links.passage(from, to) != Passage::Open, "an open link stops no message");
        let Passage::Clogged { room, is_swizzled } = self.links.passage(from, to) else {
            return self.hold_or_drop(adapter, HeldMessage { from, to, kind, letter }, "cut off");
        };
        let on_this_link = self.held_messages.iter().filter(|held| (held.from, held.to) == (from, to)).count();
        if on_this_link >= usize::from(room) {
            return self.drop_message(adapter, HeldMessage { from, to, kind, letter }, "clogged, and no room");
        }
        self.counts[if is_swizzled { FaultClass::SwizzleClog } else { FaultClass::Clog }] += 1;
        let held = HeldMessage { from, to, kind, letter };
        self.note_held(adapter, &held);
        self.held_messages.push(held);
    }

    /// Notes in the trace that a message is held back.
    pub(crate) fn note_held(&mut self, adapter: &dyn AnyAdapter, HeldMessage { from, to, kind, letter }: &HeldMessage) {
        let held = || What::Held(describe(adapter, &self.cluster.subject, (*from, *to, *kind), &letter.message));
        self.trace.note(self.cluster.now_ns, Some(*to), letter.source(), held);
    }

    /// Lets all messages arrive whose links are no longer clogged. They arrive now, in the order in which they were
    /// held.
    pub(crate) fn release_held_messages(&mut self) {
        let held_messages = std::mem::take(&mut self.held_messages);
        for held in held_messages {
            if matches!(self.links.passage(held.from, held.to), Passage::Clogged { .. }) {
                self.held_messages.push(held);
            } else {
                let HeldMessage { from, to, kind, letter } = held;
                self.queue.push(self.cluster.now_ns, Event::Deliver { from, to, kind, letter });
            }
        }
    }
}
