//! A leader that has not heard from a quorum for too long stops leading (CheckQuorum, dissertation §6.2). Its clients
//! can then turn to a leader that has been elected since, or will be.
//!
//! This is judged whenever the leader handles a deadline, by the messages that were delivered to it and by its own
//! timers. What the leader itself counts as a sign of life makes no difference. No other checker notices a leader that
//! goes on for ever, since that violates no other property of Raft.

use std::hash::{Hash, Hasher};

use super::About;
use crate::base::{MAX_NODES, Membership, NodeId, NodeSet};
use crate::findings::Finding;
use crate::schedule::Effect;
use crate::subject::Role;
use crate::world::{Checked, Cluster, Envelope, Observer, Start};

const NAME: &str = "check_quorum";

pub(super) const ABOUT: &[About] =
    &[About { name: NAME, property: "a leader steps down if no quorum replies within its CheckQuorum timeout" }];

/// Remembers when each node last heard from each other node.
#[derive(Clone, PartialEq, Debug, Default)]
pub(super) struct Contacts {
    /// By receiver and sender: when the last message arrived, in ns.
    heard_ns: [[u64; MAX_NODES]; MAX_NODES],
    /// By node: the term that it was last seen to lead.
    leaderships: [Option<Leadership>; MAX_NODES],
}

/// A term and a configuration in which a node leads.
#[derive(Clone, Copy, PartialEq, Debug)]
struct Leadership {
    term: u64,
    /// The number of the configuration among all that the node has used. Equal configurations have different numbers if
    /// there was another one in between: meanwhile the leader did not have to hear from the members that came back.
    configuration: u64,
    /// When the node was first seen to lead this term with this configuration, in ns. It need not have heard from a
    /// quorum before.
    since_ns: u64,
}

impl Contacts {
    /// Called when `node` receives a message from `from`. `now_ns` is the time on a clock that all nodes share.
    #[inline]
    pub(super) fn heard(&mut self, node: NodeId, from: NodeId, now_ns: u64) {
        if let Some(of_node) = self.heard_ns.get_mut(node.index())
            && let Some(heard_ns) = of_node.get_mut(from.index())
        {
            *heard_ns = now_ns;
        }
    }

    /// Called when `node` has handled a deadline at `now_ns`, and still leads `term`. Checks that it has heard from a
    /// quorum since `silent_since_ns`, as its settings demand. Both times are those of a clock that all nodes share.
    ///
    /// `membership` is the configuration that the node uses, and `configuration` its number among all that it has used.
    ///
    /// # Errors
    /// Where the node has led since before that time, and has not heard from a quorum since.
    pub(super) fn check_goes_on(
        &mut self,
        node: NodeId,
        term: u64,
        (configuration, membership): (u64, Membership),
        silent_since_ns: u64,
        now_ns: u64,
    ) -> Checked {
        let (Some(leadership), Some(heard_ns)) =
            (self.leaderships.get_mut(node.index()), self.heard_ns.get(node.index()))
        else {
            return Ok(());
        };
        let since_ns = match *leadership {
            Some(before) if (before.term, before.configuration) == (term, configuration) => before.since_ns,
            _ => leadership.insert(Leadership { term, configuration, since_ns: now_ns }).since_ns,
        };
        if since_ns >= silent_since_ns {
            return Ok(());
        }
        let is_present = |other: &NodeId| *other == node || heard_ns[other.index()] >= silent_since_ns;
        let present = NodeId::all(MAX_NODES as u8).filter(is_present).fold(NodeSet::default(), NodeSet::with);
        if membership.is_quorum(present) {
            return Ok(());
        }
        let heard = present.without(node);
        Err(match heard.is_empty() {
            true => Finding::LeadsAlone { node, term, membership }.boxed(),
            false => Finding::LeadsWithoutQuorum { node, term, heard: heard.into(), membership }.boxed(),
        })
    }
}

/// The checker.
#[derive(Clone, PartialEq, Debug, Default)]
pub(super) struct Checker {
    /// `None` in runs in which no leader has to stop leading.
    contacts: Option<Box<Contacts>>,
    /// True once a node has started, and with it was decided whether `contacts` are needed.
    is_prepared: bool,
}

/// The hash ignores everything: a search has no times to judge by.
impl Hash for Checker {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl Observer for Checker {
    fn started(&mut self, cluster: &Cluster, _: &Start) -> Checked {
        if !std::mem::replace(&mut self.is_prepared, true) && cluster.knows_timers() {
            let schedule = &cluster.schedule;
            let has_check_quorum = |node| cluster.rules[node].check_quorum_ns.is_some();
            let upgrades = schedule.has(|effect| *effect == Effect::Upgrade);
            let may_give_up = upgrades || NodeId::all(schedule.nodes).any(has_check_quorum);
            self.contacts = may_give_up.then(Box::default);
        }
        Ok(())
    }

    #[inline]
    fn delivered(&mut self, cluster: &Cluster, envelope: &Envelope) {
        self.taken_up(cluster, envelope.from, envelope.to);
    }

    #[inline]
    fn taken_up(&mut self, cluster: &Cluster, from: NodeId, node: NodeId) {
        if let Some(contacts) = &mut self.contacts {
            contacts.heard(node, from, cluster.moment(node));
        }
    }

    fn deadline_handled(&mut self, cluster: &Cluster, node: NodeId) -> Checked {
        let Some(contacts) = &mut self.contacts else { return Ok(()) };
        let seen = cluster.seen(node);
        if seen.role != Role::Leader || !cluster.running.contains(node) {
            return Ok(());
        }
        let Some(check_quorum_ns) = cluster.rules[node].check_quorum_ns else { return Ok(()) };
        let Some(silent_since_ns) = cluster.moment_before(node, check_quorum_ns) else { return Ok(()) };
        // A leader may use one timer for this and for the end of a transfer, so each transfer starts the time anew.
        let changes = cluster.view.nodes[node].configuration + cluster.view.asked_transfers.len() as u64;
        let membership = (changes, cluster.membership_of(node));
        contacts.check_goes_on(node, seen.term_and_vote.term, membership, silent_since_ns, cluster.moment(node))
    }
}
