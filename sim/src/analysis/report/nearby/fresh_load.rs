//! Changes the plan of a tape so that it can show its bug without any of its decisions.
//!
//! A tape numbers TCP segments, whose types say nothing of their contents, and has a few requests at exact times. With
//! one more round trip in each request, its latencies belong to other segments, its requests overlap in other ways, and
//! its one hold stops another poll. No small change repairs all that. So the clients make new requests, and the holds
//! recur.

use crate::nemesis::draw_place;
use sim_engine::base::{Choice, in_ms};
use sim_engine::model::plan::{Clients, Effect, Fault, Step};
use sim_engine::simulator::subject::AnyPlan;

/// About so many requests are added to a run.
const REQUESTS: u64 = 64;
/// The messages that a request is taken to need, one after the other.
const HOPS: u64 = 6;
/// So many messages in a row should fit into a hold, so that whole requests overtake the held task.
const HOPS_IN_HOLD: u64 = 32;
/// The network becomes at most so many times as fast, since hosts may exchange messages without a pause.
const MAX_SPEEDUP: u64 = 16;

/// True if the simulator's clients make all requests of the run, and these travel over TCP.
pub(super) fn suits(plan: &AnyPlan) -> bool {
    let subject = plan.subject();
    cfg!(feature = "io")
        && subject.uses_tcp
        && subject.has_clients
        && !subject.has_scripts
        && !subject.platform.has_kernel
        && matches!(plan.clients, Clients::Closed { count: 1.., .. })
}

/// Shortens latencies and the pauses of clients, so that requests overlap. Returns the time in ns for [`REQUESTS`].
pub(super) fn hurry(plan: &mut AnyPlan, changes: &mut Vec<String>) -> u64 {
    let (least_ns, most_ns) = plan.network.latency_ns;
    let longest_hold_ns = plan.faults().filter_map(hold_ns).max().unwrap_or(u64::MAX);
    let latency_ns = (longest_hold_ns / HOPS_IN_HOLD).clamp(most_ns.div_ceil(MAX_SPEEDUP), most_ns);
    if latency_ns < most_ns {
        plan.network.latency_ns = (least_ns.min(latency_ns.div_ceil(2)), latency_ns);
        changes.push(format!("the usual latency is at most {}", in_ms(latency_ns)));
    }
    let Clients::Closed { count, think_ns, .. } = &mut plan.clients else { return 0 };
    let (rounds, request_ns) = ((REQUESTS / u64::from(*count)).max(2), HOPS.saturating_mul(latency_ns));
    // A long run must not get many more requests than it had.
    let pause_ns = request_ns.max(plan.duration_ns / rounds).max(1);
    if pause_ns < think_ns.1 {
        *think_ns = (think_ns.0.min(pause_ns / 4), pause_ns);
        changes.push(format!("clients pause for at most {}", in_ms(pause_ns)));
    }
    rounds.saturating_mul(request_ns.saturating_add(think_ns.0.midpoint(think_ns.1)))
}

/// Spreads copies of the holds over the run. Some are shorter, since the clients all wait behind a long one.
pub(super) fn repeat_holds(plan: &mut AnyPlan, choice: &mut Choice, changes: &mut Vec<String>) {
    let holds: Vec<Fault> = plan.faults().filter(|fault| hold_ns(fault).is_some()).copied().collect();
    if holds.is_empty() {
        return;
    }
    let copies = REQUESTS >> choice.below(3);
    // With other messages, a step polls other tasks, so the place in the tape may mean nothing now.
    let place = choice.chance_ppm(333_333).then(|| draw_place(choice));
    for number in 0..copies {
        let mut hold = *choice.pick(&holds);
        if let Effect::HoldTasks { polls, after, each_ns, times, .. } = &mut hold.effect {
            (*polls, *after) = place.unwrap_or((*polls, *after));
            (*each_ns, *times) = (*each_ns >> choice.below(4), 1);
        }
        plan.steps.push(Step::at(plan.duration_ns / copies * number, hold));
    }
    changes.push(format!("tasks are held up to {copies} more times"));
}

/// For how long `fault` holds a task. `None` if it is another fault.
fn hold_ns(fault: &Fault) -> Option<u64> {
    if let Effect::HoldTasks { each_ns, .. } = fault.effect { Some(each_ns) } else { None }
}
