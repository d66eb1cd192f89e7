//! Checks what servers promise about wrong clocks. One wrong clock must not move a leader's time far ahead. And once the clocks
//! are right, keys must expire on time, whatever has happened before. No correction may move an absolute deadline.
//!
//! Clients cannot check this: their histories have no wall clock.

use kvstore_core::transaction::{Call, Transaction};
use kvstore_core::{Bytes, StateMachine};
use raft_core::{Raft, RoleName};
use sim::{Choice, NodeId, NodeSet};

use super::drill::AGE_MS;

/// Right clocks differ by less than this, and wrong ones are off by much more.
const HOUR_MS: u64 = 3_600_000;
/// No short-lived key of a run lasts longer, even by a leader whose time is a little behind the log's.
const SHORT_MS: u64 = 3_000;
/// A leader has this many rounds of replication to correct the time. It may have to allow corrections first, or be refused one.
const ROUNDS: u8 = 4;
/// A round lasts at least this long, since a leader compares the clocks only every 100 ms.
const ROUND_MS: u64 = 40;

/// Follows one server from its start.
#[derive(Clone, Debug, Default)]
pub(super) struct TimeAudit {
    /// The servers whose clock this one has seen wrong, itself included.
    wrong: NodeSet,
    /// The log's time was far ahead, or this server had only a wrong clock to go by.
    is_excused: bool,
    /// It was the only voter before this step. A step reads the clock first, and may then add voters.
    was_alone: bool,
    /// The next trial is due once the entry after this one is applied. `None` while a clock is wrong.
    round_ends: Option<u64>,
    failed_rounds: u8,
    tried_ms: u64,
    /// The absolute deadlines after the last step, with the revisions of their keys. Empty until a clock is wrong.
    absolute: Vec<(u64, u64)>,
}

/// A server after one of its steps.
pub(super) struct Moment<'a> {
    pub(super) raft: &'a Raft<Bytes, Choice>,
    pub(super) machine: &'a StateMachine,
    /// The time that the server trusts, and the right one.
    pub(super) time_ms: u64,
    pub(super) right_ms: u64,
    pub(super) was_wrong_at_start: bool,
    /// All members know corrections of the time.
    pub(super) may_correct: bool,
}

impl TimeAudit {
    /// The server has read a wrong clock: its own, or a peer's.
    pub(super) fn note_wrong_clock(&mut self, of: NodeId) {
        self.wrong = self.wrong.with(of);
        (self.round_ends, self.failed_rounds) = (None, 0);
    }

    /// Called after each step.
    ///
    /// # Errors
    /// If the server has followed a single wrong clock, or its keys would not expire on time.
    pub(super) fn follow(&mut self, at: &Moment<'_>) -> Result<(), String> {
        if !self.wrong.is_empty() {
            self.follow_absolute_deadlines(at.machine)?;
        }
        let members = at.raft.membership();
        let is_alone = members.voters().take(2).count() == 1;
        self.is_excused |= at.machine.now_ms() > at.right_ms + HOUR_MS || is_alone && at.was_wrong_at_start;
        // The only voter returns to a time that the log has had before its last correction. No key expires by that.
        let was_alone = std::mem::replace(&mut self.was_alone, is_alone) || is_alone;
        self.is_excused |= was_alone && at.time_ms > at.right_ms + HOUR_MS && at.machine.undoes_setback(at.time_ms);
        if at.raft.role() != RoleName::Leader {
            (self.round_ends, self.failed_rounds) = (None, 0);
            return Ok(());
        }
        if at.time_ms > at.right_ms + HOUR_MS && self.wrong.len() <= 1 && !self.is_excused {
            return Err(format!("one wrong clock has moved its time {} ms ahead", at.time_ms - at.right_ms));
        }
        let last = at.raft.log().last_index().0;
        if !at.may_correct || members.is_joint() || at.raft.last_applied().0 <= *self.round_ends.get_or_insert(last) {
            return Ok(());
        }
        if at.right_ms.abs_diff(self.tried_ms) < ROUND_MS {
            return Ok(());
        }
        (self.round_ends, self.tried_ms) = (Some(last), at.right_ms);
        // The only voter follows its clock forward after seconds, not after rounds.
        let result = try_deadlines(at, !is_alone);
        self.failed_rounds = if result.is_ok() { 0 } else { self.failed_rounds + 1 };
        if self.failed_rounds < ROUNDS { Ok(()) } else { result }
    }

    fn follow_absolute_deadlines(&mut self, machine: &StateMachine) -> Result<(), String> {
        let to_come = machine.deadlines(true).filter(|(_, ms)| *ms > machine.now_ms());
        let before = std::mem::replace(&mut self.absolute, to_come.collect());
        let has_moved = |(revision, ms): &(u64, u64)| before.iter().any(|old| old.0 == *revision && old.1 != *ms);
        if self.absolute.iter().any(has_moved) { Err("an absolute deadline has moved".to_owned()) } else { Ok(()) }
    }
}

/// Checks the keys that exist, and tries two new ones on a copy of the state machine.
fn try_deadlines(at: &Moment<'_>, knows_the_date: bool) -> Result<(), String> {
    // A script may have computed an absolute deadline from a wrong time.
    let left_ms = at.machine.deadlines(false).next().map_or(0, |(_, deadline)| deadline.saturating_sub(at.time_ms));
    if (SHORT_MS..AGE_MS.unsigned_abs() / 2).contains(&left_ms) {
        return Err(format!("all clocks are right, but a short-lived key has {left_ms} ms left"));
    }
    let mut copy = at.machine.clone();
    let set = |key: &str, unit: &str, ms: u64| {
        Call::new(b"set", [key, "", unit, &ms.to_string()].map(Bytes::from).into()).ok()
    };
    let calls = [set("lock", "px", 1), set("dated", "pxat", at.right_ms + 2 * HOUR_MS)].into_iter().flatten();
    let mut keys_after = |transaction: Transaction, later_ms: u64| {
        copy.apply(u64::MAX, Some(&transaction.encode(at.time_ms + later_ms, 0)));
        (copy.get(b"lock").is_some(), copy.get(b"dated").is_some())
    };
    keys_after(Transaction::new(Vec::new(), calls.collect()), 0);
    let problem = match keys_after(Transaction::default(), SHORT_MS) {
        (true, _) => "a lock would not end",
        (_, false) => "a key that is due in two hours would be gone",
        _ if knows_the_date && keys_after(Transaction::default(), 4 * HOUR_MS).1 => "a key would outlast its date",
        _ => return Ok(()),
    };
    Err(format!("all clocks are right, but {problem}"))
}
