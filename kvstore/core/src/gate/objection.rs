//! Why two servers must not work together. These are pure functions of their greetings, so both sides get the same.

use super::greeting::Greeting;
use crate::storage::GAP;

/// What one server knows against another.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Objection {
    /// The two belong to different clusters.
    OtherCluster,
    /// They would found a cluster with different voters.
    OtherFounders,
    /// It would found a cluster, and is no member of the one that there is.
    NoMember,
    /// The cluster knows another directory of it.
    OtherDirectory,
    /// Its directory lacks a commit that it has held, or has been replaced. It has no commit that the peer lacks.
    OutOfDate,
    /// It was removed from the cluster.
    Removed,
    /// It leads, and its log lacks a commit or contradicts the log of the follower.
    OtherLog,
}

impl Objection {
    /// What `peer` knows against `server`.
    #[must_use]
    pub fn against(server: &Greeting, peer: &Greeting) -> Option<Self> {
        match (server.cluster, peer.cluster) {
            (Some(own), Some(theirs)) if own != theirs => return Some(Self::OtherCluster),
            // The peer may be of any cluster.
            (Some(_), None) => return None,
            (None, None) if server.would_found_another_than(peer) => return Some(Self::OtherFounders),
            (None, Some(_)) if !server.founders.is_empty() && !peer.lists(server.server) => {
                return Some(Self::NoMember);
            }
            _ => {}
        }
        // A lower index is of a directory that this one has replaced.
        let past = peer.pasts.get(&server.server).filter(|past| past.joined >= server.joined);
        let known = past.and_then(|past| past.directory);
        if server.has_unnamed_data && peer.cluster.is_some() && known != server.directory {
            return Some(Self::OtherCluster);
        }
        let past = past?;
        // A directory with a commit that the peer lacks is a witness of a loss, and must stay able to say so.
        let is_covered = server.has_data && server.cluster.is_some() && !peer.lacks_commit_of(server);
        let (is_replaced, has_lost) =
            (past.joined > server.joined, past.held.is_some_and(|mark| server.lineage.lacks(mark)));
        match known {
            None => (is_covered && is_replaced).then_some(Self::Removed),
            Some(_) if known == server.directory => {
                (has_lost && (is_covered || !server.has_data)).then_some(Self::OutOfDate)
            }
            Some(_) => Some(if is_covered && is_replaced { Self::OutOfDate } else { Self::OtherDirectory }),
        }
    }
}

impl Greeting {
    /// True if its log has `server` as a member.
    pub(super) fn lists(&self, server: u64) -> bool {
        self.is_older || self.members.contains(&server)
    }

    fn would_found_another_than(&self, other: &Self) -> bool {
        let both_found = !self.founders.is_empty() && !other.founders.is_empty();
        both_found && self.founders != other.founders && !(self.has_data && other.has_data)
    }

    /// True if its cluster has begun where the older one of `other` had lost the directories of all founders.
    ///
    /// Most clusters have the same ids. So a founder counts as the same only if the older cluster had it at its address
    /// when this one began. The older one may have added or removed servers since its own beginning.
    pub(super) fn has_displaced(&self, other: &Self) -> bool {
        let (own, theirs) = (&self.origin, &other.origin);
        let Some((born_ms, _)) = own.born_ms.zip(theirs.born_ms).filter(|(own, theirs)| theirs < own) else {
            return false;
        };
        let is_same = |id: &&u64| {
            let homes = self.homes.get(id).zip(other.homes.get(id));
            homes.is_some_and(|(own, theirs)| own.address == theirs.address && theirs.since_ms < born_ms)
        };
        !own.is_meant
            && theirs.founders.iter().all(|id| own.founders.contains(id) || !other.lists(*id))
            && 2 * own.founders.iter().filter(is_same).count() > own.founders.len()
    }

    /// True if this restored server must give way to `other`, which its peers file names. Otherwise the clients of that
    /// file would reach two clusters.
    pub(super) fn yields_to(&self, other: &Self) -> bool {
        let has_led = |server: &Self| server.lineage.latest().is_some();
        if other.is_restored {
            return (has_led(other), self.server) > (has_led(self), other.server);
        }
        // A server that is left over from a lost cluster counts only if the backup lacks its writes.
        let is_ahead = other.is_older || other.committed.is_some_and(|mark| mark.index + GAP > self.lineage.last());
        other.has_leader && other.lists(self.server) || is_ahead && !has_led(self)
    }
}
