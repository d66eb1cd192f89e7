//! The operations of clients in a run. They are recorded while the run goes on, and checked for linearizability at its
//! end.

use std::collections::BTreeMap;
use std::fmt::Write;

use serde::Serialize;

use crate::base::Blocks;
use crate::findings;
use crate::findings::{Checked, Finding};
use crate::linearizability::{Access, KeyValue, Model, Op, Outcome, Stuck, Value, Verb, Verdict, check};
use crate::subject::RequestId;

/// The name of the checker for a whole history.
pub(crate) const NAME: &str = "linearizability";
/// The limit of steps for each key of a run. Keys that need more are frequently used ones with many appends that have
/// no answer. For four in five of them, eight times as many steps are not enough either, and a campaign would spend
/// half its time on them.
const STEPS: u64 = 250_000;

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

/// A client's operation on a key, as the service saw it. It lasts from its first arrival at a node to the first answer
/// of a node, even if the client did not get that answer. All attempts of a request together are one operation.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct ClientOp {
    /// The client.
    pub client: u16,
    /// The number of the request among those of the client.
    pub number: u32,
    /// What it reads or writes.
    pub access: Access,
    /// When it first arrived at a node. `None` if it never did.
    pub called: Option<Stamp>,
    /// When it was first answered, and how. `None` if the outcome is not known.
    pub returned: Option<(Stamp, Outcome)>,
    /// The number of attempts that were not refused.
    pub open_attempts: u32,
}

/// The operations of clients on keys in a run, in the order in which clients first sent them.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct History {
    ops: Blocks<ClientOp>,
    /// For each client and request number, the index of the operation.
    places: Vec<Vec<u32>>,
    /// For each key, its value if each operation takes effect at the moment of its answer. `None` if the answers do not
    /// fit that order.
    at_answers: BTreeMap<u64, Option<State>>,
    repeats: u64,
}

type State = <KeyValue as Model>::State;

const NOWHERE: u32 = u32::MAX;

/// The result of checking a history.
pub(crate) enum Judgement {
    Linearizable,
    /// For this many keys, the check was too costly.
    LeftOpen(u64),
    /// The violation, and the moment when it became visible.
    Violated(Box<Finding>, Stamp),
}

impl History {
    /// Records a new request. `access` is `None` if the command is no operation on a key.
    pub(crate) fn invoked(&mut self, id: RequestId, access: Option<Access>) {
        let client = usize::from(id.client);
        if self.places.len() <= client {
            self.places.resize_with(client + 1, Vec::new);
        }
        let places = &mut self.places[client];
        places.resize(id.number as usize, NOWHERE);
        places.push(access.map_or(NOWHERE, |_| self.ops.len() as u32));
        if let Some(access) = access {
            let (called, returned) = (None, None);
            self.ops.push(ClientOp {
                client: id.client,
                number: id.number,
                access,
                called,
                returned,
                open_attempts: 1,
            });
        }
    }

    fn op(&mut self, id: RequestId) -> Option<&mut ClientOp> {
        let place = *self.places.get(usize::from(id.client))?.get(id.number as usize)?;
        self.ops.get_mut(place as usize)
    }

    /// Records that a client repeats a request.
    pub(crate) fn asked_again(&mut self, id: RequestId) {
        self.repeats += 1;
        if let Some(op) = self.op(id) {
            op.open_attempts += 1;
        }
    }

    /// Records that a request arrives at a node. Returns true if it is a read.
    #[inline]
    pub(crate) fn arrived(&mut self, id: RequestId, now: Stamp) -> bool {
        let Some(op) = self.op(id) else { return false };
        op.called.get_or_insert(now);
        op.access.is_read()
    }

    /// Records that a node has refused one attempt, which therefore has no effect.
    pub(crate) fn refused(&mut self, id: RequestId) {
        if let Some(op) = self.op(id) {
            op.open_attempts = op.open_attempts.saturating_sub(1);
        }
    }

