//! Transactions on lists, by the method of Elle (Kingsbury and Alvaro, 2020).
//!
//! No value is appended to a key twice, so the longest read of a list gives the order of its appends. That shows how transactions
//! depend on each other. This file looks at one list at a time, and `cycles.rs` at the dependencies.

use super::cycles::{self, READ_WRITE, REAL_TIME, SESSION, WRITE_READ, WRITE_WRITE};
use super::graph::Builder;
use super::index::{self, Row};
use super::stale_replicas::StaleReplicas;
use crate::workload::report::{Anomaly, DUPLICATED, LOST, UNEXPECTED};
use crate::workload::{History, Op, Report};
use sim_engine::histories::workload::{Action, Guarantee, Reply, Rules, Step};

const ABORTED_READ: Anomaly =
    Anomaly { rank: 3, name: "G1a", meaning: "a transaction sees an append of one that has failed" };
const INTERMEDIATE_READ: Anomaly =
    Anomaly { rank: 4, name: "G1b", meaning: "a transaction sees only some of the appends of another to a list" };
const INTERNAL: Anomaly =
    Anomaly { rank: 5, name: "internal", meaning: "a transaction contradicts its own reads or appends" };
const INCOMPATIBLE_ORDER: Anomaly =
    Anomaly { rank: 6, name: "incompatible-order", meaning: "two reads of a list do not agree on its beginning" };
const LOST_UPDATE: Anomaly =
    Anomaly { rank: 7, name: "lost-update", meaning: "two transactions read the same list, and both append to it" };

struct Append {
    value: u64,
    op: u32,
    /// Its place in the longest read.
    position: Option<usize>,
}

struct Read<'a> {
    op: u32,
    list: &'a [u64],
    /// The appends of its transaction to this list, as places in [`List::appends`]: the first, the first after the read, and the end.
    own: [usize; 3],
}

impl Read<'_> {
    /// The number of elements that other transactions have appended.
    fn foreign(&self) -> usize {
        self.list.len().saturating_sub(self.own[1] - self.own[0])
    }
}

/// All that was done with one key, in the order of the transactions and their steps.
#[derive(Default)]
struct List<'a> {
    key: u64,
    appends: Vec<Append>,
    reads: Vec<Read<'a>>,
    /// Each value, 1 if its transaction has failed, and its place in `appends`.
    by_value: Vec<Row>,
}

struct Checker<'a> {
    history: &'a History,
    rules: Rules,
    graph: Builder,
    /// The key and the value of each append. The reason of an edge is a place in this.
    reasons: Vec<(u64, u64)>,
    /// The number of appends that a read has seen.
    seen: usize,
    /// The first read that has an append which begins after its end: the key, the value, and both transactions.
    early_read: Option<(u64, u64, [u32; 2])>,
    replicas: StaleReplicas<'a>,
    report: Report,
}

pub(super) fn check(history: &History, rules: Rules) -> Result<Report, String> {
    // The key, the operation with the place of the step, and the place among the reads of the operation.
    let mut steps: Vec<Row> = Vec::new();
    for (index, op) in history.iter() {
        let Action::Transaction(own) = &op.action else { continue };
        let mut reads = 0;
        for (place, step) in (0..).zip(own) {
            steps.push((step.key(), u64::from(index) << 32 | place, reads));
            reads += u32::from(step.is_read());
        }
    }
    index::sort(&mut steps);
    let graph = Builder::new(history.ops.len());
    let (reasons, seen, early_read, report) = Default::default();
    let replicas = StaleReplicas::of(history);
    let mut checker = Checker { history, rules, graph, reasons, seen, early_read, replicas, report };
    for steps in index::groups(&steps) {
        checker.check_list(List::of(history, steps)?);
    }
    link_in_order(history, rules, &mut checker.graph);
    cycles::check(history, rules, &checker.graph.build(), &checker.reasons, &mut checker.report);
    // No level allows it, but a cycle says more.
    if let Some((key, value, ops)) = checker.early_read.filter(|_| checker.report.findings.is_empty()) {
        checker
            .note(UNEXPECTED, key, &ops, &|| format!("a read has {}, whose append begins later", history.value(value)));
    }
    let Checker { seen, mut report, .. } = checker;
    let count = |is_meant: fn(&Op) -> bool| history.ops.iter().filter(|op| is_meant(op)).count();
    report.summary = format!(
        "transactions: {} committed, {} failed, {} with an unknown outcome; appends that were read: {seen}",
        count(|op| op.reply().is_some()),
        count(Op::has_failed),
        count(|op| op.end.is_none()),
    );
    report.doubt_if(seen == 0, "no read has seen an append, so nothing was checked");
    Ok(report)
}

