//! The limit on the answers that sessions remember.
//!
//! In memory, remembered answers share their value with the map, but a snapshot holds each of them in full. The state machine
//! must do the same on all versions of the server, so the limit is no part of it: the leader refuses a command before it
//! proposes it.

use std::collections::BTreeMap;

use rand_chacha::rand_core::Rng;

use super::{Outcome, Replica};
use crate::bytes::Bytes;
use crate::command::{LONGEST_VALUE, Operation, Stamp};
use crate::limit_kind::LimitKind;
use crate::limits::Limit;
use crate::storage::Files;
use crate::transaction::Transaction;

/// The most bytes of values in the answers that all sessions remember.
const MAX_ANSWER_BYTES: Limit = Limit::new("limit_of_answer_bytes", 64 << 20, 3 << 9);
/// Writes of shorter values are not tracked. Instead, every answer under way counts with at least this many bytes.
const SMALL_VALUE: u64 = 1 << 10;

/// The commands that were accepted and have no outcome yet, as far as they matter for the limit.
#[derive(Clone, Debug, Default)]
pub(super) struct UnderWay {
    commands: BTreeMap<u64, Share>,
    /// For each key, how many bytes of values these commands write to it.
    written: BTreeMap<Bytes, u64>,
    /// How many bytes of answers sessions will remember of these commands, at most.
    answer_bytes: u64,
}

/// What one command adds to the sums in [`UnderWay`].
#[derive(Clone, Debug)]
struct Share {
    written: Vec<(Bytes, u64)>,
    answer_bytes: u64,
}

impl UnderWay {
    /// The bytes that are reserved for commands without an outcome.
    pub(super) fn bytes(&self) -> u64 {
        self.answer_bytes + self.written.values().sum::<u64>()
    }

    fn begin(&mut self, id: u64, written: Vec<(Bytes, u64)>, answer_bytes: u64) {
        if written.is_empty() && answer_bytes == 0 {
            return;
        }
        for (key, bytes) in &written {
            *self.written.entry(key.clone()).or_default() += bytes;
        }
        self.answer_bytes += answer_bytes;
        self.commands.insert(id, Share { written, answer_bytes });
    }

    /// Counts the values that a transaction may write. Sessions remember none of its replies.
    pub(super) fn begin_transaction(&mut self, id: u64, transaction: &Transaction) {
        let mut written = Vec::new();
        for call in transaction.calls().iter().filter(|call| call.writes()) {
            let longest = call.arguments().iter().map(|argument| argument.len() as u64).max().unwrap_or(0);
            let bytes = match call.name() {
                "rename" | "renamenx" | "setrange" => LONGEST_VALUE as u64,
                name if name == "append" && longest > 0 || longest > SMALL_VALUE => longest,
                _ => continue,
            };
            written.extend(call.keys().map(|key| (key.clone(), bytes)));
        }
        self.begin(id, written, 0);
    }

    /// The command of request `id` has its outcome.
    pub(super) fn end(&mut self, id: u64) {
        let Some(Share { written, answer_bytes }) = self.commands.remove(&id) else { return };
        self.answer_bytes -= answer_bytes;
        for (key, bytes) in written {
            let Some(sum) = self.written.get_mut(&key) else { continue };
            *sum -= bytes;
            if *sum == 0 {
                self.written.remove(&key);
            }
        }
    }
}

/// The key whose value the answer may hold.
fn answered_key(operation: &Operation) -> Option<&Bytes> {
    match operation {
        Operation::View { key }
        | Operation::Put { key, wants_old: true, .. }
        | Operation::CompareAndSet { key, .. } => Some(key),
        _ => None,
    }
}

/// The key that the operation writes, and by how many bytes its value may become longer.
fn written(operation: &Operation) -> Option<(Bytes, u64)> {
    match operation {
        // Many short ones add up.
        Operation::Append { key, value } if !value.is_empty() => Some((key.clone(), value.len() as u64)),
        Operation::Insert { key, value }
        | Operation::Update { key, value }
        | Operation::Put { key, value, .. }
        | Operation::CompareAndSet { key, value, .. }
            if value.len() as u64 > SMALL_VALUE =>
        {
            Some((key.clone(), value.len() as u64))
        }
        _ => None,
    }
}