    /// Records that a node has answered a request with this outcome.
    ///
    /// # Errors
    /// If the same request was answered with another outcome before.
    pub(crate) fn done(&mut self, id: RequestId, now: Stamp, outcome: Option<Outcome>) -> Checked {
        let (Some(op), Some(outcome)) = (self.op(id), outcome) else { return Ok(()) };
        match op.returned {
            None => {
                if !op.access.verb.can_end_with(outcome) {
                    let (verb, outcome) = (verb_words(&op.access), format!("{outcome:?}"));
                    let outcome = outcome.split_once('(').map_or(&*outcome, |(name, _)| name);
                    return Err(
                        Finding::ImpossibleOutcome { verb: verb.to_owned(), outcome: outcome.to_owned() }.boxed()
                    );
                }
                op.returned = Some((now, outcome));
                let (has_come, access) = (op.called.is_some(), op.access);
                if has_come {
                    self.takes_effect(&access, &outcome);
                }
            }
            Some((_, before)) if before == outcome => {}
            Some((_, before)) => {
                let [now, before] = [outcome, before].map(|outcome| outcome_words(&outcome, &Names::default()));
                return Err(Finding::OtherOutcome { id, verb: verb_words(&op.access).to_owned(), now, before }.boxed());
            }
        }
        Ok(())
    }

    /// Updates the key as if the operation took effect at the moment of its answer. For most keys, all answers fit this
    /// simple order, and no search is needed.
    fn takes_effect(&mut self, access: &Access, outcome: &Outcome) {
        let state = self.at_answers.entry(access.key).or_insert_with(|| Some(KeyValue.initial()));
        *state = state.and_then(|state| KeyValue.step(&state, access, Some(outcome)));
    }

    pub(crate) fn repeats(&self) -> u64 {
        self.repeats
    }

    /// All operations. Each can be serialised as one line of a file.
    #[must_use]
    pub fn ops(&self) -> &Blocks<ClientOp> {
        &self.ops
    }

    /// The operations that the checker must examine, and their indexes in `ops`. Leaves out keys for which the simple
    /// order fits, and operations that certainly had no effect.
    fn effective(&self) -> (Vec<Op<Access, Outcome>>, Vec<usize>) {
        let (mut history, mut places) = (Vec::new(), Vec::new());
        let open_keys: Vec<u64> =
            self.at_answers.iter().filter(|(_, state)| state.is_none()).map(|(key, _)| *key).collect();
        let is_open = |op: &ClientOp| open_keys.binary_search(&op.access.key).is_ok();
        if open_keys.is_empty() {
            return (history, places);
        }
        // Room for all: to grow step by step would copy them again and again.
        history.reserve(self.ops.len());
        places.reserve(self.ops.len());
        for (place, op) in self.ops.iter().enumerate().filter(|(_, op)| is_open(op)) {
            let Some(called) = op.called else { continue };
            if op.returned.is_some() || op.open_attempts > 0 {
                let returned = op.returned.map(|(at, outcome)| (at.event, outcome));
                history.push(Op { client: op.client, called: called.event, input: op.access, returned });
                places.push(place);
            }
        }
        (history, places)
    }

    /// Checks whether the history is linearizable.
    pub(crate) fn judge(&self) -> Judgement {
        let (history, places) = self.effective();
        let stuck = match check(&KeyValue, &history, STEPS) {
            Verdict::Linearizable => return Judgement::Linearizable,
            Verdict::Unknown { keys } => return Judgement::LeftOpen(keys.len() as u64),
            Verdict::Violated(stuck) => stuck,
        };
        let op = &self.ops[places[stuck.unplaced]];
        let shown_at = op.returned.map_or(Stamp { event: 0, at_ns: 0 }, |(at, _)| at);
        let id = RequestId { client: op.client, number: op.number };
        let order = format!("\n{}", self.order_words(&stuck, &places, SHOWN));
        let shown = stuck.linearized[stuck.linearized.len().saturating_sub(SHOWN)..].iter().chain([&stuck.unplaced]);
        let calls = shown.map(|place| self.call_of(&self.ops[places[*place]])).collect();
        Judgement::Violated(Finding::NoOrder { key: stuck.key, id, order, calls }.boxed(), shown_at)
    }

    /// If the history is not linearizable: the operations that fit, in order, and then the one that does not. Each has
    /// a line.
    #[must_use]
    pub fn explanation(&self) -> Option<String> {
        let (history, places) = self.effective();
        match check(&KeyValue, &history, STEPS) {
            Verdict::Violated(stuck) => Some(self.order_words(&stuck, &places, usize::MAX)),
            Verdict::Linearizable | Verdict::Unknown { .. } => None,
        }
    }

    /// The operations on the key at fault, if the history is not linearizable.
    pub(crate) fn puzzle(&self) -> Option<Puzzle> {
        let (history, places) = self.effective();
        let Verdict::Violated(stuck) = check(&KeyValue, &history, STEPS) else { return None };
        let names = self.names(&stuck, &places);
        let calls = history.iter().enumerate().filter(|(_, op)| op.input.key == stuck.key).filter_map(|(place, _)| {
            let op = &self.ops[places[place]];
            let (what, answer) = what_and_answer(op, &names);
            Some(Call {
                client: op.client,
                number: op.number,
                called: op.called?,
                returned: op.returned.map(|(at, _)| at),
                what,
                answer,
                place: stuck.linearized.iter().position(|fitting| *fitting == place),
                is_misfit: place == stuck.unplaced,
            })
        });
        Some(Puzzle { key: stuck.key, calls: calls.collect(), left_out: 0 })
    }

