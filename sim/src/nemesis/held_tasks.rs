//! Draws when tasks on tokio are [held up](Effect::HoldTasks).

use sim_engine::base::{Choice, Fingerprint, HostSet, NodeId};
use sim_engine::model::plan::{Effect, Fault, HoldPoint, LONGEST_NS, Plan, Step};

/// The chance that a plan holds tasks, in ppm.
const HELD_PPM: u32 = 800_000;
/// The chance that a plan also holds tasks at other points than before an operation, in ppm.
const VARIED_PPM: u32 = 400_000;

/// The hold points to pick from, each with a value for `after`. `None` keeps the `after` that was drawn. Writes and
/// spawns mostly get 0, since a poll has far fewer of them than operations.
const POINTS: [(HoldPoint, Option<u8>); 10] = [
    (HoldPoint::Operation, None),
    (HoldPoint::Operation, None),
    (HoldPoint::TakenLock, None),
    (HoldPoint::TakenLock, None),
    (HoldPoint::Write, Some(0)),
    (HoldPoint::Write, Some(0)),
    (HoldPoint::Write, None),
    (HoldPoint::Spawn, Some(0)),
    (HoldPoint::Spawn, Some(0)),
    (HoldPoint::Spawn, None),
];

/// The longest hold of a task: a quarter of the shortest timeout, so that a hold does not look like a peer that is
/// down.
pub(super) fn longest_hold_ns(shortest_timeout_ns: u64) -> u64 {
    shortest_timeout_ns.min(LONGEST_NS) / 4
}

/// Adds holds of tasks to most plans. Some races need one rare delay and nothing else, others a delay at a rare moment.
/// So the number of holds varies from one in a run to thousands.
pub(crate) fn add_held_tasks<Settings>(plan: &mut Plan<Settings>, shortest_timeout_ns: u64, choice: &mut Choice) {
    if !choice.chance_ppm(HELD_PPM) {
        return;
    }
    let longest_ns = longest_hold_ns(shortest_timeout_ns);
    let (faults, times) = (*choice.pick(&[1, 4, 16, 32]), *choice.pick(&[1, 8, 64, 512]));
    for number in 0..faults {
        // Some races can happen only early in a run.
        let at_ns = if number == 0 && choice.chance_ppm(500_000) { 0 } else { choice.below(plan.duration_ns.max(1)) };
        let one = HostSet::only(NodeId(choice.below(plan.groups().max(1).into()) as u8));
        let nodes = *choice.pick(&[one, HostSet::all(plan.nodes), HostSet::all(plan.nodes)]);
        // Most steps have few polls, and most polls few operations.
        let (single, some) = (1 << small(choice), choice.below(u64::MAX));
        let polls = *choice.pick(&[single, single, some, u64::MAX]);
        // In a long hold, more requests arrive. Short ones leave the timing of the run as it is.
        let (after, each_ns) = (small(choice), longest_ns >> *choice.pick(&[0, 0, 0, 1, 3, 7]));
        plan.steps
            .push(Step::at(at_ns, Fault::new(nodes, Effect::HoldTasks { polls, after, each_ns, times, at: None }, 0)));
    }
}

/// Moves the holds of some plans to other [points](HoldPoint). Holds with the same `polls` and `after` get the same
/// point. The faults must have their hosts already.
pub(crate) fn vary_held_tasks<Settings>(plan: &mut Plan<Settings>, choice: &mut Choice) {
    if !choice.chance_ppm(VARIED_PPM) {
        return;
    }
    let salt = choice.below(u64::MAX);
    for fault in plan.faults_mut() {
        if let Effect::HoldTasks { polls, after, at, .. } = &mut fault.effect {
            let (point, count) = POINTS[(Fingerprint::of((salt, *polls, *after)) >> 32) as usize % POINTS.len()];
            *at = Some(point);
            *after = count.unwrap_or(*after);
        }
    }
}

/// Holds tasks from the first step of the scripts on, in half of the plans.
pub(crate) fn add_first_hold<Settings>(plan: &mut Plan<Settings>, shortest_timeout_ns: u64, choice: &mut Choice) {
    if choice.chance_ppm(500_000) {
        let (point, count) = *choice.pick(&POINTS);
        let (polls, after) = (u64::MAX << *choice.pick(&[0, 0, 1, 2]), count.unwrap_or_else(|| small(choice)));
        let (each_ns, times) = (longest_hold_ns(shortest_timeout_ns), *choice.pick(&[1, 1, 4, 16]));
        let effect = Effect::HoldTasks { polls, after, each_ns, times, at: Some(point) };
        plan.steps.push(Step::at(0, Fault::new(HostSet::all(plan.nodes), effect, 0)));
    }
}

/// A number below 16. Three in four are below 4.
pub(super) fn small(choice: &mut Choice) -> u8 {
    let bound = *choice.pick(&[2, 4, 6, 16]);
    choice.below(bound) as u8
}
