//! Decides whether a server may work with a peer.

use super::{Identity, Objection, Past, REMEMBERED_RUNS, Registry};

impl Registry {
    /// Judges a peer by what it says of itself. `has_data` says whether this server has data itself: an empty server accepts
    /// any peer.
    ///
    /// # Errors
    /// Why this server must not work with the peer.
    pub fn judge(&self, peer: u64, identity: &Identity, has_data: bool) -> Result<(), Objection> {
        self.judge_peer(peer, identity, has_data)?;
        if has_data && identity.has_data { self.judge_company(identity) } else { Ok(()) }
    }

    /// Checks that this server and the peer have worked with the same servers, and not with copies of them.
    ///
    /// If the original has not run since its directory was copied, a server on the copy looks like a later run of the original.
    /// But the copy has worked with runs of other servers that this cluster does not know.
    fn judge_company(&self, identity: &Identity) -> Result<(), Objection> {
        for (server, theirs) in &identity.lineages {
            let own = match self.peers.get(server) {
                _ if *server == self.server => Some(self.lineage()),
                known => known.filter(|past| past.has_data).map(Past::lineage),
            };
            if own.is_some_and(|own| own.has_split_from(theirs)) {
                return Err(Objection::Split { server: *server });
            }
        }
        Ok(())
    }

    fn judge_peer(&self, peer: u64, identity: &Identity, has_data: bool) -> Result<(), Objection> {
        // A server without data may have met the wrong cluster first.
        if let (Some(expected), Some(found)) = (self.cluster, identity.cluster)
            && expected != found
            && identity.has_data
        {
            return Err(Objection::OtherCluster { expected, found: Some(found) });
        }
        if let Some(expected) = self.cluster
            && identity.cluster.is_none()
            && !identity.has_data
            && !self.members.contains(&peer)
        {
            // It would begin a new cluster, and not join this one.
            return Err(Objection::OtherCluster { expected, found: None });
        }
        if !has_data {
            return Ok(());
        }
        if let Some(directory) = self.removed.get(&peer)
            && *directory == Some(identity.lineage.start.directory)
        {
            return Err(Objection::Removed);
        }
        // It was removed before the cluster had an identity.
        if self.cluster.is_some() && identity.has_data && identity.cluster.is_none() && self.is_former_member(peer) {
            return Err(Objection::Removed);
        }
        // A run does not lose its data. A greeting that says so was sent before it had any, and has been overtaken.
        if !identity.has_data
            && self.peers.get(&peer).is_some_and(|known| known.start.run == identity.lineage.start.run)
        {
            return Ok(());
        }
        let Some(known) = self.peers.get(&peer) else {
            // Every member was known before the cluster got its identity, and a new member comes without data.
            return match self.cluster {
                Some(expected) if identity.has_data && identity.cluster.is_none() => {
                    Err(Objection::OtherCluster { expected, found: None })
                }
                _ => Ok(()),
            };
        };
        if !known.has_data {
            // It had nothing to lose, and may have been started by mistake.
            return Ok(());
        }
        if !identity.has_data {
            return Err(Objection::EmptyDirectory);
        }
        if known.start.directory != identity.lineage.start.directory {
            // It may have been removed and added again, and this server has not applied that yet.
            return if identity.joined > known.joined { Ok(()) } else { Err(Objection::OtherDirectory) };
        }
        // A copy that was started often has a high number, but not the runs that the original has had since.
        let theirs = &identity.lineage;
        let has_forgotten = !theirs.earlier_runs.contains(&known.start.run)
            && theirs.earlier_runs.len() as u64 == REMEMBERED_RUNS.get();
        let follows = has_forgotten || theirs.may_follow(&known.lineage());
        let is_later = known.start.number < theirs.start.number || known.start.run == theirs.start.run;
        if follows && is_later { Ok(()) } else { Err(Objection::Copy) }
    }

    /// True if the cluster has begun with this server or has added it later, and it is no member now.
    fn is_former_member(&self, server: u64) -> bool {
        let was_member = self.founders.contains(&server) || self.from_log.addresses.contains_key(&server);
        was_member && !self.members.contains(&server)
    }
}
