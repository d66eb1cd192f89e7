//! The result of checking a history.

use std::fmt::Write;

use sim_engine::base::{WIDTH, wrapped};

/// So many cases of each anomaly are described. Losses are all described.
const MAX_CASES: usize = 3;

/// A way to break a guarantee.
#[derive(Clone, Copy, Debug)]
pub(super) struct Anomaly {
    /// Reports begin with the lowest.
    pub(super) rank: u8,
    pub(super) name: &'static str,
    pub(super) meaning: &'static str,
}

pub(super) const LOST: Anomaly =
    Anomaly { rank: 0, name: "lost", meaning: "values that were acknowledged or read are missing at the end" };
pub(super) const UNEXPECTED: Anomaly =
    Anomaly { rank: 1, name: "unexpected", meaning: "a client gets a value that no client has written" };
pub(super) const DUPLICATED: Anomaly =
    Anomaly { rank: 2, name: "duplicated", meaning: "a value that was written once appears several times" };

/// The cases of one anomaly.
#[derive(Clone, Debug)]
pub struct Finding {
    anomaly: Anomaly,
    /// The index of the operation that shows the first case.
    pub(crate) op: u32,
    count: usize,
    pub(crate) cases: Vec<String>,
}

impl Finding {
    fn has_room(&self) -> bool {
        self.cases.len() < MAX_CASES || self.anomaly.name == LOST.name
    }
}

#[derive(Clone, Debug, Default)]
pub struct Report {
    /// The gravest comes first.
    pub findings: Vec<Finding>,
    /// Why a history without findings is not known to be valid.
    pub doubt: Option<String>,
    /// True if faults can cause this doubt in a correct system. A run is then only counted as one without a verdict.
    pub(crate) is_excused: bool,
    /// What was checked, in numbers.
    pub(super) summary: String,
    /// True if the final reads have not reached the end of a log or a queue.
    pub(super) is_unfinished: bool,
}

impl Report {
    pub(super) fn undecided(doubt: String) -> Self {
        Self { doubt: Some(doubt), ..Self::default() }
    }

    /// Counts a case of `anomaly`, which the operation `op` shows.
    pub(super) fn note(&mut self, anomaly: Anomaly, op: u32, case: &dyn Fn() -> String) {
        let finding = self.finding(anomaly, op);
        finding.count += 1;
        if finding.has_room() {
            finding.cases.push(case());
        }
    }

    /// The finding of `anomaly`. If it is new, `op` shows it.
    fn finding(&mut self, anomaly: Anomaly, op: u32) -> &mut Finding {
        let place = self.findings.iter().position(|found| found.anomaly.name == anomaly.name).unwrap_or_else(|| {
            let place = self.findings.partition_point(|found| found.anomaly.rank <= anomaly.rank);
            self.findings.insert(place, Finding { anomaly, op, count: 0, cases: Vec::new() });
            place
        });
        &mut self.findings[place]
    }

    /// Adds the findings of an independent part of the history. Each case begins with the `name` of that part.
    #[cfg(feature = "check")]
    pub(super) fn add_findings(&mut self, name: &str, part: Self) {
        for Finding { anomaly, op, count, cases } in part.findings {
            let finding = self.finding(anomaly, op);
            finding.count += count;
            for case in cases {
                let separator = if case.contains('\n') { "\n" } else { " " };
                finding.cases.extend(finding.has_room().then(|| format!("{name}:{separator}{case}")));
            }
        }
    }

    pub(super) fn count(&self, anomaly: Anomaly) -> usize {
        self.findings.iter().find(|found| found.anomaly.name == anomaly.name).map_or(0, |found| found.count)
    }

    /// Sets the [`doubt`](Self::doubt) if `is_so`, unless there is one.
    pub(super) fn doubt_if(&mut self, is_so: bool, doubt: &str) {
        if is_so && self.doubt.is_none() {
            self.doubt = Some(doubt.to_owned());
        }
    }

    /// The names of the anomalies, each with the number of its cases.
    #[cfg(any(test, feature = "check"))]
    pub fn anomalies(&self) -> impl Iterator<Item = (&'static str, usize)> {
        self.findings.iter().map(|found| (found.anomaly.name, found.count))
    }

    /// The findings with up to `most_cases` each, and the summary. The first line depends only on the gravest anomaly.
    pub fn text(&self, most_cases: usize) -> String {
        let mut text = String::new();
        for Finding { anomaly, count, cases, .. } in &self.findings {
            let _ = writeln!(text, "{}: {}", anomaly.name, anomaly.meaning);
            for line in cases.iter().take(most_cases).flat_map(|case| case.lines()) {
                let _ = writeln!(text, "  {line}");
            }
            if let more @ 1.. = count - cases.len().min(most_cases) {
                let _ = writeln!(text, "  and {more} more");
            }
        }
        if let Some(doubt) = self.doubt.as_ref().filter(|_| self.findings.is_empty()) {
            let _ = writeln!(text, "{doubt}");
        }
        (text + &self.summary).trim_end().to_owned()
    }
}

/// Draws a cycle. Each element is a node, and why it comes before the next.
pub(super) fn picture(cycle: &[(String, String)]) -> String {
    // A failure is indented by up to this much, and wrapped again.
    const MARGIN: usize = WIDTH / 5;
    let mut text = String::new();
    for (place, (node, reason)) in cycle.iter().enumerate() {
        for (number, line) in wrapped(node, MARGIN).lines().enumerate() {
            let left = match (place, number) {
                (0, 0) => "┌─▶ ",
                (_, 0) => "│   ",
                _ => "│    │  ",
            };
            let _ = writeln!(text, "{left}{}", line.trim_start());
        }
        for line in wrapped(reason, MARGIN).lines() {
            let _ = writeln!(text, "│    │  {}", line.trim_start());
        }
        text += if place + 1 < cycle.len() { "│    ▼\n" } else { "└────┘" };
    }
    text
}
