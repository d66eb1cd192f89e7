//! The recovery phase: the part of a run after the faults, in which the cluster must recover.

use serde::{Deserialize, Serialize};

use super::Plan;
use crate::schedule::{AskedStages, FaultClass, LONGEST_NS, OperationClass, OutsideState, RecoveryPhase};

/// The phase after the faults. `docs/liveness.md` has all its stages, and this describes the first ones of a Raft that
/// exposes its state. Any other protocol has the phase only if `outside` contains [`Outside::Recovered`].
///
/// One quorum from which a leader can be elected, the healthy quorum, works normally from here on. All other nodes stay
/// broken. The healthy quorum must then make progress, or the run fails in the checker `liveness`.
///
/// The healthy quorum must recover within a bound: 20 longest election timeouts, plus the time that the plan's network
/// and disks need for messages and writes under way and for the entries that nodes of the healthy quorum lack. It has
/// recovered when one of its nodes leads, the others agree on the term, a write that was requested since then is
/// answered, and the whole healthy quorum has committed that write. Until the bound is over the healthy quorum may
/// change again, if it recovers again in time. At the end, nothing may have changed for ten longest election timeouts.
///
/// A livelock ends the bound early: no node has committed anything for 40 longest election timeouts, with more than 20
/// events in a millisecond, and at this rate the run would have more than 8,000,000 events. It could not be shrunk then.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Heal {
    /// The shortest and the longest election timeout that the operator has set, in nanoseconds. The phase is measured
    /// in the longest.
    pub election_timeout_ns: (u64, u64),
    /// Additional time in nanoseconds that the subject needs to send a node everything it lacks, where the operator's
    /// settings make that slow. For a protocol that is no Raft, this is the whole bound, and 0 stands for the default.
    pub catch_up_ns: u64,
    /// The states in which nodes outside the healthy quorum may be. One of them is drawn for each such node. Where the
    /// list is empty, every voter is in the healthy quorum, and all other nodes stay down.
    pub outside: Vec<Outside>,
    /// An operation, such as a transfer of leadership, that an operator asks for once the healthy quorum has settled.
    /// The healthy quorum must then settle again within the same bound, whether or not it carried the operation out.
    /// `None`: nothing is asked for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub then: Option<OperationClass>,
}

/// The state of a node outside the healthy quorum, until the run ends.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Outside {
    /// It is down.
    Down,
    /// Its process is paused.
    Paused,
    /// It runs, but no message passes between it and any other node.
    CutOff,
    /// It receives messages from all nodes, but no node receives its messages.
    Mute,
    /// It sends messages to all nodes, but receives none. Plain Raft does not survive that. Only for protocols in which
    /// a node that is not needed cannot depose a leader (PreVote and CheckQuorum, dissertation §9.6).
    Deaf,
    /// It runs normally, like the nodes of the healthy quorum. Only for nodes without a vote, such as removed servers,
    /// and for protocols that those cannot disturb (dissertation §4.2.3).
    Connected,
    /// It runs and is connected, but no write of its disk completes any more. If it leads, it may go on for a while, and
    /// must then make room for another leader. Only for protocols whose leaders notice such a disk.
    HungDisk,
    /// Not a state of single nodes. It asks for a recovery phase whatever the protocol is. Unless the protocol is a
    /// Raft, all nodes then recover: see [`Scenario::with_liveness`](crate::Scenario::with_liveness).
    Recovered,
    /// No state either. For a Raft with [facts](crate::Options::with_raft_facts): each server that states `applied`
    /// must follow the writes of the recovery.
    ///
    /// A scenario decides by itself which of its plans have this variant and the next two. They are for tapes, and for
    /// plans that you run yourself.
    Following,
    /// No state either. For a Raft with facts: a leader must last for ten timeouts. A healthy quorum always has this.
    StableLeader,
    /// No state either. At the end, the leader or another minority stops for good, and the others must serve a write.
    /// A healthy quorum has this if it can spare its leader.
    Failover,
}

/// Each state of a node, as a plan and as a schedule name it.
const STATES: [(Outside, OutsideState); 7] = [
    (Outside::Down, OutsideState::Down),
    (Outside::Paused, OutsideState::Paused),
    (Outside::CutOff, OutsideState::CutOff),
    (Outside::Mute, OutsideState::Mute),
    (Outside::Deaf, OutsideState::Deaf),
    (Outside::Connected, OutsideState::Connected),
    (Outside::HungDisk, OutsideState::HungDisk),
];

