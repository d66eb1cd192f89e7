//! Sets, as in Jepsen's `set-full`. An element is known once it is acknowledged or read. Each read that begins later must have it.

use super::index::{self, Row};
use super::stale_replicas::StaleReplicas;
use super::writes::Writes;
use crate::workload::report::{Anomaly, DUPLICATED, LOST, UNEXPECTED};
use crate::workload::{History, Op, Report};
use sim_engine::histories::workload::{Guarantee, Reply, Rules};

const STALE: Anomaly =
    Anomaly { rank: 3, name: "stale", meaning: "a read lacks an element that was known when it began" };

const REORDERED: Anomaly = Anomaly { rank: 4, name: "reordered", meaning: "the reads fit no order of the additions" };

/// What the reads say about one element. Reads are counted in the order of their calls.
#[derive(Clone, Default)]
struct Element {
    /// The first read that began after it was known and lacks it, or the number of all reads.
    first_miss: usize,
    /// The same among the final reads.
    first_final_miss: usize,
    last_seen_by: Option<u32>,
    is_duplicated: bool,
    /// The length and the index of the shortest read that has it.
    shortest_read: Option<(usize, u32)>,
}

pub(super) fn check(history: &History, rules: Rules) -> Result<Report, String> {
    let (mut writes, mut report) = (Writes::of(history)?, Report::default());
    let mut reads: Vec<(u32, &[u64])> = Vec::new();
    for (index, op) in history.iter() {
        if let Some(Reply::Values(values)) = op.reply() {
            reads.push((index, values));
            values.iter().for_each(|value| _ = writes.read(history, *value, index, &mut report));
        }
    }
    // Jepsen's histories end with a final read, but do not mark it. It follows all additions. If reads cannot be stale,
    // any read is as good as a final one.
    let is_unmarked = history.is_file && !history.marks_final_reads;
    let began = reads.last().map_or(0, |read| history.op(read.0).called.order);
    let is_before = |op: &Op| op.reply().map_or(op.called.order, |_| op.acknowledged()) < began;
    let follows_all = history.ops.iter().filter(|op| op.is_write() && !op.has_failed()).all(is_before);
    // A read that begins after all successful ones was meant to be the final one.
    let all_ended = reads.iter().map(|read| history.op(read.0).acknowledged()).max().unwrap_or(0);
    let last_read = history.iter().rfind(|(_, op)| op.action.is_read());
    let failed = last_read.filter(|(_, op)| is_unmarked && op.called.order > all_ended).map(|(index, _)| index);
    let is_last_final = (is_unmarked && follows_all || rules.has(Guarantee::Linearizable))
        && failed.is_none()
        && !history.ops.iter().any(|op| op.is_final);
    let mut finals: Vec<u32> = reads.iter().map(|read| read.0).filter(|index| history.op(*index).is_final).collect();
    finals.extend(reads.last().map(|read| read.0).filter(|_| is_last_final));

    let mut elements = vec![Element::default(); writes.len()];
    for (place, element) in elements.iter_mut().enumerate() {
        let known = writes.known_since(history, place);
        element.first_miss = reads.partition_point(|(index, _)| history.op(*index).called.order <= known);
        element.first_final_miss = finals.partition_point(|index| history.op(*index).called.order <= known);
    }
    for (number, (index, values)) in reads.iter().enumerate() {
        for (value, place) in values.iter().filter_map(|value| Some((*value, writes.find(*value)?))) {
            let element = &mut elements[place];
            if element.last_seen_by.replace(*index) == Some(*index)
                && !std::mem::replace(&mut element.is_duplicated, true)
            {
                report.note(DUPLICATED, *index, &|| {
                    format!("{} gets {} twice", history.name(*index), history.value(value))
                });
            }
            element.first_miss += usize::from(element.first_miss == number);
            element.shortest_read = element.shortest_read.into_iter().chain([(values.len(), *index)]).min();
            element.first_final_miss += usize::from(finals.get(element.first_final_miss) == Some(index));
        }
    }

    let (mut stale, mut confirmed, replicas) = (0, 0, StaleReplicas::of(history));
    for (place, element) in elements.iter().enumerate() {
        confirmed += usize::from(element.last_seen_by.is_some());
        if let Some(reader) = finals.get(element.first_final_miss) {
            writes.note_loss(history, place, *reader, &replicas.remark(*reader, element.last_seen_by), &mut report);
        } else if let Some(&(reader, _)) = reads.get(element.first_miss) {
            stale += 1;
            if rules.has(Guarantee::Linearizable) {
                report.note(STALE, reader, &|| {
                    format!("{} lacks {}", history.name(reader), writes.describe(history, place))
                });
            }
        }
    }
    if rules.has(Guarantee::Linearizable) && report.findings.is_empty() {
        check_order(history, &writes, &elements, &reads, &mut report);
    }
    let [lost, duplicated, unexpected] = [LOST, DUPLICATED, UNEXPECTED].map(|anomaly| report.count(anomaly));
    report.summary = format!(
        "elements: {} acknowledged, {confirmed} read, {lost} lost, {stale} stale, {duplicated} duplicated, {unexpected} unexpected",
        writes.acknowledged(history)
    );
    report.doubt_if(confirmed == 0, "no element was read, so nothing was checked");
    if let Some(read) = failed.map(|index| history.name(index)) {
        report.doubt_if(true, &format!("the last read, by {read}, has not succeeded, so losses were not checked"));
    }
    report.doubt_if(finals.is_empty(), "there is no final read, so losses were not checked");
    let ended = finals
        .last()
        .filter(|_| history.is_file && is_last_final)
        .map_or(u64::MAX, |last| history.op(*last).acknowledged());
    let is_later = history.ops.iter().any(|op| op.is_acknowledged_write() && op.called.order > ended);
    report.doubt_if(is_later, "elements are added after the last read, so their loss was not checked");
    Ok(report)
}

