//! The JSON document of a campaign.

use serde::Serialize;
use serde_json::{Map, Value};

use super::counters;
use super::report::{Missing, Reporter};
use super::tally::{FailingRun, Group, Tally};
use super::triage::{DistinctFailure, Triage};
use crate::analysis::report::active_checkers::ActiveCheckers;
use crate::analysis::report::conclusion::{Conclusion, Verdict};
use crate::analysis::run::goals::all_never_met;
use crate::command_line::output::hex;
use sim_engine::base::map_of;
use sim_engine::model::findings::Failure;
use sim_engine::simulator::trace::advice::Advice;
use sim_engine::simulator::trace::fact_counts::FactCounts;
use sim_engine::simulator::trace::requests::RequestTotals;
use sim_engine::simulator::trace::stages::StageCounts;

/// What `fuzz --json` and `merge --json` print.
#[derive(Serialize)]
pub(super) struct Document<'a> {
    verdict: Verdict,
    #[serde(flatten)]
    conclusion: &'a Conclusion,
    scenario: &'a str,
    /// The checkers that were switched off.
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    without: &'a [&'static str],
    /// The checkers that were active. Empty with `other_plans`, since shards do not record them.
    checkers: &'a [&'static str],
    /// What each of them lacks, if it checks only a part of its rule.
    checked_in_part: Map<String, Value>,
    subject: &'a str,
    first_seed: u64,
    seeds: u64,
    guided: bool,
    runs: u64,
    events: u64,
    deliveries: u64,
    virtual_ms: u64,
    wall_ms: u64,
    nodes: [u8; 2],
    trace_hash: String,
    elections: u64,
    commits: u64,
    recoveries: u64,
    operations: u64,
    /// For each workload, the successes of each operation, and the requests that the simulator has refused.
    #[serde(skip_serializing_if = "RequestTotals::is_empty")]
    requests: &'a RequestTotals,
    repeats: u64,
    keys_left_open: u64,
    unknown: u64,
    faults: Map<String, Value>,
    /// The runs of each recipe.
    recipes: Map<String, Value>,
    features: Map<String, Value>,
    /// How often each rare state was reached.
    marks: Map<String, Value>,
    /// How often real servers have ended, by cause.
    #[serde(skip_serializing_if = "Map::is_empty")]
    exits: Map<String, Value>,
    /// The stack traces that they have printed, by message.
    #[serde(skip_serializing_if = "Map::is_empty")]
    tracebacks: Map<String, Value>,
    #[cfg(feature = "os")]
    #[serde(flatten)]
    of_servers: Map<String, Value>,
    advice: &'a [Advice],
    #[serde(skip_serializing_if = "Option::is_none")]
    raft_facts: Option<&'a FactCounts>,
    /// The runs that have had each stage of the recovery phase, and those in which it was left out.
    stages: &'a StageCounts,
    never_met: Vec<String>,
    states: States,
    missing: &'a [Missing],
    /// The shards that another build of the program has run.
    other_builds: &'a [u64],
    /// True if the shards ran other plans than this program draws. Only their program can then replay a seed.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    other_plans: bool,
    /// How many runs failed, without known failures.
    failed_runs: u64,
    /// How many runs failed in a known way (`--known`). They are not among `failures`.
    known_failures: u64,
    /// Each failing run. With `--forever`, only the example of each distinct failure.
    failures: Vec<FailureRow<'a>>,
    /// The distinct failures, each with its shortest run.
    ways: &'a [DistinctFailure],
    version: &'a str,
}

#[derive(Serialize)]
struct FailureRow<'a> {
    seed: u64,
    #[serde(flatten)]
    failure: &'a Failure,
    /// The events of all runs up to this failure, in the order of seeds. `None` with `--forever`.
    events_until: Option<u64>,
    /// True if guidance has changed the run. Then `replay` repeats the shortest run with the same signature.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    changed: bool,
    replay: String,
}

#[derive(Serialize)]
struct States {
    distinct: u64,
    new_in_last_tenth: u64,
    /// The runs that reached a state which no other run reached. `None` for a guided campaign.
    runs_with_own_state: Option<usize>,
}

