//! Clients' requests: how they are drawn, sent, repeated, and delivered to a node.

use crate::base::NodeId;
use crate::model::findings::Finding;
use crate::model::plan::{Clients, FaultClass};
use crate::simulator::subject::{AnyAdapter, Command, LogEntry, RequestId, Role};
use crate::simulator::trace::{Request, Source, What};
use crate::simulator::world::{Checked, ClientRequest, Event, Observer, Question, Simulator};

impl Simulator {
    // ---- New requests ----

    /// It is time for a client to send its next request.
    #[inline(never)]
    pub(crate) fn client_wakes(&mut self, adapter: &mut dyn AnyAdapter, client: u16) -> Checked {
        if self.are_faults_over {
            self.wake_in_recovery(adapter, client);
            return Ok(());
        }
        if self.waits_for_lull(client) {
            return Ok(());
        }
        let lost_attempts = if self.has_taped_requests() { self.taped_client_wakes(adapter, client) } else { Some(0) };
        let Some(lost_attempts) = lost_attempts else { return Ok(()) };
        match self.cluster.plan.clients {
            Clients::Open { every_ns } => return self.hand_over_request(adapter, client, every_ns),
            Clients::Stream { every_ns, timeout_ns } => self.send_stream_request(adapter, client, every_ns, timeout_ns),
            Clients::Closed { timeout_ns, .. } => self.send_closed_request(adapter, client, timeout_ns, lost_attempts),
        }
        Ok(())
    }

    /// Gives a new command to the leader's process, without a network in between. Does nothing if no node leads.
    fn hand_over_request(&mut self, adapter: &mut dyn AnyAdapter, client: u16, every_ns: u64) -> Checked {
        if !self.has_taped_requests() {
            self.queue.push(self.cluster.now_ns + every_ns, Event::ClientWakes { client });
        }
        let Some(leader) = self.host_of(client).or_else(|| self.current_leader()) else { return Ok(()) };
        let request = self.new_request(adapter, client);
        self.trace_request(adapter, leader, &request, false);
        self.step_with_request(adapter, leader, 0, request)
    }

    /// Sends a new request of a client that does not wait for answers.
    fn send_stream_request(&mut self, adapter: &mut dyn AnyAdapter, client: u16, every_ns: u64, timeout_ns: u64) {
        let request = self.new_request(adapter, client);
        let id = request.id;
        let to = self.draw_target(client, request.command.changes_nothing);
        if !self.has_taped_requests() {
            self.queue.push(self.cluster.now_ns + every_ns, Event::ClientWakes { client });
            self.queue.push(self.cluster.now_ns + timeout_ns, Event::RequestTimesOut { id, attempt: 1 });
        }
        self.send_request(adapter, to, request);
    }

    /// Sends a new request of a client that waits for each answer. `lost_attempts` is the number of earlier attempts
    /// that a tape leaves out because they reached no node.
    fn send_closed_request(&mut self, adapter: &mut dyn AnyAdapter, client: u16, timeout_ns: u64, lost_attempts: u16) {
        let request = self.new_request(adapter, client);
        let id = request.id;
        let to = self.draw_target(client, request.command.changes_nothing);
        let state = &mut self.clients[usize::from(client)];
        state.attempts += u32::from(lost_attempts);
        if request.command.takes_effect_once {
            state.keep(adapter, &request.command);
        }
        let has_tape = self.has_taped_requests();
        if has_tape {
            self.draw_thought(client);
        }
        self.send_request(adapter, to, request);
        if !has_tape {
            self.queue.push(self.cluster.now_ns + timeout_ns, Event::RequestTimesOut { id, attempt: 1 });
        }
    }

    /// Draws the next request of a client, and reports it to the observer.
    pub(crate) fn new_request(&mut self, adapter: &mut dyn AnyAdapter, client: u16) -> ClientRequest {
        let id = self.clients[usize::from(client)].begin();
        let command = self.draw_command(adapter, id);
        self.make_request(adapter, id, command, false)
    }

    /// Draws the command of a request, or takes it from the tape.
    pub(crate) fn draw_command(&mut self, adapter: &mut dyn AnyAdapter, id: RequestId) -> Command {
        let choice = &mut self.clients[usize::from(id.client)].choice;
        if let Some(taped) = &mut self.taped {
            *choice = taped.command(id, choice);
        }
        self.enter_client(id.client, &self.clients[usize::from(id.client)].choice);
        let choice = &mut self.clients[usize::from(id.client)].choice;
        // A workload draws the command, if there is one. Otherwise the subject does.
        self.history.draw_call(adapter, id, choice).unwrap_or_else(|| adapter.draw_command(id, choice))
    }

    /// Chooses the node that a client sends its request to.
    fn draw_target(&mut self, client: u16, is_read: bool) -> NodeId {
        let state = &mut self.clients[usize::from(client)];
        let nodes = self.cluster.plan.nodes;
        if self.history.has_sessions() {
            return state.stay_with_target(nodes);
        }
        if is_read { state.target_of_read(nodes) } else { state.target(nodes) }
    }

    /// The node that gets all requests of `client`, if the subject has client hosts.
    fn host_of(&self, client: u16) -> Option<NodeId> {
        // Clients are spread over the client hosts in turn. Without such hosts, `checked_rem` returns `None`.
        let index = client.checked_rem(self.cluster.subject.client_hosts.into())?;
        Some(NodeId(self.cluster.subject.first_asked(self.cluster.plan.nodes).0 + index as u8))
    }

