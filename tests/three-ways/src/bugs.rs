//! The planted bugs. Each names its source: a patch in `tests/bugs`, or a public fix or report.

use serde::{Deserialize, Serialize};

macro_rules! bugs {
    ($($(#[$doc:meta])* $name:ident,)*) => {
        /// A mistake that the Raft makes on request.
        #[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
        pub enum Bug {
            $($(#[$doc])* $name,)*
        }

        impl Bug {
            const ALL: &[Self] = &[$(Self::$name,)*];
        }
    };
}

bugs! {
    /// E1: a granted vote leaves before it is durable.
    VotesEarly,
    /// E2: a restart takes the term from the last entry, and forgets the vote.
    RestartsInTermOfLog,
    /// E3: a candidate counts replies, not voters.
    CountsReplies,
    /// E4: a vote counts in whatever election it arrives.
    CountsOldVotes,
    /// E5a: an append clears the vote.
    AppendClearsVote,
    /// E7a: voters compare only the last terms.
    ComparesTerms,
    /// E7b: voters compare only the lengths of logs.
    ComparesLengths,
    /// E9a: half of an even number of voters is a quorum.
    HalfIsQuorum,
    /// R1: a leader commits entries of earlier terms by counting replicas.
    CommitsEarlierTerms,
    /// R2: a follower commits up to its last entry, not the last one that matches.
    CommitsUnmatched,
    /// R4: a follower takes the commit index of an append that does not match its log.
    CommitsBeforeChecks,
    /// R5a: a follower cuts its log where an append ends.
    TruncatesAfterAppend,
    /// D1, raft-rs#372: a follower acknowledges entries before they are durable.
    AcknowledgesEarly,
    /// D2: a leader counts its own log before it is durable.
    CountsItselfEarly,
    /// C1: a leader answers a read without asking a quorum.
    ReadsAlone,
    /// C2a, tikv#1634: a leader answers a read before it has committed an entry of its term.
    ReadsBeforeCommit,
    /// S2c: a restart takes the term from the snapshot.
    RestartsInTermOfSnapshot,
    /// S4a, NuRaft#407: a snapshot below the commit index replaces the state.
    InstallsOldSnapshot,
    /// S4b, etcd-io/raft 80615be: a snapshot replaces a longer log that matches it.
    SnapshotDropsTail,
    /// NuRaft#668: a voter whose whole log is compacted takes its last term for 0.
    ForgetsTermOfSnapshot,
    /// ClickHouse#111454: the term and the vote are erased, and then written.
    RewritesTerm,
    /// kafka#16079: a leader that removes itself counts its own log.
    RemovedLeaderCounts,
    /// NuRaft#36: a change of members does not wait for the one before it.
    ChangesDuringChange,
    /// M8: a restart takes the members of its snapshot, not those of its log.
    RestartsWithOldMembers,
    /// P8a: a lease is as long as the shortest election timeout, although clocks drift.
    LeaseIgnoresDrift,
    /// P8b: a server votes right after a restart, although a lease may rely on it.
    VotesAfterRestart,
    /// P8d: a lease counts from the arrival of an answer, not from the question.
    LeaseFromAnswer,
}

impl Bug {
    /// The bug with this name. `none` is the correct Raft.
    ///
    /// # Errors
    /// If there is no such bug.
    pub fn named(name: &str) -> Result<Option<Self>, String> {
        let found = Self::ALL.iter().copied().find(|bug| format!("{bug:?}") == name);
        if found.is_some() || name == "none" { Ok(found) } else { Err(format!("{name} is none of {:?}", Self::ALL)) }
    }
}
