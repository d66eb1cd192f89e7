//! The messages of `raft-core`, each with all of its fields: in words, and translated for the checkers.

use raft_core::{
    AppendEntries, AppendEntriesReply, AppendOutcome, InstallSnapshot, InstallSnapshotReply, LogLost, LogPosition,
    Message, PreVote, PreVoteReply, ReadIndex, ReadIndexReply, RequestVote, RequestVoteReply, Term, TimeoutNow,
};
use sim::{Candidacy, Claim, NodeId, OfLeader, Promise};

pub(super) fn describe<P>(message: &Message<P>) -> String {
    match message {
        Message::PreVote(PreVote { term, last, priority }) => format!("pre-vote? t{term} {last:?} p{priority}"),
        Message::PreVoteReply(PreVoteReply { term, granted }) => format!("pre-vote t{term} {granted}"),
        Message::RequestVote(RequestVote { term, last, priority, is_transfer }) => {
            format!("vote? t{term} {last:?} p{priority} transfer {is_transfer}")
        }
        Message::RequestVoteReply(RequestVoteReply { term, granted }) => format!("vote t{term} {granted}"),
        Message::AppendEntries(AppendEntries { term, attempt, round, prev, entries, leader_commit }) => {
            let count = entries.len();
            format!("append t{term} {prev:?} +{count} commit {leader_commit} attempt {attempt} round {round}")
        }
        Message::AppendEntriesReply(AppendEntriesReply { term, round, outcome }) => {
            let outcome = match outcome {
                AppendOutcome::Accepted { match_index } => format!("match {match_index}"),
                AppendOutcome::Heard => "heard".to_owned(),
                AppendOutcome::Conflict { attempt, prev_index, hint } => {
                    format!("conflict at {prev_index} hint {hint:?} attempt {attempt}")
                }
                AppendOutcome::StaleTerm => "stale".to_owned(),
            };
            format!("appended t{term} round {round}: {outcome}")
        }
        Message::InstallSnapshot(InstallSnapshot { term, round, snapshot, offset, data }) => {
            let (last, size) = (snapshot.last, data.len());
            format!("snapshot t{term} round {round} {last:?} bytes {offset}+{size}")
        }
        Message::InstallSnapshotReply(InstallSnapshotReply { term, round, snapshot, received }) => {
            format!("snapshot t{term} round {round} {:?} has {received}", snapshot.last)
        }
        Message::TimeoutNow(TimeoutNow { term }) => format!("campaign! t{term}"),
        Message::ReadIndex(ReadIndex { term, number, may_use_lease }) => {
            format!("read? t{term} #{number} lease {may_use_lease}")
        }
        Message::ReadIndexReply(ReadIndexReply { term, number, index }) => format!("read t{term} #{number} at {index}"),
        Message::LogLost(LogLost { term, acknowledged }) => format!("log lost t{term} after {acknowledged}"),
    }
}

pub(super) fn claim<P>(from: NodeId, to: NodeId, message: &Message<P>) -> Option<Claim> {
    Some(match message {
        Message::RequestVote(request) => Promise::Vote { term: request.term.0, candidate: from }.into(),
        Message::RequestVoteReply(reply) if reply.granted => {
            Claim::Promises(Promise::Vote { term: reply.term.0, candidate: to })
        }
        Message::AppendEntriesReply(AppendEntriesReply {
            term,
            outcome: AppendOutcome::Accepted { match_index },
            ..
        }) => Claim::Promises(Promise::Log { term: term.0, index: match_index.0 }),
        Message::PreVoteReply(reply) if reply.granted => Claim::WouldVote { term: reply.term.0, candidate: to },
        Message::TimeoutNow(request) => Claim::HandsOver { term: request.term.0, to },
        _ => return None,
    })
}

pub(super) fn says_of_leader<P>(message: &Message<P>) -> Option<OfLeader> {
    let candidacy = |term: Term, last: LogPosition| Candidacy { term: term.0, last: (last.term.0, last.index.0) };
    match message {
        Message::AppendEntries(append) => Some(OfLeader::Leads(append.term.0)),
        Message::InstallSnapshot(part) => Some(OfLeader::Leads(part.term.0)),
        Message::RequestVote(request) if request.is_transfer => {
            Some(OfLeader::HandsOver(candidacy(request.term, request.last)))
        }
        Message::RequestVote(request) => Some(OfLeader::Campaigns(candidacy(request.term, request.last))),
        Message::PreVote(request) => Some(OfLeader::WouldCampaign(candidacy(request.term, request.last))),
        _ => None,
    }
}

#[test]
fn messages_say_what_they_claim() {
    let (from, to) = (NodeId(0), NodeId(1));
    let last = LogPosition::ORIGIN;
    let vote = |is_transfer| RequestVote { term: Term(2), last, priority: 0, is_transfer };
    let granted = PreVoteReply { term: Term(2), granted: true };
    let messages: [Message<u64>; 5] = [
        Message::PreVote(PreVote { term: Term(2), last, priority: 0 }),
        Message::PreVoteReply(granted),
        Message::RequestVote(vote(false)),
        Message::RequestVote(vote(true)),
        Message::TimeoutNow(TimeoutNow { term: Term(1) }),
    ];
    let said = messages.each_ref().map(|message| {
        let claims = claim(from, to, message).map_or("nothing", |claim| match claim {
            Claim::Promises(Promise::Vote { term: _, candidate: _ }) => "a vote",
            Claim::Promises(Promise::Log { term: _, index: _ }) => "entries",
            Claim::WouldVote { term: _, candidate: _ } => "a vote to come",
            Claim::HandsOver { term: _, to: _ } => "its place",
        });
        let says = says_of_leader(message).map_or("nothing", |says| match says {
            OfLeader::Leads(_) => "I lead",
            OfLeader::HandsOver(_) => "the leader wants me to lead",
            OfLeader::Campaigns(Candidacy { term: _, last: _ }) => "nobody leads",
            OfLeader::WouldCampaign(_) => "does anybody lead?",
        });
        (claims, says)
    });
    let expected = [
        ("nothing", "does anybody lead?"),
        ("a vote to come", "nothing"),
        ("a vote", "nobody leads"),
        ("a vote", "the leader wants me to lead"),
        ("its place", "nothing"),
    ];
    assert_eq!(said, expected);
}
