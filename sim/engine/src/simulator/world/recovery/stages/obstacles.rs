//! An alternative second half of the [calm time](super::calm), for subjects with
//! obstacles.
//!
//! The follower that was away returns behind a slow link, and the quorum may need it. For a while, clients write, and
//! it meets one more [`Obstacle`]. Leaders may change and requests may fail, so there is only one rule: afterwards, the
//! follower catches up over that link.

use std::collections::VecDeque;

use crate::base::{Choice, Membership, NodeId, NodeSet};
use crate::model::findings::Finding;
use crate::simulator::context::RunContext;
use crate::simulator::subject::AnyAdapter;
use crate::simulator::texts::{Hindrance, TurningPoint};
use crate::simulator::world::recovery::quorum::{MAX_UNCOMMITTED, Queue, SPEEDS};
use crate::simulator::world::recovery::runner::{Poll, Stage};
use crate::simulator::world::recovery::{Draw, Traffic};
use crate::simulator::world::{Arrivals, Simulator};

/// The range of the time that the obstacle lasts, in longest election timeouts. The last outage is not cut short.
const LENGTH: (u64, u64) = (4, 16);
/// The possible lengths of one outage, in longest election timeouts.
const OUTAGES: [u64; 4] = [1, 3, 13, 16];
/// The range of the number of messages that the follower sends between two outages. Counting messages, not time, lets
/// outages hit a snapshot transfer at any speed.
const BETWEEN_OUTAGES: (u64, u64) = (3, 8);
/// This many bytes of each message take no time. The link is slow for bulk data, and not for a new leader's first
/// entry.
const HEADER_BYTES: u64 = 32;
/// The link drops heartbeats and other empty messages while this many wait. They would otherwise look like a runaway.
const MAX_WAITING: usize = 2_000;
/// The follower must catch up with at most this much bulk data. Our subjects have snapshots of at most 34 KiB.
const MAX_BYTES: u64 = 1 << 20;

#[derive(Clone, Copy, PartialEq, Debug)]
enum Obstacle {
    /// The link fails repeatedly. It works until the follower has sent `messages` more, and then loses all messages for
    /// `timeouts`. Both count down.
    Outages { messages: u64, timeouts: u64 },
    /// No check of a received snapshot ends.
    SlowCheck,
    /// The write that installs a snapshot does not end.
    SlowInstall,
}

impl Obstacle {
    fn draw_outage(choice: &mut Choice) -> Self {
        Self::Outages { messages: choice.within(BETWEEN_OUTAGES), timeouts: *choice.pick(&OUTAGES) }
    }
}

/// The state of the follower's slow link and of its obstacle. Times are nanoseconds.
#[derive(Clone, Debug)]
pub(in crate::simulator::world::recovery) struct Obstacles {
    follower: NodeId,
    membership: Membership,
    /// All other nodes are cut off.
    connected: NodeSet,
    /// All messages to the follower. They keep their order, as in TCP.
    queue: Queue,
    /// When the messages in the queue arrive, the earliest first.
    arrivals_ns: VecDeque<u64>,
    client: u16,
    choice: Choice,
    phase: Phase,
}

#[derive(Clone, Copy, Debug)]
enum Phase {
    /// The follower's log ended at `last_index` after the last event.
    Obstructed { obstacle: Obstacle, until_ns: u64, last_index: u64 },
    /// The follower must commit `index`. It has `bound_ns` for that from the arrival of its last bulk data.
    CatchingUp { index: u64, bytes: u64, idle_since_ns: u64, bound_ns: u64 },
}

impl Obstacles {
    /// Loses or delays a message of size `bytes`. `all` has its latencies on a normal link.
    pub(in crate::simulator::world::recovery) fn carry(
        &mut self,
        now_ns: u64,
        from: NodeId,
        to: NodeId,
        bytes: u64,
        all: Arrivals,
    ) -> Arrivals {
        if !self.connected.contains(from) || !self.connected.contains(to) {
            return Arrivals::default();
        }
        if let Phase::Obstructed { obstacle: Obstacle::Outages { messages, .. }, .. } = &mut self.phase {
            *messages = messages.saturating_sub(u64::from(from == self.follower));
        }
        let Some(latency_ns) = all.first_ns.filter(|_| to == self.follower) else { return all };
        let bulk = bytes.saturating_sub(HEADER_BYTES);
        while self.arrivals_ns.pop_front_if(|at_ns| *at_ns < now_ns).is_some() {}
        if self.arrivals_ns.len() >= MAX_WAITING && bytes == 0 {
            return Arrivals::default();
        }
        let delay_ns = (self.backlog_ns(now_ns) + 1).max(self.queue.push(now_ns, bulk) + latency_ns);
        self.arrivals_ns.push_back(now_ns + delay_ns);
        if let (Phase::CatchingUp { bytes, idle_since_ns, .. }, 1..) = (&mut self.phase, bulk) {
            *bytes += bulk;
            *idle_since_ns = now_ns + delay_ns;
        }
        Arrivals { first_ns: Some(delay_ns), ..Arrivals::default() }
    }

