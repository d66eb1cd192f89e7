//! Checks what sessions promise. A session must stay open while its client speaks, and must end once the client has been
//! silent for too long. Both are measured in the log's time, which is the latest time in any entry. And a session must not
//! carry out a command twice.
//!
//! Clients cannot check when sessions end: all servers would make the same mistake, and a refused command breaks no rule of
//! a history. Few runs have a retry or a silence at the moment that shows a mistake, so the audit tries both on copies of the
//! state machine.

use std::collections::BTreeMap;

use kvstore_core::transaction::Transaction;
use kvstore_core::{Answer, Bytes, Command, Level, Operation, Stamp, StateMachine};
use raft_core::Payload;

use super::limits::is_small;
use super::session_trials::TrialSession;

/// The audit tries a silence and retries after one in this many entries.
const TRIAL_EVERY: u64 = 4;
/// One in this many trials also has requests that overtake each other.
const OVERTAKING_EVERY: u64 = 16;
/// One in this many trials also fills a session. That takes about as long as a whole run.
const CROWD_EVERY: u64 = 2_048;
/// How many of the last commands of a session it retries.
const RETRIED: usize = 3;

/// The most sessions, if that limit is small.
const SMALL_LIMIT: usize = 12;

/// The first byte of an entry that corrects the log's time, and what stands for its time here.
const CORRECTION: u8 = 12;
const CORRECTED: u64 = u64::MAX;
/// A jump of the log's time by more than this may undo a correction. Clocks that drift for minutes are so far apart.
const JUMP_MS: u64 = 57_000;

/// Follows the entries that one server applies. It knows only the sessions opened since the server started, or since it last
/// installed a snapshot or moved the time.
#[derive(Clone, Debug, Default)]
pub(super) struct SessionAudit {
    /// The last index that was followed. `None` if the state machine has come from a snapshot since.
    followed: Option<u64>,
    log_time_ms: u64,
    sessions: BTreeMap<u64, Session>,
    /// The number of open sessions in the state machine, if none has ended since the last check.
    open: usize,
}

#[derive(Clone, Copy, Debug)]
struct Session {
    heard_ms: u64,
    expires_after_ms: u64,
    /// The stamps of its last commands, the newest first.
    recent: [Option<Stamp>; RETRIED],
}

impl SessionAudit {
    /// Called after each step, with the last index that `machine` has applied. `log` returns the entry at an index,
    /// unless a snapshot has replaced it.
    ///
    /// # Errors
    /// If a session has ended too early, is open for too long, or would carry out a command again.
    pub(super) fn follow<'a>(
        &mut self,
        log: &dyn Fn(u64) -> Option<&'a Payload<Bytes>>,
        applied: u64,
        machine: &StateMachine,
    ) -> Result<(), String> {
        let followed = self.followed.replace(applied);
        // Most steps apply nothing.
        if followed == Some(applied) && self.open == machine.open_sessions() {
            return Ok(());
        }
        // A follower may apply entries and replace its log by a snapshot in one step. It restores that only later.
        let followed = followed.filter(|followed| *followed == applied || log(followed + 1).is_some());
        let entries: Vec<_> =
            (followed.unwrap_or(applied) + 1..=applied).filter_map(|index| read(log(index)?, index)).collect();
        // Beyond the limit, a new session ends another one.
        let may_be_full = self.open + entries.len() > SMALL_LIMIT && is_small("limit_of_sessions");
        if followed.is_none() || may_be_full || self.moves_time(entries.iter().map(|(_, time_ms, _)| *time_ms)) {
            (self.log_time_ms, self.open) = (machine.now_ms(), machine.open_sessions());
            self.sessions.clear();
            return Ok(());
        }
        let mut on_trial = None;
        for (index, time_ms, command) in entries {
            self.advance(time_ms, machine)?;
            if let Some(command) = command {
                self.note(index, &command);
                on_trial = command.stamp.filter(|_| index.is_multiple_of(TRIAL_EVERY)).or(on_trial);
            }
        }
        if let Some((id, session)) = on_trial.and_then(|stamp| self.sessions.get_key_value(&stamp.session)) {
            session.try_idle_time(*id, machine)?;
            session.try_retries(machine)?;
            // The log's time serves as a random number. An index would select the same entries in every run.
            let choice = self.log_time_ms;
            if choice.is_multiple_of(OVERTAKING_EVERY) {
                TrialSession::open(machine, choice).try_overtaking()?;
            }
            if choice.is_multiple_of(CROWD_EVERY) {
                TrialSession::open(machine, choice).try_crowd()?;
            }
        }
        if std::mem::replace(&mut self.open, machine.open_sessions()) == self.open {
            return Ok(());
        }
        // All probes have the same time, and each renews only its own session. So they can share one copy.
        let mut copy = machine.clone();
        match self.sessions.iter().find(|(id, _)| !probe(&mut copy, **id, self.log_time_ms)) {
            Some((id, session)) => Err(session.in_words(*id, "has ended", self.log_time_ms)),
            None => Ok(()),
        }
    }

    /// Whether entries with these times may move the deadlines of all sessions: a correction, or a jump that undoes one.
    fn moves_time(&self, mut times_ms: impl Iterator<Item = u64>) -> bool {
        let is_jump = |before_ms: u64, time_ms| time_ms == CORRECTED || before_ms > 0 && time_ms > before_ms + JUMP_MS;
        times_ms.try_fold(self.log_time_ms, |before, time| (!is_jump(before, time)).then(|| before.max(time))).is_none()
    }

    /// Moves the log's time on, and checks the sessions that expire by that.
    fn advance(&mut self, time_ms: u64, machine: &StateMachine) -> Result<(), String> {
        self.log_time_ms = self.log_time_ms.max(time_ms);
        let now_ms = self.log_time_ms;
        let expired = self.sessions.extract_if(.., |_, session| now_ms - session.heard_ms > session.expires_after_ms);
        match expired.into_iter().find(|(id, _)| is_open(machine, *id, now_ms)) {
            Some((id, session)) => Err(session.in_words(id, "is still open", now_ms)),
            None => Ok(()),
        }
    }

    /// Renews or opens the session of `command`, or stops following one that it may close. The `OpenSession` of simulated
    /// clients has no stamp, so it always takes effect.
    fn note(&mut self, index: u64, command: &Command) {
        if let Some(session) = command.stamp.and_then(|stamp| self.sessions.get_mut(&stamp.session)) {
            session.heard_ms = self.log_time_ms;
            session.recent.rotate_right(1);
            session.recent[0] = command.stamp;
        }
        if let (Operation::CloseSession, Some(stamp)) = (&command.operation, command.stamp) {
            self.sessions.remove(&stamp.session);
        }
        if let Operation::OpenSession { expires_after_ms, .. } = command.operation {
            let session = Session { heard_ms: self.log_time_ms, expires_after_ms, recent: [None; RETRIED] };
            self.sessions.insert(index, session);
            self.open += 1;
        }
    }
}

