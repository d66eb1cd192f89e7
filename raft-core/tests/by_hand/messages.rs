//! Short constructors for messages. A leader's messages and the replies to them are of round 0, except where a function
//! takes the round.

use std::sync::Arc;

use raft_core::{
    AppendEntries, AppendEntriesReply, AppendOutcome, Entry, InstallSnapshot, InstallSnapshotReply, LogIndex,
    LogPosition, Member, MemberChange, MemberRole, Membership, Message, NodeId, Payload, PreVote, PreVoteReply,
    ReadIndexReply, RequestVote, RequestVoteReply, Round, Snapshot, SnapshotId, Term, TimeoutNow,
};

/// What clients replicate in these tests.
pub(crate) type Command = u64;

/// The position of an entry: its index and its term.
pub(crate) fn at(index: u64, term: u64) -> LogPosition {
    LogPosition { index: LogIndex(index), term: Term(term) }
}

/// An entry of `term`. Its command follows from the term, so that entries of one index and term are equal.
pub(crate) fn entry(term: u64) -> Entry<Command> {
    Entry { term: Term(term), payload: Payload::Command(term) }
}

/// The membership with these voters and no learners.
pub(crate) fn membership_of(voters: impl IntoIterator<Item = u64>) -> Arc<Membership> {
    Arc::new(Membership::new(voters.into_iter().map(NodeId), []).expect("each voter is named once"))
}

/// The membership of these servers, each in the role beside it.
pub(crate) fn membership_with(members: impl IntoIterator<Item = (u64, MemberRole)>) -> Arc<Membership> {
    let members: Vec<Member> = members.into_iter().map(|(id, role)| Member { id: NodeId(id), role }).collect();
    Arc::new(members.try_into().expect("each member is named once"))
}

/// The change that makes the server a voter.
pub(crate) fn add_voter(id: u64) -> MemberChange {
    MemberChange::AddVoter(NodeId(id))
}

/// The change that makes the server a learner, and a voter once it has caught up.
pub(crate) fn promote(id: u64) -> MemberChange {
    MemberChange::AddVoterOnceCaughtUp(NodeId(id))
}

/// The change that makes the server a learner.
pub(crate) fn add_learner(id: u64) -> MemberChange {
    MemberChange::AddLearner(NodeId(id))
}

/// The change that removes the server.
pub(crate) fn remove(id: u64) -> MemberChange {
    MemberChange::Remove(NodeId(id))
}

/// An entry of `term` that holds this membership.
pub(crate) fn membership_entry(term: u64, membership: &Arc<Membership>) -> Entry<Command> {
    Entry { term: Term(term), payload: Payload::Membership(membership.clone()) }
}

/// A snapshot up to `last` with these voters in it. Its checksum is its size.
pub(crate) fn snapshot(last: LogPosition, voters: impl IntoIterator<Item = u64>, size: u64) -> Arc<Snapshot> {
    Arc::new(Snapshot { last, membership: membership_of(voters), size, checksum: size })
}

/// A request for a pre-vote. `term` is the next one, in which the sender would campaign.
pub(crate) fn pre_vote(term: u64, last: LogPosition) -> Message<Command> {
    Message::PreVote(PreVote { term: Term(term), last, priority: 0 })
}

/// A granted pre-vote for `term`, the next one.
pub(crate) fn pre_vote_granted(term: u64) -> Message<Command> {
    Message::PreVoteReply(PreVoteReply { term: Term(term), granted: true })
}

/// A refused pre-vote, by a voter in `term`.
pub(crate) fn pre_vote_refused(term: u64) -> Message<Command> {
    Message::PreVoteReply(PreVoteReply { term: Term(term), granted: false })
}

/// A request for a vote, by a candidate without priority.
pub(crate) fn request_vote(term: u64, last: LogPosition) -> Message<Command> {
    Message::RequestVote(RequestVote { term: Term(term), last, priority: 0, is_transfer: false })
}

/// A granted vote.
pub(crate) fn vote(term: u64) -> Message<Command> {
    Message::RequestVoteReply(RequestVoteReply { term: Term(term), granted: true })
}

/// A refused vote.
pub(crate) fn refusal(term: u64) -> Message<Command> {
    Message::RequestVoteReply(RequestVoteReply { term: Term(term), granted: false })
}

