//! What must hold after certain inputs of a leader. A breach is frequent, but it does harm only in rare runs.

use raft_core::{
    AppendOutcome, Effect, Entry, Flow, Input, LogIndex, MemberRole, Message, NodeId, Progress, Raft, SnapshotId, Term,
    Time,
};
use sim::Choice;
use sim::engine::Fingerprint;

use super::TRAILING_BYTES;
use crate::kv::Command;

type Core = Raft<Command, Choice>;

/// What is expected of one step.
pub(super) enum Expectation {
    /// A leader counts a reply of its term as contact. Otherwise it may step down although a quorum answers. After an
    /// acknowledgement, it also promotes a learner that has caught up, because there may be no further write.
    Contact { from: NodeId, is_acknowledgement: bool },
    /// A leader ignores a reply of an earlier term.
    NoContact { from: NodeId, heard_at: Option<Time> },
    /// A leader counts a follower that is not among these as heard. Otherwise it may step down before that one can answer.
    NewFollowers(Vec<NodeId>),
    /// A leader goes on with the snapshots that it is sending. Under load, there is always a newer one. This is
    /// their hash.
    SameSnapshots(u64),
    /// So it does when it takes a snapshot. If a follower has a part of an earlier one, and the log since then is no
    /// larger than the new one, both stay. This is the earliest such snapshot.
    Resumable { hash: u64, snapshot: SnapshotId },
    /// A leader ignores a chunk or a reply that belongs to another snapshot than the one that `to` gets now.
    OtherSnapshot { to: NodeId, transfer: (SnapshotId, u64), is_reply: bool },
}

impl Expectation {
    /// Called before the leader `raft` gets `input`.
    #[inline(always)]
    pub(super) fn of(raft: &Core, input: &Input<Command>) -> Option<Self> {
        match input {
            Input::Receive { from, message: Message::AppendEntriesReply(reply) } => {
                Self::of_reply(raft, *from, reply.term, &reply.outcome)
            }
            Input::Receive { message: Message::InstallSnapshotReply(_), .. }
            | Input::SnapshotTaken { .. }
            | Input::SnapshotChunkLoaded { .. } => Self::of_snapshot(raft, input),
            Input::ChangeMembership { .. } => Some(Self::NewFollowers(raft.progress().map(|(id, _)| id).collect())),
            _ => None,
        }
    }

    #[inline(always)]
    fn of_reply(raft: &Core, from: NodeId, term: Term, outcome: &AppendOutcome) -> Option<Self> {
        if term < raft.term() {
            return Some(Self::NoContact { from, heard_at: last_contact(raft, from) });
        }
        let is_acknowledgement = matches!(outcome, AppendOutcome::Accepted { .. });
        (!matches!(outcome, AppendOutcome::StaleTerm)).then_some(Self::Contact { from, is_acknowledgement })
    }

    #[inline(never)]
    fn of_snapshot(raft: &Core, input: &Input<Command>) -> Option<Self> {
        let other = |to: NodeId, snapshot: SnapshotId, is_reply| {
            let transfer = transfer_to(raft, to).filter(|(current, _)| *current != snapshot)?;
            Some(Self::OtherSnapshot { to, transfer, is_reply })
        };
        match input {
            Input::Receive { from, message: Message::InstallSnapshotReply(reply) } => {
                let late = if reply.term == raft.term() { other(*from, reply.snapshot, true) } else { None };
                late.or_else(|| Self::of_reply(raft, *from, reply.term, &AppendOutcome::Heard))
            }
            Input::SnapshotChunkLoaded { to, snapshot, .. } if let Some(late) = other(*to, *snapshot, false) => {
                Some(late)
            }
            Input::SnapshotTaken { last_index, size, .. }
                if let Some(snapshot) = resumable(raft, *last_index, *size) =>
            {
                Some(Self::Resumable { hash: snapshots_hash(raft), snapshot })
            }
            Input::SnapshotTaken { .. } | Input::SnapshotChunkLoaded { data: Some(_), .. } => {
                Some(Self::SameSnapshots(snapshots_hash(raft)))
            }
            _ => None,
        }
    }

    /// Checks the step that `raft` has just made.
    ///
    /// # Errors
    /// What it has done instead.
    pub(super) fn check(self, raft: &Core, now: Time, effects: &[Effect<Command>]) -> Result<(), String> {
        let is_part =
            |effect: &Effect<Command>| matches!(effect, Effect::Send { message: Message::InstallSnapshot(_), .. });
        Err(match self {
            Self::Contact { from, .. } if last_contact(raft, from).is_some_and(|at| at < now) => {
                format!("it leads, and does not count a reply of {from:?} as contact")
            }
            Self::Contact { from, is_acknowledgement: true } if is_promotion_due(raft, from) => {
                format!("it leads, and does not promote {from:?}, which has its whole log")
            }
            Self::NoContact { from, heard_at } if last_contact(raft, from) != heard_at => {
                format!("it leads, and counts a reply of {from:?} from an earlier term as contact")
            }
            Self::NewFollowers(before) => {
                let is_silent =
                    |(id, progress): &(NodeId, &Progress)| !before.contains(id) && progress.heard_at() < now;
                let Some((id, _)) = raft.progress().find(is_silent) else { return Ok(()) };
                format!("it leads, and counts {id:?} as silent before it has sent it anything")
            }
            Self::SameSnapshots(before) | Self::Resumable { hash: before, .. } if snapshots_hash(raft) != before => {
                "it stops sending a snapshot that it can still read".to_owned()
            }
            Self::Resumable { snapshot, .. }
                if raft.log().base().index > snapshot.last.index
                    || raft.snapshots_in_use().all(|id| id != snapshot) =>
            {
                "it gives up a snapshot that a follower has begun, although the log since then is small".to_owned()
            }
            Self::OtherSnapshot { to, is_reply: false, .. } if effects.iter().any(is_part) => {
                format!("it would send {to:?} a chunk of an earlier snapshot that is loaded late")
            }
            Self::OtherSnapshot { to, transfer, .. } if transfer_to(raft, to) != Some(transfer) => {
                format!("it would count a late reply of {to:?} about an earlier snapshot")
            }
            _ => return Ok(()),
        })
    }
}

