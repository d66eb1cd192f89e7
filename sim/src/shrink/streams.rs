//! Shrinks a run of a program that uses TCP, before single steps are removed.
//!
//! The segments of a connection are one chain of causes, which begins with the request that has opened it. Without that request, the
//! next one needs a handshake that the recording does not have. So this pass removes only requests and faults, and lets all else
//! happen: see [`Timetable::lenient`](crate::world::Timetable::lenient).

use super::tries::{Candidate, FailingRun, Tries};
use crate::schedule::{Clients, Schedule};
use crate::subject::AnySchedule;
use crate::world::{Cause, Recording};

/// Returns a run with as few requests and faults as possible. It has no healed phase, unless it is `failing`.
pub(super) fn shrink(tries: &mut Tries<'_>, mut failing: FailingRun) -> FailingRun {
    let mut size = inputs(&failing.recording).len().div_ceil(2).max(1);
    loop {
        // The end goes first: each later try is then shorter.
        let (mut end, mut has_less) = (inputs(&failing.recording).len(), false);
        while end > 0 && !tries.are_over() {
            let (schedule, recording) = without_healed_phase(&failing);
            let inputs = inputs(&recording);
            let start = end.min(inputs.len()).saturating_sub(size);
            let gone = &inputs[start..end.min(inputs.len())];
            let is_kept = |number| inputs.binary_search(&number).is_ok() && gone.binary_search(&number).is_err();
            let shorter = tries.first(vec![Candidate::lenient(&schedule, &recording, is_kept)]);
            if let Some(shorter) = shorter.filter(|shorter| self::inputs(&shorter.recording).len() < inputs.len()) {
                (failing, has_less) = (shorter, true);
            }
            end = start;
        }
        if tries.are_over() || size == 1 && !has_less {
            return failing;
        }
        size = (size.min(inputs(&failing.recording).len()) / 2).max(1);
    }
}

/// The numbers of the steps that come from outside the nodes.
fn inputs(recording: &Recording) -> Vec<usize> {
    let is_input = |cause: &Cause| matches!(cause, Cause::Request { .. } | Cause::Fault(_) | Cause::Operation(_));
    (0..recording.steps.len()).filter(|number| is_input(&recording.steps[*number].cause)).collect()
}

/// The same run in a plan that ends with its last step. Faults end when the healed phase began, and probes are ordinary requests.
fn without_healed_phase(failing: &FailingRun) -> (AnySchedule, Recording) {
    let (mut recording, mut count) = (Recording { until_healed: None, ..failing.recording.clone() }, 0);
    let heals_ns = if failing.recording.until_healed.is_some() { failing.schedule.duration_ns } else { u64::MAX };
    for step in &mut recording.steps {
        match &mut step.cause {
            Cause::Fault(fault) => fault.set_lasts_ns(fault.lasts_ns().min(heals_ns.saturating_sub(step.at_ns))),
            Cause::Request { id, .. } => count = count.max(id.client + 1),
            _ => {}
        }
    }
    let clients = match failing.schedule.clients {
        Clients::Closed { think_ns, timeout_ns, .. } => Clients::Closed { count, think_ns, timeout_ns },
        Clients::Stream { every_ns, timeout_ns } => {
            Clients::Closed { count, think_ns: (every_ns, every_ns), timeout_ns }
        }
        open @ Clients::Open { .. } => open,
    };
    let duration_ns = if failing.schedule.recovery.is_some() {
        failing.ends_ns()
    } else {
        failing.schedule.duration_ns.max(failing.ends_ns())
    };
    (Schedule { duration_ns, recovery: None, clients, ..failing.schedule.clone() }, recording)
}
