//! What a service must do after the faults. Each node has a client of its own, which sends it probes. The final reads of a
//! [workload](crate::workload) come first.
//!
//! 1. The first probes are drawn like any other requests. Each kind of command among them is a goal: some node must carry
//!    out a command of that kind. A goal is sent to one node after the other. More goals come from the requests during
//!    the faults: see `earlier.rs`.
//! 2. Then all nodes get a probe at once, in a roll call. It finds a node that is stalled while the others do the work.

use super::Recovery;
use super::errors::Rounds;
use super::kinds::{DRAWS_FOR_RECALLED, Goal};
use crate::base::{HostSet, NodeId, PerHost};
use crate::findings::Finding;
use crate::schedule::{Clients, RecoveryPhase};
use crate::subject::{AnyAdapter, Command, Handle, RequestId, Response};
use crate::workload::Progress;
use crate::world::{Event, Observer, Simulator};

/// So many commands are drawn as goals.
const GOALS: u8 = 8;
/// How often a command is drawn for a recalled goal once one has come up. The goal must not be lost by chance.
const DRAWS_FOR_FOUND: u32 = 16 * DRAWS_FOR_RECALLED;
/// While there is no progress, every node gets its turn about this often within the bound.
const TURNS_IN_BOUND: u64 = 16;

/// What a node does with a request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum ResponseKind {
    Done,
    /// An answer without an outcome, although earlier ones had one: an error, for example.
    Unclear,
    NotLeader,
    NoEffect,
    GivenUp,
}

/// The nodes that have responded to clients, at any time of the run.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Responders {
    any: HostSet,
    /// Those that have refused a request, and so do not simply ignore the requests that they cannot serve.
    refusing: HostSet,
    /// Whether an answer to a write has had an outcome, and whether an answer to a read has.
    has_had_outcome: [bool; 2],
}

impl Responders {
    #[inline]
    pub(crate) fn kind_of(
        &mut self,
        adapter: &dyn AnyAdapter,
        response: &Response<Handle>,
        is_read: bool,
    ) -> ResponseKind {
        let has_had_outcome = &mut self.has_had_outcome[usize::from(is_read)];
        match response {
            Response::Done { answer, .. } if adapter.outcome(answer).is_some() => {
                *has_had_outcome = true;
                ResponseKind::Done
            }
            Response::Done { .. } if *has_had_outcome => ResponseKind::Unclear,
            Response::Done { .. } => ResponseKind::Done,
            Response::NotLeader { .. } => ResponseKind::NotLeader,
            Response::NoEffect => ResponseKind::NoEffect,
        }
    }
}

/// A probe that has had no response.
#[derive(Clone, Debug)]
pub(super) struct OpenProbe {
    pub(super) id: RequestId,
    pub(super) node: NodeId,
    pub(super) kind: Goal,
    pub(super) sent_ns: u64,
}

/// The probing clients. Times are nanoseconds.
#[derive(Clone, Debug)]
pub(super) struct Probes {
    /// The number of the client of the first node.
    pub(super) first_client: u16,
    /// True while the final reads of a workload go on.
    reads_at_end: bool,
    /// The goals that are not met yet. The first one is being sent.
    pub(super) goals: Vec<Goal>,
    goals_to_draw: u8,
    /// The goals from the time of the faults that no probe has met yet. They follow the drawn ones.
    recalled: Vec<Goal>,
    open: Vec<OpenProbe>,
    /// The kinds of commands that were carried out, of those that may be refused.
    carried_out: Vec<Goal>,
    /// The kinds of commands that were only refused. The [rounds](Rounds) begin with them.
    pub(super) refused: Vec<Goal>,
    /// The longest time that a probe has waited for its response.
    pub(super) longest_response_ns: u64,
    /// True once some probe was carried out.
    has_served: bool,
    /// The node whose turn it is, and the number of turns since the last progress.
    pub(super) turn: (NodeId, u64),
    /// How long a client waits for the response to its next probe, and until when it waits for the last one.
    patience: PerHost<(u64, u64)>,
    pub(super) timeout_ns: u64,
    /// The nodes that have responded to a probe.
    pub(super) responded: HostSet,
    /// The nodes that have responded in the current roll call. `None` before the first one.
    present: Option<HostSet>,
    has_had_last_chance: bool,
}

