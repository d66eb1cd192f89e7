//! Runs the store with its own log, on simulated files.

use std::error::Error;
use std::sync::Arc;

use openraft::{Config, ReadPolicy, SnapshotPolicy};
use openraft_kv::{Command, FileLog, Store, TypeConfig};
use sim::{Campaign, Choice, FaultClass, Nemesis, OperationClass, Scenario};
use sim_openraft::{Node, Raft, ReadResult, Request, Service, Simulated};

/// One server of the store.
struct Kv {
    raft: Raft<Self>,
    store: Store,
}

impl Service for Kv {
    type Types = TypeConfig;
    type StateMachine = Store;
    type Query = String;
    /// Whether the log waits for the sync of new entries.
    type Settings = bool;

    const NAME: &'static str = "openraft-kv-files";
    const HAS_OWN_LOG_STORE: bool = true;

    async fn start(node: Node<Self>) -> Result<Self, Box<dyn Error>> {
        let log = node.own_log_store(|files| FileLog::open(files, *node.settings()))?;
        let config = Config {
            enable_leader_restore: Some(false),
            snapshot_policy: SnapshotPolicy::LogsSinceLast(20),
            max_in_snapshot_log_to_keep: 5,
            ..Config::default()
        };
        let (config, store) = (Arc::new(config.validate()?), Store::default());
        let raft = Raft::<Self>::new(node.id(), config, node.network(), log, node.state_machine(store.clone())).await?;
        Ok(Self { raft, store })
    }

    fn raft(&self) -> &Raft<Self> {
        &self.raft
    }

    async fn read(&self, key: String) -> ReadResult<Self> {
        self.raft.ensure_linearizable(ReadPolicy::ReadIndex).await?;
        Ok(self.store.get(&key))
    }

    fn draw_request(_: &bool, client: u16, number: u32, choice: &mut Choice) -> Request<Self> {
        Request::Write(Command { key: format!("key{}", choice.below(3)), value: format!("{client}-{number}") })
    }
}

fn scenario(waits_for_sync: bool) -> Scenario<Simulated<Kv>> {
    let mut nemesis =
        Nemesis { operations: vec![OperationClass::ChangeMembership], clients: (1, 3), ..Nemesis::raft() };
    nemesis.faults.push(FaultClass::TornWrite);
    Scenario::from_nemesis("faults", nemesis, waits_for_sync, (150_000_000, 300_000_000))
}

#[test]
fn the_log_survives_crashes_and_torn_writes() {
    sim::check(&scenario(true), 50);
}

#[test]
fn a_log_that_does_not_wait_for_its_sync_is_caught() {
    let campaign = Campaign { seeds: 0..50, jobs: 1, fail_fast: true };
    let report = campaign.run(&scenario(false), |_| true).expect("plans that make sense");
    let (seed, failure) = report.failures.first().expect("a failure");
    assert_eq!(failure.checker, "durability", "seed {seed:#x}: {}", failure.detail);
}
