//! What an operator may ask the cluster to do during a run.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::error::PlanError;
use crate::base::{NodeId, NodeSet};

/// Something that an operator asks the leader to do. A protocol that does not support it ignores it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Operation {
    /// Give the leadership to another node.
    TransferLeadership {
        /// The node that is to lead. It may be down, or not a member.
        to: NodeId,
    },
    /// Change the configuration to exactly these members.
    ChangeMembership {
        /// The nodes that vote. Never empty.
        voters: NodeSet,
        /// The nodes that receive the log and do not vote. None of them is among the voters.
        learners: NodeSet,
    },
}

/// The kinds of operations that a `Nemesis` may draw.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OperationClass {
    /// [`Operation::TransferLeadership`].
    TransferLeadership,
    /// [`Operation::ChangeMembership`]. With it, a cluster may also start without some of the nodes.
    ChangeMembership,
}

/// An operation, and when an operator asks for it.
///
/// The operation goes to the node that leads the latest term, as far as the running nodes know. Where no node leads, it
/// is dropped. To try it several times, put it into the plan several times.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TimedOperation {
    /// When the operator asks, in nanoseconds since the start of the run.
    pub at_ns: u64,
    /// What the operator asks for.
    pub operation: Operation,
}

/// The operation as traces show it.
impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::TransferLeadership { to } => write!(f, "transfer the leadership to {to}"),
            Self::ChangeMembership { voters, learners: NodeSet(0) } => write!(f, "change the members to {voters}"),
            Self::ChangeMembership { voters, learners } => {
                write!(f, "change the members to {voters}, with the learners {learners}")
            }
        }
    }
}

impl Operation {
    /// Adapts the operation to a cluster without the node `gone`, in which each higher id is lower by one.
    #[doc(hidden)]
    pub fn renumber_without(&mut self, gone: NodeId) {
        let sets = |nodes: NodeSet| nodes.renumbered_without(gone);
        match self {
            Self::TransferLeadership { to } => *to = to.renumbered_without(gone),
            Self::ChangeMembership { voters, learners } => (*voters, *learners) = (sets(*voters), sets(*learners)),
        }
    }

    /// Checks that the operation makes sense in a cluster of `nodes` nodes.
    pub(crate) fn validate(&self, nodes: u8) -> Result<(), PlanError> {
        let all = NodeSet::all(nodes);
        let wrong = |problem| Err(PlanError { field: "operations", problem });
        match *self {
            Self::TransferLeadership { to } if !all.contains(to) => wrong(format!("there is no {to}")),
            Self::ChangeMembership { voters: NodeSet(0), .. } => {
                wrong("a configuration needs at least one voter".to_owned())
            }
            Self::ChangeMembership { voters, learners } if !voters.union(learners).is_within(all) => {
                wrong(format!("voters {voters:?} and learners {learners:?} must all be among {all:?}"))
            }
            Self::ChangeMembership { voters, learners } if !voters.intersection(learners).is_empty() => {
                wrong(format!("voters {voters:?} and learners {learners:?} overlap"))
            }
            _ => Ok(()),
        }
    }
}
