//! Duties of a leader whose neglect does harm only in rare runs. So they are checked where they are neglected.
//!
//! - It makes a learner a voter by itself only once the learner has caught up (dissertation §4.2.1). At the least, the learner
//!   must have the entry that added it, and an entry of the leader's term.
//! - It leaves a joint configuration as soon as that is committed (§4.3). Under load, it cannot wait for a pause.
//! - It holds no lease after it has asked another server to campaign (§6.4.1). That request may arrive at any later time, and
//!   voters do not ignore such a candidate.

use std::hash::{Hash, Hasher};

use super::About;
use crate::base::{Membership, NodeId, PerNode};
use crate::findings::Finding;
use crate::subject::{AnyAdapter, AnyNode, Claim, Observation, Role};
use crate::world::facts::Change;
use crate::world::{Appended, Checked, Cluster, Observer};

/// A checker for [`Subject::CHECKERS`](crate::Subject::CHECKERS). Its rules need `claim`, `log_membership` and
/// `lease_vouchers`. Promotions are not judged while an operation is open, so call `end_operation`. A subject whose
/// operators end joint configurations sets [`REDIRECTS_JOINT_CHANGES`](crate::Subject::REDIRECTS_JOINT_CHANGES).
pub const LEADER_DUTIES: About = About {
    name: "leader_duties",
    property: "a leader promotes only learners that have caught up, leaves a joint configuration once it is committed, \
               and holds no lease after it starts a leadership transfer",
};

pub(super) const ABOUT: &[About] = &[LEADER_DUTIES];

/// The checker.
#[derive(Clone, PartialEq, Debug, Default)]
pub(super) struct Checker {
    /// By node: the last term in which it has asked another one to campaign, or 0.
    handed_over_in: PerNode<u64>,
}

/// The hash ignores handovers, so that they do not add to the states of a search.
impl Hash for Checker {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

/// Fails if the subject has asked for this checker.
#[cold]
fn neglects(cluster: &Cluster, finding: Finding) -> Checked {
    match cluster.subject.asks_for(LEADER_DUTIES) {
        true => Err(finding.boxed()),
        false => Ok(()),
    }
}

/// A leader has appended the configuration `next`, which no operator has asked for.
#[cold]
fn check_promotions(cluster: &Cluster, change: &Change, next: Membership) -> Checked {
    let (node, term, view) = (change.node, change.term(), &cluster.view);
    let Some(before) = view.configurations.in_force(node) else { return Ok(()) };
    let first_of_term = view.nodes[node].log.partition_point(|entry| entry.term < term) as u64 + 1;
    for learner in cluster.members(before.learners.intersection(next.voters)) {
        let as_learner = view.configurations.logged(node).iter().rev().take_while(|(_, it)| it.is_learner(learner));
        let needed = as_learner.last().map_or(0, |(added_at, _)| *added_at);
        // The log may have lost the entry that added it, and then has only later configurations.
        let is_first = view.configurations.logged(node).first().is_some_and(|(index, _)| *index == needed);
        let was_there = is_first && view.configurations.base(node).is_none_or(|base| base.is_learner(learner));
        let needed = first_of_term.max(if was_there { 0 } else { needed });
        let has = view.nodes[learner].acknowledged.in_term(term);
        if has < needed && view.makes_promises {
            return neglects(cluster, Finding::EarlyPromotion { node, learner, has, needed });
        }
    }
    Ok(())
}

impl Observer for Checker {
    fn claimed(&mut self, _: &Cluster, node: NodeId, claim: Claim, _: &dyn AnyAdapter) -> Checked {
        if let Claim::HandsOver { term, .. } = claim {
            self.handed_over_in[node] = term;
        }
        Ok(())
    }

    #[inline(always)]
    fn leads(&mut self, cluster: &Cluster, node: NodeId, now: &Observation, subject: &dyn AnyNode) -> Checked {
        let term = now.term_and_vote.term;
        if self.handed_over_in[node] != term || subject.lease_vouchers(cluster.local_ns(node)).is_empty() {
            return Ok(());
        }
        neglects(cluster, Finding::LeaseAfterHandover { node, term })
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
        let (node, now) = (change.node, change.now);
        // A step that has appended other entries may leave the joint configuration to the next commit.
        if change.moves_commit
            && now.membership.is_some_and(Membership::is_joint)
            && now.role == Role::Leader
            && now.last_index == change.before.last_index
            && !cluster.subject.redirects_joint_changes
            && cluster.view.configurations.joint_at(node).is_some_and(|index| index <= now.commit_index)
        {
            return neglects(cluster, Finding::StaysJoint { node });
        }
        Ok(())
    }
}
