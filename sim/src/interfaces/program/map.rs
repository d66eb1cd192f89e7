//! A ready-made [`Program`] for the most common service: a map from keys to values, on tokio, with its own client.
//!
//! [`Test::workload`](crate::Test::workload) does the same without a trait.

use std::marker::PhantomData;
use std::time::Duration;

use crate::analysis::run::scenario::Scenario;
use crate::nemesis::Nemesis;
use sim_engine::base::{Choice, NodeId};
use sim_engine::histories::linearizability::{Access, Outcome};
use sim_engine::simulator::subject::Options;
use sim_programs::program::io::drive::Drive;
pub use sim_programs::program::map_requests::{AnyError, MapAnswer, MapCommand};
use sim_programs::program::map_requests::{access, draw_command, outcome};
use sim_programs::program::{Node, Process, Program};

/// A service that maps keys to values, and uses [`net`](crate::net) and [`fs`](crate::fs). A value of this type is its client.
///
/// [`Map::scenario`] tests it. For other commands, settings or conditions, implement [`Program`] instead.
pub trait MapService: Sized + 'static {
    /// See [`Program::OPTIONS`].
    const OPTIONS: Options = Options::new();

    /// Runs the server `node` of a cluster with `servers` servers. It is called again after each crash.
    ///
    /// # Errors
    /// See [`Program::run`].
    fn serve(node: NodeId, servers: u8) -> impl Future<Output = Result<(), AnyError>>;

    /// Makes a client of the servers `n1` to `n{servers}`. Several requests use it at once. Each call must end, so it
    /// needs a timeout.
    fn client(servers: u8) -> Self;

    /// Sets a value. Keys and values are decimal numbers that fit into a `u64`, and no value is written twice.
    ///
    /// # Errors
    /// If it is not known whether the write takes effect.
    fn put(&self, key: String, value: String) -> impl Future<Output = Result<(), AnyError>>;

    /// Returns a value, or `None` if the key has none.
    ///
    /// # Errors
    /// If the read got no reply. For a key without a value, return `Ok(None)` instead.
    fn get(&self, key: String) -> impl Future<Output = Result<Option<String>, AnyError>>;
}

/// The [`MapService`] `S` as a program, with one client host.
#[derive(Debug)]
pub struct Map<S>(PhantomData<S>);

impl<S: MapService> Program for Map<S> {
    type Settings = ();
    type Message = ();
    type Command = MapCommand;
    type Answer = MapAnswer;
    type Disk = Drive;
    type View = ();

    const NAME: &'static str = "map";
    const USES_TOKIO: bool = true;
    const CLIENT_HOSTS: u8 = 1;
    const OPTIONS: Options = S::OPTIONS.ends_requests();

    async fn run(node: Node<Self>) -> Result<(), String> {
        S::serve(node.id(), node.nodes()).await.map_err(|error| error.to_string())
    }

    async fn run_client(node: Node<Self>) -> Result<(), String> {
        let client = S::client(node.nodes());
        node.for_each_command(async move |command: MapCommand| match command.texts() {
            (key, None) => client.get(key).await.map(MapAnswer::Found),
            (key, Some(value)) => client.put(key, value).await.map(|()| MapAnswer::Done),
        })
        .await
    }

    fn draw_command((): &(), client: u16, number: u32, choice: &mut Choice) -> MapCommand {
        draw_command(client, number, choice)
    }

    fn access(command: &MapCommand) -> Option<Access> {
        Some(access(*command))
    }

    fn outcome(answer: &MapAnswer) -> Option<Outcome> {
        Some(outcome(answer))
    }
}

/// The shortest timeout that a service is taken to have, unless its longest one is very short too.
const SHORTEST_TIMEOUT_NS: u64 = 100_000_000;

impl<S: MapService> Map<S> {
    /// The [standard](Scenario::standard) scenario with [`Nemesis::crashes`], `servers` servers and up to four clients.
    ///
    /// `timeout` is the longest timeout of the service or its client. It decides how long faults last, and how soon the
    /// service must have recovered. Usual latencies and writes are short enough for any timeout of 100 ms or more.
    #[must_use]
    pub fn scenario(servers: u8, timeout: Duration) -> Scenario<Process<Self>> {
        let nemesis = Nemesis { nodes: vec![(servers, 1)], clients: (1, 4), ..Nemesis::crashes() };
        let timeout_ns = u64::try_from(timeout.as_nanos()).unwrap_or(u64::MAX);
        Scenario::standard("crashes", nemesis, (), ((timeout_ns / 2).min(SHORTEST_TIMEOUT_NS), timeout_ns))
    }
}