    /// The time until the last message in the queue arrives.
    pub(in crate::simulator::world::recovery) fn backlog_ns(&self, now_ns: u64) -> u64 {
        self.arrivals_ns.back().map_or(0, |at_ns| at_ns.saturating_sub(now_ns))
    }

    /// Why the follower, which has not caught up, gets no more time.
    fn find_problem(&self, now_ns: u64) -> Option<Finding> {
        let Phase::CatchingUp { index, bytes, idle_since_ns, bound_ns } = self.phase else { return None };
        let is_over = bytes > MAX_BYTES || now_ns > idle_since_ns.saturating_add(bound_ns);
        is_over.then_some(Finding::BehindOnSlowLink { node: self.follower, index, bytes })
    }
}

impl Simulator {
    /// Whether this run is to have a calm time with obstacles. All voters then recover, so that one can be spared.
    pub(in crate::simulator::world::recovery) fn draw_obstacles(&self) -> bool {
        let ppm = RunContext::with(|context| context.obstacles_ppm);
        ppm > 0 && self.stream_for(Draw::Obstacles).chance_ppm(ppm)
    }

    /// Called when `follower` is about to work again.
    pub(super) fn begin_obstacles(&mut self, leader: NodeId, follower: NodeId, mut choice: Choice) -> Poll {
        debug_assert_ne!(leader, follower, "the straggler is a follower");
        let (shortest_ns, timeout_ns) = self.recovery.plan.election_timeout_ns;
        let now_ns = self.cluster.now_ns;
        let membership = self.cluster.membership_of(leader);
        let mut connected = self.working_nodes();
        // In half of the runs, cut off all nodes that the quorum can spare, so that it may need the follower.
        if choice.chance_ppm(500_000) {
            for node in connected.without(leader).without(follower).iter() {
                if membership.is_quorum(connected.without(node)) {
                    connected = connected.without(node);
                }
            }
        }
        // A message that outlasts a timeout starts elections. The transfer survives them only if the follower keeps its
        // term, and no server with another snapshot takes over.
        let has_pre_vote = |node| self.cluster.rules[node].has_pre_vote;
        let may_outlast = has_pre_vote(follower)
            && ((connected.len() == 2 && has_pre_vote(leader)) || membership.is_quorum(connected.without(follower)));
        let longest_ns = if may_outlast { 2 * timeout_ns } else { shortest_ns / 4 };
        // Only the two lower speeds are used here.
        let queue = Queue::new(*choice.pick(&SPEEDS[..2]), longest_ns);
        let outages = Obstacle::draw_outage(&mut choice);
        let obstacle = *choice.pick(&[outages, outages, Obstacle::SlowCheck, Obstacle::SlowInstall]);
        let hindrance = match obstacle {
            Obstacle::Outages { .. } => Hindrance::Outages,
            Obstacle::SlowCheck => Hindrance::SlowCheck,
            Obstacle::SlowInstall => Hindrance::SlowInstall,
        };
        let speed = queue.bytes_per_second();
        self.trace.note_turning_point(TurningPoint::ObstaclesBegin { follower, speed, hindrance, connected });
        RunContext::with(|context| {
            context.has_slow_link = true;
            context.holds_snapshot_checks = obstacle == Obstacle::SlowCheck;
        });
        let until_ns = now_ns + choice.within(LENGTH) * timeout_ns;
        let last_index = self.cluster.seen(follower).last_index;
        let phase = Phase::Obstructed { obstacle, until_ns, last_index };
        let client = self.add_client();
        let arrivals_ns = VecDeque::new();
        self.traffic().obstacles =
            Some(Obstacles { follower, membership, connected, queue, arrivals_ns, client, choice, phase });
        Poll::begins(Obstructed, now_ns + timeout_ns)
    }
}

/// The stage. Its state is with the [traffic](Simulator::traffic), which the network reads.
#[derive(Clone, Debug)]
struct Obstructed;

impl Stage for Obstructed {
    /// Called once in each longest election timeout.
    fn time_is_up(&mut self, sim: &mut Simulator, adapter: &mut dyn AnyAdapter) -> Poll {
        sim.in_own_event(|sim| sim.continue_obstacles(adapter))
    }

