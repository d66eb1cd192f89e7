//! The adapter for [`Subject::access`](crate::Subject::access) and `outcome`: operations on keys, which must be
//! linearizable.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::sync::OnceLock;

use serde::Serialize;

use super::puzzle::{Call, Puzzle};
use super::recorder::{Answer, Entry, Input, Interface, Output};
use super::{History, Judgement, SHOWN, Stamp};
use crate::base::Blocks;
use crate::histories::linearizability::{Access, KeyValue, Model, Op, Outcome, Stuck, Value, Verb, Verdict, check};
use crate::model::findings;
use crate::model::findings::{Checked, Finding};
use crate::simulator::subject::RequestId;

/// The limit of steps for each key of a run. Keys that need more are frequently used ones with many appends that have
/// no answer. For four in five of them, eight times as many steps are not enough either, and a campaign would spend
/// half its time on them.
const STEPS: u64 = 250_000;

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

impl ClientOp {
    /// `None` for an entry of another interface.
    pub(super) fn of(entry: &Entry) -> Option<Self> {
        let (Input::Key(access), RequestId { client, number }) = (&entry.input, entry.id) else { return None };
        let (called, returned, open_attempts) = (entry.called, outcome_of(entry), entry.open_attempts);
        Some(Self { client, number, access: *access, called, returned, open_attempts })
    }
}

#[inline]
fn outcome_of(entry: &Entry) -> Option<(Stamp, Outcome)> {
    if let Some((at, Output::Key(outcome))) = entry.returned { Some((at, outcome)) } else { None }
}

/// For each key, its value if each operation takes effect at the moment of its answer. `None` if the answers do not fit
/// that order. For most keys they do, and no search is needed.
pub(super) type AtAnswers = BTreeMap<u64, Option<<KeyValue as Model>::State>>;

/// The result of [`History::ops`], from its first call until the history changes. Comparisons and copies ignore it.
#[derive(Debug, Default)]
pub struct CachedOps(OnceLock<Blocks<ClientOp>>);

impl CachedOps {
    #[inline(always)]
    pub(super) fn clear(&mut self) {
        if self.0.get_mut().is_some() {
            *self = Self::default();
        }
    }
}

impl Clone for CachedOps {
    fn clone(&self) -> Self {
        Self::default()
    }
}

impl PartialEq for CachedOps {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl History {
    /// `None` while the request is open. Then its outcome, unless it was refused.
    #[allow(clippy::option_option)]
    #[doc(hidden)]
    pub fn end_of(&self, id: RequestId) -> Option<Option<Outcome>> {
        let entry = self.recorder.get(Interface::Keys, id).filter(|entry| entry.has_ended())?;
        Some(ClientOp::of(entry)?.returned.map(|(_, outcome)| outcome))
    }

    /// Records that a node has answered a request with this outcome. Fails if the outcome does not fit the operation,
    /// or the request had another one before.
    #[inline]
    pub(super) fn add_outcome(&mut self, id: RequestId, now: Stamp, outcome: Outcome) -> Checked {
        let Some(entry) = self.recorder.find(Interface::Keys, id) else { return Ok(()) };
        let Input::Key(access) = entry.input else { return Ok(()) };
        if entry.returned.is_none() && !access.verb.can_end_with(outcome) {
            let (verb, outcome) = (verb_words(&access), format!("{outcome:?}"));
            let outcome = outcome.split_once('(').map_or(&*outcome, |(name, _)| name);
            return Err(Finding::ImpossibleOutcome { verb: verb.to_owned(), outcome: outcome.to_owned() }.boxed());
        }
        match entry.answer(now, Output::Key(outcome)) {
            Answer::First if entry.called.is_some() => {
                let state = self.at_answers.entry(access.key).or_insert_with(|| Some(KeyValue.initial()));
                *state = state.and_then(|state| KeyValue.step(&state, &access, Some(&outcome)));
                Ok(())
            }
            Answer::Differs { before: Output::Key(before), .. } => {
                let [now, before] = [outcome, before].map(|outcome| outcome_words(&outcome, &Names::default()));
                Err(Finding::OtherOutcome { id, verb: verb_words(&access).to_owned(), now, before }.boxed())
            }
            _ => Ok(()),
        }
    }

