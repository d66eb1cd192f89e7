//! Draws when [fault points](crate::buggify) return true.

use sim_engine::base::{Choice, HostSet};
use sim_engine::model::plan::{Action, Effect, Fault, Plan, Step};

/// The chance that a plan enables fault points, in ppm.
const ENABLED_PPM: u32 = 750_000;
/// The smallest and the largest number of times in a run that they are enabled.
const BURSTS: (u64, u64) = (1, 8);

/// Enables about half of all fault points, for a few bursts of calls.
pub(crate) fn add_fault_points<Settings>(plan: &mut Plan<Settings>, choice: &mut Choice) {
    if !choice.chance_ppm(ENABLED_PPM) {
        return;
    }
    let groups = choice.below(u64::MAX);
    for burst in 0..choice.within(BURSTS) {
        // Some points are reached only early in a run.
        let at_ns = if burst == 0 && choice.chance_ppm(500_000) { 0 } else { choice.below(plan.duration_ns.max(1)) };
        plan.steps.push(Step::at(
            at_ns,
            Fault::new(HostSet::NONE, Effect::FaultPoints { groups, calls: draw_calls(choice) }, 0),
        ));
    }
}

/// Draws a mask of which of the next 64 calls return true: only the first, about a quarter, about half, or all.
pub(super) fn draw_calls(choice: &mut Choice) -> u64 {
    let (half, other_half) = (choice.below(u64::MAX), choice.below(u64::MAX));
    *choice.pick(&[1, half & other_half, half & other_half, half, u64::MAX])
}

/// For each group of fault points that the plan enables at time 0, makes the knobs of the same group number small.
pub(crate) fn shrink_knobs_of_first_fault_points<Settings>(plan: &mut Plan<Settings>) {
    for step in &plan.steps {
        if let Step {
            at_ns: 0, action: Action::Now(Fault { effect: Effect::FaultPoints { groups, .. }, .. }), ..
        } = step
        {
            plan.small_knobs |= groups;
        }
    }
}
