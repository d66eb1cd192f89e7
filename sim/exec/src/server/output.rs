//! What a report shows of a process: the cause of its crash, its last lines, and what the simulator has refused it.

use std::collections::VecDeque;

use sim::__private::private_paths::without_paths;
use sim::subject::servers::{count_trace, in_crash_site};

use super::causes::{self, Runtime, Trace};
use super::last_errors::LastErrors;
use super::reports::{Reports, without_colours};
use crate::kernel::{Crash, Ending};
use crate::stacks::Origin;

/// So many of the last lines are shown, and so many refusals.
const SHOWN: usize = 8;
/// So many lines of a cause are shown.
const SHOWN_OF_CAUSE: usize = 24;
/// So many lines are kept. After the cause, Go may print the stacks of all goroutines.
const KEPT: usize = 10_000;
/// A stack trace is counted if it has at most so many lines.
const LONGEST_TRACE: usize = 500;
/// A process that goes on printing for longer than this after it has logged a trace has survived that error.
const TIME_TO_GIVE_UP_NS: u64 = 1_000_000_000;
/// Signatures and the search for causes use so many characters of a line.
const LONGEST_IN_SIGNATURE: usize = 300;
/// A longer line is data rather than a message, and is quoted only in part.
const LONGEST_QUOTED: usize = 2_000;
/// It takes the place of the last lines.
const NO_LINES: &str = "its standard output and error are empty";

#[derive(Default)]
pub(super) struct Output {
    lines: VecDeque<Line>,
    refusals: VecDeque<String>,
    pub(super) reports: Reports,
    pub(super) errors: LastErrors,
    /// How many stack traces it has printed, and the message of the last.
    traces: (u64, String),
    /// What [`note_end`](Self::note_end) has found.
    cause: Option<Cause>,
}

struct Line {
    text: String,
    /// The text without its colours, if it has some.
    plain: Option<String>,
    /// The line for quotations, if `text` is only its beginning.
    long: Option<String>,
    is_error: bool,
    at_ns: u64,
}

impl Line {
    fn plain(&self) -> &str {
        self.plain.as_deref().unwrap_or(&self.text)
    }

    fn whole(&self) -> &str {
        self.long.as_deref().unwrap_or(&self.text)
    }
}

/// A [`Trace`] with its lines.
pub(super) struct Cause {
    pub(super) name: String,
    /// The name with the whole message, for the summary of a campaign.
    pub(super) kind: String,
    /// The message as it was printed, without the stack.
    pub(super) message: String,
    /// Further lines for a report.
    pub(super) quoted: String,
    pub(super) runtime: Runtime,
    pub(super) is_fatal: bool,
    pub(super) is_assertion: bool,
    /// When it was printed.
    pub(super) at_ns: u64,
}

impl Cause {
    /// `lines` are those in which the trace was found.
    pub(super) fn of(trace: &Trace, lines: &[&str], at_ns: u64) -> Self {
        let quoted = quoted(lines[trace.lines.clone()].iter().copied().take(SHOWN_OF_CAUSE));
        let (is_fatal, is_assertion) = (trace.is_fatal, trace.is_assertion());
        let (message, runtime) = (trace.message().to_owned(), trace.runtime);
        Self { name: trace.name(), kind: trace.kind(), message, quoted, runtime, is_fatal, is_assertion, at_ns }
    }
}

impl Output {
    pub(super) fn add_line(&mut self, line: &str, is_error: bool, at_ns: u64) {
        if !line.is_empty() {
            let plain = line.contains('\x1b').then(|| without_colours(line));
            self.errors.add(plain.as_deref().unwrap_or(line));
            let long = (line.len() > LONGEST_IN_SIGNATURE).then(|| whole(line));
            self.lines.push_back(Line { text: shown(line), plain: plain.as_deref().map(shown), long, is_error, at_ns });
            self.lines.drain(..self.lines.len().saturating_sub(KEPT));
        }
    }

    /// Called after each line of a server. Counts the stack trace that this line reveals, if any.
    pub(super) fn count_trace(&mut self) {
        let Some(newest) = self.lines.back() else { return };
        let recent = self.lines.iter().rev().take(LONGEST_TRACE).filter(|line| line.is_error == newest.is_error);
        if let Some(message) = causes::message_of_new_trace(recent.map(Line::plain)) {
            count_trace(&causes::without_varying_parts(message));
            self.traces = (self.traces.0 + 1, message.to_owned());
        }
    }

    /// The first report of a sanitizer, or else why the process has ended.
    pub(super) fn cause(&self) -> Option<&Cause> {
        self.reports.found.as_ref().or(self.cause.as_ref())
    }

