//! Which findings are advice, and which are the gravest of their class.

use super::Code::{self, *};

impl Code {
    /// True for a deviation that breaks no rule of Raft's Figures 2 and 3, and can cost only time. If it costs too
    /// much, `liveness` fails. Under `sim::raft`, it is advice.
    pub(crate) fn costs_only_time(self) -> bool {
        matches!(self, VoteForLeader | NoPreVotes | TooFewPreVotes | ListensTooSoon)
            || matches!(self, CampaignsTooSoon | SleepsTooLong | SplitVotes)
            || matches!(self, LeadsAlone | LeadsWithoutQuorum | StepsDownNeedlessly | LeaderWouldVote | LateHeartbeat)
            || matches!(self, HandoverToNonVoter | EarlyHandover | FailedTransfer | FalseHint)
            || matches!(self, SnapshotDropsSpareLog | NextBelowMatch)
    }

    /// True if the harm is done: a client or a state machine has got something wrong, or a property of Figure 3 is
    /// broken. Other findings show a step that can lead there.
    pub(crate) fn shows_harm(self) -> bool {
        matches!(self, TwoLeaders | LeaderChangesLog | OtherPredecessor | OtherEntry)
            || matches!(self, ElectedWithoutEntry | CommittedWithoutLeader | DropsCommitted | CommitsOtherEntry)
            || matches!(self, TwoLeadersOnHost | AppendedOverCommit | CommittedTermsFall)
            || matches!(self, AppliedOtherLog | AppliesOtherEntry | StateChanged | StatesDiffer | DecidesOtherwise)
            || matches!(
                self,
                DoneButNotCommitted
                    | RefusedButCommitted
                    | NoOrder
                    | NoOrderInModel
                    | OtherOutcome
                    | OtherOutput
                    | Anomaly
            )
    }
}
