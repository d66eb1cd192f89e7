//! A leader holds back writes to the keys of a script that has lost a conflict, until that script has run again.
//!
//! Otherwise a script would never win against a steady stream of writes to its keys. Tasks wait in the order of their arrival, so
//! scripts of all servers take turns. Claims serve progress only: a transaction's guard keeps it correct without them.

use std::collections::BTreeSet;

use raft_core::{RoleName, Term, Time};
use rand_chacha::rand_core::Rng;

use super::{Completion, Outcome, Output, Replica, Task};
use crate::bytes::Bytes;
use crate::command::Operation;
use crate::limit_kind::LimitKind;
use crate::limits::Limit;
use crate::storage::Files;
use crate::transaction::Transaction;

/// A claim ends after this time at the latest, since the server of its script may have died.
const LONGEST_MS: Limit = Limit::new("limit_of_claim_time", 6_000, 5);
/// A task that has waited so long is refused. This must happen before its client stops waiting for the outcome.
const LONGEST_WAIT_NS: Limit = Limit::new("limit_of_claim_waits", 7_000_000_000, 2_000_000);

#[derive(Clone, Debug, Default)]
pub(super) struct Claims {
    held: Vec<Held>,
    waiting: Vec<Waiting>,
    /// A claim has ended since the waiting tasks were last looked at.
    has_ended: bool,
}

#[derive(Clone, Debug)]
struct Held {
    owner: u64,
    keys: Claimed,
    until: Time,
}

/// The keys of a claim. `None` for all keys.
#[derive(Clone, Debug)]
struct Claimed(Option<BTreeSet<Bytes>>);

#[derive(Clone, Debug)]
struct Waiting {
    id: u64,
    trace: u64,
    task: Task,
    term: Term,
    until: Time,
}

fn keys_of(operation: &Operation) -> &[Bytes] {
    match operation {
        Operation::Insert { key, .. }
        | Operation::Update { key, .. }
        | Operation::Delete { key }
        | Operation::Put { key, .. }
        | Operation::Append { key, .. }
        | Operation::CompareAndSet { key, .. } => std::slice::from_ref(key),
        Operation::Remove { keys } => keys,
        _ => &[],
    }
}

impl Claimed {
    /// `None` if the transaction takes no claim.
    fn by(transaction: &Transaction) -> Option<Self> {
        let claim = transaction.guard()?.claim?;
        Some(Self((!claim.is_for_all_keys).then(|| transaction.keys().cloned().collect())))
    }

    fn holds_back(&self, task: &Task) -> bool {
        let covers = |key: &Bytes| self.0.as_ref().is_none_or(|claimed| claimed.contains(key));
        match task {
            Task::Command(_, operation) => keys_of(operation).iter().any(covers),
            Task::Transaction(transaction) => {
                transaction.guard().and_then(|guard| guard.claim).is_some_and(|claim| claim.is_for_all_keys)
                    || transaction.keys().any(covers)
                    // `FLUSHALL`
                    || transaction.calls().iter().any(|call| call.writes() && call.keys().next().is_none())
            }
        }
    }
}

impl Claims {
    /// The number of claims, and of tasks that wait for one.
    pub(super) fn len(&self) -> usize {
        self.held.len() + self.waiting.len()
    }

    fn must_wait(&self, task: &Task) -> bool {
        if self.len() == 0 {
            return false;
        }
        let is_held_back = self.held.iter().any(|held| held.keys.holds_back(task));
        let mut earlier = self.waiting.iter().map(|waiting| &waiting.task);
        match task {
            // A connection may have several commands under way, which must keep their order.
            Task::Command(..) => is_held_back || earlier.any(|task| matches!(task, Task::Command(..))),
            Task::Transaction(transaction) => {
                let owner = transaction.guard().map_or(0, |guard| guard.owner);
                // A task with several keys would never find all of them free, if later claims could take some.
                let would_overtake = |keys: Claimed| earlier.any(|task| keys.holds_back(task));
                // An owner never waits, so two of them cannot wait for each other.
                self.held.iter().all(|held| held.owner != owner)
                    && (is_held_back || Claimed::by(transaction).is_some_and(would_overtake))
            }
        }
    }

