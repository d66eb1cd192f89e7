//! Finds the write of each value that a client has read.

use super::index::{self, Row};
use crate::workload::report::{LOST, UNEXPECTED};
use crate::workload::{History, Report};
use sim_engine::histories::workload::Action;

pub(super) struct Writes {
    /// The value, 1 if its write has failed, and the index of that write.
    rows: Vec<Row>,
    /// For each row: the operation that has first acknowledged or read the value.
    witnesses: Vec<Option<u32>>,
}

impl Writes {
    /// The writes to a set, a log or a queue.
    pub(super) fn of(history: &History) -> Result<Self, String> {
        let rows = history.iter().filter_map(|(index, op)| match op.action {
            Action::Add { value } | Action::Append { value } | Action::Enqueue { value } => Some((value, 0, index)),
            _ => None,
        });
        Self::new(history, rows.collect())
    }

    /// `rows` has each value, any number, and the index of its write. An error says that a value is written twice.
    pub(super) fn new(history: &History, mut rows: Vec<Row>) -> Result<Self, String> {
        rows.iter_mut().for_each(|row| row.1 = history.op(row.2).has_failed().into());
        index::sort(&mut rows);
        // A client may try a failed write again.
        if let Some([one, other]) = rows.array_windows().find(|[one, other]| one.0 == other.0 && other.1 == 0) {
            let (value, one, other) = (history.value(one.0), history.name(one.2), history.name(other.2));
            return Err(format!("this check needs unique values, but {one} and {other} both write {value}"));
        }
        rows.dedup_by_key(|row| row.0);
        let witnesses = rows.iter().map(|row| history.op(row.2).reply().map(|_| row.2)).collect();
        Ok(Self { rows, witnesses })
    }

    pub(super) fn len(&self) -> usize {
        self.rows.len()
    }

    /// The place of `value` among the writes.
    pub(super) fn find(&self, value: u64) -> Option<usize> {
        index::find(&self.rows, value)
    }

    /// The index of the operation that writes the value at `place`.
    pub(super) fn op(&self, place: usize) -> u32 {
        self.rows[place].2
    }

    /// Notes that the operation `reader` has got `value`, and returns its place. `None` if that is an anomaly, which is then reported.
    pub(super) fn read(&mut self, history: &History, value: u64, reader: u32, report: &mut Report) -> Option<usize> {
        let (place, read_at) = (self.find(value), history.op(reader).acknowledged());
        let write = place.map(|place| self.op(place));
        let problem = match write.map(|write| history.op(write)) {
            None => "",
            Some(write) if write.has_failed() => "has failed",
            Some(write) if write.called.order > read_at => "begins later",
            Some(_) => {
                let place = place?;
                if read_at < self.known_since(history, place) {
                    self.witnesses[place] = Some(reader);
                }
                return Some(place);
            }
        };
        report.note(UNEXPECTED, reader, &|| {
            let write =
                write.map_or(String::new(), |write| format!(", but its write by {} {problem}", history.name(write)));
            format!("{} gets {}{write}", history.name(reader), history.value(value))
        });
        None
    }

    /// When the value at `place` was first acknowledged or read. The largest number if it never was.
    pub(super) fn known_since(&self, history: &History, place: usize) -> u64 {
        self.witnesses[place].map_or(u64::MAX, |op| history.op(op).acknowledged())
    }

    /// The value at `place`, and since when it is known.
    pub(super) fn describe(&self, history: &History, place: usize) -> String {
        let (value, _, write) = self.rows[place];
        match self.witnesses[place].filter(|_| history.op(write).reply().is_none()) {
            None => format!("{}, acknowledged {}", history.value(value), history.when_and_who(write)),
            Some(reader) => format!("{}, returned {}", history.value(value), history.when_and_who(reader)),
        }
    }

    /// Reports the value at `place`, which the operation `reader` should have got. `remark` ends the text.
    pub(super) fn note_loss(&self, history: &History, place: usize, reader: u32, remark: &str, report: &mut Report) {
        report.note(LOST, reader, &|| self.describe(history, place) + remark);
    }

    pub(super) fn acknowledged(&self, history: &History) -> usize {
        self.rows.iter().filter(|row| history.op(row.2).reply().is_some()).count()
    }
}
