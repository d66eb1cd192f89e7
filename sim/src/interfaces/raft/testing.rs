//! Seeds and property tests for a [`Raft`].

use super::{Node, Raft, Rules};
use crate::analysis::run::campaign::CampaignReport;
use crate::analysis::run::scenario::Scenario;
use crate::nemesis::Nemesis;
use sim_engine::simulator::subject::{Subject, Synchronous};

/// A [`Raft`] that is ready to run: [`Node<R>`], or [`Synchronous<Node<R>>`] if it waits for its writes.
#[diagnostic::on_unimplemented(note = "for a type that implements `Raft`, name `sim::raft::Node<{Self}>`")]
pub trait Connected: Subject {
    /// The `RULES` of the wrapped Raft.
    const RULES: Rules;
}

impl<R: Raft> Connected for Node<R> {
    const RULES: Rules = R::RULES;
}

impl<R: Raft> Connected for Synchronous<Node<R>> {
    const RULES: Rules = R::RULES;
}

/// Runs the seeds `0..seeds` with the default settings, all faults of [`Nemesis::raft`], and all checkers that the
/// [`Rules`] allow.
///
/// # Panics
/// If a run fails. [`sim::check`](crate::check) has the details.
#[track_caller]
pub fn check<S: Connected<Settings: Default>>(seeds: u64) -> CampaignReport {
    crate::interfaces::cargo_test::check::check(&scenario::<S>(Nemesis::raft(), S::Settings::default()), seeds)
}

/// The scenario of [`check`] with other faults or settings. The operations of the [`Rules`] replace those of `nemesis`.
#[must_use]
pub fn scenario<S: Connected>(nemesis: Nemesis, settings: S::Settings) -> Scenario<S> {
    let rules = S::RULES;
    Scenario::standard("faults", rules.fit(nemesis), settings, rules.election_timeout_ns)
        .declaring(rules.declared_features())
}

/// A strategy for proptest: any plan of `nemesis`, with the operations and the opt-outs of the [`Rules`]. Run it with
/// [`check_plan`](crate::strategies::check_plan).
#[cfg(feature = "proptest")]
pub fn any_plan<S: Connected>(
    nemesis: Nemesis,
    settings: S::Settings,
) -> impl proptest::strategy::Strategy<Value = sim_engine::model::plan::Plan<S::Settings>> {
    let (rules, mut nemesis) = (S::RULES, S::RULES.fit(nemesis));
    crate::analysis::run::supported::add_supported_faults(
        &mut nemesis,
        &sim_engine::simulator::subject::AnySettings::of::<S>(settings.clone()),
    );
    nemesis.remove(&Vec::from_iter(rules.options.without.names()));
    let plans = crate::interfaces::cargo_test::strategies::any_plan_of(
        nemesis,
        proptest::strategy::Just(settings),
        rules.election_timeout_ns,
    );
    proptest::strategy::Strategy::prop_map(plans, move |mut plan| {
        plan.limit_drift(rules.options.lease_drift_ppm.map_or(u64::MAX, u64::from));
        plan
    })
}
