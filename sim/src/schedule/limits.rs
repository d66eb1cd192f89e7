//! Refuses plans that are far larger than any real use. `world/length.rs` limits what shows only in a run.

use super::{Clients, Engine, PlanError, Plan};

pub(crate) const MOST_CLIENTS: u16 = 10_000;
/// The largest number of faults, and of operations.
pub(crate) const MOST_PLANNED: usize = 100_000;
/// The largest number of events in a run under random priorities.
pub(crate) const MOST_EVENTS_BY_PRIORITY: u64 = 8_000_000;
/// A client that sends at a fixed rate waits at least this long between two requests, unless it sends only a few.
const SHORTEST_PAUSE_NS: u64 = 5_000;
const FEW_REQUESTS: u64 = 20_000;

pub(super) fn check<Settings>(schedule: &Plan<Settings>) -> Result<(), PlanError> {
    let wrong = |field, problem| Err(PlanError { field, problem });
    for (field, count) in [("steps", schedule.entry_count()), ("operations", schedule.operations.len())] {
        if count > MOST_PLANNED {
            return wrong(field, format!("there are more than {MOST_PLANNED}; make the run shorter"));
        }
    }
    if let Engine::Pct(pct) = schedule.engine
        && pct.events > MOST_EVENTS_BY_PRIORITY
    {
        return wrong("engine", format!("{} events; the limit is {MOST_EVENTS_BY_PRIORITY}", pct.events));
    }
    match schedule.clients {
        Clients::Closed { count, .. } if count > MOST_CLIENTS => {
            wrong("clients.count", format!("{count} clients; the limit is {MOST_CLIENTS}"))
        }
        Clients::Stream { every_ns, .. } | Clients::Open { every_ns }
            if schedule.duration_ns / every_ns.max(1) > FEW_REQUESTS + schedule.duration_ns / SHORTEST_PAUSE_NS =>
        {
            wrong("clients.every_ns", format!("{every_ns} is too short for this run; use at least {SHORTEST_PAUSE_NS}"))
        }
        _ => Ok(()),
    }
}
