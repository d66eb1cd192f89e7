//! The tests of the simulator through its public API, in one executable.

// The test from a failing run's folder names its subject by the crate, as other crates do.
extern crate self as main;

mod checkers;
mod engines;
mod full_raft;
mod harness;
mod layers;
mod linearizability;
mod machines;
#[path = "../src/support/property.rs"]
mod property;
mod property_variables;
mod recovery;
mod small_raft;
mod strategies;
mod workloads;

use property::property;
use sim::environment::Environment;

#[global_allocator]
static ALLOCATOR: sim::CountingAllocator = sim::CountingAllocator::new(std::alloc::System);
