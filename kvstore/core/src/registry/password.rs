//! Which peers may connect without the password, on a server that has one and no secret (`server/peer_secret.rs`).

use std::collections::BTreeSet;

use super::Registry;

impl Registry {
    /// Called before a run begins. `in_file` are the servers of the peers file.
    #[doc(hidden)]
    pub fn set_needs_password(&mut self, needs_password: bool, has_data: bool, in_file: BTreeSet<u64>) {
        // A directory of format 1 has no record of its peers.
        let has_format_1 = self.start.number == 0 && !self.is_restored;
        let mut known = if has_format_1 { in_file } else { self.lineages().into_keys().collect() };
        known.remove(&self.server);
        let peers = self.without_password.take().unwrap_or(known);
        self.without_password = needs_password.then(|| if has_data { peers } else { BTreeSet::new() });
    }

    #[doc(hidden)]
    pub fn peers_without_password(&self) -> BTreeSet<u64> {
        self.without_password.clone().unwrap_or_default()
    }

    /// `peer` has proved the password. Returns whether that is news.
    #[doc(hidden)]
    pub fn demand_password_of(&mut self, peer: u64) -> bool {
        self.without_password.as_mut().is_some_and(|peers| peers.remove(&peer))
    }
}
