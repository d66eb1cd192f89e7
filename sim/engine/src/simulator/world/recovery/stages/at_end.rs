//! The user's checks of a cluster that has recovered: `AT_END`, and those that a `Test` makes after its run.

use crate::model::findings::Finding;
use crate::simulator::subject::{AnyAdapter, ConditionKind};
use crate::simulator::world::Simulator;
use crate::simulator::world::recovery::runner::{Poll, Stage};

/// The check waits until no node is in the middle of a step, but is postponed at most this many times.
const MAX_DELAYS: u8 = 100;

#[derive(Clone, Debug)]
struct AtEnd {
    delays: u8,
}

pub(super) fn begin(sim: &mut Simulator, adapter: &mut dyn AnyAdapter) -> Poll {
    debug_assert!(sim.recovery.stopped.is_empty(), "the user's checks expect all servers");
    if sim.recovery.condition.is_none() || !sim.cluster.subject.has_at_end {
        return Poll::NotDue;
    }
    let mut stage = AtEnd { delays: 0 };
    match stage.check(sim, adapter) {
        Poll::WakeAt(at_ns) => Poll::begins(stage, at_ns),
        end => end,
    }
}

/// The checks of a `Test` look at the values that its run has left, and must not see those of the later stages.
pub(super) fn begin_after(sim: &mut Simulator, _: &mut dyn AnyAdapter) -> Poll {
    if sim.states_raft() && sim.check_after_run() { Poll::Done } else { Poll::NotDue }
}

impl AtEnd {
    fn check(&mut self, sim: &mut Simulator, adapter: &dyn AnyAdapter) -> Poll {
        if self.delays < MAX_DELAYS && !sim.are_visible(adapter) {
            self.delays += 1;
            // A node in the middle of a step waits for its disk. Look again after a third of the longest write.
            return Poll::WakeAt(sim.cluster.now_ns + sim.cluster.plan.disk.write_ns.1 / 3 + 1);
        }
        match adapter.condition(ConditionKind::AtEnd, sim.recovery.working, sim.cluster.now_ns) {
            Ok(()) => Poll::Done,
            Err(problem) => Poll::Missed(Finding::BrokenAtEnd { problem }.boxed()),
        }
    }
}

impl Stage for AtEnd {
    fn after_event(&mut self, sim: &mut Simulator, adapter: &mut dyn AnyAdapter) -> Poll {
        sim.watch_condition(adapter)
    }

    fn time_is_up(&mut self, sim: &mut Simulator, adapter: &mut dyn AnyAdapter) -> Poll {
        sim.wait_for_condition(adapter).unwrap_or_else(|| self.check(sim, adapter))
    }
}
