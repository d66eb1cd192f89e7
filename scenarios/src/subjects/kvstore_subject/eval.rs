//! Runs a script as the server runs Lua: on a copy of the keys, whose writes then go into the log with a guard. After a
//! conflict, the script claims its keys and runs again.

use kvstore::transaction::{Call, Draft, Reply, Transaction};

/// A script runs again after so many conflicts, and is refused at the next. More would overload slow clusters.
const MOST_CONFLICTS: u64 = 1;
/// As in a real server, a claim is short beside an election timeout. Otherwise requests would wait beyond the end of a run.
const CLAIM_MS: u64 = 20;

#[derive(Clone, Debug)]
pub(super) struct Eval {
    /// The trace of the client's request, which also owns the claims.
    trace: u64,
    /// Empty if the script only asks for the time.
    calls: Vec<Call>,
    conflicts: u64,
    awaited: Awaited,
}

/// The transaction that is under way.
#[derive(Clone, Debug)]
enum Awaited {
    Copy,
    Commit { replies: Vec<Reply>, claim: Transaction },
    Release { replies: Vec<Reply> },
}

/// What a script needs next.
pub(super) enum Step {
    /// A transaction, with its trace.
    Submit(u64, Transaction),
    Answer(Vec<Reply>),
    NoEffect,
}

impl Eval {
    pub(super) fn begin(trace: u64, calls: Vec<Call>) -> (Self, Step) {
        let mut eval = Self { trace, calls, conflicts: 0, awaited: Awaited::Copy };
        let step = eval.submit(Draft::read(), Awaited::Copy);
        (eval, step)
    }

    /// Takes the replies to the last transaction.
    pub(super) fn go_on(&mut self, latest: Option<Vec<Reply>>) -> Step {
        match std::mem::replace(&mut self.awaited, Awaited::Copy) {
            Awaited::Copy => {
                Draft::from_replies(latest, self.conflicts > 0).map_or(Step::NoEffect, |copy| self.run(copy))
            }
            Awaited::Commit { claim, .. } if latest.is_none() => self.retry(claim),
            Awaited::Commit { replies, .. } | Awaited::Release { replies } => Step::Answer(replies),
        }
    }

    fn run(&mut self, mut draft: Draft) -> Step {
        let replies: Result<Vec<_>, _> = match self.calls.as_slice() {
            [] => draft.time_ms().map(|ms| vec![Reply::Integer(ms.cast_signed())]),
            calls => calls.iter().map(|call| draft.run(call.clone(), &|_| true)).collect(),
        };
        let claim = draft.claim(self.trace, CLAIM_MS);
        match replies {
            Err(_) => self.retry(claim),
            Ok(replies) if draft.has_writes() => {
                self.submit(draft.commit(self.trace), Awaited::Commit { replies, claim })
            }
            Ok(replies) if self.conflicts > 0 => self.submit(Draft::release(self.trace), Awaited::Release { replies }),
            Ok(replies) => Step::Answer(replies),
        }
    }

    fn retry(&mut self, claim: Transaction) -> Step {
        self.conflicts += 1;
        if self.conflicts > MOST_CONFLICTS { Step::NoEffect } else { self.submit(claim, Awaited::Copy) }
    }

    /// Each transaction has a trace of its own. None is that of the request, since any of them may have no effect.
    fn submit(&mut self, transaction: Transaction, awaited: Awaited) -> Step {
        let number = 2 * self.conflicts + u64::from(!matches!(awaited, Awaited::Copy));
        self.awaited = awaited;
        Step::Submit(self.trace | 1 << 62 | number << 56, transaction)
    }
}
