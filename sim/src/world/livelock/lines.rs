//! Counts the log lines of servers, to find those that keep coming.

use std::cmp::Reverse;

use litemap::LiteMap;

use crate::base::{Fingerprint, NodeId, sort_by_key};

/// With so many kinds of lines, the rare ones are forgotten.
const MOST_KINDS: usize = 1_000;
/// Lines are compared whole, and quoted up to here.
const QUOTED_CHARS: usize = 200;
/// A line keeps coming if it has come so often.
const LEAST_REPEATS: u64 = 10;
/// A report has at most so many lines of a cycle, or so many of the most frequent ones.
const SHOWN_OF_CYCLE: usize = 24;
const SHOWN_FREQUENT: usize = 5;
/// A number with so many digits is taken for a time since 1970.
const DIGITS_OF_A_TIME: usize = 10;

#[derive(Clone, Debug, Default)]
pub(super) struct Lines {
    count: u64,
    /// Those of the whole run. Lines that differ only in numbers are of one kind.
    all: Kinds,
    /// Those since [`forget_cycle`](Self::forget_cycle). Lines that differ only in times are of one kind.
    recent: Kinds,
    /// When a line has last differed from earlier ones only in a new number, as a report of progress does.
    pub(super) counted_up_ns: u64,
}

#[derive(Clone, Debug, Default)]
struct Kinds(LiteMap<u64, Kind>);

#[derive(Clone, Debug, Default)]
struct Kind {
    count: u64,
    /// Its latest line: the number, and the text after the name of its server.
    number: u64,
    text: String,
}

impl Lines {
    /// A line without `at_ns` never counts up.
    pub(super) fn add(&mut self, node: NodeId, text: &str, at_ns: Option<u64>) {
        let text = format!("{node}: {text}");
        self.count += 1;
        let is_known = self.all.add(&without_numbers(&text, |_| true), self.count, &text) > 1;
        let is_new = self.recent.add(&without_numbers(&text, is_time), self.count, &text) == 1;
        self.counted_up_ns = at_ns.filter(|_| is_known && is_new).unwrap_or(self.counted_up_ns);
    }

    pub(super) fn forget_cycle(&mut self) {
        self.recent.0.clear();
    }

    /// Once each line that keeps coming, and has come at least `repeats` times, in their order.
    pub(super) fn cycle(&self, repeats: u64) -> Vec<String> {
        let mut kinds = self.recent.most_frequent(SHOWN_OF_CYCLE);
        kinds.retain(|kind| kind.count >= repeats);
        sort_by_key(&mut kinds, |kind| kind.number);
        kinds.iter().map(|kind| kind.text.clone()).collect()
    }

    /// Further lines for a report.
    pub(super) fn most_frequent(&self) -> String {
        let kinds = self.all.most_frequent(SHOWN_FREQUENT);
        let head = match kinds.is_empty() {
            true => "\nThe servers repeat no line.",
            false => "\nThe most frequent lines of all servers together:",
        };
        kinds.iter().fold(head.to_owned(), |text, kind| format!("{text}\n| {} times like {}", kind.count, kind.text))
    }
}

impl Kinds {
    /// Returns the count of its kind.
    fn add(&mut self, key: &str, number: u64, text: &str) -> u64 {
        if self.0.len() >= MOST_KINDS {
            let mut room = MOST_KINDS / 2;
            self.0.retain(|_, kind| {
                let is_kept = kind.count >= LEAST_REPEATS && room > 0;
                room -= usize::from(is_kept);
                is_kept
            });
        }
        let kind = self.0.entry(Fingerprint::of(key)).or_default();
        (kind.count, kind.number) = (kind.count + 1, number);
        kind.text.clear();
        kind.text.extend(text.chars().take(QUOTED_CHARS).map(|one| if one.is_control() { ' ' } else { one }));
        kind.count
    }

    /// At most `most` of those that keep coming, the most frequent first.
    fn most_frequent(&self, most: usize) -> Vec<&Kind> {
        let mut kinds: Vec<&Kind> = self.0.values().filter(|kind| kind.count >= LEAST_REPEATS).collect();
        sort_by_key(&mut kinds, |kind| Reverse(kind.count));
        kinds.truncate(most);
        kinds
    }
}

/// True for a number such as `08:00:01`, `1.250` or `1800000000`.
fn is_time(number: &str) -> bool {
    let has_milliseconds = number.rsplit_once('.').is_some_and(|(_, fraction)| fraction.len() >= 3);
    let is_since_1970 = number.len() >= DIGITS_OF_A_TIME && !number.starts_with('0');
    is_since_1970 || number.matches(':').count() >= 2 || has_milliseconds
}

/// `text` without the numbers that are ignored. A number may have dots, colons and commas between its digits.
fn without_numbers(mut text: &str, is_ignored: fn(&str) -> bool) -> String {
    let (mut kept, is_digit) = (String::new(), |one: char| one.is_ascii_digit());
    while let Some((before, rest)) = text.find(is_digit).map(|at| text.split_at(at)) {
        let number = rest.split(|one| !is_digit(one) && !".:,".contains(one)).next().unwrap_or_default();
        let number = number.trim_end_matches(|one| !is_digit(one));
        kept.extend([before, if is_ignored(number) { "" } else { number }]);
        text = &rest[number.len()..];
    }
    kept + text
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each round takes a nanosecond.
    fn lines_of(rounds: u64, round: fn(u64) -> Vec<String>) -> Lines {
        let mut lines = Lines::default();
        (0..rounds).for_each(|at_ns| round(at_ns).iter().for_each(|text| lines.add(NodeId(1), text, Some(at_ns))));
        lines
    }

    #[test]
    fn a_cycle_is_shown_once_although_its_times_differ() {
        let round = |n| vec![format!("08:00:{n:02},5 gets 7-18000000{n:02}"), format!("took {n}.512ms at 7.")];
        let mut lines = lines_of(50, round);
        assert_eq!(lines.cycle(50), ["n2: 08:00:49,5 gets 7-1800000049", "n2: took 49.512ms at 7."]);
        assert_eq!((lines.cycle(51).len(), lines.counted_up_ns), (0, 0));
        lines.forget_cycle();
        assert!(lines.cycle(0).is_empty());
    }

    #[test]
    fn lines_that_count_up_are_no_cycle_but_may_be_the_most_frequent() {
        let lines = lines_of(50, |n| vec![format!("replays entry {n}."), format!("at 3.{n} %, {n},000 bytes")]);
        assert_eq!((lines.cycle(0).len(), lines.counted_up_ns), (0, 49));
        assert!(lines.most_frequent().contains("\n| 50 times like n2: replays entry 49."));
    }

    #[test]
    fn a_counter_may_be_padded_or_follow_a_colon_or_end_a_long_line() {
        let rounds: [fn(u64) -> Vec<String>; 3] = [
            |n| vec![format!("rebuilds {n:010}.log")],
            |n| vec![format!("is at 1:{n}")],
            |n| vec![format!("{} {n}", "a".repeat(QUOTED_CHARS))],
        ];
        for round in rounds {
            assert_eq!(lines_of(50, round).counted_up_ns, 49, "{:?}", round(1));
        }
    }

    #[test]
    fn a_cycle_is_found_among_any_number_of_other_lines() {
        let lines = lines_of(5_000, |n| vec![format!("request {n}"), "again".to_owned()]);
        assert_eq!(lines.cycle(0), ["n2: again"]);
        assert!(lines.recent.0.len() <= MOST_KINDS);
    }
}