impl Probes {
    fn is_served(&self) -> bool {
        self.goals.is_empty()
            && self.goals_to_draw == 0
            && self.recalled.is_empty()
            && self.has_served
            && !self.reads_at_end
    }

    /// Keeps track of the kinds of commands that were only refused.
    fn note_kind(&mut self, kind: &Goal, is_done: bool) {
        let is_among = |kinds: &[Goal]| kinds.iter().any(|known| kind.is_met_by(known));
        if is_among(&self.carried_out) {
            return;
        }
        if is_done {
            self.refused.retain(|goal| !goal.is_met_by(kind));
            self.carried_out.push(kind.clone());
        } else if !is_among(&self.refused) {
            self.refused.push(kind.clone());
        }
    }

    /// The nodes whose latest probe has had no response.
    pub(super) fn silent(&self) -> HostSet {
        let nodes = NodeId::all(self.patience.0.len() as u8).filter(|node| self.patience[*node].1 > 0);
        nodes.fold(HostSet::default(), HostSet::with)
    }
}

impl<O: Observer> Simulator<O> {
    /// Adds the probing clients. `None` for a run without clients.
    pub(super) fn begin_probes(&mut self, heal: &RecoveryPhase) -> Option<Probes> {
        let first_client = Some(self.clients.len() as u16).filter(|count| *count > 0)?;
        for _ in 0..self.cluster.schedule.nodes {
            self.add_prober();
        }
        self.queue.push(self.cluster.now_ns, Event::ClientWakes { client: first_client });
        let timeout_ns = heal.election_timeout_ns.1;
        let patience_ns = match self.cluster.schedule.clients {
            Clients::Closed { timeout_ns: own_ns, .. } => own_ns.clamp(2 * timeout_ns, 8 * timeout_ns),
            Clients::Stream { .. } | Clients::Open { .. } => 2 * timeout_ns,
        };
        self.begin_final_reads();
        Some(Probes {
            first_client,
            reads_at_end: self.reads_at_end(),
            goals: self.earlier_requests.as_ref().map(|earlier| earlier.first_goals()).unwrap_or_default(),
            goals_to_draw: GOALS,
            recalled: self.earlier_requests.take().map(|earlier| earlier.into_goals()).unwrap_or_default(),
            open: Vec::new(),
            carried_out: Vec::new(),
            refused: Vec::new(),
            longest_response_ns: 0,
            has_served: false,
            turn: (self.cluster.subject.first_asked(self.cluster.schedule.nodes), 0),
            patience: PerHost::from_fn(self.cluster.schedule.nodes, |_| (patience_ns, 0)),
            timeout_ns,
            responded: HostSet::default(),
            present: None,
            has_had_last_chance: false,
        })
    }

    /// Called when `client` wakes in this phase. The first probing client sends the next probes of all.
    pub(crate) fn continue_probes(&mut self, adapter: &mut dyn AnyAdapter, client: u16) {
        let Some(recovery) = &mut self.recovery else { return };
        let (nodes, bound_ns) = (recovery.probed, recovery.bound_ns);
        let Some(mut probes) = recovery.probes.take_if(|probes| probes.first_client == client) else { return };
        if !probes.is_served() {
            self.take_turn(adapter, &mut probes, nodes);
        } else if self.continue_roll_call(adapter, &mut probes, nodes) {
            return self.finish_probes(probes);
        }
        // The pause doubles with each round without progress.
        let rounds = probes.turn.1 / nodes.len().max(1) as u64;
        let longest_ns = bound_ns / TURNS_IN_BOUND / nodes.len().max(1) as u64;
        let pause_ns = (probes.timeout_ns / 8).saturating_mul(1 << rounds.min(20)).min(longest_ns).max(1);
        probes.turn.1 += 1;
        self.queue.push(self.cluster.now_ns + pause_ns, Event::ClientWakes { client });
        self.recovery.iter_mut().for_each(|recovery| recovery.probes = Some(probes.clone()));
    }

    /// The service has done what the probes demand.
    fn finish_probes(&mut self, probes: Probes) {
        self.restart_bound(0);
        let Some(recovery) = &mut self.recovery else { return };
        if probes.responded.len() > 1 {
            recovery.silent = recovery.probed.difference(probes.responded);
        }
        let subject = &self.cluster.subject;
        recovery.rounds =
            (!subject.may_fail_requests() && subject.platform.has_long_recovery).then(|| Rounds::after(probes));
    }

