//! Registers. For stale reads, the brute force tries each order of the writes.

use super::{Random, compare, compare_doubts, draw, has_order, is_linearizable, precedes, rules};
use crate::workload::{History, Op};
use sim_engine::histories::workload::Guarantee::*;
use sim_engine::histories::workload::{Action, Guarantee, Kind, Reply};

const INITIAL: u64 = 99;

pub(super) fn fill(random: &mut Random) {
    let mut written = [vec![None], vec![None]];
    for value in 1..=9 {
        let key = random.choice.below(2);
        let values = &mut written[key as usize];
        if value == 1 || values.len() < 3 && random.one_in(3) {
            values.push(Some(value));
            random.add(Action::Put { key, value }, Reply::Done);
        } else {
            let value = if random.one_in(2) { values[values.len() - 1] } else { *random.choice.pick(values) };
            random.add(Action::Get { key }, Reply::Value(value));
        }
    }
}

/// Three clients write one key, and two of them another. A reader reads both in turn, and so sees one writer after the
/// other.
fn fill_for_one_reader(random: &mut Random) {
    for value in 0..5 {
        random.add_by(value as usize % 3, Action::Put { key: value / 3, value }, Reply::Done);
    }
    for key in [1, 0, 1, 0] {
        let value = 3 * key + random.choice.below(3 - key);
        random.add_last_in(9, Action::Get { key }, Some(Reply::Value(Some(value))), false);
    }
}

/// The key of an operation that has succeeded, and what it has written or read.
fn effect(op: &Op) -> Option<(u64, Option<u64>)> {
    match (&op.action, op.reply()?) {
        (Action::Put { key, value }, _) => Some((*key, Some(*value))),
        (Action::Get { key }, Reply::Value(value)) => Some((*key, *value)),
        _ => None,
    }
}

#[test]
fn linearizable_registers_agree_with_a_search_for_an_order() {
    let fits = |order: &[&Op], op: &Op| {
        let Some((wanted, read)) = effect(op).filter(|_| op.action.is_read()) else { return true };
        read == order.iter().rev().find_map(|op| {
            if let Action::Put { key, value } = op.action { (key == wanted).then_some(value) } else { None }
        })
    };
    compare(rules(Kind::Register, &[]), fill, &|ops| is_linearizable(ops, fits), |_, _| false);
}

/// True if the reads keep `guarantee` when the writes take effect in this `order`.
fn keeps(ops: &[Op], order: &[&Op], guarantee: Guarantee) -> bool {
    let write_of = |(key, value): (u64, Option<u64>)| {
        order.iter().position(|op| value.is_some_and(|value| op.action == Action::Put { key, value }))
    };
    let before = |op: &Op, is_read: bool| -> Vec<&Op> {
        ops.iter()
            .filter(|other| other.session == op.session && precedes(other, op) && other.action.is_read() == is_read)
            .collect()
    };
    ops.iter().filter(|op| op.action.is_read()).filter_map(|op| Some((op, effect(op)?))).all(|(op, read)| {
        let seen = before(op, true).into_iter().filter_map(|earlier| Some(order[write_of(effect(earlier)?)?]));
        let demands = match guarantee {
            ReadYourWrites | MonotonicReads => before(op, guarantee == MonotonicReads),
            Eventual => Vec::new(),
            _ => seen.flat_map(|write| before(write, guarantee == WritesFollowReads)).collect(),
        };
        let has_taken_effect =
            |place: usize| order[..=place].iter().all(|write| effect_key(write) != read.0 || !precedes(op, write));
        write_of(read).map_or(read.1.is_none(), has_taken_effect)
            && demands
                .into_iter()
                .filter_map(effect)
                .all(|demand| demand.0 != read.0 || write_of(demand) <= write_of(read))
    })
}

fn in_time(order: &[&Op], op: &Op) -> bool {
    order.iter().all(|earlier| !precedes(op, earlier))
}

fn effect_key(write: &Op) -> u64 {
    if let Action::Put { key, .. } = write.action { key } else { u64::MAX }
}

