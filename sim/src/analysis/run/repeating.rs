//! Makes a run again, to check that its seed or tape always gives the same run.

use super::AnyWorld;
use crate::analysis::run::RunReport;
use crate::base::{Caller, IS_HERMETIC, Interest};
use crate::model::findings::{Class, Code, Failure, Finding};
use crate::model::plan::PlanError;
use crate::simulator::trace::Divergence;
use crate::simulator::trace::divergence::{CAPTURED_STATE, HASH_ORDER, usual_causes};

/// Returns the run before its first event.
type NewWorld<'a> = &'a dyn Fn() -> Result<AnyWorld, PlanError>;
/// Returns the run after its end. The argument says whether it is recorded.
type Again<'a> = &'a dyn Fn(bool) -> Result<AnyWorld, PlanError>;

/// Repeats the run of `first` if it has failed or `is_sampled`. The result is a failure if the runs differ.
pub(super) fn repeated(first: RunReport, is_sampled: bool, world: NewWorld<'_>) -> Result<RunReport, PlanError> {
    let again = |is_recorded| world().map(|world| if is_recorded { world.recorded() } else { world }.finished());
    repeated_by(first, is_sampled, &again)
}

/// The same for a run that does not make itself, as that of a story.
pub(crate) fn repeated_by(first: RunReport, is_sampled: bool, run: Again<'_>) -> Result<RunReport, PlanError> {
    // A replay is the first run of its process, and must still agree with the campaign: see below.
    let is_replay = || IS_HERMETIC && Caller::current().is_replay;
    if first.failure.is_none() && !is_sampled && !is_replay() || Interest::is_lost_here() {
        return Ok(first);
    }
    let seed = first.seed;
    let keep = |failure: &Failure| Caller::current().keep(seed, &failure.signature, failure.with_detail(2));
    first.failure.iter().for_each(keep);
    let again = run(false)?;
    let second = RunReport::of(&again, seed);
    // Sizes of memory may differ between equal runs, for example with the random keys of a hash map.
    let grows = first.failure.as_ref().is_some_and(|failure| failure.code == Code::Grows);
    // A computation that is too long is stopped by real time, so its stack may differ.
    let is_same_limit = matches!((&first.failure, &second.failure), (Some(first), Some(second))
        if first.class() == Class::Limit && first.signature == second.signature);
    // A run that was stopped differs for that reason.
    if second == first || Interest::is_lost_here() || (grows || is_same_limit) && second.trace_hash == first.trace_hash
    {
        return Ok(first);
    }
    // A static that is initialised on first use may draw entropy or keys for a hash map, and so change what its node
    // draws afterwards. Then all runs but the first are the same.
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

/// Records the same run twice, and returns the first event at which the two differ.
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
    // The simulator promises to control everything that a real process can see.
    let finding = if first.subject().platform.promises_determinism {
        Finding::Uncontrolled { report: report + "\na process has read something that the simulator does not control" }
    } else if first.plan().settings.layout().is_some() {
        let report = format!("{}\n{CAPTURED_STATE}\nother {}", report.trim_end_matches(HASH_ORDER), usual_causes());
        Finding::Diverges { difference, report }
    } else {
        Finding::Diverges { difference, report: format!("{report}\n{}", usual_causes()) }
    };
    Ok((Failure::of(&finding, "", event, at_ns), divergence))
}
