//! Three duties of a leader. Neglecting one does visible harm only in rare runs, so they are checked directly.
//!
//! - It makes a learner a voter by itself only once the learner has caught up (dissertation §4.2.1). At the least, the
//!   learner must have the entry that added it, and an entry of the leader's term.
//! - It leaves a joint configuration as soon as that is committed (§4.3). It must not wait until it is idle, which may
//!   never happen under load.
//! - It holds no lease after it has asked another server to campaign (§6.4.1). That request may arrive at any later
//!   time, and voters do not ignore such a candidate.

use std::hash::{Hash, Hasher};

use super::{About, Definition, Part};
use crate::base::{Membership, NodeId, PerNode};
use crate::model::findings::Finding;
use crate::simulator::subject::{AnyAdapter, AnyNode, Claim, Observation, Role};
use crate::simulator::world::facts::Change;
use crate::simulator::world::{Appended, Checked, Cluster, Observer};

/// A checker for [`Subject::CHECKERS`](crate::Subject::CHECKERS). Its rules need `claim`, `log_membership` and
/// `lease_vouchers`. Promotions are not checked while an operation is open, so call `end_operation`. A subject whose
/// operators end joint configurations sets
/// [`Options::redirects_joint_changes`](crate::Options::redirects_joint_changes).
pub const LEADER_DUTIES: About = About {
    name: "leader_duties",
    property: "a leader promotes only learners that have caught up, leaves a joint configuration once it is committed, \
               and holds no lease after it starts a leadership transfer",
};

pub(super) const DEFINITIONS: &[Definition] = &[Definition::of(LEADER_DUTIES)
    .source("Raft dissertation, sections 4.2.1, 4.3 and 6.4.1")
    .needs(&[Part::Asked(LEADER_DUTIES.name)])
    .needs_all_entries()];

/// The checker.
#[derive(Clone, PartialEq, Debug, Default)]
pub(super) struct Checker {
    /// By node: the last term in which it has asked another one to campaign, or 0.
    transferred_in: PerNode<u64>,
}

/// `explore` compares states by this hash. It ignores transfers, which would only multiply the states.
impl Hash for Checker {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

/// Returns `finding` as an error if the subject has enabled this checker.
#[cold]
fn fail_if_enabled(cluster: &Cluster, finding: Finding) -> Checked {
    match cluster.subject.asks_for(LEADER_DUTIES) {
        true => Err(finding.boxed()),
        false => Ok(()),
    }
}

/// Called when a leader appends the configuration `next` without a request from an operator. Checks that each learner
/// that becomes a voter has caught up.
#[cold]
fn check_promotions(cluster: &Cluster, change: &Change, next: Membership) -> Checked {
    let node = change.node;
    let term = change.term();
    let view = &cluster.view;
    let Some(before) = view.configurations.in_force(node) else { return Ok(()) };
    let first_of_term = view.nodes[node].log.partition_point(|entry| entry.term < term) as u64 + 1;
    for learner in cluster.members(before.learners.intersection(next.voters)) {
        let needed = first_of_term.max(added_at(cluster, node, learner));
        let has = view.nodes[learner].acknowledged.in_term(term);
        // Without `makes_promises`, the subject does not report acknowledgements.
        if has < needed && view.makes_promises {
            return fail_if_enabled(cluster, Finding::EarlyPromotion { node, learner, has, needed });
        }
    }
    Ok(())
}

/// The index of the entry in the log of `leader` that added `learner`. 0 if the log does not have that entry.
fn added_at(cluster: &Cluster, leader: NodeId, learner: NodeId) -> u64 {
    let configurations = &cluster.view.configurations;
    let logged = configurations.logged(leader);
    let as_learner = logged.iter().rev().take_while(|(_, membership)| membership.is_learner(learner));
    let earliest = as_learner.last().map_or(0, |(index, _)| *index);
    // If that is the first configuration in the log, the learner may have been added before the log begins.
    let is_first = logged.first().is_some_and(|(index, _)| *index == earliest);
    let was_added_before = is_first && configurations.base(leader).is_none_or(|base| base.is_learner(learner));
    if was_added_before { 0 } else { earliest }
}

impl Observer for Checker {
    fn claimed(&mut self, _: &Cluster, node: NodeId, claim: Claim, _: &dyn AnyAdapter) -> Checked {
        if let Claim::HandsOver { term, .. } = claim {
            self.transferred_in[node] = term;
        }
        Ok(())
    }

    #[inline(always)]
    fn leads(&mut self, cluster: &Cluster, node: NodeId, now: &Observation, subject: &dyn AnyNode) -> Checked {
        let term = now.term_and_vote.term;
        if self.transferred_in[node] != term || subject.lease_vouchers(cluster.local_ns(node)).is_empty() {
            return Ok(());
        }
        fail_if_enabled(cluster, Finding::LeaseAfterHandover { node, term })
    }

    #[inline]
    fn appended(&mut self, cluster: &Cluster, change: &Change, appended: &Appended) -> Checked {
        match appended.membership {
            Some(next) if appended.known.is_none() && change.stays_leader() && !appended.is_operated => {
                check_promotions(cluster, change, next)
            }
            _ => Ok(()),
        }
    }

    #[inline(always)]
    fn stepped(&mut self, cluster: &Cluster, change: &Change) -> Checked {
        let Change { node, now, .. } = *change;
        // The leader has committed a joint configuration, and has appended nothing in this step. If it has appended
        // other entries, it may leave the joint configuration at its next commit.
        if change.moves_commit
            && now.membership.is_some_and(Membership::is_joint)
            && now.role == Role::Leader
            && now.last_index == change.before.last_index
            && !cluster.subject.options.redirects_joint_changes
            && cluster.view.configurations.joint_at(node).is_some_and(|index| index <= now.commit_index)
        {
            return fail_if_enabled(cluster, Finding::StaysJoint { node });
        }
        Ok(())
    }
}
