//! An application that uses tasks, timers and channels of tokio beside openraft: `cargo test --features tokio`.

use std::error::Error;
use std::io;
use std::time::Duration;

use futures_util::{Stream, StreamExt};
use openraft::storage::{EntryResponder, RaftStateMachine};
use openraft::type_config::alias::{LogIdOf, SnapshotMetaOf, SnapshotOf, StoredMembershipOf};
use openraft::{Config, EntryPayload, RaftSnapshotBuilder, ReadPolicy, StoredMembership};
use sim::linearizability::{Access, Outcome, Value, Verb};
use sim::{Campaign, CampaignReport, Choice, Nemesis, Scenario};
use sim_openraft::{Node, Raft, ReadResult, Request, Service, Simulated, SnapshotBuilder, StateMachine};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{Instant, sleep};

openraft::declare_raft_types!(Types: D = u64, R = Option<u64>, AsyncRuntime = sim_openraft::Runtime);

const DELAY: Duration = Duration::from_millis(2);

#[derive(Clone, Default)]
struct State {
    applied: Option<LogIdOf<Types>>,
    membership: StoredMembershipOf<Types>,
    value: u64,
}

/// A register. openraft calls it in tasks that are not tokio's.
struct Machine(watch::Sender<State>);

impl RaftSnapshotBuilder<Types> for State {
    type SnapshotData = u64;

    async fn build_snapshot(&mut self) -> io::Result<SnapshotOf<Types, u64>> {
        let meta = openraft::SnapshotMeta { last_log_id: self.applied, last_membership: self.membership.clone() };
        Ok(openraft::Snapshot { meta, snapshot: self.value })
    }
}

impl RaftStateMachine<Types> for Machine {
    type SnapshotData = u64;
    type SnapshotBuilder = State;

    async fn applied_state(&mut self) -> io::Result<(Option<LogIdOf<Types>>, StoredMembershipOf<Types>)> {
        let state = self.0.borrow();
        Ok((state.applied, state.membership.clone()))
    }

    async fn apply<Entries>(&mut self, mut entries: Entries) -> io::Result<()>
    where
        Entries: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin + Send,
    {
        tokio::spawn(sleep(DELAY)).await?;
        while let Some(next) = entries.next().await {
            let (entry, responder) = next?;
            self.0.send_modify(|state| {
                state.applied = Some(entry.log_id);
                match entry.payload {
                    EntryPayload::Normal(value) => state.value = value,
                    EntryPayload::Membership(config) => state.membership = StoredMembership::new(state.applied, config),
                    EntryPayload::Blank => {}
                }
            });
            if let Some(responder) = responder {
                responder.send(None);
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> State {
        self.0.borrow().clone()
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMetaOf<Types>, value: u64) -> io::Result<()> {
        self.0.send_replace(State { applied: meta.last_log_id, membership: meta.last_membership.clone(), value });
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<SnapshotOf<Types, u64>>> {
        Ok(None)
    }
}

/// `raft` is the last field on purpose: the compiler must find the size of such a struct.
struct Register {
    reads: mpsc::UnboundedSender<oneshot::Sender<ReadResult<Self>>>,
    raft: Raft<Self>,
}

impl Service for Register {
    type Types = Types;
    type StateMachine = Machine;
    type Query = ();
    /// False for a bug: reads do not ask whether the node leads.
    type Settings = bool;

    const NAME: &'static str = "register";
    const USES_TOKIO: bool = true;

    async fn start(node: Node<Self>) -> Result<Self, Box<dyn Error>> {
        let config = Config { enable_leader_restore: Some(false), ..Config::default() }.validate()?;
        let (machine, state) = watch::channel(State::default());
        let machine = node.state_machine(Machine(machine));
        let raft = Raft::<Self>::new(node.id(), config.into(), node.network(), node.log_store(), machine).await?;
        let (reads, mut waiting) = mpsc::unbounded_channel::<oneshot::Sender<_>>();
        let (handle, confirms) = (raft.clone(), *node.settings());
        tokio::spawn(async move {
            while let Some(reader) = waiting.recv().await {
                let began = Instant::now();
                sleep(DELAY).await;
                assert!(began.elapsed() >= DELAY);
                let leads = match confirms {
                    true => handle.ensure_linearizable(ReadPolicy::ReadIndex).await.map(drop),
                    false => Ok(()),
                };
                let _ = reader.send(leads.map(|()| Some(state.borrow().value)));
            }
        });
        Ok(Self { reads, raft })
    }

    fn raft(&self) -> &Raft<Self> {
        &self.raft
    }

    async fn read(&self, (): ()) -> ReadResult<Self> {
        let (reader, answer) = oneshot::channel();
        self.reads.send(reader).expect("the task runs");
        answer.await.expect("the task answers")
    }

    fn draw_request(_: &bool, client: u16, number: u32, choice: &mut Choice) -> Request<Self> {
        match choice.chance_ppm(500_000) {
            true => Request::Read(()),
            false => Request::Write(u64::from(client) << 32 | u64::from(number + 1)),
        }
    }

    fn access(request: &Request<Self>) -> Option<Access> {
        let verb = match request {
            Request::Read(()) => Verb::Get,
            Request::Write(value) => Verb::Put(Value::of(&value.to_le_bytes())),
        };
        Some(Access { key: 0, verb })
    }

    fn outcome(answer: &Option<u64>) -> Option<Outcome> {
        let found = |value: u64| Outcome::Found((value != 0).then(|| Value::of(&value.to_le_bytes())));
        Some(answer.map_or(Outcome::Done, found))
    }
}

fn run(confirms: bool, seeds: u64) -> CampaignReport {
    let nemesis = Nemesis { nodes: vec![(3, 1)], clients: (2, 2), ..Nemesis::crashes() };
    let scenario = Scenario::<Simulated<Register>>::standard("crashes", nemesis, confirms, (150_000_000, 300_000_000));
    Campaign { seeds: 1..1 + seeds, jobs: 1, fail_fast: true }.run(&scenario, |_| true).expect("plans that make sense")
}

#[test]
fn a_service_on_tokio_passes_with_one_hash() {
    let (first, second) = (run(true, 1), run(true, 1));
    assert_eq!(first.failures, []);
    assert_eq!(first.trace_hash, second.trace_hash);
}

#[test]
fn a_stale_read_in_a_task_of_tokio_is_caught() {
    let (_, failure) = &run(false, 10).failures[0];
    assert_eq!(failure.checker, "linearizable_reads", "{}", failure.detail);
}

/// Only compiled: generic code of users may treat the two aliases as types with the one parameter `S`.
fn _names_of_services(machine: &StateMachine<Register>, builder: &SnapshotBuilder<Register>) -> [&'static str; 2] {
    trait Named {
        fn name(&self) -> &'static str;
    }
    impl<S: Service> Named for StateMachine<S> {
        fn name(&self) -> &'static str {
            S::NAME
        }
    }
    fn name<S: Service>(_: &SnapshotBuilder<S>) -> &'static str {
        S::NAME
    }
    [machine.name(), name(builder)]
}
