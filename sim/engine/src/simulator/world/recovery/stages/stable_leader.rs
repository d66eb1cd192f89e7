//! One leader must last for ten timeouts. Until the recovery deadline, a new leader may start that time again, since
//! something may still have been under way. A transfer that the leader has stated does not count as a change.
//!
//! The members of a healthy quorum have their [duties](Duties) meanwhile.

use super::settle::Settle;
use crate::base::HostSet;
use crate::model::findings::Finding;
use crate::model::plan::is_timely;
use crate::simulator::subject::AnyAdapter;
use crate::simulator::texts::{Miss, TurningPoint};
use crate::simulator::world::Simulator;
use crate::simulator::world::recovery::Reply;
use crate::simulator::world::recovery::quorum::Duties;
use crate::simulator::world::recovery::runner::{Poll, Stage};
use crate::simulator::world::recovery::status::Leadership;

/// How long the leader must last, in longest timeouts.
pub(in crate::simulator::world::recovery) const STABLE_FOR: u64 = 10;

/// Reasons for which this stage and the failover are left out.
pub(super) const NO_LEADER: &str = "no server has stated a fact `leader`";
pub(super) const OTHER_SEEDS: &str = "only every fourth seed has it";

#[derive(Clone, Debug)]
struct StableLeader {
    leadership: Leadership,
    /// `None` if the members are not known.
    duties: Option<Duties>,
    /// How many leaders have not lasted.
    changes: u64,
    /// True if no server led, by the facts, when the ten timeouts were over.
    is_vacant: bool,
}

pub(super) fn begin(sim: &mut Simulator, adapter: &mut dyn AnyAdapter) -> Poll {
    // A quorum that has just settled has the answer to its write.
    if let Some(leadership) = sim.recovery.quorum.settled_under
        && let Some(write) = sim.answered_write()
    {
        let (leader, term) = leadership;
        sim.trace.note_turning_point(TurningPoint::Settled { leader, term });
        sim.stop_writer();
        let duties = Some(Duties::begin(sim, adapter, leader, write));
        return Poll::begins(
            StableLeader { leadership, duties, changes: 0, is_vacant: false },
            sim.end_of_stable_time(),
        );
    }
    let asked = sim.recovery.plan.asks_for;
    if !sim.states_raft() || !asked.stable_leader {
        return if sim.states_raft() && asked.following { Poll::LeftOut(OTHER_SEEDS) } else { Poll::NotDue };
    }
    if let Some(why) = sim.why_voters_are_unknown() {
        return Poll::LeftOut(why);
    }
    let plan = &sim.cluster.plan;
    if !is_timely(&plan.network, &plan.disk, sim.recovery.plan.election_timeout_ns) {
        sim.speed_up();
    }
    let Some(leadership) = sim.latest_stated_leadership() else { return Poll::LeftOut(NO_LEADER) };
    sim.note_progress();
    sim.in_turning_point(TurningPoint::LeaderMustLast, |_| Ok(()));
    Poll::begins(StableLeader { leadership, duties: None, changes: 0, is_vacant: false }, sim.end_of_stable_time())
}

impl Stage for StableLeader {
    fn after_event(&mut self, sim: &mut Simulator, adapter: &mut dyn AnyAdapter) -> Poll {
        self.duties.iter_mut().for_each(|duties| duties.after_event(sim));
        let Some(problem) = sim.find_change_of_leader(self.leadership) else { return Poll::Waiting };
        let (leader, term) = self.leadership;
        let is_late = sim.cluster.now_ns > sim.recovery_deadline_ns();
        if self.duties.is_some() {
            if is_late {
                sim.fail(Finding::Unsettled { leader, term, problem: problem.boxed() });
                return Poll::Waiting;
            }
            sim.trace.note_turning_point(TurningPoint::Unsettled(&problem));
            sim.unsettle();
            sim.schedule_next_write();
            return Poll::begins(Settle::default(), sim.recovery_deadline_ns());
        }
        self.leadership = sim.leadership().unwrap_or(self.leadership);
        let was_vacant = std::mem::take(&mut self.is_vacant);
        if sim.has_stated_handover(term) {
            return if was_vacant { Poll::Done } else { Poll::Waiting };
        }
        self.changes += 1;
        if !is_late || self.changes == 1 {
            // A slow message or sync must not explain the next change.
            sim.speed_up();
            return Poll::WakeAt(sim.end_of_stable_time());
        }
        let miss = Miss::LeaderChanges { changes: self.changes, timeouts: STABLE_FOR, problem: &problem };
        let more = sim.describe_stall(adapter, miss, HostSet::NONE);
        Poll::Failed(Finding::NoStableLeader { more }.boxed())
    }

    fn client_wakes(&mut self, sim: &mut Simulator, adapter: &mut dyn AnyAdapter, client: u16) -> Poll {
        if let Some(duties) = &mut self.duties {
            duties.client_wakes(sim, adapter, client);
        }
        Poll::Waiting
    }

    fn node_replies(&mut self, sim: &mut Simulator, adapter: &mut dyn AnyAdapter, reply: &Reply) -> Poll {
        let needed_ns = self.duties.as_mut().and_then(|duties| duties.node_replies(sim, adapter, reply));
        needed_ns.map_or(Poll::Waiting, Poll::WakeAt)
    }

    fn time_is_up(&mut self, sim: &mut Simulator, adapter: &mut dyn AnyAdapter) -> Poll {
        let Some(duties) = &mut self.duties else { return self.end_by_facts(sim, adapter) };
        match duties.check(sim, adapter) {
            Ok(true) => Poll::Done,
            Ok(false) => Poll::WakeAt(sim.cluster.now_ns + sim.timeout_ns().max(1)),
            Err(problem) => sim.fail_to_settle(adapter, *problem),
        }
    }
}

impl StableLeader {
    /// Called when the time is up and only facts are known. No later leader has appeared. If this one has stepped down,
    /// the cluster gets writes, and must elect another.
    fn end_by_facts(&mut self, sim: &mut Simulator, adapter: &mut dyn AnyAdapter) -> Poll {
        if sim.leadership().is_some() || !sim.has_clients() {
            return Poll::Done;
        }
        if std::mem::replace(&mut self.is_vacant, true) {
            let (leader, term) = self.leadership;
            let more = sim.describe_stall(adapter, Miss::NoSuccessor { leader, term }, HostSet::NONE);
            return Poll::Failed(Finding::NoStableLeader { more }.boxed());
        }
        if self.changes == 0 {
            sim.note_progress();
        }
        sim.add_writer(false);
        sim.start_writer();
        sim.schedule_next_write();
        Poll::WakeAt(sim.recovery_deadline_ns().max(sim.end_of_stable_time()))
    }
}

impl Simulator {
    /// The time at which a leader has lasted long enough, counted from now.
    pub(in crate::simulator::world::recovery) fn end_of_stable_time(&self) -> u64 {
        self.cluster.now_ns + STABLE_FOR * self.timeout_ns()
    }

    /// Narrows the ranges of latencies and write times to their lowest eighth, for the rest of the run.
    pub(super) fn speed_up(&mut self) {
        let narrow = |(min_ns, max_ns): (u64, u64)| (min_ns, min_ns + (max_ns - min_ns) / 8);
        self.links.set_latency_ns(narrow(self.cluster.plan.network.latency_ns));
        self.write_ns = narrow(self.cluster.plan.disk.write_ns);
    }
}
