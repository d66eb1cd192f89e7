//! A leader sends each member a message at least once in each heartbeat interval (§5.2). Otherwise that member starts
//! elections, or never gets the log.
//!
//! The leader breaks the rule when it asks to sleep beyond the time at which a message is due. Any message counts, also one
//! that the network loses. A leader that was woken late, as after a pause, gets a new interval.

use std::hash::{Hash, Hasher};

use super::About;
use crate::base::{NodeId, NodeSet, PerNode};
use crate::findings::Finding;
use crate::subject::Role;
use crate::world::facts::Change;
use crate::world::{Checked, Cluster, Observer, Start};

const NAME: &str = "heartbeats";

pub(super) const ABOUT: &[About] =
    &[About { name: NAME, property: "a leader sends each member a message in each heartbeat interval" }];

/// A step that comes later than this after its deadline was held up by a fault.
const ON_TIME_NS: u64 = 10_000;
/// Timers that count ticks round each of them up. So a message may be late by this part of the interval.
const TOLERANCE: u64 = 32;

/// The checker. It judges nothing in runs in which clocks are set or stopped.
#[derive(Clone, PartialEq, Debug, Default)]
pub(super) struct Checker {
    /// The nodes that lead, and have a heartbeat interval.
    leading: NodeSet,
    /// `None` until some node does.
    leaders: Option<Box<PerNode<Leader>>>,
}

#[derive(Clone, PartialEq, Debug, Default)]
struct Leader {
    /// The other members of its configuration.
    members: NodeSet,
    /// When it has last sent each of them a message, in the simulator's time.
    sent_ns: PerNode<u64>,
    /// On its own clock: the deadline that it has asked for, and a time before which no message is due.
    deadline_ns: u64,
    safe_ns: u64,
}

/// The hash ignores everything: a search has no times to judge by.
impl Hash for Checker {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl Leader {
    /// Starts a new interval for these members.
    fn begin(&mut self, cluster: &Cluster, members: NodeSet) {
        cluster.members(members).for_each(|member| self.sent_ns[member] = cluster.now_ns);
    }

    /// Checks that no message is due before the leader's deadline.
    #[inline(never)]
    fn check(&mut self, cluster: &Cluster, node: NodeId) -> Checked {
        let longest_waiting = cluster.members(self.members).min_by_key(|member| self.sent_ns[*member]);
        let (Some(member), Some(interval_ns)) = (longest_waiting, cluster.rules[node].heartbeat_ns) else {
            return Ok(());
        };
        let sent_ns = cluster.clocks[node].local_ns(self.sent_ns[member]);
        self.safe_ns = sent_ns.saturating_add(interval_ns).saturating_add(interval_ns / TOLERANCE + cluster.early_ns);
        if self.deadline_ns <= self.safe_ns.max(cluster.local_ns(node)) {
            return Ok(());
        }
        let silent_ns = self.deadline_ns - sent_ns;
        Err(Finding::LateHeartbeat { node, member, silent_ns, interval_ns }.boxed())
    }
}

impl Checker {
    /// The node of `change` shows another role or configuration.
    #[cold]
    fn follow(&mut self, cluster: &Cluster, change: &Change) {
        let node = change.node;
        if change.now.role != Role::Leader || !cluster.keeps_time || cluster.rules[node].heartbeat_ns.is_none() {
            self.leading = self.leading.without(node);
            return;
        }
        self.leading = self.leading.with(node);
        let leader = &mut self.leaders.get_or_insert_default()[node];
        if change.is_elected {
            *leader = Leader { deadline_ns: u64::MAX, ..Leader::default() };
        }
        let members = cluster.membership_of(node).members().without(node);
        leader.begin(cluster, members.difference(leader.members));
        leader.members = members;
    }
}

impl Observer for Checker {
    fn started(&mut self, _: &Cluster, start: &Start) -> Checked {
        self.leading = self.leading.without(start.node);
        Ok(())
    }

    fn stopped(&mut self, _: &Cluster, node: NodeId) {
        self.leading = self.leading.without(node);
    }

    #[inline(always)]
    fn speaks(&mut self, cluster: &Cluster, from: NodeId, to: NodeId) {
        if let Some(leaders) = &mut self.leaders {
            leaders[from].sent_ns[to] = cluster.now_ns;
        }
    }

    fn role_changed(&mut self, cluster: &Cluster, change: &Change) -> Checked {
        self.follow(cluster, change);
        Ok(())
    }

    #[inline(always)]
    fn log_recorded(&mut self, cluster: &Cluster, change: &Change) -> Checked {
        if change.reconfigures && !change.is_elected {
            self.follow(cluster, change);
        }
        Ok(())
    }

    #[inline]
    fn step_ended(&mut self, cluster: &Cluster, node: NodeId, deadline_ns: Option<u64>) -> Checked {
        let Some(leaders) = self.leaders.as_mut().filter(|_| self.leading.contains(node)) else { return Ok(()) };
        let leader = &mut leaders[node];
        if cluster.local_ns(node).saturating_sub(leader.deadline_ns) > ON_TIME_NS {
            leader.begin(cluster, leader.members);
        }
        leader.deadline_ns = deadline_ns.unwrap_or(u64::MAX);
        if leader.deadline_ns <= leader.safe_ns { Ok(()) } else { leader.check(cluster, node) }
    }
}
