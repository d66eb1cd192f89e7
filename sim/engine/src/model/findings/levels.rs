//! Classifies findings: which are only warnings, which a correct system can cause, and which show actual harm.

use super::Code::{self, *};

impl Code {
    /// True for a deviation that can cost only time, and breaks neither a rule of Raft's Figures 2 and 3 nor a feature
    /// that the Raft has. If it costs too much time, `liveness` fails. Under `sim::raft`, such a finding is only a
    /// warning.
    pub(crate) fn costs_only_time(self) -> bool {
        matches!(self, VoteForLeader | OldPreVotes | CampaignsTooSoon | SleepsTooLong | SplitVotes)
            || matches!(self, HandoverToNonVoter | EarlyHandover | FailedTransfer | FalseHint)
            || matches!(self, SnapshotDropsSpareLog | NextBelowMatch)
    }

    /// How a correct system can cause this finding. Such a system must opt out of the checker. `None` if the finding
    /// always shows a bug.
    pub(crate) fn correct_cause(self) -> Option<&'static str> {
        Some(match self {
            UnconfirmedRead => "your Raft reads under a lease",
            NoPreVotes | TooFewPreVotes => "only some elections use PreVote",
            ListensTooSoon | LeadsAlone | LeadsWithoutQuorum | StepsDownNeedlessly | LateHeartbeat
            | TimerNotRestarted | RestartedByRefusal => "your Raft counts ticks and cannot report them",
            MemberDoesNotServe => "a follower may refuse requests for ever",
            Grows => "that size has a bound which no run reaches",
            _ => return None,
        })
    }

    /// True if the harm is done: a client or a state machine has got something wrong, or a property of Figure 3 is
    /// broken. Other findings show only a step that can lead to such harm.
    pub fn shows_harm(self) -> bool {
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
