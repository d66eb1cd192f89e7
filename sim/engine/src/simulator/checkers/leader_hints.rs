//! A server that refuses a request may name the leader. If the server does not lead, it must not name itself. The
//! client would otherwise come back to it again and again.

use super::{Definition, Part};
use crate::base::NodeId;
use crate::model::findings::Finding;
use crate::simulator::subject::{Response, Role};
use crate::simulator::world::{Answered, Checked, Cluster, Observer};

const NAME: &str = "leader_hints";

pub(super) const DEFINITIONS: &[Definition] =
    &[Definition::new(NAME, "a server that is not the leader never redirects a client to itself")
        .needs(&[Part::State])
        .needs_requests_at_servers()];

/// Checks that `node`, which tells a client that `leader` leads, does not wrongly name itself. `role` is the role of
/// `node`.
///
/// # Errors
/// If the node names itself and does not lead.
pub(super) fn check_named(node: NodeId, role: Role, leader: NodeId) -> Checked {
    if leader != node || role == Role::Leader {
        return Ok(());
    }
    Err(Finding::FalseHint { node }.boxed())
}

/// The checker. It remembers nothing.
#[derive(Clone, PartialEq, Hash, Debug, Default)]
pub(super) struct Checker;

impl Observer for Checker {
    #[inline]
    fn answered(&mut self, cluster: &Cluster, answered: &Answered<'_>) -> Checked {
        match answered.response {
            Response::NotLeader { leader: Some(leader) } if cluster.view.shows_roles => {
                check_named(answered.node, cluster.seen(answered.node).role, *leader)
            }
            _ => Ok(()),
        }
    }
}
