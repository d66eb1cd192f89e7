//! Tries on copies of the state machine what simulated clients never do: requests that overtake each other, more open
//! requests than a session remembers, and sessions with large numbers.

use kvstore_core::{Answer, Bytes, Command, Operation, Stamp, StateMachine};

/// More requests than a session remembers answers for.
const CROWD: u64 = 1_030;

/// Where a number no longer fits into `i16`, `u16`, `i32`, `u32` and `f64`.
const LIMITS: [u64; 5] = [1 << 15, 1 << 16, 1 << 31, 1 << 32, 1 << 53];

/// A session that exists only in a copy of a state machine.
pub(super) struct TrialSession {
    machine: StateMachine,
    /// The id of the session, which is the index of the entry that has opened it. Its first request has this number too.
    id: u64,
    next_index: u64,
}

impl TrialSession {
    /// Opens a session in a copy of `machine`. Its numbers begin at one of the [`LIMITS`], which `choice` selects.
    pub(super) fn open(machine: &StateMachine, choice: u64) -> Self {
        let id = LIMITS[choice as usize % LIMITS.len()];
        let mut trial = Self { machine: machine.clone(), id, next_index: id };
        trial.apply(None, Operation::OpenSession { client: u64::MAX, expires_after_ms: id });
        trial
    }

    /// Requests take effect once each, in whatever order they arrive, before and after a snapshot.
    ///
    /// # Errors
    /// What the session does instead.
    pub(super) fn try_overtaking(mut self) -> Result<(), String> {
        self.expect(2, true, "that overtakes others")?;
        self.expect(0, true, "that others have overtaken")?;
        self.machine = StateMachine::restore(&self.machine.snapshot())
            .map_err(|error| format!("it would not restore a snapshot with session {}: {error}", self.id))?;
        self.expect(1, true, "after a snapshot")?;
        (0..3).try_for_each(|request| self.expect(request, false, "that is repeated after a snapshot"))
    }

    /// A full session may refuse further requests, but must not forget the earlier ones.
    ///
    /// # Errors
    /// What the session does instead.
    pub(super) fn try_crowd(mut self) -> Result<(), String> {
        self.expect(0, true, "that is its first")?;
        for request in 1..CROWD {
            self.apply(Some(request), Operation::View { key: Bytes::new() });
        }
        self.expect(0, false, "that is repeated after many others")
    }

    /// Sends a write as this `request`. It must take effect exactly if it `is_new`.
    fn expect(&mut self, request: u64, is_new: bool, which: &str) -> Result<(), String> {
        let key = Bytes::from(format!("trial {}", self.next_index).as_str());
        let answer = self.apply(Some(request), Operation::Insert { key: key.clone(), value: Bytes::new() });
        if self.machine.get(&key).is_some() == is_new {
            return Ok(());
        }
        let verb = if is_new { "would not carry out" } else { "would again carry out" };
        Err(format!("session {} {verb} a request {which}: it answers {answer:?}", self.id))
    }

    fn apply(&mut self, request: Option<u64>, operation: Operation) -> Answer {
        let stamp = request.map(|request| Stamp { session: self.id, sequence: self.id + request, unanswered_from: 1 });
        let command = Command { stamp, time_ms: self.machine.now_ms(), ..Command::new(operation) };
        self.next_index += 1;
        self.machine.apply(self.next_index - 1, Some(&command.encode()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn trial(choice: u64) -> TrialSession {
        TrialSession::open(&StateMachine::default(), choice)
    }

    #[test]
    fn sessions_pass_both_trials_at_every_limit() {
        for choice in 0..LIMITS.len() as u64 {
            assert_eq!((trial(choice).try_overtaking(), trial(choice).try_crowd()), (Ok(()), Ok(())));
        }
    }

    #[test]
    fn a_session_that_is_gone_fails_both_trials() {
        let lost = || TrialSession { machine: StateMachine::default(), ..trial(0) };
        assert!(lost().try_overtaking().unwrap_err().contains("would not carry out") && lost().try_crowd().is_err());
    }
}