    /// Sends a probe to the node whose turn it is, unless its client still waits for a response.
    fn take_turn(&mut self, adapter: &mut dyn AnyAdapter, probes: &mut Probes, nodes: HostSet) {
        let ((node, turns), first) = (probes.turn, self.cluster.subject.first_asked(self.cluster.schedule.nodes).0);
        let size = self.cluster.schedule.nodes - first;
        probes.turn.0 = NodeId(first + (node.0 - first + 1) % size);
        // Every third round has random commands. One of them may be what the goal waits for, as a pop waits for a push.
        let round = turns / u64::from(size);
        // A random write could hide a lost one, if its key is not read yet.
        let is_random = round % 3 == 2 && probes.goals.iter().all(|goal| goal.name.is_some());
        if turns > 0 && turns % u64::from(size) == 0 && !is_random && !probes.goals.is_empty() {
            probes.goals.rotate_left(1);
        }
        if nodes.contains(node) && probes.patience[node].1 <= self.cluster.now_ns {
            self.send_probe_to(adapter, probes, node, is_random);
        }
    }

    /// Begins a roll call, or waits for its end. Returns true once all nodes have responded that must respond.
    fn continue_roll_call(&mut self, adapter: &mut dyn AnyAdapter, probes: &mut Probes, nodes: HostSet) -> bool {
        let may_respond = |node: NodeId| probes.patience[node].1 > self.cluster.now_ns;
        let is_over = !self.cluster.members(nodes).any(may_respond);
        let is_late = probes.has_had_last_chance && self.cluster.now_ns >= self.ends_ns;
        if nodes.is_within(probes.responded)
            || probes.present.is_some() && (is_over || is_late) && self.missing_responses(probes, nodes).is_empty()
        {
            return true;
        }
        if probes.present.is_none() || is_over && !is_late {
            probes.present = Some(HostSet::default());
            self.cluster.members(nodes).for_each(|node| self.send_probe_to(adapter, probes, node, true));
        }
        false
    }

    /// The nodes that must respond to a probe, and have not.
    ///
    /// In some protocols only the leader responds, and the others ignore clients. So a node must respond only if the subject
    /// promises that, if the node has refused requests before, or if it has responded before and two others respond now.
    pub(super) fn missing_responses(&self, probes: &Probes, nodes: HostSet) -> HostSet {
        let Responders { any, refusing, .. } = self.responders;
        let needed = match probes.present.unwrap_or_default().len() {
            _ if self.cluster.subject.ends_requests => nodes,
            0 | 1 => refusing,
            _ => any,
        };
        needed.intersection(nodes).difference(probes.responded)
    }

    /// Sends `node` a command of the first goal, or any command if `is_random`.
    fn send_probe_to(&mut self, adapter: &mut dyn AnyAdapter, probes: &mut Probes, node: NodeId, is_random: bool) {
        let client = probes.first_client + u16::from(node.0);
        let id = self.clients[usize::from(client)].begin();
        let wanted = if is_random || probes.reads_at_end { None } else { self.draw_for_goal(adapter, probes, id) };
        let is_new_goal = wanted.is_none() && probes.goals_to_draw > 0 && !probes.reads_at_end;
        let most_draws = wanted.as_ref().and(probes.goals.first()).map(|goal| goal.most_draws);
        let command = wanted.unwrap_or_else(|| self.draw_command(adapter, id));
        let kind = Goal::of(adapter, &command).with_draws(most_draws);
        if is_new_goal {
            probes.goals_to_draw -= 1;
            probes.goals.push(kind.clone());
        }
        probes.open.push(OpenProbe { id, node, kind, sent_ns: self.cluster.now_ns });
        let (patience_ns, waits_until_ns) = &mut probes.patience[node];
        if *waits_until_ns > 0 {
            *patience_ns = patience_ns.saturating_mul(2);
        }
        *waits_until_ns = self.cluster.now_ns.saturating_add(*patience_ns);
        self.post_probe(adapter, node, id, command);
    }

