//! Keeps the findings that do not end a run: under `sim::raft`, and in a calm time whose checker is not asked for.

use super::CALM;
use crate::findings::{Code, Failure, Finding};
use crate::subject::SubjectInfo;
use crate::trace::advice::Advice;

#[derive(Clone, Debug, Default)]
pub(super) struct Adviser {
    /// True if all that costs only time is advice.
    is_lenient: bool,
    /// All findings of these checkers are advice.
    own_checkers: &'static [&'static str],
    expected: Option<&'static str>,
    /// The first of each code.
    found: Vec<Finding>,
}

impl Adviser {
    pub(super) fn of(subject: &SubjectInfo) -> Self {
        let of_calm: &[_] = if subject.asks_for(CALM) { &[] } else { &[CALM.name] };
        let (advice, expected) = (subject.options.advice, subject.expected);
        Self { is_lenient: advice.is_some(), own_checkers: advice.unwrap_or(of_calm), expected, found: Vec::new() }
    }

    /// Returns false if `finding` is no advice.
    pub(super) fn keep(&mut self, finding: &Finding) -> bool {
        let code = finding.without_verdict().code();
        let is_allowed = self.is_lenient && code.costs_only_time()
            || code == Code::PutCommittedTwice
            || self.own_checkers.contains(&finding.checker());
        let is_advice =
            is_allowed && self.expected.is_none_or(|expected| !Failure::of(finding, "", 0, 0).has_signature(expected));
        if is_advice && self.found.iter().all(|known| known.code() != code) {
            self.found.push(finding.without_verdict().clone());
        }
        is_advice
    }

    pub(super) fn found(&self, seed: u64) -> impl Iterator<Item = Advice> {
        self.found.iter().map(move |finding| Advice::of(finding, seed))
    }
}
