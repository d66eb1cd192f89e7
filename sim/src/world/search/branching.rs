//! Gives a run another future: other faults and operations, and other random numbers.

use crate::base::{Kind, LazyChoice, NodeId};
use crate::subject::AnyPlan;
use crate::world::{Event, Observer, Simulator};

impl<O: Observer> Simulator<O> {
    /// Continues with `plan`, as if the run had had it from the start. The faults must not be over.
    ///
    /// The plan may have another healed phase, and other faults and operations after the current time. Those
    /// up to the current time must keep their numbers.
    pub(crate) fn branch(&mut self, plan: AnyPlan) {
        let now_ns = self.cluster.now_ns;
        let mut under_way = Vec::new();
        self.queue.drain(|at_ns, event| {
            if at_ns <= now_ns || !matches!(event, Event::FaultStarts { .. } | Event::OperatorAsks { .. }) {
                under_way.push((at_ns, event));
            }
        });
        // At equal times, the events of the plan come first, as in a run that schedules them at its start.
        let mut faults = Vec::new();
        for (fault, timed) in plan.faults.iter().enumerate() {
            if timed.at_ns > now_ns {
                self.queue.push(timed.at_ns, Event::FaultStarts { fault });
            }
            faults.push(if timed.at_ns > now_ns { timed.fault } else { self.faults[fault] });
        }
        for (operation, timed) in plan.operations.iter().enumerate().filter(|(_, timed)| timed.at_ns > now_ns) {
            self.queue.push(timed.at_ns, Event::OperatorAsks { operation });
        }
        under_way.into_iter().for_each(|(at_ns, event)| self.queue.push(at_ns, event));
        self.faults = faults;
        self.cluster.plan = plan;
    }

    /// Carries out [`Fault::Redraw`](crate::faults::Fault::Redraw). Commands and damage keep their streams: a tape
    /// names them by their position, so shrinking could not remove the fault otherwise.
    pub(crate) fn redraw(&mut self, salt: u32) {
        self.choices = self.choices.rerolled(salt.into());
        self.links.reroll(self.choices);
        for node in NodeId::all(self.cluster.plan.nodes) {
            self.hosts[node].delay_choice = LazyChoice::new(self.choices, Kind::DiskDelay, node);
        }
    }
}
