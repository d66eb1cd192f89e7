//! What a [workload](crate::workload) adds to a run: replies, sessions, final reads, and the check at the end.

use crate::base::NodeId;
use crate::histories::workload::{CHECKER, Clients, Progress, Reply, Report};
use crate::model::findings::Finding;
use crate::simulator::subject::{AnyAdapter, Handle, RequestId, Response};
use crate::simulator::world::{Checked, Observer, ResponseKind, Simulator};

/// The largest number of cases of an anomaly that a failure describes. `check` shows all losses.
const MAX_CASES: usize = 8;
/// A client that gets the lock holds it for a long time in one of this many cases.
const LONG_HOLD_ONE_IN: u64 = 8;
/// The longest such hold, in timeouts of the client.
const MAX_HOLD_TIMEOUTS: u64 = 4;

impl<O: Observer> Simulator<O> {
    /// True while the final reads of a workload go on.
    pub(crate) fn reads_at_end(&self) -> bool {
        self.history.workload.as_deref().is_some_and(Clients::reads_at_end)
    }

    /// Records a response. Returns what it means for liveness, and for the final reads.
    #[inline(never)]
    pub(crate) fn record_reply(
        &mut self,
        adapter: &dyn AnyAdapter,
        id: RequestId,
        response: &Response<Handle>,
    ) -> Checked<(ResponseKind, Progress)> {
        let (reply, kind) = match response {
            Response::Done { answer, .. } => match adapter.reply(answer) {
                Some(Reply::Failed) => (Reply::Failed, ResponseKind::NoEffect),
                Some(reply) => (reply, ResponseKind::Done),
                None => return Ok((ResponseKind::Unclear, Progress::None)),
            },
            Response::NotLeader { .. } => (Reply::Failed, ResponseKind::NotLeader),
            Response::NoEffect => (Reply::Failed, ResponseKind::NoEffect),
        };
        let progress = self.history.replied(id, reply, self.stamp());
        if !matches!(response, Response::Done { .. }) {
            self.history.end_session_of(id, self.stamp());
        }
        match progress {
            Err(problem) if !self.observer.ignores(CHECKER.name) => Err(Finding::Anomaly { report: problem }.boxed()),
            progress => Ok((kind, progress.unwrap_or(Progress::None))),
        }
    }

    /// Draws how much longer `client` waits before its next call because it holds the lock, in ns. A long hold gives
    /// leases time to expire, and faults time to happen.
    #[inline(never)]
    pub(super) fn draw_hold_ns(&mut self, client: u16, timeout_ns: u64) -> u64 {
        let choice = &mut self.clients[usize::from(client)].choice;
        let is_long = self.history.workload.as_ref().is_some_and(|clients| clients.is_granted(client))
            && choice.below(LONG_HOLD_ONE_IN) == 0;
        if is_long { choice.within((0, timeout_ns.saturating_mul(MAX_HOLD_TIMEOUTS))) } else { 0 }
    }

    /// Called when `node` crashes. The clients that run on it lose their sessions.
    pub(crate) fn end_sessions_on(&mut self, node: NodeId) {
        let subject = &self.cluster.subject;
        let now = self.stamp().into();
        let has_clients = subject.platform.has_clients_on_nodes || subject.client_hosts > 0;
        if let Some(clients) = self.history.workload.as_mut().filter(|_| has_clients) {
            clients.end_sessions(Some(node), now);
        }
    }

    /// Called when the clients stop, and the probes begin.
    pub(crate) fn begin_final_reads(&mut self) {
        let now = self.stamp().into();
        if let Some(clients) = &mut self.history.workload {
            clients.end_sessions(None, now);
            clients.begin_final_reads(self.cluster.plan.nodes);
        }
    }

    /// Fails the run if its history has an anomaly. Returns an error, with the reason, if the check is inconclusive.
    pub(crate) fn check_workload(&mut self) -> Checked {
        self.check_workload_with(Clients::check)
    }

    /// Like [`check_workload`](Self::check_workload), for a run that ends early and so may not have finished its final
    /// reads.
    pub(crate) fn check_workload_so_far(&mut self) -> Checked {
        self.check_workload_with(|clients| clients.check_so_far())
    }

    fn check_workload_with(&mut self, check: fn(&mut Clients) -> Report) -> Checked {
        let is_checked = !self.has_violation() && !self.observer.ignores(CHECKER.name);
        let Some(clients) = self.history.workload.as_deref_mut().filter(|_| is_checked) else { return Ok(()) };
        let report = check(clients);
        let Some(finding) = report.findings.first() else {
            self.is_undecided = report.is_excused;
            let is_doubtful = report.doubt.is_some() && !report.is_excused;
            return if is_doubtful { Err(Finding::Undecided { report: report.text(0) }.boxed()) } else { Ok(()) };
        };
        clients.first_case = finding.cases.first().cloned();
        let op = &clients.history.ops[finding.op as usize];
        let at = op.end.as_ref().map_or(op.called, |(at, _)| *at);
        self.fail_at(Finding::Anomaly { report: report.text(MAX_CASES) }, at.order, at.ns.unwrap_or(0));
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