/// Adds the order of time or of sessions, if the level has one. Only a transaction that was acknowledged comes before others.
fn link_in_order(history: &History, rules: Rules, graph: &mut Builder) {
    match cycles::order_of(rules) {
        REAL_TIME => {
            let span = |index| (history.op(index).called.order, history.op(index).acknowledged());
            graph.link_by_time(0..history.ops.len() as u32, &span, REAL_TIME);
        }
        SESSION => {
            let mut by_session: Vec<Row> = history.iter().map(|(index, op)| (op.session.into(), 0, index)).collect();
            index::sort(&mut by_session);
            for ops in index::groups(&by_session) {
                let mut last: Option<u32> = None;
                for &(.., index) in ops {
                    last.inspect(|last| graph.link(*last, index, SESSION, 0));
                    last = history.op(index).reply().map(|_| index).or(last);
                }
            }
        }
        _ => {}
    }
}

impl<'a> List<'a> {
    /// An error says that a value is appended twice.
    fn of(history: &'a History, steps: &[Row]) -> Result<Self, String> {
        let mut list = Self { key: steps[0].0, ..Self::default() };
        for rows in steps.chunk_by(|one, other| one.1 >> 32 == other.1 >> 32) {
            let (op, first, first_read) = ((rows[0].1 >> 32) as u32, list.appends.len(), list.reads.len());
            let Action::Transaction(steps) = &history.op(op).action else { continue };
            for &(_, place, read) in rows {
                match (steps[place as u32 as usize], history.op(op).reply()) {
                    (Step::Append { value, .. }, _) => {
                        list.by_value.push((value, history.op(op).has_failed().into(), list.appends.len() as u32));
                        list.appends.push(Append { value, op, position: None });
                    }
                    (Step::Read { .. }, Some(Reply::Lists(lists))) => {
                        list.reads.push(Read { op, list: &lists[read as usize], own: [first, list.appends.len(), 0] });
                    }
                    _ => {}
                }
            }
            list.reads[first_read..].iter_mut().for_each(|read| read.own[2] = list.appends.len());
        }
        index::sort(&mut list.by_value);
        if let Some([one, other]) = list.by_value.array_windows().find(|[one, other]| one.0 == other.0 && other.1 == 0)
        {
            let [first, second] = [one, other].map(|row| history.name(list.appends[row.2 as usize].op));
            let (value, key) = (history.value(one.0), history.key(list.key));
            return Err(format!(
                "this check needs unique values, but {first} and {second} both append {value} to {key}"
            ));
        }
        Ok(list)
    }

    fn find(&self, value: u64) -> Option<usize> {
        index::find(&self.by_value, value).map(|row| self.by_value[row].2 as usize)
    }

    /// True if the transaction of the append at `place` appends to this list again.
    fn is_intermediate(&self, place: usize) -> bool {
        self.appends.get(place + 1).is_some_and(|next| next.op == self.appends[place].op)
    }

    /// See [`Checker::early_read`]. `order` has the appends of the longest read.
    fn early_read(&self, history: &History, order: &[usize]) -> Option<(u64, u64, [u32; 2])> {
        // For each length of the list, the append that begins last. Appends are in the order of their calls.
        let mut latest = order.to_vec();
        (1..latest.len()).for_each(|length| latest[length] = latest[length].max(latest[length - 1]));
        self.reads.iter().find_map(|read| {
            let Append { value, op, .. } = self.appends[*latest[..read.list.len()].last()?];
            let is_early = history.op(read.op).acknowledged() < history.op(op).called.order;
            is_early.then_some((self.key, value, [read.op, op]))
        })
    }

    fn ends_with(&self, list: &[u64], own: std::ops::Range<usize>) -> bool {
        own.len() <= list.len()
            && self.appends[own].iter().rev().zip(list.iter().rev()).all(|(append, value)| append.value == *value)
    }
}

