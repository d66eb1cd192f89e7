//! [Lulls](crate::plan::Effect::Lull): periods in which clients send no new request. They expose bugs in catching up,
//! which the next log entry would often repair and so hide.

use crate::simulator::world::{Event, Simulator};

#[derive(Clone, Debug, Default)]
pub(crate) struct Lull {
    /// The number of lulls in force.
    count: u32,
    /// The clients that wait for the lulls to end.
    waiting: Vec<u16>,
}

impl Lull {
    pub(crate) fn begin(&mut self) {
        self.count += 1;
    }
}

impl Simulator {
    /// Called when `client` is about to begin a request. Returns true if it must wait. The requests of a tape never do.
    #[inline]
    pub(super) fn waits_for_lull(&mut self, client: u16) -> bool {
        let waits = self.lull.count > 0 && !self.has_taped_requests();
        if waits {
            self.lull.waiting.push(client);
        }
        waits
    }

    /// Ends one lull, and wakes the waiting clients. They wait again if another lull is still in force.
    pub(crate) fn end_lull(&mut self) {
        self.lull.count = self.lull.count.saturating_sub(1);
        for client in std::mem::take(&mut self.lull.waiting) {
            self.queue.push(self.cluster.now_ns, Event::ClientWakes { client });
        }
    }
}
