//! Gives a run another future: other faults and operations, and other random numbers.

use crate::base::{Kind, LazyChoice, NodeId};
use crate::subject::AnySchedule;
use crate::world::{Event, Observer, Simulator};

impl<O: Observer> Simulator<O> {
    /// Continues with `schedule`, as if the run had had it from the start. The faults must not be over.
    ///
    /// The plan may have another recovery phase, and other faults and operations after the current time. Those
    /// up to the current time must keep their numbers.
    pub(crate) fn branch(&mut self, schedule: AnySchedule) {
        let now_ns = self.cluster.now_ns;
        let mut under_way = Vec::new();
        self.queue.drain(|at_ns, event| {
            if at_ns <= now_ns || !matches!(event, Event::FaultStarts { .. } | Event::OperatorAsks { .. }) {
                under_way.push((at_ns, event));
            }
        });
        // At equal times, the events of the plan come first, as in a run that schedules them at its start.
        let mut entries = Vec::new();
        schedule.for_entries(&mut |at_ns, entry| {
            if at_ns > now_ns {
                self.queue.push(at_ns, Event::FaultStarts { fault: entries.len() });
            }
            entries.push(if at_ns > now_ns { entry } else { self.entries[entries.len()] });
        });
        for (operation, timed) in schedule.operations.iter().enumerate().filter(|(_, timed)| timed.at_ns > now_ns) {
            self.queue.push(timed.at_ns, Event::OperatorAsks { operation });
        }
        under_way.into_iter().for_each(|(at_ns, event)| self.queue.push(at_ns, event));
        self.entries = entries;
        self.cluster.schedule = schedule;
    }

    /// Carries out [`Reseed`](crate::schedule::Effect::Reseed). Commands and damage keep their streams: a tape
    /// names them by their position, so shrinking could not remove the fault otherwise.
    pub(crate) fn reseed(&mut self, salt: u32) {
        self.choices = self.choices.rerolled(salt.into());
        self.links.reroll(self.choices);
        for node in NodeId::all(self.cluster.schedule.nodes) {
            self.hosts[node].delay_choice = LazyChoice::new(self.choices, Kind::DiskDelay, node);
        }
    }
}
