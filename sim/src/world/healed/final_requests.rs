//! The last requests of a run: once the healed set has settled, its nodes must answer everything that they are asked.

use super::HealedPhase;
use super::phase::{Demand, FinalRequest};
use super::serving::ATTEMPTS;
use crate::base::NodeId;
use crate::findings::Finding;
use crate::subject::{AnyAdapter, Command, RequestId};
use crate::world::{ClientRequest, Event, MOST_DRAWS, Observer, Simulator};

impl<O: Observer> Simulator<O> {
    /// Sends a request to each voter of the settled healed set. The leader also gets a write after one election
    /// timeout, and a read after two. Nothing happens any more that could keep the nodes from answering.
    pub(super) fn send_final_requests(&mut self, adapter: &mut dyn AnyAdapter, leader: NodeId) {
        let Some(HealedPhase { healed, election_timeout_ns, .. }) = self.healed_phase else { return };
        // Only voters are asked. The leader may send nothing to other nodes of the healed set, and they would wait for
        // it in vain.
        for node in self.voters_of(leader, healed).collect::<Vec<_>>() {
            self.send_final_request(adapter, node, 0, Demand::Answer, 1);
        }
        self.send_final_request(adapter, leader, election_timeout_ns, Demand::Write, 1);
        self.send_final_request(adapter, leader, 2 * election_timeout_ns, Demand::Read, 1);
    }

    /// Sends a request to `node`, which leaves the client after `after_ns`. Does nothing if the subject has no such
    /// command.
    fn send_final_request(
        &mut self,
        adapter: &mut dyn AnyAdapter,
        node: NodeId,
        after_ns: u64,
        demand: Demand,
        attempts: usize,
    ) {
        let Some(HealedPhase { probe, .. }) = self.healed_phase else { return };
        let id = self.clients[usize::from(probe)].begin();
        let Some(command) = self.draw_command_for(adapter, id, demand) else { return };
        let request = self.make_request(adapter, id, command, false);
        self.send_after_faults(adapter, node, request, after_ns);
        if let Some(phase) = &mut self.healed_phase {
            phase.final_requests.push(FinalRequest { node, id, demand, attempts, is_done: false });
        }
    }

    /// Sends a request that nobody repeats. It leaves its client after `after_ns`.
    pub(super) fn send_after_faults(
        &mut self,
        adapter: &mut dyn AnyAdapter,
        to: NodeId,
        request: ClientRequest,
        after_ns: u64,
    ) {
        let network = self.client_network();
        let delay_ns = self.clients[usize::from(request.id.client)].delay_ns(&network);
        self.trace_request(adapter, to, &request, delay_ns.is_none());
        if let Some(delay_ns) = delay_ns {
            let request = Event::Request { to, attempt: 0, request: Box::new(request) };
            self.queue.push(self.cluster.now_ns + after_ns + delay_ns, request);
        } else {
            adapter.drop_command(request.command);
        }
    }

    /// Draws commands until one is a read or a write, as `demand` says. `None` if the subject seems to have no such
    /// command.
    fn draw_command_for(&mut self, adapter: &mut dyn AnyAdapter, id: RequestId, demand: Demand) -> Option<Command> {
        for _ in 0..MOST_DRAWS {
            let command = self.draw_command(adapter, id);

            if demand == Demand::Answer || command.is_read() == (demand == Demand::Read) {
                return Some(command);
            }
            adapter.drop_command(command);
        }
        None
    }

    /// Called when a node answers a request in the healed phase. `is_done` is false if it has refused the request.
    ///
    /// A leader may refuse a write or a read because it is busy, for example with a change of members that has begun
    /// since. Then it gets another request, as long as there is time for an answer, and at least [`ATTEMPTS`] in all.
    pub(crate) fn note_answer_after_faults(&mut self, adapter: &mut dyn AnyAdapter, id: RequestId, is_done: bool) {
        let Some(phase) = &mut self.healed_phase else { return };
        let (election_timeout_ns, requests) = (phase.election_timeout_ns, &mut phase.final_requests);
        let Some(place) = requests.iter().position(|request| request.id == id) else { return };
        if is_done {
            requests[place].is_done = true;
        } else if let FinalRequest { node, demand: demand @ (Demand::Write | Demand::Read), attempts, .. } =
            requests[place]
            && let needed_ns = self.cluster.now_ns + 3 * election_timeout_ns + 1
            && (needed_ns <= self.ends_ns || attempts < ATTEMPTS)
        {
            requests.swap_remove(place);
            self.ends_ns = self.ends_ns.max(needed_ns);
            self.send_final_request(adapter, node, election_timeout_ns, demand, attempts + 1);
        }
    }

    /// Names a final request that a node has not answered, or that the leader has refused. `None` if there is none.
    pub(super) fn find_unanswered(&self) -> Option<Finding> {
        self.healed_phase.as_ref()?.final_requests.iter().find_map(|request| {
            let FinalRequest { node, id, demand, is_done, .. } = *request;
            match demand {
                _ if self.hosts[node].requests.iter().any(|(open, _)| *open == id) => {
                    Some(Finding::UnansweredFinalRequest { node, id })
                }
                Demand::Write if !is_done => Some(Finding::RefusedFinalWrite { node, id }),
                Demand::Read if !is_done => Some(Finding::RefusedFinalRead { node, id }),
                _ => None,
            }
        })
    }

    /// Names a request or an operation that a node got at any time since it started, and has neither answered nor given
    /// up. `None` if there is none, or if the subject does not [promise](crate::Subject::ENDS_REQUESTS) to end them.
    ///
    /// This is about voters of the healed set, which keep up with a leader that commits, and so must know the outcome.
    /// It is also about connected nodes that know that they were removed: nobody will tell them.
    pub(super) fn find_unended(&self) -> Option<Finding> {
        let HealedPhase { healed, bystanders, settled_under: Some((leader, _)), .. } = *self.healed_phase.as_ref()?
        else {
            return None;
        };
        if !self.cluster.subject.ends_requests {
            return None;
        }
        let is_removed = |node: &NodeId| !self.cluster.membership_of(*node).members().contains(*node);
        let removed = self.cluster.members(bystanders).filter(is_removed);
        self.voters_of(leader, healed).chain(removed).find_map(|node| {
            let host = &self.hosts[node];
            match host.requests.first() {
                Some((id, _)) => Some(Finding::UnendedRequest { node, id: *id }),
                None => (host.operations > 0).then_some(Finding::UnendedOperation { node }),
            }
        })
    }
}
