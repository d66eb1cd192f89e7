//! The `KV.` commands, each of which becomes an [`Operation`].

use crate::Answer;
use crate::Bytes;
use crate::replica::Task;
use crate::transaction::{Reply, option};
use crate::{Condition, Operation, Stamp};
use kvstore_core::limit_kind::LimitKind;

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

    pub(super) fn of(answer: Answer) -> Self {
        Self::Reply(match answer {
            Answer::Differs(Some(value)) => return Self::Escaped("Differs: ", value),
            Answer::SessionExpired => Reply::error("SESSIONEXPIRED the session has expired"),
            Answer::AnsweredBefore => Reply::error("ANSWEREDBEFORE the client said that it has the answer"),
            Answer::TooManyUnanswered => Reply::error("TOOMANY too many commands of the session are unanswered"),
            Answer::TooLong => Reply::over(LimitKind::ValueSize, "ERR the value would be longer than 4 MiB"),
            Answer::Malformed => Reply::error("ERR not a command"),
            Answer::Session(number) | Answer::Removed(number) | Answer::Length(number) => Reply::count(number),
            Answer::Old { value, .. } => value.map_or(Reply::Nil, Reply::Bulk),
            Answer::Value(value) => Reply::Bulk(value),
            answer => Reply::Status(answer.to_string().into()),
        })
    }
}

/// Reads the command `KV.` + `verb`.
pub(super) fn parse(verb: &[u8], arguments: &[Bytes]) -> Result<Task, Reply> {
    let (stamp, operation) = match (option(verb).as_str(), arguments) {
        ("session", [client, expires_after_ms]) => {
            (None, Operation::OpenSession { client: number(client)?, expires_after_ms: number(expires_after_ms)? })
        }
        ("do", [session, sequence, unanswered_from, verb, operands @ ..]) => {
            let (session, sequence) = (number(session)?, number(sequence)?);
            let stamp = Stamp { session, sequence, unanswered_from: number(unanswered_from)? };
            (Some(stamp), operation(&option(verb), operands)?)
        }
        (verb, operands) => (None, operation(verb, operands)?),
    };
    operation.check_limits().map_err(|(limit, problem)| Reply::over(limit, format!("ERR {problem}")))?;
    Ok(Task::Command(stamp, operation))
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

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &'static str) -> Option<(Option<Stamp>, Operation)> {
        let words: Vec<Bytes> = line.split(' ').map(Bytes::from).collect();
        let Task::Command(stamp, operation) = super::parse(&words[0][3..], &words[1..]).ok()? else { return None };
        Some((stamp, operation))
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
