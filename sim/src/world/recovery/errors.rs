//! The last part of a run: a service that has recovered must not keep failing requests.
//!
//! Requests are sent in rounds. The service passes once [so many](SUCCESSES) in a row have succeeded. After two failed rounds, it gets
//! the rest of its bound. Four failed rounds after that fail the run. If a failed round was slow, the network and the disks become
//! faster, so that they explain no further timeout.
//!
//! | The subject has | A round is | It fails if |
//! |---|---|---|
//! | client hosts | a request from each client, up to four at once | any of them ends in an error |
//! | none | one kind of request, to the node that has served last and then to the others | no node carries it out, unless all redirect it |

use super::kinds::Goal;
use super::service::{OpenProbe, Probes, ResponseKind};
use crate::base::{HostSet, NodeId};
use crate::schedule::Clients;
use crate::subject::{AnyAdapter, AnyNode, RequestId};
use crate::world::{Observer, Simulator};

/// So many requests in a row must succeed: before any round has failed, after one has, and after more.
const SUCCESSES: [usize; 3] = [16, 64, 512];
/// So many failed rounds after the bound fail the run.
const MOST_FAILURES: usize = 4;
/// So many rounds after the bound do not count. They use up the connections that have become stale in the pause.
const WARM_UP: u32 = 8;
/// The most requests that client hosts get at once.
const MOST_AT_ONCE: u16 = 4;

/// The state of this part. Times are nanoseconds.
#[derive(Clone, Debug)]
pub(super) struct Rounds {
    first_client: u16,
    timeout_ns: u64,
    longest_response_ns: u64,
    /// The kinds of commands that have failed, and were not carried out since. They are sent first.
    goals: Vec<Goal>,
    /// The node that has carried out a request last.
    server: NodeId,
    /// The requests of all rounds that have had no response.
    open: Vec<OpenProbe>,
    /// `None` between two rounds.
    current: Option<Round>,
    begun: u32,
    failures: usize,
    /// Since the last failure.
    successes: usize,
    /// The number of rounds that have begun after the bound.
    begun_late: u32,
    /// The rounds that have failed after the bound.
    late: Vec<FailedRound>,
}

#[derive(Clone, Debug)]
struct Round {
    began_ns: u64,
    /// Without client hosts, the nodes that are still to be asked.
    unasked: HostSet,
    /// Each request, with its response.
    requests: Vec<(OpenProbe, Option<ResponseKind>)>,
}

/// A round that has failed.
#[derive(Clone, Debug)]
pub(super) struct FailedRound {
    /// The rounds are numbered from 1.
    pub(super) number: u32,
    /// A request that has failed, and the response to it.
    pub(super) request: OpenProbe,
    pub(super) response: Option<ResponseKind>,
    /// The last error on its client host.
    pub(super) error: Option<String>,
}

impl Rounds {
    pub(super) fn after(probes: Probes) -> Self {
        Self {
            first_client: probes.first_client,
            timeout_ns: probes.timeout_ns,
            longest_response_ns: probes.longest_response_ns,
            goals: probes.refused,
            server: probes.turn.0,
            open: Vec::new(),
            current: None,
            begun: 0,
            failures: 0,
            successes: 0,
            begun_late: 0,
            late: Vec::new(),
        }
    }

    pub(super) fn have_begun(&self) -> bool {
        self.begun > 0
    }

    /// Returns true if the current round has no reason to wait any longer.
    pub(super) fn note_response(
        &mut self,
        id: RequestId,
        response: ResponseKind,
        now_ns: u64,
        needs_all: bool,
    ) -> bool {
        let Some(place) = self.open.iter().position(|probe| probe.id == id) else { return false };
        let probe = self.open.swap_remove(place);
        let response = if probe.kind.is_carried_out_by(response) { ResponseKind::Done } else { response };
        self.longest_response_ns = self.longest_response_ns.max(now_ns - probe.sent_ns);
        let Some(round) = &mut self.current else { return false };
        let Some((_, known)) = round.requests.iter_mut().find(|(probe, _)| probe.id == id) else { return false };
        *known = Some(response);
        !round.is_waiting(needs_all)
    }
}

