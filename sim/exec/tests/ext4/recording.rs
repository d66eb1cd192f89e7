//! Reads what `record.py` has written. README.md has the format.

use std::collections::{BTreeMap, BTreeSet};

/// The files after a power failure, by name. Each has a letter for each cell, and `0` for zeros.
pub(super) type State = BTreeMap<String, Vec<u8>>;

pub(super) struct Sequence<'a> {
    pub(super) title: &'a str,
    /// These make the first files.
    pub(super) start: Vec<Operation<'a>>,
    pub(super) lines: Vec<Line<'a>>,
}

/// An operation, and what Linux has left after a power failure.
pub(super) struct Line<'a> {
    pub(super) operation: Operation<'a>,
    /// True if it has committed the journal in every run.
    pub(super) commits: bool,
    pub(super) during: BTreeSet<State>,
    pub(super) after: BTreeSet<State>,
}

#[derive(Clone, Copy)]
pub(super) struct Operation<'a> {
    pub(super) text: &'a str,
    pub(super) verb: &'a str,
    pub(super) name: &'a str,
    /// A position or a length, in cells.
    pub(super) at: usize,
    /// A letter for each cell, a number of cells, or a name.
    pub(super) last: &'a str,
}

impl<'a> Operation<'a> {
    fn parse(text: &'a str) -> Self {
        let words: Vec<&str> = text.split(' ').collect();
        let word = |place: usize| words.get(place).copied().unwrap_or_default();
        Self { text, verb: word(0), name: word(1), at: word(2).parse().unwrap_or(0), last: word(words.len() - 1) }
    }

    /// The cell behind the part that it writes, allocates, punches or syncs.
    pub(super) fn end(&self) -> usize {
        self.at + self.last.parse().unwrap_or(self.last.len())
    }
}

pub(super) fn parse(text: &str) -> Vec<Sequence<'_>> {
    let mut sequences: Vec<Sequence> = Vec::new();
    for line in text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let (head, rest) = line.split_once(": ").expect("a line has a colon");
        if head.starts_with("sequence") {
            let start = rest.split(", ").map(Operation::parse).collect();
            sequences.push(Sequence { title: head, start, lines: Vec::new() });
            continue;
        }
        let lines = &mut sequences.last_mut().expect("a sequence comes first").lines;
        if head == "during" {
            lines.last_mut().expect("an operation comes first").during = states(rest);
        } else {
            let (operation, commits) =
                (Operation::parse(head.trim_end_matches(", commits")), head.ends_with("commits"));
            lines.push(Line { operation, commits, during: BTreeSet::new(), after: states(rest) });
        }
    }
    sequences
}

/// All states of patterns such as `f=a[ab] g= | g=c`.
pub(super) fn states(patterns: &str) -> BTreeSet<State> {
    let (mut states, mut open) = (BTreeSet::new(), Vec::from_iter(patterns.split(" | ").map(str::to_owned)));
    while let Some(pattern) = open.pop() {
        if let Some((before, rest)) = pattern.split_once('[') {
            let (letters, after) = rest.split_once(']').expect("a bracket is closed");
            open.extend(letters.chars().map(|letter| format!("{before}{letter}{after}")));
        } else {
            let files = pattern.split(' ').map(|file| file.split_once('=').expect("a file has a name"));
            states.insert(files.map(|(name, cells)| (name.to_owned(), cells.into())).collect());
        }
    }
    states
}

pub(super) fn as_text(state: &State) -> String {
    let files = state.iter().map(|(name, cells)| format!("{name}={}", String::from_utf8_lossy(cells)));
    files.collect::<Vec<_>>().join(" ")
}
