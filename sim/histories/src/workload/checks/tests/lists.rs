//! Transactions. The brute force tries each order of commits, and each snapshot.

use super::{Random, compare, draw, has_order, precedes, rules};
use crate::workload::Op;
use crate::workload::report::LOST;
use sim_engine::histories::workload::Guarantee::*;
use sim_engine::histories::workload::{Action, Guarantee, Kind, Reply, Step};

/// Transactions read from a state before their own. Some read each list from another, or lack one transaction.
fn fill(random: &mut Random) -> [Vec<u64>; 2] {
    let (mut appends, mut value): (Vec<(u64, u64, u64)>, _) = Default::default();
    let is_sloppy = random.one_in(3);
    for number in 0..random.choice.within((2, 5)) {
        let (mut steps, mut lists, mut hidden) = (Vec::new(), Vec::new(), random.choice.below(2 * number + 1));
        let (is_atomic, only_reads) = (!is_sloppy || random.one_in(2), random.one_in(3));
        for _ in 0..random.choice.within((1, 3)) {
            let key = random.choice.below(2);
            if !only_reads && random.one_in(2) {
                value += 1;
                steps.push(Step::Append { key, value });
                let place = appends.len() - usize::from(!appends.is_empty() && is_sloppy && random.one_in(3));
                appends.insert(place, (number, key, value));
                continue;
            }
            hidden = if is_atomic { hidden } else { random.choice.below(2 * number + 1) };
            let list = appends.iter().filter(|append| append.1 == key);
            let foreign = list.clone().take_while(|append| append.0 != hidden).filter(|append| append.0 != number);
            let mut list: Vec<u64> =
                foreign.chain(list.filter(|append| append.0 == number)).map(|append| append.2).collect();
            if is_sloppy && random.one_in(6) {
                let place = random.choice.below(list.len() as u64 + 1) as usize;
                list.splice(place..list.len().min(place + 1), random.one_in(2).then(|| random.choice.within((1, 4))));
            }
            steps.push(Step::Read { key });
            lists.push(list);
        }
        random.add(Action::Transaction(steps), Reply::Lists(lists));
    }
    [0, 1].map(|key| appends.iter().filter(|append| append.1 == key).map(|append| append.2).collect())
}

pub(super) fn fill_and_read_all(random: &mut Random) {
    let lists = fill(random).to_vec();
    random.add_last(
        Action::Transaction(vec![Step::Read { key: 0 }, Step::Read { key: 1 }]),
        Reply::Lists(lists),
        false,
    );
}

fn steps(op: &Op) -> &[Step] {
    if let Action::Transaction(steps) = &op.action { steps } else { &[] }
}

fn appended(steps: &[Step], wanted: u64) -> impl Iterator<Item = u64> {
    steps.iter().filter_map(move |step| {
        if let Step::Append { key, value } = *step { (key == wanted).then_some(value) } else { None }
    })
}

/// For each read of `op`: whether it is right if the transaction sees `snapshot`, and whether it follows an own append.
fn reads_fit(op: &Op, snapshot: &[&Op]) -> Vec<(bool, bool)> {
    let Some(Reply::Lists(lists)) = op.reply() else { return Vec::new() };
    let reads = steps(op).iter().enumerate().filter(|(_, step)| step.is_read());
    let fits = |((place, step), list): ((usize, &Step), &Vec<u64>)| {
        let own = || appended(&steps(op)[..place], step.key());
        let all = snapshot.iter().flat_map(|op| appended(steps(op), step.key())).chain(own());
        (all.eq(list.iter().copied()), own().next().is_some())
    };
    reads.zip(lists).map(fits).collect()
}

fn is_valid(ops: &[Op], level: Guarantee) -> bool {
    let must_see = |op: &Op, earlier: &Op| match level {
        StrictSerializable | StrongSnapshotIsolation => precedes(earlier, op),
        StrongSessionSerializable | StrongSessionSnapshotIsolation => {
            precedes(earlier, op) && earlier.session == op.session
        }
        _ => false,
    };
    let conflicts = |one: &Op, other: &Op| {
        (0..2).any(|key| [one, other].iter().all(|op| appended(steps(op), key).next().is_some()))
    };
    let may_follow = |order: &[&Op], op: &Op| {
        let sees = |count: usize| reads_fit(op, &order[..count]).iter().all(|(fits, _)| *fits);
        let may_hide =
            |count: usize| order[count..].iter().all(|hidden| !conflicts(op, hidden) && !must_see(op, hidden));
        order.iter().all(|earlier| !must_see(earlier, op))
            && match level {
                ReadCommitted => reads_fit(op, order).iter().enumerate().all(|(read, (fits, follows_append))| {
                    *fits || !follows_append && (0..order.len()).any(|count| reads_fit(op, &order[..count])[read].0)
                }),
                SnapshotIsolation | StrongSessionSnapshotIsolation | StrongSnapshotIsolation => {
                    (0..=order.len()).any(|count| may_hide(count) && sees(count))
                }
                _ => sees(order.len()),
            }
    };
    let reads_ahead = |op: &Op, later: &Op| {
        let Some(Reply::Lists(lists)) = op.reply() else { return false };
        let mut reads = steps(op).iter().filter(|step| step.is_read()).zip(lists);
        precedes(op, later)
            && reads.any(|(step, list)| appended(steps(later), step.key()).any(|value| list.contains(&value)))
    };
    ops.iter().all(|op| ops.iter().all(|later| !reads_ahead(op, later)))
        && has_order(&ops.iter().collect::<Vec<_>>(), &may_follow, &|_| true)
}