/// A linearizable set only grows, so each read has all elements of shorter ones. An element is read no later than those added after it.
fn check_order(history: &History, writes: &Writes, elements: &[Element], reads: &[(u32, &[u64])], report: &mut Report) {
    let length_of = |place: usize| elements[place].shortest_read.map_or(u64::MAX, |(length, _)| length as u64);
    let mut by_length: Vec<Row> = (0..elements.len()).map(|place| (length_of(place), 0, place as u32)).collect();
    index::sort(&mut by_length);
    if let Some(&(reader, values)) =
        reads.iter().find(|(_, values)| index::place(&by_length, values.len() as u64 + 1) != values.len())
    {
        let mut is_there = vec![false; elements.len()];
        values.iter().filter_map(|value| writes.find(*value)).for_each(|place| is_there[place] = true);
        let missing = by_length.iter().map(|row| row.2 as usize).find(|place| !is_there[*place]);
        if let Some((_, other)) = missing.and_then(|place| elements[place].shortest_read) {
            let case = || {
                format!(
                    "{} and {} each have an element that the other lacks",
                    history.name(other),
                    history.name(reader)
                )
            };
            report.note(REORDERED, reader.max(other), &case);
        }
        return;
    }
    // Of the elements that are read later than the current one, the addition that was acknowledged first.
    let mut first: Option<(u64, usize)> = None;
    for group in index::groups(&by_length).rev() {
        for place in group.iter().map(|row| row.2 as usize) {
            let earlier = first.filter(|(acknowledged, _)| *acknowledged < history.op(writes.op(place)).called.order);
            if let Some(((_, earlier), (_, reader))) = earlier.zip(elements[place].shortest_read) {
                let (name, later) = (history.name(reader), history.name(writes.op(place)));
                report.note(REORDERED, reader, &|| {
                    format!("{name} has the later addition of {later}, but lacks {}", writes.describe(history, earlier))
                });
            }
        }
        first = group
            .iter()
            .map(|row| (history.op(writes.op(row.2 as usize)).acknowledged(), row.2 as usize))
            .chain(first)
            .min();
    }
}
