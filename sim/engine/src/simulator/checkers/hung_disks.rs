//! A server whose disk hangs begins no further terms. It wins pre-votes, which need no write, but never an election.
//! Its replies still spread each new term, and depose the leader that the others have just elected.
//!
//! The others usually get through after a few attempts, so `liveness` seldom sees this.

use std::hash::{Hash, Hasher};

use super::{About, Definition, Part};
use crate::base::{NodeId, NodeSet, PerNode};
use crate::model::findings::Finding;
use crate::simulator::subject::{AnyAdapter, Claim};
use crate::simulator::world::facts::Change;
use crate::simulator::world::{Checked, Cluster, Observer, Start};

/// A checker for [`Subject::CHECKERS`](crate::Subject::CHECKERS) of a Raft that uses PreVote and handles inputs while
/// its writes are in progress.
///
/// A disk hangs if it lacks a term that its server has had for more than the longest
/// [election timeout](crate::Subject::election_timeout_ns). The only voter and the target of a transfer may still
/// campaign. Runs in which clocks are set or stopped are not checked.
///
/// It finds a server whose disk hangs, and that deposes a leader by starting a new term. So a server must start no term
/// while a write has been pending for longer than the longest election timeout.
pub const HUNG_DISKS: About = About {
    name: "hung_disks",
    property: "with PreVote, a server starts no new election while its disk hangs, that is, while an earlier term is \
               still not durable after an election timeout",
};

pub(super) const DEFINITIONS: &[Definition] =
    &[Definition::of(HUNG_DISKS).needs(&[Part::Asked(HUNG_DISKS.name), Part::PreVote, Part::Timeout])];

/// The checker.
#[derive(Clone, PartialEq, Debug, Default)]
pub(super) struct Checker {
    /// By node: a term that its disk may still lack, and when the node entered it, in ns on its own clock.
    entered: PerNode<(u64, u64)>,
    /// By node: the latest term for which a leader has asked it to campaign.
    asked_for: PerNode<u64>,
}

/// `explore` compares states by this hash, and checks no times. So the hash is empty.
impl Hash for Checker {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl Observer for Checker {
    fn started(&mut self, _: &Cluster, start: &Start) -> Checked {
        self.entered[start.node] = (0, 0);
        Ok(())
    }

    fn claimed(&mut self, _: &Cluster, _: NodeId, claim: Claim, _: &dyn AnyAdapter) -> Checked {
        if let Claim::HandsOver { term, to } = claim {
            self.asked_for[to] = self.asked_for[to].max(term.saturating_add(1));
        }
        Ok(())
    }

    fn role_changed(&mut self, cluster: &Cluster, change: &Change) -> Checked {
        let node = change.node;
        let term = change.term();
        let rules = &cluster.rules[node];
        if !cluster.keeps_time || !rules.has_pre_vote || !change.is_new_term() {
            return Ok(());
        }
        let Some((_, longest_ns)) = rules.election_timeout_ns else { return Ok(()) };
        let (earlier, since_ns) = self.entered[node];
        if earlier <= cluster.view.nodes[node].durable.term {
            // The disk has caught up. From now on, measure how long it lacks the new term.
            self.entered[node] = (term, cluster.local_ns(node));
            return Ok(());
        }
        let waited_ns = cluster.local_ns(node).saturating_sub(since_ns);
        // In a run that plays a tape, a node may notice its deadline a little early.
        let hangs = waited_ns > longest_ns.saturating_add(cluster.early_ns)
            && change.adapter.disk(node).state().term_and_vote.is_some();
        // It campaigns on its own initiative, and is not the only voter.
        let disrupts = change.now.term_and_vote.voted_for == Some(node)
            && term > self.asked_for[node]
            && !cluster.membership_of(node).is_quorum(NodeSet::default().with(node));
        if hangs && disrupts && cluster.subject.asks_for(HUNG_DISKS) {
            return Err(Finding::CampaignsWithHungDisk { node, term, earlier, waited_ns, longest_ns }.boxed());
        }
        Ok(())
    }
}
