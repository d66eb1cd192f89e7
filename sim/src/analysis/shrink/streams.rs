//! Shrinks a run of a program that uses TCP, before single steps are removed.
//!
//! The segments of a connection are one chain of causes, which begins with the request that has opened it. Without that request, the
//! next one needs a handshake that the recording does not have. So this pass removes only requests and faults, and lets all else
//! happen: see [`Timetable::lenient`](sim_engine::simulator::world::Timetable::lenient).

use std::mem::discriminant;

use super::coarse::classes;
use super::steps::faults_of;
use super::tries::{Candidate, FailingRun, Tries};
use sim_engine::model::plan::{Clients, Plan};
use sim_engine::simulator::subject::AnyPlan;
use sim_engine::simulator::world::{Cause, Recording};

/// Returns a run with as few requests and faults as possible. It has no recovery phase, unless it is `failing`.
pub(super) fn shrink(tries: &mut Tries<'_>, mut failing: FailingRun) -> FailingRun {
    let classes = classes(&mut faults_of(&failing.recording));
    for class in classes {
        let is_of_class = |cause: &Cause| matches!(cause, Cause::Fault(fault) if discriminant(&fault.effect) == class);
        remove_parts(tries, &mut failing, &is_of_class, 1);
    }
    // Faults are fewer than requests, so that parts of both together would mostly be requests.
    let is_fault = |cause: &Cause| matches!(cause, Cause::Fault(_) | Cause::Operation(_));
    let is_request = |cause: &Cause| matches!(cause, Cause::Request { .. });
    let mut parts = 2;
    loop {
        let before = steps_of(&failing.recording, &is_input).len();
        let mut most = 0;
        for is_meant in [&is_fault as &dyn Fn(&Cause) -> bool, &is_request] {
            let count = steps_of(&failing.recording, is_meant).len();
            remove_parts(tries, &mut failing, is_meant, parts);
            most = most.max(count);
        }
        if tries.are_over() || parts >= most && steps_of(&failing.recording, &is_input).len() == before {
            return failing;
        }
        parts = (2 * parts).min(most.max(2));
    }
}

/// Splits the steps for which `is_meant` is true into so many `parts`, and tries the run without each.
fn remove_parts(tries: &mut Tries<'_>, failing: &mut FailingRun, is_meant: &dyn Fn(&Cause) -> bool, parts: usize) {
    // The end goes first: each later try is then shorter.
    let mut end = steps_of(&failing.recording, is_meant).len();
    let size = end.div_ceil(parts);
    while end > 0 && !tries.are_over() {
        let (plan, recording) = without_healed_phase(failing);
        let (inputs, meant) = (steps_of(&recording, &is_input), steps_of(&recording, is_meant));
        let start = end.min(meant.len()).saturating_sub(size);
        let gone = &meant[start..end.min(meant.len())];
        let is_kept = |number| inputs.binary_search(&number).is_ok() && gone.binary_search(&number).is_err();
        let shorter = tries.first(vec![Candidate::lenient(&plan, &recording, is_kept)]);
        if let Some(shorter) = shorter.filter(|shorter| steps_of(&shorter.recording, &is_input).len() < inputs.len()) {
            *failing = shorter;
        }
        end = start;
    }
}

/// True for what comes from outside the nodes.
fn is_input(cause: &Cause) -> bool {
    matches!(cause, Cause::Request { .. } | Cause::Fault(_) | Cause::Operation(_))
}

/// The numbers of the steps for whose cause `is_meant` is true.
fn steps_of(recording: &Recording, is_meant: &dyn Fn(&Cause) -> bool) -> Vec<usize> {
    (0..recording.steps.len()).filter(|number| is_meant(&recording.steps[*number].cause)).collect()
}

/// The same run in a plan that ends with its last step. Faults end when the recovery phase began, and probes are
/// ordinary requests.
fn without_healed_phase(failing: &FailingRun) -> (AnyPlan, Recording) {
    let (mut recording, mut count) = (Recording { until_healed: None, ..failing.recording.clone() }, 0);
    let heals_ns = if failing.recording.until_healed.is_some() { failing.plan.duration_ns } else { u64::MAX };
    for step in &mut recording.steps {
        match &mut step.cause {
            Cause::Fault(fault) => fault.set_lasts_ns(fault.lasts_ns().min(heals_ns.saturating_sub(step.at_ns))),
            Cause::Request { id, .. } => count = count.max(id.client + 1),
            _ => {}
        }
    }
    let clients = match failing.plan.clients {
        Clients::Closed { think_ns, timeout_ns, .. } => Clients::Closed { count, think_ns, timeout_ns },
        Clients::Stream { every_ns, timeout_ns } => {
            Clients::Closed { count, think_ns: (every_ns, every_ns), timeout_ns }
        }
        open @ Clients::Open { .. } => open,
    };
    let duration_ns = if failing.plan.recovery.is_some() {
        failing.ends_ns()
    } else {
        failing.plan.duration_ns.max(failing.ends_ns())
    };
    (Plan { duration_ns, recovery: None, clients, ..failing.plan.clone() }, recording)
}
