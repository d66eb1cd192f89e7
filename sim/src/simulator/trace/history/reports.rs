//! What reports ask of a history. They need not know which interface the subject uses.

use super::recorder::Interface;
use super::recorder::{Entry, Output};
use super::{History, Puzzle, puzzle};
use crate::histories::linearizability::{Outcome, Verb};
use crate::histories::workload::{self, Op};
use crate::model::findings::{Code, Failure};
use crate::simulator::trace::Named;

/// A request that a failure is about, by the events of its arrival and of its answer.
pub(crate) struct ShownRequest {
    pub(crate) called: u64,
    pub(crate) answered: Option<u64>,
    /// As the checker has it. The client may never get it.
    pub(crate) answer: Option<String>,
    /// The request and its answer in one text, where that is easier to read.
    pub(crate) whole: Option<String>,
    /// True for a final read of a workload.
    pub(crate) is_final: bool,
}

/// The number of `all` requests, and of those that were carried out.
fn counted(all: &mut dyn Iterator<Item = bool>) -> (usize, usize) {
    all.fold((0, 0), |(asked, answered), is_answered| (asked + 1, answered + usize::from(is_answered)))
}

/// For all requests of clients, their reads and their writes: how many were made, and how many were carried out.
pub(crate) type RequestCounts = [(usize, usize); 3];

impl History {
    /// The input of the workload's checker. `None` unless the subject has a workload.
    pub(super) fn calls(&self) -> Option<&workload::History> {
        self.workload.as_ref().map(|clients| &clients.history)
    }

    /// The number of operations that checkers get.
    pub(crate) fn operations(&self) -> u64 {
        let calls = self.calls().map_or(0, |calls| calls.ops.len() as u64);
        self.recorder.count(Interface::Keys) + self.recorder.count(Interface::Model) + calls
    }

    /// How many of these have a result.
    pub(crate) fn answers(&self) -> u64 {
        let has_result = |entry: &&Entry| matches!(entry.returned, Some((_, Output::Key(_) | Output::Model(_))));
        let calls = self.calls().map_or(0, |calls| calls.ops.iter().filter(|op| op.reply().is_some()).count());
        (self.recorder.entries().filter(has_result).count() + calls) as u64
    }

    /// How often clients have sent a request again.
    pub(crate) fn repeats(&self) -> u64 {
        self.repeats
    }

    pub(crate) fn request_counts(&self) -> RequestCounts {
        [self.asked_and_answered(), self.reads(), self.writes()]
    }

    /// The number of operations on keys and of writes of a workload, and how many of them were carried out.
    pub(crate) fn asked_and_answered(&self) -> (usize, usize) {
        let gets = self.ops().iter().filter(|op| op.access.verb == Verb::Get);
        let (gets, writes) = (counted(&mut gets.map(|op| op.returned.is_some())), self.writes());
        (gets.0 + writes.0, gets.1 + writes.1)
    }

    /// The number of writes, on keys or of a workload, and how many of them were carried out.
    fn writes(&self) -> (usize, usize) {
        let on_keys = self.ops().iter().filter(|op| op.access.verb != Verb::Get).map(|op| op.returned.is_some());
        let calls = self.calls().into_iter().flat_map(|calls| &calls.ops).filter(|op| op.is_write());
        counted(&mut on_keys.chain(calls.map(|op| op.reply().is_some())))
    }

    /// The number of reads that could have shown a write, and how many of them were carried out.
    fn reads(&self) -> (usize, usize) {
        let has_written = self.ops().iter().any(|op| op.access.verb != Verb::Get && op.returned.is_some());
        let on_keys = self.ops().iter().filter(|op| {
            has_written
                && matches!(op.access.verb, Verb::Get | Verb::CompareAndSet { .. })
                && !matches!(op.returned, Some((_, Outcome::Found(None))))
        });
        let calls = self.calls().into_iter().flat_map(|calls| &calls.ops).filter(|op| op.action.is_read());
        counted(&mut on_keys.map(|op| op.returned.is_some()).chain(calls.map(|op| op.reply().is_some())))
    }

    /// The lines of `history.jsonl` in the folder of a failing run.
    pub(crate) fn json_lines(&self) -> Vec<String> {
        // Plain data can always be serialised.
        let line = |op| serde_json::to_string(&Named::operation(op)).unwrap_or_default();
        self.calls().map_or_else(|| self.ops().iter().map(line).collect(), workload::History::json_lines)
    }

    /// The promise to clients that `failure` has broken. `None` if it is not about the history.
    pub(crate) fn broken_promise(&self, failure: &Failure) -> Option<String> {
        match &self.workload {
            Some(clients) if failure.code == Code::Anomaly => Some(clients.rules.in_words()),
            _ => matches!(failure.code, Code::NoOrder | Code::NoOrderInModel).then(|| "linearizable".to_owned()),
        }
    }

    /// The operations on the key that `failure` is about, if it is about one.
    pub(crate) fn puzzle_of(&self, failure: &Failure) -> Option<Puzzle> {
        (failure.code == Code::NoOrder).then(|| self.puzzle()).flatten()
    }

    /// The whole [explanation](Self::explanation), if `failure` is about a key.
    #[cfg(feature = "command-line")]
    pub(crate) fn explanation_of(&self, failure: &Failure) -> Option<String> {
        (failure.code == Code::NoOrder).then(|| self.explanation()).flatten()
    }

    /// The requests that `failure` is about, the one at fault first. Of a workload, at most `most_calls`.
    pub(crate) fn requests_of(&self, failure: &Failure, most_calls: usize) -> Vec<ShownRequest> {
        if let Some(puzzle) = self.puzzle_of(failure) {
            return puzzle.main_calls().into_iter().map(ShownRequest::on_key).collect();
        }
        let Some(calls) = self.calls().filter(|_| failure.code == Code::Anomaly) else { return Vec::new() };
        let shown = |op: &Op| ShownRequest::of_workload(calls, op);
        let is_at_fault = |call: &ShownRequest| call.answered.unwrap_or(call.called) == failure.event;
        let Some(at_fault) = calls.ops.iter().map(shown).find(is_at_fault) else { return Vec::new() };
        let first_case = self.workload.as_ref().and_then(|clients| clients.first_case.as_ref());
        let others = calls.named_in(first_case.unwrap_or(&failure.detail), most_calls).into_iter().map(shown);
        [at_fault].into_iter().chain(others.filter(|call| !is_at_fault(call))).take(most_calls).collect()
    }
}

impl ShownRequest {
    fn on_key(call: &puzzle::Call) -> Self {
        let (called, answered) = (call.called.event, call.returned.map(|at| at.event));
        Self { called, answered, answer: Some(call.answer.clone()), whole: None, is_final: false }
    }

    fn of_workload(calls: &workload::History, op: &Op) -> Self {
        Self {
            called: op.called.order,
            answered: op.end.as_ref().map(|(at, _)| at.order),
            answer: op.end.as_ref().map(|(_, reply)| calls.reply_in_words(reply)),
            whole: calls.transaction_in_words(op),
            is_final: op.is_final,
        }
    }
}
