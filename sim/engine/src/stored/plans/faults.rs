//! The entries of the list `faults` in the plans of formats 1 to 4.

use serde::Deserialize;

use crate::base::{HostSet, MAX_NODES, NodeId, NodeSet};
use crate::model::plan::{Aim, Calls, Effect, Fault, Moment, Shape, StartOrder, WriteError};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct TimedFault {
    pub(super) at_ns: u64,
    pub(super) trigger: Option<OldTrigger>,
    pub(super) fault: OldFault,
}

#[derive(Clone, Copy, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct OldTrigger {
    pub(super) moment: Moment,
    pub(super) nth: u32,
    pub(super) after_ns: u64,
    pub(super) aim: Aim,
}

/// A fault on up to seven nodes, or something else that was in the list.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub(super) enum OldFault {
    Partition { side: NodeSet, for_ns: u64 },
    OneWayPartition { from: NodeSet, to: NodeSet, for_ns: u64 },
    Cut { shape: Shape, deaf: [NodeSet; MAX_NODES], for_ns: u64 },
    ClientPartition { nodes: NodeSet, for_ns: u64 },
    Clog { from: NodeSet, to: NodeSet, room: u16, is_swizzled: bool, for_ns: u64 },
    Crash { nodes: NodeSet, down_ns: u64 },
    CrashTogether { nodes: NodeSet, down_ns: u64, apart_ns: u64, order: [u8; MAX_NODES] },
    Upgrade { nodes: NodeSet, down_ns: u64 },
    Wipe { node: NodeId, ask_every_ns: u64 },
    StepClock { nodes: NodeSet, by_ns: i64 },
    FreezeClock { nodes: NodeSet, for_ns: u64 },
    StallDisk { nodes: NodeSet, for_ns: u64 },
    FailWrites { nodes: NodeSet, error: WriteError, for_ns: u64, down_ns: u64 },
    LyingSync { node: NodeId, for_ns: u64 },
    BitRot { node: NodeId, down_ns: u64 },
    Pause { nodes: NodeSet, for_ns: u64 },
    LoseLog { node: NodeId, down_ns: u64 },
    SlowDisk { nodes: NodeSet, extra_ns: u64, for_ns: u64 },
    ProcessCrash { nodes: NodeSet, down_ns: u64 },
    Redraw { salt: u32 },
    Hold { kind: u8, room: u16, until: Moment, after_ns: u64, for_ns: u64 },
    Buggify { groups: u64, calls: u64 },
    MeasureGrowth {},
    CrashInCompoundWrite { nodes: NodeSet, down_ns: u64 },
    HoldTasks { nodes: NodeSet, polls: u64, after: u8, each_ns: u64, times: u32 },
    DelayFiles { nodes: NodeSet, operations: u64, each_ns: u64 },
    FillDisk { nodes: NodeSet, room_bytes: u32, for_ns: u64 },
    Terminate { nodes: NodeSet, down_ns: u64 },
    OnGroups(Box<GroupFault>),
    Burst { think_ns: u64, for_ns: u64 },
    AtCall { calls: Calls, nth: u32, for_ns: u64 },
    HoldThreads { nodes: NodeSet, one_in: u32, longest_ns: u64, for_ns: u64 },
    ReorderingPause { nodes: NodeSet, for_ns: u64, apart_ns: u64 },
    Step(StepFault),
    SmallKnobs { groups: u64 },
    HoldCaller { nodes: NodeSet, for_ns: u64 },
    Lull { for_ns: u64 },
}

/// A fault whose nodes stand for groups of hosts.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct GroupFault {
    pub(super) fault: OldFault,
    /// For each node that the fault can name, the hosts that it stands for.
    pub(super) groups: [HostSet; MAX_NODES],
    /// The hosts that it never strikes, even if a trigger aims at them.
    #[serde(default)]
    pub(super) spared: HostSet,
}

/// A fault with the fields of today's `Fault`, and with those that [`OldTrigger`] lacks.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct StepFault {
    pub(super) hosts: Option<HostSet>,
    role: Option<u8>,
    pub(super) effect: Effect,
    #[serde(default)]
    for_ns: u64,
    #[serde(default)]
    pub(super) spared: HostSet,
    #[serde(default)]
    pub(super) needs_compound_write: bool,
    #[serde(default)]
    pub(super) aims_at_receivers: bool,
    pub(super) longest_wait_ns: Option<u64>,
    /// True if it does not wait for the call of an `AtCall` before it, although it has the same time.
    #[serde(default)]
    pub(super) at_once: bool,
}

impl GroupFault {
    /// The hosts in the groups of these `nodes`.
    pub(super) fn hosts_of(&self, nodes: HostSet) -> HostSet {
        let groups = nodes.iter().filter_map(|node| self.groups.get(node.index()));
        groups.fold(HostSet::NONE, |all, group| all.union(*group))
    }
}

impl OldFault {
    /// The first node that it names, and that a cluster of `nodes` lacks.
    pub(super) fn absent_node(&self, nodes: u8) -> Option<NodeId> {
        self.fault()?.named().difference(HostSet::all(nodes)).first()
    }

