//! Servers must catch up before any new request.
//!
//! A new write can free a follower that is stuck: it makes the leader send entries again, or compact its log and send a
//! snapshot. Here the faults and the load stop at once, and the work that is open must end without such help.
//!
//! A new leader need not begin its term with an entry, and then commits nothing before the next request (§5.4.2). Facts
//! do not show that. So with facts, the stage ends if the leader itself stays behind.

use crate::base::HostSet;
use crate::model::findings::Finding;
use crate::simulator::subject::AnyAdapter;
use crate::simulator::texts::Miss;
use crate::simulator::world::Simulator;
use crate::simulator::world::recovery::Draw;
use crate::simulator::world::recovery::runner::{Poll, Stage};

/// This many of a million healthy quorums have the stage.
const QUIET_PPM: u32 = 400_000;

#[derive(Clone, Debug)]
struct CatchUp;

pub(super) fn begin(sim: &mut Simulator, _: &mut dyn AnyAdapter) -> Poll {
    debug_assert!(sim.answered_write().is_none(), "the servers must catch up before any new write");
    if !sim.recovery.is_quiet {
        // Servers whose facts show no lag have passed already.
        return if sim.has_had_to_catch_up() { Poll::Done } else { Poll::NotDue };
    }
    if !sim.exposes_raft() {
        sim.use_bound_of_service();
    }
    Poll::begins(CatchUp, next_look_ns(sim))
}

/// When the stage next asks whether it should still wait.
fn next_look_ns(sim: &Simulator) -> u64 {
    let deadline_ns = sim.recovery_deadline_ns();
    if sim.exposes_raft() { deadline_ns } else { deadline_ns.min(sim.end_of_stable_time()) }
}

impl Stage for CatchUp {
    fn after_event(&mut self, sim: &mut Simulator, _: &mut dyn AnyAdapter) -> Poll {
        sim.count_leaderless_terms();
        match sim.find_lag() {
            None if sim.exposes_raft() => return Poll::Done,
            // End the stage from `time_is_up`: the stage `serve` notifies the hosts, and needs an event of its own for
            // that.
            None => return Poll::WakeAt(sim.cluster.now_ns + 1),
            Some(_) if sim.take_advance() => sim.note_progress(),
            Some(_) => return Poll::Waiting,
        }
        Poll::WakeAt(next_look_ns(sim))
    }

    fn time_is_up(&mut self, sim: &mut Simulator, adapter: &mut dyn AnyAdapter) -> Poll {
        match sim.find_lag() {
            None => Poll::Done,
            Some(problem) if sim.exposes_raft() => sim.fail_to_settle(adapter, problem),
            // The servers show their progress only in log lines. The others cannot get ahead of a leader that lags.
            Some(_) if sim.stated_leader().is_some_and(|leader| sim.may_lag(leader)) => Poll::Done,
            Some(_) if sim.cluster.now_ns < sim.recovery_deadline_ns() => Poll::WakeAt(next_look_ns(sim)),
            Some(problem) => {
                let more = sim.describe_stall(adapter, Miss::StillSo, HostSet::NONE);
                Poll::Missed(Finding::NotConverged { problem: problem.boxed(), more }.boxed())
            }
        }
    }

    fn waits_for(&self, sim: &Simulator) -> Option<Finding> {
        sim.find_lag()
    }
}

impl Simulator {
    /// Whether a healthy quorum is to begin with this stage.
    pub(in crate::simulator::world::recovery) fn draw_quiet(&self) -> bool {
        self.must_catch_up() && self.stream_for(Draw::Quiet).chance_ppm(QUIET_PPM)
    }

    /// Called once all hosts work. Returns true if requests must wait for a server whose facts show that it lags.
    pub(super) fn must_catch_up_by_facts(&mut self) -> bool {
        if !self.must_catch_up() || !self.states_raft() {
            return false;
        }
        let connected = self.recovery.working.difference(self.links.cut_by_scripts());
        self.begin_catch_up(connected, self.damaged_servers());
        self.find_lagging_server().is_some()
    }
}
