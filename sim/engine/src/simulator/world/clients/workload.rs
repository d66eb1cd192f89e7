//! What a [workload](crate::workload) adds to a run: replies, sessions, final reads, and the check at the end.
//!
//! The run's [`History`] owns the workload. The event loop sees no call or reply of it.

use crate::base::NodeId;
use crate::simulator::trace::history::{History, Progress, WORKLOAD, WorkloadVerdict};

use crate::model::findings::Finding;
use crate::simulator::subject::{AnyAdapter, Handle, RequestId, Response};
use crate::simulator::world::{Checked, Observer, ResponseKind, Simulator};

/// A client that gets the lock holds it for a long time in one of this many cases.
const LONG_HOLD_ONE_IN: u64 = 8;
/// The longest such hold, in timeouts of the client.
const MAX_HOLD_TIMEOUTS: u64 = 4;

impl Simulator {
    /// True while the final reads of a workload go on.
    pub(crate) fn reads_at_end(&self) -> bool {
        self.history.reads_at_end()
    }

    /// Records a response. Returns what it means for liveness, and for the final reads.
    #[inline(never)]
    pub(crate) fn record_reply(
        &mut self,
        adapter: &dyn AnyAdapter,
        id: RequestId,
        response: &Response<Handle>,
    ) -> Checked<(ResponseKind, Progress)> {
        let Some((has_failed, progress)) = self.history.record_reply(adapter, id, response, self.stamp()) else {
            return Ok((ResponseKind::Unclear, Progress::None));
        };
        let kind = match response {
            Response::NotLeader { .. } => ResponseKind::NotLeader,
            _ if has_failed => ResponseKind::NoEffect,
            _ => ResponseKind::Done,
        };
        match progress {
            Err(problem) if !self.observer.ignores(WORKLOAD) => Err(Finding::Anomaly { report: problem }.boxed()),
            progress => Ok((kind, progress.unwrap_or(Progress::None))),
        }
    }

    /// Draws how much longer `client` waits before its next call because it holds the lock, in ns. A long hold gives
    /// leases time to expire, and faults time to happen.
    #[inline(never)]
    pub(super) fn draw_hold_ns(&mut self, client: u16, timeout_ns: u64) -> u64 {
        let choice = &mut self.clients[usize::from(client)].choice;
        let is_long = self.history.has_got_lock(client) && choice.below(LONG_HOLD_ONE_IN) == 0;
        if is_long { choice.within((0, timeout_ns.saturating_mul(MAX_HOLD_TIMEOUTS))) } else { 0 }
    }

    /// Called when `node` crashes. The clients that run on it lose their sessions.
    pub(crate) fn end_sessions_on(&mut self, node: NodeId) {
        let subject = &self.cluster.subject;
        if subject.platform.has_clients_on_nodes || subject.client_hosts > 0 {
            self.history.end_sessions_on(node, self.stamp());
        }
    }

    /// Called when the clients stop, and the probes begin.
    pub(crate) fn begin_final_reads(&mut self) {
        self.history.begin_final_reads(self.cluster.plan.nodes, self.stamp());
    }

    /// Fails the run if its history has an anomaly. Returns an error, with the reason, if the check is inconclusive.
    pub(crate) fn check_workload(&mut self) -> Checked {
        self.check_workload_with(History::check_workload)
    }

    /// Like [`check_workload`](Self::check_workload), for a run that ends early and so may not have finished its final
    /// reads.
    pub(crate) fn check_workload_so_far(&mut self) -> Checked {
        self.check_workload_with(History::check_workload_so_far)
    }

    fn check_workload_with(&mut self, check: fn(&mut History) -> Option<WorkloadVerdict>) -> Checked {
        if self.has_violation() || self.observer.ignores(WORKLOAD) {
            return Ok(());
        }
        let Some(verdict) = check(&mut self.history) else { return Ok(()) };
        match verdict {
            WorkloadVerdict::Valid => self.is_undecided = false,
            WorkloadVerdict::Excused => self.is_undecided = true,
            WorkloadVerdict::Undecided(doubt) => {
                self.is_undecided = false;
                return Err(doubt);
            }
            WorkloadVerdict::Violated(anomaly, at) => self.fail_at(*anomaly, at.event, at.at_ns),
        }
        Ok(())
    }

    /// Checks the workload at the end of a run. An inconclusive check fails the run only if the cluster has converged.
    /// Otherwise the history may be too short for a verdict, and the run is only counted as inconclusive.
    pub(crate) fn end_workload(&mut self) {
        // The bursts of a `Test` may have too many calls at once for a verdict, and the user has not asked for them.
        let has_bursts = self.script.is_some() && !self.cluster.plan.bursts.is_empty();
        match self.check_workload() {
            Err(doubt) if !has_bursts && self.has_converged() => {
                self.fail(*doubt);
            }
            result => self.is_undecided |= result.is_err(),
        }
    }
}
