//! The phase after the faults, in which the cluster must recover.

use super::{DiskPlan, Network, OperationClass};

/// The public `Heal` explains the phase and most of these fields.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct RecoveryPhase {
    pub(crate) election_timeout_ns: (u64, u64),
    pub(crate) catch_up_ns: u64,
    /// For a Raft: the states that are drawn for the nodes outside the healthy quorum.
    pub(crate) outside: Vec<OutsideState>,
    pub(crate) then: Option<OperationClass>,
    /// True if a protocol that is no Raft has the phase too. All of its nodes then recover.
    pub(crate) is_for_any_protocol: bool,
    pub(crate) asks_for: AskedStages,
}

/// The stages that a run has only if its plan asks for them. So tapes from before them give the same run.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct AskedStages {
    pub(crate) following: bool,
    pub(crate) stable_leader: bool,
    pub(crate) failover: bool,
}

/// The state of a node outside the healthy quorum. The public `Outside` explains each.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum OutsideState {
    Down,
    Paused,
    CutOff,
    Mute,
    Deaf,
    Connected,
    HungDisk,
}

impl OutsideState {
    /// True if no other node hears a node in this state.
    pub(crate) fn is_outage(self) -> bool {
        matches!(self, Self::Down | Self::Paused | Self::CutOff | Self::Mute)
    }
}

impl RecoveryPhase {
    /// False if the phase was only added for protocols of any kind, and a Raft cannot keep a leader with its timeouts
    /// on this `network` and `disk`.
    pub(crate) fn suits_raft(&self, network: &Network, disk: &DiskPlan) -> bool {
        !(self.is_for_any_protocol && self.outside.is_empty()) || is_timely(network, disk, self.election_timeout_ns)
    }
}

/// Checks the timing requirement of Raft (§5.6). A vote request and its answer may take at most as long as the
/// difference between the longest and the shortest election timeout. A message may take at most half the shortest
/// timeout. Plans for a scenario's own timeouts nearly always pass; with an operator's timeouts they may not.
pub(crate) fn is_timely(network: &Network, disk: &DiskPlan, election_timeout_ns: (u64, u64)) -> bool {
    let (shortest_ns, longest_ns) = election_timeout_ns;
    let vote_ns = network.latency_ns.1 + disk.write_ns.1;
    2 * vote_ns <= longest_ns - shortest_ns && 2 * network.latency_ns.1 <= shortest_ns
}
