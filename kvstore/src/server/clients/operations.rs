//! Commands that become an [`Operation`]: the `KV.` commands, and plain writes while some member runs an older version.

use bytes::Bytes as Wire;

use crate::answer::Answer;
use crate::bytes::Bytes;
use crate::command::{Condition, Operation, Stamp};
use crate::limit_kind::LimitKind;
use crate::replica::Task;
use crate::transaction::{Call, Reply, option};

pub(super) struct OperationCall {
    pub(super) task: Task,
    /// The command as the client sent it.
    pub(super) words: Vec<Wire>,
    style: Style,
}

/// Whose replies a command has.
#[derive(Clone, Copy)]
enum Style {
    Redis,
    /// Those of `SETNX`: 1 or 0.
    Flag,
    GoProgram,
}

/// The reply to an operation.
pub(super) enum Said {
    Reply(Reply),
    /// A status with a prefix and a value. The value is escaped while it is sent, since that may make it four times as long.
    Escaped(&'static str, Bytes),
}

impl Said {
    pub(super) fn value(&self) -> Option<&Bytes> {
        match self {
            Self::Reply(Reply::Bulk(value)) | Self::Escaped(_, value) => Some(value),
            Self::Reply(_) => None,
        }
    }
}

impl OperationCall {
    /// A command whose name begins with `KV.`. `arguments` are the words after the name.
    pub(super) fn of_verb(arguments: &[Bytes], words: Vec<Wire>) -> Result<Self, Reply> {
        let task = match (option(&words[0][3..]).as_str(), arguments) {
            ("session", [client, expires_after_ms]) => {
                let (client, expires_after_ms) = (number(client)?, number(expires_after_ms)?);
                Task::Command(None, Operation::OpenSession { client, expires_after_ms })
            }
            ("do", [session, sequence, unanswered_from, verb, operands @ ..]) => {
                let (session, sequence) = (number(session)?, number(sequence)?);
                let stamp = Stamp { session, sequence, unanswered_from: number(unanswered_from)? };
                Task::Command(Some(stamp), operation(&option(verb), operands)?)
            }
            (verb, operands) => Task::Command(None, operation(verb, operands)?),
        };
        if let Task::Command(_, operation) = &task {
            operation.check_limits().map_err(|(limit, problem)| Reply::over(limit, format!("ERR {problem}")))?;
        }
        Ok(Self { task, words, style: Style::GoProgram })
    }

    /// The form of a Redis command that all versions can apply, if it has one.
    pub(super) fn of_redis(call: &Call, words: Vec<Wire>) -> Option<Self> {
        let (operation, style) = match (call.name(), call.arguments()) {
            ("set", [key, value, options @ ..]) => (put(key, value, options)?, Style::Redis),
            ("setnx", [key, value]) => (put(key, value, &["nx".into()])?, Style::Flag),
            ("del" | "unlink", keys) => (Operation::Remove { keys: keys.to_vec() }, Style::Redis),
            ("append", operands) => (operation("append", operands).ok()?, Style::Redis),
            _ => return None,
        };
        Some(Self { task: Task::Command(None, operation), words, style })
    }