    /// Puts a request of a probing client on its way to `node`.
    pub(super) fn post_probe(&mut self, adapter: &mut dyn AnyAdapter, node: NodeId, id: RequestId, command: Command) {
        let (request, network) = (self.make_request(adapter, id, command, false), self.client_network());
        let delay_ns = self.clients[usize::from(id.client)].delay_ns(&network).unwrap_or_default();
        self.trace_request(adapter, node, &request, false);
        let arrives = Event::Request { to: node, attempt: 0, request: Box::new(request) };
        self.queue.push(self.cluster.now_ns + delay_ns, arrives);
    }

    /// Draws commands until one is of the first goal. If its key does not come up again, any key will do. If its name does
    /// not either, the goal is dropped. `None` if no goal is left.
    fn draw_for_goal(&mut self, adapter: &mut dyn AnyAdapter, probes: &mut Probes, id: RequestId) -> Option<Command> {
        loop {
            if probes.goals.is_empty() && probes.goals_to_draw == 0 {
                probes.goals.append(&mut probes.recalled);
            }
            let goal = probes.goals.first_mut()?;
            if let Some(command) = self.draw_like(adapter, goal, id) {
                if goal.most_draws == DRAWS_FOR_RECALLED {
                    goal.most_draws = DRAWS_FOR_FOUND;
                    goal.example.clear();
                }
                if goal.example.is_empty() {
                    goal.example = adapter.describe_command(&command);
                }
                return Some(command);
            }
            if goal.key.take().is_none() {
                // A word that does not come up again is data, and so are probably the others of its sort.
                if let Some(unfound) = probes.goals.remove(0).word {
                    probes.goals.retain(|goal| {
                        goal.most_draws == DRAWS_FOR_FOUND
                            || goal.word.as_ref().is_none_or(|word| word.is_quoted != unfound.is_quoted)
                    });
                }
            } else if goal.most_draws == DRAWS_FOR_RECALLED {
                // There are too many keys, so the search for the others would be wasted too.
                let unfound = probes.goals.iter_mut().filter(|goal| goal.most_draws == DRAWS_FOR_RECALLED);
                unfound.for_each(|goal| goal.key = None);
            }
        }
    }

    /// Draws commands until one has the kind and the key of `goal`. `None` if none comes up.
    pub(super) fn draw_like(&mut self, adapter: &mut dyn AnyAdapter, goal: &Goal, id: RequestId) -> Option<Command> {
        for _ in 0..goal.most_draws {
            let command = self.draw_command(adapter, id);
            let has_key = goal.key.is_none() || goal.key == command.access.map(|access| access.key);
            if has_key
                && goal.has_kind_of(&Goal::name_of(adapter, &command), &command)
                && goal.word.as_ref().is_none_or(|word| word.is_in(&adapter.describe_command(&command)))
            {
                return Some(command);
            }
            adapter.drop_command(command);
        }
        None
    }

    /// Called when `node` responds to a request, at any time of the run.
    #[inline]
    pub(crate) fn note_response(&mut self, node: NodeId, id: RequestId, kind: ResponseKind) {
        self.responders.any = self.responders.any.with(node);
        if matches!(kind, ResponseKind::NotLeader | ResponseKind::NoEffect) {
            self.responders.refusing = self.responders.refusing.with(node);
        }
        if self.recovery.is_some() {
            self.note_response_to_probe(node, id, kind);
        } else if let Some(earlier) = &mut self.earlier_requests {
            earlier.note_response(id, kind);
        }
    }