    fn order_words(&self, stuck: &Stuck, places: &[usize], most: usize) -> String {
        let names = self.names(stuck, places);
        let skipped = stuck.linearized.len().saturating_sub(most);
        let mut words = String::new();
        let _ = match skipped {
            0 => Ok(()),
            1 => writeln!(words, "  1 operation, and then"),
            _ => writeln!(words, "  {skipped} operations, and then"),
        };
        for place in &stuck.linearized[skipped..] {
            let _ = writeln!(words, "  {}", op_words(&self.ops[places[*place]], &names));
        }
        let _ = write!(words, "✗ {}", op_words(&self.ops[places[stuck.unplaced]], &names));
        words
    }

    /// The events of `op`, and the request that wrote what it has found.
    fn call_of(&self, op: &ClientOp) -> findings::Call {
        let wrote_answer = |other: &&ClientOp| match (other.access.verb, op.returned) {
            (Verb::Put(value) | Verb::CompareAndSet { new: value, .. } | Verb::Append(value), Some((_, outcome))) => {
                outcome == Outcome::Found(Some(value))
            }
            _ => false,
        };
        let writer = self.ops.iter().find(wrote_answer).map(|op| RequestId { client: op.client, number: op.number });
        findings::Call { events: [op.called, op.returned.map(|(at, _)| at)].map(|at| Some(at?.event)), writer }
    }

    /// Finds a name for each value: the request that wrote it.
    fn names(&self, stuck: &Stuck, places: &[usize]) -> Names {
        let mut names = Names::default();
        for op in self.ops.iter() {
            let name = name_of_value(op);
            if let Verb::Put(value) | Verb::CompareAndSet { new: value, .. } | Verb::Append(value) = op.access.verb {
                names.0.insert(value, name);
            }
        }
        let mut state = KeyValue.initial();
        for place in &stuck.linearized {
            let op = &self.ops[places[*place]];
            let next = KeyValue.step(&state, &op.access, op.returned.as_ref().map(|(_, outcome)| outcome));
            if let (Verb::Append(_), Some(Some(after))) = (op.access.verb, next) {
                let before = state.map_or(String::new(), |value| names.of(value));
                names.0.insert(after, format!("{before}{}", name_of_value(op)));
            }
            state = next.flatten();
        }
        names
    }
}

/// The operations on a key whose answers fit no order.
#[derive(Debug, Serialize)]
pub(crate) struct Puzzle {
    key: u64,
    calls: Vec<Call>,
    /// The number of calls that [`shortened`](Self::shortened) has removed.
    left_out: usize,
}

impl Puzzle {
    /// The call that does not fit, and then a few that contradict it. Mostly these show that its value was replaced before it began.
    pub(crate) fn main_calls(&self) -> Vec<&Call> {
        let Some(misfit) = self.calls.iter().find(|call| call.is_misfit) else { return Vec::new() };
        let writer = |value: &str| self.calls.iter().find(|call| call.what.split(' ').nth(1) == Some(value));
        let ends = |call: &Call| call.returned.map_or(u64::MAX, |at| at.event);
        let earlier = || self.calls.iter().filter(|call| ends(call) < misfit.called.event);
        // From here on, the value is known to have been written. It is never written again.
        let first = earlier().filter(|call| call.value() == Some(&misfit.answer)).min_by_key(|call| ends(call));
        let known = first.map_or(0, ends);
        let is_later = |call: &Call| call.called.event > known;
        let replaces = |call: &&Call| {
            call.value()
                .is_some_and(|value| value != misfit.answer && (is_later(call) || writer(value).is_some_and(is_later)))
        };
        let mut calls = vec![Some(misfit), writer(&misfit.answer)];
        match earlier().rfind(replaces).filter(|_| first.is_some() || misfit.answer == NOTHING) {
            Some(witness) => calls.extend([first, Some(witness), witness.value().and_then(writer)]),
            None => {
                let fitting = self.calls.iter().filter_map(|call| call.place).count();
                calls.extend(
                    self.calls
                        .iter()
                        .filter(|call| call.place.is_some_and(|place| place + 2 * SHOWN >= fitting))
                        .map(Some),
                );
            }
        }
        let mut distinct: Vec<&Call> = Vec::new();
        for call in calls.into_iter().flatten() {
            distinct.extend(distinct.iter().all(|other| other.called != call.called).then_some(call));
        }
        distinct
    }

