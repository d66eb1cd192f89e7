//! A driver that gives many open proposals the same id. It tells their outcomes apart by their places in the log.

use std::collections::VecDeque;

use raft_core::{LogIndex, ProposalId, ProposalOutcome, Raft, Term};
use sim::Choice;

use super::features::Feature;
use crate::kv::Command;

/// No request has this id of its own.
pub(super) const SHARED: ProposalId = ProposalId(u64::MAX - 1);

/// The open proposals with the id [`SHARED`]. All are of one term, so they are decided in order.
#[derive(Clone, Debug, Default)]
pub(super) struct SharedId {
    term: Term,
    /// The own id of each, and the index of its entry.
    open: VecDeque<(ProposalId, LogIndex)>,
}

impl SharedId {
    /// The id to use for the proposal `id`, which `raft` gets next.
    pub(super) fn share(&mut self, raft: &Raft<Command, Choice>, id: ProposalId) -> ProposalId {
        if !self.open.is_empty() && self.term != raft.term() {
            return id;
        }
        Feature::SharedId.count_if(!self.open.is_empty());
        self.term = raft.term();
        self.open.push_back((id, raft.log().last_index().next()));
        SHARED
    }

    /// The own id of the proposal that ends in `outcome`. `None` if no proposal is open that could end so.
    pub(super) fn end(&mut self, raft: &Raft<Command, Choice>, outcome: ProposalOutcome) -> Option<ProposalId> {
        let place = match outcome {
            ProposalOutcome::Rejected(_) => self.open.len().checked_sub(1)?,
            // Those between these two indexes are decided, and wait for the disk.
            ProposalOutcome::Unknown => {
                self.open.iter().position(|(_, index)| *index <= raft.last_applied() || *index > raft.commit_index())?
            }
            _ => 0,
        };
        self.open.remove(place).map(|(id, _)| id)
    }
}
