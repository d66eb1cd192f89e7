//! Plays a tape. Decisions that the tape names get the value from the tape. [`Otherwise`] says what happens to all
//! others.

use std::ops::Bound;
use std::sync::Arc;

use litemap::LiteMap;

use super::leeway::Leeway;
use crate::base::{Choice, MAX_HOSTS, NodeId};
use crate::model::plan::decisions::{Message, Request};
use crate::model::plan::{Decision, Decisions, DiskPlan, Otherwise};
use crate::simulator::subject::RequestId;
use crate::simulator::world::{Arrivals, NEVER};

/// Tolerance in ns for rounding by drifting clocks. A deadline that the tape names is noticed when the tape says, even
/// if it is due this much later.
pub(super) const ROUNDING_NS: u64 = 4;

/// A tape, and how far it has been played.
#[derive(Clone, Debug)]
pub(super) struct Player {
    pub(super) decisions: Arc<Decisions>,
    /// How many decisions of each kind have been taken, by node or by link and type of message.
    timers: [u32; MAX_HOSTS],
    writes: [u32; MAX_HOSTS],
    crashes: [u32; MAX_HOSTS],
    damages: [u32; MAX_HOSTS],
    messages: LiteMap<(NodeId, NodeId, u8), u32>,
    /// By client: the last request of the tape that it has made.
    asked: LiteMap<u16, Request>,
    /// Whether the faults are over. From then on the seed decides.
    pub(super) are_faults_over: bool,
    pub(super) leeway: Option<Leeway>,
}

/// Returns the number of the next decision of a kind, and counts it.
fn next(count: &mut u32) -> u32 {
    std::mem::replace(count, *count + 1)
}

impl Player {
    pub(super) fn new(decisions: Arc<Decisions>) -> Self {
        Self {
            decisions,
            timers: [0; MAX_HOSTS],
            writes: [0; MAX_HOSTS],
            crashes: [0; MAX_HOSTS],
            damages: [0; MAX_HOSTS],
            messages: LiteMap::new(),
            asked: LiteMap::new(),
            are_faults_over: false,
            leeway: None,
        }
    }

    pub(super) fn heals(&mut self) {
        self.are_faults_over = true;
    }

    /// True if the tape names decisions, and the run has reached none of them.
    pub(super) fn is_ignored(&self) -> bool {
        let mut decisions = self.decisions.values.keys();
        decisions.len() > 0 && !decisions.any(|decision| self.has_taken(*decision))
    }

    /// True if the run has reached `decision`.
    pub(super) fn has_taken(&self, decision: Decision) -> bool {
        let has_sent = |Message { from, to, kind, number }: Message| {
            self.messages.get(&(from, to, kind)).is_some_and(|sent| number < *sent)
        };
        match decision {
            Decision::Timer { node, number } => number < self.timers[node.index()],
            Decision::Latency(message)
            | Decision::Again(message)
            | Decision::Stale(message)
            | Decision::Loss(message) => has_sent(message),
            Decision::Asks(request)
            | Decision::Target(request)
            | Decision::Command(request)
            | Decision::Request(request)
            | Decision::Answer(request) => {
                // If the seed decides when clients ask, their requests are not counted here.
                !self.is_nothing_else() || self.asked.get(&request.client).is_some_and(|asked| request <= *asked)
            }
            Decision::Disk { node, number } => number < self.writes[node.index()],
            Decision::Crash { node, number } => number < self.crashes[node.index()],
            Decision::Damage { node, number } => number < self.damages[node.index()],
        }
    }

    /// The value that the tape has for `decision`. A run with leeway ignores the tape once the faults are over.
    fn value(&self, decision: Decision) -> Option<u64> {
        self.decisions.values.get(&decision).copied().filter(|_| !self.are_faults_over || self.leeway.is_none())
    }

    /// True if only the events happen that the tape names.
    pub(super) fn is_nothing_else(&self) -> bool {
        self.decisions.otherwise == Otherwise::Nothing
    }

