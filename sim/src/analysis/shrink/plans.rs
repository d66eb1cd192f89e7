//! Shrinks the plan of a run, and leaves all single messages and deadlines to the seed.
//!
//! Some failures are shrunk only in this way. Runs of real processes are too slow for anything else. In a script, and in a
//! failure to recover, leaving out single steps would lose messages that the scenario never loses, and a correct
//! protocol could fail too.

use super::recording::Edit;
use super::tries::{Candidate, FailingRun, Tries};
use super::{starts, steps};
use sim_engine::base::{HostSet, MAX_NODES, NodeId};
use sim_engine::model::plan::{Background, Clients, Effect, Fault, Step};
use sim_engine::simulator::subject::AnyPlan;

const MS: u64 = 1_000_000;
/// Hosts and bits are removed in parts of these sizes.
const SIZES: [u8; 6] = [32, 16, 8, 4, 2, 1];

/// Repeats all passes until none of them changes the plan.
pub(super) fn shrink(tries: &mut Tries<'_>, mut failing: FailingRun) -> FailingRun {
    failing = starts::end_faults_earlier(tries, failing);
    let size = |run: &FailingRun| (run.plan.entry_count(), run.plan.nodes, run.plan.duration_ns);
    loop {
        let before = size(&failing);
        failing = remove_nodes(tries, failing);
        failing = fix_times(tries, failing);
        failing = steps::remove_faults(tries, failing);
        failing = simplify(tries, failing);
        failing = shorten(tries, failing);
        if size(&failing) == before || tries.are_over() {
            return failing;
        }
    }
}

/// Returns the run of the changed plan if it fails in the same way, and `failing` otherwise.
fn try_change(tries: &mut Tries<'_>, failing: FailingRun, change: &dyn Fn(&mut AnyPlan)) -> FailingRun {
    let mut plan = failing.plan.clone();
    change(&mut plan);
    if plan == failing.plan {
        return failing;
    }
    tries.first(vec![Candidate::new(plan, failing.decisions.clone())]).unwrap_or(failing)
}

/// Lets each fault strike when and where it did, without a trigger. Removes those that never struck.
fn fix_times(tries: &mut Tries<'_>, failing: FailingRun) -> FailingRun {
    // After a change, a call is a better guide to the right moment than a time.
    if !failing.plan.bursts.is_empty() || failing.plan.steps.iter().any(Step::waits_for_call) {
        return failing;
    }
    let (recorded, _) = failing.recording.keep(&failing.plan, |_| true);
    try_change(tries, failing, &|plan| plan.steps.clone_from(&recorded.steps))
}

/// Removes the faults that last for the whole run.
pub(super) fn remove_background(tries: &mut Tries<'_>, mut failing: FailingRun) -> FailingRun {
    for background in Background::FAULTS {
        failing = try_change(tries, failing, &|plan| plan.remove(background));
    }
    failing
}

/// Removes those faults, and clients. Simplifies the settings.
fn simplify(tries: &mut Tries<'_>, mut failing: FailingRun) -> FailingRun {
    failing = remove_background(tries, failing);
    failing = remove_small_knobs(tries, failing);
    for most in [1, 2] {
        failing = try_change(tries, failing, &|plan| keep_clients(plan, most));
    }
    for place in 0..failing.plan.settings.simpler().len() {
        let Some(settings) = failing.plan.settings.simpler().into_iter().nth(place) else { break };
        failing = try_change(tries, failing, &|plan| plan.settings = settings.clone());
    }
    failing
}

fn keep_clients(plan: &mut AnyPlan, most: u16) {
    if let Clients::Closed { count, .. } = &mut plan.clients {
        *count = most.min(*count);
    }
}

/// Tries to remove each node, or as many at once as the next smaller cluster lacks.
fn remove_nodes(tries: &mut Tries<'_>, mut failing: FailingRun) -> FailingRun {
    for last in (0..failing.plan.nodes).rev() {
        let nodes = failing.plan.nodes;
        // Decisions name nodes by their numbers.
        let Some(size) = tries.smaller_size(nodes).filter(|_| failing.decisions.values.is_empty()) else { break };
        if let Some(first) = (last + 1).checked_sub(nodes - size).filter(|_| last < nodes) {
            failing = try_change(tries, failing, &|plan| {
                (first..=last).rev().for_each(|gone| plan.remove_node(NodeId(gone)));
            });
        }
    }
    failing
}

