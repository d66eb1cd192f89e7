//! Turns the requests of the simulator's clients into what a real server understands, and its replies into outcomes.
//!
//! A request travels to a client machine, or to that of a server if there are none. From there it reaches a server through a
//! connection (`connections.rs`, with `redis.rs` or `http/`), its standard input (`maelstrom.rs`), or the user's client (`program.rs`, with `watches.rs`).

mod connections;
mod http;
mod maelstrom;
mod program;
pub(crate) mod races;
mod redis;
mod watches;

use std::fmt;

use sim::linearizability::{Access, Outcome, Value, Verb};
use sim::subject::RequestId;
use sim::subject::servers::{ClientModel, client_model, note_foreign_value};
use sim::workload::{self, Action, Call, Step};
use sim::{Choice, NodeId};

pub(crate) use self::connections::Connections;
pub(crate) use self::http::Fetch;
pub(crate) use self::maelstrom::{Maelstrom, Printed};
pub(crate) use self::program::Programs;

use crate::cluster::{Operation, Workload};

/// A value is a number. This separates it from its padding.
const PADDING: char = '_';
/// Reports show so much of a value that no client wrote.
const SHOWN_BYTES: usize = 48;
/// A value of a register is the number of its client times this, plus the number of its request.
const VALUES_OF_A_CLIENT: u64 = 10_000_000;
/// The share of requests that read a key which is not hot.
const COLD_READS_PPM: u32 = 10_000;
/// The share of first requests that write such a key. Any request must be able to read any key, since the final reads are drawn too.
const COLD_WRITES_PPM: u32 = 900_000;
/// The share of deletes that go to such a key. It then shows whether deleted data comes back.
const COLD_DELETES_PPM: u32 = 60_000;

/// What a client asks for.
#[derive(Clone)]
pub enum Asked {
    /// The workload is that of linearizable registers.
    Register(Command),
    Call(Call),
    /// The probe of a workload that has no harmless read.
    Ping,
}

impl Asked {
    /// A request that is in no history, and finds out whether a server works.
    pub(crate) fn probe(workload: &Workload, key: u16) -> Self {
        match workload.kind().as_str() {
            "register" => Self::Register(Command::new(Operation::Get, key, 1)),
            "set" => Self::Call(Call::probe(Action::Read)),
            "list-append" => Self::Call(Call::probe(Action::Transaction(vec![Step::Read { key: key.into() }]))),
            _ => Self::Ping,
        }
    }

    /// `None` unless it is an operation on a register.
    pub(crate) fn on_register(&self) -> Option<Command> {
        match *self {
            Self::Register(command) => Some(command),
            Self::Call(Call { action: Action::Get { key }, number, .. }) => {
                Some(Command::new(Operation::Get, key as u16, number.into()))
            }
            Self::Call(Call { action: Action::Put { key, value }, .. }) => {
                Some(Command::new(Operation::Put, key as u16, value))
            }
            _ => None,
        }
    }

    pub(crate) fn call(&self) -> Option<&Call> {
        if let Self::Call(call) = self { Some(call) } else { None }
    }

    pub(crate) fn is_read(&self) -> bool {
        match self {
            Self::Register(command) => command.operation == Operation::Get,
            Self::Call(call) => call.action.is_read(),
            Self::Ping => true,
        }
    }
}

impl fmt::Debug for Asked {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Register(command) => command.fmt(f),
            Self::Call(call) => call.fmt(f),
            Self::Ping => f.write_str("Ping"),
        }
    }
}

/// An operation on a register.
#[derive(Clone, Copy)]
pub struct Command {
    pub(crate) operation: Operation,
    pub(crate) key: u16,
    /// No other request of the run writes the same.
    pub(crate) value: u64,
    /// What a compare-and-set expects.
    expected: u64,
}

impl Command {
    /// A compare-and-set expects the value of the client's previous request, until `races.rs` aims it.
    fn new(operation: Operation, key: u16, value: u64) -> Self {
        Self { operation, key, value, expected: value.saturating_sub(1) }
    }

