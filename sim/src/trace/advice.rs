//! Findings that are counted, and fail no run: mostly deviations that can cost only time.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::findings::{Code, Finding};

/// One kind of deviation, in one run or in many.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct Advice {
    pub(crate) checker: String,
    /// The name of the code of its findings.
    pub(crate) code: String,
    pub(crate) runs: u64,
    /// The first run that had it, and the text of its finding there.
    pub(crate) seed: u64,
    pub(crate) example: String,
    /// What the user can do. Empty for what can cost only time.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    remedy: String,
}

impl Advice {
    pub(crate) fn of(finding: &Finding, seed: u64) -> Self {
        let (checker, code) = (finding.checker().to_owned(), finding.code().name().to_owned());
        Self { checker, code, runs: 1, seed, example: finding.text(), remedy: String::new() }
    }

    /// For a stall, whose report is cut to its first line.
    pub(crate) fn with_remedy(self, remedy: String) -> Self {
        Self { example: self.example.lines().next().unwrap_or_default().to_owned(), remedy, ..self }
    }

    pub(crate) fn add_to(&self, all: &mut Vec<Self>) {
        match all.iter_mut().find(|known| known.code == self.code) {
            Some(known) => known.runs += self.runs,
            None => all.push(self.clone()),
        }
    }
}

/// A warning, without its final full stop.
impl fmt::Display for Advice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { checker, runs, seed, example, .. } = self;
        let others = if *runs > 1 { format!(" and {} more", runs - 1) } else { String::new() };
        write!(f, "advice of {checker}, in seed {seed:#x}{others}: {example}. ")?;
        if !self.remedy.is_empty() {
            return f.write_str(&self.remedy);
        }
        if self.code == Code::RepeatedWork.name() {
            return write!(f, "If that work is normal, raise storm_after");
        }
        if self.code == Code::StalledBetweenRounds.name() {
            return write!(f, "If that happens in many runs, raise timeout");
        }
        if self.code == Code::PutCommittedTwice.name() {
            return write!(
                f,
                "That is safe only if the state machine skips it. With `Rules::puts_once`, it fails the run"
            );
        }
        let or_calm = if checker == "calm" { ", or with `CALM` in `CHECKERS`" } else { "" };
        write!(f, "That can cost only time. With `Rules::strict`{or_calm}, it fails the run")
    }
}
