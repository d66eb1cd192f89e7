//! What a server does about the greeting of a peer, and which of its messages it takes.

use std::sync::Arc;

use raft_core::{Message, Term};
use rand_chacha::rand_core::Rng;

use super::{Gate, Greeting, Objection, Stop, Wait};
use crate::bytes::Bytes;
use crate::lineage::Mark;
use crate::registry::{Missing, Past, Stranger};
use crate::replica::{Clock, Output, Replica};
use crate::storage::Files;

/// How a greeting has come.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Connection {
    /// As the answer of a server that this one has dialled. No messages follow it.
    Dialled,
    /// On a connection that the peer has opened. The driver numbers those.
    Accepted(u64),
}

#[derive(Clone, Debug)]
pub(super) struct Contact {
    /// The latest one.
    pub(super) greeting: Arc<Greeting>,
    /// The term in which this server may follow the peer.
    leads: Option<Term>,
    /// What the peer was known to have held when that greeting came.
    held: Option<Mark>,
}

impl Gate {
    /// Takes a greeting. A driver answers the first one of an accepted connection with a new
    /// [`greeting`](Self::greeting), also after an error.
    ///
    /// # Errors
    /// Why the driver must close the connection.
    pub fn meet<F: Files, R: Rng>(
        &mut self,
        replica: &mut Replica<F, R>,
        clock: Clock,
        (connection, peer): (Connection, Arc<Greeting>),
        outputs: &mut Vec<Output>,
    ) -> Result<(), Objection> {
        let own = self.greeting(replica);
        let before = match connection {
            Connection::Accepted(number) => self.contacts.remove(&number),
            Connection::Dialled => None,
        };
        if own.cluster.is_some() && own.cluster == peer.cluster && own.office.is_some() {
            self.note_missing(&own, &peer);
        }
        let judged = self.judge(&own, &peer, connection, before.as_ref());
        if let Ok(leads) = judged {
            self.occupied.remove(&peer.server);
            if leads.is_some() || peer.is_older && peer.has_leader {
                self.accept_leader(&peer);
            }
            self.learn_from(&own, &peer, clock);
            if let Connection::Accepted(number) = connection {
                let held = self.registry.pasts.get(&peer.server).and_then(|past| past.held);
                self.contacts.insert(number, Contact { greeting: peer, leads, held });
            }
        }
        self.decide(replica, clock, outputs);
        judged.map(drop)
    }

    /// An accepted connection has ended.
    pub fn part(&mut self, connection: u64) {
        self.contacts.remove(&connection);
    }

    /// True if the replica may get this message of Raft from an accepted connection. `None` stands for any other.
    pub fn admits<F: Files, R: Rng>(
        &self,
        replica: &Replica<F, R>,
        connection: u64,
        message: Option<&Message<Bytes>>,
    ) -> bool {
        let Some(Contact { greeting: peer, leads, .. }) = self.contacts.get(&connection) else { return false };
        match message {
            _ if self.is_stopped => false,
            None => true,
            Some(
                message @ (Message::AppendEntries(_)
                | Message::InstallSnapshot(_)
                | Message::TimeoutNow(_)
                | Message::LogLost(_)),
            ) => {
                let lacks = |missing: &Missing| peer.is_older || peer.lineage.lacks(missing.mark);
                let may_follow = (peer.is_older || *leads == Some(message.term()))
                    && !self.is_displaced()
                    && !self.registry.missing.iter().any(lacks)
                    && self.durable.joined == self.registry.joined;
                // The answer tells a deposed leader of the later term.
                may_follow || message.term() < replica.raft().term()
            }
            Some(Message::PreVote(_) | Message::RequestVote(_)) => self.may_vote(),
            // A commit may rest only on directories whose loss this server would notice.
            Some(Message::AppendEntriesReply(reply)) if reply.term == replica.raft().term() && !peer.is_older => {
                self.durable.pasts.get(&peer.server).is_some_and(|past| past.directory == peer.directory)
            }
            Some(_) => !self.is_newcomer() || self.may_vote(),
        }
    }

    /// Rule 1, for a leader.
    pub(super) fn note_missing(&mut self, own: &Greeting, peer: &Greeting) {
        if let Some(mark) = peer.committed.filter(|mark| own.lineage.lacks(*mark)) {
            let is_loss = peer.term <= own.term || peer.lacks_commit_of(own);
            self.remember_missing(Missing { mark, holder: peer.server, is_loss });
        }
    }