impl Round {
    fn server(&self) -> Option<NodeId> {
        self.requests.iter().find(|(_, response)| *response == Some(ResponseKind::Done)).map(|(probe, _)| probe.node)
    }

    fn is_waiting(&self, needs_all: bool) -> bool {
        self.requests.iter().any(|(_, response)| response.is_none()) && (needs_all || self.server().is_none())
    }

    /// The request that makes the round fail.
    fn failure(&self, needs_all: bool) -> Option<&(OpenProbe, Option<ResponseKind>)> {
        let has_failed = |response| match response {
            Some(ResponseKind::Done) => false,
            Some(ResponseKind::NotLeader) => needs_all,
            _ => needs_all || self.server().is_none(),
        };
        self.requests.iter().find(|(_, response)| has_failed(*response))
    }
}

impl<O: Observer> Simulator<O> {
    /// Called when the cluster has done everything else, and whenever the time of the rounds is up. Returns true if the run goes on.
    pub(super) fn continue_rounds(&mut self, adapter: &mut dyn AnyAdapter) -> bool {
        let Some(mut rounds) = self.recovery.as_mut().and_then(|recovery| recovery.rounds.take()) else { return false };
        let wait_ns = match rounds.current.take() {
            None => Some(self.begin_round(adapter, &mut rounds)),
            Some(round) => self.continue_round(adapter, &mut rounds, round),
        };
        self.ends_ns = self.cluster.now_ns.saturating_add(wait_ns.unwrap_or(0).max(1));
        if let Some(recovery) = &mut self.recovery {
            recovery.rounds = Some(rounds);
        }
        wait_ns.is_some()
    }

    /// From now on, latencies and writes vary an eighth as much.
    fn speed_up(&mut self) {
        let narrow = |(least_ns, most_ns): (u64, u64)| (least_ns, least_ns + (most_ns - least_ns) / 8);
        self.links.set_latency_ns(narrow(self.cluster.schedule.network.latency_ns));
        self.write_ns = narrow(self.cluster.schedule.disk.write_ns);
    }

    /// Returns how long to wait for responses.
    fn begin_round(&mut self, adapter: &mut dyn AnyAdapter, rounds: &mut Rounds) -> u64 {
        let nodes = self.recovery.as_ref().map(|recovery| recovery.probed).unwrap_or_default();
        let mut round = Round { began_ns: self.cluster.now_ns, unasked: HostSet::default(), requests: Vec::new() };
        rounds.begun += 1;
        let requests: Vec<(u16, NodeId)> = if self.cluster.subject.client_hosts > 0 {
            let clients = match self.cluster.schedule.clients {
                Clients::Closed { count, .. } => count.min(MOST_AT_ONCE),
                Clients::Stream { .. } | Clients::Open { .. } => MOST_AT_ONCE,
            };
            let hosts: Vec<NodeId> = self.cluster.members(nodes).collect();
            (0..clients).zip(hosts.iter().copied().cycle().skip(rounds.begun as usize)).collect()
        } else {
            round.unasked = nodes.without(rounds.server);
            vec![(rounds.server.0.into(), rounds.server)]
        };
        let goal = rounds.goals.pop();
        self.send_requests(adapter, rounds, &mut round, goal.as_ref(), &requests);
        self.wait_in(rounds, round)
    }

