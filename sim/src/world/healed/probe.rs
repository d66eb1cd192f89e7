//! The probing client. After the faults it is the only one that goes on, and sends writes until the healed set answers
//! one. In some runs, it only reads until a read is answered.

use super::HealedPhase;
use crate::base::{MAX_NODES, NodeId, NodeSet};
use crate::schedule::Network;
use crate::subject::{AnyAdapter, Command, RequestId, Response};
use crate::trace::Source;
use crate::world::{AnswerText, Event, MOST_DRAWS, Observer, Simulator};

/// The client gives up a request after this many longest election timeouts.
const PROBE_PATIENCE: u64 = 2;
/// The client sends the next request after one longest election timeout divided by this number.
const PROBE_PAUSE: u64 = 8;

impl<O: Observer> Simulator<O> {
    /// The network between clients and nodes. Nothing goes wrong in it once the faults are over.
    pub(crate) fn client_network(&self) -> Network {
        if self.is_healed() { self.cluster.schedule.network.calm() } else { self.cluster.schedule.network }
    }

    /// True if `client` is the probing client.
    pub(crate) fn is_probe(&self, client: u16) -> bool {
        self.healed_phase.as_ref().is_some_and(|phase| phase.probe == client)
    }

    /// Sends the next write of the probing client: to the leader if the client was told of one, or else to the next
    /// node of the healed set. Does nothing once a write is answered. The healed set then gets other requests in the
    /// session of this client, and nodes forget the earlier requests of a session when a later one comes.
    pub(crate) fn send_probe(&mut self, adapter: &mut dyn AnyAdapter) {
        let Some(HealedPhase {
            healed,
            hung,
            probe,
            last_asked,
            hints_followed,
            election_timeout_ns,
            write_index: None,
            ..
        }) = self.healed_phase
        else {
            return;
        };
        let request = self.new_request(adapter, probe);
        let id = request.id;
        let network = self.client_network();
        let client = &mut self.clients[usize::from(probe)];
        // Two nodes may each name the other one as the leader. So the client does not follow hints for ever: after as
        // many as the healed set has nodes, it goes on to the next node.
        let is_reachable = |node: &NodeId| healed.union(hung).contains(*node);
        let hint = client.leader().filter(is_reachable).filter(|_| hints_followed < healed.len());
        let next = next_of(healed, last_asked);
        let to = hint.unwrap_or(next);
        let delay_ns = client.delay_ns(&network);
        self.trace_request(adapter, to, &request, delay_ns.is_none());
        if let Some(delay_ns) = delay_ns {
            let request = Event::Request { to, attempt: 0, request: Box::new(request) };
            self.queue.push(self.cluster.now_ns + delay_ns, request);
        }
        let gives_up_ns = self.cluster.now_ns + PROBE_PATIENCE * election_timeout_ns;
        self.queue.push(gives_up_ns, Event::RequestTimesOut { id, attempt: 1 });
        if let Some(phase) = &mut self.healed_phase {
            match hint {
                Some(_) => phase.hints_followed += 1,
                None => (phase.last_asked, phase.hints_followed) = (next, 0),
            }
        }
    }

    /// Draws a confirmed read for the probing client, as long as it only reads. `None` if it writes. If the subject seems to
    /// have no such read, the client writes from now on.
    pub(crate) fn draw_idle_read(&mut self, adapter: &mut dyn AnyAdapter, id: RequestId) -> Option<Command> {
        if !self.healed_phase.as_ref()?.is_idle {
            return None;
        }
        for _ in 0..MOST_DRAWS {
            let command = self.draw_command(adapter, id);
            if command.is_confirmed_read {
                return Some(command);
            }
            adapter.drop_command(command);
        }
        self.healed_phase.as_mut()?.is_idle = false;
        None
    }

    /// Schedules the next write of the probing client, if none is answered yet. Called when a request of the client is
    /// answered or given up, and when the healed set must settle again.
    pub(crate) fn schedule_probe(&mut self) {
        if let Some(HealedPhase { probe, election_timeout_ns, write_index: None, .. }) = self.healed_phase {
            self.trace.leads_to(Source::Client(probe));
            let at_ns = self.cluster.now_ns + election_timeout_ns / PROBE_PAUSE;
            self.queue.push(at_ns, Event::ClientWakes { client: probe });
        }
    }

    /// Called when an answer arrives at a client. If the probing client only reads, it may write from now on. If it learns
    /// that its write took effect, its log index is remembered. Where the answer names no index, the highest
    /// commit index of the healed set takes its place.
    pub(crate) fn note_probe_answer(&mut self, id: RequestId, response: &Response<AnswerText>) {
        let Response::Done { index, .. } = response else { return };
        let Some(phase) = &mut self.healed_phase else { return };
        if phase.is_idle && phase.probe == id.client {
            phase.is_idle = false;
            return;
        }
        let (healed, hung) = (phase.healed, phase.hung);
        // A command without an `access` may be a read. A leader notices that its disk hangs only when it must write.
        if self.current_leader().is_some_and(|leader| hung.contains(leader) && !self.waits_for_log_write(leader)) {
            return;
        }
        let latest_commit = || self.cluster.members(healed).map(|node| self.cluster.seen(node).commit_index).max();
        let write_index = index.or_else(latest_commit);
        // Writes of a load may still be answered after the healed set has settled. A member may fall behind by those.
        if let Some(phase) = &mut self.healed_phase
            && phase.probe == id.client
            && phase.settled_under.is_none()
        {
            phase.write_index = write_index;
        }
    }

    /// True if `node` is known to have log entries that wait for its disk. Other unfinished writes, such as those of a
    /// snapshot, hold up no client, so they are no reason to step down.
    fn waits_for_log_write(&self, node: NodeId) -> bool {
        let view = &self.cluster.view.nodes[node];
        // The term stays 0 if the disk does not show its state.
        view.durable.term > 0 && view.seen.last_index > view.durable_index && !self.hosts[node].writes.is_empty()
    }
}

/// The node of `set` with the lowest number above `last`. After the highest one, the lowest one comes next.
fn next_of(set: NodeSet, last: NodeId) -> NodeId {
    let nodes = || NodeId::all(MAX_NODES as u8).filter(|node| set.contains(*node));
    nodes().find(|node| *node > last).or_else(|| nodes().next()).unwrap_or(last)
}