    fn remember_missing(&mut self, new: Missing) {
        let all = &mut self.registry.missing;
        let covers = |one: &Missing, other: &Missing| {
            one.mark.stretch == other.mark.stretch && one.mark >= other.mark && one.is_loss >= other.is_loss
        };
        if !all.iter().any(|known| covers(known, &new)) {
            all.retain(|known| !covers(&new, known));
            all.push(new);
            self.note_change();
        }
    }

    /// Returns the term in which this server may follow `peer`.
    fn judge(
        &mut self,
        own: &Greeting,
        peer: &Greeting,
        connection: Connection,
        before: Option<&Contact>,
    ) -> Result<Option<Term>, Objection> {
        if let Some(objection) = Objection::against(own, peer) {
            self.hear(objection, own, peer, connection);
            return Err(objection);
        }
        match Objection::against(peer, own) {
            // The peer decides that by itself, when it dials again. A greeting may be older than what is known here.
            None | Some(Objection::OutOfDate | Objection::Removed) if !peer.is_older => {}
            None | Some(Objection::Removed) => {}
            Some(objection) => return Err(objection),
        }
        if before.and_then(|contact| contact.held).is_some_and(|mark| peer.lineage.lacks(mark)) {
            return Err(Objection::OutOfDate);
        }
        let term = Some(Term(peer.term)).filter(|term| peer.office.is_some() && term.0 >= own.term);
        // Its log only grows during its term, and this server's log follows it.
        if term.is_none() || before.is_some_and(|contact| contact.leads == term) && !self.is_newcomer() {
            return Ok(term);
        }
        if peer.lacks_commit_of(own) || own.lineage.contradicts(&peer.lineage) {
            self.other_leader = Some(match peer.lacks_commit_of(own) {
                true => Wait::Commit { holder: own.server, server: peer.server, is_loss: true },
                false => Wait::OtherLog(peer.server),
            });
            return Err(Objection::OtherLog);
        }
        // Only a current leader knows whether this server has had data, or has been removed since.
        let is_let_in = peer.lists(own.server) && (peer.is_current_leader() || self.may_vote());
        Ok(term.filter(|_| is_let_in || !self.is_newcomer()))
    }

    /// Does what follows from the `objection` that `peer` has against this server.
    fn hear(&mut self, objection: Objection, own: &Greeting, peer: &Greeting, connection: Connection) {
        let refused = Stop::Refused {
            peer: peer.server,
            objection,
            is_empty: own.committed.is_none() && own.cluster.is_none() && !own.has_unnamed_data,
            cluster: peer.cluster,
            founders: [own.founders.clone(), peer.founders.clone()],
        };
        // A server that merely lags must not stop another. And one with a commit that the leader lacks is a witness.
        let is_decisive = peer.is_current_leader() && peer.lists(own.server) && !own.has_leader;
        let is_founding = own.cluster.is_none() && !own.founders.is_empty() && !own.origin.is_meant;
        match (objection, peer.cluster.map(|cluster| Stranger { server: peer.server, cluster })) {
            (Objection::OtherCluster, Some(stranger)) if own.has_displaced(peer) => {
                if self.registry.displaced_by.replace(stranger).is_none() {
                    self.note_change();
                }
            }
            (Objection::OtherCluster, Some(stranger)) if connection == Connection::Dialled && own.is_restored => {
                if own.yields_to(peer) {
                    self.stop(Stop::RestoredBeside(stranger));
                }
            }
            (Objection::OtherCluster, _) if connection == Connection::Dialled && !peer.has_displaced(own) => {
                self.occupied.insert(peer.server);
                if is_decisive && 2 * own.members.intersection(&self.occupied).count() >= own.members.len() {
                    self.stop(refused);
                }
            }
            (Objection::OtherCluster, _) => {}
            (Objection::OtherFounders, _) if own.has_data => {}
            (Objection::OtherFounders, _) => self.stop(refused),
            (Objection::Removed, _) => _ = self.registry.remember(own.server, peer.pasts[&own.server]),
            (Objection::OutOfDate, _) if own.has_data => self.stop(Stop::OutOfDate { witness: Some(peer.server) }),
            _ if is_founding => {
                self.registry.must_join = true;
                self.stop(refused);
            }
            _ if is_decisive && !peer.lacks_commit_of(own) => self.stop(refused),
            _ => {}
        }
    }

    /// This server belongs to the cluster of a leader that it follows.
    fn accept_leader(&mut self, leader: &Greeting) {
        let (is_newcomer, registry) = (self.is_newcomer(), &mut self.registry);
        let before = (registry.joined, registry.cluster(), registry.must_join);
        if let Some(office) = leader.office.filter(|_| is_newcomer) {
            // With less, it could vote for a server that lacks what a lost directory of this id had acknowledged.
            let applied = if registry.joined == 0 { office.applied } else { 0 };
            registry.joined = registry.joined.max(office.members_index).max(applied);
        }
        if registry.cluster().is_none() && leader.cluster.is_some() {
            (registry.invited_by, registry.origin) = (leader.cluster, leader.origin.clone());
            self.contacts.retain(|_, it| it.greeting.cluster.is_none_or(|cluster| Some(cluster) == leader.cluster));
        }
        registry.must_join = false;
        if before != (registry.joined, registry.cluster(), false) {
            self.note_change();
        }
    }

