//! A value that no write can have left is found without a search, and explained with one.

use std::cell::Cell;

use sim::linearizability::{Access, Footprint, KeyValue, Model, Op, Outcome, Value, Verb, Verdict, WORK, check};

use super::histories::{MapOp, Shape, Verbs, good};

const SHAPE: Shape = Shape { ops: 2_000, clients: 5, keys: 1, verbs: Verbs::Exact, lost_ppm: 50_000 };

fn value(text: &str) -> Value {
    Value::of(text.as_bytes())
}

fn swap(expected: &str, new: &str) -> Verb {
    Verb::CompareAndSet { expected: Some(value(expected)), new: value(new) }
}

/// A valid history that needs a search, and then these operations. Each has its call, and perhaps its return.
fn ending_with(last: &[(Verb, u64, Option<u64>)]) -> Vec<MapOp> {
    const LATER: u64 = 1_000_000;
    let op = |&(verb, called, returned): &(Verb, u64, Option<u64>)| {
        let outcome = if verb == Verb::Get { Outcome::Found(Some(value("a"))) } else { Outcome::Done };
        let returned = returned.map(|at| (LATER + at, outcome));
        Op { client: 0, called: LATER + called, input: Access { key: 0, verb }, returned }
    };
    good(SHAPE, 0).into_iter().chain(last.iter().map(op)).collect()
}

#[test]
fn an_operation_without_a_source_for_its_value_is_blamed_without_a_search() {
    let ([put_a, put_b], get_a) = (["a", "b"].map(|text| Verb::Put(value(text))), (Verb::Get, 10, Some(11)));
    for last in [
        &[get_a][..],
        &[(swap("a", "b"), 10, Some(11))],
        &[(swap("a", "a"), 10, Some(11))],
        &[(put_a, 12, Some(13)), get_a],
        &[(swap("b", "a"), 0, None), (swap("a", "b"), 0, None), get_a],
        &[(put_a, 0, Some(1)), (put_a, 0, Some(2)), (put_b, 3, Some(9)), get_a],
    ] {
        let history = ending_with(last);
        for work in [0, WORK] {
            let Verdict::Violated(stuck) = check(&KeyValue, &history, work) else { panic!("{work} steps: {last:?}") };
            assert_eq!((stuck.unplaced, stuck.linearized.is_empty()), (history.len() - 1, work == 0), "{last:?}");
        }
    }
}

#[test]
fn a_write_that_may_be_the_last_is_a_source() {
    let ([put_a, put_b], get_a) = (["a", "b"].map(|text| Verb::Put(value(text))), (Verb::Get, 10, Some(11)));
    for last in [
        &[(put_a, 11, Some(13)), get_a][..],
        &[(put_b, 0, None), (swap("b", "a"), 0, None), get_a],
        &[(put_a, 0, Some(3)), (put_b, 3, Some(9)), get_a],
        &[(put_a, 0, Some(2)), (put_b, 3, Some(10)), get_a],
        &[(put_a, 0, None), (put_a, 1, Some(2)), (put_b, 3, Some(9)), get_a],
    ] {
        assert_eq!(check(&KeyValue, &ending_with(last), WORK), Verdict::Linearizable, "{last:?}");
    }
}

/// A map that counts how often the checker looks at an operation.
#[derive(Default)]
struct Counting(Cell<usize>);

impl Model for Counting {
    type Input = Access;
    type Output = Outcome;
    type State = Option<Value>;

    fn initial(&self) -> Self::State {
        KeyValue.initial()
    }

    fn step(&self, state: &Self::State, input: &Access, output: Option<&Outcome>) -> Option<Self::State> {
        KeyValue.step(state, input, output)
    }

    fn footprint(&self, input: &Access, output: Option<&Outcome>) -> Option<Footprint<Self::State>> {
        self.0.set(self.0.get() + 1);
        KeyValue.footprint(input, output)
    }
}

#[test]
fn the_explanation_of_such_a_violation_takes_two_more_passes() {
    let history = ending_with(&[(Verb::Get, 0, Some(1)), (Verb::Delete, 2, Some(3))]);
    for work in [0, WORK] {
        let model = Counting::default();
        assert!(matches!(check(&model, &history, work), Verdict::Violated(_)));
        assert!(model.0.get() <= 3 * history.len(), "{} looks with {work} steps", model.0.get());
    }
}
