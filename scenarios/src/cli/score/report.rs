//! The result of `score`: as text, as Markdown, and as the JSON document that a later `score --against` reads.

use std::fmt::Write;
use std::path::Path;

use serde::{Deserialize, Serialize};
use sim::__private::text_file;
use sim::command_line::numbers::grouped;

use super::super::full::VERSION;
use super::bugs::{Bug, Cost};
use super::trial::{MAX_SHRUNK, Outcome, READABLE_STEPS, Trial};
use super::{Attempt, Scored};

/// A bug is found often if at least this many seeds in 100,000 show it: one in twenty.
const OFTEN_PER_100_000: u64 = 5_000;

/// What `score --json` prints.
#[derive(Serialize, Deserialize, Debug)]
pub(super) struct Document {
    seeds: [u64; 2],
    budget_events: u64,
    bugs: Vec<Row>,
    control: Control,
    version: String,
}

/// The result of the code without any bug.
#[derive(Serialize, Deserialize, Default, Debug)]
pub(super) struct Control {
    runs: u64,
    events: u64,
    failures: u64,
}

/// The result of one bug. If there was none, `problem` says why.
#[derive(Serialize, Deserialize, Debug, Default)]
#[serde(default)]
pub(super) struct Row {
    id: String,
    name: String,
    what: String,
    cost: Option<String>,
    target_events: Option<u64>,
    depth: Option<u64>,
    detected: bool,
    runs: u64,
    detections: u64,
    /// How many runs in 100,000 failed.
    share_per_100_000: u64,
    /// Half of all searches need at most `median_events` events, and 95 % at most `p95_events`.
    median_events: Option<u64>,
    p95_events: Option<u64>,
    /// The checker that reported the most failures.
    checker: Option<String>,
    /// All checkers that reported failures, with their numbers.
    checkers: Vec<(String, u64)>,
    first_seed: Option<u64>,
    /// The steps of the shortest shrunk run, and the most seconds that shrinking a run took.
    shrunk_steps: Option<u64>,
    shrink_seconds: Option<u64>,
    seconds: u64,
    pub(super) problem: Option<String>,
    /// The patch does not apply, or the patched code does not build, so nothing was tried.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    is_no_program: bool,
}

/// False for a subject's own checkers, and for those that only pass on what its code reports, as `crash` does.
fn is_general(checker: &str) -> bool {
    sim::checkers::ALL.iter().any(|about| about.name == checker) && !matches!(checker, "honest_peers" | "limits")
}

impl Control {
    pub(super) fn new(outcome: &Outcome) -> Self {
        Self { runs: outcome.runs, events: outcome.events, failures: outcome.detections.len() as u64 }
    }
}

impl Row {
    pub(super) fn new(scored: &Scored) -> Self {
        let Scored { bug, attempt, took } = scored;
        let header = &bug.header;
        let row = Self {
            id: bug.id.clone(),
            name: bug.name.clone(),
            what: header.what.clone(),
            cost: header.cost.map(|cost| cost.name().to_owned()),
            target_events: header.cost.map(Cost::target_events),
            depth: header.depth,
            seconds: took.as_secs(),
            ..Self::default()
        };
        let outcome = match attempt {
            Attempt::Tried(outcome) => outcome,
            Attempt::NoAnswer(why) => return Self { problem: Some(why.clone()), ..row },
            Attempt::BrokenPatch(why) => return Self { is_no_program: true, problem: Some(why.in_a_line()), ..row },
        };
        let checkers = outcome.checkers().into_iter().map(|(checker, count)| (checker.to_owned(), count));
        let checkers: Vec<_> = checkers.collect();
        Self {
            detected: outcome.is_detected(),
            runs: outcome.runs,
            detections: outcome.detections.len() as u64,
            share_per_100_000: outcome.share_per_100_000(),
            median_events: outcome.events_to_detection(50),
            p95_events: outcome.events_to_detection(95),
            checker: checkers.first().map(|(checker, _)| checker.clone()),
            checkers,
            first_seed: outcome.detections.first().map(|detection| detection.seed),
            shrunk_steps: outcome.shrunk.map(|shrunk| shrunk.steps),
            shrink_seconds: outcome.shrunk.map(|shrunk| shrunk.seconds),
            ..row
        }
    }

    /// The steps of the shrunk run, and those of the shortest that a model checker found, if known.
    fn steps(&self) -> String {
        match (self.shrunk_steps, self.depth) {
            (Some(steps), Some(depth)) => format!("{steps} (d {depth})"),
            (Some(steps), None) => steps.to_string(),
            (None, _) => "-".to_owned(),
        }
    }

