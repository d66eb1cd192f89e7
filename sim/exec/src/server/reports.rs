//! Watches all text that a program writes for the report of a sanitizer.

use std::collections::BTreeMap;

use super::causes;
use super::output::{Cause, shown};
use crate::kernel::Sink;

/// Not every report has a line that ends it. It also ends after this time, or with so many lines.
const LONGEST_REPORT_NS: u64 = 1_000_000_000;
const MAX_LINES: usize = 1_000;
/// Some sanitizers end the process after their report. The run goes on for so long, so that its failure can say that.
pub(super) const TIME_AFTER_REPORT_NS: u64 = 1_000_000;
/// Of a line without a newline, the last bytes are kept.
const UNFINISHED_BYTES: usize = 4_096;

#[derive(Default)]
pub(super) struct Reports {
    streams: BTreeMap<Sink, Stream>,
    /// Where and when the first report has begun.
    begun: Option<(Sink, u64)>,
    /// The first report that has ended.
    pub(super) found: Option<Cause>,
}

#[derive(Default)]
struct Stream {
    /// The lines of what may be a report, without colours.
    lines: Vec<String>,
    unfinished: String,
}

impl Reports {
    pub(super) fn add(&mut self, sink: Sink, text: &str, now_ns: u64) {
        if self.found.is_some() {
            return;
        }
        let mut stream = self.streams.remove(&sink).unwrap_or_default();
        let text = std::mem::take(&mut stream.unfinished) + text;
        let (lines, rest) = text.rsplit_once('\n').unwrap_or(("", &text));
        let is_suspect = !stream.lines.is_empty() || causes::may_begin_report(&text);
        if is_suspect {
            // A logger may put a whole report into one string of JSON.
            self.found =
                lines.lines().flat_map(|line| line.split("\\n")).find_map(|line| stream.add_line(line, now_ns));
        }
        let kept = (rest.len().saturating_sub(UNFINISHED_BYTES)..rest.len()).find_map(|start| rest.get(start..));
        stream.unfinished.extend(kept);
        if is_suspect && self.begun.is_none() && stream.report(now_ns).is_some() {
            self.begun = Some((sink, now_ns));
        }
        if !stream.lines.is_empty() || !stream.unfinished.is_empty() {
            self.streams.insert(sink, stream);
        }
    }

    /// The text of the failure, if `program` has at least begun a report.
    pub(super) fn text(&self, program: &str) -> Option<String> {
        let partial = self.partial();
        let cause = self.found.as_ref().or(partial.as_ref())?;
        Some(format!("{program} reports {}{}", cause.name, cause.quoted))
    }

    /// What the server has written of a report that has not ended.
    fn partial(&self) -> Option<Cause> {
        let (sink, at_ns) = self.begun?;
        self.streams.get(&sink)?.report(at_ns)
    }

    pub(super) fn deadline_ns(&self) -> Option<u64> {
        Some(self.begun?.1 + LONGEST_REPORT_NS)
    }

    /// When the report of a client or a command fails the run, unless its program ends before.
    pub(super) fn due_ns(&self) -> Option<u64> {
        self.found
            .as_ref()
            .map(|found| found.at_ns + TIME_AFTER_REPORT_NS)
            .or_else(|| self.partial().and(self.deadline_ns()))
    }

    /// Called at the deadline, and when the server ends.
    pub(super) fn end(&mut self) {
        *self = Self { found: self.found.take().or_else(|| self.partial()), ..Self::default() };
    }
}

impl Stream {
    /// Returns the report that ends with `line`, or before it.
    fn add_line(&mut self, line: &str, now_ns: u64) -> Option<Cause> {
        let line = without_colours(line);
        if causes::begins_report(&line) {
            if let Some(earlier) = self.report(now_ns) {
                return Some(earlier);
            }
            self.lines = vec![line.clone()];
        } else if !self.lines.is_empty() && !line.is_empty() {
            self.lines.push(shown(&line));
        }
        if !causes::ends_report(&line) && self.lines.len() < MAX_LINES {
            return None;
        }
        std::mem::take(self).report(now_ns)
    }

    fn report(&self, at_ns: u64) -> Option<Cause> {
        let unfinished = without_colours(&self.unfinished);
        let lines: Vec<&str> = self.lines.iter().map(String::as_str).collect();
        [&lines[..], &[&unfinished]].iter().find_map(|lines| Some(Cause::of(&causes::report(lines)?, lines, at_ns)))
    }
}

/// Removes escape sequences and trailing white space. Tabs and other control characters become spaces.
pub(super) fn without_colours(line: &str) -> String {
    // The library would drop a tab, and so join two words. Escape and bell begin and end its sequences.
    let spaced = line.replace(|one: char| one.is_control() && !matches!(one, '\x1b' | '\x07'), " ");
    // Every line of a server comes here, and most have nothing to parse.
    let plain = if spaced.contains(char::is_control) { strip_ansi_escapes::strip_str(spaced) } else { spaced };
    plain.trim_end().to_owned()
}

#[cfg(test)]
mod tests {
    use super::without_colours;

    #[test]
    fn escape_sequences_are_removed_and_tabs_still_separate_words() {
        assert_eq!(without_colours("\x1b[1;31mERROR\x1b[0m:\tüber\r"), "ERROR: über");
        assert_eq!(without_colours("\x1b]8;;file:///a.c\x07a.c\x1b]8;;\x07:7\x1b(B"), "a.c:7");
        assert_eq!(without_colours("cut off\x1b[3"), "cut off");
    }
}
