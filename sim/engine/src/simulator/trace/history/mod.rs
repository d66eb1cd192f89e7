//! The history of the clients of a run.
//!
//! `recorder.rs` records the attempts, the first arrival and the end of each request. A subject describes its requests
//! through up to three interfaces. The adapter of each says what a call and an answer are, and who checks them:
//!
//! | Interface | Adapter | An attempt counts from | Checker |
//! |---|---|---|---|
//! | `Subject::access` and `outcome` | `keys.rs` | when it is sent | `linearizability::KeyValue` |
//! | `Subject::model_input` and `model_output` | `model.rs` | when it is sent | `Subject::check_model` |
//! | `Subject::WORKLOAD` | `workload.rs` | when it arrives | that of the workload |
//!
//! `reports.rs` has what reports ask of a history, whatever its interface.

mod clients;
mod keys;
mod model;
mod puzzle;
mod recorder;
#[doc(hidden)]
pub mod reports;
mod workload;

use serde::Serialize;

#[doc(hidden)]
pub use self::clients::{Counted, NewClients, Progress, WorkloadClients};
pub use self::keys::ClientOp;
use self::keys::{AtAnswers, CachedOps};
#[doc(hidden)]
pub use self::puzzle::Puzzle;
use self::recorder::{Input, Interface, Recorder};
#[doc(hidden)]
pub use self::reports::ShownRequest;
pub(crate) use self::workload::WORKLOAD;
#[doc(hidden)]
pub use self::workload::WorkloadVerdict;
use crate::base::NodeId;
use crate::histories::linearizability::Access;
use crate::histories::linearizability::Outcome;
use crate::histories::workload::Rules;
use crate::model::findings::{Checked, Finding};
use crate::simulator::subject::{AnyAdapter, AnyPlan, Command, Handle, RequestId, Response, SubjectInfo};

/// The name of the checker for a whole history.
#[doc(hidden)]
pub const NAME: &str = "linearizability";
/// The number of fitting operations that a violation shows before the one that does not fit.
pub(crate) const SHOWN: usize = 3;

/// The moment of an event.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
pub struct Stamp {
    /// The number of the event.
    pub event: u64,
    /// The virtual time in nanoseconds.
    pub at_ns: u64,
}

/// The result of checking a history.
pub(crate) enum Judgement {
    Linearizable,
    /// For this many keys, the check was too costly.
    LeftOpen(u64),
    /// The violation, and the moment when it became visible.
    Violated(Box<Finding>, Stamp),
}

/// The requests of clients in a run, and the answers to them.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct History {
    recorder: Recorder,
    /// How often clients have sent a request again.
    repeats: u64,
    at_answers: AtAnswers,
    #[doc(hidden)]
    pub ops: CachedOps,
    /// What reports show for values that no client wrote.
    pub(crate) texts: Vec<(crate::histories::linearizability::Value, String)>,
    /// `None` unless the subject has a workload.
    #[doc(hidden)]
    pub workload: Option<Box<dyn WorkloadClients>>,
}

impl History {
    /// The empty history of a run of `plan`.
    pub(crate) fn of(plan: &AnyPlan, clients: NewClients) -> Self {
        Self::new(plan.subject().workload.map(|rules| clients(Rules { client_model: plan.client_model, ..rules })))
    }

    #[doc(hidden)]
    pub fn new(workload: Option<Box<dyn WorkloadClients>>) -> Self {
        Self { workload, ..Self::default() }
    }

    /// Called when a client sends `command`, for the first time or again.
    #[inline]
    pub(crate) fn sent(&mut self, adapter: &dyn AnyAdapter, id: RequestId, command: &Command, is_repeated: bool) {
        self.asked(id, command.access, adapter.model_input(command), is_repeated);
        if let Some(clients) = self.workload.as_mut().filter(|_| !is_repeated) {
            adapter.call(command).inspect(|call| clients.sent(call));
        }
    }

    #[inline]
    fn asked(&mut self, id: RequestId, access: Option<Access>, model_input: Option<String>, is_repeated: bool) {
        self.ops.clear();
        if is_repeated {
            self.repeats += 1;
            for interface in [Interface::Keys, Interface::Model] {
                if let Some(entry) = self.recorder.find(interface, id) {
                    entry.add_attempt();
                }
            }
            return;
        }
        if let Some(access) = access {
            self.recorder.add(id, Input::Key(access), None);
        }
        if let Some(input) = model_input {
            self.recorder.add(id, Input::Model(input), None);
        }
    }

    /// Called when a request arrives at `node`, which is up.
    #[inline]
    pub(crate) fn arrived(&mut self, adapter: &dyn AnyAdapter, id: RequestId, command: &Command, at: (NodeId, Stamp)) {
        let (node, now) = at;
        self.add_arrival(id, now);
        if self.workload.is_some()
            && let Some(call) = adapter.call(command)
        {
            self.add_call(call, node, now);
        }
    }

    #[inline]
    fn add_arrival(&mut self, id: RequestId, now: Stamp) {
        self.ops.clear();
        if let Some(entry) = self.recorder.find(Interface::Keys, id) {
            entry.arrive(now);
        }
        if let Some(entry) = self.recorder.find(Interface::Model, id) {
            entry.arrive(now);
        }
    }

    /// Called when a node answers or refuses a request. Fails if the answer contradicts the request, or an earlier
    /// answer to it. The reply to a call of a workload goes to [`record_reply`](Self::record_reply) afterwards.
    #[inline]
    pub(crate) fn answered(
        &mut self,
        adapter: &dyn AnyAdapter,
        id: RequestId,
        response: &Response<Handle>,
        outcome: Option<Outcome>,
        now: Stamp,
    ) -> Checked {
        self.ops.clear();
        let Response::Done { answer, .. } = response else {
            self.refused(id);
            return Ok(());
        };
        if let Some(entry) = self.recorder.find(Interface::Model, id)
            && let Some(output) = adapter.model_output(answer)
        {
            model::add_output(entry, now, output)?;
        }
        outcome.map_or(Ok(()), |outcome| self.add_outcome(id, now, outcome))
    }

    #[inline]
    fn refused(&mut self, id: RequestId) {
        if let Some(entry) = self.recorder.find(Interface::Keys, id) {
            entry.refuse();
        }
        if let Some(entry) = self.recorder.find(Interface::Model, id) {
            entry.refuse();
        }
    }

    /// Checks the operations on keys, and those of the subject's model.
    pub(crate) fn check_linearizability(&self, subject: &SubjectInfo) -> [Judgement; 2] {
        [self.check_keys(), self.check_model(subject.check_model)]
    }
}