    /// Whether a checker that any subject can get has reported the bug in some run.
    fn is_general(&self) -> bool {
        self.checkers.iter().any(|(checker, _)| is_general(checker))
    }

    /// Whether half of all searches find the bug within its target.
    fn is_on_target(&self) -> bool {
        self.target_events.is_none_or(|target| self.median_events.is_some_and(|median| median <= target))
    }
}

impl Document {
    pub(super) fn new(trial: &Trial, control: Control, bugs: Vec<Row>) -> Self {
        Self {
            seeds: [trial.seeds.start, trial.seeds.end],
            budget_events: trial.budget_events,
            bugs,
            control,
            version: VERSION.to_owned(),
        }
    }

    /// Whether every bug was found, and the code without bugs did not fail.
    pub(super) fn is_all_found(&self) -> bool {
        self.control.failures == 0 && self.bugs.iter().all(|row| row.detected)
    }

    /// Whether at least one seed in twenty showed the bug. Then a few hundred seeds tell whether they still do.
    pub(super) fn finds_often(&self, bug: &Bug) -> bool {
        self.bugs.iter().any(|row| row.name == bug.name && row.detected && row.share_per_100_000 >= OFTEN_PER_100_000)
    }

    fn found(&self) -> usize {
        self.bugs.iter().filter(|row| row.detected).count()
    }

    /// The result in a sentence or two.
    fn conclusion(&self) -> String {
        let late: Vec<&str> =
            self.bugs.iter().filter(|row| row.detected && !row.is_on_target()).map(|row| row.name.as_str()).collect();
        let names = |is_named: fn(&&Row) -> bool| {
            self.bugs.iter().filter(is_named).map(|row| row.name.as_str()).collect::<Vec<&str>>()
        };
        let missed = names(|row| !row.detected && !row.is_no_program);
        let broken = names(|row| row.is_no_program);
        let general = self.bugs.iter().filter(|row| row.is_general()).count();
        let mut text =
            format!("{} of {} bugs found, {general} of them by a general checker", self.found(), self.bugs.len());
        if !broken.is_empty() {
            let _ = write!(text, "; BROKEN PATCH, does not apply or build: {}", broken.join(", "));
        }
        if !missed.is_empty() {
            let _ = write!(text, "; not found: {}", missed.join(", "));
        }
        if !late.is_empty() {
            let _ = write!(text, "; found too late, target missed: {}", late.join(", "));
        }
        let Control { runs, events, failures } = self.control;
        let _ = write!(
            text,
            ". Without any bug: {} of {} runs failed ({} events)",
            grouped(failures),
            grouped(runs),
            grouped(events)
        );
        text
    }

    /// For each cost, how many bugs were found, and how many within the target.
    fn by_cost(&self) -> Vec<String> {
        let line = |cost: Cost| {
            let rows = || self.bugs.iter().filter(|row| row.cost.as_deref() == Some(cost.name()));
            let (found, soon) = (rows().filter(|row| row.detected), rows().filter(|row| row.is_on_target()));
            let target = grouped(cost.target_events());
            let (found, soon, all) = (found.count(), soon.count(), rows().count());
            (all > 0).then(|| format!("{}: {found} of {all} found, {soon} of them within {target} events", cost.name()))
        };
        Cost::ALL.into_iter().filter_map(line).collect()
    }

    /// The rows of the table, beginning with the titles.
    fn table(&self) -> Vec<[String; 10]> {
        let titles = [
            "bug",
            "cost",
            "found in",
            "median events",
            "95 % within",
            "checker",
            "steps",
            "shrinking",
            "seconds",
            "what the code does",
        ];
        let rows = self.bugs.iter().map(|row| {
            let number = |number: Option<u64>| number.map_or_else(|| "-".to_owned(), grouped);
            let median = number(row.median_events);
            [
                row.name.split_once('-').map_or(row.name.as_str(), |(id, _)| id).to_owned(),
                row.cost.clone().unwrap_or_else(|| "-".to_owned()),
                match (row.detected, row.is_no_program) {
                    (true, _) => percent(row.share_per_100_000),
                    (false, true) => "BROKEN PATCH".to_owned(),
                    (false, false) => "NOT FOUND".to_owned(),
                },
                if row.detected && !row.is_on_target() { format!("{median} (late)") } else { median },
                number(row.p95_events),
                match &row.checker {
                    Some(checker) if row.is_general() => checker.clone(),
                    Some(checker) => format!("{checker} (own)"),
                    None => "-".to_owned(),
                },
                row.steps(),
                row.shrink_seconds.map_or_else(|| "-".to_owned(), |seconds| format!("{seconds} s")),
                row.seconds.to_string(),
                row.problem.as_deref().map_or_else(|| row.what.clone(), first_line),
            ]
        });
        std::iter::once(titles.map(str::to_owned)).chain(rows).collect()
    }
}

