//! Every proposal ends in exactly one outcome.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use rand_chacha::rand_core::Rng;

use crate::command::Command;
use crate::effect::{Effect, ProposalOutcome, RejectReason, emit};
use crate::entry::{Entries, Entry, Payload};
use crate::ids::{LogIndex, ProposalId, Term};
use crate::memory::Trim;
use crate::raft::{Raft, Role};
use crate::time::Time;

/// A proposal that this node put into its log and whose end is open.
///
/// It stays here when the node is deposed, and even when its entry is truncated: another server may
/// still bring the entry back (Figure 8). What is committed at its index decides.
#[derive(Clone, Copy, Hash, Debug)]
pub(crate) struct OpenProposal {
    index: LogIndex,
    term: Term,
    id: ProposalId,
}

/// The open proposals.
#[derive(Clone, Hash, Debug, Default)]
pub(crate) struct OpenProposals {
    /// By term, and within a term by index.
    open: VecDeque<OpenProposal>,
    /// When this node gives them up. `None` while it leads, and if there is nothing to give up.
    pub(crate) deadline: Option<Time>,
}

impl<P, R> Raft<P, R> {
    /// This node has stopped leading. Only another leader can tell it what becomes of its proposals. It does not wait
    /// for ever: it may be removed meanwhile, and nobody would tell it.
    pub(crate) fn orphan_proposals(&mut self) {
        self.proposals.deadline = (!self.proposals.open.is_empty()).then(|| self.now.after(self.config.long_wait()));
    }

    /// Ends the proposals of which this node may never learn more. Those that it knows to be decided wait for its disk.
    #[cold]
    pub(crate) fn give_up_proposals(&mut self, effects: &mut Vec<Effect<P>>) {
        self.proposals.deadline = None;
        self.proposals.open.retain(|open| {
            let is_decided = open.index <= self.commit_index;
            if !is_decided {
                effects.push(Effect::ProposalOutcome { id: open.id, outcome: ProposalOutcome::Unknown });
            }
            is_decided
        });
        self.proposals.open.trim();
    }
}

impl<P: Command, R: Rng> Raft<P, R> {
    #[inline(never)]
    pub(crate) fn propose(&mut self, id: ProposalId, command: P, effects: &mut Vec<Effect<P>>) {
        let entry = Entry { term: self.term, payload: Payload::Command(command) };
        if let Some(reason) = self.refusal(&entry) {
            effects.push(Effect::ProposalOutcome { id, outcome: ProposalOutcome::Rejected(reason) });
            return;
        }
        let index = self.append_entry(entry);
        self.await_outcome(id, index);
        self.replicate(effects);
    }

    pub(crate) fn propose_all(&mut self, proposals: Vec<(ProposalId, P)>, effects: &mut Vec<Effect<P>>) {
        let first = self.log.last_index().next();
        for (id, command) in proposals {
            let entry = Entry { term: self.term, payload: Payload::Command(command) };
            match self.refusal(&entry) {
                Some(reason) => {
                    effects.push(Effect::ProposalOutcome { id, outcome: ProposalOutcome::Rejected(reason) });
                }
                None => {
                    let index = self.push_entry(entry);
                    self.await_outcome(id, index);
                }
            }
        }
        let last = self.log.last_index();
        if first <= last {
            self.note_log_write(first, self.log.slice(first..=last).into());
            self.replicate(effects);
        }
    }

    /// Why `entry` cannot be taken now.
    pub(crate) fn refusal(&self, entry: &Entry<P>) -> Option<RejectReason> {
        let Role::Leader(leader) = &self.role else {
            return Some(RejectReason::NotLeader { leader: self.leader() });
        };
        if let Some(transfer) = &leader.transfer {
            return Some(RejectReason::TransferInProgress { to: transfer.to });
        }
        let uncommitted_bytes = leader.uncommitted_bytes;
        let fits = uncommitted_bytes.saturating_add(entry.size_bytes()) <= self.config.max_uncommitted_bytes;
        // Whatever its size, one that is alone must be taken, or it would be refused for ever.
        (!fits && uncommitted_bytes > 0).then_some(RejectReason::TooMuchUncommitted { uncommitted_bytes })
    }

    pub(crate) fn await_outcome(&mut self, id: ProposalId, index: LogIndex) {
        self.proposals.open.push_back(OpenProposal { index, term: self.term, id });
    }

    /// Appends an entry of this leader's own term.
    pub(crate) fn append_own(&mut self, payload: Payload<P>) -> LogIndex {
        self.append_entry(Entry { term: self.term, payload })
    }

    /// Appends `entry` and notes it for the write at the end of the step.
    #[inline(always)]
    fn append_entry(&mut self, entry: Entry<P>) -> LogIndex {
        let written = Entries::one(entry.clone());
        let index = self.push_entry(entry);
        self.note_log_write(index, written);
        index
    }

    /// Appends `entry`, whose write is still to be noted.
    #[inline(always)]
    fn push_entry(&mut self, entry: Entry<P>) -> LogIndex {
        if let Role::Leader(leader) = &mut self.role {
            leader.uncommitted_bytes = leader.uncommitted_bytes.saturating_add(entry.size_bytes());
        }
        self.log.push(entry)
    }

    /// Ends the proposals whose place in the log is settled: everything up to `index` has been applied.
    pub(crate) fn settle_proposals(&mut self, index: LogIndex, effects: &mut Vec<Effect<P>>) {
        if !self.proposals.open.is_empty() {
            self.settle_open_proposals(index, effects);
        }
    }

    #[inline(never)]
    fn settle_open_proposals(&mut self, index: LogIndex, effects: &mut Vec<Effect<P>>) {
        // Terms never fall along a log, so nothing of an earlier term can be committed any more.
        let term = self.log.term_at(index).unwrap_or_default();
        while let Some(open) = self.proposals.open.pop_front_if(|open| open.index <= index || open.term < term) {
            let outcome = match self.log.entry(open.index) {
                _ if open.index > index => ProposalOutcome::Superseded,
                Some(entry) if entry.term == open.term => {
                    ProposalOutcome::Committed { index: open.index, term: open.term }
                }
                Some(_) => ProposalOutcome::Superseded,
                // A snapshot took its place.
                None => ProposalOutcome::Unknown,
            };
            emit(effects, || Effect::ProposalOutcome { id: open.id, outcome });
        }
        if self.proposals.open.is_empty() {
            self.proposals.deadline = None;
        }
        self.proposals.open.trim();
    }
}
