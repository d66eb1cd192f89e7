//! Clocks that are set, stopped and started again. Afterwards a node's deadline comes at another time.

use crate::base::NodeId;
use crate::model::plan::FaultClass;
use crate::simulator::subject::AnyAdapter;
use crate::simulator::trace::Source;
use crate::simulator::world::Simulator;

impl Simulator {
    /// Sets the clock of `node` forward by `by_ns`, or back if that is negative.
    pub(crate) fn set_clock(&mut self, adapter: &dyn AnyAdapter, node: NodeId, by_ns: i64) {
        self.cluster.clocks[node].step(self.cluster.now_ns, by_ns);
        self.reset_alarm(adapter, node);
        self.counts[if by_ns < 0 { FaultClass::ClockBackward } else { FaultClass::ClockForward }] += 1;
    }

    /// Stops the clock of `node`.
    pub(crate) fn stop_clock(&mut self, adapter: &dyn AnyAdapter, node: NodeId) {
        self.cluster.clocks[node].freeze(self.cluster.now_ns);
        self.reset_alarm(adapter, node);
        self.counts[FaultClass::ClockFreeze] += 1;
    }

    /// Starts the clock of `node` again, if it is stopped.
    pub(crate) fn restart_clock(&mut self, adapter: &dyn AnyAdapter, node: NodeId) {
        self.cluster.clocks[node].thaw(self.cluster.now_ns);
        self.reset_alarm(adapter, node);
    }

    /// Recomputes when `node` is woken. Called when its clock has changed, and when it goes on after a pause.
    pub(crate) fn reset_alarm(&mut self, adapter: &dyn AnyAdapter, node: NodeId) {
        if self.paused.contains(node) {
            return;
        }
        if let Some(deadline_ns) = self.deadline_ns(adapter, node) {
            let mut alarm_ns = self.cluster.clocks.world_ns(node, deadline_ns).max(self.cluster.now_ns);
            if let Some(taped) = &self.taped {
                alarm_ns = taped.alarm_ns(node, self.cluster.now_ns, alarm_ns);
            }
            self.alarms.set(node, alarm_ns);
            self.trace.leads_to(Source::Alarm(node));
        }
    }
}