    /// Called when the process has ended by itself.
    pub(super) fn note_end(&mut self, ending: Ending) {
        self.reports.end();
        let last_ns = self.lines.back().map_or(0, |line| line.at_ns);
        let found = [false, true].map(|is_error| self.find_cause(is_error, &|lines| causes::last_trace(lines, ending)));
        let is_certain = |cause: &Cause| cause.is_fatal && cause.runtime != Runtime::Python;
        let recent = found
            .into_iter()
            .flatten()
            .filter(|cause| is_certain(cause) || last_ns <= cause.at_ns + TIME_TO_GIVE_UP_NS);
        self.cause = recent.max_by_key(|cause| (cause.is_fatal, cause.at_ns));
        self.note_usage(ending);
    }

    /// If the process has exited after a usage text, the error before that is the cause. They may be on different
    /// streams.
    pub(super) fn note_usage(&mut self, ending: Ending) {
        if let (None, Ending::Code(_), Some(last)) = (&self.cause, ending, self.lines.back()) {
            let lines = self.recent_lines();
            self.cause = causes::error_before_usage(&lines).map(|trace| Cause::of(&trace, &lines, last.at_ns));
        }
    }

    /// The lines that may be about the end of the process, without colours.
    fn recent_lines(&self) -> Vec<&str> {
        let last_ns = self.lines.back().map_or(0, |line| line.at_ns);
        let recent = self.lines.iter().filter(|line| last_ns <= line.at_ns + TIME_TO_GIVE_UP_NS);
        recent.map(Line::plain).filter(|line| !line.is_empty()).collect()
    }

    /// Searches the standard error, or the standard output.
    fn find_cause(&self, is_error: bool, find: &dyn Fn(&[&str]) -> Option<Trace>) -> Option<Cause> {
        let lines: Vec<&Line> = self.lines.iter().filter(|line| line.is_error == is_error).collect();
        let texts: Vec<&str> = lines.iter().map(|line| line.text.as_str()).collect();
        let trace = find(&texts)?;
        let whole: Vec<&str> = lines.iter().map(|line| line.whole()).collect();
        let cause = Cause::of(&trace, &whole, lines[trace.lines.clone()].last()?.at_ns);
        let trace = find(&whole).unwrap_or(trace);
        Some(Cause { kind: trace.kind(), message: trace.message().to_owned(), ..cause })
    }

    /// Further lines with the last panic of a process that has not ended of it, or else with the last exception that it
    /// has logged. `name` stands for the process.
    pub(super) fn earlier_panic(&self, name: &str) -> String {
        let found = [false, true].map(|is_error| self.find_cause(is_error, &causes::last_panic));
        let last = found.into_iter().flatten().max_by_key(|cause| cause.at_ns).filter(|_| self.cause().is_none());
        match (last, &self.traces) {
            (Some(Cause { quoted, .. }), _) => format!("\n{name} has printed this earlier:{quoted}"),
            (None, (0, _)) => String::new(),
            (None, (1, message)) => format!("\n{name} has printed a stack trace:\n| {message}"),
            (None, (count, message)) => {
                format!("\n{name} has printed {count} stack traces, the last for:\n| {message}")
            }
        }
    }

    /// The kind of the last line, or of the one before a dump of the stack.
    pub(super) fn last_message(&self) -> Option<String> {
        let last = self.lines.back()?.whole();
        Some(causes::kind_of(causes::error_before_dump(&self.recent_lines()).unwrap_or(last)))
    }

    /// The part of the last message that a signature has.
    fn name_of_last_message(&self) -> Option<String> {
        let last = self.lines.back()?;
        let message = causes::error_before_dump(&self.recent_lines()).unwrap_or(&last.text);
        Some(causes::long_assertion(last.whole()).unwrap_or_else(|| causes::without_varying_parts(message)))
    }

    /// The function or the address that names a crash.
    pub(super) fn site_of(&self, origin: Origin) -> Option<String> {
        let lines: Vec<&str> = self.lines.iter().map(|line| line.text.as_str()).collect();
        let outer = origin.function.or_else(|| causes::frame_of_faulthandler(&lines)).or(origin.address);
        // `Failure::has_signature` derives the signature without the inner places, which users may have stored.
        let mut places = origin.inner;
        places.extend(outer.filter(|outer| !places.contains(outer)));
        (!places.is_empty()).then(|| places.join(" from "))
    }

