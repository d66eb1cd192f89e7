//! What a test opts out of, by name: checkers, fault classes, stages of the recovery, and a few parts of plans.

use super::FaultClass;
use crate::base::About;

/// The opt-out name for clusters of one or two servers.
pub const SMALL_CLUSTERS: &str = "small_clusters";
/// The opt-out name for the SIGTERMs that services get.
pub const SHUTDOWNS: &str = "shutdowns";
/// The opt-out name for servers that send but do not receive in the recovery phase.
pub(crate) const DEAF_SERVERS: &str = "deaf_servers";
/// The opt-out name for servers without a vote that keep running in the recovery phase.
pub(crate) const CONNECTED_SERVERS: &str = "connected_servers";

/// The parts of plans that are no fault class.
pub const PARTS_OF_PLANS: &[About] = &[
    About { name: SMALL_CLUSTERS, property: "clusters of one or two servers" },
    About { name: SHUTDOWNS, property: "a service on tokio gets SIGTERM, and must exit" },
    About { name: DEAF_SERVERS, property: "after the faults, a server of a Raft sends messages but receives none" },
    About { name: CONNECTED_SERVERS, property: "after the faults, a removed server of a Raft keeps running" },
];

/// The names that a subject opts out of. It has room for eight lists, so that a `const fn` can add one without
/// allocating.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Without([&'static [&'static str]; 8]);

impl Without {
    pub(crate) const NOTHING: Self = Self([&[]; 8]);

    /// Adds a list of names.
    ///
    /// # Panics
    /// If eight lists have been added already.
    pub(crate) const fn and(mut self, names: &'static [&'static str]) -> Self {
        let mut index = 0;
        while !self.0[index].is_empty() {
            index += 1;
            assert!(index < self.0.len(), "`without` is called more than 8 times: give one call several names");
        }
        self.0[index] = names;
        self
    }

    pub fn names(&self) -> impl Iterator<Item = &'static str> {
        self.0.iter().copied().flatten().copied()
    }
}

impl FaultClass {
    /// True if opting out of `names` removes this class. Opting out of `crash` also removes the classes that are
    /// special cases of a crash.
    #[doc(hidden)]
    pub fn is_removed_by(self, names: &[&str]) -> bool {
        let is_crash = matches!(self, Self::CrashInWrite | Self::ShuffledRestart | Self::RollingUpgrade);
        names.contains(&self.name()) || is_crash && names.contains(&Self::Crash.name())
    }
}

/// True if opting out of `name` changes the plans that seeds draw. Other names change only what a run must do.
pub fn changes_plans(name: &str) -> bool {
    FaultClass::ALL.iter().any(|class| class.name() == name) || PARTS_OF_PLANS.iter().any(|part| part.name == name)
}
