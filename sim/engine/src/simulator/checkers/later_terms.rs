//! A server that hears of a later term adopts it (§5.1; Figure 2, rules for all servers). Otherwise a deposed leader
//! keeps leading.

use super::{About, Definition, Part};
use crate::base::NodeId;
use crate::model::findings::Finding;
use crate::simulator::world::{Checked, Cluster, Observer};

/// A checker for [`Subject::CHECKERS`](crate::Subject::CHECKERS) of a Raft. It needs
/// [`Outputs::hears_term`](crate::Outputs::hears_term).
///
/// It finds a reply whose later term is ignored. Call `hears_term` for each message that the server receives, with the
/// exceptions that this function lists.
pub const LATER_TERMS: About =
    About { name: "later_terms", property: "a server adopts a later term that it finds in any request or reply" };

pub(super) const DEFINITIONS: &[Definition] = &[Definition::of(LATER_TERMS)
    .source("Raft paper, section 5.1")
    .needs(&[Part::Asked(LATER_TERMS.name), Part::HeardTerms])];

/// The checker.
#[derive(Clone, PartialEq, Hash, Debug, Default)]
pub(super) struct Checker;

impl Observer for Checker {
    fn term_handled(&mut self, cluster: &Cluster, node: NodeId, heard: u64) -> Checked {
        let own = cluster.seen(node).term_and_vote.term;
        if own >= heard || !cluster.subject.asks_for(LATER_TERMS) {
            return Ok(());
        }
        Err(Finding::IgnoresLaterTerm { node, later: heard, own }.boxed())
    }
}
