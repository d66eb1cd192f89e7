//! Decides whether a server may ignore the term of a candidate because it sticks to a leader (dissertation §4.2.3).
//!
//! Implementations end leader stickiness by a clock, by ticks, or only at their own election timeout. For all of them
//! it is over once the server has campaigned for a term above the leader's, and its clock shows that the time is up.

use super::Meaning;

/// When a server last had a reason to stick to a leader. A start is one too, since leases need that.
pub(super) struct Contact {
    term: u64,
    /// On the clock of the server.
    at_ns: u64,
    has_campaigned: bool,
}

impl Contact {
    #[inline]
    pub(super) fn new(term: u64, at_ns: u64) -> Self {
        Self { term, at_ns, has_campaigned: false }
    }

    /// The server gets a message of this `term`.
    #[inline]
    pub(super) fn hears(&mut self, term: u64, meaning: Meaning, now_ns: u64) {
        match meaning {
            Meaning::Appends(_) | Meaning::Leads | Meaning::SendsSnapshot => {
                *self = Self::new(term.max(self.term), now_ns);
            }
            // A successor campaigns without a timeout.
            Meaning::HandsOver => *self = Self::new(term.saturating_add(1).max(self.term), now_ns),
            _ => {}
        }
    }

    /// The server sends a message of this `term`.
    #[inline]
    pub(super) fn says(&mut self, term: u64, meaning: Meaning, now_ns: u64) {
        match meaning {
            Meaning::AsksVote(..) => self.has_campaigned |= term > self.term,
            _ => self.hears(term, meaning, now_ns),
        }
    }

    /// False once the server must listen to candidates, unless it leads.
    #[inline]
    pub(super) fn may_stick(&self, now_ns: u64, longest_timeout_ns: u64) -> bool {
        !self.has_campaigned || now_ns < self.at_ns.saturating_add(longest_timeout_ns)
    }
}
