//! Log lines from which raft-sim checks Raft's rules on real processes. `docs/raft-facts.md` has their format.
//!
//! No crash can make a fact false:
//!
//! - A vote and an acknowledgement are stated when they are sent, and a server leads only after its own vote is
//!   durable.
//! - So no term has a second leader, or the same one twice. An index and a term therefore name one entry for ever, even
//!   if its write is lost.
//! - Applied entries and snapshots are committed.

use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt::{Arguments, Write};
use core::hash::{Hash, Hasher};

use crate::{
    AppendOutcome, Effect, Entry, LogIndex, LogPosition, LogWrite, Membership, Message, NodeId, Persist, Raft,
    RoleName, Term,
};

impl<P: Hash, R> Raft<P, R> {
    /// The [facts](Self::facts_of) of a server that has just started. Print them before its first step.
    #[must_use]
    pub fn facts_at_start(&self) -> String {
        let mut lines = Lines::default();
        let LogPosition { index: LogIndex(index), term: Term(last_term) } = self.log().last_position();
        let vote = self.voted_for().map_or(String::from("none"), |vote| vote.0.to_string());
        let (server, term) = (self.id().0, self.term().0);
        lines.add(format_args!(
            "started server={server} term={term} vote={vote} last_index={index} last_term={last_term}"
        ));
        lines.add_members(self.membership(), self.membership_index());
        self.state_role(self.term(), self.role(), &mut lines);
        match self.snapshot() {
            Some(snapshot) => lines.add_snapshot(snapshot.last),
            None => lines.add(format_args!("applied index=0")),
        }
        lines.0
    }

    /// The lines from which raft-sim checks Raft's rules on a real process, without a final line break. `None` if
    /// `effect` states no fact. A driver calls this for each effect before the next step, and prints the text at once.
    ///
    /// The digest of an entry comes from [`Hash`], so compare only servers of one platform.
    #[must_use]
    #[cold]
    pub fn facts_of(&self, effect: &Effect<P>) -> Option<String> {
        let mut lines = Lines::default();
        match effect {
            Effect::RoleChanged { term, role, .. } => {
                // A follower states no members, since a truncation or a snapshot changes them too.
                if *role == RoleName::Candidate {
                    lines.add_members(self.membership(), self.membership_index());
                }
                self.state_role(*term, *role, &mut lines);
            }
            Effect::Send { message: Message::RequestVote(request), .. } => {
                lines.add_vote(request.term, self.id(), request.last);
            }
            Effect::Send { to, message: Message::RequestVoteReply(reply) } if reply.granted => {
                lines.add_vote(reply.term, *to, self.log().last_position());
            }
            Effect::Send { message: Message::AppendEntriesReply(reply), .. } => {
                if let AppendOutcome::Accepted { match_index: LogIndex(index) } = reply.outcome {
                    lines.add(format_args!("acknowledged index={index} in_term={}", reply.term.0));
                }
            }
            Effect::Send { message: Message::TimeoutNow(request), .. } => {
                lines.add(format_args!("handover term={}", request.term.0));
            }
            Effect::Persist(Persist { log: Some(write), .. }) => self.state_appended(write, &mut lines),
            Effect::MembershipChanged { index, membership } if self.role() == RoleName::Leader => {
                // The commit that allows this change has had no `Apply` yet if the leader's own disk lags.
                let needed = self.memberships.index_before(*index).max(self.first_of_term()).min(self.commit_index);
                if needed > self.last_applied {
                    self.state_committed(needed, &mut lines);
                }
                lines.add_members(membership, *index);
            }
            Effect::Apply { first, last } => self.state_applied(*first, *last, &mut lines),
            Effect::RestoreSnapshot(snapshot) => lines.add_snapshot(snapshot.last),
            _ => {}
        }
        Some(lines.0).filter(|text| !text.is_empty())
    }

