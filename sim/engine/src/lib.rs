//! The event loop and the checkers of the crate `sim`: what every run executes, and so what must be optimised.
//!
//! Depend on `sim`, which exports what users need. All else here may change with each release.
#![allow(
    missing_docs,
    clippy::new_without_default,
    reason = "most items are public only for the other crates of the simulator"
)]
#![forbid(unsafe_code)]

// The groups, from the lowest to the highest. Each imports only lower ones, and so do the layers inside a group.
// `sim/tests/layers.rs` reads these lists.
pub mod base;

pub mod model;

pub mod histories;

pub mod simulator;

pub mod stored;

// The paths that `sim` gives these items. Links in the documentation use them, and so do macros.
pub use {
    base::choices,
    histories::{linearizability, workload},
    model::{plan, plan::faults},
    simulator::context::{buggify, knob, sometimes},
    simulator::{checkers, subject, trace},
    subject::{Disk, NoClients, Options, Outputs, Subject},
};
