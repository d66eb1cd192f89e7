//! The requests to a map from keys to values, and their meaning for the checker of linearizability.

use std::error::Error;

use sim_engine::base::Choice;
use sim_engine::histories::linearizability::{Access, Outcome, Value, Verb};

/// Any error of a server or a client.
pub type AnyError = Box<dyn Error + Send + Sync>;

/// So few keys that requests often meet.
const KEYS: u64 = 3;

/// A request to a map.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
#[expect(missing_docs, reason = "the names say all")]
pub enum MapCommand {
    Get { key: u64 },
    Put { key: u64, value: u64 },
}

impl MapCommand {
    /// The key, and the value of a put, as a client gets them.
    #[doc(hidden)]
    pub fn texts(self) -> (String, Option<String>) {
        match self {
            Self::Get { key } => (key.to_string(), None),
            Self::Put { key, value } => (key.to_string(), Some(value.to_string())),
        }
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

pub fn draw_command(client: u16, number: u32, choice: &mut Choice) -> MapCommand {
    let (key, value) = (choice.below(KEYS), (u64::from(number) + 1) * 100_000 + u64::from(client));
    if choice.chance_ppm(500_000) { MapCommand::Get { key } } else { MapCommand::Put { key, value } }
}

pub fn access(command: MapCommand) -> Access {
    match command {
        MapCommand::Get { key } => Access { key, verb: Verb::Get },
        MapCommand::Put { key, value } => Access { key, verb: Verb::Put(Value::of(value.to_string().as_bytes())) },
    }
}

pub fn outcome(answer: &MapAnswer) -> Outcome {
    match answer {
        MapAnswer::Done => Outcome::Done,
        MapAnswer::Found(value) => Outcome::Found(value.as_ref().map(|value| Value::of(value.as_bytes()))),
    }
}
