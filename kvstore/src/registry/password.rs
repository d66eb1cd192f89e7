//! Which peers may connect without the password, on a server that has one and no secret (`server/peer_secret.rs`).

use std::collections::BTreeSet;

use super::Registry;

impl Registry {
    /// Called before a run begins. `in_file` are the servers of the peers file.
    pub(crate) fn set_needs_password(&mut self, needs_password: bool, has_data: bool, in_file: BTreeSet<u64>) {
        let earlier = self.without_password.take().filter(|_| has_data);
        let has_format_1 = has_data && self.start.number == 0 && !self.is_restored;
        let joins = !has_data && self.founders.is_empty();
        // These two do not know yet whom the cluster has had.
        let mut known =
            if has_format_1 || joins { in_file } else { self.lineages().into_keys().filter(|_| has_data).collect() };
        known.remove(&self.server);
        self.without_password = needs_password.then(|| earlier.unwrap_or(known));
    }

    pub(crate) fn peers_without_password(&self) -> BTreeSet<u64> {
        self.without_password.clone().unwrap_or_default()
    }

    /// `peer` has proved the password. If `is_closed`, it demands it of everybody, and then so does a server that was added later.
    /// Returns whether that is news.
    pub(crate) fn demand_password_of(&mut self, peer: u64, is_closed: bool) -> bool {
        let Some(peers) = &mut self.without_password else { return false };
        let (before, is_for_all) = (peers.len(), is_closed && !self.founders.contains(&self.server));
        peers.retain(|other| *other != peer && !is_for_all);
        peers.len() < before
    }
}