    /// Returns how long to wait, or `None` if the rounds are over.
    fn continue_round(&mut self, adapter: &mut dyn AnyAdapter, rounds: &mut Rounds, mut round: Round) -> Option<u64> {
        let (needs_all, deadline_ns) = (self.cluster.subject.client_hosts > 0, self.recovery.as_ref()?.deadline_ns);
        if round.server().is_none() && !round.unasked.is_empty() {
            let others = self.cluster.members(std::mem::take(&mut round.unasked));
            let requests: Vec<(u16, NodeId)> = others.map(|node| (node.0.into(), node)).collect();
            let goal = round.requests[0].0.kind.clone();
            self.send_requests(adapter, rounds, &mut round, Some(&goal), &requests);
            return Some(self.wait_in(rounds, round));
        }
        rounds.begun_late += u32::from(round.began_ns >= deadline_ns);
        rounds.server = round.server().unwrap_or(rounds.server);
        let Some((request, response)) = round.failure(needs_all).cloned() else {
            rounds.successes += if needs_all { round.requests.len().max(1) } else { 1 };
            let needed = SUCCESSES[rounds.failures.min(SUCCESSES.len() - 1)];
            return (rounds.successes < needed || !rounds.goals.is_empty()).then_some(0);
        };
        (rounds.failures, rounds.successes) = (rounds.failures + 1, 0);
        rounds.goals.extend((!needs_all).then(|| request.kind.clone()));
        let shortest_ns = self.cluster.schedule.recovery.as_ref().map_or(0, |heal| heal.election_timeout_ns.0);
        if self.cluster.now_ns - round.began_ns >= shortest_ns / 2 {
            self.speed_up();
        }
        if rounds.begun_late <= WARM_UP {
            let rest_ns = deadline_ns.saturating_sub(self.cluster.now_ns);
            return Some(if rounds.failures == 1 { rounds.timeout_ns.min(rest_ns) } else { rest_ns });
        }
        let has_error = needs_all && response == Some(ResponseKind::GivenUp);
        let error = self.cluster.node(adapter, request.node).filter(|_| has_error).and_then(AnyNode::status);
        rounds.late.push(FailedRound { number: rounds.begun, request, response, error });
        if rounds.late.len() < MOST_FAILURES {
            return Some(0);
        }
        // The final reads have had their time. If they lack something, that says more.
        let _doubt = self.check_workload();
        if self.failure.is_none() {
            self.fail_with_errors(adapter, &rounds.late);
        }
        None
    }

    /// Makes `round` the current one, and returns how long it waits for responses.
    fn wait_in(&self, rounds: &mut Rounds, round: Round) -> u64 {
        let bound_ns = self.recovery.as_ref().map_or(0, |recovery| recovery.bound_ns);
        let least_ns = match round.unasked.is_empty() {
            true => (bound_ns / 16).max(2 * rounds.timeout_ns).saturating_add(2 * self.request_trip_ns()),
            false => rounds.timeout_ns / 8,
        };
        rounds.current = Some(round);
        least_ns.max(rounds.longest_response_ns.saturating_mul(2))
    }

    /// Sends each of `requests`: from the probing client with that number, to that node. Their commands are like `goal`.
    fn send_requests(
        &mut self,
        adapter: &mut dyn AnyAdapter,
        rounds: &mut Rounds,
        round: &mut Round,
        goal: Option<&Goal>,
        requests: &[(u16, NodeId)],
    ) {
        self.trace.events += 1;
        self.trace.fold(self.cluster.now_ns);
        for &(client, node) in requests {
            let client = rounds.first_client + client;
            while self.clients.len() <= client.into() {
                self.add_prober();
            }
            let id = self.clients[usize::from(client)].begin();
            let wanted = goal.and_then(|goal| self.draw_like(adapter, goal, id));
            let most_draws = goal.filter(|_| wanted.is_some()).map(|goal| goal.most_draws);
            let command = wanted.unwrap_or_else(|| self.draw_command(adapter, id));
            let kind = Goal::of(adapter, &command).with_draws(most_draws);
            let probe = OpenProbe { id, node, kind, sent_ns: self.cluster.now_ns };
            rounds.open.push(probe.clone());
            round.requests.push((probe, None));
            self.post_probe(adapter, node, id, command);
        }
        self.trace.end_event(self.cluster.now_ns);
    }
}