    pub(crate) fn draw(workload: &Workload, client: u16, number: u32, choice: &mut Choice) -> Self {
        let writes: Vec<Operation> =
            workload.operations().iter().copied().filter(|one| *one != Operation::Get).collect();
        let reads_ppm = 10_000 * u32::from(workload.read_percent.unwrap_or(50));
        let operation =
            if writes.is_empty() || choice.chance_ppm(reads_ppm) { Operation::Get } else { *choice.pick(&writes) };
        // A client often stays with a key for some requests, and so reads what it has written.
        let keys = u64::from(workload.hot_keys.unwrap_or(workload.keys).max(1));
        let key = if choice.chance_ppm(500_000) {
            (u64::from(client) + u64::from(number / 4)) % keys
        } else {
            choice.below(keys)
        };
        // The other keys are written only at first, so they show whether old data is kept.
        let (operation, key) = match u64::from(workload.keys).saturating_sub(keys).min(workload.clients().into()) {
            0 => (operation, key),
            cold if choice.chance_ppm(COLD_READS_PPM) => (Operation::Get, keys + choice.below(cold)),
            // The first of them is never deleted.
            cold @ 2.. if operation == Operation::Delete && choice.chance_ppm(COLD_DELETES_PPM) => {
                (operation, keys + choice.within((1, cold - 1)))
            }
            cold if number == 0 && writes.contains(&Operation::Put) && choice.chance_ppm(COLD_WRITES_PPM) => {
                (Operation::Put, keys + u64::from(client) % cold)
            }
            _ => (operation, key),
        };
        let value = (u64::from(client) + 1) * VALUES_OF_A_CLIENT + u64::from(number) + 1;
        let command = Self::new(operation, key as u16, value);
        let has_races = writes.contains(&Operation::Cas) && client_model() == ClientModel::Racing;
        if has_races { races::aim(command, client, workload, choice) } else { command }
    }

    pub(crate) fn access(self) -> Access {
        let [new, expected] = [self.value, self.expected].map(|number| Value::of(number.to_string().as_bytes()));
        let verb = match self.operation {
            Operation::Get => Verb::Get,
            Operation::Put => Verb::Put(new),
            Operation::Delete => Verb::Delete,
            Operation::Cas => Verb::CompareAndSet { expected: Some(expected), new },
        };
        Access { key: self.key.into(), verb }
    }

    /// The text for `{key}`, `{value}` or `{expected}`.
    fn text_of(self, name: &str, workload: &Workload) -> Option<String> {
        match name {
            "key" => Some(format!("k{}", self.key)),
            "value" => Some(padded(&self.value.to_string(), workload)),
            "expected" => Some(padded(&self.expected.to_string(), workload)),
            _ => None,
        }
    }
}

/// A value of a register as the checker names it: `<2-7>` comes from request 7 of client 2.
fn name_of(value: u64) -> String {
    match value / VALUES_OF_A_CLIENT {
        0 => value.to_string(),
        client => format!("<{client}-{}>", value % VALUES_OF_A_CLIENT),
    }
}

fn padded(number: &str, workload: &Workload) -> String {
    padded_to(number, workload.value_bytes as usize)
}

/// Repeats `number`, as in `17_17_1`, so that a value which is mixed from two writes differs from both.
fn padded_to(number: &str, bytes: usize) -> String {
    let repeated = if client_model() == ClientModel::Early { "" } else { number };
    let padding = std::iter::once(PADDING).chain(repeated.chars()).cycle();
    number.chars().chain(padding.take(bytes.saturating_sub(number.len()))).collect()
}

/// Says how `value` differs from those that clients write. The checker knows only its hash.
fn damage_in(value: &[u8], workload: &Workload) -> String {
    let digits = value.iter().take_while(|byte| byte.is_ascii_digit()).count();
    let number = String::from_utf8_lossy(&value[..digits]);
    let whole = value.iter().zip(padded_to(&number, value.len()).bytes()).take_while(|(is, due)| *is == due).count();
    let mut text = format!("a read finds a value of {} bytes that no client wrote", value.len());
    if let Ok(number) = number.parse() {
        let length = digits.max(workload.value_bytes as usize);
        text += &format!(". It begins like {}, which has {length}", name_of(number));
    }
    if whole < value.len() {
        let wrong = &value[whole..value.len().min(whole + SHOWN_BYTES)];
        text += &format!(". From byte {whole} on, it has \"{}\"", wrong.escape_ascii());
    }
    text
}

impl fmt::Debug for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.operation {
            Operation::Get => write!(f, "Get k{}", self.key),
            Operation::Delete => write!(f, "Delete k{}", self.key),
            Operation::Put => write!(f, "Put k{} = {}", self.key, name_of(self.value)),
            Operation::Cas => {
                write!(f, "Cas k{} from {} to {}", self.key, name_of(self.expected), name_of(self.value))
            }
        }
    }
}

/// What a server has answered to a request that it has carried out.
#[derive(Clone)]
#[non_exhaustive]
pub enum Answer {
    Written,
    /// A write that the server will carry out later, if at all.
    Accepted,
    Found(Option<String>),
    Mismatch,
    /// The result of a call that is no operation on a register.
    Reply(workload::Reply),
}