fn anomalies(level: Guarantee) -> Vec<&'static str> {
    let rules = rules(Kind::ListAppend, &[level]);
    // Under snapshot isolation, the order of appends that nobody has read matters, and the checker does not search for it.
    let has_snapshots = matches!(level, SnapshotIsolation | StrongSessionSnapshotIsolation | StrongSnapshotIsolation);
    let mut names = compare(
        rules,
        |random| _ = fill(random),
        &|ops| is_valid(ops, level),
        if has_snapshots { |_, _| true } else { |_, _| false },
    );
    names.extend(compare(rules, fill_and_read_all, &|ops| is_valid(ops, level), |_, _| false));
    names
}

#[test]
fn serializable_levels_agree_with_a_search_for_an_order() {
    let names = [Serializable, StrongSessionSerializable, StrictSerializable].map(anomalies).concat();
    for name in
        "G0 G1a G1b G1c G-single G2 G-single-process G0-realtime G-single-realtime lost-update internal".split(' ')
    {
        assert!(names.contains(&name), "no history has {name}");
    }
}

#[test]
fn snapshot_isolation_agrees_with_a_search_for_snapshots() {
    let names = [SnapshotIsolation, StrongSessionSnapshotIsolation, StrongSnapshotIsolation].map(anomalies).concat();
    assert!(names.contains(&"G-single") && !names.contains(&"G2"), "{names:?}");
}

#[test]
fn read_committed_agrees_with_a_search_for_an_order_of_commits() {
    let names = anomalies(ReadCommitted);
    assert!(names.contains(&"G1c") && !names.contains(&"G-single") && !names.contains(&"lost-update"), "{names:?}");
}

#[test]
fn final_reads_have_all_that_was_acknowledged_or_read_before_them() {
    let fill = |random: &mut Random| {
        let [all, _] = fill(random);
        for _ in 0..3 {
            let list = all[..all.len().saturating_sub(random.one_in(6).into())].to_vec();
            random.add_last(Action::Transaction(vec![Step::Read { key: 0 }]), Reply::Lists(vec![list]), true);
        }
    };
    let read = |op: &Op| -> Vec<u64> {
        let Some(Reply::Lists(lists)) = op.reply() else { return Vec::new() };
        let reads = steps(op).iter().filter(|step| step.is_read()).zip(lists);
        reads.filter(|(step, _)| step.key() == 0).flat_map(|(_, list)| list.clone()).collect()
    };
    let mut all = 0;
    for seed in 0..1_000 {
        let history = draw(seed, fill);
        let ops = || history.ops.iter().filter(|op| !op.has_failed());
        let is_lost = |value: &u64| {
            let knows = |op: &&Op| read(op).contains(value) || appended(steps(op), 0).any(|own| own == *value);
            ops()
                .filter(knows)
                .any(|op| ops().any(|last| last.is_final && precedes(op, last) && !read(last).contains(value)))
        };
        let lost = ops().flat_map(|op| appended(steps(op), 0)).filter(is_lost).count();
        assert_eq!(history.check(rules(Kind::ListAppend, &[ReadCommitted])).count(LOST), lost, "seed {seed}");
        all += lost;
    }
    assert!(all > 100);
}

#[test]
fn two_reads_that_differ_are_shown_with_the_append_between_them() {
    let history = draw(0, |random| {
        random.add_last(Action::Transaction(vec![Step::Append { key: 1, value: 7 }]), Reply::Lists(Vec::new()), false);
        let reads = Action::Transaction(vec![Step::Read { key: 1 }; 2]);
        random.add_last(reads, Reply::Lists(vec![Vec::new(), vec![7]]), false);
    });
    let text = history.check(rules(Kind::ListAppend, &[RepeatableRead])).text(9);
    let parts = ["differ by an append of the second", "read k1 [], read k1 [7]", "append 7 to k1"];
    assert!(parts.iter().try_fold(&*text, |rest, part| Some(rest.split_once(part)?.1)).is_some(), "{text}");
}
