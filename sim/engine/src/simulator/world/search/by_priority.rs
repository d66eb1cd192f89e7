//! Runs in which random priorities choose the next event ([`Pct`]), instead of its time.

use super::priorities::Turn;
use crate::base::clock::HORIZON_NS;
use crate::base::{Choices, Kind, NodeId};
use crate::model::plan::{Engine, Pct};
use crate::simulator::subject::AnyAdapter;
use crate::simulator::world::{Event, NEVER, Priorities, Simulator};

/// All events that wait. This replaces the simulator's queue.
#[derive(Clone, Debug)]
pub(crate) struct ByPriority {
    pct: Pct,
    /// Messages, writes and the events of clients, each with the time that the simulator has scheduled it for.
    priorities: Priorities<(u64, Event)>,
    /// Faults and operations. Each happens after this number of events.
    planned: Vec<(u64, Event)>,
}

impl ByPriority {
    /// `None` for every other engine.
    pub(crate) fn new(engine: Engine, nodes: u8, choices: Choices) -> Option<Box<Self>> {
        let Engine::Pct(pct) = engine else { return None };
        let choice = choices.of_node(Kind::Schedule, NodeId(0));
        Some(Box::new(Self { pct, priorities: Priorities::new(pct, nodes, choice), planned: Vec::new() }))
    }

    /// The number of chains of events so far.
    pub(crate) fn chains(&self) -> u64 {
        self.priorities.chains()
    }

    /// Adds an event that the simulator has scheduled for `at_ns`. Most events wait for their turn.
    ///
    /// Faults and operations get no priority: all of them would happen before the first election. Instead their time in
    /// the run becomes a position among its events. A fault in the middle of the run happens after half of the events.
    fn add(&mut self, at_ns: u64, event: Event, now_ns: u64, duration_ns: u64) {
        match event {
            Event::FaultStarts { .. }
            | Event::FaultStopsWaiting { .. }
            | Event::FaultStrikes { .. }
            | Event::FaultEnds { .. }
            | Event::NodeRestarts { .. }
            | Event::OperatorAsks { .. } => {
                let ahead = u128::from(at_ns.saturating_sub(now_ns)) * u128::from(self.pct.events);
                let after = u64::try_from(ahead / u128::from(duration_ns)).unwrap_or(u64::MAX);
                self.planned.push((self.priorities.chosen().saturating_add(after), event));
            }
            event => self.priorities.caused((at_ns, event)),
        }
    }

    /// Removes and returns the next fault or operation, if enough events have happened before it.
    fn take_planned(&mut self) -> Option<Event> {
        let (index, (after, _)) = self.planned.iter().enumerate().min_by_key(|(_, (after, _))| *after)?;
        (*after <= self.priorities.chosen()).then(|| self.planned.remove(index).1)
    }
}

impl Simulator {
    /// True if the deadline of `node` may be the next event at `now_ns`, in a run whose events are not ordered by time.
    /// A deadline so far ahead that it stands for "never" may not.
    pub(super) fn is_armed(&self, node: NodeId, now_ns: u64) -> bool {
        let at_ns = self.alarms.at_ns[node.index()];
        at_ns != NEVER && (at_ns.saturating_sub(now_ns) <= HORIZON_NS || at_ns < self.cluster.plan.duration_ns)
    }

    /// Executes the event whose turn it is. Returns false if the run is over: it has failed, nothing is left to happen,
    /// or it has had its number of events.
    pub(crate) fn step_by_priority(&mut self, adapter: &mut dyn AnyAdapter) -> bool {
        // Taken out of the simulator, so that the closures below can borrow the rest of it.
        let Some(mut order) = self.by_priority.take() else { return false };
        let now_ns = self.cluster.now_ns;
        let duration_ns = self.cluster.plan.duration_ns;
        self.queue.drain(|at_ns, event| order.add(at_ns, event, now_ns, duration_ns));
        let turn = match order.take_planned() {
            Some(event) => {
                order.priorities.interrupt();
                Some(Turn::Event((now_ns, event)))
            }
            None if order.priorities.chosen() >= order.pct.events => None,
            None => order.priorities.choose(|node| self.is_armed(node, now_ns)),
        };
        self.by_priority = Some(order);
        let Some(turn) = turn else {
            self.end_run(adapter);
            return false;
        };
        self.trace.events += 1;
        let result = match turn {
            Turn::Event((at_ns, event)) => {
                self.cluster.now_ns = now_ns.max(at_ns);
                self.trace.fold(self.cluster.now_ns);
                self.execute(adapter, event)
            }
            Turn::Timer(node) => self.wake_up(adapter, now_ns.max(self.alarms.at_ns[node.index()]), node),
        };
        self.end_event(result);
        self.failure.is_none()
    }
}
