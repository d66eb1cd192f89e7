//! The checker [`SPLIT_VOTES`]: the healthy quorum does not spend term after term on elections that nobody wins.

use super::Quorum;
use crate::base::{About, Choice};
use crate::model::findings::Finding;
use crate::simulator::context::is_small;
use crate::simulator::world::Simulator;

/// A checker for [`Subject::CHECKERS`](crate::Subject::CHECKERS) of a Raft.
///
/// After the faults, voters that agree on the configuration may begin at most 24 terms in a row without a leader. If
/// one's election timeout is up to n times as long as another's, they may begin n times as many.
///
/// In some runs with buggify, the first random number of each start is nearly the
/// same on all nodes. A Raft that draws its election timeout from it then starts with equal timers.
///
/// It finds an election timeout that is not randomised anew for each election. For that, compute the first timeout from
/// the first random number of `jitter`. With PreVote, this bug is seldom found.
pub const SPLIT_VOTES: About = About {
    name: "split_votes",
    property: "after the faults, split votes do not go on: only a few terms in a row pass without a leader, even if \
               all election timers start together",
};

/// The maximum number of terms in a row without a leader. One of 40,000 runs of `raft-core` has more than 8. Even if
/// every second election fails, a correct Raft exceeds this limit in fewer than one of ten million runs.
const MAX_TERMS: u64 = 24;

/// With equal timers, this many upper bits of the first random numbers are equal.
const EQUAL_BITS: u32 = 10;

/// The terms that the healthy quorum has begun since it last had a leader.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Leaderless {
    /// The highest term of a member.
    latest: u64,
    /// The number of terms in a row that had no leader.
    terms: u64,
}

impl Simulator {
    /// Called with the random stream of a node that starts. In some runs, it skips ahead to a number with the same
    /// upper bits on all nodes. The rest of the stream still differs from that of every other start.
    pub(crate) fn equalise_timers(&self, jitter: &mut Choice) {
        if self.cluster.subject.asks_for(SPLIT_VOTES) && is_small("spread of first timers") {
            jitter.skip_to(self.choices.plan().below(1 << EQUAL_BITS), EQUAL_BITS);
        }
    }

    /// Called after each event while the healthy quorum has not settled.
    #[inline]
    pub(in crate::simulator::world::recovery) fn count_leaderless_terms(&mut self) {
        let Quorum { members: quorum, leaderless: Some(leaderless), .. } = &mut self.recovery.quorum else { return };
        let cluster = &self.cluster;
        let quorum = *quorum;
        let all = || cluster.members(quorum).map(|node| cluster.seen(node));
        let latest = all().map(|seen| seen.term_and_vote.term).max().unwrap_or(0);
        let before = std::mem::replace(&mut leaderless.latest, latest);
        if latest <= before {
            return;
        }
        // A server with an old configuration can keep others from winning for long (dissertation §4.2.3).
        let first = all().next().and_then(|seen| seen.membership);
        let is_wasted = cluster.view.latest_led < before && all().all(|seen| seen.membership == first);
        leaderless.terms = if is_wasted { leaderless.terms + 1 } else { 0 };
        // A voter with short timeouts begins many terms before the one that can win is due.
        let longest = || cluster.members(quorum).filter_map(|node| Some(cluster.rules[node].election_timeout_ns?.1));
        let slowest_ns = longest().max().unwrap_or(1);
        let fastest_ns = longest().min().unwrap_or(1).max(1);
        let max_terms = MAX_TERMS * slowest_ns.div_ceil(fastest_ns).max(1);
        if leaderless.terms > max_terms {
            self.fail(Finding::SplitVotes { quorum: quorum.into(), terms: max_terms });
        }
    }
}