impl Checker<'_> {
    /// Reports an anomaly on `key` that these operations show.
    fn note(&mut self, anomaly: Anomaly, key: u64, ops: &[u32], what: &dyn Fn() -> String) {
        let history = self.history;
        self.report.note(anomaly, ops[0], &|| {
            let lines: String = ops.iter().map(|op| format!("\n  {}", history.describe(*op))).collect();
            format!("on {}, {}:{lines}", history.key(key), what())
        });
    }

    fn check_list(&mut self, mut list: List<'_>) {
        let first_reason = self.reasons.len() as u32;
        self.reasons.extend(list.appends.iter().map(|append| (list.key, append.value)));
        self.check_losses(&list);
        self.drop_inconsistent_reads(&mut list);
        let Some(order) = self.find_order(&mut list) else { return };
        self.seen += order.len();
        self.check_reads(&list, &order);
        self.early_read = self.early_read.or_else(|| list.early_read(self.history, &order));
        self.link(&list, &order, first_reason);
    }

    /// Each final read of the list must have all that was acknowledged or read before it.
    fn check_losses(&mut self, list: &List<'_>) {
        let history = self.history;
        let finals: Vec<&Read<'_>> = list.reads.iter().filter(|read| history.op(read.op).is_final).collect();
        if finals.is_empty() {
            return;
        }
        // For each append, the transaction that has first acknowledged or read it.
        let mut witnesses: Vec<u32> = list.appends.iter().map(|append| append.op).collect();
        let ended = |op: u32| history.op(op).acknowledged();
        let mut last_read_by = vec![None; list.appends.len()];
        for read in &list.reads {
            for place in read.list.iter().filter_map(|value| list.find(*value)) {
                last_read_by[place] = Some(read.op);
                if ended(read.op) < ended(witnesses[place]) && !history.op(list.appends[place].op).has_failed() {
                    witnesses[place] = read.op;
                }
            }
        }
        // For each append, the first final read that begins later and lacks it.
        let first_after = |op: &u32| finals.partition_point(|read| history.op(read.op).called.order <= ended(*op));
        let mut misses: Vec<usize> = witnesses.iter().map(first_after).collect();
        for (number, read) in finals.iter().enumerate() {
            for place in read.list.iter().filter_map(|value| list.find(*value)) {
                misses[place] += usize::from(misses[place] == number);
            }
        }
        for (place, Append { value, op, .. }) in list.appends.iter().enumerate() {
            let Some(last) = finals.get(misses[place]) else { continue };
            let (witness, how) = match ended(*op) < history.op(last.op).called.order {
                true => (*op, "acknowledged"),
                false => (witnesses[place], "returned"),
            };
            self.report.note(LOST, last.op, &|| {
                let (value, key) = (history.value(*value), history.key(list.key));
                let remark = self.replicas.remark(last.op, last_read_by[place]);
                format!("{value} in {key}, {how} {}{remark}", history.when_and_who(witness))
            });
        }
    }

    /// Compares each read with the earlier steps of its transaction. One that lacks its own appends says nothing about others.
    fn drop_inconsistent_reads(&mut self, list: &mut List<'_>) {
        let mut kept: Vec<Read<'_>> = Vec::new();
        for read in std::mem::take(&mut list.reads) {
            if !list.ends_with(read.list, read.own[0]..read.own[1]) {
                self.note(INTERNAL, list.key, &[read.op], &|| {
                    "a read does not end with the transaction's own appends".to_owned()
                });
                continue;
            }
            if let Some(before) =
                kept.last().filter(|before| before.op == read.op && !self.rules.has(Guarantee::ReadCommitted))
                && before.list[..before.foreign()] != read.list[..read.foreign()]
            {
                let same = before.list.iter().zip(&read.list[..read.foreign()]).take_while(|(one, other)| one == other);
                let new = read.list[..read.foreign()].get(same.count()).and_then(|value| list.find(*value));
                let ops: Vec<u32> = [read.op].into_iter().chain(new.map(|place| list.appends[place].op)).collect();
                self.note(INTERNAL, list.key, &ops, &|| match new {
                    Some(_) => "two reads of the first transaction differ by an append of the second".to_owned(),
                    None => "two reads of the transaction differ".to_owned(),
                });
            }
            kept.push(read);
        }
        list.reads = kept;
    }

    /// The appends that the longest read has, in order. Drops the reads that contradict it. `None` if it has wrong elements.
    fn find_order(&mut self, list: &mut List<'_>) -> Option<Vec<usize>> {
        let (history, key) = (self.history, list.key);
        let (reader, longest) =
            list.reads.iter().rev().map(|read| (read.op, read.list)).max_by_key(|(_, list)| list.len())?;
        for read in list.reads.iter().filter(|read| !longest.starts_with(read.list)) {
            let at = read.list.iter().zip(longest).take_while(|(one, other)| one == other).count();
            let what =
                || format!("element {} is {} or {}", at + 1, history.value(read.list[at]), history.value(longest[at]));
            self.note(INCOMPATIBLE_ORDER, key, &[read.op, reader], &what);
            read.list[at..].iter().for_each(|value| _ = self.find_append(list, *value, read.op));
        }
        list.reads.retain(|read| longest.starts_with(read.list));
        let mut order = Vec::new();
        for (position, value) in longest.iter().enumerate() {
            let Some(place) = self.find_append(list, *value, reader) else { continue };
            let op = list.appends[place].op;
            if list.appends[place].position.replace(position).is_some() {
                self.note(DUPLICATED, key, &[reader], &|| format!("a read has {} twice", history.value(*value)));
                continue;
            }
            if let Some(before) =
                list.appends[..place].last().filter(|before| before.op == op && before.position.is_none())
            {
                let what =
                    || format!("a read does not have {} before {}", history.value(before.value), history.value(*value));
                self.note(INTERNAL, key, &[reader, op], &what);
            }
            order.push(place);
        }
        (order.len() == longest.len()).then_some(order)
    }

    /// The append of a value that `reader` has seen. `None` if that is an anomaly, which is then reported.
    fn find_append(&mut self, list: &List<'_>, value: u64, reader: u32) -> Option<usize> {
        let history = self.history;
        let what = || format!("a read has {}", history.value(value));
        match list.find(value).map(|place| (place, list.appends[place].op)) {
            None => self.note(UNEXPECTED, list.key, &[reader], &what),
            Some((_, op)) if history.op(op).has_failed() => self.note(ABORTED_READ, list.key, &[reader, op], &what),
            Some((place, _)) => return Some(place),
        }
        None
    }

    fn check_reads(&mut self, list: &List<'_>, order: &[usize]) {
        let history = self.history;
        // The length of what a transaction has read before its first append, and the transaction.
        let mut updates: Vec<Row> = Vec::new();
        for read in &list.reads {
            let [first, next, end] = read.own;
            if list.appends[next..end]
                .first()
                .is_some_and(|append| append.position.is_some_and(|at| at < read.list.len()))
            {
                self.note(INTERNAL, list.key, &[read.op], &|| {
                    "a read has a later append of its own transaction".to_owned()
                });
            } else if let Some(&last) = order[..read.foreign()].last().filter(|last| list.is_intermediate(**last)) {
                let what = || format!("a read ends with {}", history.value(list.appends[last].value));
                self.note(INTERMEDIATE_READ, list.key, &[read.op, list.appends[last].op], &what);
            }
            if first == next && next < end && !self.rules.has(Guarantee::ReadCommitted) {
                updates.push((read.list.len() as u64, 0, read.op));
            }
        }
        index::sort(&mut updates);
        for [one, other] in updates.array_windows().filter(|[one, other]| one.0 == other.0 && one.2 != other.2) {
            self.note(LOST_UPDATE, list.key, &[other.2, one.2], &|| format!("both read {} elements", one.0));
        }
    }

    /// Adds the dependencies. An append that no read has seen comes after all that were seen. If its transaction has an unknown outcome and
    /// nothing of it was seen, no edge leaves that, so it is in no cycle.
    fn link(&mut self, list: &List<'_>, order: &[usize], first_reason: u32) {
        let Self { history, graph, .. } = self;
        let (op, reason) = (|place: usize| list.appends[place].op, |place: usize| first_reason + place as u32);
        order
            .array_windows()
            .for_each(|[earlier, later]| graph.link(op(*earlier), op(*later), WRITE_WRITE, reason(*later)));
        let unseen = graph.hub();
        for place in (0..list.appends.len()).filter(|place| list.appends[*place].position.is_none()) {
            if !history.op(op(place)).has_failed() {
                graph.link(unseen, op(place), READ_WRITE, reason(place));
                order.last().inspect(|last| graph.link(op(**last), op(place), WRITE_WRITE, reason(place)));
            }
        }
        for read in &list.reads {
            order[..read.foreign()].last().inspect(|last| graph.link(op(**last), read.op, WRITE_READ, reason(**last)));
            match order.get(read.foreign()) {
                Some(next) => graph.link(read.op, op(*next), READ_WRITE, reason(*next)),
                None => graph.link(read.op, unseen, READ_WRITE, 0),
            }
        }
    }
}