    #[cold]
    fn note_response_to_probe(&mut self, node: NodeId, id: RequestId, response: ResponseKind) {
        let (now_ns, needs_all) = (self.cluster.now_ns, self.cluster.subject.client_hosts > 0);
        let rounds = self.recovery.as_mut().and_then(|recovery| recovery.rounds.as_mut());
        if rounds.is_some_and(|rounds| rounds.note_response(id, response, now_ns, needs_all)) {
            self.ends_ns = now_ns + 1;
        }
        let Some(Recovery { probes: Some(probes), .. }) = self.recovery.as_deref_mut() else { return };
        let Some(place) = probes.open.iter().position(|open| open.id == id) else {
            // The service is working off the requests that the faults have left, and probes may be waiting behind them.
            if response == ResponseKind::Done && !probes.responded.contains(node) {
                probes.has_had_last_chance = false;
                self.restart_bound(0);
            }
            return;
        };
        let probe = probes.open.remove(place);
        let kind = probe.kind.clone();
        probes.longest_response_ns = probes.longest_response_ns.max(self.cluster.now_ns - probe.sent_ns);
        probes.responded = probes.responded.with(node);
        probes.present = probes.present.map(|present| present.with(node));
        if id.number + 1 == self.clients[usize::from(id.client)].requests() {
            probes.patience[node].1 = 0;
        }
        let before = (probes.goals.len(), probes.recalled.len(), probes.has_served);
        let is_done = kind.is_carried_out_by(response);
        probes.has_served |= is_done;
        let is_refused = response == ResponseKind::NoEffect;
        if kind.may_be_refused && (is_done || is_refused) {
            probes.note_kind(&kind, is_done);
        }
        let is_accepted = is_done || is_refused && kind.may_be_refused;
        let is_allowed_error = response == ResponseKind::GivenUp && self.cluster.subject.may_fail_requests();
        let is_met = |goal: &Goal| (is_accepted || is_allowed_error && goal.word.is_some()) && goal.is_met_by(&kind);
        probes.goals.retain(|goal| !is_met(goal));
        probes.recalled.retain(|goal| !is_met(goal));
        // A service that refuses everything makes no progress.
        if before != (probes.goals.len(), probes.recalled.len(), probes.has_served) && probes.has_served {
            (probes.turn, probes.has_had_last_chance) = ((node, 0), false);
            self.restart_bound(0);
        }
    }

    /// Called when a final read of a workload has made `progress` at `node`.
    pub(crate) fn note_final_read(&mut self, node: NodeId, progress: Progress) {
        let reads_at_end = self.reads_at_end();
        let Some(Recovery { probes: Some(probes), .. }) = self.recovery.as_deref_mut() else { return };
        if progress == Progress::Waits {
            probes.turn.0 = node;
            return;
        }
        (probes.reads_at_end, probes.turn.1) = (reads_at_end, 0);
        if progress == Progress::Advances {
            probes.has_had_last_chance = false;
            self.restart_bound(0);
        }
    }

    /// Called at the deadline. The service may have recovered since its last probe, so all nodes get one more. Returns true
    /// if the run goes on.
    pub(super) fn end_probes(&mut self, adapter: &mut dyn AnyAdapter) -> bool {
        let Some(recovery) = &mut self.recovery else { return false };
        let (nodes, bound_ns) = (recovery.probed, recovery.bound_ns);
        let Some(mut probes) = recovery.probes.take() else { return false };
        let (now_ns, goes_on) = (self.cluster.now_ns, !probes.has_had_last_chance);
        if goes_on {
            self.trace.events += 1;
            self.trace.fold(now_ns);
            let is_served = probes.is_served();
            probes.present = is_served.then(HostSet::default);
            self.cluster.members(nodes).for_each(|node| self.send_probe_to(adapter, &mut probes, node, is_served));
            self.trace.end_event(now_ns);
            probes.has_had_last_chance = true;
            self.ends_ns =
                now_ns.saturating_add((2 * probes.timeout_ns).min(bound_ns / 8) + self.request_trip_ns() + 1);
        } else if !probes.is_served() {
            self.fail_to_serve(adapter, &probes);
        } else if self.continue_roll_call(adapter, &mut probes, nodes) {
            self.finish_probes(probes);
            self.ends_ns = now_ns + 1;
            return true;
        } else {
            self.fail_to_respond(adapter, self.missing_responses(&probes, nodes));
        }
        self.recovery.iter_mut().for_each(|recovery| recovery.probes = Some(probes.clone()));
        goes_on
    }

    /// Names a request that one of `nodes` has not ended, if the subject [promises](crate::Subject::ENDS_REQUESTS) to end all.
    pub(super) fn find_open_request(&self, nodes: HostSet) -> Option<Finding> {
        // The healed phase of a Raft has checked this.
        let must_end = self.cluster.subject.ends_requests && !self.heals_as_raft();
        self.cluster
            .members(nodes)
            .filter(|_| must_end)
            .find_map(|node| Some(Finding::OpenRequest { node, id: self.hosts[node].requests.first()?.0 }))
    }
}