    /// Takes over what an accepted peer knows.
    fn learn_from(&mut self, own: &Greeting, peer: &Greeting, clock: Clock) {
        let is_removed = peer.pasts.get(&own.server).is_some_and(|past| past.joined > 0 && past.directory.is_none());
        if if peer.cluster.is_some() { !is_removed } else { peer.founders == own.founders } {
            self.unmet.remove(&peer.server);
        }
        let is_of_cluster = self.registry.cluster() == peer.cluster;
        // This server may yet join another cluster, and would carry the addresses and pasts of this one there.
        if !is_of_cluster && peer.cluster.is_some() {
            return;
        }
        let mut has_changed = self.registry.addresses.learn(&peer.addresses);
        // A server on another branch of the log knows other members.
        let is_same_branch = !(peer.lacks_commit_of(own) && own.lacks_commit_of(peer));
        let is_heard = |id: u64| id == peer.server || is_of_cluster && !peer.is_older;
        for (id, past) in peer.pasts.iter().filter(|(id, _)| **id != own.server && is_heard(**id) && is_same_branch) {
            let past = Past { held: past.held.filter(|mark| !own.lineage.lacks(*mark)), ..*past };
            if self.registry.pasts.get(id).is_none_or(|known| *known < past) {
                has_changed |= self.registry.remember(*id, past);
                self.store_later(clock.now);
            }
        }
        if is_of_cluster && peer.cluster.is_some() {
            let (registry, theirs) = (&mut self.registry, &peer.origin);
            let before = (registry.origin.clone(), registry.displaced_by);
            let origin = &mut registry.origin;
            origin.is_meant |= theirs.is_meant;
            origin.born_ms = origin.born_ms.into_iter().chain(theirs.born_ms.filter(|_| !peer.is_older)).min();
            if origin.founders.is_empty() {
                origin.founders.clone_from(&theirs.founders);
            }
            registry.displaced_by = registry.displaced_by.or(peer.displaced_by);
            has_changed |= before != (registry.origin.clone(), registry.displaced_by);
            for missing in &peer.missing {
                if !self.has_committed(missing.mark) {
                    self.remember_missing(*missing);
                }
            }
        }
        if has_changed {
            self.note_change();
        }
    }
}

#[cfg(test)]
mod tests {
    use raft_core::{Config, NodeId, Time};
    use rand_chacha::ChaCha8Rng;
    use rand_chacha::rand_core::SeedableRng;

    use super::*;
    use crate::gate::Launch;
    use crate::registry::{Addresses, Book, ClusterId, DirectoryId};
    use crate::replica::SnapshotPolicy;
    use crate::storage::{MemoryFiles, recover};

    /// Its own cluster would get all that from it, and take it for later than its own log.
    #[test]
    fn an_empty_server_takes_nothing_over_from_a_cluster_that_has_not_let_it_in() {
        let (files, directory) = (MemoryFiles::default(), DirectoryId(1));
        let recovered = recover(&files, 3, 1 << 20).unwrap();
        let launch = Launch { server: 3, joins: true, peers_file: Book::new(), needs_password: false, directory };
        let mut gate = Gate::start(launch, (None, None), &recovered, Time(0)).unwrap();
        let (config, policy) =
            (Config::new(NodeId(3), Vec::new()), SnapshotPolicy { entries: None, growth_percent: 0 });
        let mut replica =
            Replica::new(&config, policy, recovered, files, Time(0), ChaCha8Rng::seed_from_u64(0)).unwrap();
        let stranger = Greeting {
            server: 1,
            cluster: Some(ClusterId(9)),
            has_data: true,
            pasts: [(1, Past { joined: 50, held: None, directory: Some(DirectoryId(2)) })].into(),
            addresses: Addresses::of_log(1_000, [(1, "host:1".to_owned())].into()),
            ..Greeting::default()
        };
        let (before, met) = (gate.registry().clone(), (Connection::Accepted(1), Arc::new(stranger)));
        assert_eq!(gate.meet(&mut replica, Clock { now: Time(0), wall_ms: 0 }, met, &mut Vec::new()), Ok(()));
        assert_eq!(*gate.registry(), before);
    }
}
