//! `RAFT_SIM_SEED=0x2a` runs one seed, and `RAFT_SIM_SEEDS=5000` that many.

mod connection;

use sim::Nemesis;
use sim::raft::Node;
use sim::subject::Synchronous;

#[test]
fn the_store_survives_faults() {
    let scenario = sim::raft::scenario::<Synchronous<Node<connection::Kv>>>(Nemesis::raft(), ());
    sim::check(&scenario, 150);
}

#[test]
fn the_store_passes_the_classic_stories() {
    sim::story::check_classics::<Synchronous<Node<connection::Kv>>>();
}
