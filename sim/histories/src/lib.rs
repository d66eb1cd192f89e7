//! The parts of the crate `sim` that check recorded histories: the calls of a workload, and Raft's facts in log lines.
//!
//! Depend on `sim`, which exports what users need. All else here may change with each release.
#![allow(
    missing_docs,
    clippy::new_without_default,
    reason = "most items are public only for the other crates of the simulator"
)]
#![forbid(unsafe_code)]

// These two know nothing of the event loop, so the command `check` uses them on files too.
pub mod workload;

pub mod raft_facts;

mod log_facts;

#[cfg(test)]
#[path = "../../src/support/property.rs"]
mod property;

#[cfg(test)]
use sim_engine::base::Environment;
use sim_engine::simulator::world::Plugins;

/// What a run needs from this crate.
pub const PLUGINS: Plugins = Plugins { reader: log_facts::reader, clients: workload::clients };