    /// Keeps the call that does not fit, and the last calls before its answer. A page shows no others.
    pub(crate) fn shortened(self) -> Self {
        const MOST_CALLS: usize = 30;
        let Self { key, mut calls, .. } = self;
        let all = calls.len();
        let answered = calls.iter().find(|call| call.is_misfit).and_then(|call| call.returned);
        calls.retain(|call| answered.is_none_or(|answered| call.called.event <= answered.event));
        let last = calls.split_off(calls.len().saturating_sub(MOST_CALLS));
        calls.retain(|call| call.is_misfit);
        calls.extend(last);
        Self { key, left_out: all - calls.len(), calls }
    }
}

/// An operation of a [`Puzzle`].
#[derive(Debug, Serialize)]
pub(crate) struct Call {
    client: u16,
    number: u32,
    pub(crate) called: Stamp,
    pub(crate) returned: Option<Stamp>,
    what: String,
    pub(crate) answer: String,
    /// Its position in the longest order that fits the answers, from 0. `None` if it is not in that order.
    place: Option<usize>,
    /// True if its answer is the one that does not fit.
    is_misfit: bool,
}

impl Call {
    /// The name of the value that the key had just after it. `None` if its answer does not say that.
    fn value(&self) -> Option<&str> {
        match (self.what.split(' ').nth(1), &*self.answer) {
            (_, "?") => None,
            (None, seen) if self.what == "get" => Some(seen),
            (written, answer) => written.filter(|_| answer == "done"),
        }
    }
}

/// The name for a key without a value.
const NOTHING: &str = "nothing";

/// The name of each value.
#[derive(Default)]
struct Names(BTreeMap<Value, String>);

impl Names {
    fn of(&self, value: Value) -> String {
        self.0.get(&value).cloned().unwrap_or_else(|| format!("{value:?}"))
    }

    fn of_any(&self, value: Option<Value>) -> String {
        value.map_or_else(|| NOTHING.to_owned(), |value| self.of(value))
    }
}

/// The name of the value that this operation writes.
fn name_of_value(op: &ClientOp) -> String {
    let (client, number) = RequestId { client: op.client, number: op.number }.shown();
    format!("<{client}-{number}>")
}

fn verb_words(access: &Access) -> &'static str {
    match access.verb {
        Verb::Get => "a get",
        Verb::Put(_) => "a put",
        Verb::Append(_) => "an append",
        Verb::CompareAndSet { .. } => "a compare-and-set",
        Verb::Delete => "a delete",
    }
}

fn outcome_words(outcome: &Outcome, names: &Names) -> String {
    match outcome {
        Outcome::Done => "done".to_owned(),
        Outcome::Found(value) => names.of_any(*value),
        Outcome::Mismatch => "another value".to_owned(),
    }
}

/// What an operation does, and its answer.
fn what_and_answer(op: &ClientOp, names: &Names) -> (String, String) {
    let what = match op.access.verb {
        Verb::Get => "get".to_owned(),
        Verb::Put(value) => format!("put {}", names.of(value)),
        Verb::Append(value) => format!("append {}", names.of(value)),
        Verb::CompareAndSet { expected, new } => format!("set {} if {}", names.of(new), names.of_any(expected)),
        Verb::Delete => "delete".to_owned(),
    };
    (what, op.returned.as_ref().map_or_else(|| "?".to_owned(), |(_, outcome)| outcome_words(outcome, names)))
}

fn op_words(op: &ClientOp, names: &Names) -> String {
    let (client, number) = RequestId { client: op.client, number: op.number }.shown();
    let (what, answer) = what_and_answer(op, names);
    let from = op.called.map_or(0, |at| at.event);
    let to = op.returned.as_ref().map_or_else(|| "?".to_owned(), |(at, _)| at.event.to_string());
    format!("client {client} #{number} [{from}, {to}] {what} ─▶ {answer}")
}

#[cfg(test)]
mod tests {
    use super::*;

    const ONE: RequestId = RequestId { client: 1, number: 0 };
    const TWO: RequestId = RequestId { client: 2, number: 3 };

    fn at(event: u64) -> Stamp {
        Stamp { event, at_ns: event * 1_000 }
    }

    fn access(verb: Verb) -> Access {
        Access { key: 7, verb }
    }

    fn value(text: &str) -> Value {
        Value::of(text.as_bytes())
    }

