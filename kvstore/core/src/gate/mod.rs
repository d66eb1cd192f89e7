//! Decides with whom a server works, and whether it may vote or lead. It has no clock, network or disk.
//!
//! Raft assumes that each server keeps its disk. Operators lose, copy and mix up directories, so these rules come
//! first:
//!
//! 1. **Nobody leads, or is followed, without every commit that it knows of.** A leader that meets a commit which it
//!    lacks remembers that for good, and passes it on.
//! 2. **A directory stands for its server until that is removed.** Servers pass on what each directory has held. One
//!    that is empty, is another, or lacks some of that, is refused.
//! 3. **An empty directory votes only** as a founder that has met all founders, or once it has what the leader had when
//!    that let it in.
//! 4. **Clusters do not mix.** A cluster that has begun by accident, in the place of an older one, stops answering.
//!
//! Each server judges only itself, by what its peers say. So a late greeting cannot make it blame a good peer.
//!
//! | File | Its job |
//! |---|---|
//! | `starting.rs` | what a server makes of its directory |
//! | `greeting.rs`, `objection.rs` | what servers tell each other, and what speaks against one |
//! | `meeting.rs` | what a server does about a greeting, and which messages it takes |
//! | `following.rs` | what it takes over from its own log |
//! | `change.rs` | `admin add` and `admin replace` |
//! | `reasons.rs` | the texts for operators |
//!
//! A driver calls [`Gate::flush`] in the place of [`Replica::flush`], and carries out the [`Effect`]s before the
//! replica's outputs.

mod change;
mod following;
mod greeting;
mod meeting;
mod objection;
mod reasons;
mod starting;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use raft_core::{LogPosition, RoleName, Time};
use rand_chacha::rand_core::Rng;

pub use self::change::{Change, Step};
pub use self::greeting::{Greeting, Office};
pub use self::meeting::Connection;
use self::meeting::Contact;
pub use self::objection::Objection;
pub use self::reasons::{Stop, Wait};
pub use self::starting::Launch;
use crate::lineage::{Lineage, Mark};
use crate::registry::{Past, Registry};
use crate::replica::{Clock, Output, Replica};
use crate::storage::Files;

/// A driver dials a peer again after at most this time.
pub const LONGEST_BACKOFF: Duration = Duration::from_millis(250);
/// A new cluster waits so long before its first election. Servers of an older one mostly call meanwhile, so that it
/// need not be stopped after it has answered.
const LISTENING: Duration = Duration::from_millis(750);
/// A server greets its peers again after this time, or at once if more than its commit has changed.
const GREETING_INTERVAL: Duration = Duration::from_secs(1);
/// It stores what its peers have held after this time, and anything else at once.
const STORING_INTERVAL: Duration = Duration::from_secs(5);
/// A removed server goes on for so long, so that its last messages leave.
const LINGER: Duration = Duration::from_secs(1);

/// One thing to do.
#[derive(Clone, Debug)]
pub enum Effect {
    /// Write this commit to the directory before anything else is carried out. It must outlive the process at once, and
    /// a power failure soon.
    Record(Mark),
    /// Replace the stored registry. Then call [`Gate::stored`]. There is at most one under way.
    Store(Arc<Registry>),
    /// Send this on each connection that this server has opened, before any later message.
    Greet(Arc<Greeting>),
    /// The server waits for something else than before.
    Waits(Option<Wait>),
    /// Store the [registry](Gate::registry), and end.
    Stop(Stop),
}

/// What makes a new greeting urgent, apart from the registry.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
struct Standing {
    has_data: bool,
    has_leader: bool,
    /// For a leader: its latest stretch, the index of its members, and whether it is current.
    office: Option<(Option<u64>, u64, bool)>,
}