impl Answer {
    /// The answer to a read. A value whose padding is damaged is another value.
    fn found(value: &[u8], workload: &Workload) -> Self {
        let text = String::from_utf8_lossy(value);
        let (head, trimmed) = (text.split(PADDING).next().unwrap_or_default(), text.trim_end_matches(PADDING));
        let number = [head, trimmed].into_iter().find(|number| padded(number, workload) == text);
        let found = number.map_or_else(|| format!("{trimmed} in {} bytes", value.len()), str::to_owned);
        if found.parse::<u64>().is_err() {
            log::warn!(target: "machine", "{}", damage_in(value, workload));
            let shown = &value[..value.len().min(SHOWN_BYTES)];
            let end = if shown.len() < value.len() { format!("... ({} bytes)", value.len()) } else { String::new() };
            note_foreign_value(Value::of(found.as_bytes()), format!("\"{}\"{end}", shown.escape_ascii()));
        }
        Self::Found(Some(found))
    }

    /// The same for a workload. No client writes 0, so that stands for a value that is no number.
    pub(crate) fn reply(&self) -> Option<workload::Reply> {
        Some(match self {
            Self::Accepted | Self::Mismatch => return None,
            Self::Written => workload::Reply::Done,
            Self::Found(value) => workload::Reply::Value(value.as_ref().map(|value| value.parse().unwrap_or(0))),
            Self::Reply(reply) => reply.clone(),
        })
    }

    pub(crate) fn outcome(&self) -> Option<Outcome> {
        Some(match self {
            Self::Accepted | Self::Reply(_) => return None,
            Self::Written => Outcome::Done,
            Self::Found(value) => Outcome::Found(value.as_ref().map(|value| Value::of(value.as_bytes()))),
            Self::Mismatch => Outcome::Mismatch,
        })
    }
}

impl fmt::Debug for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Written => f.write_str("ok"),
            Self::Accepted => f.write_str("accepted"),
            Self::Found(None) => f.write_str("no value"),
            Self::Found(Some(value)) => match value.parse::<u64>().ok().filter(|number| number.to_string() == *value) {
                Some(number) => f.write_str(&name_of(number)),
                None => write!(f, "{:.60}", value.escape_debug().to_string()),
            },
            Self::Mismatch => f.write_str("mismatch"),
            Self::Reply(reply) => write!(f, "{:.300}", format!("{reply:?}")),
        }
    }
}

/// A request that has reached a machine.
#[derive(Clone)]
pub(crate) struct Request {
    /// `None` for a probe of the machine's own.
    pub(crate) id: Option<RequestId>,
    pub(crate) asked: Asked,
    /// The server that is asked first.
    pub(crate) server: NodeId,
    /// When it is given up, on the machine's monotonic clock.
    pub(crate) until_ns: u64,
    /// What a client program says that it has done for it.
    pub(crate) note: Option<String>,
}

/// The note in a result of a client program.
fn note_in(result: &serde_json::Value) -> Option<String> {
    let note = result.get("note").filter(|note| !note.is_null())?;
    Some(format!("{:.200}", note.as_str().map_or_else(|| note.to_string(), str::to_owned)))
}

impl Request {
    fn command(&self) -> Command {
        self.asked.on_register().expect("only a client program gets other calls")
    }
}

/// How a request has ended.
pub(crate) enum Reply {
    Done(Answer),
    /// The server has replied with an error. It is definite if the request has had no effect.
    Error {
        text: String,
        is_definite: bool,
    },
    /// The reply breaks the protocol, and the run fails. The text says how.
    Invalid(String),
    /// There is no reply. The request has had no effect unless it was sent.
    Silence {
        why: &'static str,
        was_sent: bool,
    },
    /// A successful read in HTTP has ended with its head, which names no length. The value may be empty, or the server
    /// may have been killed before it sent the value.
    MayBeCutOff,
}

impl Reply {
    const TIMEOUT: Self = Self::Silence { why: "no reply in time", was_sent: true };
    const NO_RESULT: Self = Self::Silence { why: "the client program has printed no result in time", was_sent: true };

    fn error(text: String, workload: &Workload) -> Self {
        Self::Error { is_definite: workload.is_refusal(&text), text }
    }

    /// A `reply` that breaks the protocol, as `problem` says, unless the user has declared it a refusal.
    fn invalid(problem: &str, reply: &str, workload: &Workload) -> Self {
        match workload.is_refusal(reply) {
            true => Self::Error { text: reply.to_owned(), is_definite: true },
            false => Self::Invalid(format!("{problem}\nthe reply: {:.300}", reply.escape_debug().to_string())),
        }
    }
}

/// The requests that have ended.
pub(crate) type Ended = Vec<(Request, Reply)>;
