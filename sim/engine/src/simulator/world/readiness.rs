//! The start of a cluster of real servers: its set-up, and the wait until it is
//! [ready](crate::subject::Deployment::ready_within).

use std::thread::{self, ScopedJoinHandle};

use crate::base::{Caller, HostSet, Interest, NodeId, Scope, start_needed_thread};
use crate::model::findings::{Failure, Finding};
use crate::simulator::subject::{AnyAdapter, AnyInput, ConditionKind};
use crate::simulator::texts::TurningPoint;
use crate::simulator::trace::{Source, What};
use crate::simulator::world::{Links, Simulator};

impl Simulator {
    /// Called before the nodes start. Returns false if the set-up has failed, and with it the run.
    #[cold]
    pub(super) fn prepare_machines(&mut self) -> bool {
        let settings = &self.cluster.plan.settings;
        let (caller, interests) = (Caller::current(), Interest::served_here());
        // A set-up makes runs of its own, and a thread can make only one at a time.
        let _outside = Scope::outside();
        #[allow(clippy::disallowed_methods, reason = "only the summary of a campaign has this time")]
        let began = std::time::Instant::now();
        let prepare = || {
            let _caller = caller.enter();
            interests.iter().for_each(Interest::serve);
            settings.prepare()
        };
        let prepared = start_needed_thread("", &mut || {
            thread::scope(|threads| thread::Builder::new().spawn_scoped(threads, prepare).map(ScopedJoinHandle::join))
        });
        crate::simulator::subject::servers::spend(crate::simulator::subject::servers::SET_UP, began.elapsed());
        let failure = prepared.unwrap_or_else(|panic| std::panic::resume_unwind(panic)).err();
        self.failure = failure.map(|failure| Box::new(Failure { event: 0, virtual_ms: 0, ..failure }));
        self.failure.is_none()
    }

    /// Called after each event until the cluster is ready. The plan begins then.
    #[cold]
    pub(super) fn check_readiness(&mut self, adapter: &mut dyn AnyAdapter) {
        debug_assert!(self.origin_ns.is_none(), "the plan has not begun");
        let now_ns = self.cluster.now_ns;
        let all = self.cluster.all();
        if self.failure.is_some() || adapter.condition(ConditionKind::Eventually, all, now_ns).is_err() {
            return;
        }
        let plan = &self.cluster.plan;
        self.origin_ns = Some(now_ns);
        self.ends_ns = now_ns + plan.duration_ns;
        self.links = Links::of(plan, self.choices);
        self.schedule_plan(now_ns);
        self.trace.events += 1;
        self.trace.fold(now_ns);
        self.trace.note(now_ns, Some(NodeId(0)), Source::Plan, || What::Timer);
        self.trace.note_turning_point(TurningPoint::Ready);
        let result = all.iter().try_for_each(|node| self.step_node(adapter, node, AnyInput::Ready));
        self.end_event(result);
    }

    /// Called when the cluster is not ready in time. Returns true if it gets the same time once more, now without
    /// skipping busy waits. Otherwise the run fails.
    #[cold]
    pub(super) fn give_start_more_time(&mut self, adapter: &dyn AnyAdapter) -> bool {
        debug_assert!(self.origin_ns.is_none(), "the plan has not begun");
        let now_ns = self.cluster.now_ns;
        let all = self.cluster.all();
        if self.stop_skipping_busy_waits() {
            self.ends_ns = now_ns.saturating_mul(2);
            return true;
        }
        let problem = adapter.condition(ConditionKind::Eventually, all, now_ns).err().unwrap_or_default();
        let problem = problem + &self.waiting_tasks(adapter, all, HostSet::NONE).text();
        self.fail(Finding::NotReady { after_ms: now_ns / 1_000_000, problem });
        false
    }
}
