//! The clients of a run.

use crate::base::{Choice, Choices, Kind, NodeId};
use crate::model::plan::{Burst, Clients, Network};
use crate::simulator::subject::{AnyAdapter, Command, RequestId, Response};

/// One client. It sends one request at a time, unless it is a [`Stream`](Clients::Stream).
#[derive(Clone, Debug)]
pub(crate) struct Client {
    /// The index of this client among all clients.
    number: u16,
    requests: u32,
    waiting_for: Option<RequestId>,
    /// The last command that the client was allowed to repeat.
    kept: Option<Command>,
    /// True if the client may repeat its current request.
    is_repeatable: bool,
    /// How many times the current request was sent.
    pub(crate) attempts: u32,
    /// How many answers in a row were refusals that named no leader.
    refusals: u32,
    /// How many attempts the client has made since one last took effect.
    attempts_since_success: u32,
    /// The node that the client believes to be the leader.
    leader: Option<NodeId>,
    /// The number after that of the latest answered request. Only for a stream.
    unanswered_from: u32,
    /// The random stream for commands and think times. Each of the following streams has one other purpose.
    pub(crate) choice: Choice,
    target: Choice,
    latency: Choice,
    late: Choice,
    pub(crate) retry: Choice,
}

/// The chance that a client sends a read to a random node instead of the leader, in parts per million.
const READS_ANYWHERE_PPM: u32 = 250_000;
/// The chance that a client retries a request instead of giving up, in parts per million.
const RETRIES_PPM: u32 = 750_000;

/// The waiting time of a client is doubled at most this many times.
const MAX_DOUBLINGS: u32 = 3;
/// The same for a subject that is [paced](crate::Options::paced).
const MAX_PACED_DOUBLINGS: u32 = 5;

impl Client {
    pub(crate) fn new(choices: Choices, number: u16) -> Self {
        Self {
            number,
            requests: 0,
            waiting_for: None,
            kept: None,
            is_repeatable: false,
            attempts: 0,
            refusals: 0,
            attempts_since_success: 0,
            leader: None,
            unanswered_from: 0,
            choice: choices.of_client(Kind::Client, number),
            target: choices.of_client(Kind::ClientTarget, number),
            latency: choices.of_client(Kind::ClientLatency, number),
            late: choices.of_client(Kind::LateRequest, number),
            retry: choices.of_client(Kind::Retry, number),
        }
    }

    /// Uses other random numbers from now on.
    pub(crate) fn reroll(&mut self, choices: Choices) {
        self.choice = choices.of_client(Kind::Client, self.number);
        self.latency = choices.of_client(Kind::ClientLatency, self.number);
        self.late = choices.of_client(Kind::LateRequest, self.number);
    }

    /// Makes all clients of a plan.
    pub(crate) fn all(choices: Choices, plan: Clients) -> Vec<Self> {
        let count = match plan {
            Clients::Closed { count, .. } => count,
            Clients::Stream { .. } | Clients::Open { .. } => 1,
        };
        (0..count).map(|number| Self::new(choices, number)).collect()
    }

    /// The number of requests so far.
    pub(crate) fn requests(&self) -> u32 {
        self.requests
    }

    /// Begins a new request.
    pub(crate) fn begin(&mut self) -> RequestId {
        let id = RequestId { client: self.number, number: self.requests };
        self.requests += 1;
        self.waiting_for = Some(id);
        self.attempts = 1;
        self.attempts_since_success += 1;
        id
    }

    /// Remembers the command of the current request, so that the client can repeat it.
    pub(crate) fn keep(&mut self, adapter: &mut dyn AnyAdapter, command: &Command) {
        self.is_repeatable = true;
        if let Some(earlier) = self.kept.replace(adapter.copy_command(command)) {
            adapter.drop_command(earlier);
        }
    }

    /// Draws whether the client sends request `id` again. If it does, this counts the attempt and returns the command.
    /// `None` also if `id` is not the current request or may not be repeated.
    pub(crate) fn maybe_retry(&mut self, adapter: &mut dyn AnyAdapter, id: RequestId) -> Option<Command> {
        if self.waiting_for != Some(id) {
            return None;
        }
        debug_assert!(!self.is_repeatable || self.kept.is_some(), "a repeatable request has kept its command");
        let command = self.kept.as_ref().filter(|_| self.is_repeatable)?;
        if !self.retry.chance_ppm(RETRIES_PPM) {
            return None;
        }
        self.attempts += 1;
        self.attempts_since_success += 1;
        Some(adapter.copy_command(command))
    }

    /// Like [`maybe_retry`](Self::maybe_retry), but the client always sends the request again, because a tape says so.
    /// `attempt` is the number of this attempt, from 1.
    pub(crate) fn retry_as_taped(
        &mut self,
        adapter: &mut dyn AnyAdapter,
        id: RequestId,
        attempt: u32,
    ) -> Option<Command> {
        let command = self.kept.as_ref().filter(|_| self.is_repeatable && self.waiting_for == Some(id))?;
        self.attempts = attempt;
        Some(adapter.copy_command(command))
    }

    /// True if an earlier attempt of the current request may have taken effect: the request may be repeated, and was
    /// sent more than once. If a tape has the client send it again (`asks_again`), it counts as sent more than once.
    /// False if `id` is not the current request.
    pub(crate) fn is_in_doubt(&self, id: RequestId, asks_again: bool) -> bool {
        self.waiting_for == Some(id) && (self.attempts > 1 || asks_again) && self.is_repeatable
    }

