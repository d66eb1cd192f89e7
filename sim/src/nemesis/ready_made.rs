//! Ready-made nemeses. The scenarios of `raft-sim` draw their plans with the same weights.

use super::Nemesis;
use sim_engine::model::plan::{FaultClass, Outside};

/// What goes wrong with single messages.
const MESSAGES: [FaultClass; 5] = [
    FaultClass::Loss,
    FaultClass::Duplication,
    FaultClass::Reordering,
    FaultClass::StaleReplay,
    FaultClass::UnevenLatency,
];

/// Nodes that do not hear each other, or hear each other late.
const CUTS: [FaultClass; 11] = [
    FaultClass::Partition,
    FaultClass::OneWayPartition,
    FaultClass::Isolation,
    FaultClass::Bridge,
    FaultClass::Ring,
    FaultClass::LinkCut,
    FaultClass::ScatteredCuts,
    FaultClass::Clog,
    FaultClass::SwizzleClog,
    FaultClass::ClientPartition,
    FaultClass::ConnectionReset,
];

/// Nodes that stop, and disks that are slow, full or lose what is not durable.
const NODES: [FaultClass; 10] = [
    FaultClass::Crash,
    FaultClass::CrashInWrite,
    FaultClass::ShuffledRestart,
    FaultClass::LostWrite,
    FaultClass::Pause,
    FaultClass::SlowDisk,
    FaultClass::DiskStall,
    FaultClass::IoError,
    FaultClass::DiskFull,
    FaultClass::Ambush,
];

const CLOCKS: [FaultClass; 4] =
    [FaultClass::ClockDrift, FaultClass::ClockForward, FaultClass::ClockBackward, FaultClass::ClockFreeze];

impl Nemesis {
    /// Everything that a Raft must survive: the faults of [`crashes`](Self::crashes), and clocks that are wrong. In
    /// most runs the faults end at some point, and a quorum must then [recover](crate::plan::RecoveryPhase).
    ///
    /// One run in six has a cluster of one or two servers. It has no operations of operators: add to `operations` what
    /// your protocol supports.
    ///
    /// ```
    /// use sim::{Nemesis, OperationClass};
    ///
    /// let nemesis = Nemesis { operations: vec![OperationClass::TransferLeadership], ..Nemesis::raft() };
    /// ```
    #[must_use]
    pub fn raft() -> Self {
        let nodes = [Self::network().nodes, vec![(1, 1), (2, 1)]].concat();
        Self { nodes, faults: [&MESSAGES[..], &CUTS, &NODES, &CLOCKS].concat(), ..Self::network() }
    }

    /// What every protocol with a disk must survive: the faults of [`network`](Self::network), crashes at any moment,
    /// and disks that are slow or full or lose what is not durable.
    #[must_use]
    pub fn crashes() -> Self {
        Self { faults: [&MESSAGES[..], &CUTS, &NODES].concat(), ..Self::network() }
    }

    /// A bad network: messages are lost, duplicated or delayed, and partitions separate nodes. For protocols that need
    /// not survive crashes.
    #[must_use]
    pub fn network() -> Self {
        Self {
            nodes: vec![(3, 4), (4, 1), (5, 4), (7, 1)],
            faults: [&MESSAGES[..], &CUTS].concat(),
            about: Vec::new(),
            message_kinds: 1,
            operations: Vec::new(),
            operations_ppm: 850_000,
            heal_ppm: 700_000,
            outside: vec![Outside::Down, Outside::Paused, Outside::CutOff, Outside::Mute],
            duration: (20, 40),
            clients: (2, 11),
            quiet_ppm: 200_000,
            open_ppm: 100_000,
            keeps_order: false,
        }
    }
}
