//! What the kernel notes for the summary of a campaign: changes of data files, and who uses the processor.

use std::cell::Cell;
use std::time::Duration;

use nix::time::ClockId;
use sim::os::FileKind;
use sim::subject::servers::{OTHER_PROGRAMS, spend};

use super::calls::Call;
use super::{DATA, Id, Kernel, Notice};

thread_local! {
    /// When the last turn of a thread has ended, or the step of its machine has begun.
    static LAST_READ: Cell<Duration> = const { Cell::new(Duration::ZERO) };
}

/// Reads the real time, which must never reach a run.
///
/// The tracer and its tracees take turns on one core, so this stands for their CPU time. The coarse clock needs neither
/// a system call nor `rdtsc`, which traps here. It advances every few milliseconds, and so samples as a profiler does.
pub(crate) fn read_stopwatch() -> Duration {
    let now = ClockId::CLOCK_MONOTONIC_COARSE.now().map_or(Duration::ZERO, Duration::from);
    LAST_READ.set(now);
    now
}

impl Kernel {
    /// Called after each turn of a thread.
    pub(super) fn account_turn(&self, thread: Id) {
        let (before, now) = (LAST_READ.get(), read_stopwatch());
        if now > before && self.server_job(self.threads[&thread].process).is_none() {
            spend(OTHER_PROGRAMS, now - before);
        }
    }

    /// The job of `process`, if that is a server.
    fn server_job(&self, process: Id) -> Option<Id> {
        let job = self.processes.get(&process)?.job;
        self.jobs.get(&job)?.role.as_ref().map(|_| job)
    }

    /// The system calls so far of the running jobs that are `wanted`.
    pub(crate) fn calls_of(&self, wanted: &dyn Fn(Id) -> bool) -> u64 {
        self.jobs.iter().filter(|(id, _)| wanted(**id)).map(|(_, job)| job.calls).sum()
    }

    /// True if `path` is the only name of a regular file that is not empty.
    pub(super) fn holds_data(&self, path: &str) -> bool {
        let file = self.disk.find(path, false).map(|inode| self.disk.metadata(inode));
        file.is_ok_and(|file| file.kind == FileKind::File && file.length > 0 && file.links == 1)
    }

    /// Called when `call` has made, replaced or removed the name `path`. `held_data` is what
    /// [`holds_data`](Self::holds_data) said before.
    pub(super) fn note_name(&mut self, call: &Call, path: &str, held_data: bool) {
        let relative = path.strip_prefix(DATA).and_then(|rest| rest.strip_prefix('/'));
        if let Some((job, relative)) = self.server_job(call.process).zip(relative) {
            let made = self.disk.find(path, false).is_ok().then(|| relative.trim_end_matches('/').to_owned());
            self.notices.push(Notice::DataName { job, made, held_data });
        }
    }
}