    /// All operations on keys, in the order in which clients first sent them. Each can be serialised as one line of a
    /// file.
    #[must_use]
    pub fn ops(&self) -> &Blocks<ClientOp> {
        self.ops.0.get_or_init(|| {
            let mut ops = Blocks::new();
            self.recorder.entries().filter_map(ClientOp::of).for_each(|op| ops.push(op));
            ops
        })
    }

    /// The operations that the checker must examine, and their indexes in [`ops`](Self::ops). Leaves out keys whose
    /// answers fit the order in which they were given, and operations that certainly had no effect.
    fn effective(&self) -> (Vec<Op<Access, Outcome>>, Vec<usize>) {
        let (mut history, mut places) = (Vec::new(), Vec::new());
        let open_keys: Vec<u64> =
            self.at_answers.iter().filter(|(_, state)| state.is_none()).map(|(key, _)| *key).collect();
        if open_keys.is_empty() {
            return (history, places);
        }
        // Room for all: to grow step by step would copy them again and again.
        let (count, mut place) = (self.recorder.count(Interface::Keys) as usize, 0);
        history.reserve(count);
        places.reserve(count);
        for entry in self.recorder.entries() {
            let Input::Key(input) = &entry.input else { continue };
            if open_keys.binary_search(&input.key).is_ok()
                && let Some(called) = entry.effective_from()
            {
                let returned = outcome_of(entry).map(|(at, outcome)| (at.event, outcome));
                history.push(Op { client: entry.id.client, called: called.event, input: *input, returned });
                places.push(place);
            }
            place += 1;
        }
        (history, places)
    }

