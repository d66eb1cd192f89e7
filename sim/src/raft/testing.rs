//! Seeds and property tests for a [`Raft`].

use super::{Node, Raft, Rules};
use crate::plan::Nemesis;
use crate::run::campaign::CampaignReport;
use crate::run::scenario::Scenario;
use crate::subject::{Subject, Synchronous};

/// A [`Raft`] that is ready to run: [`Node<R>`], or [`Synchronous<Node<R>>`] if it waits for its writes.
#[diagnostic::on_unimplemented(note = "for a type that implements `Raft`, name `sim::raft::Node<{Self}>`")]
pub trait Connected: Subject {
    /// Those of the Raft.
    const RULES: Rules;
}

impl<R: Raft> Connected for Node<R> {
    const RULES: Rules = R::RULES;
}

impl<R: Raft> Connected for Synchronous<Node<R>> {
    const RULES: Rules = R::RULES;
}

/// Runs so many seeds with the default settings, all faults of [`Nemesis::raft`], and all checkers that the [`Rules`]
/// allow. It warns of each declared feature that no run has used.
///
/// # Panics
/// If a run fails. [`sim::check`](crate::check) has the details.
#[track_caller]
pub fn check<S: Connected<Settings: Default>>(seeds: u64) -> CampaignReport {
    crate::cargo_test::check::check(&scenario::<S>(Nemesis::raft(), S::Settings::default()), seeds)
}

/// The scenario of [`check`] with other faults or settings. The operations of the [`Rules`] replace those of `nemesis`.
#[must_use]
pub fn scenario<S: Connected>(nemesis: Nemesis, settings: S::Settings) -> Scenario<S> {
    let (rules, nemesis) = (S::RULES, S::RULES.fit(nemesis));
    let untried = rules.untried(&nemesis);
    let scenario = Scenario::standard("faults", nemesis, settings, rules.election_timeout_ns);
    scenario.warning_of_unused(rules.feature_names()).leaving_out(untried)
}

/// A strategy for proptest: any plan of `nemesis`, with the operations of the [`Rules`]. Run it with
/// [`check_plan`](crate::strategies::check_plan).
#[cfg(feature = "proptest")]
pub fn any_plan<S: Connected>(
    nemesis: Nemesis,
    settings: S::Settings,
) -> impl proptest::strategy::Strategy<Value = crate::plan::Plan<S::Settings>> {
    let (rules, settings) = (S::RULES, proptest::strategy::Just(settings));
    crate::cargo_test::strategies::any_plan_of(rules.fit(nemesis), settings, rules.election_timeout_ns)
}