    fn state_role(&self, Term(term): Term, role: RoleName, lines: &mut Lines) {
        match role {
            RoleName::Follower => lines.add(format_args!("follower term={term}")),
            RoleName::PreCandidate => lines.add(format_args!("pre-candidate term={term}")),
            RoleName::Candidate => lines.add(format_args!("candidate term={term}")),
            RoleName::Leader => {
                // The same step has appended its first entry, which would hide a log that was too old to win.
                let index = self.log().last_index().previous();
                let Term(last_term) = self.log().term_at(index).unwrap_or(Term(term));
                lines.add(format_args!("leader term={term} last_index={} last_term={last_term}", index.0));
            }
        }
    }

    fn state_appended(&self, write: &LogWrite<P>, lines: &mut Lines) {
        let Some(Term(mut previous)) = self.log().term_at(write.first.previous()) else { return };
        for (index, entry) in (write.first.0..).zip(write.entries.iter()) {
            let (term, digest) = (entry.term.0, digest(entry));
            lines.add(format_args!("appended index={index} term={term} previous_term={previous} digest={digest:x}"));
            previous = term;
        }
    }

    /// The index at which the entries of the current term begin, or will begin.
    fn first_of_term(&self) -> LogIndex {
        let bound = LogPosition { index: self.log().last_index(), term: Term(self.term().0.saturating_sub(1)) };
        self.log().last_at_or_below(bound).map_or(self.log().base().index, |earlier| earlier.index.next())
    }

    fn state_committed(&self, index: LogIndex, lines: &mut Lines) {
        if let Some(Term(term)) = self.log().term_at(index) {
            lines.add(format_args!("committed index={} term={term} in_term={}", index.0, self.term().0));
        }
    }

    fn state_applied(&self, first: LogIndex, last: LogIndex, lines: &mut Lines) {
        // If the own disk lags, `last` is less than what is committed. That must not look like the commit of Figure 8.
        let own = Some(self.first_of_term()).filter(|own| *own <= self.commit_index);
        self.state_committed(own.map_or(last, |own| own.max(last)), lines);
        for (index, entry) in (first.0..).zip(self.log().slice(first..=last)) {
            lines.add(format_args!("applied index={index} term={} digest={:x}", entry.term.0, digest(entry)));
        }
    }
}

#[derive(Default)]
struct Lines(String);

impl Lines {
    fn add(&mut self, fact: Arguments<'_>) {
        let separator = if self.0.is_empty() { "" } else { "\n" };
        // A string takes all text.
        let _ = write!(self.0, "{separator}raft-fact: {fact} :end");
    }

    fn add_vote(&mut self, Term(term): Term, NodeId(candidate): NodeId, last: LogPosition) {
        let (index, last_term) = (last.index.0, last.term.0);
        self.add(format_args!("voted term={term} for={candidate} last_index={index} last_term={last_term}"));
    }

    fn add_members(&mut self, members: &Membership, LogIndex(index): LogIndex) {
        let voters: Vec<u64> = members.voters().map(|id| id.0).collect();
        let outgoing: Vec<u64> = members.outgoing().map(|id| id.0).collect();
        self.add(format_args!("members voters={voters:?} outgoing={outgoing:?} index={index}"));
    }

    fn add_snapshot(&mut self, last: LogPosition) {
        self.add(format_args!("snapshot index={} term={}", last.index.0, last.term.0));
    }
}

fn digest<P: Hash>(entry: &Entry<P>) -> u64 {
    let mut hasher = Fnv1a(0xcbf2_9ce4_8422_2325);
    entry.payload.hash(&mut hasher);
    hasher.finish()
}

struct Fnv1a(u64);

impl Hasher for Fnv1a {
    fn write(&mut self, bytes: &[u8]) {
        self.0 = bytes.iter().fold(self.0, |sum, byte| (sum ^ u64::from(*byte)).wrapping_mul(0x100_0000_01b3));
    }

    fn finish(&self) -> u64 {
        self.0
    }
}