    pub(super) fn say(&self, answer: Answer) -> Said {
        Said::Reply(match (answer, self.style) {
            (Answer::Differs(Some(value)), _) => return Said::Escaped("Differs: ", value),
            (Answer::SessionExpired, _) => Reply::error("SESSIONEXPIRED the session has expired"),
            (Answer::AnsweredBefore, _) => Reply::error("ANSWEREDBEFORE the client said that it has the answer"),
            (Answer::TooManyUnanswered, _) => Reply::error("TOOMANY too many commands of the session are unanswered"),
            (Answer::TooLong, _) => Reply::over(LimitKind::ValueSize, "ERR the value would be longer than 4 MiB"),
            (Answer::Malformed, _) => Reply::error("ERR not a command"),
            (Answer::Session(number) | Answer::Removed(number) | Answer::Length(number), _) => Reply::count(number),
            (answer, Style::Flag) => Reply::count(answer == Answer::Done),
            (Answer::Done, Style::Redis) => Reply::OK,
            (Answer::NotSet, Style::Redis) => Reply::Nil,
            (Answer::Old { value, .. }, _) => value.map_or(Reply::Nil, Reply::Bulk),
            (Answer::Value(value), _) => Reply::Bulk(value),
            (answer, _) => Reply::Status(answer.to_string().into()),
        })
    }
}

fn number(argument: &[u8]) -> Result<u64, Reply> {
    let number = str::from_utf8(argument).ok().and_then(|text| text.parse().ok());
    number.ok_or_else(|| Reply::error("ERR value is not an integer or out of range"))
}

/// One of the Go program's verbs, or one of ours.
fn operation(verb: &str, operands: &[Bytes]) -> Result<Operation, Reply> {
    let at = |index: usize| operands[index].clone();
    Ok(match (verb, operands.len()) {
        ("insert", 2) => Operation::Insert { key: at(0), value: at(1) },
        ("update", 2) => Operation::Update { key: at(0), value: at(1) },
        ("delete", 1) => Operation::Delete { key: at(0) },
        ("view", 1) => Operation::View { key: at(0) },
        ("put", 2) => Operation::Put { key: at(0), value: at(1), condition: Condition::Always, wants_old: false },
        ("append", 2) => Operation::Append { key: at(0), value: at(1) },
        ("cas", 3) => Operation::CompareAndSet { key: at(0), expected: Some(at(1)), value: at(2) },
        ("create", 2) => Operation::CompareAndSet { key: at(0), expected: None, value: at(1) },
        ("close", 0) => Operation::CloseSession,
        _ => {
            let verb = verb.to_ascii_uppercase();
            return Err(Reply::error(format!("ERR no verb '{}' of that many operands", verb.escape_default())));
        }
    })
}

fn put(key: &Bytes, value: &Bytes, options: &[Bytes]) -> Option<Operation> {
    let (mut condition, mut wants_old) = (Condition::Always, false);
    for word in options {
        match (option(word).as_str(), condition) {
            ("nx", Condition::Always) => condition = Condition::IfAbsent,
            ("xx", Condition::Always) => condition = Condition::IfPresent,
            ("get", _) => wants_old = true,
            _ => return None,
        }
    }
    Some(Operation::Put { key: key.clone(), value: value.clone(), condition, wants_old })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &'static str) -> Option<(Option<Stamp>, Operation)> {
        let words: Vec<Wire> = line.split(' ').map(Wire::from).collect();
        let arguments: Vec<Bytes> = line.split(' ').skip(1).map(Bytes::from).collect();
        let call = match Call::new(&words[0], arguments.clone()) {
            Ok(call) => OperationCall::of_redis(&call, words)?,
            Err(_) => OperationCall::of_verb(&arguments, words).ok()?,
        };
        let Task::Command(stamp, operation) = call.task else { return None };
        Some((stamp, operation))
    }

    #[test]
    fn set_has_an_old_form_unless_it_has_a_new_option() {
        let put = |condition, wants_old| {
            Some((None, Operation::Put { key: "k".into(), value: "v".into(), condition, wants_old }))
        };
        assert_eq!(parse("SET k v"), put(Condition::Always, false));
        assert_eq!(parse("setnx k v"), put(Condition::IfAbsent, false));
        assert_eq!(parse("SET k v GET xx"), put(Condition::IfPresent, true));
        assert_eq!(["SET k v NX XX", "SET k v EX 1", "INCR k"].map(parse), [None, None, None]);
    }

    #[test]
    fn a_command_of_a_session_carries_its_stamp() {
        let stamp = Some(Stamp { session: 7, sequence: 3, unanswered_from: 2 });
        assert_eq!(
            parse("KV.DO 7 3 2 insert k v"),
            Some((stamp, Operation::Insert { key: "k".into(), value: "v".into() }))
        );
        assert_eq!(["KV.DO 7 x 2 insert k v", "KV.NOTHING k"].map(parse), [None, None]);
    }
}
