//! Messages under way. The adapter keeps their contents, and the queue moves only [`Letter`]s, which are a few bytes
//! long.

use crate::simulator::subject::adapter::{Handle, Stance};
use crate::simulator::trace::Source;

/// Stands for a message under way.
#[derive(Clone, Debug)]
pub struct Letter {
    pub message: Handle,
    /// The [generation](crate::simulator::world::nodes::host::Host::generation) of the sender when it sent the message.
    pub(crate) generation: u8,
    pub(crate) stance: Stance,
}

impl Letter {
    /// The slot in which the adapter stores the message. It is reused once the message has been received.
    pub(crate) fn place(&self) -> u32 {
        self.message.place()
    }

    /// How the trace names the delivery of this message.
    pub(crate) fn source(&self) -> Source {
        Source::Letter(self.place())
    }
}
