//! Makes a run again, to check that its seed or tape always gives the same run.

use super::AnyWorld;
use crate::analysis::run::RunReport;
use crate::trace::Divergence;
use crate::trace::divergence::{CAPTURED_STATE, HASH_ORDER, usual_causes};
use sim_engine::base::private_paths::hide;
use sim_engine::base::{Caller, IS_HERMETIC, Interest};
use sim_engine::model::findings::{Class, Code, Failure, Finding};
use sim_engine::model::plan::PlanError;

const UNCONTROLLED: &str = "a process has read something that the simulator does not control";

/// Creates a fresh copy of the run, before its first event.
type NewWorld<'a> = &'a dyn Fn() -> Result<AnyWorld, PlanError>;
/// Executes the run again, and returns it finished. If the argument is true, it records every event.
type Again<'a> = &'a dyn Fn(bool) -> Result<AnyWorld, PlanError>;

/// Repeats the run whose report is `first`, if it failed or `is_sampled`. Returns `first` if the runs agree, and
/// otherwise usually a report whose failure is a divergence.
pub(crate) fn repeated(first: RunReport, is_sampled: bool, world: NewWorld<'_>) -> Result<RunReport, PlanError> {
    let again = |is_recorded| world().map(|world| if is_recorded { world.recorded() } else { world }.finished());
    repeated_by(first, is_sampled, &again)
}

/// Like `repeated`, but the caller's `run` executes the repeats. Stories need this, since their script drives the run.
pub(crate) fn repeated_by(first: RunReport, is_sampled: bool, run: Again<'_>) -> Result<RunReport, PlanError> {
    // A replay is the first run of its process, so it initialises statics (see below). It is always repeated, so that
    // it reports the same run as the campaign did.
    let is_replay = || IS_HERMETIC && Caller::current().is_replay;
    if first.failure.is_none() && !is_sampled && !is_replay() || first.is_preempted() || Interest::is_lost_here() {
        return Ok(first);
    }
    let seed = first.seed;
    let keep = |failure: &Failure| Caller::current().keep(seed, &failure.signature, failure.with_detail(2));
    first.failure.iter().for_each(keep);
    let again = run(false)?;
    let second = RunReport::of(&again, seed);
    // Sizes of memory may differ between equal runs, for example with the random keys of a hash map.
    let grows = first.failure.as_ref().is_some_and(|failure| failure.code == Code::Grows);
    // An overlong computation is stopped by a real-time limit, so the stack in its failure may differ.
    let is_same_limit = matches!((&first.failure, &second.failure), (Some(first), Some(second))
        if first.class() == Class::Limit && first.signature == second.signature);
    // If the caller no longer waits for the result, the second run was cancelled, and differs for that reason.
    let must_differ = Interest::is_lost_here() || second.is_preempted();
    if second == first || must_differ || (grows || is_same_limit) && second.trace_hash == first.trace_hash {
        return Ok(first);
    }
    let changed = again.plan().settings.real_files().map(|files| files.changed());
    if let Some(report) = changed.and_then(|changed| of_real_servers(&first, &second, &changed)) {
        return Ok(report);
    }
    // A lazily initialised static may draw entropy or keys for a hash map, and so change what its node draws
    // afterwards. Then only the first run differs. If a third run equals the second, the second one counts.
    let keeps_failure = first
        .failure
        .as_ref()
        .is_none_or(|first| second.failure.iter().any(|second| second.signature == first.signature));
    // A node that panics leaves no record of what it has drawn.
    let may_have_drawn = again.has_drawn() || IS_HERMETIC && second.failure.is_some();
    if may_have_drawn && keeps_failure && RunReport::of(&run(false)?, seed) == second {
        second.failure.iter().for_each(keep);
        return Ok(second);
    }
    let _names = again.plan().settings.names().enter();
    let (mut failure, divergence) = divergence(run)?;
    if Interest::is_lost_here() {
        return Ok(first);
    }
    if let Some(seen) = first.failure.as_ref().or(second.failure.as_ref()) {
        failure.detail += &format!("\none of the runs fails: {}", seen.detail.lines().next().unwrap_or_default());
    }
    Ok(RunReport { failure: Some(failure), divergence: divergence.map(Box::new), ..first })
}

/// The report for two runs of real servers that differ, unless that is a limit of the simulator. `changed` are the real
/// files that have changed since a run read them.
fn of_real_servers(first: &RunReport, second: &RunReport, changed: &[String]) -> Option<RunReport> {
    // The server has failed, whatever it does another time.
    let has_failed = first.failure.as_ref().is_some_and(|it| !matches!(it.class(), Class::Limit | Class::Undecided));
    let mut report = if has_failed { first } else { (!changed.is_empty()).then_some(second)? }.clone();
    let cause = match changed {
        [] => UNCONTROLLED.to_owned(),
        _ => changed_files(changed),
    };
    if let Some(failure) = &mut report.failure {
        failure.detail += &format!("\ntwo runs of this seed differ, so it may not replay: {cause}");
    }
    Some(report)
}

/// Says that these real `files` have changed. There is at least one.
pub(crate) fn changed_files(files: &[String]) -> String {
    const MAX_NAMED: usize = 5;
    let (named, others) = files.split_at(files.len().min(MAX_NAMED));
    let others = if others.is_empty() { String::new() } else { format!(" and {} more", others.len()) };
    hide(&format!("{}{others} {} changed", named.join(", "), if files.len() == 1 { "has" } else { "have" }))
}

/// Records the run twice more. Returns the failure to report, and the first difference if these two runs have one.
fn divergence(run: Again<'_>) -> Result<(Failure, Option<Divergence>), PlanError> {
    let (first, second) = (run(true)?, run(true)?);
    let divergence = Divergence::between(first.records(), second.records());
    let (mut event, mut at_ns) = (first.events(), first.now_ns());
    let mut difference = "the run did not repeat itself, and then it did".to_owned();
    let mut report = difference.clone();
    if let Some(found) = &divergence {
        at_ns = found.first.as_ref().or(found.second.as_ref()).map_or(at_ns, |record| record.at_ns);
        (event, difference, report) = (found.event, found.difference.name().to_owned(), found.to_string());
    }
    // For real processes, the simulator guarantees determinism. A difference is then its fault, not the subject's.
    let finding = if first.subject().platform.promises_determinism {
        Finding::Uncontrolled { report: format!("{report}\n{UNCONTROLLED}") }
    } else if first.plan().settings.layout().is_some() {
        let report = format!("{}\n{CAPTURED_STATE}\nother {}", report.trim_end_matches(HASH_ORDER), usual_causes());
        Finding::Diverges { difference, report }
    } else {
        Finding::Diverges { difference, report: format!("{report}\n{}", usual_causes()) }
    };
    Ok((Failure::of(&finding, "", event, at_ns), divergence))
}
