//! The operations and reads that the simulated clients ask for.

use kvstore_core::{Answer, Bytes, Condition, Operation};
use sim::linearizability::{Access, Outcome, Value as InHistory, Verb};
use sim::{Choice, RequestId};

use super::operation_model;
use crate::kv::{ReadPath, Value};
use crate::subjects::raft_core_subject::Settings;

/// A session with this timeout outlasts every run, and every error of a clock.
const LASTING_SESSION_MS: u64 = 1 << 45;

/// A client's request, before the server encodes it.
#[derive(Clone, Debug)]
pub struct Asked {
    /// The client, and the number of its request. The server stores it with the command, as its trace.
    pub request: RequestId,
    /// What the client wants.
    pub wish: Wish,
}

/// What a client wants.
#[derive(Clone, Debug)]
pub enum Wish {
    /// An operation, through the log. If the checkers know the operation, it takes effect whether or not a session has
    /// expired.
    Operate {
        /// The operation.
        operation: Operation,
        /// Whether it belongs to a session of the client.
        place: Place,
    },
    /// To read a value, without writing to the log.
    Read {
        /// The key.
        key: u64,
        /// How the server answers.
        path: ReadPath,
    },
}

/// Whether an operation belongs to a session of its client.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Place {
    /// It does not.
    Outside,
    /// It does if the client has an open session.
    IfOpen,
    /// It always does, and is refused without an open session. It takes effect once, however often the client sends it.
    Inside,
}

impl Asked {
    /// Draws the next request of a client.
    pub(super) fn draw(settings: &Settings, request: RequestId, choice: &mut Choice) -> Self {
        if settings.sessions {
            return Self::draw_in_session(settings, request, choice);
        }
        let number = choice.below(settings.keys);
        let value: Bytes = Value::of_request(request).as_str().into();
        let through_log = |operation| Wish::Operate { operation, place: Place::Outside };
        let wish = match choice.below(16) {
            14 => through_log(open_lasting(request.client)),
            15 => Wish::Operate { operation: Operation::Insert { key: name(number), value }, place: Place::IfOpen },
            12 => through_log(Operation::OpenSession {
                client: request.client.into(),
                // Some expire in the middle of the run.
                expires_after_ms: *choice.pick(&[100, 2_000, 600_000]),
            }),
            0..=2 => through_log(Operation::Insert { key: name(number), value }),
            3 => through_log(Operation::Update { key: name(number), value }),
            4 => through_log(Operation::Delete { key: name(number) }),
            5 if settings.reads => Wish::Read { key: number, path: ReadPath::ReadIndex },
            6 if settings.reads => Wish::Read { key: number, path: ReadPath::Lease },
            7 | 13 => Wish::Operate { operation: other_operation(number, value, choice), place: Place::IfOpen },
            8 => through_log(other_operation(number, value, choice)),
            _ => through_log(Operation::View { key: name(number) }),
        };
        Self { request, wish }
    }

    /// Draws a request for runs with sessions. All changes belong to a session that lasts for the whole run, so clients
    /// can retry them.
    fn draw_in_session(settings: &Settings, request: RequestId, choice: &mut Choice) -> Self {
        let RequestId { client, number } = request;
        let key = choice.below(settings.keys);
        let value: Bytes = Value::of_request(request).as_str().into();
        let open = open_lasting(client);
        let drawn = choice.below(16);
        // A recent request of this client: sometimes the key still has its value.
        let earlier = RequestId { client, number: number.saturating_sub(1 + choice.below(3) as u32) };
        let wish = match drawn {
            _ if number <= 1 => Wish::Operate { operation: open, place: Place::Outside },
            0 | 15 => Wish::Operate { operation: open, place: Place::Outside },
            1 | 2 => Wish::Operate { operation: Operation::View { key: name(key) }, place: Place::Outside },
            3 | 4 if settings.reads => Wish::Read { key, path: ReadPath::ReadIndex },
            5 => Wish::Operate { operation: Operation::Delete { key: name(key) }, place: Place::Inside },
            6..=8 => {
                // Only two characters, to keep the values short.
                let more = [b'!' + (number / 94 % 94) as u8, b'!' + (number % 94) as u8];
                Wish::Operate {
                    operation: Operation::Append { key: name(key), value: more.as_slice().into() },
                    place: Place::Inside,
                }
            }
            9 | 10 => {
                let expected = choice.chance_ppm(700_000).then(|| Value::of_request(earlier).as_str().into());
                Wish::Operate {
                    operation: Operation::CompareAndSet { key: name(key), expected, value },
                    place: Place::Inside,
                }
            }
            _ => Wish::Operate { operation: Operation::Insert { key: name(key), value }, place: Place::Inside },
        };
        Self { request, wish }
    }

