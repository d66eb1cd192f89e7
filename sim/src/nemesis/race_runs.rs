//! Short runs that are only about races between tasks, or about many calls at once.
//!
//! A race needs a task that is [held](Effect::HoldTasks) in a narrow window, and other requests that begin and end
//! meanwhile. In a usual run, faults and pauses leave few such requests. So here the network is fast and loses nothing,
//! clients hardly pause, and from the start one task after another is held.

use super::held_tasks::longest_hold_ns;
use sim_engine::base::{Choice, NodeSet};
use sim_engine::model::plan::{Clients, Effect, Fault, Plan, Step};

/// The largest number of holds in a race run.
const HOLDS: u64 = 128;

/// Turns `plan` into a race run. `clients` is its number of clients.
pub(crate) fn make_race_run<Settings>(
    plan: &mut Plan<Settings>,
    servers: NodeSet,
    clients: u16,
    shortest_timeout_ns: u64,
    choice: &mut Choice,
) {
    let longest_ns = longest_hold_ns(shortest_timeout_ns);
    let gap_ns = longest_ns >> choice.within((3, 5));
    let duration_ns = plan.duration_ns.min(HOLDS * gap_ns + longest_ns);
    make_short_and_fast(plan, duration_ns, longest_ns);
    if let Clients::Closed { count, think_ns, timeout_ns } = &mut plan.clients {
        (*count, *think_ns) = (clients, (longest_ns / 64, longest_ns / 16));
        // A client whose request is lost must go on before the run ends.
        *timeout_ns = longest_ns;
    }
    let nodes = *choice.pick(&[servers, servers, servers, NodeSet::all(plan.groups())]);
    // Some holds, such as those of a loop that accepts connections, keep all requests out. So most runs hold only at a
    // few places.
    let places: Vec<(u64, u8)> = (0..*choice.pick(&[1, 3, 3, 32])).map(|_| draw_place(choice)).collect();
    for at_ns in (0..HOLDS).map(|number| number * gap_ns).filter(|at_ns| *at_ns < duration_ns) {
        let (&(polls, after), each_ns) = (choice.pick(&places), longest_ns >> choice.below(4));
        plan.steps.push(Step::at(
            at_ns,
            Fault::new(nodes, Effect::HoldTasks { polls, after, each_ns, times: 1, at: None }, 0),
        ));
    }
}

/// Turns `plan` into a run in which up to 64 clients call at the same instant, twice.
///
/// Tasks take no time, and calls pile up only behind one that waits. So tasks on the `held` nodes are held during each
/// burst.
pub(crate) fn make_burst_run<Settings>(
    plan: &mut Plan<Settings>,
    held: Option<NodeSet>,
    shortest_timeout_ns: u64,
    choice: &mut Choice,
) {
    let each_ns = longest_hold_ns(shortest_timeout_ns).max(1);
    let duration_ns = plan.duration_ns.min(16 * each_ns).max(1);
    make_short_and_fast(plan, duration_ns, each_ns);
    let count = *choice.pick(&[16, 32, 64, 64]);
    plan.clients = Clients::Closed { count, think_ns: (duration_ns, duration_ns), timeout_ns: duration_ns };
    for at_ns in [duration_ns / 4, duration_ns / 4 * 3] {
        let (polls, after) = if choice.chance_ppm(500_000) { (u64::MAX, 0) } else { draw_place(choice) };
        let times = *choice.pick(&[1, 1, 4, 32]);
        plan.steps.extend(held.map(|nodes| {
            Step::at(at_ns, Fault::new(nodes, Effect::HoldTasks { polls, after, each_ns, times, at: None }, 0))
        }));
        plan.add_burst(at_ns, 1, 0);
    }
}

/// Ends the faults after `duration_ns`. The network loses nothing, and is much faster than a hold of `longest_ns`.
fn make_short_and_fast<Settings>(plan: &mut Plan<Settings>, duration_ns: u64, longest_ns: u64) {
    plan.duration_ns = duration_ns;
    plan.retain_times(&|at_ns| at_ns < duration_ns);
    plan.operations.retain(|timed| timed.at_ns < duration_ns);
    plan.links.clear();
    plan.network = plan.network.calm();
    let (least_ns, most_ns) = &mut plan.network.latency_ns;
    *most_ns = (longest_ns / 64).min(*most_ns);
    *least_ns = (*most_ns / 2).min(*least_ns);
}

/// Draws the fields `(polls, after)` of `Effect::HoldTasks`. The mask selects all polls of a step, except up to two at
/// its start.
pub(crate) fn draw_place(choice: &mut Choice) -> (u64, u8) {
    let (skipped, bound) = (*choice.pick(&[0, 0, 1, 2]), *choice.pick(&[5, 5, 5, 5, 12]));
    (u64::MAX << skipped, choice.below(bound) as u8)
}