pub(super) fn progress_of(raft: &Core, follower: NodeId) -> Option<&Progress> {
    raft.progress().find_map(|(id, progress)| (id == follower).then_some(progress))
}

/// The snapshot that `to` is getting, and how many of its bytes are acknowledged.
pub(super) fn transfer_to(raft: &Core, to: NodeId) -> Option<(SnapshotId, u64)> {
    let Flow::Snapshot(transfer) = progress_of(raft, to)?.flow() else { return None };
    Some((transfer.snapshot().id(), transfer.acknowledged_bytes()))
}

/// The earliest snapshot whose transfer must survive a new one of `size` bytes up to `last`.
#[cold]
fn resumable(raft: &Core, last: LogIndex, size: u64) -> Option<SnapshotId> {
    let bytes_after = |at: LogIndex| raft.log().slice(at.next()..=last).iter().map(Entry::size_bytes).sum::<u64>();
    // Some servers have this limit on all entries behind their snapshot.
    let fits = |at: LogIndex| at >= raft.log().base().index && bytes_after(at) <= size.min(TRAILING_BYTES);
    let begun = raft.progress().filter_map(|(id, _)| transfer_to(raft, id)).filter(|(_, bytes)| *bytes > 0);
    begun.map(|(id, _)| id).filter(|id| fits(id.last.index)).min_by_key(|id| id.last.index)
}

fn snapshots_hash(raft: &Core) -> u64 {
    raft.progress().fold(0, |hash, (_, progress)| match progress.flow() {
        Flow::Snapshot(transfer) => Fingerprint::of((hash, transfer.snapshot().id())),
        _ => hash,
    })
}

fn last_contact(raft: &Core, follower: NodeId) -> Option<Time> {
    progress_of(raft, follower).map(Progress::heard_at)
}

/// True if `node` is to get a vote and has the whole log, and nothing else is under way.
fn is_promotion_due(raft: &Core, node: NodeId) -> bool {
    let last = raft.log().last_index();
    raft.commit_index() == last
        && raft.membership().role_of(node) == Some(MemberRole::Learner { is_promoted: true })
        && !raft.membership().is_joint()
        && progress_of(raft, node).is_some_and(|progress| progress.match_index() == last)
        && raft.status().transfer_to.is_none()
}

#[cfg(test)]
mod tests {
    use raft_core::{Config, RequestVoteReply, Restored};
    use sim::choices::Choices;

    use super::*;

    const FOLLOWER: NodeId = NodeId(2);

    fn server(voters: &[NodeId]) -> Core {
        let config = Config { pre_vote: false, ..Config::new(NodeId(1), voters.to_vec()) };
        Core::new(&config, Restored::default(), Time(0), Choices::new(0).plan()).unwrap()
    }

    /// A leader, and the time of its election.
    fn leader() -> (Core, Time) {
        let (mut raft, mut effects) = (server(&[NodeId(1), FOLLOWER]), Vec::new());
        let now = raft.next_deadline().unwrap();
        raft.step(now, Input::DeadlineReached, &mut effects).unwrap();
        for effect in std::mem::take(&mut effects) {
            if let Effect::Persist(write) = effect {
                raft.step(now, Input::Persisted { sequence: write.sequence }, &mut effects).unwrap();
            }
        }
        let message = Message::RequestVoteReply(RequestVoteReply { term: Term(1), granted: true });
        raft.step(now, Input::Receive { from: FOLLOWER, message }, &mut effects).unwrap();
        (raft, now)
    }

    #[test]
    fn contact_must_be_noted_exactly_when_it_is_expected() {
        let (raft, elected) = leader();
        let contact = |now| Expectation::Contact { from: FOLLOWER, is_acknowledgement: true }.check(&raft, now, &[]);
        let none = |at| Expectation::NoContact { from: FOLLOWER, heard_at: Some(at) }.check(&raft, elected, &[]);
        assert_eq!((contact(elected), none(elected)), (Ok(()), Ok(())));
        assert!(contact(Time(elected.0 + 1)).unwrap_err().contains("does not count"));
        assert!(none(Time(0)).unwrap_err().contains("earlier term"));
    }
}