    /// Whether the command takes effect once, however often the client sends it.
    pub(super) fn takes_effect_once(&self) -> bool {
        matches!(self.wish, Wish::Operate { place: Place::Inside, .. })
    }

    /// The request as text for the subject's own models. `None` if they do not know it.
    pub(super) fn model_input(&self) -> Option<String> {
        match &self.wish {
            Wish::Operate { operation, .. } => operation_model::input(operation),
            Wish::Read { .. } => None,
        }
    }

    /// The request in the terms of the linearizability checker. `None` if the checker does not know the operation.
    pub(super) fn access(&self) -> Option<Access> {
        let (key, verb) = match &self.wish {
            Wish::Read { key, .. } => (*key, Verb::Get),
            Wish::Operate { operation, .. } => match operation {
                Operation::Insert { key, value } | Operation::Update { key, value } => {
                    (number_of(key), Verb::Put(InHistory::of(value)))
                }
                Operation::Delete { key } => (number_of(key), Verb::Delete),
                Operation::View { key } => (number_of(key), Verb::Get),
                Operation::Append { key, value } if self.takes_effect_once() => {
                    (number_of(key), Verb::Append(InHistory::of(value)))
                }
                Operation::CompareAndSet { key, expected, value } if self.takes_effect_once() => {
                    let expected = expected.as_ref().map(|expected| InHistory::of(expected));
                    (number_of(key), Verb::CompareAndSet { expected, new: InHistory::of(value) })
                }
                _ => return None,
            },
        };
        Some(Access { key, verb })
    }
}

/// A number that identifies the command of `request` in the run.
pub(super) fn digest(request: RequestId) -> u64 {
    u64::from(request.client) << 32 | u64::from(request.number) | 1 << 63
}

/// The name that a client uses in sessions that last for the whole run.
pub(super) fn lasting(client: u16) -> u64 {
    u64::from(client) + (1 << 32)
}

/// Opens a session that does not expire during the run, so that its commands are always carried out.
pub(super) fn open_lasting(client: u16) -> Operation {
    Operation::OpenSession { client: lasting(client), expires_after_ms: LASTING_SESSION_MS }
}

/// The server's key for the checkers' key `key`.
pub(super) fn name(key: u64) -> Bytes {
    key.to_string().as_str().into()
}

/// The reverse of [`name`].
fn number_of(key: &[u8]) -> u64 {
    std::str::from_utf8(key).ok().and_then(|text| text.parse().ok()).unwrap_or(u64::MAX)
}

/// Draws an operation for which the simulator has no verb. Most of these have [a model of their own](operation_model).
fn other_operation(number: u64, value: Bytes, choice: &mut Choice) -> Operation {
    let key: Bytes = format!("{} {}", operation_model::PREFIX, number % 2).as_str().into();
    match choice.below(10) {
        6 => Operation::CloseSession,
        // A server gets a new address.
        5 => Operation::Introduce {
            server: 1 + number % 7,
            address: format!("host-{number}:{}", choice.below(100)).as_str().into(),
        },
        // Its condition never holds. It only makes batches of many sectors.
        4 => {
            let value = vec![b'x'; choice.within((200, 2_000)) as usize].into();
            Operation::CompareAndSet { key, expected: Some("nothing is this".into()), value }
        }
        // Removes the key now and then, so that appends do not make snapshots ever larger.
        0 => Operation::Remove { keys: vec![key] },
        1 => Operation::Append { key, value },
        2 => Operation::CompareAndSet { key, expected: None, value },
        _ => {
            let condition = *choice.pick(&[Condition::Always, Condition::IfAbsent, Condition::IfPresent]);
            Operation::Put { key, value, condition, wants_old: choice.below(2) == 0 }
        }
    }
}

/// The answer in the terms of the linearizability checker. `None` if it does not say what became of the request.
pub(super) fn outcome(answer: &Answer) -> Option<Outcome> {
    Some(match answer {
        Answer::Done | Answer::Deleted | Answer::Length(_) => Outcome::Done,
        Answer::Differs(found) => Outcome::Found(found.as_ref().map(|found| InHistory::of(found))),
        Answer::Value(value) => Outcome::Found(Some(InHistory::of(value))),
        Answer::NotFound => Outcome::Found(None),
        _ => return None,
    })
}
