//! What runs have shown. Exit codes, tests, text, JSON, JUnit and HTML only render a [`Conclusion`].
//!
//! `ledger.rs` draws it for a campaign, and `nearby/` for a tape. The commands `explore` and `check` fill in their own.

use serde::Serialize;

use sim_engine::model::findings::{Class, Failure};

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Verdict {
    Passed,
    Failed,
    /// Nothing has failed, but the runs did not test all that they should.
    Inconclusive,
}

/// Its texts have no final full stop.
#[derive(Default, Serialize)]
pub(crate) struct Conclusion {
    /// The class of the gravest failure.
    #[serde(skip)]
    pub(crate) gravest: Option<Class>,
    /// Why the runs are incomplete.
    pub(crate) gaps: Vec<Gap>,
    /// Doubts that do not change the verdict.
    pub(crate) warnings: Vec<String>,
}

#[derive(Clone, Serialize)]
pub(crate) struct Gap {
    pub(crate) cause: Cause,
    pub(crate) text: String,
}

/// `fuzz --help` lists them.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(not(feature = "command-line"), expect(dead_code))]
pub(crate) enum Cause {
    Interrupted,
    MissingSeeds,
    ChangedFiles,
    NeverMet,
    NoVerdict,
    NothingTested,
    FewVariations,
    OutdatedTape,
}

impl Conclusion {
    pub(crate) fn add_failure(&mut self, failure: &Failure) {
        match failure.class() {
            Class::Undecided | Class::Limit => {
                self.add_gap(Cause::NoVerdict, format!("a run has ended without a verdict: {}", failure.signature));
            }
            class => self.gravest = self.gravest.into_iter().chain([class]).min(),
        }
    }

    pub(crate) fn add_gap(&mut self, cause: Cause, text: String) {
        self.gaps.push(Gap { cause, text });
    }

    pub(crate) fn verdict(&self) -> Verdict {
        match self.gravest {
            Some(_) => Verdict::Failed,
            None if self.gaps.is_empty() => Verdict::Passed,
            None => Verdict::Inconclusive,
        }
    }
}
