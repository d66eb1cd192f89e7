//! The adapter for a [workload](crate::workload): tells its clients when a call begins, is repeated and ends.
//!
//! The event loop reaches a workload only through the methods in this file.

use super::recorder::{Input, Interface, Output};
use super::{History, Progress, Stamp};
use crate::base::{Choice, NodeId};
use crate::histories::workload::{CHECKER, Call, Kind, Reply};
use crate::model::findings::Finding;
use crate::simulator::subject::{AnyAdapter, Command, Handle, RequestId, Response};

/// The name of the checker of workloads.
pub(crate) const WORKLOAD: &str = CHECKER.name;

/// The result of checking the history of a workload.
pub enum WorkloadVerdict {
    Valid,
    /// The check is inconclusive, and faults can cause that in a correct system.
    Excused,
    /// The check is inconclusive for another reason.
    Undecided(Box<Finding>),
    /// The gravest anomaly, and the moment when it became visible.
    Violated(Box<Finding>, Stamp),
}

impl History {
    #[inline]
    pub(crate) fn has_workload(&self) -> bool {
        self.workload.is_some()
    }

    /// True if clients have sessions, and so must stay with one node.
    #[inline]
    pub(crate) fn has_sessions(&self) -> bool {
        self.workload.as_ref().is_some_and(|clients| clients.rules().has_sessions())
    }

    /// True if calls are transactions, which may abort each other.
    pub(crate) fn has_transactions(&self) -> bool {
        self.workload.as_ref().is_some_and(|clients| clients.rules().kind == Kind::ListAppend)
    }

    /// True if the last call of `client` has got the lock.
    pub(crate) fn has_got_lock(&self, client: u16) -> bool {
        self.workload.as_ref().is_some_and(|clients| clients.is_granted(client))
    }

    /// True while the final reads go on.
    pub(crate) fn reads_at_end(&self) -> bool {
        self.workload.as_ref().is_some_and(|clients| clients.reads_at_end())
    }

    /// Draws the command of request `id`. `None` without a workload.
    #[inline]
    pub(crate) fn draw_call(
        &self,
        adapter: &mut dyn AnyAdapter,
        id: RequestId,
        choice: &mut Choice,
    ) -> Option<Command> {
        adapter.command_of(self.workload.as_ref()?.draw(id.client, id.number, choice))
    }

    /// Records that an attempt of `call` arrives at `node`.
    #[inline(never)]
    #[doc(hidden)]
    pub fn add_call(&mut self, call: &Call, node: NodeId, now: Stamp) {
        let (Some(clients), id) = (&mut self.workload, RequestId { client: call.client, number: call.number }) else {
            return;
        };
        let Some(entry) = self.recorder.find(Interface::Workload, id) else {
            return self.recorder.add(id, Input::Workload(clients.began(call, node, now)), Some(now));
        };
        entry.add_attempt();
        if let (Input::Workload(index), false) = (&entry.input, entry.has_ended()) {
            clients.repeated(call.client, *index);
        }
    }

    /// Called when a node answers or refuses a call. Returns whether the attempt has failed, and what the reply means
    /// for the final reads. An error says that the reply is of the wrong kind. Returns `None` for an answer without a
    /// reply.
    pub(crate) fn record_reply(
        &mut self,
        adapter: &dyn AnyAdapter,
        id: RequestId,
        response: &Response<Handle>,
        now: Stamp,
    ) -> Option<(bool, Result<Progress, String>)> {
        let Response::Done { answer, .. } = response else {
            let progress = self.replied(id, Reply::Failed, now);
            self.end_session_of(id, now);
            return Some((true, progress));
        };
        let reply = adapter.reply(answer)?;
        Some((matches!(reply, Reply::Failed), self.replied(id, reply, now)))
    }

    #[doc(hidden)]
    pub fn replied(&mut self, id: RequestId, reply: Reply, now: Stamp) -> Result<Progress, String> {
        let (Some(clients), Some(entry)) = (&mut self.workload, self.recorder.find(Interface::Workload, id)) else {
            return Ok(Progress::None);
        };
        let Input::Workload(index) = entry.input else { return Ok(Progress::None) };
        if !clients.accepts(index, &reply)? || entry.has_ended() {
            return Ok(Progress::None);
        }
        if reply == Reply::Failed {
            entry.refuse();
        } else {
            entry.answer(now, Output::Workload);
        }
        Ok(if entry.has_ended() { clients.ended(id.client, index, reply, now) } else { Progress::None })
    }

    /// Called after a node has refused a call. The client turns to another node.
    fn end_session_of(&mut self, id: RequestId, now: Stamp) {
        if let (Some(clients), Some(entry)) = (&mut self.workload, self.recorder.find(Interface::Workload, id))
            && let Input::Workload(index) = entry.input
        {
            clients.end_session_of(id.client, index, now);
        }
    }

    /// Ends the sessions of the clients that run on `node`, which has crashed.
    pub(crate) fn end_sessions_on(&mut self, node: NodeId, now: Stamp) {
        if let Some(clients) = &mut self.workload {
            clients.end_sessions(Some(node), now);
        }
    }

    /// Ends all sessions, and begins the final reads in a cluster of `nodes`.
    pub(crate) fn begin_final_reads(&mut self, nodes: u8, now: Stamp) {
        if let Some(clients) = &mut self.workload {
            clients.end_sessions(None, now);
            clients.begin_final_reads(nodes);
        }
    }

    /// Checks the history of a run that has come to its end. `None` without a workload.
    pub(crate) fn check_workload(&mut self) -> Option<WorkloadVerdict> {
        self.workload.as_mut().map(|clients| clients.verdict())
    }

    /// Like [`check_workload`](Self::check_workload), for a run that may not have finished its final reads.
    pub(crate) fn check_workload_so_far(&mut self) -> Option<WorkloadVerdict> {
        self.workload.as_mut().map(|clients| clients.verdict_so_far())
    }
}
