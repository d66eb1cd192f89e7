//! `check --raft`: checks Raft's rules in the log files of servers.

use std::fmt::Write;
use std::path::PathBuf;
use std::process::ExitCode;

use serde::Serialize;

use super::exit;
use super::numbers::{counted, grouped};
use super::output::{print, print_json};
use crate::base::{MAX_HOSTS, Names, NodeId, SCREEN_WIDTH, one_line, wrapped_within};
use crate::findings::{Code, Failed};
use crate::raft_facts::{Checker, FactCounts, Patterns, Place, RULES, Reader};
use crate::report::conclusion::{Cause, Conclusion, Verdict};
use crate::workload::read_text;

const WITHOUT_CLOCKS: &str = "No clock is trusted, and the rules above need none. Whether servers catch up after \
    faults is checked only in the simulator.";

/// A line break and the first bytes of gzip, once they are decoded as text.
const PACKED_PART: &str = "\n\x1f\u{fffd}\x08";

/// The first contradiction of a kind.
#[derive(Serialize)]
struct Violation {
    #[serde(skip)]
    code: Code,
    checker: &'static str,
    detail: String,
    lines: [String; 2],
}

#[derive(Default, Serialize)]
struct Report {
    violations: Vec<Violation>,
    raft_facts: FactCounts,
    #[serde(flatten)]
    conclusion: Conclusion,
}

#[derive(Serialize)]
struct Document<'a> {
    verdict: Verdict,
    #[serde(flatten)]
    report: &'a Report,
}

/// Each of `own` is a kind of fact and its pattern, with `=` in between.
pub(super) fn run(files: &[PathBuf], library: &str, own: &[String], as_json: bool) -> Result<ExitCode, String> {
    let mut patterns = Patterns::default();
    for text in own {
        let (kind, pattern) = text.split_once('=').ok_or_else(|| format!("--pattern: `{text}` is not KIND=REGEX"))?;
        patterns.add(kind, pattern).map_err(|problem| format!("--pattern: {problem}"))?;
    }
    patterns.add_library(library).map_err(|problem| format!("--raft: {problem}"))?;
    let report = Report::of(files, &patterns)?;
    let printed = match as_json {
        true => print_json(&Document { verdict: report.conclusion.verdict(), report: &report }),
        false => print(&report.text(files.len())),
    };
    exit::conclude(exit::of(&report.conclusion), printed.err().as_slice())
}

/// The names of the servers, which are the paths of their files.
fn names_of(files: &[PathBuf]) -> Result<Names, String> {
    if files.len() > MAX_HOSTS {
        return Err(format!("there are {} files, and the limit is {MAX_HOSTS}: one for each server", files.len()));
    }
    let real: Vec<_> = files.iter().map(|file| file.canonicalize().unwrap_or_else(|_| file.clone())).collect();
    match (0..files.len()).find(|place| real[..*place].contains(&real[*place])) {
        Some(place) => Err(format!("{}: it is named twice, and would count as two servers", files[place].display())),
        None => Ok(Names::new(files.iter().map(|file| one_line(&file.to_string_lossy())).collect())),
    }
}

impl Report {
    fn of(files: &[PathBuf], patterns: &Patterns) -> Result<Self, String> {
        let _names = names_of(files)?.enter();
        let (mut report, mut checker, mut silent) = (Self::default(), Checker::default(), Vec::new());
        for (node, file) in (0..).map(NodeId).zip(files) {
            let text = read_text(file).map_err(|error| format!("{node}: {error}"))?;
            let (mut reader, before) = (Reader::new(patterns, false), checker.results.counts.facts);
            if text.contains(PACKED_PART) {
                return Err(format!("{node}: a part of it is compressed; join rotated files with `zcat -f`"));
            }
            let line_break = if text.contains('\n') { '\n' } else { '\r' };
            for (number, line) in (1..).zip(text.split_inclusive(line_break)) {
                for (fact, quoted) in reader.read(line.trim_end_matches(['\n', '\r']), !line.ends_with(line_break)) {
                    checker.take(node, Place::Line(number), &fact, quoted);
                    report.take_contradictions(&mut checker);
                }
            }
            silent.extend((checker.results.counts.facts == before).then(|| node.to_string()));
        }
        checker.finish();
        report.take_contradictions(&mut checker);
        let (counts, conclusion) = (checker.results.counts, &mut report.conclusion);
        let is_alone =
            (files.len() - silent.len() < 2).then_some("only one file has facts, and each server needs its own");
        if let Some(why) = counts.why_untested(patterns).or(is_alone).filter(|_| report.violations.is_empty()) {
            conclusion.add_gap(Cause::NothingTested, why.to_owned());
        }
        conclusion.warnings = counts.warnings();
        conclusion.warnings.extend(counts.idle_patterns(patterns).filter(|_| conclusion.gaps.is_empty()));
        if !silent.is_empty() && counts.facts > 0 {
            conclusion.warnings.push(format!("no fact was found in {}", silent.join(", ")));
        }
        Ok(Self { raft_facts: counts, ..report })
    }

    fn take_contradictions(&mut self, checker: &mut Checker) {
        for contradiction in checker.results.contradictions.drain(..) {
            let (finding, code) = (&contradiction.finding, contradiction.finding.code());
            if self.violations.iter().all(|known| known.code != code) {
                self.conclusion.add_failure(&Failed::of(finding, "", 0, 0));
                let (checker, detail, lines) = (finding.checker(), finding.text(), contradiction.lines());
                self.violations.push(Violation { code, checker, detail, lines });
            }
        }
    }

    fn text(&self, files: usize) -> String {
        let (counts, fitted) = (&self.raft_facts, |words: &str| wrapped_within(words, 0, SCREEN_WIDTH));
        let mut text = format!("{} in {}:\n", counted(counts.facts, "fact"), counted(files as u64, "file"));
        for rule in &RULES {
            let missing = rule.missing_lines(counts);
            let result = match (rule.evidence)(counts) {
                _ if self.violations.iter().any(|violation| violation.checker == rule.checker) => "VIOLATED".to_owned(),
                _ if !rule.is_active(counts) => "NOT CHECKED".to_owned(),
                0 => format!("NOT TESTED: no {}", rule.unit),
                count => {
                    format!("{} {}{}", grouped(count), rule.unit, if missing.is_empty() { "" } else { "; IN PART" })
                }
            };
            let _ = writeln!(text, "  {:<21} {result}", rule.checker);
            text.extend(missing.iter().map(|line| format!("      needs {line}\n")));
        }
        let _ = writeln!(text, "{}\n", fitted(WITHOUT_CLOCKS));
        for Violation { checker, detail, lines: [one, other], .. } in &self.violations {
            let _ = writeln!(text, "{checker}: {detail}\n| {one}\n| {other}\n");
        }
        text.extend(self.conclusion.warnings.iter().map(|warning| fitted(&format!("Warning: {warning}.")) + "\n\n"));
        text + &match (self.conclusion.verdict(), self.conclusion.gaps.first()) {
            (Verdict::Failed, _) => {
                "FAILED: lines contradict each other. The first pair of each kind is shown.".to_owned()
            }
            (_, Some(gap)) => fitted(&format!("INCOMPLETE: {}.", gap.text)),
            _ => "Nothing was violated: no two lines contradict each other.".to_owned(),
        }
    }
}
