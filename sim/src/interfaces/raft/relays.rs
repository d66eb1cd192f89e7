//! Distinguishes a request that a follower may have forwarded to the leader from one that it only redirects.

use sim_engine::base::RequestId;

/// The open requests that have arrived while the server did not lead. Each has a flag: whether the server has since
/// sent a message that can carry it.
#[derive(Default)]
pub(super) struct Relays(Vec<(RequestId, bool)>);

impl Relays {
    #[inline]
    pub(super) fn arrives(&mut self, id: RequestId) {
        self.0.push((id, false));
    }

    /// The server sends a message that means [`Other`](super::Meaning::Other).
    #[inline]
    pub(super) fn sends(&mut self) {
        self.0.iter_mut().for_each(|(_, is_relayed)| *is_relayed = true);
    }

    /// The server ends a request. Returns true if it has relayed it.
    #[inline]
    pub(super) fn ends(&mut self, id: RequestId) -> bool {
        self.0.iter().position(|(open, _)| *open == id).is_some_and(|place| self.0.swap_remove(place).1)
    }
}