    /// The node that leads the latest term, as far as the running nodes know. Operators ask this node. `None` if no
    /// node leads. A node that is down, paused, or in the middle of a step does not count.
    pub fn current_leader(&self) -> Option<NodeId> {
        self.cluster
            .members(self.cluster.running.difference(self.paused))
            .filter(|node| self.cluster.seen(*node).role == Role::Leader)
            .max_by_key(|node| self.cluster.seen(*node).term_and_vote.term)
    }

    /// True if a tape names every request of the clients, so that they send no others.
    pub(crate) fn has_taped_requests(&self) -> bool {
        self.taped.as_ref().is_some_and(|taped| taped.has_all_requests())
    }

    // ---- From the client to the node ----

    /// Sends a request, or an attempt to repeat it, over the network.
    fn send_request(&mut self, adapter: &mut dyn AnyAdapter, mut to: NodeId, request: ClientRequest) {
        let id = request.id;
        let network = self.cluster.plan.network;
        let host = self.host_of(id.client);
        let state = &mut self.clients[usize::from(id.client)];
        let attempt = u16::try_from(state.attempts.saturating_sub(1)).unwrap_or(u16::MAX);
        let mut delay_ns = state.delay_ns(&network);
        // Of the requests that take effect once, a few arrive late. With any other request, that would only hold up the
        // client and could not show a bug.
        if request.command.takes_effect_once
            && let Some(late_ns) = state.late_by_ns(&network)
            && let Some(delay_ns) = &mut delay_ns
            && self.cluster.now_ns + *delay_ns + late_ns < self.ends_ns
        {
            *delay_ns += late_ns;
            self.counts[FaultClass::StaleReplay] += 1;
        }
        if let Some(taped) = &mut self.taped {
            to = taped.asks(self.cluster.now_ns, id, attempt, to, self.cluster.plan.nodes);
            delay_ns = taped.request_ns(id, attempt, delay_ns, network.median_ns());
        }
        let to = host.unwrap_or(to);
        self.trace_request(adapter, to, &request, delay_ns.is_none());
        if let Some(delay_ns) = delay_ns {
            let arrives = Event::Request { to, attempt, request: Box::new(request) };
            self.queue.push(self.cluster.now_ns + delay_ns, arrives);
        } else {
            adapter.drop_command(request.command);
        }
    }

    /// Sends the request that a client still waits for once more: to the leader if the client knows one, or to any
    /// node.
    pub(crate) fn repeat_request(&mut self, adapter: &mut dyn AnyAdapter, id: RequestId, command: Command) {
        let to = self.clients[usize::from(id.client)].target(self.cluster.plan.nodes);
        let request = self.make_request(adapter, id, command, true);
        self.send_request(adapter, to, request);
    }

    /// Makes a request of a client's command, and reports it to the observer. `is_repeated` is true if the client has
    /// asked for this command before.
    pub(crate) fn make_request(
        &mut self,
        adapter: &dyn AnyAdapter,
        id: RequestId,
        command: Command,
        is_repeated: bool,
    ) -> ClientRequest {
        let digest = adapter.command_digest(&command);
        let access = command.access;
        if digest == LogEntry::NO_COMMAND {
            let command = adapter.describe_command(&command);
            self.fail(Finding::ZeroDigest { command });
        }
        self.history.sent(adapter, id, &command, is_repeated);
        self.observer.asked(&self.cluster, &Question { id, digest, access, is_repeated });
        ClientRequest { id, command }
    }

    /// Notes in the trace that a client sends a request to `to`. `is_lost` is true if the request never arrives.
    pub(crate) fn trace_request(
        &mut self,
        adapter: &dyn AnyAdapter,
        to: NodeId,
        request: &ClientRequest,
        is_lost: bool,
    ) {
        let id = request.id;
        let ask = || What::Ask(describe(adapter, to, request, is_lost));
        self.trace.note(self.cluster.now_ns, None, Source::Client(id.client), ask);
        self.trace.note_details(|details| {
            let command = &request.command;
            details.commands.push((adapter.command_digest(command), adapter.describe_command(command)));
        });
        self.trace.leads_to(Source::Asked(id));
    }

    /// A request arrives at the node `to`. It is lost if the node is down or cut off from the clients.
    #[inline(never)]
    pub(crate) fn deliver_request(
        &mut self,
        adapter: &mut dyn AnyAdapter,
        to: NodeId,
        attempt: u16,
        request: ClientRequest,
    ) -> Checked {
        let is_lost = !self.links.is_in_reach(to) || !self.cluster.running.contains(to);
        let arrives = || What::Request(describe(adapter, to, &request, is_lost));
        self.trace.note(self.cluster.now_ns, Some(to), Source::Asked(request.id), arrives);
        if is_lost {
            adapter.drop_command(request.command);
            return Ok(());
        }
        self.step_with_request(adapter, to, attempt, request)
    }
}

/// A request as timelines show it.
fn describe(adapter: &dyn AnyAdapter, to: NodeId, request: &ClientRequest, is_lost: bool) -> Request {
    let RequestId { client, number } = request.id;
    Request { client, number, to, says: adapter.describe_command(&request.command), is_lost }
}
