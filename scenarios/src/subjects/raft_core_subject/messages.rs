//! What the checkers and the timeline need to know of a message.

use raft_core::{AppendOutcome, LogPosition, Message, RequestVote, Term};
use sim::NodeId;
use sim::subject::{Candidacy, Claim, LeadershipMessage, Promise};

/// What the sender of `message` is bound to from now on, even after a crash.
#[inline(always)]
pub(crate) fn claim_in<P>(from: NodeId, to: NodeId, message: &Message<P>) -> Option<Claim> {
    let promise = match message {
        Message::RequestVote(request) => Promise::Vote { term: request.term.0, candidate: from },
        Message::RequestVoteReply(reply) if reply.granted => Promise::Vote { term: reply.term.0, candidate: to },
        Message::AppendEntriesReply(reply) => match reply.outcome {
            AppendOutcome::Accepted { match_index } => Promise::Log { term: reply.term.0, index: match_index.0 },
            AppendOutcome::Heard | AppendOutcome::Conflict { .. } | AppendOutcome::StaleTerm => return None,
        },
        Message::PreVoteReply(reply) => {
            return reply.granted.then_some(Claim::WouldVote { term: reply.term.0, candidate: to });
        }
        Message::TimeoutNow(request) => return Some(Claim::HandsOver { term: request.term.0, to }),
        _ => return None,
    };
    Some(Claim::Promises(promise))
}

/// The text of a message in a timeline.
pub(crate) fn describe_message<P>(message: &Message<P>) -> String {
    match message {
        Message::PreVote(request) => format!("PreVote t{} last {}", request.term, position(request.last)),
        Message::PreVoteReply(reply) => {
            format!("pre-vote {} t{}", if reply.granted { "granted" } else { "refused" }, reply.term)
        }
        Message::RequestVote(request) => {
            let transfer = if request.is_transfer { ", as asked by the leader" } else { "" };
            format!("RequestVote t{} last {}{transfer}", request.term, position(request.last))
        }
        Message::RequestVoteReply(reply) => {
            format!("vote {} t{}", if reply.granted { "granted" } else { "refused" }, reply.term)
        }
        Message::AppendEntries(append) if append.entries.is_empty() => {
            format!("heartbeat t{} prev {} commit {}", append.term, position(append.prev), append.leader_commit)
        }
        Message::AppendEntries(append) => format!(
            "AppendEntries t{} prev {} +{} commit {}",
            append.term,
            position(append.prev),
            append.entries.len(),
            append.leader_commit
        ),
        Message::AppendEntriesReply(reply) => match reply.outcome {
            AppendOutcome::Accepted { match_index } => format!("accepted t{} match {match_index}", reply.term),
            AppendOutcome::Heard => format!("heard t{}", reply.term),
            AppendOutcome::Conflict { prev_index, hint, .. } => {
                format!("conflict t{} at {prev_index} hint {}", reply.term, position(hint))
            }
            AppendOutcome::StaleTerm => format!("stale, now t{}", reply.term),
        },
        Message::InstallSnapshot(part) => format!(
            "InstallSnapshot t{} of {}, bytes {}..{} of {}",
            part.term,
            position(part.snapshot.last),
            part.offset,
            part.offset + part.data.len() as u64,
            part.snapshot.size
        ),
        Message::InstallSnapshotReply(reply) => format!(
            "snapshot t{} of {}: {} bytes of {}",
            reply.term,
            position(reply.snapshot.last),
            reply.received,
            reply.snapshot.size
        ),
        Message::TimeoutNow(request) => format!("TimeoutNow t{}", request.term),
        Message::ReadIndex(question) => format!("ReadIndex t{}", question.term),
        Message::ReadIndexReply(answer) => format!("read index t{}: {}", answer.term, answer.index),
        Message::LogLost(notice) => format!("LogLost t{} acknowledged {}", notice.term, notice.acknowledged),
    }
}

fn position(position: LogPosition) -> String {
    format!("{}/t{}", position.index, position.term)
}

/// What `message` tells its receiver about the current leader or a candidate.
pub(crate) fn says_of_leader<P>(message: &Message<P>) -> Option<LeadershipMessage> {
    match message {
        Message::AppendEntries(append) => Some(LeadershipMessage::Leads(append.term.0)),
        Message::InstallSnapshot(part) => Some(LeadershipMessage::Leads(part.term.0)),
        Message::RequestVote(RequestVote { term, last, is_transfer: true, .. }) => {
            Some(LeadershipMessage::HandsOver(candidacy(*term, *last)))
        }
        Message::RequestVote(request) => Some(LeadershipMessage::Campaigns(candidacy(request.term, request.last))),
        Message::PreVote(request) => Some(LeadershipMessage::WouldCampaign(candidacy(request.term, request.last))),
        _ => None,
    }
}

/// The term that the receiver of `message` must adopt, if it is later than its own. A receiver with CheckQuorum `is_sticky`.
#[inline]
pub(crate) fn binding_term<P>(message: &Message<P>, is_sticky: bool) -> Option<u64> {
    match message {
        Message::PreVote(_) => None,
        Message::PreVoteReply(reply) if reply.granted => None,
        Message::RequestVote(request) if is_sticky && !request.is_transfer => None,
        _ => Some(message.term().0),
    }
}

/// The leader's term, if `message` tells a leader that its sender follows it.
pub(crate) fn follows_leader_of<P>(message: &Message<P>) -> Option<u64> {
    match message {
        Message::AppendEntriesReply(reply) => {
            (!matches!(reply.outcome, AppendOutcome::StaleTerm)).then_some(reply.term.0)
        }
        Message::InstallSnapshotReply(reply) => Some(reply.term.0),
        _ => None,
    }
}

/// The bytes of the entries or of the part of a snapshot in `message`.
pub(crate) fn message_bytes<P: raft_core::Command>(message: &Message<P>) -> u64 {
    match message {
        Message::AppendEntries(append) => append.entries.iter().map(raft_core::Entry::size_bytes).sum(),
        Message::InstallSnapshot(part) => part.data.len() as u64,
        _ => 0,
    }
}

/// What an append has too much of. `most` are the most entries, and the most bytes of several entries.
#[inline(always)]
pub(crate) fn over_limit<P: raft_core::Command>(most: (usize, u64), message: &Message<P>) -> Option<String> {
    let Message::AppendEntries(append) = message else { return None };
    // An entry that is larger than the limit is sent alone.
    if append.entries.len() <= 1 { None } else { batch_over_limit(most, &append.entries) }
}

#[inline(never)]
fn batch_over_limit<P: raft_core::Command>(most: (usize, u64), entries: &[raft_core::Entry<P>]) -> Option<String> {
    let count = entries.len();
    let bytes: u64 = entries.iter().map(raft_core::Entry::size_bytes).sum();
    let (most_entries, most_bytes) = most;
    (count > most_entries || bytes > most_bytes).then(|| {
        format!(
            "{count} entries of {bytes} bytes in one append, and its settings allow {most_entries} and {most_bytes}"
        )
    })
}

fn candidacy(term: Term, last: LogPosition) -> Candidacy {
    Candidacy { term: term.0, last: (last.term.0, last.index.0) }
}