    /// A history in which client 1 has put a value, and client 2 asks for it.
    fn written() -> History {
        let mut history = History::default();
        history.invoked(ONE, Some(access(Verb::Put(value("a")))));
        history.arrived(ONE, at(1));
        history.done(ONE, at(2), Some(Outcome::Done)).expect("it is the first answer");
        history.invoked(TWO, Some(access(Verb::Get)));
        history.arrived(TWO, at(3));
        history
    }

    /// The clients of the main calls. Each row is a client with one call: what it writes or sees, its arrival and its answer.
    fn main_clients(rows: &[(bool, &str, u64, u64)]) -> Vec<u16> {
        let mut history = History::default();
        let id = |client| RequestId { client, number: 0 };
        for (client, (writes, text, called, _)) in (0..).zip(rows) {
            history.invoked(id(client), Some(access(if *writes { Verb::Put(value(text)) } else { Verb::Get })));
            history.arrived(id(client), at(*called));
        }
        for event in 0..100 {
            for (client, (writes, text, ..)) in (0..).zip(rows).filter(|(_, row)| row.3 == event) {
                let outcome = if *writes { Outcome::Done } else { Outcome::Found(Some(value(text))) };
                history.done(id(client), at(event), Some(outcome)).expect("it is the first answer");
            }
        }
        history.puzzle().expect("it is not linearizable").main_calls().iter().map(|call| call.client).collect()
    }

    #[test]
    fn the_main_calls_show_that_a_value_was_replaced() {
        // Only the read in between orders the two writes.
        assert_eq!(
            main_clients(&[(true, "b", 1, 4), (true, "a", 2, 3), (false, "b", 5, 6), (false, "a", 7, 8)]),
            [3, 1, 2, 0]
        );
        // The write of the old value is answered last, but a read has seen it before.
        assert_eq!(
            main_clients(&[(true, "a", 1, 20), (false, "a", 2, 3), (true, "b", 4, 5), (false, "a", 6, 7)]),
            [3, 0, 1, 2]
        );
    }

    #[test]
    fn an_answer_that_fits_nowhere_is_found_where_it_was_given() {
        let mut history = written();
        history.done(TWO, at(9), Some(Outcome::Found(None))).expect("it is the first answer");
        let Judgement::Violated(violation, shown_at) = history.judge() else { panic!("passed") };
        assert_eq!((violation.checker(), shown_at), (NAME, at(9)));
        assert!(violation.text().starts_with("key 7: client 3's request 4 got"), "{}", violation.text());
        assert!(violation.text().contains("client 2 #1 [1, 2] put <2-1> ─▶ done"), "{}", violation.text());
        assert!(history.explanation().is_some_and(|words| words.contains("✗ client 3 #4 [3, 9] get ─▶ nothing")));
    }

    #[test]
    fn answers_that_fit_are_passed() {
        let mut history = written();
        history.done(TWO, at(9), Some(Outcome::Found(Some(value("a"))))).expect("it is the first answer");
        assert!(matches!(history.judge(), Judgement::Linearizable));
        assert_eq!(history.explanation(), None);
    }

    #[test]
    fn what_was_refused_each_time_had_no_effect_and_what_was_not_may_have_had_one() {
        let third = RequestId { client: 3, number: 0 };
        let refused = |times: u32| {
            let mut history = written();
            history.invoked(third, Some(access(Verb::Delete)));
            history.asked_again(third);
            history.arrived(third, at(3));
            (0..times).for_each(|_| history.refused(third));
            history.done(TWO, at(9), Some(Outcome::Found(None))).expect("it is the first answer");
            history.judge()
        };
        assert!(matches!(refused(1), Judgement::Linearizable));
        assert!(matches!(refused(2), Judgement::Violated(..)));
    }

    #[test]
    fn what_never_came_to_a_node_had_no_effect() {
        let mut history = written();
        history.invoked(RequestId { client: 3, number: 0 }, Some(access(Verb::Delete)));
        history.done(TWO, at(9), Some(Outcome::Found(None))).expect("it is the first answer");
        assert!(matches!(history.judge(), Judgement::Violated(..)));
    }

    #[test]
    fn a_repeated_request_that_is_answered_otherwise_took_effect_twice() {
        let mut history = written();
        history.asked_again(ONE);
        assert!(history.done(ONE, at(4), Some(Outcome::Done)).is_ok());
        let violation = history.done(ONE, at(5), Some(Outcome::Mismatch)).expect_err("another answer");
        assert_eq!(violation.checker(), "exactly_once");
        assert!(violation.text().contains("client 2's request 1, a put"), "{}", violation.text());
    }
}