    // ---- Deadlines ----

    /// Returns the time at which `node` notices its next deadline. The deadline is due at `due_ns`, which is not before
    /// `now_ns`.
    pub(super) fn alarm_ns(&self, node: NodeId, now_ns: u64, due_ns: u64) -> u64 {
        let decision = Decision::Timer { node, number: self.timers[node.index()] };
        match self.value(decision) {
            _ if self.are_faults_over => due_ns,
            Some(not_before_ns) if due_ns <= not_before_ns.saturating_add(ROUNDING_NS) => not_before_ns.max(now_ns),
            Some(_) => due_ns,
            None if self.is_nothing_else() && !self.leeway.is_some_and(|leeway| leeway.deadlines) => NEVER,
            None => due_ns,
        }
    }

    /// Whether the tape has `node` notice its next deadline after `soon_ns`, or never.
    pub(super) fn notices_later(&self, node: NodeId, soon_ns: u64) -> bool {
        let decision = Decision::Timer { node, number: self.timers[node.index()] };
        !self.are_faults_over
            && self.value(decision).map_or(self.is_nothing_else(), |not_before_ns| not_before_ns > soon_ns)
    }

    /// Called when `node` notices its deadline.
    pub(super) fn noticed(&mut self, node: NodeId) {
        self.timers[node.index()] += 1;
    }

    // ---- Messages ----

    /// Returns when the copies of a message arrive. `drawn` is what the seed gives, and `median_ns` the usual latency.
    pub(super) fn arrivals(
        &mut self,
        (from, to, kind): (NodeId, NodeId, u8),
        drawn: Arrivals,
        median_ns: u64,
    ) -> Arrivals {
        let number = next(self.messages.entry((from, to, kind)).or_default());
        let message = Message { from, to, kind, number };
        let otherwise = match self.decisions.otherwise {
            _ if self.are_faults_over => drawn,
            Otherwise::Nothing if self.leeway.is_none_or(|leeway| leeway.kinds & Leeway::bit(kind) == 0) => {
                Arrivals::default()
            }
            Otherwise::Nothing | Otherwise::Benign => Arrivals { first_ns: Some(median_ns), ..Arrivals::default() },
            Otherwise::Seed => drawn,
        };
        let again_ns = self.value(Decision::Again(message));
        let stale_ns = self.value(Decision::Stale(message));
        // A `Loss` of 1 drops the message. Any other value delivers it, even if it would otherwise be lost.
        match (self.value(Decision::Latency(message)), self.value(Decision::Loss(message))) {
            (Some(latency_ns), _) => Arrivals { first_ns: Some(latency_ns), again_ns, stale_ns },
            (None, Some(1)) => Arrivals::default(),
            (None, lost) => Arrivals {
                first_ns: otherwise.first_ns.or(lost.map(|_| median_ns)),
                again_ns: again_ns.or(otherwise.again_ns),
                stale_ns: stale_ns.or(otherwise.stale_ns),
            },
        }
    }

    // ---- Disks ----

    /// Returns how long the next write of `node` takes, in ns. `drawn_ns` is what the seed gives.
    pub(super) fn write_ns(&mut self, node: NodeId, drawn_ns: u64, disk: DiskPlan) -> u64 {
        let number = next(&mut self.writes[node.index()]);
        let otherwise = match self.decisions.otherwise {
            _ if self.are_faults_over => drawn_ns,
            Otherwise::Seed => drawn_ns,
            Otherwise::Benign | Otherwise::Nothing => disk.write_ns.0.midpoint(disk.write_ns.1),
        };
        self.value(Decision::Disk { node, number }).unwrap_or(otherwise)
    }

