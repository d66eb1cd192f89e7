//! One leader must last for ten timeouts. Until the deadline, another one may begin that time anew, since something may
//! still have been under way. A handover that the leader has stated does not count as a change.
//!
//! The members of a healthy quorum have their [duties](Duties) meanwhile.

use super::settle::Settle;
use crate::base::HostSet;
use crate::findings::Finding;
use crate::schedule::is_timely;
use crate::subject::AnyAdapter;
use crate::world::recovery::Reply;
use crate::world::recovery::quorum::Duties;
use crate::world::recovery::runner::{Poll, Stage};
use crate::world::recovery::status::Leadership;
use crate::world::{Observer, Simulator};

/// How long the leader must last, in longest timeouts.
pub(in crate::world::recovery) const STABLE_FOR: u64 = 10;

#[derive(Clone, Debug)]
struct StableLeader {
    leadership: Leadership,
    /// `None` if the members are not known.
    duties: Option<Duties>,
    /// How many leaders have not lasted.
    changes: u64,
}

pub(super) fn begin<O: Observer>(sim: &mut Simulator<O>, adapter: &mut dyn AnyAdapter) -> Poll<O> {
    // A quorum that has just settled has the answer to its write.
    if let (Some(leadership @ (leader, term)), Some(write)) = (sim.recovery.quorum.settled_under, sim.answered_write())
    {
        sim.trace.turning_point(|| format!("SETTLED {leader} leads t{term}"));
        sim.stop_writer();
        let duties = Some(Duties::begin(sim, adapter, leader, write));
        return Poll::begins(StableLeader { leadership, duties, changes: 0 }, sim.end_of_stable_time());
    }
    if !sim.recovery.plan.asks_for.stable_leader || !sim.states_raft() {
        return Poll::NotDue;
    }
    if let Some(why) = sim.why_voters_are_unknown() {
        return Poll::LeftOut(why);
    }
    let schedule = &sim.cluster.schedule;
    if !is_timely(&schedule.network, &schedule.disk, sim.recovery.plan.election_timeout_ns) {
        sim.speed_up();
    }
    let Some(leadership @ (leader, term)) = sim.leadership() else {
        return Poll::LeftOut("no server has stated that it leads");
    };
    sim.assume_all_servers_vote();
    sim.note_progress();
    sim.in_turning_point(&format!("RECOVERED: {leader} leads t{term}, and a leader must last"), |_| Ok(()));
    Poll::begins(StableLeader { leadership, duties: None, changes: 0 }, sim.end_of_stable_time())
}

impl<O: Observer> Stage<O> for StableLeader {
    fn after_event(&mut self, sim: &mut Simulator<O>, adapter: &mut dyn AnyAdapter) -> Poll<O> {
        let Some(problem) = sim.find_change_of_leader(self.leadership) else { return Poll::Waiting };
        let ((leader, term), is_late) = (self.leadership, sim.cluster.now_ns > sim.recovery_deadline_ns());
        if self.duties.is_some() {
            if is_late {
                sim.fail(Finding::Unsettled { leader, term, problem: problem.boxed() });
                return Poll::Waiting;
            }
            sim.trace.turning_point(|| format!("UNSETTLED {}", problem.text()));
            sim.unsettle();
            sim.schedule_next_write();
            return Poll::begins(Settle::default(), sim.recovery_deadline_ns());
        }
        self.leadership = sim.leadership().unwrap_or(self.leadership);
        if sim.has_stated_handover(term) {
            return Poll::Waiting;
        }
        self.changes += 1;
        if !is_late || self.changes == 1 {
            // A slow message or sync must not explain the next change.
            sim.speed_up();
            return Poll::WakeAt(sim.end_of_stable_time());
        }
        let more = format!(
            "\nThe leader has changed {} times in {}, and none has lasted for {STABLE_FOR} timeouts. Now {}.\n\
             A leader that hands over on purpose can say so: raft-fact: handover term=T :end{}",
            self.changes,
            sim.bound_in_words(),
            problem.text(),
            sim.stall_in_words(adapter, HostSet::NONE)
        );
        Poll::Failed(Finding::NoStableLeader { more }.boxed())
    }

    fn client_wakes(&mut self, sim: &mut Simulator<O>, adapter: &mut dyn AnyAdapter, client: u16) -> Poll<O> {
        self.duties.iter_mut().for_each(|duties| duties.client_wakes(sim, adapter, client));
        Poll::Waiting
    }

    fn node_replies(&mut self, sim: &mut Simulator<O>, adapter: &mut dyn AnyAdapter, reply: &Reply) -> Poll<O> {
        let needed_ns = self.duties.as_mut().and_then(|duties| duties.node_replies(sim, adapter, reply));
        needed_ns.map_or(Poll::Waiting, Poll::WakeAt)
    }

    fn time_is_up(&mut self, sim: &mut Simulator<O>, adapter: &mut dyn AnyAdapter) -> Poll<O> {
        let Some(duties) = &mut self.duties else { return Poll::Done };
        match duties.check(sim, adapter) {
            Ok(true) => Poll::Done,
            Ok(false) => Poll::WakeAt(sim.cluster.now_ns + sim.timeout_ns().max(1)),
            Err(problem) => match sim.wait_for_backlog() {
                Some(until_ns) => Poll::WakeAt(until_ns),
                None => sim.fail_to_settle(adapter, *problem),
            },
        }
    }
}

impl<O: Observer> Simulator<O> {
    pub(in crate::world::recovery) fn end_of_stable_time(&self) -> u64 {
        self.cluster.now_ns + STABLE_FOR * self.timeout_ns()
    }

    /// From now on, latencies and writes vary an eighth as much.
    pub(super) fn speed_up(&mut self) {
        let narrow = |(least_ns, most_ns): (u64, u64)| (least_ns, least_ns + (most_ns - least_ns) / 8);
        self.links.set_latency_ns(narrow(self.cluster.schedule.network.latency_ns));
        self.write_ns = narrow(self.cluster.schedule.disk.write_ns);
    }
}