/// Entries of `terms` right after `prev`.
pub(crate) fn append<const N: usize>(term: u64, prev: LogPosition, terms: [u64; N], commit: u64) -> Message<Command> {
    append_in(0, term, prev, &terms, commit)
}

/// Entries of `terms` right after `prev`, in a round.
pub(crate) fn append_in(round: u64, term: u64, prev: LogPosition, terms: &[u64], commit: u64) -> Message<Command> {
    Message::AppendEntries(AppendEntries {
        term: Term(term),
        attempt: 0,
        round: Round(round),
        prev,
        entries: terms.iter().copied().map(entry).collect(),
        leader_commit: LogIndex(commit),
    })
}

/// These entries right after `prev`.
pub(crate) fn append_entries(
    term: u64,
    prev: LogPosition,
    entries: impl IntoIterator<Item = Entry<Command>>,
    commit: u64,
) -> Message<Command> {
    Message::AppendEntries(AppendEntries {
        term: Term(term),
        attempt: 0,
        round: Round(0),
        prev,
        entries: entries.into_iter().collect(),
        leader_commit: LogIndex(commit),
    })
}

/// An append without entries.
pub(crate) fn heartbeat(term: u64, prev: LogPosition, commit: u64) -> Message<Command> {
    append(term, prev, [], commit)
}

/// The follower holds the leader's log up to `match_index`.
pub(crate) fn accepted(term: u64, match_index: u64) -> Message<Command> {
    accepted_in(0, term, match_index)
}

/// The same, with `round` as the latest round that the follower has heard of.
pub(crate) fn accepted_in(round: u64, term: u64, match_index: u64) -> Message<Command> {
    append_reply(round, term, AppendOutcome::Accepted { match_index: LogIndex(match_index) })
}

/// The follower recognises the leader, and acknowledges no entries.
pub(crate) fn heard(term: u64) -> Message<Command> {
    heard_in(0, term)
}

/// The same, with `round` as the latest round that the follower has heard of.
pub(crate) fn heard_in(round: u64, term: u64) -> Message<Command> {
    append_reply(round, term, AppendOutcome::Heard)
}

/// The refusal of an append of the leader's first attempt.
pub(crate) fn conflict(term: u64, prev_index: u64, hint: LogPosition) -> Message<Command> {
    conflict_in(0, 0, term, prev_index, hint)
}

/// The refusal of an append of this attempt and round.
pub(crate) fn conflict_in(attempt: u64, round: u64, term: u64, prev_index: u64, hint: LogPosition) -> Message<Command> {
    append_reply(round, term, AppendOutcome::Conflict { attempt, prev_index: LogIndex(prev_index), hint })
}

/// The refusal of an append of an earlier term than `term`.
pub(crate) fn stale(term: u64) -> Message<Command> {
    append_reply(0, term, AppendOutcome::StaleTerm)
}

fn append_reply(round: u64, term: u64, outcome: AppendOutcome) -> Message<Command> {
    Message::AppendEntriesReply(AppendEntriesReply { term: Term(term), round: Round(round), outcome })
}

/// A part of a snapshot, from `offset` on.
pub(crate) fn install_snapshot(term: u64, snapshot: &Arc<Snapshot>, offset: u64, data: &[u8]) -> Message<Command> {
    Message::InstallSnapshot(InstallSnapshot {
        term: Term(term),
        round: Round(0),
        snapshot: snapshot.clone(),
        offset,
        data: Arc::from(data),
    })
}

/// The follower has `received` bytes of the snapshot on its disk.
pub(crate) fn snapshot_received(term: u64, snapshot: SnapshotId, received: u64) -> Message<Command> {
    Message::InstallSnapshotReply(InstallSnapshotReply { term: Term(term), round: Round(0), snapshot, received })
}

/// The leader asks the receiver to campaign at once, and take over.
pub(crate) fn timeout_now(term: u64) -> Message<Command> {
    Message::TimeoutNow(TimeoutNow { term: Term(term) })
}

/// The leader's answer to the question `number` of a follower: the read must see the log up to `index`.
pub(crate) fn read_index(term: u64, number: u64, index: u64) -> Message<Command> {
    Message::ReadIndexReply(ReadIndexReply { term: Term(term), number, index: LogIndex(index) })
}
