//! Changes the future of a plan.

use crate::base::{Choice, NodeId, sort_by_key};
use crate::plan::{Fault, Plan, TimedFault};
use crate::schedule::TimedOperation;
use crate::subject::AnyPlan;

/// The share of changed runs that have a recovery phase. It takes many events, and reaches few new states.
const HEALED_PPM: u32 = 250_000;
/// The most faults and operations that are added right after a rare state.
const MOST_AT_ONCE: u64 = 2;

/// Draws a plan that equals `parent` up to `now_ns`, and goes on in another way. `now_ns` must be before its last
/// nanosecond. The duration stays, because the past depends on it: no request is delayed beyond the end.
///
/// All new faults and operations come from `origin`, the plan of the seed. A scenario fits its settings and its
/// recovery phase to the kinds that a plan has, so other kinds could make a correct protocol fail.
pub(super) fn after(now_ns: u64, parent: &AnyPlan, origin: &AnyPlan, choice: &mut Choice) -> AnyPlan {
    let start_ns = now_ns + 1;
    let length_ns = parent.duration_ns - start_ns;
    let heal = origin.heal.clone().filter(|_| choice.chance_ppm(HEALED_PPM));
    let mut plan = Plan { heal, ..parent.clone() };
    keep_past(&mut plan.faults, |timed| timed.at_ns <= now_ns);
    keep_past(&mut plan.operations, |timed| timed.at_ns <= now_ns);
    plan.faults.push(TimedFault::at(start_ns, Fault::Redraw { salt: choice.below(1 << 32) as u32 }));
    add_at_once(&mut plan, origin, (start_ns, length_ns), choice);
    move_here(&mut plan, origin, (start_ns, length_ns), choice);
    plan
}

/// Removes everything after the last item of the past. Items keep their numbers, by which a run knows them.
fn keep_past<T>(items: &mut Vec<T>, is_past: impl Fn(&T) -> bool) {
    items.truncate(items.iter().rposition(is_past).map_or(0, |last| last + 1));
}

/// Adds a few faults and operations that come together, while the rare state is likely to last.
fn add_at_once(plan: &mut AnyPlan, origin: &AnyPlan, (start_ns, length_ns): (u64, u64), choice: &mut Choice) {
    let round_trip_ns = 2 * origin.network.latency_ns.1 + origin.disk.write_ns.1;
    for _ in 0..choice.within((0, MOST_AT_ONCE)) {
        let at_ns = start_ns + choice.below(round_trip_ns.min(length_ns));
        let number = choice.below((origin.faults.len() + origin.operations.len()) as u64) as usize;
        if let Some(timed) = origin.faults.get(number) {
            plan.faults.push(on_other_nodes(TimedFault { at_ns, ..timed.clone() }, plan.nodes, choice));
        } else if let Some(timed) = origin.operations.get(number - origin.faults.len()) {
            plan.operations.push(TimedOperation { at_ns, operation: timed.operation });
        }
    }
}

/// Fills the future with a stretch of the faults of `origin`, and with another stretch of its operations. A stretch that
/// reaches the end goes on at the beginning.
fn move_here(plan: &mut AnyPlan, origin: &AnyPlan, (start_ns, length_ns): (u64, u64), choice: &mut Choice) {
    let mut draw_move = || {
        let shift_ns = choice.below(origin.duration_ns);
        move |at_ns: u64| {
            let after_ns = (at_ns + shift_ns) % origin.duration_ns;
            (after_ns < length_ns).then_some(start_ns + after_ns)
        }
    };
    let (move_fault, move_operation) = (draw_move(), draw_move());
    let (faults, operations) = (plan.faults.len(), plan.operations.len());
    let moved = |timed: &TimedFault| Some(TimedFault { at_ns: move_fault(timed.at_ns)?, ..*timed });
    plan.faults.extend(origin.faults.iter().filter_map(moved));
    let moved = |timed: &TimedOperation| Some(TimedOperation { at_ns: move_operation(timed.at_ns)?, ..*timed });
    plan.operations.extend(origin.operations.iter().filter_map(moved));
    sort_by_key(&mut plan.faults[faults..], |timed| timed.at_ns);
    sort_by_key(&mut plan.operations[operations..], |timed| timed.at_ns);
}

/// The same fault, with the numbers of the nodes rotated.
fn on_other_nodes(mut timed: TimedFault, nodes: u8, choice: &mut Choice) -> TimedFault {
    let by = choice.below(nodes.into()) as u8;
    // These may have hosts that must be spared.
    if !matches!(timed.fault, Fault::OnGroups(_) | Fault::Step(_)) {
        timed
            .change_injection(&|fault| fault.renumber(&|node| (node.0 < nodes).then(|| NodeId((node.0 + by) % nodes))));
    }
    timed
}
