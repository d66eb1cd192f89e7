//! The faults inside the process of a program. The simulator sets them, and `program/` carries them out.

use std::mem::take;

use super::RunContext;
use crate::base::{HostSet, NodeId};
use crate::model::plan::{HoldPoint, WriteError};

/// What the faults ask of one node.
#[derive(Clone, Copy, Debug, Default)]
pub struct ProcessFaults {
    /// `None` if no further task is to be held.
    pub hold: Option<TaskHold>,
    /// The `operations` and `each_ns` of [`Effect::DelayFiles`](crate::faults::Effect::DelayFiles).
    pub file_delay: Option<(u64, u64)>,
    /// The bytes by which files can still grow. `None` unless the disk is full.
    pub room_bytes: Option<u64>,
    /// The error with which syncs fail now. A blocking sync cannot wait for the simulator, and looks here.
    pub sync_error: Option<WriteError>,
    /// The error for the next blocking sync. A fault has begun during an earlier one, which had returned already.
    pub owed_sync_error: Option<WriteError>,
    /// The number of blocking syncs that have returned, and are not durable yet.
    pub blocking_syncs: u32,
    /// One bit for each of the next appends to files, the lowest first: 1 if it fails.
    pub failing_appends: u64,
    /// A mask like `failing_appends`: 1 if that append writes half of its bytes before it fails.
    pub partial_appends: u64,
    /// The number of faults in force that make `accept` fail.
    pub accept_faults: u32,
    /// The signal that was sent to the process, until `take_signal` removes it.
    pub signal: Option<Signal>,
    /// True if a script has ended the process. The node then starts without its program.
    pub is_stopped: bool,
    /// True if a fault has let the process exit. Its call of `Outputs::stop` then restarts the node, and is no failure.
    pub has_exited: bool,
    /// True while a script waits for the node to start. No task is held then, and no operation on a file is delayed.
    pub(crate) is_hurried: bool,
    /// How far scripts have set `SystemTime` back.
    pub wall_lag_ns: u64,
}

/// A notification for a process. The process gets it in a step for `Input::DeadlineReached`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Signal {
    /// See [`Effect::Terminate`](crate::faults::Effect::Terminate).
    Terminate,
    Kill,
    /// What a script or a condition waits for has happened.
    GoOn,
    /// The process's connections with these hosts are reset.
    Reset(HostSet),
}

/// What [`Effect::HoldTasks`](crate::faults::Effect::HoldTasks) asks of one node.
#[derive(Clone, Copy, Debug)]
pub struct TaskHold {
    pub polls: u64,
    pub after: u8,
    pub at: HoldPoint,
    pub each_ns: u64,
    /// The number of holds that are still to come.
    pub times: u32,
}

impl ProcessFaults {
    /// Clears the faults that the seed has drawn. Keeps what scripts have done to the process and its clock, an exit
    /// that is not handled yet, and the syncs under way.
    pub(super) fn end(&mut self) {
        let Self { is_stopped, has_exited, wall_lag_ns, blocking_syncs, .. } = *self;
        *self = Self { is_stopped, has_exited, wall_lag_ns, blocking_syncs, ..Self::default() };
    }
}

impl RunContext {
    /// The faults inside the process of `node`.
    #[inline]
    pub fn process(node: NodeId) -> ProcessFaults {
        let faults = Self::with(|context| context.processes.get(node.index()).copied().unwrap_or_default());
        if faults.is_hurried { ProcessFaults { hold: None, file_delay: None, ..faults } } else { faults }
    }

    /// Calls `change` with the faults inside the process of `node`.
    pub fn change_process(node: NodeId, change: impl FnOnce(&mut ProcessFaults)) {
        Self::with(|Self { processes, .. }| {
            processes.resize(processes.len().max(node.index() + 1), ProcessFaults::default());
            change(&mut processes[node.index()]);
        });
    }

    /// Returns true once after the process of `node` has exited.
    pub fn take_exit(node: NodeId) -> bool {
        Self::with(|context| context.processes.get_mut(node.index()).is_some_and(|it| take(&mut it.has_exited)))
    }

    /// Returns the signal that `node` was sent, once.
    pub fn take_signal(node: NodeId) -> Option<Signal> {
        Self::with(|context| context.processes.get_mut(node.index())?.signal.take())
    }
}