    /// Chooses the node for a read: mostly the leader, now and then any node.
    pub(crate) fn target_of_read(&mut self, nodes: u8) -> NodeId {
        if self.retry.chance_ppm(READS_ANYWHERE_PPM) {
            return NodeId(self.retry.below(u64::from(nodes)) as u8);
        }
        self.target(nodes)
    }

    /// Called for each answer, except in a stream, even if the client no longer waits for it.
    pub(crate) fn count_answer<Answer>(&mut self, response: &Response<Answer>) {
        match response {
            Response::Done { .. } => {
                self.refusals = 0;
                self.attempts_since_success = 0;
            }
            Response::NotLeader { leader: Some(_) } => self.refusals = 0,
            Response::NotLeader { leader: None } | Response::NoEffect => self.refusals += 1,
        }
    }

    /// The factor by which the client waits longer than usual before its next request or attempt. It grows with the
    /// number of refusals in a row. If the subject `is_paced`, redirects and attempts without an answer count too.
    pub(crate) fn backoff(&self, is_paced: bool) -> u64 {
        let doublings = if is_paced {
            self.attempts_since_success.min(MAX_PACED_DOUBLINGS)
        } else {
            (self.refusals / 2).min(MAX_DOUBLINGS)
        };
        1 << doublings
    }

    /// The pause before the next request, at `now_ns` of the plan. It is `usual_ns`, unless a burst ends it earlier.
    #[cold]
    pub(crate) fn pause_ns(&mut self, bursts: &[Burst], now_ns: u64, usual_ns: u64) -> u64 {
        const PARTS: u64 = 1_000;
        // The client uses a random fraction, `part / PARTS`, of a burst's think time.
        let part = self.choice.below(PARTS);
        let backoff = self.backoff(false);
        // The pause that puts the next request into `burst`. `None` if the burst would be over by then.
        let in_burst = |burst: &Burst| {
            let pause_ns = burst.at_ns.saturating_sub(now_ns) + burst.think_ns * part / PARTS * backoff;
            (now_ns + pause_ns < burst.at_ns.saturating_add(burst.for_ns)).then_some(pause_ns)
        };
        bursts.iter().filter_map(in_burst).fold(usual_ns, u64::min)
    }

    /// Remembers the leader that the client was told of.
    pub(crate) fn hears_of(&mut self, leader: Option<NodeId>) {
        self.leader = leader;
    }

    /// Notes the answer to a request of a stream, and the leader that the client now knows of.
    pub(crate) fn hears_in_stream(&mut self, number: u32, leader: Option<NodeId>) {
        self.unanswered_from = self.unanswered_from.max(number.saturating_add(1));
        self.leader = leader;
    }

    /// Called when request `number` of a [`Stream`](Clients::Stream) has timed out. If neither this request nor a later
    /// one has been answered, the client forgets the leader, and this returns true.
    pub(crate) fn stream_times_out(&mut self, number: u32) -> bool {
        let is_missing = number >= self.unanswered_from;
        if is_missing {
            self.leader = None;
        }
        is_missing
    }

    /// Chooses the node for a request: the leader if the client knows one, or any node.
    pub(crate) fn target(&mut self, nodes: u8) -> NodeId {
        self.leader.unwrap_or_else(|| NodeId(self.target.below(u64::from(nodes)) as u8))
    }

    /// Like [`target`](Self::target), but the client keeps asking that node until a request fails.
    pub(crate) fn stay_with_target(&mut self, nodes: u8) -> NodeId {
        let target = self.target(nodes);
        *self.leader.insert(target)
    }

    /// Ends request `id`, and remembers the leader that the client now knows of. Returns false if `id` is not the
    /// current request.
    pub(crate) fn end(&mut self, id: RequestId, leader: Option<NodeId>) -> bool {
        if self.waiting_for != Some(id) {
            return false;
        }
        self.waiting_for = None;
        self.is_repeatable = false;
        self.leader = leader;
        true
    }

    pub(crate) fn leader(&self) -> Option<NodeId> {
        self.leader
    }

    /// Draws whether a request arrives long after it was sent, and how much later than usual, in ns. `None` for most
    /// requests.
    ///
    /// By then the client has mostly sent the request again and got an answer. The network never doubles requests, so
    /// late requests test what stale copies test between nodes.
    pub(crate) fn late_by_ns(&mut self, network: &Network) -> Option<u64> {
        let is_late = network.stale_ppm > 0 && self.late.chance_ppm(network.stale_ppm);
        is_late.then(|| self.late.within((network.stale_ns / 8, network.stale_ns)))
    }

    /// The latency of a message from or to this client. `None` if the message is lost.
    pub(crate) fn delay_ns(&mut self, network: &Network) -> Option<u64> {
        let is_lost = network.loss_ppm > 0 && self.latency.chance_ppm(network.loss_ppm);
        (!is_lost).then(|| self.latency.within(network.latency_ns))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_are_late_as_often_and_by_as_much_as_the_network_repeats_what_is_stale() {
        let late = |network: &Network| -> Vec<u64> {
            let mut client = Client::new(Choices::new(1), 0);
            (0..1_000).filter_map(|_| client.late_by_ns(network)).collect()
        };
        let network = Network { stale_ppm: 500_000, stale_ns: 8_000, ..Network::default() };
        let by_ns = late(&network);
        assert!((400..600).contains(&by_ns.len()) && by_ns.iter().all(|ns| (1_000..=8_000).contains(ns)));
        assert!(late(&Network { stale_ppm: 0, ..network }).is_empty());
    }
}
