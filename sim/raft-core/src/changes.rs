//! Tells the kinds of an application's writes. They are opaque, so this compares the core with an earlier state.

use raft_core::{LogIndex, LogPosition, NodeId, Raft, Term};
use sim::faults::WriteKind;

/// A summary of the state that a core stores.
#[derive(Clone, Copy)]
pub(crate) struct Summary {
    term_and_vote: (Term, Option<NodeId>),
    last: LogPosition,
    snapshot: Option<LogPosition>,
    membership_index: LogIndex,
}

/// A set of kinds of write.
#[derive(Clone, Copy)]
pub(crate) struct Changes(u16);

impl Changes {
    pub(crate) fn has(self, kind: WriteKind) -> bool {
        self.0 & kind.bit() != 0
    }
}

impl Summary {
    pub(crate) fn of<P, R>(raft: &Raft<P, R>) -> Self {
        Self {
            term_and_vote: (raft.term(), raft.voted_for()),
            last: raft.log().last_position(),
            snapshot: raft.snapshot().map(|snapshot| snapshot.last),
            membership_index: raft.membership_index(),
        }
    }

    /// Becomes the summary of `raft`, and returns what has changed.
    pub(crate) fn update<P, R>(&mut self, raft: &Raft<P, R>) -> Changes {
        let now = Self::of(raft);
        let before = std::mem::replace(self, now);
        let (has_new_snapshot, has_new_end) = (now.snapshot != before.snapshot, now.last != before.last);
        // A snapshot from the leader replaces the whole log.
        let is_installed = has_new_snapshot && has_new_end && now.snapshot == Some(now.last);
        let is_cut = before.last.index > raft.log().base().index && !raft.log().contains(before.last);
        let kinds = [
            (WriteKind::Vote, now.term_and_vote != before.term_and_vote),
            (WriteKind::Append, has_new_end && !is_installed),
            (WriteKind::Truncation, is_cut),
            (WriteKind::Snapshot, is_installed),
            (WriteKind::Compaction, has_new_snapshot && !is_installed),
            (WriteKind::Members, now.membership_index != before.membership_index),
        ];
        Changes(kinds.into_iter().filter(|(_, is_changed)| *is_changed).map(|(kind, _)| kind.bit()).sum())
    }
}
