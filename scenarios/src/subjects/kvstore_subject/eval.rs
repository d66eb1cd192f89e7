//! Runs a script as the server runs Lua: on a copy of the keys, whose writes then go into the log with a guard. The
//! server's own [`Attempts`] decide how it goes on after a conflict.

use kvstore_core::transaction::{Attempts, Call, Draft, Halt, Reply, Transaction};

/// A script gets no further copy after so many transactions, and is refused. More would overload slow clusters.
const MAX_TRANSACTIONS: u64 = 4;
/// Stands for a time 2 ms after that of the script, so it has usually passed at the commit.
pub(super) const SOON: &str = "soon";
/// As in a real server, a claim is short beside an election timeout. Otherwise requests would wait beyond the end of a run.
const CLAIM_MS: u64 = 20;

#[derive(Clone, Debug)]
pub(super) struct Eval {
    /// The trace of the client's request, which also owns the claims.
    trace: u64,
    /// Empty if the script only asks for the time.
    calls: Vec<Call>,
    attempts: Attempts,
    transactions: u64,
    awaited: Awaited,
}

/// The transaction that is under way.
#[derive(Clone, Debug)]
enum Awaited {
    Copy,
    Commit {
        replies: Vec<Reply>,
        draft: Box<Draft>,
    },
    /// Without replies if the script is refused.
    Release(Option<Vec<Reply>>),
}

/// What a script needs next.
pub(super) enum Step {
    /// A transaction, with its trace.
    Submit(u64, Transaction),
    Answer(Vec<Reply>),
    NoEffect,
    /// Its commit has failed, although none of its keys has changed.
    LostWithoutCause,
}

impl Eval {
    pub(super) fn begin(trace: u64, calls: Vec<Call>) -> (Self, Step) {
        let mut eval = Self { trace, calls, attempts: Attempts::new(trace), transactions: 0, awaited: Awaited::Copy };
        let step = eval.copy();
        (eval, step)
    }

    /// A script that has committed with these replies, and ends its claim.
    #[cfg(test)]
    pub(super) fn releasing(replies: Vec<Reply>) -> Self {
        Self { awaited: Awaited::Release(Some(replies)), ..Self::begin(1, Vec::new()).0 }
    }

    /// Takes the replies to the last transaction.
    pub(super) fn go_on(&mut self, latest: Option<Vec<Reply>>) -> Step {
        match std::mem::replace(&mut self.awaited, Awaited::Copy) {
            Awaited::Copy => match self.attempts.draft(latest) {
                Some(draft) if self.attempts.has_lost_without_cause(&draft) => Step::LostWithoutCause,
                Some(draft) => self.run(draft),
                None => self.end(None),
            },
            Awaited::Commit { draft, .. } if latest.is_none() => {
                // Some scripts skip an attempt, since none has enough of them to get to a commit that keeps its claim.
                if self.trace.is_multiple_of(2) {
                    self.attempts.note_conflict((*draft).clone());
                }
                self.attempts.note_conflict(*draft);
                self.copy()
            }
            Awaited::Commit { replies, .. } => self.end(Some(replies)),
            Awaited::Release(replies) => self.end(replies),
        }
    }

    /// Whether only the end of its claim is under way. The script's outcome does not depend on that.
    pub(super) fn is_releasing(&self) -> bool {
        matches!(self.awaited, Awaited::Release(_))
    }

    fn run(&mut self, mut draft: Draft) -> Step {
        let replies: Result<Vec<_>, _> = match self.calls.as_slice() {
            [] => draft.time_us().map(|us| vec![Reply::Integer(us.cast_signed())]),
            calls => calls.iter().map(|call| draft.run(with_time(call, &draft)?, &|_| true)).collect(),
        };
        match replies {
            Err(Halt::Overdue) => {
                self.attempts.note_overdue();
                self.copy()
            }
            Ok(replies) if draft.has_writes() => {
                let commit = self.attempts.commit(&draft, CLAIM_MS);
                self.submit(commit, Awaited::Commit { replies, draft: draft.into() })
            }
            replies => self.end(replies.ok()),
        }
    }

    fn copy(&mut self) -> Step {
        if self.transactions >= MAX_TRANSACTIONS {
            return self.end(None);
        }
        let copy = self.attempts.copy(1, CLAIM_MS);
        self.submit(copy, Awaited::Copy)
    }

    fn end(&mut self, replies: Option<Vec<Reply>>) -> Step {
        match self.attempts.release() {
            Some(release) => self.submit(release, Awaited::Release(replies)),
            None => replies.map_or(Step::NoEffect, Step::Answer),
        }
    }

    /// Each transaction has a trace of its own. None is that of the request, since any of them may have no effect.
    fn submit(&mut self, transaction: Transaction, awaited: Awaited) -> Step {
        let number = self.transactions;
        (self.transactions, self.awaited) = (number + 1, awaited);
        Step::Submit(self.trace | 1 << 62 | number << 56, transaction)
    }
}

/// Replaces [`SOON`].
fn with_time(call: &Call, draft: &Draft) -> Result<Call, Halt> {
    match call.arguments() {
        [key, time] if **time == *SOON.as_bytes() => {
            let time = (draft.time_ms()? + 2).to_string();
            Ok(Call::new(call.name().as_bytes(), vec![key.clone(), time.as_str().into()]).expect("as many arguments"))
        }
        _ => Ok(call.clone()),
    }
}
