//! How much a finding weighs within its class.

use super::Code::{self, *};

impl Code {
    /// True for a deviation that breaks no rule of Raft's Figures 2 and 3, and can cost only time. If it costs too
    /// much, `liveness` fails. Under `sim::raft`, it is advice.
    pub(crate) fn costs_only_time(self) -> bool {
        matches!(self, VoteForLeader | NoPreVotes | TooFewPreVotes | ListensTooSoon)
            || matches!(self, CampaignsTooSoon | SleepsTooLong | SplitVotes)
            || matches!(self, LeadsAlone | LeadsWithoutQuorum | StepsDownNeedlessly | LeaderWouldVote | LateHeartbeat)
            || matches!(self, HandoverToNonVoter | EarlyHandover | FalseHint)
    }
}