fn first_line(text: &str) -> String {
    text.lines().next().unwrap_or_default().to_owned()
}

/// `12345` of 100,000 as `12.3 %`.
fn percent(per_100_000: u64) -> String {
    match per_100_000 {
        0..1_000 => format!("{}.{:03} %", per_100_000 / 1_000, per_100_000 % 1_000),
        _ => format!("{}.{} %", per_100_000 / 1_000, per_100_000 % 1_000 / 100),
    }
}

/// The result as text.
pub(super) fn text(document: &Document) -> String {
    let table = document.table();
    let width = |column: usize| table.iter().map(|row| row[column].chars().count()).max().unwrap_or_default();
    let widths: [usize; 10] = std::array::from_fn(width);
    let mut text = String::new();
    for row in &table {
        let mut line = String::new();
        for (column, (cell, width)) in row.iter().zip(widths).enumerate() {
            // Numbers are aligned to the right.
            let _ = if matches!(column, 2..=4 | 6..=8) {
                write!(line, "{cell:>width$}  ")
            } else {
                write!(line, "{cell:<width$}  ")
            };
        }
        text += line.trim_end();
        text += "\n";
    }
    for line in document.by_cost() {
        text += &format!("\n{line}");
    }
    text + "\n" + &document.conclusion()
}

/// The result as a Markdown page, with an explanation of its table.
pub(super) fn markdown(document: &Document) -> String {
    let mut text = format!(
        "# What the harness finds, and how soon\n\n\
         `raft-sim score` wrote this page. It puts one patch of this folder after the other into the code, and runs\n\
         the default scenario on seeds {} to {}, until enough of them have failed or {} events have passed.\n\n\
         - *cost*: how hard the bug should be to find. This sets the target for the median: 20,000 events for easy\n  \
           bugs, 300,000 for medium, 5,000,000 for hard ones.\n\
         - *found in*: the share of the seeds that fail.\n\
         - *median events*, *95 % within*: a search starts at any seed, and runs seeds in order until one fails.\n  \
           Half of all searches, and 95 % of them, take at most this many events.\n\
         - *checker*: the one that reported the most failures. *own*: only the subject's own checks found the bug.\n\
         - *steps*: deliveries, timeouts, faults and client requests of the shortest failing run, once shrunk. If\n  \
           these are more than {READABLE_STEPS}, the {MAX_SHRUNK} shortest runs are shrunk, and the best counts.\n  \
           *d*: the steps of the shortest run that a breadth-first model checker found.\n\
         - *shrinking*: the time to shrink one run.\n\
         - *seconds*: the time to build, find and shrink.\n\n{}.\n\n{}\n",
        document.seeds[0],
        document.seeds[1],
        grouped(document.budget_events),
        escaped(&document.conclusion()),
        document.by_cost().iter().fold(String::new(), |text, line| text + "- " + line + "\n")
    );
    let mut rows = document.table().into_iter();
    let mut line = |cells: [String; 10]| text += &format!("| {} |\n", cells.map(|cell| escaped(&cell)).join(" | "));
    rows.next().into_iter().for_each(&mut line);
    line(["---", "---", "---:", "---:", "---:", "---", "---:", "---:", "---:", "---"].map(str::to_owned));
    rows.for_each(line);
    text
}

/// `text` as one line of Markdown that has no markup, also in a table.
fn escaped(text: &str) -> String {
    let (mut escaped, mut last) = (String::new(), ' ');
    for c in text.chars() {
        // Emphasis cannot begin inside a word, as in `pre_vote`.
        if "\\|`*<>[]&~$".contains(c) || c == '_' && !last.is_alphanumeric() {
            escaped.push('\\');
        }
        escaped.push(if c.is_control() { ' ' } else { c });
        last = c;
    }
    escaped
}

/// A bug that has become harder to find.
#[derive(PartialEq, Eq, Debug)]
pub(super) struct Regression {
    pub(super) bug: String,
    /// What has become worse, to be read after the name of the bug.
    pub(super) how: String,
}

/// Reads what an earlier `score --json` printed.
///
/// # Errors
/// If the file cannot be read, or holds something else. The message is one line.
pub(super) fn read(file: &Path) -> Result<Document, String> {
    let text = text_file::read(file).map_err(|error| format!("--against: {}: {error}", file.display()))?;
    serde_json::from_str(&text).map_err(|error| format!("--against: {}: {error}", file.display()))
}

