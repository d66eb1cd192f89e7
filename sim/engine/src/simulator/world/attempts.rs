//! A run of real servers begins again if its machines have learnt something that they had to know from the start: where
//! a thread waits in a loop. Only the last attempt counts, and callers see no other.

use crate::base::{Interest, NodeId};
use crate::simulator::context::RunContext;
use crate::simulator::subject::AnyAdapter;
use crate::simulator::world::Simulator;

/// Why the event loop has returned.
pub(super) enum Attempt {
    Pauses,
    Ends,
    /// It has ended, and must be repeated.
    IsVoid,
}

impl Attempt {
    /// Called when the run has ended, while its context is lent.
    #[cold]
    pub(super) fn reviewed() -> Self {
        let review = RunContext::with(|context| context.review.take());
        if review.is_some_and(|is_void| !Interest::is_lost_here() && is_void()) { Self::IsVoid } else { Self::Ends }
    }
}

impl Simulator {
    /// Called before the first event.
    #[cold]
    pub(super) fn keep_unstarted(&mut self) {
        if self.cluster.plan.settings.deployment.is_some() {
            self.unstarted = Some(Box::new(self.clone()));
        }
    }

    /// Takes the run back to its start. It pauses no sooner than it would have. Returns false if it cannot be repeated.
    #[cold]
    pub(super) fn begin_again(&mut self, adapter: &mut dyn AnyAdapter) -> bool {
        let Some(unstarted) = self.unstarted.take() else { return false };
        for node in NodeId::all(self.cluster.plan.nodes) {
            adapter.crash(node);
            self.drop_crashed(adapter, node);
        }
        adapter.reset(&self.cluster.plan.settings);
        let pause_after = self.pause_after.max(self.trace.events);
        *self = *unstarted;
        self.pause_after = pause_after;
        self.keep_unstarted();
        true
    }
}
