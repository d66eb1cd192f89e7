//! Once a healthy quorum has settled, its members must answer everything that they are asked.

use super::serving::ATTEMPTS;
use crate::base::NodeId;
use crate::model::findings::Finding;
use crate::simulator::subject::{AnyAdapter, RequestId, Response};
use crate::simulator::world::Simulator;
use crate::simulator::world::recovery::prober::MAX_DRAWS;

#[derive(Clone, Debug)]
pub(super) struct FinalRequests(Vec<FinalRequest>);

#[derive(Clone, Copy, Debug)]
struct FinalRequest {
    node: NodeId,
    id: RequestId,
    demand: Demand,
    /// How many requests the node has got for this demand, with this one.
    attempts: usize,
    /// True once the node has answered that the command took effect.
    is_done: bool,
}

/// What a node must do with a request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Demand {
    /// Answer it. The node may refuse it, because it may not lead.
    Answer,
    /// Carry it out. It is a write.
    Write,
    /// Carry it out. It is a read.
    Read,
}

impl FinalRequests {
    /// Sends a request to each working voter. The leader also gets a write after one election timeout, and a read after
    /// two. Nothing happens any more that could keep the nodes from answering.
    pub(super) fn send(sim: &mut Simulator, adapter: &mut dyn AnyAdapter, leader: NodeId) -> Self {
        // Only voters are asked. The leader may send nothing to other members, and they would wait for it in vain.
        let of_voters = sim.working_voters(leader).map(|node| (node, Demand::Answer, 0));
        let all = of_voters.chain([(leader, Demand::Write, 1), (leader, Demand::Read, 2)]);
        Self(
            all.filter_map(|(node, demand, timeouts)| sim.send_final_request(adapter, node, demand, timeouts))
                .collect(),
        )
    }

    /// A leader may refuse a write or a read because it is busy, for example with a new membership change. It then gets
    /// another request, as long as there is time for an answer, and at least [`ATTEMPTS`] in all. After such a retry,
    /// returns the time until which the stage must go on.
    pub(super) fn node_replies(
        &mut self,
        sim: &mut Simulator,
        adapter: &mut dyn AnyAdapter,
        id: RequestId,
        response: &Response<()>,
    ) -> Option<u64> {
        let index = self.0.iter().position(|request| request.id == id)?;
        let FinalRequest { node, demand, attempts, .. } = self.0[index];
        let is_done = matches!(response, Response::Done { .. });
        // A retry is sent after one timeout, and has two more for its answer.
        let needed_ns = sim.cluster.now_ns + 3 * sim.timeout_ns() + 1;
        if is_done || demand == Demand::Answer || (needed_ns > sim.ends_ns && attempts >= ATTEMPTS) {
            self.0[index].is_done |= is_done;
            return None;
        }
        self.0.swap_remove(index);
        let again = sim.send_final_request(adapter, node, demand, 1);
        self.0.extend(again.map(|request| FinalRequest { attempts: attempts + 1, ..request }));
        Some(needed_ns.max(sim.ends_ns))
    }

    /// Names a request that a node has not answered, or that the leader has refused.
    pub(super) fn find_unanswered(&self, sim: &Simulator) -> Option<Finding> {
        self.0.iter().find_map(|&FinalRequest { node, id, demand, is_done, .. }| match demand {
            _ if sim.hosts[node].requests.iter().any(|(open, _)| *open == id) => {
                Some(Finding::UnansweredFinalRequest { node, id })
            }
            Demand::Write if !is_done => Some(Finding::RefusedFinalWrite { node, id }),
            Demand::Read if !is_done => Some(Finding::RefusedFinalRead { node, id }),
            _ => None,
        })
    }
}

impl Simulator {
    /// Sends `node` a request for `demand` after this many `timeouts`. `None` if the subject has no such command.
    fn send_final_request(
        &mut self,
        adapter: &mut dyn AnyAdapter,
        node: NodeId,
        demand: Demand,
        timeouts: u64,
    ) -> Option<FinalRequest> {
        let client = self.writing_client();
        let id = self.begin_probe(client);
        let command = self.draw_probe(adapter, id, MAX_DRAWS, &|_, command| {
            demand == Demand::Answer || command.is_read() == (demand == Demand::Read)
        })?;
        self.send_probe(adapter, (id, command), node, timeouts * self.timeout_ns());
        Some(FinalRequest { node, id, demand, attempts: 1, is_done: false })
    }
}
