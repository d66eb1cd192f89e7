//! Ends the requests that wait for committed entries.

use raft_core::{LogIndex, ProposalId, ProposalOutcome, ReadOutcome, RejectReason, Term};
use rand_chacha::rand_core::Rng;

use super::{CHANGE, CORRECTION, Completion, NAMING, Outcome, Output, Read, Replica, TICK, Task};
use crate::limit_kind::LimitKind;
use crate::storage::Files;

/// The results of the entries applied last. The core reports the outcomes of their proposals in the same step.
#[derive(Clone, Debug, Default)]
pub(super) struct Results {
    /// From the entry at `first` on. `None` where this server waits for no result: results may hold large values.
    completions: Vec<Option<Completion>>,
    first: u64,
    /// The number of commands that were proposed here and have no outcome, and a lower bound on their terms.
    open: usize,
    open_since: Term,
}

impl Results {
    /// The number of commands that were proposed here and have no outcome.
    pub(super) fn awaited(&self) -> usize {
        self.open
    }

    pub(super) fn note_proposed(&mut self, term: Term, count: usize) {
        if self.open == 0 {
            self.open_since = term;
        }
        self.open += count;
    }

    pub(super) fn clear(&mut self) {
        self.completions.clear();
    }

    /// The next result is that of the entry at `first`.
    pub(super) fn begin_at(&mut self, first: LogIndex) {
        self.completions.clear();
        self.first = first.0;
    }

    pub(super) fn push(&mut self, term: Term, completion: Completion) {
        self.completions.push((self.open > 0 && term >= self.open_since).then_some(completion));
    }

    fn take(&mut self, index: LogIndex) -> Option<Completion> {
        self.completions.get_mut(usize::try_from(index.0.checked_sub(self.first)?).ok()?)?.take()
    }
}

impl<F: Files, R: Rng> Replica<F, R> {
    pub(super) fn end_proposal(&mut self, id: ProposalId, outcome: ProposalOutcome, outputs: &mut Vec<Output>) {
        let is_change = id.0 & CHANGE != 0;
        self.results.open = self.results.open.saturating_sub(usize::from(!is_change));
        self.under_way.end(id.0);
        if let Some(space) = &mut self.space {
            space.end(id.0);
        }
        if let Some(keeping) = self.timekeeping.as_mut().filter(|_| id == CORRECTION) {
            keeping.end_correction(matches!(outcome, ProposalOutcome::Committed { .. }));
        }
        let completion = match outcome {
            ProposalOutcome::Committed { .. } if is_change => Completion::Other(Outcome::Changed),
            ProposalOutcome::Committed { index, .. } => {
                self.results.take(index).unwrap_or(Completion::Other(Outcome::Unknown))
            }
            ProposalOutcome::Rejected(RejectReason::TooMuchUncommitted { uncommitted_bytes }) => {
                let why = format!("{uncommitted_bytes} bytes wait to be committed already");
                Completion::Other(self.put_off(LimitKind::Uncommitted, why))
            }
            outcome => Completion::Other(failure(outcome)),
        };
        match id {
            NAMING | CORRECTION => {}
            TICK => self.ticks.is_under_way = false,
            _ => self.end(id.0 & !CHANGE, completion, outputs),
        }
    }

    pub(super) fn end_read(&mut self, id: u64, outcome: ReadOutcome, outputs: &mut Vec<Output>) {
        let Some(read) = self.reads.remove(&id) else { return };
        let completion = match (outcome, read) {
            (ReadOutcome::Ready { .. }, Read::Query(query)) => {
                Completion::Other(Outcome::Found(query.ask(&self.machine)))
            }
            (ReadOutcome::Ready { .. }, Read::Transaction { trace, transaction }) => {
                match self.machine.read(&transaction, self.clock.wall_ms) {
                    Some(replies) => Completion::Replied(replies),
                    None => return self.route(id, trace, Task::Transaction(transaction), outputs),
                }
            }
            (ReadOutcome::NotLeader { leader }, _) => Completion::Other(Outcome::NotLeader { leader }),
            _ => Completion::Other(Outcome::Again("leadership changed".to_owned())),
        };
        self.end(id, completion, outputs);
    }
}

/// The outcome of a request whose proposal is not known to be committed.
fn failure(outcome: ProposalOutcome) -> Outcome {
    match outcome {
        ProposalOutcome::Rejected(RejectReason::NotLeader { leader }) => Outcome::NotLeader { leader },
        ProposalOutcome::Rejected(RejectReason::TransferInProgress { to }) => Outcome::NotLeader { leader: Some(to) },
        ProposalOutcome::Rejected(RejectReason::Membership(error)) => Outcome::Refused(error.to_string()),
        ProposalOutcome::Rejected(RejectReason::ChangeInProgress) => {
            Outcome::Again("the change of membership before this one is not complete".to_owned())
        }
        ProposalOutcome::Rejected(_) => Outcome::Again("the leader is new, and has committed nothing yet".to_owned()),
        ProposalOutcome::Superseded => Outcome::Again("another leader's entry took its place".to_owned()),
        _ => Outcome::Unknown,
    }
}