/// The variants that are no states, and ask for the phase or for one of its stages.
const REQUESTS: [Outside; 4] = [Outside::Recovered, Outside::Following, Outside::StableLeader, Outside::Failover];
/// For a Raft with facts, one seed in this many has a stable leader and a failover. They add about half to its events.
const FAILOVER_ONE_IN: u64 = 4;

impl Heal {
    pub(super) fn lower(self) -> RecoveryPhase {
        let Self { election_timeout_ns, catch_up_ns, outside, then } = self;
        let [is_for_any_protocol, following, stable_leader, failover] = REQUESTS.map(|it| outside.contains(&it));
        let asks_for = AskedStages { following, stable_leader, failover };
        let lowered = |state: &Outside| STATES.iter().find(|(old, _)| old == state).map(|(_, new)| *new);
        let outside = outside.iter().filter_map(lowered).collect();
        RecoveryPhase { election_timeout_ns, catch_up_ns, outside, then, is_for_any_protocol, asks_for }
    }

    pub(super) fn raise(phase: RecoveryPhase) -> Self {
        let RecoveryPhase { election_timeout_ns, catch_up_ns, outside, then, is_for_any_protocol, asks_for } = phase;
        let raised = |state: &OutsideState| STATES.iter().find(|(_, new)| new == state).map(|(old, _)| *old);
        let are_asked = [is_for_any_protocol, asks_for.following, asks_for.stable_leader, asks_for.failover];
        let requests =
            REQUESTS.into_iter().zip(are_asked).filter_map(|(request, is_asked)| is_asked.then_some(request));
        let outside = outside.iter().filter_map(raised).chain(requests);
        Self { election_timeout_ns, catch_up_ns, outside: outside.collect(), then }
    }
}

impl<Settings> Plan<Settings> {
    /// Gives the plan a recovery phase that applies to any protocol. `timeout_ns` are the protocol's timeouts, if they
    /// are known. `bound_ns` is `None` for the default.
    pub(crate) fn check_liveness(&mut self, timeout_ns: Option<(u64, u64)>, bound_ns: Option<u64>) {
        // The faults of a nemesis last for at least ten timeouts.
        let longest_ns = (self.duration_ns / 10).clamp(2, LONGEST_NS / 64);
        let election_timeout_ns = timeout_ns.map_or((longest_ns / 2, longest_ns), |(least, most)| (least.max(1), most));
        let heal =
            self.heal.get_or_insert(Heal { election_timeout_ns, catch_up_ns: 0, outside: Vec::new(), then: None });
        if !heal.outside.contains(&Outside::Recovered) {
            heal.outside.push(Outside::Recovered);
        }
        heal.catch_up_ns = bound_ns.unwrap_or(heal.catch_up_ns);
    }

    /// Undoes [`ask_for_stages`](Self::ask_for_stages).
    pub(crate) fn ask_for_no_stages(&mut self) {
        self.heal.iter_mut().for_each(|heal| heal.outside.retain(|it| !REQUESTS[1..].contains(it)));
    }

    /// Makes the recovery phase ask for the stages that suit its run. `turn` rises by one from seed to seed, so chance
    /// does not decide how many runs of a short test have them. `classes` are the fault classes of the scenario.
    /// If the subject `reads_facts`, only its run shows whether it is a Raft with facts, with state, or neither.
    pub(crate) fn ask_for_stages(&mut self, turn: u64, reads_facts: bool, classes: &[FaultClass]) {
        use FaultClass::{Crash, Isolation, Partition, Pause, ProcessCrash};
        let Some(heal) = &mut self.heal else { return };
        let is_drawn = reads_facts && turn.is_multiple_of(FAILOVER_ONE_IN);
        let may_stop = [Crash, ProcessCrash, Pause, Partition, Isolation].iter().any(|class| classes.contains(class));
        // With state, only the quorums that can spare their leader get a failover.
        let has_outage = STATES.iter().any(|(old, new)| new.is_outage() && heal.outside.contains(old));
        let are_asked = [reads_facts, is_drawn, is_drawn && may_stop || has_outage];
        heal.outside.extend(REQUESTS[1..].iter().zip(are_asked).filter(|(_, is_asked)| *is_asked).map(|(it, _)| *it));
    }
}