impl<'a> Document<'a> {
    pub(super) fn new(
        reporter: &'a Reporter<'_>,
        tally: &'a Tally,
        checkers: &'a ActiveCheckers,
        conclusion: &'a Conclusion,
        triage: &'a Triage,
    ) -> Self {
        let subject = reporter.scenario.subject();
        let (Reporter { session, scenario, .. }, report) = (reporter, &tally.report);
        let (least, most) = report.nodes.unwrap_or_default();
        let active = if reporter.has_other_plans { &[] } else { &checkers.active[..] };
        let lacks = active.iter().map(|name| ((*name).to_owned(), checkers.lacks(name)));
        Self {
            verdict: conclusion.verdict(),
            conclusion,
            scenario: scenario.name,
            without: scenario.off().unwrap_or_default(),
            checkers: active,
            checked_in_part: map_of(lacks.filter(|(_, what)| !what.is_empty()).map(|(name, what)| (name, what.into()))),
            subject: subject.name,
            first_seed: tally.first_seed(),
            seeds: tally.seed_count(),
            guided: reporter.is_guided,
            runs: report.runs,
            events: report.totals.events,
            deliveries: report.totals.deliveries,
            virtual_ms: tally.virtual_time.as_millis() as u64,
            wall_ms: tally.wall.as_millis() as u64,
            nodes: [least, most],
            trace_hash: hex(report.trace_hash),
            elections: report.totals.elections,
            commits: report.totals.commits,
            recoveries: report.totals.recoveries,
            operations: report.totals.operations,
            requests: &report.totals.features.requests,
            repeats: report.totals.repeats,
            keys_left_open: report.totals.keys_left_open,
            unknown: report.unknown,
            faults: map_of(
                counters::fault_counts(scenario, &report.totals.faults)
                    .into_iter()
                    .map(|(class, count)| (class.name().to_owned(), count.into())),
            ),
            features: map_of(
                (0..)
                    .zip(subject.features)
                    .filter(|(_, name)| !subject.marks.contains(name))
                    .map(|(feature, name)| ((*name).to_owned(), report.totals.features.of(feature).into())),
            ),
            marks: map_of(
                counters::marks(subject, &report.totals).map(|(name, count)| (name.to_owned(), count.into())),
            ),
            recipes: map_of(report.totals.features.recipes.0.iter().map(|(name, runs)| (name.clone(), (*runs).into()))),
            exits: map_of(report.totals.features.exits.0.iter().map(|(cause, count)| (cause.clone(), (*count).into()))),
            tracebacks: map_of(
                report.totals.features.traces.0.iter().map(|(text, count)| (text.clone(), (*count).into())),
            ),
            #[cfg(feature = "os")]
            of_servers: super::servers::keys(tally),
            advice: &report.totals.features.advice,
            raft_facts: report.totals.features.raft_facts.as_deref(),
            stages: &report.totals.features.stages,
            never_met: all_never_met(scenario, report),
            states: States {
                distinct: tally.coverage.distinct(),
                new_in_last_tenth: tally.new_in_last_tenth(),
                runs_with_own_state: (!reporter.is_guided).then(|| tally.coverage.seeds_with_own_states().len()),
            },
            missing: &reporter.missing,
            other_builds: &reporter.other_builds,
            other_plans: reporter.has_other_plans,
            failed_runs: reporter.failed(tally),
            known_failures: tally.failed(|_| true) - reporter.failed(tally),
            failures: failure_rows(reporter, tally),
            ways: &triage.ways,
            version: session.version,
        }
    }
}

fn failure_rows<'a>(reporter: &Reporter<'_>, tally: &'a Tally) -> Vec<FailureRow<'a>> {
    let (_, groups) = reporter.known_and_others(tally);
    if tally.is_endless() {
        let row = |group: &'a Group| FailureRow {
            seed: group.seed,
            failure: &group.failure,
            events_until: None,
            changed: group.tape.is_some(),
            replay: reporter.replay_of(group),
        };
        return groups.into_iter().map(row).collect();
    }
    let examples: Vec<_> = groups.iter().map(|group| (&group.failure.signature, reporter.replay_of(group))).collect();
    let row = |&FailingRun { seed, ref failure, events_until, is_changed }: &'a FailingRun| {
        let (_, example) = examples.iter().find(|(signature, _)| **signature == failure.signature)?;
        let replay = if is_changed { example.clone() } else { reporter.session.replay(seed, &reporter.options) };
        Some(FailureRow { seed, failure, events_until: Some(events_until), changed: is_changed, replay })
    };
    tally.details.failing.iter().filter_map(row).collect()
}
