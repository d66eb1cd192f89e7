//! Finds out whether a campaign has checked less than it seems, because of how its subject is connected.
//!
//! Each text says what to change, and has no final full stop.

use super::active_checkers::ActiveCheckers;
use crate::analysis::run::{AnyScenario, CampaignReport};
use sim_engine::base::GROWTH;
use sim_engine::model::findings::Code;
use sim_engine::simulator::trace::Totals;
use sim_engine::simulator::trace::advice::Advice;

/// From this many runs on, what a subject declares must have occurred.
pub(super) const RUNS_THAT_SHOW_ALL: u64 = 100;

/// The mistakes that even one run shows.
pub(super) fn mistakes(scenario: &AnyScenario, report: &CampaignReport, checkers: &ActiveCheckers) -> Vec<String> {
    let (source, features) = (&scenario.source, &report.totals.features);
    let signs = scenario.subject().options.signs.iter();
    let missing = signs.filter(|sign| features.of(sign.after.into()) > 0 && features.of(sign.shown.into()) == 0);
    let mut all = Vec::from_iter(missing.map(|sign| sign.problem.to_owned()));
    if source.is_standard && checkers.names_sizes && source.long_one_in == 0 && !source.is_off(GROWTH) {
        all.push(format!(
            "the nodes name sizes, but no run is long enough to check them. Name them from the start of a node on, or \
             call Scenario::with_long_runs. Otherwise opt out: without(&[\"{GROWTH}\"])"
        ));
    }
    let has_facts = features.raft_facts.as_ref().is_some_and(|counts| counts.facts > 0);
    if source.is_standard && checkers.reads_nothing && !has_facts && !source.is_off("linearizability") {
        all.push(
            "no checker reads the answers to clients, so any answer passes. Implement `access` and `outcome`, a model, \
             an invariant or a condition. To test only progress, opt out: without(&[\"linearizability\"])"
                .to_owned(),
        );
    }
    all
}

/// What has not occurred, and may need more runs.
pub(super) fn absences(scenario: &AnyScenario, report: &CampaignReport) -> Vec<String> {
    let (source, runs) = (&scenario.source, report.runs);
    let is_missing = |name: &str| {
        let feature = scenario.subject().features.iter().position(|known| *known == name);
        feature.is_some_and(|feature| report.totals.features.of(feature) == 0)
    };
    // A feature may need the nodes or the faults that the user has left out.
    let declared =
        source.declared_features.iter().filter(|(_, checker)| source.fixed.is_whole() && !source.is_off(checker));
    let features = declared.filter(|(name, _)| is_missing(name)).map(|(name, checker)| {
        format!(
            "in {runs} runs it never happened that {name}, so that is not tested. If it needs a lower threshold, use \
             sim::knob. Otherwise remove its declaration, or opt out: without(&[\"{checker}\"])"
        )
    });
    features.chain(unexplained_copy(&report.totals)).collect()
}

/// Says that a put was committed twice, unless a state machine was seen to skip such a copy.
pub(crate) fn unexplained_copy(totals: &Totals) -> Option<String> {
    let copy = totals.features.advice.iter().find(|advice| is_about_copy(advice));
    let Advice { example, seed, .. } = copy.filter(|_| totals.features.evidence.skipped_puts == 0)?;
    Some(format!(
        "in seed {seed:#x}, {example}. That is safe only if the state machine skips the copy, and no value has shown \
         that. If it does, opt out: without(&[\"exactly_once\"])"
    ))
}

pub(crate) fn is_about_copy(advice: &Advice) -> bool {
    advice.code == Code::PutCommittedTwice.name()
}
