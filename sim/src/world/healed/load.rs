//! Steady writes while the healed set must get something done. Some protocols catch up or hand over only in a pause
//! between writes. This is for subjects that set
//! [`Subject::PROGRESSES_UNDER_LOAD`](crate::Subject::PROGRESSES_UNDER_LOAD). `growing.rs` has the load during a
//! promotion.

use super::HealedPhase;
use crate::base::{Kind, NodeId};
use crate::findings::Finding;
use crate::subject::AnyAdapter;
use crate::world::{Checked, Event, Observer, Simulator};

/// Promotions and leaders with a hung disk usually have load, and the rest has none. In this many of a million cases, it is
/// the other way round. Both are needed, because a write can also repair what is stuck.
const OTHER_LOAD_PPM: u32 = 333_333;
/// The most writes in one longest election timeout, during a recovery and during a transfer.
const MOST_WRITES: (u64, u64) = (8, 400);
/// The client waits while a healthy leader has this many uncommitted entries. The last requests of the run must not queue behind
/// a long backlog.
pub(super) const MOST_UNCOMMITTED: u64 = 12;

/// A client that writes until the healed set has reached a goal.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Load {
    client: u16,
    pause_ns: u64,
    goal: Goal,
}

#[derive(Clone, Copy, Debug)]
enum Goal {
    /// A node of the healed set leads, and all its voters have committed up to this index.
    Recovery { index: u64 },
    /// The target of the transfer leads. Its time is over at `until_ns`.
    Transfer { until_ns: u64 },
}

/// A part of the healed phase. Its number names a random stream.
#[derive(Clone, Copy)]
pub(super) enum Part {
    Recovery = 1,
    Transfer,
    Promotion,
    Quiet,
    Calm,
    CalmLoad,
    Obstacles,
}

impl<O: Observer> Simulator<O> {
    /// Draws whether a part of the healed phase has load that it usually lacks, or lacks its usual load.
    pub(super) fn draw_other_load(&self, part: Part) -> bool {
        self.cluster.subject.progresses_under_load
            && self.choices.of_node(Kind::HealIdle, NodeId(part as u8)).chance_ppm(OTHER_LOAD_PPM)
    }

    /// Called at the start of the healed phase. The writes are so far apart that any settings can keep up with them.
    pub(super) fn load_recovery(&mut self) {
        let Some(HealedPhase { is_idle: false, hung, election_timeout_ns, .. }) = self.healed_phase else { return };
        let is_usual = self.cluster.subject.progresses_under_load
            && self.current_leader().is_some_and(|leader| hung.contains(leader));
        if is_usual != self.draw_other_load(Part::Recovery) {
            let pause_ns = self.round_trip_ns().max(election_timeout_ns / MOST_WRITES.0);
            self.begin_load(Goal::Recovery { index: self.cluster.view.committed.last_index() }, pause_ns);
            // The writes make snapshots larger, and disks busier.
            self.allow_bounds(2);
        }
    }

    /// Called right before an operator asks `leader` for a transfer. Unless the leader refuses writes, the target always
    /// lacks an entry from now on.
    pub(super) fn load_transfer(&mut self, adapter: &mut dyn AnyAdapter, leader: NodeId) -> Checked {
        let Some(HealedPhase { transfer_to: Some(_), election_timeout_ns, .. }) = self.healed_phase else {
            return Ok(());
        };
        // A leader gives up after an election timeout. That must be enough to catch up, and to win an election.
        if 4 * self.round_trip_ns() > election_timeout_ns || !self.draw_other_load(Part::Transfer) {
            return Ok(());
        }
        let pause_ns = self.client_network().latency_ns.0.max(election_timeout_ns / MOST_WRITES.1);
        let client = self.begin_load(Goal::Transfer { until_ns: self.cluster.now_ns + election_timeout_ns }, pause_ns);
        let request = self.new_request(adapter, client);
        self.trace_request(adapter, leader, &request, false);
        self.step_with_request(adapter, leader, 0, request)
    }

    /// The longest time from an append to its acknowledgement.
    pub(super) fn round_trip_ns(&self) -> u64 {
        2 * self.cluster.schedule.network.latency_ns.1 + self.cluster.schedule.disk.write_ns.1
    }

    /// Returns the number of the new client.
    fn begin_load(&mut self, goal: Goal, pause_ns: u64) -> u16 {
        let client = self.add_prober();
        self.queue.push(self.cluster.now_ns, Event::ClientWakes { client });
        if let Some(phase) = &mut self.healed_phase {
            phase.load = Some(Load { client, pause_ns: pause_ns.max(1), goal });
        }
        client
    }

    /// Gives the healed set its time to settle `count` times, from now on.
    pub(super) fn allow_bounds(&mut self, count: u64) {
        if let Some(phase) = &mut self.healed_phase {
            phase.deadline_ns = self.cluster.now_ns.saturating_add(phase.bound_ns.saturating_mul(count));
            self.ends_ns = phase.deadline_ns;
        }
    }

    pub(crate) fn is_loading_client(&self, client: u16) -> bool {
        self.healed_phase.as_ref().and_then(|phase| phase.load).is_some_and(|load| load.client == client)
    }

    /// Sends the next write. If the goal is reached, ends the load instead, and gives the healed set time for what is
    /// left.
    pub(crate) fn continue_load(&mut self, adapter: &mut dyn AnyAdapter) {
        let Some(HealedPhase { load: Some(Load { client, pause_ns, .. }), hung, .. }) = self.healed_phase else {
            return;
        };
        if self.find_unmet_goal().is_none() {
            self.healed_phase.iter_mut().for_each(|phase| phase.load = None);
            return self.allow_bounds(1);
        }
        self.queue.push(self.cluster.now_ns + pause_ns, Event::ClientWakes { client });
        let has_room = |leader: &NodeId| {
            let seen = self.cluster.seen(*leader);
            seen.last_index < seen.commit_index + MOST_UNCOMMITTED || hung.contains(*leader)
        };
        if let Some(leader) = self.current_leader().filter(has_room) {
            self.send_write(adapter, client, leader);
        }
    }

    /// Sends a write whose answer nobody waits for.
    pub(super) fn send_write(&mut self, adapter: &mut dyn AnyAdapter, client: u16, to: NodeId) {
        let request = self.new_request(adapter, client);
        self.send_after_faults(adapter, to, request, 0);
    }

    /// Says why the load goes on. `None` if there is none, or if it may end.
    pub(super) fn find_unmet_goal(&self) -> Option<Finding> {
        let HealedPhase { healed, transfer_to, load, .. } = self.healed_phase.as_ref()?;
        match (load.as_ref()?.goal, self.leader_of(*healed)) {
            (Goal::Transfer { until_ns }, _) => {
                transfer_to.filter(|_| self.cluster.now_ns < until_ns).map(|to| Finding::OpenTransfer { to })
            }
            (Goal::Recovery { .. }, Err(problem)) => Some(problem),
            (Goal::Recovery { index }, Ok((leader, _))) => {
                let node =
                    self.voters_of(leader, *healed).find(|node| self.cluster.seen(*node).commit_index < index)?;
                Some(Finding::BehindUnderLoad { node, index })
            }
        }
    }
}