    /// Takes or ends the claim of a task that enters the log.
    pub(super) fn note_proposed(&mut self, now: Time, task: &Task) {
        let Task::Transaction(transaction) = task else { return };
        let Some(guard) = transaction.guard() else { return };
        self.end_where(|held| held.owner == guard.owner);
        if let Some((claim, keys)) = guard.claim.zip(Claimed::by(transaction)) {
            let ms = if LONGEST_MS.is_exceeded_by(claim.duration_ms) { LONGEST_MS.get() } else { claim.duration_ms };
            let until = Time(now.0.saturating_add(ms * 1_000_000));
            self.held.push(Held { owner: guard.owner, keys, until });
        }
    }

    fn end_where(&mut self, has_ended: impl Fn(&Held) -> bool) {
        let before = self.held.len();
        self.held.retain(|held| !has_ended(held));
        self.has_ended |= self.held.len() < before;
    }

    pub(super) fn next_deadline(&self) -> Option<Time> {
        let oldest = self.waiting.first()?;
        self.held.iter().map(|held| held.until).chain([oldest.until]).min()
    }
}

impl<F: Files, R: Rng> Replica<F, R> {
    /// Returns the task, unless it has to wait.
    pub(super) fn pass_claims(&mut self, id: u64, trace: u64, task: Task) -> Option<Task> {
        // A new claim must not overtake those that waited for one which has just ended.
        let would_overtake = self.claims.has_ended && !self.claims.waiting.is_empty();
        if !would_overtake && !self.claims.must_wait(&task) {
            return Some(task);
        }
        let until = Time(self.clock.now.0.saturating_add(LONGEST_WAIT_NS.get()));
        self.claims.waiting.push(Waiting { id, trace, task, term: self.raft.term(), until });
        None
    }

