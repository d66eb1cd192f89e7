//! What reports ask of a history. They need not know which interface the subject uses.

use super::recorder::{Entry, Input, Interface, Output};
use super::{ClientOp, Counted, History, Puzzle, Stamp, puzzle};
use crate::histories::linearizability::{Outcome, Verb};
use crate::model::findings::{Code, Failure};
use crate::simulator::trace::requests::{Successes, WorkloadRequests};

/// A request that a failure is about, by the events of its arrival and of its answer.
pub struct ShownRequest {
    pub called: u64,
    pub answered: Option<u64>,
    /// As the checker has it. The client may never get it.
    pub answer: Option<String>,
    /// The request and its answer in one text, where that is easier to read.
    pub whole: Option<String>,
    /// True for a final read of a workload.
    pub is_final: bool,
}

/// Adds the number of `all` requests, and of those that were carried out, to those of `others`.
fn counted(all: &mut dyn Iterator<Item = bool>, others: (usize, usize)) -> (usize, usize) {
    all.fold(others, |(asked, answered), is_answered| (asked + 1, answered + usize::from(is_answered)))
}

/// For all requests of clients, their reads and their writes: how many were made, and how many were carried out.
pub type RequestCounts = [(usize, usize); 3];

impl History {
    /// The number of these calls of a workload, and how many of them were carried out.
    fn calls(&self, kind: Counted) -> (usize, usize) {
        self.workload.as_ref().map_or((0, 0), |clients| clients.count(kind))
    }

    /// The number of operations that checkers get.
    pub(crate) fn operations(&self) -> u64 {
        let calls = self.calls(Counted::All).0 as u64;
        self.recorder.count(Interface::Keys) + self.recorder.count(Interface::Model) + calls
    }

    /// How many of these have a result.
    pub(crate) fn answers(&self) -> u64 {
        let has_result = |entry: &&Entry| matches!(entry.returned, Some((_, Output::Key(_) | Output::Model(_))));
        let calls = self.calls(Counted::All).1;
        (self.recorder.entries().filter(has_result).count() + calls) as u64
    }

    /// The number of keys that have an answer. The requests for the subject's own model count as one more.
    #[doc(hidden)]
    pub fn key_count(&self) -> u64 {
        self.at_answers.len() as u64 + u64::from(self.recorder.count(Interface::Model) > 0)
    }

    /// The operations on keys and the calls of a workload that have reached a node, and their successes.
    pub(crate) fn requests(&self) -> WorkloadRequests {
        let mut requests = WorkloadRequests::default();
        for entry in self.recorder.entries().filter(|entry| entry.called.is_some()) {
            let (name, has_succeeded) = match (&entry.input, &self.workload) {
                (Input::Key(access), _) => {
                    let is_done = matches!(entry.returned, Some((_, Output::Key(Outcome::Done))));
                    (access.verb.name(), is_done || access.is_read() && entry.returned.is_some())
                }
                (Input::Workload(index), Some(clients)) => clients.result(*index),
                _ => continue,
            };
            requests.count(name, Successes { tried: 1, succeeded: has_succeeded.into() });
        }
        requests
    }

    /// How often clients have sent a request again.
    pub(crate) fn repeats(&self) -> u64 {
        self.repeats
    }

    #[doc(hidden)]
    pub fn request_counts(&self) -> RequestCounts {
        [self.asked_and_answered(), self.reads(), self.writes()]
    }

    /// The number of operations on keys and of writes of a workload, and how many of them were carried out.
    #[doc(hidden)]
    pub fn asked_and_answered(&self) -> (usize, usize) {
        let gets = self.ops().iter().filter(|op| op.access.verb == Verb::Get);
        counted(&mut gets.map(|op| op.returned.is_some()), self.writes())
    }

    /// The number of writes, on keys or of a workload, and how many of them were carried out.
    fn writes(&self) -> (usize, usize) {
        let mut on_keys = self.ops().iter().filter(|op| op.access.verb != Verb::Get).map(|op| op.returned.is_some());
        counted(&mut on_keys, self.calls(Counted::Writes))
    }

    /// The number of reads that could have shown a write, and how many of them were carried out.
    fn reads(&self) -> (usize, usize) {
        let has_written = self.ops().iter().any(|op| op.access.verb != Verb::Get && op.returned.is_some());
        let on_keys = self.ops().iter().filter(|op| {
            has_written
                && matches!(op.access.verb, Verb::Get | Verb::CompareAndSet { .. })
                && !matches!(op.returned, Some((_, Outcome::Found(None))))
        });
        counted(&mut on_keys.map(|op| op.returned.is_some()), self.calls(Counted::Reads))
    }

    /// The calls of the workload in the format of elle-cli. `None` unless the subject has a workload.
    #[doc(hidden)]
    pub fn calls_as_json(&self) -> Option<Vec<String>> {
        self.workload.as_ref().map(|clients| clients.json_lines())
    }

    /// The operations on keys that may have had an effect, in the order in which they were first sent, each with its
    /// first arrival.
    #[doc(hidden)]
    pub fn effective_ops(&self) -> impl Iterator<Item = (ClientOp, Stamp)> {
        self.recorder.entries().filter_map(|entry| ClientOp::of(entry).zip(entry.effective_from()))
    }

    /// The promise to clients that `failure` has broken. `None` if it is not about the history.
    #[doc(hidden)]
    pub fn broken_promise(&self, failure: &Failure) -> Option<String> {
        match &self.workload {
            Some(clients) if failure.code == Code::Anomaly => Some(clients.rules().in_words()),
            _ => matches!(failure.code, Code::NoOrder | Code::NoOrderInModel).then(|| "linearizable".to_owned()),
        }
    }

    /// The operations on the key that `failure` is about, if it is about one.
    #[doc(hidden)]
    pub fn puzzle_of(&self, failure: &Failure) -> Option<Puzzle> {
        (failure.code == Code::NoOrder).then(|| self.puzzle()).flatten()
    }

    /// The whole [explanation](Self::explanation), if `failure` is about a key.
    #[doc(hidden)]
    pub fn explanation_of(&self, failure: &Failure) -> Option<String> {
        (failure.code == Code::NoOrder).then(|| self.explanation()).flatten()
    }

    /// The requests that `failure` is about, the one at fault first. Of a workload, at most `most_calls`.
    #[doc(hidden)]
    pub fn requests_of(&self, failure: &Failure, most_calls: usize) -> Vec<ShownRequest> {
        if let Some(puzzle) = self.puzzle_of(failure) {
            return puzzle.main_calls().into_iter().map(ShownRequest::on_key).collect();
        }
        let clients = self.workload.as_ref().filter(|_| failure.code == Code::Anomaly);
        clients.map_or_else(Vec::new, |clients| clients.calls_of(failure, most_calls))
    }
}

impl ShownRequest {
    fn on_key(call: &puzzle::Call) -> Self {
        let (called, answered) = (call.called.event, call.returned.map(|at| at.event));
        Self { called, answered, answer: Some(call.answer.clone()), whole: None, is_final: false }
    }
}
