//! What a report shows of a process: the cause of its crash, its last lines, and what the simulator has refused it.

use std::collections::VecDeque;

use super::causes::{self, Trace};
use crate::kernel::Ending;

/// So many of the last lines are shown, and so many refusals.
const SHOWN: usize = 8;
/// So many lines of a cause are shown.
const SHOWN_OF_CAUSE: usize = 24;
/// So many lines are kept. After the cause, Go may print the stacks of all goroutines.
const KEPT: usize = 10_000;
/// A process that goes on printing for longer than this after it has logged a trace has survived that error.
const TIME_TO_GIVE_UP_NS: u64 = 1_000_000_000;

#[derive(Default)]
pub(super) struct Output {
    lines: VecDeque<Line>,
    refusals: VecDeque<String>,
    /// The first report of a sanitizer, or else what [`note_end`](Self::note_end) has found.
    pub(super) cause: Option<Cause>,
}

struct Line {
    text: String,
    is_error: bool,
    at_ns: u64,
}

/// A [`Trace`] with its lines.
pub(super) struct Cause {
    pub(super) name: String,
    /// Further lines for a report.
    pub(super) quoted: String,
    pub(super) is_fatal: bool,
    /// When it was printed.
    pub(super) at_ns: u64,
}

impl Output {
    pub(super) fn add_line(&mut self, line: &str, is_error: bool, at_ns: u64) {
        if !line.is_empty() {
            let text = line.chars().take(300).map(|one| if one.is_control() { ' ' } else { one }).collect();
            self.lines.push_back(Line { text, is_error, at_ns });
            self.lines.drain(..self.lines.len().saturating_sub(KEPT));
        }
        if self.cause.is_none() && causes::may_end_report(line) {
            self.cause = self.find_cause(is_error, &causes::report_at_end);
        }
    }

    /// Called when the process has ended by itself.
    pub(super) fn note_end(&mut self, ending: Ending) {
        let last_ns = self.lines.back().map_or(0, |line| line.at_ns);
        let found = [false, true].map(|is_error| self.find_cause(is_error, &|lines| causes::last_trace(lines, ending)));
        let recent =
            found.into_iter().flatten().filter(|cause| cause.is_fatal || last_ns <= cause.at_ns + TIME_TO_GIVE_UP_NS);
        self.cause = self.cause.take().or(recent.max_by_key(|cause| (cause.is_fatal, cause.at_ns)));
    }

    /// Searches the standard error, or the standard output.
    fn find_cause(&self, is_error: bool, find: &dyn Fn(&[&str]) -> Option<Trace>) -> Option<Cause> {
        let lines: Vec<&Line> = self.lines.iter().filter(|line| line.is_error == is_error).collect();
        let trace = find(&lines.iter().map(|line| line.text.as_str()).collect::<Vec<_>>())?;
        let own = &lines[trace.lines.clone()];
        let quoted = quoted(own.iter().copied().take(SHOWN_OF_CAUSE));
        Some(Cause { name: trace.name(), quoted, is_fatal: trace.is_fatal, at_ns: own.last()?.at_ns })
    }

    /// The last line without its varying parts.
    pub(super) fn last_message(&self) -> Option<String> {
        self.lines.back().map(|line| causes::without_varying_parts(&line.text))
    }

    pub(super) fn add_refusal(&mut self, what: String) {
        if !self.refusals.contains(&what) {
            log::debug!(target: "machine", "the simulator lacks {what}");
            self.refusals.push_back(what);
            self.refusals.drain(..self.refusals.len().saturating_sub(SHOWN));
        }
    }

    /// `text`, followed by the cause and the last lines. To tell failures apart, the first line also has the name of
    /// the cause, or else the very last line.
    ///
    /// `Failure::has_signature` derives the second form from the first, for the signatures that users have stored.
    pub(super) fn after(&self, text: &str) -> String {
        match (&self.cause, self.lines.back().map(|line| &line.text)) {
            (Some(Cause { name, quoted, .. }), _) => match self.last_lines() {
                last if quoted.ends_with(&last) => format!("{text}, after {name}{quoted}"),
                last if last.contains(quoted) => format!("{text}, after {name}{last}"),
                _ => self.below(&format!("{text}, after {name}{quoted}")),
            },
            (_, None) => self.below(text),
            (_, Some(last)) if self.lines.len() == 1 => format!("{text}: {last}"),
            (_, Some(last)) => self.below(&format!("{text}: {last}")),
        }
    }

    /// `text`, and below it the last lines.
    pub(super) fn below(&self, text: &str) -> String {
        let head = if self.lines.is_empty() { ", and has printed nothing" } else { "\nits last lines:" };
        format!("{text}{head}{}", self.last_lines())
    }

    fn last_lines(&self) -> String {
        quoted(self.lines.range(self.lines.len().saturating_sub(SHOWN)..))
    }

    /// A further line with the refusals, if there were any. It is for a process that has never worked.
    pub(super) fn refusals(&self) -> String {
        match Vec::from(self.refusals.clone()).join(", ") {
            all if all.is_empty() => all,
            all => format!("\nit has asked for these, which the simulator lacks: {all}"),
        }
    }
}

fn quoted<'a>(lines: impl Iterator<Item = &'a Line>) -> String {
    lines.flat_map(|line| ["\n| ", &line.text]).collect()
}
