//! Paths and names that programs may use, and that the documentation does not show. Each module here is re-exported as
//! a whole by the module that it is named after.

#![allow(deprecated)]

/// Short paths of items that are documented in their modules.
pub(crate) mod in_root {
    #[doc(hidden)]
    pub use crate::{
        base::text_file,
        campaign::{FeatureCounts, Mark, MarkCounts, RUNS_THAT_MEET_ALL, RUNS_THAT_REACH_ALL, Totals, never_met},
        engine::{Engine, Explorable, Pct, explore},
        faults::{Aim, Fault, FaultCounts, Moment, Shape, TimedFault, Trigger, WriteError},
        history::{ClientOp, History, Stamp},
        plan::{
            Clients, DiskPlan, Heal, LatencyShape, LinkLatency, Network, Operation, OperationClass, Outside, Plan,
            PlanError, TimedOperation,
        },
        run::{
            Failure, FailureKind, RunReport, Violation, World, finish, record_seed, record_tape, run_plan, run_seed,
            run_tape,
        },
        shrink::{
            FILES, Shrinking, Shrunk, USUAL_EVENTS, how_far, shrink_seed, shrink_summary, shrink_tape, spell_out,
            write_folder,
        },
        subject::{
            AppliedDigest, Blocks, Candidacy, Claim, LeadershipMessage, LogEntry, MAX_NODES, Membership, NodeSet,
            Observation, OfLeader, PassedOn, Promise, Replayed, RequestId, Role, Silence, Synchronous, TermAndVote,
        },
        tape::{Tape, TapeError},
    };
}

pub(crate) mod in_subject {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `LeadershipMessage`")]
    pub type OfLeader = crate::subject::LeadershipMessage;
}

pub(crate) mod in_tape {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `Decision`")]
    pub type Key = crate::tape::Decision;
}

pub(crate) mod in_shrink {
    use crate::shrink::{Shrunk, shrink_summary};

    #[doc(hidden)]
    #[deprecated(note = "renamed to `shrink_summary`")]
    #[must_use]
    pub fn how_far<Settings>(shrunk: &Shrunk<Settings>) -> String {
        shrink_summary(shrunk)
    }
}
