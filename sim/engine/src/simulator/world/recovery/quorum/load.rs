//! Steady writes while the healthy quorum must get something done. Some protocols catch up or transfer leadership only
//! in a pause between writes. This is for subjects that set
//! [`Options::progresses_under_load`](crate::Options::progresses_under_load). `growing.rs` has the load during a
//! promotion.

use crate::base::NodeId;
use crate::model::findings::Finding;
use crate::simulator::subject::AnyAdapter;
use crate::simulator::world::Simulator;
use crate::simulator::world::recovery::Draw;

/// By default, there is load only during a promotion, and while a leader's disk hangs. In this many of a million cases,
/// it is the other way round. Both are needed, because a write can also repair what is stuck.
const OTHER_LOAD_PPM: u32 = 333_333;
/// The maximum number of writes in one longest election timeout while the quorum first settles.
const MAX_RECOVERY_WRITES: u64 = 8;
/// The same during a transfer or a promotion.
const MAX_BUSY_WRITES: u64 = 400;
/// The client waits while a healthy leader has this many uncommitted entries. The last requests of the run must not
/// queue behind a long backlog.
pub(in crate::simulator::world::recovery) const MAX_UNCOMMITTED: u64 = 12;

/// A client that writes until the healthy quorum has reached a goal.
#[derive(Clone, Copy, Debug)]
pub(in crate::simulator::world::recovery) struct Load {
    client: u16,
    pause_ns: u64,
    goal: Goal,
}

#[derive(Clone, Copy, Debug)]
enum Goal {
    /// A node of the healthy quorum leads, and all its voters have committed up to this index.
    Recovery { index: u64 },
    /// The target of the transfer leads. Its time is over at `until_ns`.
    Transfer { until_ns: u64 },
}

impl Simulator {
    /// Draws whether a part of the phase has load that it usually lacks, or lacks its usual load.
    pub(super) fn draw_other_load(&self, part: Draw) -> bool {
        self.cluster.subject.options.progresses_under_load && self.stream_for(part).chance_ppm(OTHER_LOAD_PPM)
    }

    /// Called when the quorum first has to settle. Starts a load in some runs, with writes that are far enough apart
    /// for any settings to keep up.
    pub(in crate::simulator::world::recovery) fn load_recovery(&mut self) -> Option<Load> {
        let is_usual = self.cluster.subject.options.progresses_under_load
            && self.current_leader().is_some_and(|leader| self.recovery.quorum.hung.contains(leader));
        // There is load if it is usual, or if the draw inverts the default, but not both.
        if self.only_reads() || is_usual == self.draw_other_load(Draw::LoadAtStart) {
            return None;
        }
        self.note_progress_with_load();
        let pause_ns = self.round_trip_ns().max(self.timeout_ns() / MAX_RECOVERY_WRITES);
        Some(self.begin_load(Goal::Recovery { index: self.cluster.view.committed.last_index() }, pause_ns))
    }

    /// Called right before an operator asks `leader` for something. If that is a transfer with load, its target always
    /// lacks an entry from now on, unless the leader refuses writes.
    pub(in crate::simulator::world::recovery) fn load_transfer(
        &mut self,
        adapter: &mut dyn AnyAdapter,
        leader: NodeId,
    ) -> Option<Load> {
        let timeout_ns = self.recovery.quorum.transfer_to.map(|_| self.timeout_ns())?;
        // A leader gives up after an election timeout. That must be enough to catch up, and to win an election.
        if 4 * self.round_trip_ns() > timeout_ns || !self.draw_other_load(Draw::LoadAtTransfer) {
            return None;
        }
        let load = self.begin_load(Goal::Transfer { until_ns: self.cluster.now_ns + timeout_ns }, self.busy_pause_ns());
        let (id, command) = self.write_probe(adapter, load.client);
        let request = self.make_request(adapter, id, command, false);
        self.trace_request(adapter, leader, &request, false);
        let result = self.step_with_request(adapter, leader, 0, request);
        self.judge(result);
        Some(load)
    }

    /// The pause in ns of a client that sends each write before the last one can have reached a follower.
    pub(super) fn busy_pause_ns(&self) -> u64 {
        self.client_network().latency_ns.0.max(self.timeout_ns() / MAX_BUSY_WRITES).max(1)
    }

    fn begin_load(&mut self, goal: Goal, pause_ns: u64) -> Load {
        let client = self.add_client();
        self.wake_client(client, 0);
        Load { client, pause_ns: pause_ns.max(1), goal }
    }

    /// Sends the next write if `client` is that of the `load`. Returns false instead if its goal is reached. The quorum
    /// then gets time for what is left.
    pub(in crate::simulator::world::recovery) fn continue_load(
        &mut self,
        adapter: &mut dyn AnyAdapter,
        load: &Load,
        client: u16,
    ) -> bool {
        if client != load.client {
            return true;
        }
        if self.find_unmet_goal(load).is_none() {
            self.note_progress();
            return false;
        }
        self.wake_client(client, load.pause_ns);
        let has_room =
            |leader: &NodeId| self.backlog_of(*leader) < MAX_UNCOMMITTED || self.recovery.quorum.hung.contains(*leader);
        if let Some(leader) = self.current_leader().filter(has_room) {
            let probe = self.write_probe(adapter, client);
            self.send_probe(adapter, probe, leader, 0);
        }
        true
    }

    /// What `load` still waits for, as a finding. `None` if it may end.
    pub(in crate::simulator::world::recovery) fn find_unmet_goal(&self, load: &Load) -> Option<Finding> {
        match (load.goal, self.quorum_leader()) {
            (Goal::Transfer { until_ns }, _) => {
                let to = self.recovery.quorum.transfer_to.filter(|_| self.cluster.now_ns < until_ns)?;
                Some(Finding::OpenTransfer { to })
            }
            (Goal::Recovery { .. }, Err(problem)) => Some(problem),
            (Goal::Recovery { index }, Ok((leader, _))) => {
                let node = self.working_voters(leader).find(|node| self.cluster.seen(*node).commit_index < index)?;
                Some(Finding::BehindUnderLoad { node, index })
            }
        }
    }
}
