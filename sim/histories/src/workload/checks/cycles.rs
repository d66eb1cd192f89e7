//! Cycles of dependencies between transactions, with the names of Adya's thesis and of Elle.

use super::graph::{Graph, Hop, Limit, Shape, has_adjacent};
use crate::workload::report::{Anomaly, picture};
use crate::workload::{History, Report};
use sim_engine::histories::workload::{Guarantee, Rules};

/// The later transaction appends after the earlier one.
pub(super) const WRITE_WRITE: u8 = 1;
/// The later transaction reads an append of the earlier one.
pub(super) const WRITE_READ: u8 = 2;
/// The earlier transaction does not see an append of the later one.
pub(super) const READ_WRITE: u8 = 4;
pub(super) const SESSION: u8 = 8;
pub(super) const REAL_TIME: u8 = 16;

/// A report shows at most this many hops of a cycle.
const SHOWN_HOPS: usize = 20;

/// The classes of cycles. Each has three names (plain, with a session edge, with a real-time edge) and a description.
const CLASSES: [([&str; 3], &str); 5] = [
    (["G0", "G0-process", "G0-realtime"], "the appends of transactions are in contradicting orders"),
    (["G1c", "G1c-process", "G1c-realtime"], "transactions depend on each other's appends in a cycle"),
    (
        ["G-single", "G-single-process", "G-single-realtime"],
        "a transaction does not see an append of one that comes before it",
    ),
    (
        ["G-nonadjacent", "G-nonadjacent-process", "G-nonadjacent-realtime"],
        "transactions see the appends of others in contradicting orders",
    ),
    (["G2", "G2-process", "G2-realtime"], "transactions do not see each other's appends, as in write skew"),
];

/// The kind of edge that the isolation level adds to the dependencies: `REAL_TIME`, `SESSION`, or 0 for none.
pub(super) fn order_of(rules: Rules) -> u8 {
    match rules.has(Guarantee::StrictSerializable) || rules.has(Guarantee::StrongSnapshotIsolation) {
        true => REAL_TIME,
        false if rules.checks_sessions() => SESSION,
        false => 0,
    }
}

/// The shapes of cycles that the isolation level forbids, the most severe first. The last one includes all others.
fn forbidden(rules: Rules, order: u8) -> Vec<Shape> {
    use sim_engine::histories::workload::Guarantee::{
        ReadCommitted, SnapshotIsolation, StrongSessionSnapshotIsolation, StrongSnapshotIsolation,
    };
    let all = WRITE_WRITE | WRITE_READ | READ_WRITE;
    let shapes = [
        (WRITE_WRITE, Limit::None),
        (WRITE_WRITE | WRITE_READ, Limit::None),
        (all, Limit::One(READ_WRITE)),
        // Cerone and Gotsman, "Analysing Snapshot Isolation", 2016.
        (all, Limit::Apart(READ_WRITE)),
        (all, Limit::None),
    ];
    let has_snapshots = [SnapshotIsolation, StrongSessionSnapshotIsolation, StrongSnapshotIsolation]
        .iter()
        .any(|level| rules.has(*level));
    let count = if rules.has(ReadCommitted) { 2 } else { shapes.len() - usize::from(has_snapshots) };
    shapes[..count].iter().map(|&(kinds, limit)| Shape { kinds: kinds | order, limit }).collect()
}

/// Reports the shortest cycle of each forbidden shape. The `reason` of a hop is an index into `appends`, which has the
/// key and the value of each append.
pub(super) fn check(history: &History, rules: Rules, graph: &Graph, appends: &[(u64, u64)], report: &mut Report) {
    let is_broken = |shapes: &Vec<Shape>| shapes.last().is_some_and(|widest| graph.has_cycle(*widest));
    let Some(with_order) = Some(forbidden(rules, order_of(rules))).filter(is_broken) else { return };
    // A cycle without session or real-time edges is more severe, so it is reported if there is one.
    let shapes = Some(forbidden(rules, 0)).filter(is_broken).unwrap_or(with_order);
    let mut shown: Vec<Vec<Hop>> = Vec::new();
    for cycle in shapes.into_iter().filter_map(|shape| graph.shortest_cycle(shape)) {
        let anomaly = classify(&cycle);
        // Two transactions may depend on each other in several ways.
        let is_same = |other: &Vec<Hop>| {
            other.len() == cycle.len()
                && cycle.iter().take(SHOWN_HOPS).all(|hop| other.iter().any(|known| known.from == hop.from))
        };
        if report.count(anomaly) == 0 && !shown.iter().any(is_same) {
            let ended = |op: &u32| history.op(*op).end.as_ref().map(|(at, _)| at.order);
            let last = cycle.iter().map(|hop| hop.from).max_by_key(ended).unwrap_or(0);
            report.note(anomaly, last, &|| describe(history, &cycle, appends));
            shown.push(cycle);
        }
    }
}

/// Names a cycle by the kinds of its hops. `class` is an index into [`CLASSES`].
fn classify(cycle: &[Hop]) -> Anomaly {
    let count = |kind| cycle.iter().filter(|hop| hop.kind == kind).count();
    let class = match count(READ_WRITE) {
        0 => usize::from(count(WRITE_READ) > 0),
        1 => 2,
        _ => 3 + usize::from(has_adjacent(cycle, READ_WRITE)),
    };
    let order = if count(REAL_TIME) > 0 { 2 } else { usize::from(count(SESSION) > 0) };
    let (names, meaning) = CLASSES[class];
    Anomaly { rank: 10 + class as u8, name: names[order], meaning }
}

fn describe(history: &History, cycle: &[Hop], appends: &[(u64, u64)]) -> String {
    let mut rows = Vec::new();
    for (place, hop) in cycle.iter().enumerate().take(SHOWN_HOPS) {
        let (this, next) = (place + 1, (place + 1) % cycle.len() + 1);
        let append = || (history.key(appends[hop.reason as usize].0), history.value(appends[hop.reason as usize].1));
        let reason = match hop.kind {
            SESSION => format!("session: T{next} follows T{this} in its session"),
            REAL_TIME => format!("real time: T{next} begins after T{this} has ended"),
            kind => match (kind, append()) {
                (WRITE_WRITE, (key, value)) => {
                    format!("write-write: T{next} appends {value} to {key} after T{this}'s append")
                }
                (WRITE_READ, (key, value)) => {
                    format!("write-read: T{next} sees the {value} that T{this} appends to {key}")
                }
                (_, (key, value)) => {
                    format!("read-write: T{this} does not see the {value} that T{next} appends to {key}")
                }
            },
        };
        rows.push((format!("T{this} {}", history.describe(hop.from)), reason));
    }
    if let more @ 1.. = cycle.len() - rows.len() {
        rows.push((format!("{more} more transactions"), String::new()));
    }
    picture(&rows) + "\nEach transaction must come before the next, which is impossible."
}
