//! The mistakes in connecting a protocol to the simulator that make nearly every run fail.
//!
//! A protocol that works elsewhere rarely breaks a rule in every run. Its glue code often does.

use sim_engine::model::findings::Code::*;
use sim_engine::model::findings::Failure;
use sim_engine::simulator::subject::SubjectInfo;
use sim_engine::simulator::trace::Totals;

/// What to check if nearly all runs, which have these `totals`, end like `failure`. `None` if no usual mistake explains
/// it.
pub(crate) fn likely_mistake(subject: &SubjectInfo, failure: &Failure, totals: &Totals) -> Option<&'static str> {
    // These users write no code that tells the checkers of the state.
    if !subject.platform.is_users_code || subject.options.has_raft_facts {
        return None;
    }
    Some(match failure.code {
        VoteNotDurable
        | VoteLostInCrash
        | AcknowledgedNotDurable
        | CandidacyNotDurable
        | NotDurable
        | NotDurableInJoint
        | LostInCrash
        | TooFewDurableVotes
        | EntryOfUnprovenLeader
        | CommitOfUnprovenLeader
        | AppliedBeyondDisk => {
            "A write is durable only when the server gets `Input::Written`. If your code waits for its writes, test \
             it inside `Synchronous`. Also check that each change of term, vote and log goes through `out.write`, and \
             that `Disk::write` applies it."
        }
        RestartsInEarlierTerm | RestartsFromOlderSnapshot | InventedVote => {
            "`start` must restore the term, the vote, the snapshot and the log from the disk that it gets."
        }
        StuckTimer => {
            "The deadline is a time on the server's clock, not a time from now. A step that handles it must move it."
        }
        CampaignsTooSoon | SleepsTooLong | SleepsForEver | LateHeartbeat => {
            "The timeouts that you declare must be those that the server uses, in the same unit, and its deadline \
             must be the earliest of all its timers."
        }
        SplitVotes => "Each server must draw its election timeouts from the random numbers that it gets at its start.",
        IndexesOutOfOrder | MissingEntry | DoneElsewhere | SnapshotBeyondCommit => {
            "Log indexes count from 1, also the last, the commit and the applied index. An empty log has 0 for all."
        }
        ChangedEntry | OtherEntry => {
            "Equal entries must look equal on all servers, and an entry must not change once it is in the log."
        }
        OlderLog | TooFewVotes | FollowerActsAsLeader | IgnoresLaterTerm | InventedMatch => {
            "The checkers read each message as you describe it. Check its type, its term, and the order of the term \
             and the index of the last entry. Votes and acknowledgements count only if they grant or accept."
        }
        DoneButNotCommitted | RefusedButCommitted | RefusedButMayCommit => {
            "Confirm a write only once it is committed, and refuse it only if it can never be. Otherwise its outcome \
             is unknown."
        }
        AnswersUnasked => "Each request gets at most one reply, from the server and the process that has received it.",
        // A Raft that works until the faults has a bug of its own.
        NoProgress if totals.commits == 0 => {
            "No command was ever committed. Each step must pass on all messages and writes of the server, and the \
             deadline must cover all its timers."
        }
        _ => return None,
    })
}