    /// Proposes or refuses the tasks that need not wait any longer. [`flush`](Self::flush) calls this.
    pub(super) fn resume_unclaimed(&mut self, outputs: &mut Vec<Output>) {
        let (now, term, leads) = (self.clock.now, self.raft.term(), self.raft.role() == RoleName::Leader);
        self.claims.end_where(|held| held.until <= now || !leads);
        let mut is_due = self.claims.waiting.first().is_some_and(|oldest| oldest.until <= now);
        while std::mem::take(&mut self.claims.has_ended) | std::mem::take(&mut is_due) {
            for waiting in std::mem::take(&mut self.claims.waiting) {
                // A follower relies on it that its task enters the log in the term for which it was sent, or never.
                let outcome = if waiting.term != term || !leads {
                    Outcome::NotLeader { leader: self.raft.leader() }
                } else if !self.claims.must_wait(&waiting.task) {
                    self.add_proposal(waiting.id, waiting.trace, waiting.task, outputs);
                    continue;
                } else if waiting.until <= now {
                    LONGEST_WAIT_NS.note_reached();
                    self.put_off(LimitKind::ScriptConflicts, "slow scripts use the keys of this command".to_owned())
                } else {
                    self.claims.waiting.push(waiting);
                    continue;
                };
                self.end(waiting.id, Completion::Other(outcome), outputs);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::replica::Input;
    use crate::replica::storing::tests::Alone;
    use crate::transaction::{Attempts, Call, Draft};

    fn call(words: &[&str]) -> Call {
        Call::new(words[0].as_bytes(), words[1..].iter().map(|word| (*word).into()).collect()).expect("a command")
    }

    fn submit(alone: &mut Alone, id: u64, transaction: Transaction) {
        alone.replica.submit(alone.clock, id, 0, Task::Transaction(transaction.into()), &mut Vec::new());
        alone.step(Input::DeadlineReached);
    }

    fn append(alone: &mut Alone, id: u64, key: &str, part: &str) {
        submit(alone, id, Transaction::new(Vec::new(), vec![call(&["append", key, part])]));
    }

    /// A leader at which the script 7 has claimed the key `k` for a second, and a draft of that script's write.
    fn claimed() -> (Alone, Draft) {
        let mut alone = Alone::start();
        alone.replica.raise_level(alone.clock, crate::Level::Scripts);
        alone.step(Input::DeadlineReached);
        let copy = alone.replica.machine.read(&Draft::read(), 0).flatten();
        let mut draft = Draft::from_replies(copy, false).expect("a copy");
        draft.run(call(&["append", "k", "script"]), &|_| true).expect("a reply");
        submit(&mut alone, 1, draft.claim(7, 1_000));
        (alone, draft)
    }

    fn value(alone: &Alone, key: &str) -> String {
        alone.replica.machine().view(key.as_bytes()).to_string()
    }

    #[test]
    fn writes_to_a_claimed_key_follow_the_script_in_their_order() {
        let (mut alone, draft) = claimed();
        for (id, key, part) in [(2, "k", " 1"), (3, "other", "at once"), (4, "k", " 2")] {
            append(&mut alone, id, key, part);
        }
        assert_eq!([value(&alone, "k"), value(&alone, "other")], ["Not_Found", "at once"]);
        submit(&mut alone, 5, draft.commit(7));
        assert_eq!(value(&alone, "k"), "script 1 2");
    }

    #[test]
    fn a_claim_ends_by_its_time_and_the_late_script_has_no_effect() {
        let (mut alone, draft) = claimed();
        append(&mut alone, 2, "k", "plain");
        alone.clock.now.0 += 1_000_000_000;
        assert_eq!(alone.replica.claims.next_deadline(), Some(alone.clock.now));
        alone.step(Input::DeadlineReached);
        submit(&mut alone, 3, draft.commit(7));
        assert_eq!(value(&alone, "k"), "plain");
    }

    #[test]
    fn flushall_waits_for_a_claim() {
        let (mut alone, draft) = claimed();
        submit(&mut alone, 2, Transaction::new(Vec::new(), vec![call(&["flushall"])]));
        assert_eq!(alone.replica.claims.waiting.len(), 1);
        submit(&mut alone, 3, draft.commit(7));
        assert_eq!(value(&alone, "k"), "Not_Found");
    }

    #[test]
    fn a_later_claim_takes_no_key_of_a_task_that_waits() {
        let (mut alone, draft) = claimed();
        let copy = alone.replica.machine.read(&Draft::read(), 0).flatten();
        let mut later = Draft::from_replies(copy, false).expect("a copy");
        later.use_key(&"other".into()).expect("room");
        submit(&mut alone, 2, Transaction::new(Vec::new(), vec![call(&["mset", "k", "both", "other", "both"])]));
        submit(&mut alone, 3, later.claim(9, 1_000));
        submit(&mut alone, 4, draft.commit(7));
        assert_eq!(value(&alone, "other"), "both");
    }

    #[test]
    fn a_script_wins_against_a_key_that_is_set_again_and_again_and_expires_during_each_run() {
        let ((mut alone, _), mut attempts) = (claimed(), Attempts::new(7));
        submit(&mut alone, 2, Draft::release(7));
        let mut id = 10;
        let mut ask = |transaction| {
            id += 2;
            alone.clock.wall_ms += 10;
            submit(&mut alone, id, Transaction::new(Vec::new(), vec![call(&["psetex", "k", "5", "1"])]));
            submit(&mut alone, id + 1, transaction);
            alone.replica.take_notices().into_iter().find_map(|notice| match notice {
                crate::replica::Notice::Replied { id: of, replies } if of == id + 1 => replies,
                _ => None,
            })
        };
        let wins = |_: &u32| {
            let copy = ask(attempts.copy(1, 1_000));
            let mut draft = attempts.draft(copy).expect("a copy");
            draft.run(call(&["incr", "k"]), &|_| true).expect("a reply");
            let has_won = ask(attempts.commit(&draft, 1_000)).is_some();
            attempts.note_conflict(draft);
            has_won
        };
        assert_eq!((1..20).find(wins), Some(4));
        ask(attempts.release().expect("a claim that the commit has kept"));
        assert_eq!(alone.replica.claims.len(), 0);
    }
}
