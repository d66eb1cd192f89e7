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
    /// An operator asks for something every few round trips.
    BusyOperator,
    /// A follower misses thousands of entries.
    LongAbsence,
    /// One host loses its power again and again, while its peers keep their connections.
    VanishingPeer,
    /// A short run in which one task after another is held up.
    Race,
    /// A short run in which many clients call at the same instant.
    Burst,
    /// Servers return with an empty disk, or with an earlier copy of it.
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
            Self::LongAbsence => "long absence",
            Self::VanishingPeer => "vanishing peer",
            Self::Race => "race",
            Self::Burst => "burst",
            Self::LostDisk => "lost disk",
            Self::Dense => "dense",
        }
    }
}