/// The rules of one server, from its start to its end.
#[derive(Clone, Debug)]
pub struct Gate {
    registry: Registry,
    /// The registry on the disk, and the one on its way there.
    durable: Arc<Registry>,
    storing: Option<Arc<Registry>>,
    store_at: Option<Time>,
    greet_at: Time,
    /// The last command that this directory knows to be committed.
    committed: Option<Mark>,
    /// That of the whole log, up to `log_end`.
    lineage: Lineage,
    log_end: Option<LogPosition>,
    standing: Standing,
    /// The accepted connections that peers have opened.
    contacts: BTreeMap<u64, Contact>,
    /// The founders that an empty founder has not met. `admin found` clears them.
    unmet: BTreeSet<u64>,
    /// The members at whose addresses it has last met a server of another cluster.
    occupied: BTreeSet<u64>,
    listens_until: Option<Time>,
    leaves_at: Option<Time>,
    named_at: Option<Time>,
    has_had_leader: bool,
    /// A leader that this server has refused to follow since it last had one.
    other_leader: Option<Wait>,
    wait: Option<Wait>,
    abstains: bool,
    is_stopped: bool,
    effects: VecDeque<Effect>,
}

fn after(now: Time, span: Duration) -> Time {
    Time(now.0 + span.as_nanos() as u64)
}

impl Gate {
    /// Flushes the replica, and follows what it has done since the last call.
    pub fn flush<F: Files, R: Rng>(&mut self, replica: &mut Replica<F, R>, clock: Clock, outputs: &mut Vec<Output>) {
        self.listens_until.take_if(|until| *until <= clock.now);
        self.follow_log(replica);
        self.decide(replica, clock, outputs);
        self.name_cluster(replica, clock.now);
        replica.flush(clock, outputs);
        self.follow_log(replica);
        self.follow_applied(replica, clock, outputs);
        self.follow_removal(clock.now);
        let wait =
            if self.standing.has_leader { None } else { self.find_wait().or_else(|| self.lack_of_majority(replica)) };
        if self.wait != wait {
            self.wait.clone_from(&wait);
            self.effects.push_back(Effect::Waits(wait));
        }
        if self.greet_at <= clock.now {
            self.greet_at = after(clock.now, GREETING_INTERVAL);
            let greeting = Arc::new(self.greeting(replica));
            self.effects.push_back(Effect::Greet(greeting));
        }
        if self.storing.is_none() && self.store_at.take_if(|at| *at <= clock.now).is_some() {
            self.effects.push_back(Effect::Store(self.storing.insert(Arc::new(self.registry.clone())).clone()));
        }
    }

    /// What is to be done next.
    pub fn next_effect(&mut self) -> Option<Effect> {
        self.effects.pop_front()
    }

    /// When to flush again if nothing happens first.
    #[must_use]
    pub fn next_deadline(&self) -> Time {
        let store_at = self.store_at.filter(|_| self.storing.is_none());
        [store_at, self.listens_until, self.leaves_at].into_iter().flatten().fold(self.greet_at, Time::min)
    }

    /// The registry of [`Effect::Store`] is durable, or could not be written.
    pub fn stored(&mut self, now: Time, is_durable: bool) {
        match self.storing.take() {
            Some(registry) if is_durable => self.durable = registry,
            _ => self.store_later(now),
        }
    }

    /// The log has this many batches on the disk.
    pub fn note_batches(&mut self, batches: u64) {
        self.registry.set_batches(batches);
    }

    /// `peer` has proved the password.
    pub fn demand_password_of(&mut self, peer: u64) {
        if self.registry.demand_password_of(peer) {
            self.note_change();
        }
    }

