//! Once the subject's condition has held, hosts run the user's own checks. The condition counts as false again until
//! the checks have passed.

use super::condition::Converge;
use crate::model::findings::Finding;
use crate::simulator::subject::{AnyAdapter, MachineEvent};
use crate::simulator::texts::TurningPoint;
use crate::simulator::world::Simulator;
use crate::simulator::world::recovery::runner::Poll;

pub(super) fn begin(sim: &mut Simulator, adapter: &mut dyn AnyAdapter) -> Poll {
    debug_assert!(sim.recovery.stopped.is_empty(), "the user's checks expect all servers");
    let has_checks = sim.cluster.plan.settings.deployment.as_ref().is_some_and(|deployment| deployment.has_checks);
    let Some(condition) = sim.recovery.condition.as_mut().filter(|_| has_checks) else { return Poll::NotDue };
    condition.problem = Some(Finding::ChecksNotBegun {});
    condition.must_stay_true = false;
    sim.note_progress();
    let working = sim.recovery.working;
    sim.in_turning_point(TurningPoint::ChecksBegin, |sim| {
        sim.notify_machines(adapter, working, MachineEvent::Recovered)
    });
    match sim.watch_condition(adapter) {
        Poll::WakeAt(at_ns) => Poll::begins(Converge, at_ns),
        _ => Poll::begins(Converge, sim.recovery_deadline_ns()),
    }
}