    /// Its hosts, effect and length. `None` for a burst, a wait for a call, and small knobs.
    pub(super) fn fault(&self) -> Option<Fault> {
        let on = |nodes: NodeSet, effect, for_ns| Fault::new(nodes, effect, for_ns);
        let on_node = |node: NodeId, effect, for_ns| Fault::new(node, effect, for_ns);
        let anywhere = |effect, for_ns| Fault::new(HostSet::NONE, effect, for_ns);
        Some(match *self {
            Self::Partition { side, for_ns } => on(side, Effect::Partition { peers: None }, for_ns),
            Self::OneWayPartition { from, to, for_ns } => on(from, Effect::OneWayPartition { to: to.into() }, for_ns),
            Self::Cut { shape, ref deaf, for_ns } => Fault::cut(shape, deaf, for_ns),
            Self::ClientPartition { nodes, for_ns } => on(nodes, Effect::ClientPartition, for_ns),
            Self::Clog { from, to, room, is_swizzled, for_ns } => {
                on(from, Effect::Clog { to: to.into(), room, is_swizzled }, for_ns)
            }
            Self::Hold { kind, room, until, after_ns, for_ns } => {
                anywhere(Effect::Hold { kind, room, until, after_ns }, for_ns)
            }
            Self::Crash { nodes, down_ns } | Self::CrashInCompoundWrite { nodes, down_ns } => {
                on(nodes, Effect::Crash, down_ns)
            }
            Self::CrashTogether { nodes, down_ns, apart_ns, ref order } => {
                on(nodes, Effect::CrashTogether { apart_ns, order: StartOrder::new(order) }, down_ns)
            }
            Self::ProcessCrash { nodes, down_ns } => on(nodes, Effect::Kill, down_ns),
            Self::Terminate { nodes, down_ns } => on(nodes, Effect::Terminate, down_ns),
            Self::Upgrade { nodes, down_ns } => on(nodes, Effect::Upgrade, down_ns),
            Self::Pause { nodes, for_ns } => on(nodes, Effect::Pause, for_ns),
            Self::ReorderingPause { nodes, for_ns, apart_ns } => {
                on(nodes, Effect::ReorderingPause { apart_ns }, for_ns)
            }
            Self::HoldThreads { nodes, one_in, longest_ns, for_ns } => {
                on(nodes, Effect::HoldThreads { one_in, longest_ns }, for_ns)
            }
            Self::HoldCaller { nodes, for_ns } => on(nodes, Effect::HoldCaller, for_ns),
            Self::Lull { for_ns } => anywhere(Effect::Lull, for_ns),
            Self::HoldTasks { nodes, polls, after, each_ns, times } => {
                on(nodes, Effect::HoldTasks { polls, after, each_ns, times, at: None }, 0)
            }
            Self::Buggify { groups, calls } => anywhere(Effect::FaultPoints { groups, calls }, 0),
            Self::StallDisk { nodes, for_ns } => on(nodes, Effect::StallDisk, for_ns),
            Self::SlowDisk { nodes, extra_ns, for_ns } => on(nodes, Effect::SlowDisk { extra_ns }, for_ns),
            Self::FailWrites { nodes, error, for_ns, down_ns } => {
                on(nodes, Effect::FailWrites { error, down_ns }, for_ns)
            }
            Self::FillDisk { nodes, room_bytes, for_ns } => on(nodes, Effect::FillDisk { room_bytes }, for_ns),
            Self::DelayFiles { nodes, operations, each_ns } => on(nodes, Effect::DelayFiles { operations, each_ns }, 0),
            Self::Wipe { node, ask_every_ns } => on_node(node, Effect::Wipe { ask_every_ns }, 0),
            Self::LyingSync { node, for_ns } => on_node(node, Effect::LyingSync, for_ns),
            Self::BitRot { node, down_ns } => on_node(node, Effect::BitRot, down_ns),
            Self::LoseLog { node, down_ns } => on_node(node, Effect::LoseLog, down_ns),
            Self::StepClock { nodes, by_ns } => on(nodes, Effect::StepClock { by_ns }, 0),
            Self::FreezeClock { nodes, for_ns } => on(nodes, Effect::FreezeClock, for_ns),
            Self::Redraw { salt } => anywhere(Effect::Reseed { salt }, 0),
            Self::MeasureGrowth {} => anywhere(Effect::MeasureGrowth, 0),
            Self::OnGroups(ref outer) => {
                let mut fault = outer.fault.fault()?;
                fault.map_hosts(&|nodes| outer.hosts_of(nodes).difference(outer.spared));
                fault
            }
            Self::Step(StepFault { hosts, role, effect, for_ns, .. }) => {
                Fault { hosts: hosts.unwrap_or_default(), role, effect, for_ns }
            }
            Self::Burst { .. } | Self::AtCall { .. } | Self::SmallKnobs { .. } => return None,
        })
    }
}
