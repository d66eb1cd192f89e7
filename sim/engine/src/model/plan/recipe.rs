//! The ways to draw the faults of a run. `analysis/run/recipes.rs` in `sim` has the table that chooses among them.

use serde::{Deserialize, Serialize};

/// A way to draw the faults of a run. Each seed gets one of those that suit its subject.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Recipe {
    /// Independent faults, of a random subset of the classes.
    Swarm,
    /// A steady load for a long time, in which memory and disks must level off.
    Long,
    /// Leaders are deposed in quick succession.
    ShortPlans,
    /// An operator asks for a membership change or a leadership transfer every few round trips. Many bugs need two
    /// features at once, such as a membership change during a snapshot transfer.
    ///
    /// These runs have fewer faults, so that they mostly have a leader. Each knob is small in three of four such runs,
    /// and calls of `buggify` return true as the operator's requests begin. Only tests with `sim::raft` have
    /// these runs, and property tests do not.
    BusyOperator,
    /// The operator of a `Test` meets few faults, so that its membership changes get through. Some faults wait for the
    /// fact `members`. They crash or isolate the server that has stated it, or stall the disks of the followers.
    ChangingMembers,
    /// A follower misses thousands of entries.
    LongAbsence,
    /// One host loses its power again and again, while its peers keep their connections.
    VanishingPeer,
    /// A short run in which one task after another is held up.
    Race,
    /// A short run in which many clients call at the same instant.
    Burst,
    /// Servers return with an empty disk, or with an earlier copy of it.
    ///
    /// No protocol survives an old copy that never meets a server with newer data. So these runs have only the
    /// following faults:
    ///
    /// - With `old_disk`, a minority is cut off, and misses writes. The disk of another server is copied at a restart.
    ///   That server works for six timeouts, and then restarts on the copy. For six more timeouts, it reaches only the
    ///   servers that have its lost writes. After that, it reaches only the minority.
    /// - With `empty_disk`, one server restarts with an empty disk. In a third of the runs, its peers are cut off as
    ///   above. In another third, it reaches only the minority from the start, so it must not vote. In the others,
    ///   nobody is cut off.
    /// - With `empty_majority`, a minority is cut off, and all other servers restart with empty disks. They must not
    ///   found a second cluster. The run has no recovery phase.
    ///
    /// As in production, a server can learn of its loss only from its peers. That is why a rolled-back server first
    /// reaches only the peers that have its lost writes, and these often repair it. To test a rollback without such
    /// peers, write a story or a script.
    ///
    /// If the Raft exposes its state, the checkers that rely on its promises, such as `durability`, excuse the loss.
    LostDisk,
    /// Real servers get many requests, and few faults that aim at their system calls.
    Dense,
}

impl Recipe {
    /// The name in summaries.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Swarm => "swarm",
            Self::Long => "long",
            Self::ShortPlans => "short plans",
            Self::BusyOperator => "busy operator",
            Self::ChangingMembers => "changing members",
            Self::LongAbsence => "long absence",
            Self::VanishingPeer => "vanishing peer",
            Self::Race => "race",
            Self::Burst => "burst",
            Self::LostDisk => "lost disk",
            Self::Dense => "dense",
        }
    }
}