impl Session {
    /// If the client says nothing more, the session must be open in its last millisecond, and closed in the next.
    fn try_idle_time(&self, id: u64, machine: &StateMachine) -> Result<(), String> {
        let last_ms = self.heard_ms + self.expires_after_ms;
        if !is_open(machine, id, last_ms) {
            return Err(self.in_words(id, "would have ended", last_ms));
        }
        if is_open(machine, id, last_ms + 1) {
            return Err(self.in_words(id, "would still be open", last_ms + 1));
        }
        Ok(())
    }

    /// If a recent command arrives again, it must have no effect. Its stamp is sent with a write that is easy to notice.
    fn try_retries(&self, machine: &StateMachine) -> Result<(), String> {
        let key = Bytes::from("written by a retry");
        for stamp in self.recent.into_iter().flatten() {
            let write = Operation::Insert { key: key.clone(), value: Bytes::new() };
            let mut copy = machine.clone();
            apply(&mut copy, stamp, machine.now_ms(), write);
            if copy.get(&key).is_some() {
                return Err(format!("session {} would carry out command {} again", stamp.session, stamp.sequence));
            }
        }
        Ok(())
    }

    fn in_words(&self, id: u64, what: &str, now_ms: u64) -> String {
        let (silent_ms, expires_after_ms) = (now_ms - self.heard_ms, self.expires_after_ms);
        format!(
            "session {id} {what} after {silent_ms} ms of silence, but may be silent for up to {expires_after_ms} ms"
        )
    }
}

/// The index, the time and the command of an entry that has a time.
fn read(payload: &Payload<Bytes>, index: u64) -> Option<(u64, u64, Option<Command>)> {
    let Payload::Command(bytes) = payload else { return None };
    match Command::decode(bytes) {
        Ok(command) => Some((index, command.time_ms, Some(command))),
        Err(_) if bytes.first() == Some(&CORRECTION) => Some((index, CORRECTED, None)),
        Err(_) => {
            Some((index, Level::time_of_entry(bytes).or_else(|| Some(Transaction::decode(bytes).ok()?.1))?, None))
        }
    }
}

/// Whether `machine` would accept a command in `session` at `time_ms`.
fn is_open(machine: &StateMachine, session: u64, time_ms: u64) -> bool {
    probe(&mut machine.clone(), session, time_ms)
}

/// Like [`is_open`], but applies the command to `copy`.
fn probe(copy: &mut StateMachine, session: u64, time_ms: u64) -> bool {
    let stamp = Stamp { session, sequence: u64::MAX, unanswered_from: 1 };
    apply(copy, stamp, time_ms, Operation::View { key: Bytes::new() }) != Answer::SessionExpired
}

fn apply(copy: &mut StateMachine, stamp: Stamp, time_ms: u64, operation: Operation) -> Answer {
    let command = Command { stamp: Some(stamp), time_ms, ..Command::new(operation) };
    copy.apply(u64::MAX, Some(&command.encode()))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Entry 1 opens a session for 100 ms, and entry 2 ends it by its time. The audit finds `second` in its place.
    fn audit_expiry(second: Option<&Payload<Bytes>>) -> Result<(), String> {
        let (mut audit, mut machine) = (SessionAudit::default(), StateMachine::default());
        audit.follow(&|_| None, 0, &machine)?;
        let open = Command::new(Operation::OpenSession { client: 1, expires_after_ms: 100 }).encode();
        machine.apply(1, Some(&open));
        let first = Payload::Command(open);
        audit.follow(&|_| Some(&first), 1, &machine)?;
        machine.apply(2, Some(&Transaction::default().encode(101, 0)));
        audit.follow(&|_| second, 2, &machine)
    }

    #[test]
    fn an_entry_that_a_snapshot_has_replaced_may_have_ended_a_session() {
        assert_eq!(audit_expiry(None), Ok(()));
        assert!(audit_expiry(Some(&Payload::Noop)).is_err_and(|problem| problem.contains("session 1 has ended")));
    }
}