impl<F: Files, R: Rng> Replica<F, R> {
    /// Counts a command that is about to be proposed.
    ///
    /// # Errors
    /// Returns the outcome of the request if sessions would remember too much.
    pub(super) fn count_answer(&mut self, id: u64, stamp: Option<Stamp>, operation: &Operation) -> Result<(), Outcome> {
        let answer_bytes = match (stamp, answered_key(operation)) {
            (Some(stamp), Some(key)) if self.machine.is_new(stamp) => {
                let now = self.machine.get(key).map_or(0, |value| value.len() as u64);
                let later = self.under_way.written.get(key).copied().unwrap_or(0);
                let most = (now.max(SMALL_VALUE) + later).min(LONGEST_VALUE as u64);
                let remembered = self.machine.answer_bytes_after(stamp) + self.under_way.answer_bytes;
                if MAX_ANSWER_BYTES.is_exceeded_by(remembered + most) {
                    return Err(self.too_many_answers());
                }
                most
            }
            _ => 0,
        };
        self.under_way.begin(id, written(operation).into_iter().collect(), answer_bytes);
        Ok(())
    }

    fn too_many_answers(&mut self) -> Outcome {
        if self.raft.role() != raft_core::RoleName::Leader {
            return Outcome::NotLeader { leader: self.raft.leader() };
        }
        let limit_mib = MAX_ANSWER_BYTES.get() >> 20;
        let advice = "confirm those that have arrived, or read without a session";
        self.put_off(
            LimitKind::SessionMemory,
            format!("sessions remember {limit_mib} MiB of answers already: {advice}"),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::answer::Answer;
    use crate::replica::storing::tests::Alone;
    use crate::replica::{Input, Request};

    fn view(session: u64, sequence: u64, unanswered_from: u64) -> Request {
        let stamp = Some(Stamp { session, sequence, unanswered_from });
        Request::Command { stamp, trace: 0, operation: Operation::View { key: "1".into() } }
    }

    fn open_session(alone: &mut Alone) -> u64 {
        match alone.request(Request::Command {
            stamp: None,
            trace: 0,
            operation: Operation::OpenSession { client: 1, expires_after_ms: 1_000 },
        }) {
            Outcome::Done { answer: Answer::Session(session), .. } => session,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn a_session_cannot_remember_more_than_the_limit() {
        let mut alone = Alone::start();
        alone.put(1, LONGEST_VALUE as u64);
        let session = open_session(&mut alone);
        for sequence in 1..=16 {
            assert!(matches!(alone.request(view(session, sequence, 1)), Outcome::Done { .. }), "{sequence}");
        }
        assert!(matches!(alone.request(view(session, 17, 1)), Outcome::Again(_)));
        // What is remembered already can still be asked for, and so can more once some of it is confirmed.
        assert!(matches!(alone.request(view(session, 16, 1)), Outcome::Done { .. }));
        assert!(matches!(alone.request(view(session, 17, 2)), Outcome::Done { .. }));
        assert!(alone.replica.machine.snapshot().len() < 70 << 20);
    }

    #[test]
    fn commands_that_come_together_cannot_exceed_the_limit_either() {
        let mut alone = Alone::start();
        let session = open_session(&mut alone);
        let write = crate::replica::storing::tests::put(1, LONGEST_VALUE as u64);
        let write = Request::Command { stamp: None, trace: 0, operation: write };
        let requests = std::iter::once(write).chain((1..=100).map(|sequence| view(session, sequence, 1)));
        for (id, request) in (1_000..).zip(requests) {
            alone.replica.step(alone.clock, Input::Request { id, request }, &mut Vec::new());
        }
        alone.step(Input::TakeSnapshot);
        assert_eq!(alone.replica.machine.size_bytes(), 17 * LONGEST_VALUE as u64 + 1);
        assert_eq!((alone.replica.under_way.answer_bytes, alone.replica.under_way.commands.len()), (0, 0));
        assert!(alone.replica.under_way.written.is_empty());
    }
}
