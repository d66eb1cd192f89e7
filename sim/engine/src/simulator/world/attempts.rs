//! A run of real servers begins again if its machines have learnt something that they had to know from the start: where
//! a thread waits in a loop. Only the last attempt counts, and callers see no other.
//!
//! If no attempt can make a wait exact, real time preempts its thread. The verdict of that run is then weaker.

use crate::base::{Interest, NodeId};
use crate::model::findings::{Class, Finding};
use crate::simulator::context::RunContext;
use crate::simulator::subject::AnyAdapter;
use crate::simulator::trace::advice::Advice;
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

    /// Called when the run has ended. A broken rule or a crash counts even after a preemption, which Linux could have
    /// made too. A stall does not, since the thread may only have been slow.
    #[cold]
    pub(super) fn doubt_if_preempted(&mut self) {
        let Some(failure) = self.failure.as_mut().filter(|it| self.context.is_preempted && !it.is_preempted) else {
            return;
        };
        if failure.class() == Class::Liveness {
            let stall = Finding::StallsWhenPreempted { stall: std::mem::take(&mut failure.detail) };
            self.fail_at(stall, self.trace.events, self.cluster.now_ns);
        }
        self.failure.iter_mut().for_each(|failure| failure.mark_as_preempted());
    }

    /// The warning of a run that has passed although it may not replay.
    pub fn advice_on_preemption(&self, seed: u64) -> Option<Advice> {
        (self.context.is_preempted && self.failure.is_none()).then(|| Advice::of(&Finding::Preempted {}, seed))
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
