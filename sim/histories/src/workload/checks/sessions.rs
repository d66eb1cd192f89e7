//! Registers whose reads may be stale.
//!
//! The writes to a key take effect in some order that respects real time. Each session guarantee says that the value of
//! a read is no older than certain writes. The history is valid if all these ordering constraints together have no
//! cycle.

use std::ops::Range;

use super::graph::{Builder, Hop, Limit, Shape};
use super::index::{self, Row};
use super::seen_writes::Seen;
use super::stale_replicas::StaleReplicas;
use super::writes::Writes;
use crate::workload::report::{Anomaly, LOST, picture};
use crate::workload::{History, Report};
use sim_engine::histories::workload::{Action, Guarantee, NIL, Reply, Rules};

// The kinds of edges.
const TIME: u8 = 1;
const OWN_WRITE: u8 = 2;
const OWN_READ: u8 = 4;
const WRITE_OF_WRITER: u8 = 8;
const READ_OF_WRITER: u8 = 16;
const FINAL: u8 = 32;

/// For each kind of edge that a read adds: its anomaly, and why the read must not return an older value.
const DEMANDS: [(u8, Anomaly, &str); 5] = [
    (
        OWN_WRITE,
        Anomaly { rank: 3, name: "read-your-writes", meaning: "a session does not see its own write" },
        "its session has written the value above",
    ),
    (
        OWN_READ,
        Anomaly { rank: 3, name: "monotonic-reads", meaning: "a session reads an older value than before" },
        "its session has read the value above",
    ),
    (
        WRITE_OF_WRITER,
        Anomaly {
            rank: 3,
            name: "monotonic-writes",
            meaning: "a session sees a write, but not an earlier one of the same writer",
        },
        "its session has seen a later write of the session above",
    ),
    (
        READ_OF_WRITER,
        Anomaly {
            rank: 3,
            name: "writes-follow-reads",
            meaning: "a session sees a write, but not what its writer had read",
        },
        "its session has seen a write whose writer had read the value above",
    ),
    (FINAL, LOST, "it is a final read"),
];

/// Each read is compared with the sessions whose writes it has seen, up to this many times in all.
const MAX_COMPARISONS: usize = 20_000_000;
/// The operation of the node that stands for a key without a value.
const INITIAL: u32 = u32::MAX;

struct Register {
    key: u64,
    /// The initial state, and then the writes in the order of their calls.
    nodes: Range<u32>,
}

struct Checker<'a> {
    history: &'a History,
    rules: Rules,
    registers: Vec<Register>,
    /// For each node, its write, and by when that has taken effect.
    writes: Vec<(u32, u64)>,
    /// For each operation that has succeeded: its register, and the node that it writes or reads.
    targets: Vec<Option<(u32, u32)>>,
    report: Report,
}

pub(super) fn check(history: &History, rules: Rules) -> Result<Report, String> {
    let mut ops: Vec<Row> = Vec::new();
    for (index, op) in history.iter() {
        match op.action {
            Action::Put { value: NIL, .. } | Action::CompareAndSet { .. } => {
                return Err(format!(
                    "this check knows only reads and writes of unique values, but there is {}",
                    history.describe(index)
                ));
            }
            Action::Put { value, .. } if history.initial == Some(value) && !op.has_failed() => {
                let write = history.describe(index);
                return Err(format!("this check needs unique values, but the initial one is written by {write}"));
            }
            Action::Get { key } | Action::Put { key, .. } => ops.push((key, 0, index)),
            _ => {}
        }
    }
    index::sort(&mut ops);
    let (registers, writes, report) = Default::default();
    let mut checker = Checker { history, rules, registers, writes, targets: vec![None; history.ops.len()], report };
    index::groups(&ops).try_for_each(|ops| checker.add_register(ops))?;

    let mut graph = Builder::new(checker.writes.len());
    checker.link_by_time(&mut graph);
    let known = checker.known_writes();
    checker.link_sessions(&mut graph, &known);
    checker.link_final_reads(&mut graph, known);
    let graph = graph.build();
    let cycle = [!FINAL, FINAL | TIME, u8::MAX]
        .iter()
        .find_map(|&kinds| graph.shortest_cycle(Shape { kinds, limit: Limit::None }));
    cycle.inspect(|cycle| checker.note_cycle(cycle));

    let unread = checker.key_without_final_read();
    let Checker { mut report, targets, writes, .. } = checker;
    let reads =
        history.ops.iter().zip(&targets).filter(|(op, _)| op.action.is_read()).filter_map(|(_, target)| *target);
    let with_values = reads.clone().filter(|(_, node)| writes[*node as usize].0 != INITIAL).count();
    report.summary = format!("reads: {}, {with_values} of them with a value", reads.count());
    report.doubt_if(with_values == 0, "no read has returned a value, so nothing was checked");
    // A run has final reads of its own, unless it has no recovery phase.
    if let Some(key) = unread.filter(|_| history.is_file) {
        let lack = format!("no read of {} is marked as final, so its losses were not checked", history.key(key));
        report.doubt_if(rules.has(Guarantee::Eventual), &lack);
        if !rules.has(Guarantee::Eventual) {
            report.summary += &format!("\n{lack}");
        }
    }
    Ok(report)
}