    /// Returns the number of unfinished writes that survive a crash, or the last log index that does. `drawn` is what
    /// the seed gives. `max` means that all survive.
    pub(super) fn left(&mut self, node: NodeId, drawn: u64, max: u64) -> u64 {
        let number = next(&mut self.crashes[node.index()]);
        let is_drawn = self.are_faults_over || self.decisions.otherwise == Otherwise::Seed;
        let otherwise = if is_drawn { drawn } else { max };
        self.value(Decision::Crash { node, number }).unwrap_or(otherwise).min(max)
    }

    /// Returns the position in the stream of random numbers from which the damage to the disk of `node` is drawn.
    /// `drawn` is the stream at the position that the seed gives.
    pub(super) fn damage(&mut self, node: NodeId, drawn: &Choice) -> u64 {
        let number = next(&mut self.damages[node.index()]);
        self.value(Decision::Damage { node, number }).unwrap_or(drawn.position())
    }

    // ---- Clients ----

    /// Returns the next request that the tape has for `client`, and when the client makes it, in ns. `None` if the tape
    /// has no more.
    pub(super) fn next_request(&self, client: u16) -> Option<(Request, u64)> {
        let first = Decision::Asks(Request { client, number: 0, attempt: 0 });
        let last = Decision::Asks(Request { client, number: u32::MAX, attempt: u16::MAX });
        let asked = self.asked.get(&client);
        let from = asked.map_or(Bound::Included(first), |asked| Bound::Excluded(Decision::Asks(*asked)));
        let (decision, at_ns) = self.decisions.values.range((from, Bound::Included(last))).next()?;
        if let Decision::Asks(request) = decision { Some((*request, *at_ns)) } else { None }
    }

    /// Returns the next request that the tape has for `client`, and marks it as made. Called when the client wakes.
    /// `None` if the tape has no more.
    pub(super) fn take_request(&mut self, client: u16) -> Option<Request> {
        let (request, _) = self.next_request(client)?;
        self.asked.insert(client, request);
        Some(request)
    }

    /// Returns the position in the client's stream of random numbers from which the command of request `id` is drawn.
    /// `drawn` is the stream at the position that the seed gives.
    pub(super) fn command(&self, id: RequestId, drawn: &Choice) -> u64 {
        self.value(Decision::Command(request(id, 0))).filter(|_| !self.are_faults_over).unwrap_or(drawn.position())
    }

    /// Returns the node that a client sends `request` to. `drawn` is what the seed gives.
    pub(super) fn target(&self, request: Request, drawn: NodeId, nodes: u8) -> NodeId {
        let target = self.value(Decision::Target(request));
        // A tape numbers nodes from 1.
        let index = target.and_then(|number| u8::try_from(number).ok()?.checked_sub(1));
        index.map_or(drawn, NodeId).min(NodeId(nodes - 1))
    }

    /// Returns the latency of a request, in ns. `None` if the request is lost. `drawn` is what the seed gives.
    pub(super) fn request_ns(&self, request: Request, drawn: Option<u64>, median_ns: u64) -> Option<u64> {
        self.value(Decision::Request(request)).or(self.otherwise_ns(drawn, median_ns))
    }

    /// Returns the latency of an answer, in ns. `None` if the answer is lost. `drawn` is what the seed gives. `request`
    /// is `None` for the answer to a request that did not come from a client.
    pub(super) fn answer_ns(&self, request: Option<Request>, drawn: Option<u64>, median_ns: u64) -> Option<u64> {
        let answer_ns = request.and_then(|request| self.value(Decision::Answer(request)));
        answer_ns.or(self.otherwise_ns(drawn, median_ns))
    }

    /// The latency of a request or an answer that the tape does not name.
    fn otherwise_ns(&self, drawn: Option<u64>, median_ns: u64) -> Option<u64> {
        match self.decisions.otherwise {
            _ if self.are_faults_over => drawn,
            Otherwise::Nothing => None,
            Otherwise::Benign => Some(median_ns),
            Otherwise::Seed => drawn,
        }
    }
}

/// One attempt at a request, as a tape names it.
pub(super) fn request(RequestId { client, number }: RequestId, attempt: u16) -> Request {
    Request { client, number, attempt }
}
