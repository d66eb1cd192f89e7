//! Compares each checker with a brute-force one, on small random histories.

mod cuts;
mod lists;
mod locks;
mod logs;
mod queues;
mod registers;
mod sets;

use crate::workload::{History, Moment, Op, Report};
use sim_engine::base::{Choice, Choices};
use sim_engine::histories::workload::{Action, Guarantee, Kind, Reply, Rules};

const HISTORIES: u64 = 3_000;

/// Builds a history of three clients, whose operations take effect in about the order in which they are added.
struct Random {
    choice: Choice,
    ops: Vec<Op>,
    /// For each client: its session, and when its last operation has ended.
    clients: [(u32, u64); 3],
    is_file: bool,
    initial: Option<u64>,
}

impl Random {
    fn one_in(&mut self, count: u64) -> bool {
        self.choice.below(count) == 0
    }

    /// Some outcomes are unknown, and a few operations fail although they have had an effect.
    fn add(&mut self, action: Action, reply: Reply) {
        let client = self.choice.below(3) as usize;
        self.add_by(client, action, reply);
    }

    fn add_by(&mut self, client: usize, action: Action, reply: Reply) {
        let middle = 10 + 2 * self.ops.len() as u64;
        let called = (middle - self.choice.below(7)).max(self.clients[client].1 + 1);
        let ended = middle.max(called) + self.choice.below(7);
        let reply = match self.choice.below(24) {
            0..3 => None,
            3 => Some(Reply::Failed),
            _ => Some(reply),
        };
        let session = self.clients[client].0;
        self.clients[client] = (if reply.is_none() { session + 3 } else { session }, ended);
        self.push(session, action, (called, ended), reply);
    }

    /// Adds a read after all other operations.
    fn add_last(&mut self, action: Action, reply: Reply, is_final: bool) {
        self.add_last_in(100 + self.ops.len() as u32, action, Some(reply), is_final);
    }

    fn add_last_in(&mut self, session: u32, action: Action, reply: Option<Reply>, is_final: bool) {
        let at = 100 + 2 * self.ops.len() as u64;
        self.push(session, action, (at, at + 1), reply);
        self.ops.last_mut().expect("it was added").is_final = is_final;
    }

    fn push(&mut self, session: u32, action: Action, (called, ended): (u64, u64), reply: Option<Reply>) {
        let at = |order| Moment { order, ns: None };
        let (origin, end) = ((session.into(), self.ops.len() as u32), reply.map(|reply| (at(ended), reply)));
        self.ops.push(Op { session, origin, action, is_final: false, called: at(called), end });
    }
}

fn rules(kind: Kind, guarantees: &[Guarantee]) -> Rules {
    guarantees.iter().fold(Rules::new(kind), |rules, guarantee| rules.with(*guarantee))
}

fn draw(seed: u64, fill: fn(&mut Random)) -> History {
    let (choice, clients) = (Choices::new(seed).plan(), [(0, 0), (1, 0), (2, 0)]);
    let mut random = Random { choice, ops: Vec::new(), clients, is_file: false, initial: None };
    fill(&mut random);
    random.ops.sort_by_key(|op| op.called.order);
    History { ops: random.ops, is_file: random.is_file, initial: random.initial, ..History::default() }
}

/// A history has a finding only if it is not valid. One that is not valid has a finding, unless `may_miss` says so. Both verdicts must
/// be frequent. Returns the names of the anomalies.
fn compare(
    rules: Rules,
    fill: fn(&mut Random),
    is_valid: &dyn Fn(&[Op]) -> bool,
    may_miss: fn(&[Op], &Report) -> bool,
) -> Vec<&'static str> {
    let (mut counts, mut names) = ([0; 2], Vec::new());
    for seed in 0..HISTORIES {
        let history = draw(seed, fill);
        let (report, is_valid) = (history.check(rules), is_valid(&history.ops));
        let agrees = is_valid == report.findings.is_empty() || !is_valid && may_miss(&history.ops, &report);
        assert!(agrees, "{rules}, seed {seed}, valid: {is_valid}\n{}{}", report.text(9), lines(&history));
        counts[0] += u64::from(!report.findings.is_empty());
        counts[1] += u64::from(report.findings.is_empty() && report.doubt.is_none());
        names.extend(report.anomalies().map(|(name, _)| name));
    }
    assert!(counts.iter().all(|count| *count > HISTORIES / 50), "{rules}: {counts:?}");
    names.sort_unstable();
    names.dedup();
    names
}

/// A history without findings is valid if `has_evidence`, and otherwise unknown. Both must be frequent.
fn compare_doubts(rules: Rules, fill: fn(&mut Random), has_evidence: &dyn Fn(&[Op]) -> bool) {
    let mut counts = [0; 2];
    for seed in 0..HISTORIES {
        let history = draw(seed, fill);
        let report = history.check(rules);
        if report.findings.is_empty() {
            let is_valid = report.doubt.is_none();
            assert_eq!(
                is_valid,
                has_evidence(&history.ops),
                "{rules}, seed {seed}\n{}{}",
                report.text(9),
                lines(&history)
            );
            counts[usize::from(is_valid)] += 1;
        }
    }
    assert!(counts.iter().all(|count| *count > HISTORIES / 50), "{rules}: {counts:?}");
}

fn lines(history: &History) -> String {
    history.ops.iter().map(|op| format!("\n{op:?}")).collect()
}

/// True if `reader` can have got the value of a write with this action.
fn is_written(ops: &[Op], action: &Action, reader: &Op) -> bool {
    ops.iter().any(|op| op.action == *action && !op.has_failed() && !precedes(reader, op))
}

fn precedes(one: &Op, other: &Op) -> bool {
    one.acknowledged() < other.called.order
}

/// Tries each order of the acknowledged operations and any of those with an unknown outcome. `may_follow` says whether an operation can
/// come after the given ones, and `is_good` checks a whole order.
fn has_order<'a>(
    ops: &[&'a Op],
    may_follow: &dyn Fn(&[&'a Op], &'a Op) -> bool,
    is_good: &dyn Fn(&[&'a Op]) -> bool,
) -> bool {
    let mut open = vec![Vec::<&Op>::new()];
    while let Some(order) = open.pop() {
        let rest = || ops.iter().filter(|op| !op.has_failed() && order.iter().all(|placed| placed.origin != op.origin));
        if rest().all(|op| op.end.is_none()) && is_good(&order) {
            return true;
        }
        open.extend(rest().filter(|op| may_follow(&order, op)).map(|op| [&order[..], &[op]].concat()));
    }
    false
}

/// `fits` says whether the reply of an operation is right after the given ones.
fn is_linearizable(ops: &[Op], fits: fn(&[&Op], &Op) -> bool) -> bool {
    let may_follow = |order: &[&Op], op: &Op| order.iter().all(|earlier| !precedes(op, earlier)) && fits(order, op);
    has_order(&ops.iter().collect::<Vec<_>>(), &may_follow, &|_| true)
}
