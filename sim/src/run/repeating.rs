//! Makes a run again, to check that its seed or tape always gives the same run.

use super::{AnyWorld, RunReport};
use crate::base::{Caller, Failure, FailureKind, GROWTH, IS_HERMETIC, Interest, LIMIT};
use crate::schedule::PlanError;
use crate::trace::Divergence;
use crate::trace::divergence::{CAPTURED_STATE, HASH_ORDER, USUAL_CAUSES};

/// Returns the run before its first event.
type NewWorld<'a> = &'a dyn Fn() -> Result<AnyWorld, PlanError>;

/// Repeats the run of `first` if it has failed or `is_sampled`. The result is a failure if the runs differ.
pub(super) fn repeated(first: RunReport, is_sampled: bool, world: NewWorld<'_>) -> Result<RunReport, PlanError> {
    // A replay is the first run of its process, and must still agree with the campaign: see below.
    let is_replay = || IS_HERMETIC && Caller::current().is_replay;
    if first.failure.is_none() && !is_sampled && !is_replay() || Interest::is_lost_here() {
        return Ok(first);
    }
    let seed = first.seed;
    if let Some(failure) = &first.failure {
        Caller::current().keep(seed, failure);
    }
    let again = world()?.finished();
    let second = RunReport::of(&again, seed);
    // Sizes of memory may differ between equal runs, for example with the random keys of a hash map.
    let grows = first.failure.as_ref().is_some_and(|failure| failure.checker == GROWTH);
    // A computation that is too long is stopped by real time, so its stack may differ.
    let is_same_limit = matches!((&first.failure, &second.failure), (Some(first), Some(second))
        if first.checker == LIMIT && first.signature == second.signature);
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
    if may_have_drawn && keeps_failure && RunReport::of(&world()?.finished(), seed) == second {
        second.failure.iter().for_each(|failure| Caller::current().keep(seed, failure));
        return Ok(second);
    }
    let _names = again.schedule().settings.names().enter();
    let (mut failure, divergence) = divergence(world)?;
    if Interest::is_lost_here() {
        return Ok(first);
    }
    if again.schedule().settings.layout().is_some() {
        failure.detail = failure
            .detail
            .replace(HASH_ORDER, "")
            .replace(USUAL_CAUSES, &format!("{CAPTURED_STATE}\nother {USUAL_CAUSES}"));
    }
    // The simulator promises to control everything that a real process can see.
    if again.subject().platform.promises_determinism {
        let detail =
            failure.detail.replace(USUAL_CAUSES, "a process has read something that the simulator does not control");
        failure = Failure::new(failure.kind, LIMIT, detail, failure.event, failure.virtual_ms * 1_000_000);
    }
    if let Some(seen) = first.failure.as_ref().or(second.failure.as_ref()) {
        failure.detail += &format!("\none of the runs fails: {}", seen.detail.lines().next().unwrap_or_default());
    }
    Ok(RunReport { failure: Some(failure), divergence: divergence.map(Box::new), ..first })
}

/// Records the same run twice, and returns the first event at which the two differ.
fn divergence(world: NewWorld<'_>) -> Result<(Failure, Option<Divergence>), PlanError> {
    let (first, second) = (world()?.recorded().finished(), world()?.recorded().finished());
    Ok(match Divergence::between(first.records(), second.records()) {
        Some(divergence) => (divergence.failure(first.now_ns()), Some(divergence)),
        None => {
            let detail = format!("the run did not repeat itself, and then it did\n{USUAL_CAUSES}");
            (Failure::new(FailureKind::Divergence, "replay", detail, first.events(), first.now_ns()), None)
        }
    })
}