    fn after_event(&mut self, sim: &mut Simulator, adapter: &mut dyn AnyAdapter) -> Poll {
        let membership = sim.current_leader().map(|leader| sim.cluster.membership_of(leader));
        let state = obstacles_of(&mut sim.traffic);
        let follower = state.follower;
        let seen = sim.cluster.seen(follower);
        // After a promotion, the connected nodes may be no quorum.
        let mut is_over = membership.is_some_and(|membership| membership != state.membership);
        match &mut state.phase {
            Phase::CatchingUp { index, .. } => is_over |= seen.commit_index >= *index,
            Phase::Obstructed { obstacle: Obstacle::Outages { messages: 0, .. }, .. }
                if state.connected.contains(follower) =>
            {
                state.connected = state.connected.without(follower);
                sim.trace.note_turning_point(TurningPoint::LinkFails(follower));
            }
            Phase::Obstructed { obstacle, last_index, .. } => {
                // A snapshot beyond the former end of the log must have come from the leader.
                let installs = seen.snapshot_index > *last_index;
                *last_index = seen.last_index;
                if installs && *obstacle == Obstacle::SlowInstall {
                    sim.hang_disk(follower);
                }
            }
        }
        if !is_over {
            return Poll::Waiting;
        }
        RunContext::with(|context| {
            context.has_slow_link = false;
            context.holds_snapshot_checks = false;
        });
        sim.end_calm(adapter, Some(follower), None)
    }
}

fn obstacles_of(traffic: &mut Option<Box<Traffic>>) -> &mut Obstacles {
    traffic.as_mut().and_then(|traffic| traffic.obstacles.as_mut()).expect("the obstacles have begun")
}

impl Simulator {
    /// Lets one timeout pass: counts down an outage, and then sends a request or ends the obstacle. After the obstacle,
    /// it checks that the follower still has time.
    fn continue_obstacles(&mut self, adapter: &mut dyn AnyAdapter) -> Poll {
        let now_ns = self.cluster.now_ns;
        let next = Poll::WakeAt(now_ns + self.timeout_ns());
        // Twice the usual bound, as after any load of writes: snapshots have grown.
        let bound_ns = self.settles_within_ns(self.working_nodes()).saturating_mul(2);
        let index = self.cluster.view.committed.last_index();
        let leader = self.current_leader();
        let state = obstacles_of(&mut self.traffic);
        let (follower, client) = (state.follower, state.client);
        let Phase::Obstructed { obstacle, until_ns, .. } = &mut state.phase else {
            let problem = state.find_problem(now_ns);
            return if problem.is_some() { self.end_calm(adapter, Some(follower), problem) } else { next };
        };
        if let Obstacle::Outages { messages: 0, timeouts } = obstacle {
            *timeouts -= 1;
            if *timeouts == 0 {
                state.connected = state.connected.with(follower);
                *obstacle = Obstacle::draw_outage(&mut state.choice);
                self.trace.note_turning_point(TurningPoint::LinkWorks(follower));
            }
        }
        if *until_ns <= now_ns && state.connected.contains(follower) {
            state.phase =
                Phase::CatchingUp { index, bytes: 0, idle_since_ns: now_ns + state.backlog_ns(now_ns), bound_ns };
            RunContext::with(|context| context.holds_snapshot_checks = false);
            self.trace.note_turning_point(TurningPoint::ObstaclesEnd(follower));
            let result = self.recover(adapter, follower);
            self.judge(result);
        } else if let Some(leader) = leader.filter(|leader| self.backlog_of(*leader) < MAX_UNCOMMITTED) {
            let probe = self.any_probe(adapter, client);
            self.send_probe(adapter, probe, leader, 0);
        }
        next
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::Choices;

    /// The link from n1 to n2 carries 100 bytes in 100 ns. n3 is cut off.
    fn catching_up() -> Obstacles {
        Obstacles {
            follower: NodeId(1),
            membership: Membership::default(),
            connected: NodeSet::all(2),
            queue: Queue::new(100, 100),
            arrivals_ns: VecDeque::new(),
            client: 0,
            choice: Choices::new(0).plan(),
            phase: Phase::CatchingUp { index: 9, bytes: 0, idle_since_ns: 0, bound_ns: 1_000 },
        }
    }

    fn send(state: &mut Obstacles, to: u8, bulk: u64, latency_ns: u64) -> Option<u64> {
        let arrivals = Arrivals { first_ns: Some(latency_ns), ..Arrivals::default() };
        state.carry(0, NodeId(0), NodeId(to), HEADER_BYTES + bulk, arrivals).first_ns
    }

    #[test]
    fn heartbeats_wait_behind_bulk_data_and_nodes_that_are_cut_off_get_nothing() {
        let state = &mut catching_up();
        assert_eq!([send(state, 1, 50, 9), send(state, 1, 0, 1), send(state, 2, 0, 1)], [Some(59), Some(60), None]);
    }

    #[test]
    fn only_bulk_data_gives_the_follower_more_time_and_only_up_to_a_limit() {
        let state = &mut catching_up();
        send(state, 1, MAX_BYTES, 0);
        send(state, 1, 0, 500);
        assert_eq!([1_100, 1_101].map(|now_ns| state.find_problem(now_ns).is_some()), [false, true]);
        send(state, 1, 1, 0);
        assert!(state.find_problem(0).is_some());
    }
}
