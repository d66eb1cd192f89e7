//! The linearizability checker, with its own model of a map and with a user's model.

use sim::linearizability::{Access, Footprint, KeyValue, Model, Op, Outcome, Stuck, Value, Verb, Verdict, WORK, check};

type MapOp = Op<Access, Outcome>;

fn op(called: u64, verb: Verb, returned: Option<(u64, Outcome)>) -> MapOp {
    Op { client: 1, called, input: Access { key: 7, verb }, returned }
}

#[test]
fn a_map_gives_back_what_was_put() {
    let (a, b) = (Value::of(b"a"), Value::of(b"b"));
    let ab = a.then(b);
    assert_eq!((ab, Value::EMPTY.then(a)), (Value::of(b"ab"), a));
    let mut history = vec![
        op(1, Verb::Put(a), Some((2, Outcome::Done))),
        op(3, Verb::Append(b), None),
        op(4, Verb::CompareAndSet { expected: Some(b), new: a }, Some((5, Outcome::Mismatch))),
        op(6, Verb::Get, Some((7, Outcome::Found(Some(ab))))),
        op(8, Verb::Delete, Some((9, Outcome::Done))),
    ];
    assert!(check(&KeyValue, &history, WORK).is_linearizable());
    let changes = history.iter().filter(|op| match op.output() {
        Some(Outcome::Done) | None => true,
        Some(Outcome::Found(_) | Outcome::Mismatch) => false,
    });
    assert_eq!(changes.count(), 3);
    assert!(history[3].input.is_read() && history[1].output().is_none() && history[1].ended() == u64::MAX);

    history.push(op(10, Verb::Get, Some((11, Outcome::Found(Some(a))))));
    match check(&KeyValue, &history, WORK) {
        Verdict::Violated(stuck) => {
            let Stuck { key, linearized, unplaced } = &*stuck;
            assert_eq!((*key, linearized.len(), *unplaced), (7, 5, 5));
            assert_eq!(stuck.shown_at(&history), 11);
            assert!(stuck.words(&history, 2).contains("client 1"));
        }
        verdict @ (Verdict::Linearizable | Verdict::Unknown { keys: _ }) => panic!("{verdict:?}"),
    }
}

/// A counter. Each addition returns the value before it.
struct Counter;

impl Model for Counter {
    type Input = u64;
    type Output = u64;
    type State = u64;

    fn initial(&self) -> u64 {
        0
    }

    fn step(&self, state: &u64, more: &u64, before: Option<&u64>) -> Option<u64> {
        before.is_none_or(|before| before == state).then_some(state + more)
    }

    fn key(&self, _: &u64) -> u64 {
        0
    }

    fn footprint(&self, more: &u64, before: Option<&u64>) -> Option<Footprint<u64>> {
        before.map(|before| Footprint { needs: Some(*before), leaves: Some(before + more) })
    }
}

#[test]
fn a_users_own_model_is_searched() {
    let add = |called, returned| Op { client: 0, called, input: 1, returned };
    let concurrent = [add(1, Some((9, 1))), add(2, Some((8, 0))), add(10, Some((11, 2)))];
    assert_eq!(check(&Counter, &concurrent, WORK), Verdict::Linearizable);
    let lost = [add(1, Some((2, 0))), add(3, Some((4, 0)))];
    assert!(!check(&Counter, &lost, WORK).is_linearizable());
}
