//! Changes of members. One that concerns several servers goes through a joint configuration.

use raft::eraftpb::{ConfChangeSingle, ConfChangeType, ConfChangeV2, ConfState};
use sim::raft::{ChangeOutcome, Membership, NodeId, NodeSet, Outputs};

use crate::connection::{node, server_id};
use crate::server::Server;

impl Server {
    pub fn change_members(&mut self, goal: Membership, out: &mut Outputs<Self>) {
        if !self.leads() {
            return out.end_change(ChangeOutcome::Refused);
        }
        let now = self.members;
        let all = now.members().union(goal.members());
        let mut changed = Vec::from_iter(all.iter().filter(|node| role(now, *node) != role(goal, *node)));
        // A request that changes nothing adds a voter a second time.
        if changed.is_empty() {
            changed.extend(goal.voters.iter().next());
        }
        let outgoing = if changed.len() > 1 { now.voters } else { NodeSet::default() };
        let changes = changed.into_iter().map(|node| ConfChangeSingle {
            change_type: role(goal, node),
            node_id: server_id(node),
            ..ConfChangeSingle::default()
        });
        let change = ConfChangeV2 { changes: changes.collect(), ..ConfChangeV2::default() };
        // While another change is under way, the crate appends an empty entry in its place, and reports no error.
        let is_ignored = self.node.raft.has_pending_conf() || !now.outgoing.is_empty();
        // The checkers need the whole configuration.
        let context = vec![goal.voters.0, outgoing.0, goal.learners.0];
        if self.node.propose_conf_change(context, change).is_err() || is_ignored {
            return out.end_change(ChangeOutcome::Refused);
        }
        self.change = Some(self.node.raft.raft_log.last_index());
    }

    /// Ends the open change, once it is applied and no longer joint.
    pub fn answer_change(&mut self, out: &mut Outputs<Self>) {
        if self.members.outgoing.is_empty() && self.change.take_if(|index| *index <= self.applied).is_some() {
            out.end_change(ChangeOutcome::Done);
        }
    }
}

/// The change that gives `node` its role in `members`.
fn role(members: Membership, node: NodeId) -> ConfChangeType {
    match (members.voters.contains(node), members.learners.contains(node)) {
        (true, _) => ConfChangeType::AddNode,
        (_, true) => ConfChangeType::AddLearnerNode,
        _ => ConfChangeType::RemoveNode,
    }
}

/// The configuration in the context of an entry.
pub fn from_context(context: &[u8]) -> Option<Membership> {
    let [voters, outgoing, learners] = <[u8; 3]>::try_from(context).ok()?.map(NodeSet);
    Some(Membership { voters, outgoing, learners })
}

pub fn membership(state: &ConfState) -> Membership {
    let set = |ids: &[u64]| ids.iter().map(|id| node(*id)).collect();
    Membership { voters: set(&state.voters), outgoing: set(&state.voters_outgoing), learners: set(&state.learners) }
}
