//! Each server that states `applied` must follow the writes of the recovery: it must reach the highest index that any
//! has applied when the stage begins. A follower may hear of a commit only with the next entry, so after one timeout
//! the writes go on.

use crate::base::HostSet;
use crate::model::findings::Finding;
use crate::simulator::subject::AnyAdapter;
use crate::simulator::texts::Miss;
use crate::simulator::world::Simulator;
use crate::simulator::world::recovery::runner::{Poll, Stage};

#[derive(Clone, Debug)]
struct Follow;

pub(super) fn begin(sim: &mut Simulator, _: &mut dyn AnyAdapter) -> Poll {
    debug_assert!(sim.recovery.stopped.is_empty(), "the failover comes later");
    if !sim.recovery.plan.asks_for.following || !sim.states_raft() {
        return Poll::NotDue;
    }
    let servers = sim.applying_servers().intersection(sim.recovery.working).difference(sim.damaged_servers());
    let why = match sim.why_voters_are_unknown() {
        None if !sim.has_clients() => Some("there are no clients"),
        None if servers.is_empty() => Some("no server states `applied`"),
        why => why,
    };
    if let Some(why) = why {
        return Poll::LeftOut(why);
    }
    sim.set_goal_of(servers);
    if sim.find_lagging_server().is_none() {
        return Poll::Done;
    }
    sim.note_progress();
    sim.add_writer(false);
    sim.start_writer();
    let client = sim.writing_client();
    sim.wake_client(client, sim.timeout_ns());
    Poll::begins(Follow, sim.recovery_deadline_ns())
}

impl Stage for Follow {
    fn after_event(&mut self, sim: &mut Simulator, _: &mut dyn AnyAdapter) -> Poll {
        if sim.find_lagging_server().is_none() {
            sim.stop_writer();
            return Poll::Done;
        }
        if sim.take_advance() {
            sim.note_progress();
        }
        Poll::Waiting
    }

    fn time_is_up(&mut self, sim: &mut Simulator, adapter: &mut dyn AnyAdapter) -> Poll {
        let Some(problem) = self.waits_for(sim) else { return Poll::Done };
        let more = sim.describe_stall(adapter, Miss::StillSoWithWrites, HostSet::NONE);
        Poll::Failed(Finding::NotConverged { problem: problem.boxed(), more }.boxed())
    }

    fn waits_for(&self, sim: &Simulator) -> Option<Finding> {
        let Finding::LagsWhenIdle { node, applied, other, index } = sim.find_lagging_server()? else { return None };
        Some(Finding::DoesNotFollow { node, applied, other, index })
    }
}