/// Takes as many hosts as possible out of each fault. Where single steps are removed, a small cluster needs no such
/// pass.
pub(super) fn narrow_hosts(tries: &mut Tries<'_>, mut failing: FailingRun) -> FailingRun {
    if failing.plan.subject().platform.shrinks_steps && usize::from(failing.plan.nodes) <= MAX_NODES {
        return failing;
    }
    for place in 0..failing.plan.faults().count() {
        for size in SIZES {
            for from in (0..failing.plan.nodes).step_by(size.into()) {
                let hosts = HostSet::all(from + size).difference(HostSet::all(from));
                failing = try_fault(tries, failing, place, &|fault| {
                    let is_named = !fault.named().intersection(hosts).is_empty();
                    fault.leave_out(hosts);
                    is_named && !fault.hits_nobody()
                });
            }
        }
    }
    failing
}

/// Like [`try_change`], for the fault at `place`. Nothing is tried if `change` returns false.
fn try_fault(
    tries: &mut Tries<'_>,
    failing: FailingRun,
    place: usize,
    change: &dyn Fn(&mut Fault) -> bool,
) -> FailingRun {
    let Some(mut changed) = failing.plan.faults().nth(place).copied() else { return failing };
    if !change(&mut changed) {
        return failing;
    }
    try_change(tries, failing, &|plan| plan.faults_mut().skip(place).take(1).for_each(|fault| *fault = changed))
}

/// Lets the faults begin earlier and end earlier, as far as the failure allows.
fn shorten(tries: &mut Tries<'_>, mut failing: FailingRun) -> FailingRun {
    let last_end_ns = |plan: &AnyPlan| {
        let ends = plan.spans_ns().into_iter().map(|(_, ends_ns)| ends_ns);
        ends.max().unwrap_or(0).saturating_add(1).min(plan.duration_ns)
    };
    failing = try_change(tries, failing, &|plan| plan.duration_ns = last_end_ns(plan));
    let first_ns = failing.plan.spans_ns().into_iter().map(|(at_ns, _)| at_ns).min();
    let kept_ns = first_ns.filter(|_| failing.plan.subject().platform.keeps_start).unwrap_or(0);
    // Cuts pieces out of the run: first large ones, then smaller ones.
    for parts in [1, 2, 4, 8, 16] {
        let piece_ns = (failing.plan.duration_ns / parts).next_multiple_of(MS);
        for place in (0..parts).rev() {
            let (from_ns, duration_ns) = (place * piece_ns, failing.plan.duration_ns);
            if (kept_ns..duration_ns).contains(&from_ns) && duration_ns > MS {
                failing = try_change(tries, failing, &|plan| cut_out(plan, from_ns, piece_ns));
            }
        }
    }
    failing
}

/// Removes the time from `from_ns` on, for `piece_ns`. Everything later happens earlier.
fn cut_out(plan: &mut AnyPlan, from_ns: u64, piece_ns: u64) {
    plan.retime(&|at_ns| at_ns - at_ns.saturating_sub(from_ns).min(piece_ns), false);
    plan.duration_ns = plan.duration_ns.max(MS);
}

pub(super) fn remove_small_knobs(tries: &mut Tries<'_>, failing: FailingRun) -> FailingRun {
    if failing.plan.small_knobs == 0 { failing } else { try_change(tries, failing, &|plan| plan.small_knobs = 0) }
}

/// Keeps as few [knobs](crate::knob) as possible small. Lets as few [fault points](crate::buggify) as possible return
/// true, in as few calls as possible.
pub(super) fn narrow_fault_points(tries: &mut Tries<'_>, mut failing: FailingRun) -> FailingRun {
    for part in parts_of_bits(u64::BITS).map(|part| part as u64) {
        if failing.plan.small_knobs & part != 0 {
            failing = try_change(tries, failing, &|plan| plan.small_knobs &= !part);
        }
    }
    let has_points = |(_, fault): &(usize, &Fault)| matches!(fault.effect, Effect::FaultPoints { .. });
    let places: Vec<usize> = failing.plan.faults().enumerate().filter(has_points).map(|(place, _)| place).collect();
    for place in places {
        for part in parts_of_bits(u128::BITS) {
            failing = try_fault(tries, failing, place, &|fault| {
                let Effect::FaultPoints { groups, calls } = &mut fault.effect else { return false };
                let before = (*groups, *calls);
                (*groups, *calls) = (*groups & !((part >> 64) as u64), *calls & !(part as u64));
                (*groups, *calls) != before && *groups != 0 && *calls != 0
            });
        }
    }
    failing
}

/// Masks for the parts of a number with so many `bits`: the large parts first, and of one size the high ones.
fn parts_of_bits(bits: u32) -> impl Iterator<Item = u128> {
    let of_size = move |size: u8| (0..bits).step_by(size.into()).rev().map(move |from| ((1_u128 << size) - 1) << from);
    SIZES.into_iter().flat_map(of_size)
}