impl Checker<'_> {
    /// `ops` are all operations on one key.
    fn add_register(&mut self, ops: &[Row]) -> Result<(), String> {
        let (history, register, initial) = (self.history, self.registers.len() as u32, self.writes.len() as u32);
        let put = |&(_, _, index): &Row| {
            if let Action::Put { value, .. } = history.op(index).action { Some((value, 0, index)) } else { None }
        };
        let mut writes = Writes::new(history, ops.iter().filter_map(put).collect())?;
        self.writes.push((INITIAL, 0));
        for (_, _, index) in ops.iter().filter_map(put).filter(|row| !history.op(row.2).has_failed()) {
            self.targets[index as usize] = Some((register, self.writes.len() as u32));
            self.writes.push((index, history.op(index).acknowledged()));
        }
        for &(_, _, index) in ops {
            self.targets[index as usize] = match history.op(index).reply() {
                Some(Reply::Value(value)) if *value == history.initial => Some((register, initial)),
                Some(Reply::Value(value)) => {
                    let place = writes.read(history, value.unwrap_or(NIL), index, &mut self.report);
                    let target = place.and_then(|place| self.targets[writes.op(place) as usize]);
                    if let Some((place, (_, node))) = place.zip(target) {
                        self.writes[node as usize].1 = writes.known_since(history, place);
                    }
                    target
                }
                _ => continue,
            };
        }
        self.registers.push(Register { key: ops[0].0, nodes: initial..self.writes.len() as u32 });
        Ok(())
    }

    fn link_by_time(&self, graph: &mut Builder) {
        let span =
            |node: u32| (self.history.op(self.writes[node as usize].0).called.order, self.writes[node as usize].1);
        for Register { nodes, .. } in &self.registers {
            (nodes.start + 1..nodes.end).for_each(|node| graph.link(nodes.start, node, TIME, 0));
            graph.link_by_time(nodes.start + 1..nodes.end, &span, TIME);
        }
    }

    /// Each register with its nodes, in the order in which they were first acknowledged or read.
    fn known_writes(&self) -> Vec<Row> {
        let mut known: Vec<Row> = Vec::new();
        for (register, Register { nodes, .. }) in (0..).zip(&self.registers) {
            known.extend(nodes.clone().map(|node| (register, self.writes[node as usize].1, node)));
        }
        index::sort(&mut known);
        known
    }

    /// True if `node` is newer, by the times alone, than all others that were `known` when the operation `op` began.
    fn is_newest(&self, known: &[Row], (register, node): (u32, u32), op: u32) -> bool {
        let called = |op: u32| if op == INITIAL { 0 } else { self.history.op(op).called.order };
        let from = (register.into(), called(self.writes[node as usize].0));
        let rival = known[known.partition_point(|row| (row.0, row.1) < from)..].iter().find(|row| row.2 != node);
        rival.is_none_or(|row| (row.0, row.1) >= (from.0, called(op)))
    }

    fn link_sessions(&mut self, graph: &mut Builder, known: &[Row]) {
        let (history, rules) = (self.history, self.rules);
        let place_of = |session: u32, register: u32| u64::from(session) << 32 | u64::from(register);
        // The acknowledged writes and the reads of each session on each register: that place, the operation, and its node.
        let (mut written, mut read, mut by_session): (Vec<Row>, Vec<Row>, Vec<Row>) = Default::default();
        for (index, op) in history.iter().filter(|(_, op)| op.reply().is_some()) {
            let Some((register, node)) = self.targets[index as usize] else { continue };
            let rows = if op.action.is_read() { &mut read } else { &mut written };
            rows.push((place_of(op.session, register), index.into(), node));
            by_session.extend(op.action.is_read().then_some((op.session.into(), 0, index)));
        }
        [&mut written, &mut read, &mut by_session].into_iter().for_each(|rows| index::sort(rows));
        // The same reads, each with a hub that stands for the newest value up to it.
        let mut newest = if rules.has(Guarantee::WritesFollowReads) { read.clone() } else { Vec::new() };
        graph.replace_by_hubs(&mut newest, READ_OF_WRITER);
        let last_before = |rows: &[Row], place: u64, op: u32| {
            rows[..rows.partition_point(|row| (row.0, row.1) < (place, op.into()))]
                .last()
                .filter(|row| row.0 == place)
                .map(|row| row.2)
        };
        let own = [(Guarantee::ReadYourWrites, &written, OWN_WRITE), (Guarantee::MonotonicReads, &read, OWN_READ)];
        let of_writers = [
            (Guarantee::MonotonicWrites, &written, WRITE_OF_WRITER),
            (Guarantee::WritesFollowReads, &newest, READ_OF_WRITER),
        ];
        let [own, of_writers] = [own, of_writers]
            .map(|all| all.into_iter().filter(|(guarantee, ..)| rules.has(*guarantee)).collect::<Vec<_>>());
        // The sessions that can demand something of the reads of each register.
        let demanding = of_writers.iter().flat_map(|(_, rows, _)| rows.iter());
        let mut seen =
            Seen::new(history, self.registers.len(), demanding.map(|row| (row.0 as u32, (row.0 >> 32) as u32)));
        // For each register and each of `of_writers`: the session of its last read, and a hub for what that must see.
        let mut hubs: Vec<[Option<(u64, u32)>; 2]> = vec![[None; 2]; self.registers.len()];
        for reads in index::groups(&by_session) {
            seen.begin_session();
            for &(session, _, index) in reads {
                let Some((register, node)) = self.targets[index as usize] else { continue };
                for (_, rows, kind) in &own {
                    last_before(rows, place_of(session as u32, register), index)
                        .inspect(|older| graph.link(*older, node, *kind, index));
                }
                // What a writer had done was known when its write began, so most reads need no comparison.
                let is_safe = seen.last_write.is_none_or(|write| self.is_newest(known, (register, node), write));
                let news = if is_safe { Vec::new() } else { seen.news_for(register) };
                for ((_, rows, kind), hub) in of_writers.iter().zip(&mut hubs[register as usize]) {
                    let earlier = hub.filter(|hub| hub.0 == session).map(|hub| hub.1);
                    let demands = news
                        .iter()
                        .filter_map(|(writer, write)| last_before(rows, place_of(*writer, register), *write));
                    let mut new = None;
                    demands.for_each(|older| {
                        let to = *new.get_or_insert_with(|| graph.hub());
                        graph.link(older, to, *kind, 0);
                    });
                    earlier.zip(new).inspect(|(earlier, new)| graph.link(*earlier, *new, *kind, 0));
                    *hub = new.or(earlier).map(|hub| (session, hub));
                    hub.inspect(|hub| graph.link(hub.1, node, *kind, index));
                }
                if seen.comparisons > MAX_COMPARISONS {
                    return self
                        .report
                        .doubt_if(true, "there are too many sessions to compare each read with all that it has seen");
                }
                let write = self.writes[node as usize].0;
                if write != INITIAL && !of_writers.is_empty() {
                    seen.add(history.op(write).session, write);
                }
            }
        }
    }

    /// The final reads that have succeeded, each with its register and its node.
    fn final_reads(&self) -> impl Iterator<Item = (u32, (u32, u32))> {
        let finals = self.history.iter().filter(|(_, op)| op.is_final && op.action.is_read());
        finals.filter_map(|(index, _)| Some((index, self.targets[index as usize]?)))
    }

    /// A final read is no older than any write that was known before it.
    fn link_final_reads(&self, graph: &mut Builder, mut known: Vec<Row>) {
        if self.final_reads().next().is_none() {
            return;
        }
        graph.replace_by_hubs(&mut known, FINAL);
        for (index, (register, node)) in self.final_reads() {
            let before = (register.into(), self.history.op(index).called.order);
            let last = known[..known.partition_point(|row| (row.0, row.1) < before)].last();
            last.filter(|row| row.0 == before.0).inspect(|row| graph.link(row.2, node, FINAL, index));
        }
    }

    /// A key that no final read asks for, although it has a value when the last one begins.
    fn key_without_final_read(&self) -> Option<u64> {
        let history = self.history;
        let began = history.last_final_read().map_or(u64::MAX, |last| history.op(last).called.order);
        let mut is_asked = vec![false; self.registers.len()];
        for op in history.ops.iter().filter(|op| op.is_final) {
            if let Action::Get { key } = op.action {
                is_asked[self.registers.partition_point(|register| register.key < key)] = true;
            }
        }
        let has_value = |nodes: &Range<u32>| nodes.clone().skip(1).any(|node| self.writes[node as usize].1 < began);
        let unasked = self.registers.iter().zip(is_asked).filter(|(_, is_asked)| !is_asked);
        unasked.map(|(register, _)| register).find(|register| has_value(&register.nodes)).map(|register| register.key)
    }

    fn note_cycle(&mut self, cycle: &[Hop]) {
        let history = self.history;
        let demand_of = |hop: &Hop| DEMANDS.iter().find(|(kind, ..)| *kind == hop.kind);
        let demands = cycle.iter().filter_map(|hop| Some((demand_of(hop)?.1, hop.reason)));
        let Some((anomaly, reader)) = demands.min_by_key(|(anomaly, _)| anomaly.rank) else { return };
        let row = |hop: &Hop| {
            let write = self.writes[hop.from as usize].0;
            let node = match write {
                INITIAL => {
                    let register = self.registers.partition_point(|register| register.nodes.end <= hop.from);
                    let value = if history.initial.is_some() { "its initial value" } else { "no value" };
                    format!("{} has {value}", history.key(self.registers[register].key))
                }
                _ => history.describe(write),
            };
            let reason = match demand_of(hop) {
                Some((_, _, why)) => format!("{}, and {why}", history.describe(hop.reason)),
                None if write == INITIAL => "each write comes after that".to_owned(),
                None => "the next write begins after this one was acknowledged or read".to_owned(),
            };
            (node, reason)
        };
        let mut text = picture(&cycle.iter().map(row).collect::<Vec<_>>())
            + "\nEach value must be older than the next, which is impossible.";
        // If two final reads differ, each lacks the value of the other. The one with the newer value is not stale.
        let may_be_stale = |hop: &&Hop| {
            hop.kind == FINAL
                && self.targets[hop.reason as usize].is_some_and(|(_, read)| !self.is_newer(read, hop.from))
        };
        if cycle.iter().any(|hop| hop.kind == FINAL && hop.reason == reader)
            && let Some(hop) = cycle.iter().filter(may_be_stale).min_by_key(|hop| hop.reason != reader)
        {
            text += &StaleReplicas::of(history).remark(hop.reason, self.last_read_since(hop.from, hop.reason));
        }
        self.report.note(anomaly, reader, &|| text.clone());
    }

    /// True if the write `node` begins after the write `other` was known.
    fn is_newer(&self, node: u32, other: u32) -> bool {
        let write = self.writes[node as usize].0;
        write != INITIAL && self.history.op(write).called.order > self.writes[other as usize].1
    }

    /// The last read that returns the write `node`, which `reader` lacks, or a write that begins after that was known.
    fn last_read_since(&self, node: u32, reader: u32) -> Option<u32> {
        let (history, (register, stale)) = (self.history, self.targets[reader as usize]?);
        let has_it =
            |(own, read): (u32, u32)| own == register && read != stale && (read == node || self.is_newer(read, node));
        let mut reads = history.iter().filter(|(_, op)| op.action.is_read()).map(|(index, _)| index);
        reads.rfind(|index| self.targets[*index as usize].is_some_and(has_it))
    }
}
