//! The checks of a run as a whole. They are made when it ends: at its time, with a failure, or because its user stops
//! it. A slow run also gets them on its way.

use crate::base::HostSet;
use crate::findings::Class;
use crate::subject::AnyAdapter;
use crate::trace::history::Stamp;
use crate::world::{Observer, Simulator};

/// The history of a slow run is first checked after so many events.
pub(super) const FIRST_HISTORY_CHECK: u64 = 500;

impl<O: Observer> Simulator<O> {
    /// Lets the observer look at every node once more, and checks the run as a whole.
    pub(crate) fn end_run(&mut self, adapter: &dyn AnyAdapter) {
        self.check_nodes(adapter, self.cluster.all());
        self.finish_facts();
        if self.failure.is_none() {
            self.check_linearizability();
            self.end_workload();
            self.check_after_run();
        }
    }

    /// The same for a run that stops before its time. Its history may be too short for a verdict.
    pub(crate) fn stop_run(&mut self, adapter: &dyn AnyAdapter) {
        self.check_nodes(adapter, self.cluster.all());
        self.finish_facts();
        if self.failure.is_none() {
            self.check_linearizability();
            let doubt = self.check_workload_so_far();
            self.is_undecided |= doubt.is_err();
        }
    }

    /// Called when a run has ended. If a crash or a lack of progress has ended it, its history may have been wrong
    /// before. The run then fails with that, so that a known crash hides no lost write.
    #[cold]
    pub(crate) fn check_history_after_failure(&mut self) {
        self.finish_facts();
        if self.failure.is_some() && !self.has_violation() {
            self.check_linearizability();
            // The run has failed, so it does not matter whether its history has a verdict.
            let _ = self.check_workload_so_far();
        }
    }

    /// Ends a slow run whose history is wrong already. Returns the number of events after which to call this again. The
    /// gaps grow by a quarter, so all calls together cost about five times the last one.
    #[cold]
    pub(super) fn check_history_early(&mut self) -> u64 {
        if !self.cluster.subject.platform.is_slow || self.are_faults_over || self.failure.is_some() {
            return u64::MAX;
        }
        let was_undecided = self.is_undecided;
        self.check_linearizability();
        // Only the whole history needs a verdict.
        let _ = self.check_workload_so_far();
        self.is_undecided = was_undecided;
        self.trace.events + self.trace.events / 4
    }

    /// True if the run has violated a safety property.
    pub(crate) fn has_violation(&self) -> bool {
        self.failure.as_ref().is_some_and(|failed| failed.class() == Class::Safety)
    }

    /// Lets the observer look at `nodes` for the last time.
    pub(super) fn check_nodes(&mut self, adapter: &dyn AnyAdapter, nodes: HostSet) {
        for node in nodes.iter() {
            let Some(subject) = self.cluster.node(adapter, node).filter(|subject| subject.shows_state()) else {
                continue;
            };
            if let Err(violation) = self.observer.ended(&self.cluster, node, subject) {
                return self.fail(*violation);
            }
        }
    }

    fn check_linearizability(&mut self) {
        self.enter_last_check();
        if let Some((violation, Stamp { event, at_ns })) = self.observer.judge_run(&self.cluster, &self.history) {
            self.fail_at(*violation, event, at_ns);
        }
    }
}
