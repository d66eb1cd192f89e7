//! Locks. The brute force searches for an order of all calls that a lock with one owner at a time allows.

use super::{Random, compare, is_linearizable, rules};
use crate::workload::{Op, Report};
use sim_engine::histories::workload::Guarantee::{Fencing, MutualExclusion};
use sim_engine::histories::workload::{Action, Kind, Reply};

/// Clients wait for the lock, and owners ask for it again. Some replies are late, and some releases are early.
pub(super) fn fill(random: &mut Random) {
    for turn in 0..3 {
        let (granted, owner) = (30 + 8 * turn, random.choice.below(4));
        let acknowledged = granted + if random.one_in(8) { random.choice.below(16) } else { 0 };
        let released = match random.choice.below(12) {
            0 => granted - random.choice.below(8),
            1 => acknowledged + random.choice.below(16),
            _ => acknowledged + 1 + random.choice.below(4),
        };
        let token = Reply::Token(2 * turn + if random.one_in(3) { random.choice.below(6) } else { 0 });
        let times = [(granted - random.choice.below(20), acknowledged), (released, released + random.choice.below(4))];
        let calls = [(Action::Acquire { owner }, token), (Action::Release { owner }, Reply::Done)];
        for ((action, reply), times) in calls.into_iter().zip(times) {
            let reply =
                [None, None, Some(Reply::Failed)].get(random.choice.below(16) as usize).cloned().unwrap_or(Some(reply));
            random.push(random.ops.len() as u32, action, times, reply);
        }
    }
}

fn is_free(order: &[&Op], op: &Op) -> bool {
    let holder = order.iter().fold(None, |holder, op| match op.action {
        Action::Acquire { owner } => Some(owner),
        _ => holder.filter(|owner| op.action != Action::Release { owner: *owner }),
    });
    holder.is_none() || !op.is_write()
}

fn token_grows(order: &[&Op], op: &Op) -> bool {
    let token = |op: &Op| if let Some(Reply::Token(token)) = op.reply() { Some(*token) } else { None };
    token(op).is_none() || order.iter().all(|earlier| token(earlier) < token(op))
}

/// A client that begins its release before it has the reply never holds the lock, so that grant is not compared.
fn may_miss(ops: &[Op], report: &Report) -> bool {
    let gives_up = |grant: &Op, op: &Op| {
        matches!(grant.action, Action::Acquire { owner } if op.action == Action::Release { owner })
            && !op.has_failed()
            && op.called.order <= grant.acknowledged()
            && op.acknowledged() >= grant.called.order
    };
    report.doubt.is_some()
        || ops.iter().any(|grant| grant.reply().is_some() && ops.iter().any(|op| gives_up(grant, op)))
}

#[test]
fn mutual_exclusion_agrees_with_a_search_for_an_order() {
    assert_eq!(compare(rules(Kind::Lock, &[]), fill, &|ops| is_linearizable(ops, is_free), may_miss), ["two-holders"]);
}

#[test]
fn fencing_agrees_with_a_search_for_an_order() {
    let is_valid = |ops: &[Op]| is_linearizable(ops, token_grows);
    assert_eq!(
        compare(rules(Kind::Lock, &[Fencing]), fill, &is_valid, |_, report| report.doubt.is_some()),
        ["stale-token"]
    );
}

#[test]
fn both_guarantees_need_the_same_order() {
    let is_valid = |ops: &[Op]| is_linearizable(ops, |order, op| is_free(order, op) && token_grows(order, op));
    let names = compare(rules(Kind::Lock, &[MutualExclusion, Fencing]), fill, &is_valid, may_miss);
    assert_eq!(names, ["stale-token", "two-holders"]);
}
