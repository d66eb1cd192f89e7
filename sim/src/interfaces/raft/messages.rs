//! What the messages of a Raft mean, and what the checkers learn from that.

use super::Feature;
use sim_engine::base::NodeId;
use sim_engine::simulator::subject::{Candidacy, Claim, LeadershipMessage, Promise};

/// The role of a [message](super::Raft::meaning) in the Raft protocol. The checkers see messages only through this.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Meaning {
    /// A PreVote request, with the term and the index of the sender's last entry.
    AsksPreVote(u64, u64),
    /// Grants a pre-vote.
    GrantsPreVote,
    /// A RequestVote, with the term and the index of the sender's last entry.
    AsksVote(u64, u64),
    /// Like `AsksVote`, from the target of a leadership transfer. Leader stickiness does not apply to it.
    AsksVoteAsSuccessor(u64, u64),
    /// Grants a vote.
    GrantsVote,
    /// Refuses a vote, or tells a leader that its term is over. Its receiver must adopt a later term.
    Refuses,
    /// An AppendEntries from a leader, which may have no entries. The field is its `prevLogIndex`.
    Appends(u64),
    /// Comes from a leader: a heartbeat that does not compare the logs.
    Leads,
    /// Comes from a leader: a snapshot, or a part of one.
    SendsSnapshot,
    /// A TimeoutNow: the leader asks the receiver to start an election at once.
    HandsOver,
    /// Tells a leader that the sender's durable log matches its own up to this index.
    Acknowledges(u64),
    /// Any other reply of a follower to its leader: a heartbeat reply, or a rejection of entries.
    Follows,
    /// Anything else, such as a forwarded request. Its term is not used.
    Other,
    /// A follower's reply that has only the term and the index of its last durable entry. It counts as an
    /// acknowledgement if the leader has the same entry.
    EndsAt(u64, u64),
    /// Grants a pre-vote, but carries the voter's current term instead of the term of the proposed election. The
    /// receiver may count it for its next election.
    GrantsPreVoteInOwnTerm,
    /// Refuses a pre-vote. Its receiver may ignore its term.
    RefusesPreVote,
}

/// By [`Meaning::kind`]. Tapes have these names.
pub(super) const KINDS: &[&str] = &[
    "AsksPreVote",
    "GrantsPreVote",
    "AsksVote",
    "GrantsVote",
    "Refuses",
    "Appends",
    "Leads",
    "SendsSnapshot",
    "HandsOver",
    "Acknowledges",
    "Follows",
    "Other",
];

impl Meaning {
    #[inline]
    pub(super) const fn kind(self) -> u8 {
        match self {
            Self::AsksPreVote(..) => 0,
            Self::GrantsPreVote | Self::GrantsPreVoteInOwnTerm => 1,
            Self::AsksVote(..) | Self::AsksVoteAsSuccessor(..) => 2,
            Self::GrantsVote => 3,
            Self::Refuses | Self::RefusesPreVote => 4,
            Self::Appends(_) => 5,
            Self::Leads => 6,
            Self::SendsSnapshot => 7,
            Self::HandsOver => 8,
            Self::Acknowledges(_) | Self::EndsAt(..) => 9,
            Self::Follows => 10,
            Self::Other => 11,
        }
    }

    /// The message in the terms of the Raft paper. `None` if its meaning says nothing.
    #[inline]
    pub(super) fn in_words(self, term: u64) -> Option<String> {
        let with_last = |name, last_term, last| (name, format!(", last entry {last} of t{last_term}"));
        let plain = |name| (name, String::new());
        let (name, fields) = match self {
            Self::AsksPreVote(last_term, last) => with_last("PreVote", last_term, last),
            Self::AsksVote(last_term, last) | Self::AsksVoteAsSuccessor(last_term, last) => {
                with_last("RequestVote", last_term, last)
            }
            Self::GrantsPreVote | Self::GrantsPreVoteInOwnTerm => plain("pre-vote granted"),
            Self::RefusesPreVote => plain("pre-vote refused"),
            Self::GrantsVote => plain("vote granted"),
            Self::Refuses => plain("refusal"),
            Self::Appends(after) => ("AppendEntries", format!(", after index {after}")),
            Self::Leads => plain("heartbeat"),
            Self::SendsSnapshot => plain("InstallSnapshot"),
            Self::HandsOver => plain("TimeoutNow"),
            Self::Acknowledges(index) => ("acknowledgement", format!(", up to index {index}")),
            Self::EndsAt(last_term, last) => with_last("reply", last_term, last),
            Self::Follows => plain("reply"),
            Self::Other => return None,
        };
        Some(format!("{name} t{term}{fields}"))
    }

    #[inline]
    pub(super) fn claim(self, term: u64, to: NodeId) -> Option<Claim> {
        match self {
            Self::GrantsPreVote => Some(Claim::WouldVote { term, candidate: to }),
            Self::GrantsVote => Some(Promise::Vote { term, candidate: to }.into()),
            Self::HandsOver => Some(Claim::HandsOver { term, to }),
            Self::Acknowledges(index) => Some(Promise::Log { term, index }.into()),
            _ => None,
        }
    }

    #[inline]
    pub(super) fn leadership(self, term: u64) -> Option<LeadershipMessage> {
        let candidacy = |last_term, last_index| Candidacy { term, last: (last_term, last_index) };
        match self {
            Self::AsksPreVote(last_term, index) => Some(LeadershipMessage::WouldCampaign(candidacy(last_term, index))),
            Self::AsksVote(last_term, index) => Some(LeadershipMessage::Campaigns(candidacy(last_term, index))),
            Self::AsksVoteAsSuccessor(last_term, index) => {
                Some(LeadershipMessage::HandsOver(candidacy(last_term, index)))
            }
            Self::Appends(_) | Self::Leads | Self::SendsSnapshot => Some(LeadershipMessage::Leads(term)),
            _ => None,
        }
    }

    #[inline]
    pub(super) fn follows(self) -> bool {
        matches!(self, Self::Acknowledges(_) | Self::EndsAt(..) | Self::Follows)
    }

    /// True if its receiver must adopt its term, if that is later. A sticky one may ignore a candidate all the same.
    #[inline]
    pub(super) fn passes_term(self) -> bool {
        use Meaning::{AsksPreVote, GrantsPreVote, GrantsPreVoteInOwnTerm, Other, RefusesPreVote};
        !matches!(self, AsksPreVote(..) | GrantsPreVote | GrantsPreVoteInOwnTerm | RefusesPreVote | Other)
    }

    /// What such a message shows of the connection.
    #[inline]
    pub(super) fn sign(self) -> Option<Feature> {
        match self {
            Self::AsksPreVote(..) => Some(Feature::AsksPreVote),
            Self::AsksVote(..) => Some(Feature::AsksVote),
            Self::GrantsVote => Some(Feature::GrantsVote),
            Self::Appends(_) => Some(Feature::Appends),
            Self::Acknowledges(_) | Self::EndsAt(..) => Some(Feature::Acknowledges),
            _ => None,
        }
    }

    /// The feature that a run has used if it sends such a message.
    #[inline]
    pub(super) fn feature(self) -> Option<Feature> {
        match self {
            Self::GrantsPreVote | Self::GrantsPreVoteInOwnTerm => Some(Feature::PreVote),
            Self::SendsSnapshot => Some(Feature::Snapshots),
            Self::HandsOver => Some(Feature::Transfers),
            _ => None,
        }
    }
}
