//! Keeps the findings that do not end a run: under `sim::raft`, and in a calm time whose checker is not asked for.

use super::CALM;
use crate::findings::{Code, Failed, Finding};
use crate::subject::SubjectInfo;
use crate::trace::advice::Advice;

#[derive(Clone, Debug)]
pub(super) struct Adviser {
    /// True if all that costs only time is advice.
    is_lenient: bool,
    own_checkers: &'static [&'static str],
    /// True if the subject may commit a put twice.
    may_repeat_puts: bool,
    expected: Option<&'static str>,
    /// The first of each code.
    found: Vec<Finding>,
}

impl Adviser {
    /// `None` if every finding fails a run of `subject`.
    pub(super) fn of(subject: &SubjectInfo) -> Option<Self> {
        let of_calm = subject.options.has_lasting_faults && !subject.asks_for(CALM);
        let may_repeat_puts = subject.options.has_plain_puts && !subject.options.has_puts_once;
        let own_checkers = subject.options.advice.or(of_calm.then_some(&[CALM.name]));
        let own_checkers = own_checkers.or(may_repeat_puts.then_some(&[]))?;
        Some(Self {
            is_lenient: subject.options.advice.is_some(),
            own_checkers,
            may_repeat_puts,
            expected: subject.expected,
            found: Vec::new(),
        })
    }

    /// Returns false if `finding` is no advice.
    pub(super) fn keep(&mut self, finding: &Finding) -> bool {
        let code = finding.without_verdict().code();
        let is_allowed = self.is_lenient && code.costs_only_time()
            || self.may_repeat_puts && code == Code::PutCommittedTwice
            || self.own_checkers.contains(&finding.checker());
        let is_advice =
            is_allowed && self.expected.is_none_or(|expected| !Failed::of(finding, "", 0, 0).has_signature(expected));
        if is_advice && self.found.iter().all(|known| known.code() != code) {
            self.found.push(finding.without_verdict().clone());
        }
        is_advice
    }

    pub(super) fn found(&self, seed: u64) -> impl Iterator<Item = Advice> {
        self.found.iter().map(move |finding| Advice::of(finding, seed))
    }
}