    /// The kind of the last failed assertion, unless the cause has it. A crash handler or a shell may print more lines.
    pub(super) fn failed_assertion(&self) -> Option<String> {
        let last_ns = self.lines.back()?.at_ns;
        let recent = self.lines.iter().rev().take_while(|line| last_ns <= line.at_ns + TIME_TO_GIVE_UP_NS);
        let line = recent.map(Line::whole).find(|line| causes::is_failed_assertion(line))?;
        let is_in_cause = self.cause().is_some_and(|cause| cause.is_fatal || cause.quoted.contains(line));
        (!is_in_cause).then(|| causes::kind_of(line))
    }

    pub(super) fn add_refusal(&mut self, what: String) {
        if !self.refusals.contains(&what) {
            log::debug!(target: "machine", "the simulator lacks {what}");
            self.refusals.push_back(what);
            self.refusals.drain(..self.refusals.len().saturating_sub(SHOWN));
        }
    }

    /// `text`, followed by the cause and the last lines. To tell failures apart, the first line also has the name of
    /// the cause, or else the very last line without its paths.
    ///
    /// `Failure::has_signature` derives the second form from the first, for the signatures that users have stored.
    pub(super) fn after(&self, text: &str) -> String {
        match (self.cause(), self.lines.back().map(|line| &line.text)) {
            (Some(Cause { name, quoted, .. }), _) => match self.last_lines() {
                last if last.is_empty() => format!("{text}, after {name}{quoted}\n{NO_LINES}"),
                last if quoted.ends_with(&last) => format!("{text}, after {name}{quoted}"),
                last if last.contains(quoted) => format!("{text}, after {name}{last}"),
                _ => self.below(&format!("{text}, after {name}{quoted}")),
            },
            (_, None) => self.below(text),
            (_, Some(last)) => match without_paths(last) {
                plain if self.lines.len() == 1 && plain == self.lines[0].whole() => format!("{text}: {plain}"),
                plain => self.below(&format!("{text}: {plain}")),
            },
        }
    }

    /// Like [`after`](Self::after), for an `ending` that fails the run. If the process has printed no cause, the first
    /// line names the function of its `crash`.
    pub(super) fn after_end(&self, text: &str, ending: Ending, crash: Option<&Crash>) -> String {
        let Some(origin) = crash.filter(|_| self.cause().is_none()).and_then(|crash| crash.origin(ending)) else {
            return self.after(text);
        };
        let (is_deliberate, function) = (origin.is_deliberate, self.site_of(origin));
        // The last line before a fault is mostly about something else, and would split one bug into many.
        let message = self.name_of_last_message().filter(|_| is_deliberate || function.is_none());
        let message = message.map_or(String::new(), |message| format!(", after {message}"));
        match function.as_deref().map(in_crash_site) {
            Some(site) if self.lines.is_empty() => format!("{text}{site}\n{NO_LINES}"),
            Some(site) => self.below(&format!("{text}{message}{site}")),
            None => {
                self.below(&format!("{text}{message}"))
                    + "\nNo frame names a function of yours, so other crashes may have the same signature."
            }
        }
    }

    /// `text`, and below it the last lines.
    pub(super) fn below(&self, text: &str) -> String {
        let head = if self.lines.is_empty() { ", and has printed nothing" } else { "\nits last lines:" };
        format!("{text}{head}{}", self.last_lines())
    }

    /// Further lines for the report of a limit that the process has met.
    pub(super) fn for_limit(&self) -> String {
        if self.lines.is_empty() { String::new() } else { self.below("") }
    }

    fn last_lines(&self) -> String {
        quoted(self.lines.range(self.lines.len().saturating_sub(SHOWN)..).map(Line::whole))
    }

    /// A further line with the refusals, if there were any. It is for a process that has never worked.
    pub(super) fn refusals(&self) -> String {
        match Vec::from(self.refusals.clone()).join(", ") {
            all if all.is_empty() => all,
            all => format!("\nit has asked for these, which the simulator lacks: {all}"),
        }
    }
}

/// The part of a line that a signature may have.
pub(super) fn shown(line: &str) -> String {
    line.chars().take(LONGEST_IN_SIGNATURE).map(|one| if one.is_control() { ' ' } else { one }).collect()
}

/// A line as reports quote it.
pub(super) fn whole(line: &str) -> String {
    let mut all = line.chars().map(|one| if one.is_control() { ' ' } else { one });
    let text: String = all.by_ref().take(LONGEST_QUOTED).collect();
    if all.next().is_some() { text + " ..." } else { text }
}

/// Further lines for a report.
pub(super) fn quoted<'a>(lines: impl Iterator<Item = &'a str>) -> String {
    lines.fold(String::new(), |text, line| text + "\n| " + &whole(line))
}
