//! The log lines of a recorded run: which are kept, and how a timeline shows them.

use std::fmt::Write;

use super::Record;
use crate::base::logs::{Line, Lines};
use crate::base::{Fingerprint, sort_by_key};

/// If the lines of a run take more memory, the oldest ones are dropped.
const MAX_BYTES: usize = 16 << 20;
/// The maximum number of log lines in a timeline of `Length::Short` or `Length::Page`.
pub const MAX_SHOWN: usize = 100;

/// Limits the memory for the lines of a run.
#[derive(Clone, Debug, Default)]
pub(super) struct Store {
    /// True if a node has begun a line or a span.
    pub(super) is_used: bool,
    bytes: usize,
    /// The index of the oldest record that may still have its lines.
    pub(super) oldest: usize,
}

impl Store {
    /// Adds `lines` to the last of `records`.
    pub(super) fn add(&mut self, mut lines: Lines, records: &mut [Record]) {
        let bytes = |lines: &Lines| lines.kept.iter().map(|line| size_of_val(line) + line.text.len()).sum::<usize>();
        self.is_used = true;
        let Some((last, earlier)) = records.split_last_mut() else { return };
        self.bytes += bytes(&lines);
        last.details.lines.dropped += lines.dropped;
        last.details.lines.kept.append(&mut lines.kept);
        while self.bytes > MAX_BYTES
            && let Some(oldest) = earlier.get_mut(self.oldest)
        {
            let lines = &mut oldest.details.lines;
            self.bytes -= bytes(lines);
            lines.dropped += std::mem::take(&mut lines.kept).len();
            self.oldest += 1;
        }
    }
}

/// A section of a report with up to 20 log lines that occur in `seed`, the records of the original run, but not in the
/// `shrunk` run. The most severe lines are chosen. Empty if there are no such lines.
pub fn lines_only_in(seed: &[Record], shrunk: &[Record]) -> String {
    let _names = super::names_in(seed).enter();
    const ROOM: usize = 20;
    /// The width of the column for the time.
    const INDENT: usize = 14;
    // Sorted hashes of the lines, because both runs may have very many.
    let hash = |line: &Line| Fingerprint::of((line.node, &line.text));
    let mut known: Vec<_> = shrunk.iter().flat_map(|record| &record.details.lines.kept).map(hash).collect();
    sort_by_key(&mut known, Clone::clone);
    let mut lines = Vec::new();
    for record in seed {
        let others = record.details.lines.kept.iter().filter(|line| known.binary_search(&hash(line)).is_err());
        lines.extend(others.map(|line| (record.at_ns, line)));
    }
    if lines.is_empty() {
        return String::new();
    }
    let mut selection = Selection::of(&mut lines.iter().map(|(_, line)| *line), ROOM);
    let part = if selection.hidden == 0 { String::new() } else { format!(", {ROOM} of {}", lines.len()) };
    let mut text = format!("\nLog lines that only the whole run of the seed has{part}:\n\n");
    lines.iter().for_each(|(at_ns, line)| selection.write_row(&mut text, *at_ns, line, INDENT));
    text
}

/// The log lines of `record`, each with a count. If `folds` is true, consecutive equal lines become one entry with
/// their number. Otherwise every count is 1.
pub fn counted(record: &Record, folds: bool) -> Vec<(&Line, usize)> {
    let mut lines: Vec<(&Line, usize)> = Vec::new();
    for line in &record.details.lines.kept {
        match lines.last_mut() {
            Some((last, count)) if folds && (last.node, &last.text) == (line.node, &line.text) => *count += 1,
            _ => lines.push((line, 1)),
        }
    }
    lines
}

/// Selects the log lines that a timeline shows: the most severe ones, and within a level the latest.
pub struct Selection {
    /// For each level, the number of lines that are still to be skipped.
    to_skip: [usize; 5],
    /// The number of lines that are not shown.
    hidden: usize,
}

impl Selection {
    /// Selects at most `room` of `lines`.
    pub fn of(lines: &mut dyn Iterator<Item = &Line>, mut room: usize) -> Self {
        let mut to_skip = [0; 5];
        lines.for_each(|line| to_skip[line.level] += 1);
        for count in &mut to_skip {
            let shown = room.min(*count);
            (*count, room) = (*count - shown, room - shown);
        }
        Self { to_skip, hidden: to_skip.iter().sum() }
    }

    /// The rows for the selected lines of `record`, with their text at the column `indent`. Call it for each record in
    /// order. If `folds` is true, consecutive equal lines share one row.
    pub fn rows(&mut self, record: &Record, indent: usize, folds: bool) -> String {
        let (mut rows, Lines { dropped, .. }) = (String::new(), &record.details.lines);
        if *dropped > 0 && self.hidden == 0 {
            let _ = writeln!(rows, "{:indent$}| ({dropped} log lines were not kept)", "");
        }
        for (line, count) in counted(record, folds) {
            let before = rows.len();
            self.write_row(&mut rows, record.at_ns, line, indent);
            if count > 1 && rows.len() > before {
                rows.insert_str(rows.len() - 1, &format!(" (× {count})"));
            }
        }
        rows
    }

    /// Adds the row of `line` to `rows`, if the line is selected.
    fn write_row(&mut self, rows: &mut String, at_ns: u64, line: &Line, indent: usize) {
        if self.to_skip[line.level] > 0 {
            self.to_skip[line.level] -= 1;
            return;
        }
        // Long lines are not wrapped, so that a search finds the time and the node with any part of them.
        let text = line.to_string().replace('\n', &format!("\n{:indent$}|   ", ""));
        let time = format!(" {:>7}.{:03}", at_ns / 1_000_000, at_ns / 1_000 % 1_000);
        let _ = writeln!(rows, "{time:indent$}| {text}");
    }

    /// A row that says how many lines are not shown, if any.
    pub fn note(&self) -> String {
        match self.hidden {
            0 => String::new(),
            count => format!("(log lines left out: {count}; `replay --trace full` has all)\n"),
        }
    }
}
