//! Counts the log lines of servers, so that a report can quote those that keep coming. No verdict depends on them.

use std::cmp::Reverse;

use litemap::LiteMap;

use crate::base::{Fingerprint, NodeId, sort_by_key};
use crate::simulator::texts::Detail;

/// With this many kinds of lines, the rare ones are forgotten.
const MAX_KINDS: usize = 1_000;
/// Lines are compared whole, and quoted up to here.
const QUOTED_CHARS: usize = 200;
/// A line keeps coming if it has come this often.
pub(super) const MIN_REPEATS: u64 = 10;

/// Lines that differ only in their digits are of one kind. Each kind has its count and its latest line.
#[derive(Clone, Debug, Default)]
pub(super) struct Lines(LiteMap<u64, (u64, String)>);

impl Lines {
    /// Counts a line that `node` has printed.
    pub(super) fn add(&mut self, node: NodeId, text: &str) {
        if self.0.len() >= MAX_KINDS {
            let mut room = MAX_KINDS / 2;
            self.0.retain(|_, (count, _)| {
                let is_kept = *count >= MIN_REPEATS && room > 0;
                room -= usize::from(is_kept);
                is_kept
            });
        }
        let kind = text.replace(|ch: char| ch.is_ascii_digit(), "");
        let (count, latest) = self.0.entry(Fingerprint::of(&kind)).or_default();
        *count += 1;
        *latest = Detail::Printed { node, line: "" }.text();
        latest.extend(text.chars().take(QUOTED_CHARS).map(|ch| if ch.is_control() { ' ' } else { ch }));
    }

    /// The kinds of lines that keep coming, the most frequent first.
    pub(super) fn frequent(&self) -> Vec<(u64, &str)> {
        let kinds = self.0.values().filter(|(count, _)| *count >= MIN_REPEATS);
        let mut kinds: Vec<_> = kinds.map(|(count, line)| (*count, line.as_str())).collect();
        sort_by_key(&mut kinds, |(count, _)| Reverse(*count));
        kinds
    }

    pub(super) fn most_frequent_one(&self) -> Option<String> {
        self.frequent().first().map(|(_, line)| (*line).to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines_of(rounds: u64, round: fn(u64) -> Vec<String>) -> Lines {
        let mut lines = Lines::default();
        (0..rounds).flat_map(round).for_each(|text| lines.add(NodeId(1), &text));
        lines
    }

    #[test]
    fn lines_that_differ_in_numbers_are_shown_once() {
        let lines = lines_of(50, |n| vec![format!("08:00:{n:02} replays entry {n}")]);
        assert_eq!(lines.frequent(), [(50, "n2: 08:00:49 replays entry 49")]);
        assert_eq!(lines_of(9, |_| vec!["rare".to_owned()]).frequent(), []);
    }

    #[test]
    fn a_frequent_line_is_found_among_any_number_of_others() {
        let lines = lines_of(5_000, |n| vec!["a".repeat(n as usize % 2_000), "again".to_owned()]);
        assert_eq!(lines.most_frequent_one().as_deref(), Some("n2: again"));
        assert!(lines.0.len() <= MAX_KINDS);
    }
}