    /// An operator wants this cluster, although founders are missing or an older cluster has been met.
    ///
    /// # Errors
    /// What the server still waits for.
    pub fn found(&mut self) -> Result<&'static str, Wait> {
        if let Some(wait @ (Wait::Invitation | Wait::Commit { is_loss: true, .. })) = self.find_wait() {
            return Err(wait);
        }
        let said = match self.wait {
            Some(Wait::Founders(_)) => "it no longer waits for the other founders",
            Some(Wait::OlderCluster(_)) => "it no longer waits for the older cluster",
            _ => "it waits for no founder",
        };
        self.unmet.clear();
        // A server that waits to be added has no cluster that could be meant.
        self.registry.origin.is_meant |= self.standing.has_data || !self.registry.founders.is_empty();
        self.note_change();
        Ok(said)
    }

    /// What this server remembers. A driver stores it when the server ends.
    #[must_use]
    pub fn registry(&self) -> &Registry {
        &self.registry
    }

    /// The last command that this directory knows to be committed.
    #[must_use]
    pub fn committed(&self) -> Option<Mark> {
        self.committed
    }

    /// The servers to dial at the start. The others get a connection with their first message.
    #[must_use]
    pub fn first_peers<F: Files, R: Rng>(&self, replica: &Replica<F, R>) -> Vec<u64> {
        let members = replica.raft().membership().members().iter().map(|member| member.id.0);
        let in_file = self.registry.addresses.peers_file.keys().copied().filter(|_| self.registry.is_restored);
        members.chain(in_file).filter(|id| *id != self.registry.server()).collect()
    }

    /// What this server says of itself now.
    pub fn greeting<F: Files, R: Rng>(&mut self, replica: &Replica<F, R>) -> Greeting {
        self.follow_log(replica);
        let (registry, raft, Standing { has_data, has_leader, office }) =
            (&self.registry, replica.raft(), self.standing);
        let (server, directory) = (registry.server(), Some(registry.directory()));
        let joined = if self.is_newcomer() { 0 } else { registry.joined };
        let mut pasts = registry.pasts.clone();
        if !self.is_newcomer() {
            let own = pasts.entry(server).or_default();
            *own = Past { joined, held: self.committed, directory }.max(*own);
        }
        let applied = replica.applied().0;
        Greeting {
            server,
            directory,
            cluster: registry.cluster(),
            origin: registry.origin.clone(),
            founders: if registry.must_join { Vec::new() } else { registry.founders.clone() },
            has_data,
            has_unnamed_data: registry.has_unnamed_data,
            is_restored: registry.is_restored,
            joined,
            term: raft.term().0,
            has_leader,
            office: office.map(|(_, members_index, is_current)| Office { is_current, members_index, applied }),
            members: raft.membership().members().iter().map(|member| member.id.0).collect(),
            committed: self.committed,
            lineage: self.lineage.up_to(if office.is_some() { u64::MAX } else { self.lineage.last() }),
            pasts,
            missing: registry.missing.clone(),
            displaced_by: registry.displaced_by,
            addresses: registry.addresses.clone(),
            homes: registry.homes.clone(),
            is_older: false,
        }
    }

    /// True until a leader has let this directory in, or it has voted as a founder.
    fn is_newcomer(&self) -> bool {
        !self.standing.has_data || self.registry.must_join
    }

    fn is_displaced(&self) -> bool {
        self.registry.displaced_by.is_some() && !self.registry.origin.is_meant
    }

    /// Rules 3 and 4.
    fn may_vote(&self) -> bool {
        let registry = &self.registry;
        let is_entitled = match self.is_newcomer() {
            true => !registry.must_join && !registry.founders.is_empty() && self.unmet.is_empty(),
            false => self.lineage.last() >= registry.joined,
        };
        is_entitled && self.listens_until.is_none() && !self.is_displaced() && self.leaves_at.is_none()
    }

    /// Rule 1. The commit of a peer counts while that is connected, and for good once a leader has lacked it.
    fn decide<F: Files, R: Rng>(&mut self, replica: &mut Replica<F, R>, clock: Clock, outputs: &mut Vec<Output>) {
        let of_peers = self.contacts.values().filter_map(|contact| contact.greeting.committed);
        let mut commits = of_peers.chain(self.registry.missing.iter().map(|missing| missing.mark));
        let abstains = self.is_stopped || !self.may_vote() || commits.any(|mark| self.lineage.lacks(mark));
        if std::mem::replace(&mut self.abstains, abstains) != abstains {
            replica.abstain(clock.now, abstains, outputs);
        }
        debug_assert!(!abstains || replica.raft().role() == RoleName::Follower || self.is_stopped);
    }

    fn find_wait(&self) -> Option<Wait> {
        let (registry, own) = (&self.registry, self.registry.server());
        if let Some(stranger) = registry.displaced_by.filter(|_| self.is_displaced()) {
            return Some(Wait::OlderCluster(stranger));
        }
        let lacked = registry.missing.iter().filter(|missing| self.lineage.lacks(missing.mark));
        let remembered = lacked.map(|it| Wait::Commit { holder: it.holder, server: own, is_loss: it.is_loss });
        let of_peers = self.contacts.values().filter_map(|contact| self.loss_beside(&contact.greeting));
        let of_founder = match self.is_newcomer() {
            true if registry.must_join => Some(Wait::Invitation),
            true if !self.unmet.is_empty() => Some(Wait::Founders(self.unmet.iter().copied().collect())),
            true if registry.founders.is_empty() => Some(Wait::Addition),
            _ => None,
        };
        let all = of_founder.into_iter().chain(remembered).chain(of_peers).chain(self.other_leader.clone());
        all.min_by_key(|wait| !wait.is_alarm())
    }

    fn lack_of_majority<F: Files, R: Rng>(&self, replica: &Replica<F, R>) -> Option<Wait> {
        let may_vote = |peer: &&Greeting| peer.has_data || !peer.founders.is_empty();
        let peers = || self.contacts.values().map(|contact| &*contact.greeting).filter(may_vote);
        let is_absent = |id: &u64| *id != self.registry.server() && peers().all(|peer| peer.server != *id);
        let voters = || replica.raft().membership().voters().map(|id| id.0);
        let absent = Vec::from_iter(voters().filter(is_absent));
        (!absent.is_empty() && 2 * absent.len() >= voters().count()).then_some(Wait::Majority(absent))
    }

    /// The loss that a connected peer shows: each has a commit that the other lacks, or it waits for one that is here.
    fn loss_beside(&self, peer: &Greeting) -> Option<Wait> {
        let (own, lacks_theirs) = (self.registry.server(), peer.committed.is_some_and(|it| self.lineage.lacks(it)));
        let lacks_own = self.committed.is_some_and(|mark| peer.lineage.lacks(mark));
        let is_witness = peer.missing.iter().any(|it| it.is_loss && !self.lineage.lacks(it.mark));
        match lacks_own {
            true if is_witness => Some(Wait::Commit { holder: own, server: peer.server, is_loss: true }),
            true if lacks_theirs => Some(Wait::Commit { holder: peer.server, server: own, is_loss: false }),
            _ => None,
        }
    }

    /// The registry has changed in a way that the disk and the peers must know at once.
    fn note_change(&mut self) {
        (self.store_at, self.greet_at) = (Some(Time(0)), Time(0));
    }

    fn store_later(&mut self, now: Time) {
        self.store_at.get_or_insert(after(now, STORING_INTERVAL));
    }

    fn stop(&mut self, stop: Stop) {
        if std::mem::replace(&mut self.is_stopped, true) {
            return;
        }
        match stop {
            Stop::Leaves | Stop::Removed => self.registry.is_removed = true,
            Stop::OutOfDate { .. } => {
                self.registry.is_out_of_date = true;
                // A release that does not know this mark must not open the directory either.
                self.registry.raise_level(crate::Level::AbsoluteDeadlines);
            }
            Stop::RestoredBeside(stranger) => self.registry.restored_beside = Some(stranger),
            Stop::Refused { .. } | Stop::Incomplete(_) | Stop::Broken(_) => {}
        }
        self.effects.push_back(Effect::Stop(stop));
    }
}