    /// Checks whether the operations on each key are linearizable.
    pub(super) fn check_keys(&self) -> Judgement {
        let (history, places) = self.effective();
        let stuck = match check(&KeyValue, &history, STEPS) {
            Verdict::Linearizable => return Judgement::Linearizable,
            Verdict::Unknown { keys } => return Judgement::LeftOpen(keys.len() as u64),
            Verdict::Violated(stuck) => stuck,
        };
        let op = &self.ops()[places[stuck.unplaced]];
        let shown_at = op.returned.map_or(Stamp { event: 0, at_ns: 0 }, |(at, _)| at);
        let id = RequestId { client: op.client, number: op.number };
        let order = format!("\n{}", self.order_words(&stuck, &places, SHOWN));
        let shown = stuck.linearized[stuck.linearized.len().saturating_sub(SHOWN)..].iter().chain([&stuck.unplaced]);
        let calls = shown.map(|place| self.call_of(&self.ops()[places[*place]])).collect();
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
    pub(super) fn puzzle(&self) -> Option<Puzzle> {
        let (history, places) = self.effective();
        let Verdict::Violated(stuck) = check(&KeyValue, &history, STEPS) else { return None };
        let names = self.names(&stuck, &places);
        let calls = history.iter().enumerate().filter(|(_, op)| op.input.key == stuck.key).filter_map(|(place, _)| {
            let op = &self.ops()[places[place]];
            let (what, answer) = what_and_answer(op, &names);
            let shown = match op.returned {
                Some((_, Outcome::Found(value))) => Some(value),
                Some((_, Outcome::Done)) => written_by(op).map(Some),
                _ => None,
            };
            Some(Call {
                written: written_by(op),
                shown,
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
            let _ = writeln!(words, "  {}", op_words(&self.ops()[places[*place]], &names));
        }
        let _ = write!(words, "✗ {}", op_words(&self.ops()[places[stuck.unplaced]], &names));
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
        let writer = self.ops().iter().find(wrote_answer).map(|op| RequestId { client: op.client, number: op.number });
        findings::Call { events: [op.called, op.returned.map(|(at, _)| at)].map(|at| Some(at?.event)), writer }
    }

    /// Finds a name for each value: the request that wrote it.
    fn names(&self, stuck: &Stuck, places: &[usize]) -> Names {
        let mut names = Names::default();
        names.0.extend(self.texts.iter().cloned());
        names.0.extend(self.ops().iter().filter_map(|op| Some((written_by(op)?, name_of_value(op)))));
        let mut state = KeyValue.initial();
        for place in &stuck.linearized {
            let op = &self.ops()[places[*place]];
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

fn written_by(op: &ClientOp) -> Option<Value> {
    match op.access.verb {
        Verb::Put(value) | Verb::CompareAndSet { new: value, .. } | Verb::Append(value) => Some(value),
        Verb::Get | Verb::Delete => None,
    }
}

/// The name of each value.
#[derive(Default)]
struct Names(BTreeMap<Value, String>);

impl Names {
    fn of(&self, value: Value) -> String {
        self.0.get(&value).cloned().unwrap_or_else(|| format!("{value:?}"))
    }

    fn of_any(&self, value: Option<Value>) -> String {
        value.map_or_else(|| "nothing".to_owned(), |value| self.of(value))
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
    use super::super::NAME;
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
        history.asked(ONE, Some(access(Verb::Put(value("a")))), None, false);
        history.add_arrival(ONE, at(1));
        history.add_outcome(ONE, at(2), Outcome::Done).expect("it is the first answer");
        history.asked(TWO, Some(access(Verb::Get)), None, false);
        history.add_arrival(TWO, at(3));
        history
    }

    /// The clients of the main calls. Each row is a client with one call: what it writes or sees, its arrival and its
    /// answer.
    fn main_clients(rows: &[(bool, &str, u64, u64)]) -> Vec<u16> {
        let mut history = History::default();
        let id = |client| RequestId { client, number: 0 };
        for (client, (writes, text, called, _)) in (0..).zip(rows) {
            history.asked(
                id(client),
                Some(access(if *writes { Verb::Put(value(text)) } else { Verb::Get })),
                None,
                false,
            );
            history.add_arrival(id(client), at(*called));
        }
        for event in 0..100 {
            for (client, (writes, text, ..)) in (0..).zip(rows).filter(|(_, row)| row.3 == event) {
                let outcome = if *writes { Outcome::Done } else { Outcome::Found(Some(value(text))) };
                history.add_outcome(id(client), at(event), outcome).expect("it is the first answer");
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
        history.add_outcome(TWO, at(9), Outcome::Found(None)).expect("it is the first answer");
        let Judgement::Violated(violation, shown_at) = history.check_keys() else { panic!("passed") };
        assert_eq!((violation.checker(), shown_at), (NAME, at(9)));
        assert!(violation.text().starts_with("key 7: the answer to client 3's request 4"), "{}", violation.text());
        assert!(violation.text().contains("client 2 #1 [1, 2] put <2-1> ─▶ done"), "{}", violation.text());
        assert!(history.explanation().is_some_and(|words| words.contains("✗ client 3 #4 [3, 9] get ─▶ nothing")));
    }

    #[test]
    fn the_public_operations_follow_the_history() {
        let mut history = written();
        assert_eq!((history.ops().len(), history.ops()[1].open_attempts), (2, 1));
        history.asked(TWO, None, None, true);
        assert_eq!(history.ops()[1].open_attempts, 2);
    }

    #[test]
    fn answers_that_fit_are_passed() {
        let mut history = written();
        history.add_outcome(TWO, at(9), Outcome::Found(Some(value("a")))).expect("it is the first answer");
        assert!(matches!(history.check_keys(), Judgement::Linearizable));
        assert_eq!(history.explanation(), None);
    }

    #[test]
    fn what_was_refused_each_time_had_no_effect_and_what_was_not_may_have_had_one() {
        let third = RequestId { client: 3, number: 0 };
        let refused = |times: u32| {
            let mut history = written();
            history.asked(third, Some(access(Verb::Delete)), None, false);
            history.asked(third, None, None, true);
            history.add_arrival(third, at(3));
            (0..times).for_each(|_| history.refused(third));
            history.add_outcome(TWO, at(9), Outcome::Found(None)).expect("it is the first answer");
            history.check_keys()
        };
        assert!(matches!(refused(1), Judgement::Linearizable));
        assert!(matches!(refused(2), Judgement::Violated(..)));
    }

    #[test]
    fn what_never_came_to_a_node_had_no_effect() {
        let mut history = written();
        history.asked(RequestId { client: 3, number: 0 }, Some(access(Verb::Delete)), None, false);
        history.add_outcome(TWO, at(9), Outcome::Found(None)).expect("it is the first answer");
        assert!(matches!(history.check_keys(), Judgement::Violated(..)));
    }

    #[test]
    fn a_repeated_request_that_is_answered_otherwise_took_effect_twice() {
        let mut history = written();
        history.asked(ONE, None, None, true);
        assert!(history.add_outcome(ONE, at(4), Outcome::Done).is_ok());
        let violation = history.add_outcome(ONE, at(5), Outcome::Mismatch).expect_err("another answer");
        assert_eq!(violation.checker(), "exactly_once");
        assert!(violation.text().contains("client 2's request 1, a put"), "{}", violation.text());
    }
}
