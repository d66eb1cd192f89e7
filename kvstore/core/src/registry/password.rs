//! Which peers may connect without the password, on a server that has one and no secret (`server/peer_secret.rs`).

use std::collections::BTreeSet;

use super::Registry;

impl Registry {
    /// Called at each start. `known` are the peers that this directory may have worked with.
    pub(crate) fn set_needs_password(&mut self, needs_password: bool, has_data: bool, mut known: BTreeSet<u64>) {
        known.remove(&self.server);
        let peers = self.without_password.take().unwrap_or(known);
        self.without_password = needs_password.then(|| if has_data { peers } else { BTreeSet::new() });
    }

    #[doc(hidden)]
    pub fn peers_without_password(&self) -> BTreeSet<u64> {
        self.without_password.clone().unwrap_or_default()
    }

    /// `peer` has proved the password. Returns whether that is news.
    pub(crate) fn demand_password_of(&mut self, peer: u64) -> bool {
        self.without_password.as_mut().is_some_and(|peers| peers.remove(&peer))
    }
}
