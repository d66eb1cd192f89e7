//! What a server takes over from its own log, and from its followers if it leads.

use std::collections::BTreeSet;
use std::time::Duration;

use raft_core::{LogIndex, Membership, Payload, RoleName, Time};
use rand_chacha::rand_core::Rng;

use super::{Effect, Gate, LINGER, Standing, Stop, after};
use crate::checksum;
use crate::lineage::{Lineage, Mark};
use crate::registry::{Addresses, ClusterId};
use crate::replica::{Clock, Output, Replica};
use crate::storage::Files;

/// A leader proposes an identity for the cluster again if the last proposal has had no effect for so long.
const NAMING_PAUSE: Duration = Duration::from_secs(1);

fn ids_of(membership: &Membership) -> BTreeSet<u64> {
    membership.members().iter().map(|member| member.id.0).collect()
}

impl Gate {
    /// Brings the lineage and the standing up to date.
    pub(super) fn follow_log<F: Files, R: Rng>(&mut self, replica: &Replica<F, R>) {
        let (raft, log, applied) = (replica.raft(), replica.raft().log(), replica.applied());
        if self.log_end != Some(log.last_position()) {
            if self.log_end.is_none_or(|end| log.term_at(end.index) != Some(end.term)) {
                self.lineage = replica.applied_lineage();
            }
            // The state machine gets a snapshot from the leader only once that is durable.
            self.log_end = (self.lineage.last() >= log.base().index.0).then(|| log.last_position());
            let first = self.lineage.last() + 1;
            match self.log_end {
                Some(end) => {
                    let entries = (first..).zip(log.slice(LogIndex(first)..=end.index));
                    entries.for_each(|(index, entry)| self.lineage.push(index, entry));
                }
                None => self.lineage = Lineage::unknown(log.last_index().0),
            }
        }
        let office = (raft.role() == RoleName::Leader)
            .then(|| (self.lineage.latest(), raft.membership_index().0, log.term_at(applied) == Some(raft.term())));
        let standing = Standing { has_data: raft.term().0 > 0, has_leader: raft.leader().is_some(), office };
        if std::mem::replace(&mut self.standing, standing) != standing {
            self.greet_at = Time(0);
        }
        if standing.has_leader {
            (self.has_had_leader, self.listens_until, self.other_leader) = (true, None, None);
        }
    }

    /// True if this directory knows that `mark` is committed in its own log.
    pub(super) fn has_committed(&self, mark: Mark) -> bool {
        self.committed.is_some_and(|own| own.index >= mark.index) && !self.lineage.lacks(mark)
    }

    /// Follows the applied entries: the commit, the cluster's identity, addresses and members.
    pub(super) fn follow_applied<F: Files, R: Rng>(
        &mut self,
        replica: &mut Replica<F, R>,
        clock: Clock,
        outputs: &[Output],
    ) {
        let mut has_changed = false;
        for output in outputs {
            match output {
                Output::Restored { last } => {
                    let text = |address: &[u8]| String::from_utf8_lossy(address).into_owned();
                    let addresses = replica.machine().addresses().iter().map(|(id, address)| (*id, text(address)));
                    self.registry.addresses.learn(&Addresses::of_log(last.index.0, addresses.collect()));
                    if let Some(snapshot) = replica.raft().snapshot() {
                        self.follow_members(snapshot.last.index.0, ids_of(&snapshot.membership));
                    }
                    has_changed = true;
                }
                // A leader may still count on the directory that an empty one has replaced.
                Output::Stop(_) if replica.has_lost_log() && self.registry.cluster.is_some() => {
                    self.stop(Stop::OutOfDate { witness: replica.raft().leader().map(|leader| leader.0) });
                }
                Output::Stop(reason) => self.stop(Stop::Broken(reason.clone())),
                _ => {}
            }
        }
        for (index, members) in replica.take_applied_members() {
            has_changed |= self.follow_members(index.0, ids_of(&members));
        }
        let (machine, registry) = (replica.machine(), &mut self.registry);
        if registry.cluster != machine.cluster() && machine.cluster().is_some() {
            if registry.invited_by.take().is_none() {
                registry.origin.founders.clone_from(&registry.founders);
                registry.origin.born_ms = Some(if registry.has_unnamed_data { 0 } else { replica.time_ms() });
            }
            (registry.cluster, registry.has_unnamed_data, has_changed) = (machine.cluster(), false, true);
            let is_of_cluster = |cluster| Some(cluster) == machine.cluster();
            self.contacts.retain(|_, contact| contact.greeting.cluster.is_none_or(is_of_cluster));
        }
        has_changed |= registry.raise_level(machine.level());
        if machine.last_introduction() > registry.addresses.from_log.index {
            let mut news = Vec::from_iter(machine.introductions());
            news.sort_unstable();
            for (index, server, address) in news {
                has_changed |= registry.addresses.introduce(index, server, &String::from_utf8_lossy(address));
            }
        }
        has_changed |= self.standing.has_leader && registry.settle(clock.wall_ms);
        if registry.is_restored && self.standing.has_leader {
            registry.origin.born_ms.get_or_insert(clock.wall_ms);
        }
        if let Some(mark) = machine.lineage.last_command(u64::MAX).filter(|mark| Some(*mark) > self.committed) {
            self.committed = Some(mark);
            self.effects.push_back(Effect::Record(mark));
            let mut missing = std::mem::take(&mut self.registry.missing);
            missing.retain(|missing| !self.has_committed(missing.mark));
            self.registry.missing = missing;
        }
        self.follow_followers(replica, clock.now);
        if has_changed {
            self.note_change();
        }
    }

