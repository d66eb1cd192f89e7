//! What a subject needs whose node is a whole machine with real processes, as that of `sim-exec` is.

use std::io;
use std::path::Path;

use super::Subject;
use crate::plan::Fault;

/// The value of [`Subject::MACHINE`].
///
/// Such a node stays up when a fault kills, pauses or upgrades its processes, sets its clock or fails its writes: it is told, and
/// carries the fault out itself. Its runs are slow, so only their plans are shrunk.
#[derive(Debug)]
#[non_exhaustive]
pub struct Machine<S: Subject> {
    pub(super) notify: fn(&mut S, MachineEvent),
    pub(super) report: fn(&mut S) -> (u64, Option<String>),
    pub(super) export: fn(&S::Disk, &Path) -> io::Result<()>,
}

impl<S: Subject> Machine<S> {
    /// - `notify` tells a node of an event. A step with [`Input::DeadlineReached`](super::Input::DeadlineReached) follows.
    /// - `report` is called after each step. It returns a digest of what the processes have done, for the trace hash, and
    ///   the limit of the simulator that they have met, if any. That ends the run.
    /// - `export` writes the files of a disk into a new folder.
    #[must_use]
    pub const fn new(
        notify: fn(&mut S, MachineEvent),
        report: fn(&mut S) -> (u64, Option<String>),
        export: fn(&S::Disk, &Path) -> io::Result<()>,
    ) -> Self {
        Self { notify, report, export }
    }
}

/// What a [`Machine`] is told.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum MachineEvent {
    /// A fault strikes the machine.
    Begins(Fault),
    /// A fault is over. The machine may have started after it began.
    Ends(Fault),
    /// All faults are over.
    Healed,
}
