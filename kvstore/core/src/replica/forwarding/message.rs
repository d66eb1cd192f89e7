//! The two messages of forwarding, and their bytes.

use raft_core::{LogIndex, Term};

use crate::answer::Answer;
use crate::bytes::Bytes;
use crate::codec::{Malformed, Reader, Write};
use crate::limits::Limit;
use crate::replica::{Completion, Outcome};
use crate::transaction::Reply;

/// Longer results are not sent. They would delay heartbeats, and the follower has the values itself.
const LONGEST_RESULT: Limit = Limit::new("limit_of_result_bytes", 16 << 10, 24);

/// Identifies a forwarded task: the follower's run, and the task's number in that run.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::replica) struct Ticket {
    pub(super) run: u64,
    pub(super) number: u64,
}

#[derive(PartialEq, Eq, Debug)]
pub(super) enum Message<'a> {
    /// For the leader of `term`. The follower sends no task with a number below `oldest_open` any more.
    Task {
        ticket: Ticket,
        term: Term,
        oldest_open: u64,
        entry: &'a [u8],
    },
    Result {
        ticket: Ticket,
        completion: Completion,
    },
}

impl<'a> Message<'a> {
    /// Returns `None` for a result that the follower must take from its own log.
    pub(super) fn encode(&self) -> Option<Bytes> {
        let mut bytes = Vec::with_capacity(64);
        let (Self::Task { ticket, .. } | Self::Result { ticket, .. }) = self;
        bytes.flag(matches!(self, Self::Result { .. }));
        bytes.integer(ticket.run);
        bytes.integer(ticket.number);
        match self {
            Self::Task { term, oldest_open, entry, .. } => {
                bytes.integer(term.0);
                bytes.integer(*oldest_open);
                bytes.bytes(entry);
            }
            Self::Result { completion, .. } => write_completion(completion, &mut bytes)?,
        }
        Some(bytes.into())
    }

    pub(super) fn decode(bytes: &'a [u8]) -> Result<Self, Malformed> {
        let mut reader = Reader::new(bytes);
        let is_result = reader.flag()?;
        let ticket = Ticket { run: reader.integer()?, number: reader.integer()? };
        let message = if is_result {
            Self::Result { ticket, completion: read_completion(&mut reader)? }
        } else {
            Self::Task { ticket, term: Term(reader.integer()?), oldest_open: reader.integer()?, entry: reader.slice()? }
        };
        reader.end()?;
        Ok(message)
    }
}

fn write_completion(completion: &Completion, bytes: &mut Vec<u8>) -> Option<()> {
    match completion {
        Completion::Replied(Some(replies)) => write_replies(1, replies, bytes)?,
        Completion::Replied(None) => bytes.integer(2),
        Completion::Other(Outcome::Done { answer, index }) => {
            bytes.integer(3);
            bytes.integer(index.0);
            answer.encode(bytes);
        }
        Completion::Other(Outcome::NotLeader { .. }) => bytes.integer(4),
        Completion::Other(Outcome::Again(why)) => write_text(5, why.as_bytes(), bytes)?,
        Completion::Other(Outcome::Refused(why)) => write_text(6, why.as_bytes(), bytes)?,
        Completion::Other(_) => return None,
    }
    (!LONGEST_RESULT.is_exceeded_by(bytes.len() as u64)).then_some(())
}

fn read_completion(reader: &mut Reader<'_>) -> Result<Completion, Malformed> {
    Ok(match reader.integer()? {
        1 => Completion::Replied(Some(reader.list(|reader| read_reply(reader, true))?)),
        2 => Completion::Replied(None),
        3 => Completion::Other(Outcome::Done { index: LogIndex(reader.integer()?), answer: Answer::decode(reader)? }),
        4 => Completion::Other(Outcome::NotLeader { leader: None }),
        5 => Completion::Other(Outcome::Again(read_text(reader)?)),
        6 => Completion::Other(Outcome::Refused(read_text(reader)?)),
        number => return Err(Malformed::Unknown { what: "result", number }),
    })
}

fn write_replies(kind: u64, replies: &[Reply], bytes: &mut Vec<u8>) -> Option<()> {
    bytes.integer(kind);
    bytes.integer(replies.len() as u64);
    for reply in replies {
        match reply {
            Reply::Status(text) => write_text(1, text.as_bytes(), bytes)?,
            Reply::Error(text) => write_text(2, text.as_bytes(), bytes)?,
            Reply::Bulk(value) => write_text(3, value, bytes)?,
            Reply::Integer(number) => [4, number.cast_unsigned()].into_iter().for_each(|number| bytes.integer(number)),
            Reply::Nil => bytes.integer(5),
            Reply::Array(replies) => write_replies(6, replies, bytes)?,
            // The message has no form for a listing, or for the kind of a limit.
            _ => return None,
        }
    }
    Some(())
}

/// No command on keys returns arrays in an array, except through a listing.
fn read_reply(reader: &mut Reader<'_>, may_be_array: bool) -> Result<Reply, Malformed> {
    Ok(match reader.integer()? {
        1 => Reply::Status(read_text(reader)?.into()),
        2 => Reply::error(read_text(reader)?),
        3 => Reply::Bulk(reader.bytes()?),
        4 => Reply::Integer(reader.integer()?.cast_signed()),
        5 => Reply::Nil,
        6 if may_be_array => Reply::Array(reader.list(|reader| read_reply(reader, false))?),
        number => return Err(Malformed::Unknown { what: "reply", number }),
    })
}

fn write_text(kind: u64, text: &[u8], bytes: &mut Vec<u8>) -> Option<()> {
    (!LONGEST_RESULT.is_exceeded_by((bytes.len() + text.len()) as u64)).then(|| {
        bytes.integer(kind);
        bytes.bytes(text);
    })
}

fn read_text(reader: &mut Reader<'_>) -> Result<String, Malformed> {
    Ok(String::from_utf8_lossy(reader.slice()?).into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    const TICKET: Ticket = Ticket { run: u64::MAX, number: 300 };

    #[test]
    fn messages_come_back_from_their_bytes_and_cut_ones_are_refused() {
        let values = Reply::Array(vec![Reply::bulk("a"), Reply::Nil]);
        let results = [
            Completion::Replied(Some(vec![Reply::OK, Reply::syntax_error(), Reply::Integer(-2), values])),
            Completion::Replied(None),
            Completion::Other(Outcome::Done { answer: Answer::Length(3), index: LogIndex(9) }),
            Completion::Other(Outcome::NotLeader { leader: None }),
            Completion::Other(Outcome::Again("later".to_owned())),
            Completion::Other(Outcome::Refused("never".to_owned())),
        ];
        let task = Message::Task { ticket: TICKET, term: Term(4), oldest_open: 2, entry: b"entry" };
        for message in
            results.map(|completion| Message::Result { ticket: TICKET, completion }).into_iter().chain([task])
        {
            let bytes = message.encode().expect("a short message");
            assert_eq!(Message::decode(&bytes), Ok(message));
            assert!((0..bytes.len()).all(|end| Message::decode(&bytes[..end]).is_err()));
        }
    }

    #[test]
    fn long_results_are_not_sent() {
        let completion = Completion::Replied(Some(vec![Reply::Bulk(vec![0; LONGEST_RESULT.get() as usize].into())]));
        assert_eq!(Message::Result { ticket: TICKET, completion }.encode(), None);
    }
}