#[test]
fn session_guarantees_agree_with_a_search_for_an_order_of_writes() {
    let all = [ReadYourWrites, MonotonicReads, MonotonicWrites, WritesFollowReads];
    let names = ["read-your-writes", "monotonic-reads", "monotonic-writes", "writes-follow-reads"];
    for (guarantees, name) in all.chunks(1).zip(names).chain([(&all[..], names[0])]) {
        let is_valid = |ops: &[Op]| {
            let writes: Vec<&Op> = ops.iter().filter(|op| op.is_write()).collect();
            has_order(&writes, &in_time, &|order| guarantees.iter().all(|guarantee| keeps(ops, order, *guarantee)))
        };
        assert!(compare(rules(Kind::Register, guarantees), fill, &is_valid, |_, _| false).contains(&name), "{name}");
        if guarantees == [MonotonicWrites] {
            compare(rules(Kind::Register, guarantees), fill_for_one_reader, &is_valid, |_, _| false);
        }
    }
}

/// Three keys, of which most get one or two final reads.
pub(super) fn fill_and_read_all(random: &mut Random) {
    random.is_file = true;
    let mut written = [vec![None], vec![None], vec![None]];
    let read = |random: &mut Random, values: &[Option<u64>], stale_in| {
        Reply::Value(if random.one_in(stale_in) { *random.choice.pick(values) } else { values[values.len() - 1] })
    };
    for value in 1..=14 {
        let (key, writes) = (random.choice.below(3), written.concat().len() - 3);
        if writes < 4 && (value < 3 || random.one_in(2)) {
            written[key as usize].push(Some(value));
            random.add(Action::Put { key, value }, Reply::Done);
        } else {
            let reply = read(random, &written[key as usize], 3);
            random.add(Action::Get { key }, reply);
        }
    }
    for key in [0, 1, 2, 0, 1, 2] {
        if !random.one_in(3) {
            let reply = read(random, &written[key as usize], 12);
            random.add_last(Action::Get { key }, reply, true);
        }
    }
}

/// True if no final read is older than a write that was acknowledged or read before it.
fn converges(ops: &[Op], order: &[&Op]) -> bool {
    let write_of = |(key, value): (u64, Option<u64>)| {
        order.iter().position(|op| value.is_some_and(|value| op.action == Action::Put { key, value }))
    };
    ops.iter().filter(|op| op.is_final).filter_map(|op| Some((op, effect(op)?))).all(|(last, read)| {
        let mut known = ops.iter().filter(|op| precedes(op, last)).filter_map(effect);
        known.all(|known| known.0 != read.0 || write_of(known) <= write_of(read))
    })
}

#[test]
fn final_reads_agree_with_a_search_for_an_order_of_writes() {
    for guarantee in [Eventual, MonotonicWrites, WritesFollowReads] {
        let is_valid = |ops: &[Op]| {
            let writes: Vec<&Op> = ops.iter().filter(|op| op.is_write()).collect();
            has_order(&writes, &in_time, &|order| converges(ops, order) && keeps(ops, order, guarantee))
        };
        assert!(
            compare(rules(Kind::Register, &[guarantee]), fill_and_read_all, &is_valid, |_, _| false).contains(&"lost")
        );
    }
}

#[test]
fn eventual_registers_need_a_final_read_of_each_key_with_a_value() {
    compare_doubts(rules(Kind::Register, &[Eventual]), fill_and_read_all, &|ops| {
        let is_read = |key: u64| ops.iter().any(|op| op.is_final && op.action == Action::Get { key });
        let mut values = ops.iter().filter_map(effect).filter(|(_, value)| value.is_some());
        values.all(|(key, _)| is_read(key)) && ops.iter().any(Op::is_acknowledged_write)
    });
}

#[test]
fn an_initial_value_takes_the_place_of_none() {
    let with_initial = |random: &mut Random| {
        fill(random);
        random.initial = Some(INITIAL);
        for op in &mut random.ops {
            if let Some((_, Reply::Value(value))) = &mut op.end {
                value.get_or_insert(INITIAL);
            }
        }
    };
    for (seed, guarantee) in (0..1_000).zip([Linearizable, ReadYourWrites, MonotonicReads].into_iter().cycle()) {
        let anomalies = |history: &History| history.check(rules(Kind::Register, &[guarantee])).anomalies().count();
        let plain = draw(seed, fill);
        assert_eq!(anomalies(&draw(seed, with_initial)), anomalies(&plain), "seed {seed}");
        let reads_none = plain.ops.iter().any(|op| op.reply() == Some(&Reply::Value(None)));
        assert!(!reads_none || anomalies(&History { initial: Some(INITIAL), ..plain }) > 0, "seed {seed}");
    }
}
