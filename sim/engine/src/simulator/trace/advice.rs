//! Findings that are counted, and fail no run: mostly deviations that can cost only time.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::model::findings::{Code, Finding};

/// A warning: one kind of finding that fails no run, with the number of runs that had it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Advice {
    pub(crate) checker: String,
    /// The name of the code of its findings.
    pub code: String,
    pub(crate) runs: u64,
    /// The seed of the first run that had the finding. `example` is the finding's text in that run.
    pub seed: u64,
    pub example: String,
    /// What the user can do. Only stored results of earlier versions have it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    remedy: String,
}

impl Advice {
    pub(crate) fn of(finding: &Finding, seed: u64) -> Self {
        let (checker, code) = (finding.checker().to_owned(), finding.code().name().to_owned());
        Self { checker, code, runs: 1, seed, example: finding.text(), remedy: String::new() }
    }

    /// Adds these runs to the entry of `all` with the same code, or appends a new entry.
    pub(crate) fn add_to(&self, all: &mut Vec<Self>) {
        match all.iter_mut().find(|known| known.code == self.code) {
            Some(known) => known.runs += self.runs,
            None => all.push(self.clone()),
        }
    }

    /// True if it says that a run may not replay.
    #[doc(hidden)]
    pub fn is_of_preemption(&self) -> bool {
        self.code == Code::Preempted.name()
    }

    /// The text of the warning, without a final full stop. `place` names the runs that had it.
    pub fn in_words(&self, place: &str) -> String {
        let Self { checker, example, remedy, code, .. } = self;
        let remedy = if !remedy.is_empty() {
            remedy
        } else if code == Code::RepeatedWork.name() {
            "If that work is normal, raise storm_after"
        } else if code == Code::StalledBetweenRounds.name() {
            "If that happens in many runs, raise timeout"
        } else if self.is_of_preemption() {
            "If that thread only computes, raise the limit"
        } else if code == Code::PutCommittedTwice.name() {
            "That is safe only if the state machine skips the copy, and no run has shown that"
        } else if code == Code::DropsRelayedRead.name() || code == Code::NeverRests.name() {
            "That can cost only time"
        } else if checker == "calm" {
            "That can cost only time. With `Rules::strict`, or with `CALM` in `CHECKERS`, it fails the run"
        } else {
            "That can cost only time. With `Rules::strict`, it fails the run"
        };
        format!("advice of {checker}, in {place}: {example}. {remedy}")
    }
}

impl fmt::Display for Advice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let others = if self.runs > 1 { format!(" and {} more", self.runs - 1) } else { String::new() };
        f.write_str(&self.in_words(&format!("seed {:#x}{others}", self.seed)))
    }
}
