//! Engines: what decides which event of a run is next.
//!
//! There are three engines. The default engine runs events in order of time, as in a real cluster. Liveness can be
//! checked only with this engine. Random priorities ([`Pct`]) find bugs that need a few events in an unlikely order,
//! with a known probability. [`explore`] tries all orders of events in a small cluster, up to a certain number of
//! events.

pub(crate) mod explore;
mod search;

pub use explore::{Exploration, Verdict, explore, search_plan};
pub use sim_engine::base::fingerprint::Fingerprint;
pub use sim_engine::model::plan::order::{Engine, Pct};
pub use sim_engine::simulator::subject::explorable::Explorable;
pub use sim_engine::simulator::world::search::moves::Bounds;

/// The names of all engines, each with a description.
pub const ALL: &[(&str, &str)] = &[
    ("time", "the earliest event is next, as in a real cluster; the only one under which liveness is checked"),
    (
        "pct",
        "probabilistic concurrency testing (PCT), which finds a bug of depth d with a probability of at least 1 in \
         chains * events^(d-1)",
    ),
    (
        "explore",
        "a subcommand of its own: every order in which the events of a small cluster may happen, up to a depth",
    ),
];
