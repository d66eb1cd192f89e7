//! A node keeps a timer for each request whose outcome it may never hear of. Otherwise its client waits for ever.
//!
//! A leader may never answer a request that a follower has forwarded. And no leader sends the log to a node that is no
//! member. `liveness` notices such requests only if the node is among those that recover.

use std::hash::{Hash, Hasher};

use super::{About, Definition, Part};
use crate::base::NodeId;
use crate::model::findings::Finding;
use crate::simulator::subject::{RequestId, Role};
use crate::simulator::world::{Answered, Arrival, Checked, Cluster, Observer, Start};

/// A checker for [`Subject::CHECKERS`](crate::Subject::CHECKERS). It needs `observe`.
pub const STRANDED_REQUESTS: About = About {
    name: "stranded_requests",
    property: "a server that waits for the outcome of a forwarded request, or of any request after its own removal, \
               keeps a timer to retry or give up",
};

pub(super) const DEFINITIONS: &[Definition] =
    &[Definition::of(STRANDED_REQUESTS).needs(&[Part::Asked(STRANDED_REQUESTS.name)]).needs_requests_at_servers()];

/// The maximum length of `forwarded`. The checker does not remove the requests that nodes give up, so it drops the
/// oldest ones.
const REMEMBERED: usize = 32;

/// The checker.
#[derive(Clone, PartialEq, Debug, Default)]
pub(super) struct Checker {
    /// The requests that nodes got while they did not lead, and have not answered.
    forwarded: Vec<(NodeId, RequestId)>,
    /// True if the subject has enabled this checker.
    is_asked_for: bool,
}

impl Checker {
    fn forget(&mut self, node: NodeId, id: RequestId) {
        if let Some(position) = self.forwarded.iter().rposition(|known| *known == (node, id)) {
            self.forwarded.remove(position);
        }
    }
}

/// `explore` compares states by this hash. It ignores how requests arrived, which would only multiply the states.
impl Hash for Checker {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl Observer for Checker {
    fn started(&mut self, cluster: &Cluster, _: &Start) -> Checked {
        self.is_asked_for = cluster.subject.asks_for(STRANDED_REQUESTS);
        Ok(())
    }

    fn arrived(&mut self, cluster: &Cluster, &Arrival { node, id, is_open_here, .. }: &Arrival) {
        self.forget(node, id);
        // The earlier attempt may be a proposal, which waits for the next leader without a timer.
        if cluster.seen(node).role != Role::Leader && !is_open_here && self.is_asked_for {
            if self.forwarded.len() == REMEMBERED {
                self.forwarded.remove(0);
            }
            self.forwarded.push((node, id));
            debug_assert!(self.forwarded.len() <= REMEMBERED);
        }
    }

    #[inline]
    fn answered(&mut self, _: &Cluster, answered: &Answered<'_>) -> Checked {
        self.forget(answered.node, answered.id);
        Ok(())
    }

    fn waits_for_peers(&mut self, cluster: &Cluster, node: NodeId, open: &[(RequestId, bool)]) -> Checked {
        // A node whose disk has lost a part of the log may have to stop for ever.
        if !self.is_asked_for
            || !cluster.view.shows_roles
            || !cluster.is_server(node)
            || cluster.seen(node).role == Role::Leader
            || cluster.view.nodes[node].lost_log_in.is_some()
        {
            return Ok(());
        }
        // The flag of an open request is true for a read.
        let finding = match open.iter().find(|(id, _)| self.forwarded.contains(&(node, *id))) {
            Some((_, true)) => Finding::StrandedRead { node },
            Some((_, false)) => Finding::StrandedCommand { node },
            None if cluster.membership_of(node).members().contains(node) => return Ok(()),
            None => Finding::StrandedProposals { node, count: open.len() as u64 },
        };
        Err(finding.boxed())
    }
}
