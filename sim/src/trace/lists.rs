//! The lists of events that explain a failure. A timeline ends with them, and the page of a run begins with them.

use std::fmt::Write;

use serde::Serialize;

use sim_engine::simulator::trace::Record;

/// A list shows at most this many rows, the last ones.
pub(super) const MAX_ROWS: usize = 12;
/// The width of the columns for the time and the number of the event.
pub(super) const HEAD: usize = 21;

#[derive(Serialize)]
pub(crate) struct List<'a> {
    title: &'static str,
    /// The number of rows before those that are shown.
    left_out: usize,
    pub(crate) rows: &'a [Row],
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub(crate) struct Row {
    pub(crate) event: u64,
    pub(super) says: String,
}

impl<'a> List<'a> {
    /// The last `most` of `rows`. `None` if there are no rows.
    pub(super) fn of(title: &'static str, rows: &'a [Row], most: usize) -> Option<Self> {
        let left_out = rows.len().saturating_sub(most);
        (!rows.is_empty()).then(|| Self { title, left_out, rows: &rows[left_out..] })
    }
}

/// Each list as a paragraph, with an empty line before it. `says` renders the text of one row.
pub(super) fn text(lists: &[List<'_>], records: &[Record], says: &dyn Fn(&Row) -> String) -> String {
    let mut text = String::new();
    for List { title, left_out, rows } in lists {
        let _ = writeln!(text, "\n{title}:");
        if *left_out > 0 {
            let _ = writeln!(text, "{:>19} {left_out} more", "...");
        }
        for row in *rows {
            let us = records.get(row.event as usize).map_or(0, |record| record.at_ns / 1_000);
            let _ = writeln!(text, "{:>8}.{:03} {:>6}  {}", us / 1_000, us % 1_000, row.event, says(row));
        }
    }
    text
}