/// Returns the bugs that the earlier score found and that are harder to find now. One of these is true of each:
///
/// - its patch is broken
/// - no seed fails
/// - the share of failing seeds is less than a third of the earlier one
/// - the checker that reported most failures in the earlier score reports none
///
/// Bugs that only one of the two scores tried are left out.
pub(super) fn regressions(earlier: &Document, now: &Document) -> Vec<Regression> {
    let mut regressions = Vec::new();
    for row in &now.bugs {
        let Some(old) = earlier.bugs.iter().find(|old| old.name == row.name && old.detected) else { continue };
        // As in signatures, `crash` also stands for the checkers that were once reported under that name.
        let is_noticed = |checker: &String| checker == "crash" || row.checkers.iter().any(|(name, _)| name == checker);
        let how = if row.is_no_program {
            "has a patch that no longer applies or builds".to_owned()
        } else if !row.detected {
            "is no longer found".to_owned()
        } else if row.share_per_100_000 * 3 < old.share_per_100_000 {
            let (now, before) = (percent(row.share_per_100_000), percent(old.share_per_100_000));
            format!("is found by {now} of the seeds, and was by {before}")
        } else if let Some(silent) = old.checker.as_ref().filter(|checker| !is_noticed(checker)) {
            format!("is no longer reported by {silent}")
        } else {
            continue;
        };
        regressions.push(Regression { bug: row.name.clone(), how });
    }
    regressions
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_has_no_markup_in_markdown() {
        assert_eq!(escaped("pre_vote _a_ \\|\r<b>[x](y)`"), r"pre_vote \_a_ \\\| \<b\>\[x\](y)\`");
    }

    fn document(checkers: &[(&str, u64)], share_per_100_000: u64) -> Document {
        let row = Row {
            name: "E1-x".to_owned(),
            detected: !checkers.is_empty(),
            share_per_100_000,
            checker: checkers.first().map(|(checker, _)| (*checker).to_owned()),
            checkers: checkers.iter().map(|(checker, count)| ((*checker).to_owned(), *count)).collect(),
            ..Row::default()
        };
        let control = Control { runs: 10, events: 100, failures: 0 };
        Document { seeds: [0, 10], budget_events: 100, bugs: vec![row], control, version: String::new() }
    }

    #[test]
    fn a_bug_that_is_harder_to_find_is_a_regression() {
        let before = document(&[("one_vote", 5), ("promises", 1)], 6_000);
        let how = |now| regressions(&before, &now).into_iter().map(|regression| regression.how).collect::<Vec<_>>();
        assert_eq!(how(document(&[("one_vote", 2)], 2_000)), Vec::<String>::new());
        assert_eq!(how(document(&[], 0)), ["is no longer found"]);
        assert_eq!(how(document(&[("one_vote", 1)], 1_999)), ["is found by 1.9 % of the seeds, and was by 6.0 %"]);
        assert_eq!(how(document(&[("promises", 9)], 9_000)), ["is no longer reported by one_vote"]);
    }

    #[test]
    fn a_crash_that_a_checker_reports_now_is_no_regression() {
        assert_eq!(regressions(&document(&[("crash", 5)], 6_000), &document(&[("heartbeats", 5)], 6_000)), []);
    }

    #[test]
    fn a_bug_that_was_not_found_before_is_no_regression() {
        let before = document(&[], 0);
        assert_eq!(regressions(&before, &document(&[], 0)), []);
    }

    #[test]
    fn a_patch_that_does_not_build_is_named_and_no_success() {
        let (before, mut document) = (document(&[("one_vote", 5)], 6_000), document(&[], 0));
        document.bugs[0].is_no_program = true;
        assert!(!document.is_all_found());
        let expected = "0 of 1 bugs found, 0 of them by a general checker; BROKEN PATCH, does not apply or build: E1-x. Without any bug: 0 of 10 runs \
                        failed (100 events)";
        assert_eq!(document.conclusion(), expected);
        assert_eq!(document.table()[1][2], "BROKEN PATCH");
        assert_eq!(regressions(&before, &document)[0].how, "has a patch that no longer applies or builds");
    }

    #[test]
    fn a_failing_control_is_no_success() {
        let mut document = document(&[("one_vote", 5)], 6_000);
        assert!(document.is_all_found());
        document.control.failures = 1;
        assert!(!document.is_all_found());
    }

    #[test]
    fn small_shares_keep_their_digits() {
        assert_eq!(percent(7), "0.007 %");
        assert_eq!(percent(12_345), "12.3 %");
        assert_eq!(percent(100_000), "100.0 %");
    }
}
