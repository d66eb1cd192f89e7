//! What the checkers and the timeline need to know of a message.

use raft_core::{AppendOutcome, Command, Config, Entry, LogPosition, Message, RequestVote, Term};
use sim::faults::Moment;
use sim::subject::{Candidacy, Claim, LeadershipMessage, NodeId, Promise};

/// What the sender of `message` is bound to from now on, even after a crash.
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

/// The term that the receiver of `message` must adopt, if it is later. With CheckQuorum, it `is_sticky`.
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

/// What an append has too much of for each of the `configs`. One of them is that of its sender.
pub(crate) fn over_limit<P: Command>(
    mut configs: impl Iterator<Item = Config>,
    message: &Message<P>,
) -> Option<String> {
    let Message::AppendEntries(append) = message else { return None };
    let (count, bytes) = (append.entries.len(), append.entries.iter().map(Entry::size_bytes).sum::<u64>());
    // An entry that is larger than the limit is sent alone.
    let is_over = count > 1 && configs.all(|it| count > it.max_entries_per_append || bytes > it.max_bytes_per_append);
    is_over.then(|| format!("{count} entries of {bytes} bytes in one append, which its Config does not allow"))
}

/// The types of messages that are dangerous if they are late, and when.
pub(crate) fn late_messages() -> Vec<(u8, Moment)> {
    let kind = |name| Message::<()>::KINDS.iter().position(|kind| *kind == name).expect("a type of raft-core") as u8;
    let sent = |name| Moment::Sent { kind: kind(name) };
    let meetings = [
        // Replication and a snapshot cross each other.
        ("AppendEntries", sent("InstallSnapshot")),
        ("AppendEntriesReply", sent("InstallSnapshot")),
        ("InstallSnapshot", sent("AppendEntriesReply")),
        // The receiver has forgotten its request, or has sent a new one.
        ("RequestVoteReply", Moment::Restarted),
        ("ReadIndexReply", Moment::Restarted),
        ("PreVoteReply", sent("PreVote")),
        ("RequestVoteReply", sent("RequestVote")),
        ("ReadIndexReply", sent("ReadIndex")),
        // The receiver leads again, in a later term.
        ("AppendEntriesReply", Moment::LeaderElected),
        ("InstallSnapshotReply", Moment::LeaderElected),
        // The leader has given up its transfer, and takes commands again.
        ("TimeoutNow", Moment::LeaderCommits),
    ];
    meetings.map(|(name, moment)| (kind(name), moment)).into()
}

fn candidacy(term: Term, last: LogPosition) -> Candidacy {
    Candidacy { term: term.0, last: (last.term.0, last.index.0) }
}

/// The bytes of the entries or of the part of a snapshot in `message`.
pub(crate) fn bytes<P: Command>(message: &Message<P>) -> u64 {
    match message {
        Message::AppendEntries(append) => append.entries.iter().map(Entry::size_bytes).sum(),
        Message::InstallSnapshot(part) => part.data.len() as u64,
        _ => 0,
    }
}