    fn follow_members(&mut self, index: u64, members: BTreeSet<u64>) -> bool {
        let registry = &mut self.registry;
        let own = registry.server();
        // An older leader does not say at which index it lets a server in.
        if index > registry.members_index && members.contains(&own) && !registry.members.contains(&own) {
            registry.joined = registry.joined.max(index);
        }
        registry.follow_members(index, members)
    }

    /// Rule 2: notes what each follower has acknowledged.
    fn follow_followers<F: Files, R: Rng>(&mut self, replica: &Replica<F, R>, now: Time) {
        for (id, progress) in replica.raft().progress() {
            let Some(past) = self.registry.pasts.get_mut(&id.0).filter(|past| past.directory.is_some()) else {
                continue;
            };
            // An earlier acknowledgement may be from the directory that this one has replaced.
            let held = replica.machine().lineage.last_command(progress.match_index().0);
            if held > past.held && held.is_some_and(|mark| mark.index >= past.joined) {
                past.held = held;
                self.store_later(now);
            }
        }
    }

    /// Ends a server that its log or a peer shows to be removed.
    pub(super) fn follow_removal(&mut self, now: Time) {
        let own = self.registry.pasts.get(&self.registry.server());
        if own.is_none_or(|past| past.joined <= self.registry.joined) {
            self.leaves_at = None;
        } else if !self.has_had_leader {
            self.stop(Stop::Removed);
        } else if *self.leaves_at.get_or_insert(after(now, LINGER)) <= now {
            self.leaves_at = None;
            self.stop(Stop::Leaves);
        }
    }

    /// As a leader, proposes an identity for a cluster that has none.
    pub(super) fn name_cluster<F: Files, R: Rng>(&mut self, replica: &mut Replica<F, R>, now: Time) {
        let (registry, raft) = (&self.registry, replica.raft());
        let is_due = self.named_at.is_none_or(|at| after(at, NAMING_PAUSE) <= now);
        if self.standing.office.is_none() || registry.cluster().is_some() || !is_due {
            return;
        }
        // Only the directories that are known now can join with the data of an older version.
        let mut entries = raft.log().slice(LogIndex(0)..=raft.log().last_index()).iter();
        let is_new = raft.snapshot().is_none() && entries.all(|entry| !matches!(entry.payload, Payload::Command(_)));
        let is_known =
            |id: &u64| *id == registry.server() || registry.pasts.get(id).is_some_and(|it| it.directory.is_some());
        if is_new || !registry.has_unnamed_data || ids_of(raft.membership()).iter().all(is_known) {
            self.named_at = Some(now);
            let seed = [registry.directory().0, raft.term().0].map(u64::to_le_bytes);
            replica.name_cluster(ClusterId(checksum(seed.as_flattened())));
        }
    }
}
