//! Refuses plans that are far larger than any real use. `world/length.rs` limits what shows only in a run.

use super::{Clients, Engine, Plan, PlanError};

pub const MAX_CLIENTS: u16 = 10_000;
/// The largest number of faults, and of operations.
pub const MAX_PLANNED: usize = 100_000;
/// The largest number of events in a run under random priorities.
pub const MAX_EVENTS_BY_PRIORITY: u64 = 8_000_000;
/// A client that sends at a fixed rate waits at least this long between two requests, unless it sends only a few.
const SHORTEST_PAUSE_NS: u64 = 5_000;
/// The number of requests that such a client may send beyond that rate.
const FEW_REQUESTS: u64 = 20_000;

pub(super) fn check<Settings>(plan: &Plan<Settings>) -> Result<(), PlanError> {
    let wrong = |field, problem| Err(PlanError { field, problem });
    for (field, count) in [("steps", plan.entry_count()), ("operations", plan.operations.len())] {
        if count > MAX_PLANNED {
            return wrong(field, format!("there are more than {MAX_PLANNED}; make the run shorter"));
        }
    }
    if let Engine::Pct(pct) = plan.engine
        && pct.events > MAX_EVENTS_BY_PRIORITY
    {
        return wrong("engine", format!("{} events; the limit is {MAX_EVENTS_BY_PRIORITY}", pct.events));
    }
    match plan.clients {
        Clients::Closed { count, .. } if count > MAX_CLIENTS => {
            wrong("clients.count", format!("{count} clients; the limit is {MAX_CLIENTS}"))
        }
        Clients::Stream { every_ns, .. } | Clients::Open { every_ns }
            if plan.duration_ns / every_ns.max(1) > FEW_REQUESTS + plan.duration_ns / SHORTEST_PAUSE_NS =>
        {
            wrong("clients.every_ns", format!("{every_ns} is too short for this run; use at least {SHORTEST_PAUSE_NS}"))
        }
        _ => Ok(()),
    }
}
