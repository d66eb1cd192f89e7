//! A ready-made [`Program`] for the most common service: a map from keys to values, on tokio, with its own client.
//!
//! [`Test::workload`](crate::Test::workload) does the same without a trait.

use std::error::Error;
use std::marker::PhantomData;

use super::io::fs::Drive;
use super::{Node, Program};
use crate::base::{Choice, NodeId};
use crate::histories::linearizability::{Access, Outcome, Value, Verb};
use crate::simulator::subject::Options;

/// Any error of a server or a client.
pub type AnyError = Box<dyn Error + Send + Sync>;

/// So few keys that requests often meet.
const KEYS: u64 = 3;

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

/// A request to a [`Map`].
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
#[expect(missing_docs, reason = "the names say all")]
pub enum MapCommand {
    Get { key: u64 },
    Put { key: u64, value: u64 },
}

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
        node.for_each_command(async move |command| match command {
            MapCommand::Get { key } => client.get(key.to_string()).await.map(MapAnswer::Found),
            MapCommand::Put { key, value } => {
                client.put(key.to_string(), value.to_string()).await.map(|()| MapAnswer::Done)
            }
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

pub(super) fn draw_command(client: u16, number: u32, choice: &mut Choice) -> MapCommand {
    let (key, value) = (choice.below(KEYS), (u64::from(number) + 1) * 100_000 + u64::from(client));
    if choice.chance_ppm(500_000) { MapCommand::Get { key } } else { MapCommand::Put { key, value } }
}

pub(super) fn access(command: MapCommand) -> Access {
    match command {
        MapCommand::Get { key } => Access { key, verb: Verb::Get },
        MapCommand::Put { key, value } => Access { key, verb: Verb::Put(Value::of(value.to_string().as_bytes())) },
    }
}

pub(super) fn outcome(answer: &MapAnswer) -> Outcome {
    match answer {
        MapAnswer::Done => Outcome::Done,
        MapAnswer::Found(value) => Outcome::Found(value.as_ref().map(|value| Value::of(value.as_bytes()))),
    }
}

/// The reply to a [`MapCommand`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum MapAnswer {
    /// The write has taken effect.
    Done,
    /// What the read has returned.
    Found(Option<String>),
}
