//! What the debugging tools ask of a machine.

use super::{Id, Kernel, Limit, Moved, Notice};
use crate::host::Tracee;

/// A runtime has this much virtual time to print its threads.
const DUMP_NS: u64 = 1_000_000_000;

/// One program in one process of a server. It is the same in each replay.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct ServerProcess {
    pub(crate) host: String,
    /// Tells the boots of a host apart.
    pub(crate) boot: u32,
    pub(crate) role: String,
    pub(crate) id: Id,
    /// Its real path.
    pub(crate) program: String,
    pub(crate) moved: Moved,
}

impl Kernel {
    pub(crate) fn host_name(&self) -> &str {
        &self.hardware.name
    }

    pub(crate) fn tracee_of(&self, thread: Id) -> Tracee {
        self.threads[&thread].tracee
    }

    /// The process of a thread. `None` if it belongs to a client or a command.
    pub(crate) fn server_of(&self, thread: Id) -> Option<ServerProcess> {
        let id = self.threads.get(&thread)?.process;
        let process = self.processes.get(&id)?;
        let role = self.jobs.get(&process.job)?.role.clone()?;
        let program = self.hardware.moved.real(&process.program);
        Some(ServerProcess {
            host: self.hardware.name.clone(),
            boot: self.hardware.boots,
            role,
            id,
            program,
            moved: self.hardware.moved.clone(),
        })
    }

    pub(crate) fn servers(&self) -> impl Iterator<Item = ServerProcess> {
        self.processes.keys().filter_map(|id| self.server_of(*id))
    }

    /// The path or the kind of the file that a thread has open as `number`.
    pub(crate) fn file_name_of(&self, thread: Id, number: i32) -> Option<String> {
        let descriptor = self.processes.get(&self.threads[&thread].process)?.descriptors.get(&number)?;
        Some(self.describe_file(descriptor.file))
    }

    /// The time that calls have taken since the current event began.
    pub(crate) fn since_event_ns(&self) -> u64 {
        self.now_ns - self.event_ns
    }

    /// Sends each server a signal, and lets the machine run alone for a while. Returns each role with the lines that it
    /// has printed. The run must not go on afterwards.
    pub(crate) fn dump_threads(&mut self, signal: i32) -> Result<Vec<(String, String)>, Limit> {
        let servers: Vec<_> = self.jobs.iter().filter_map(|(id, job)| Some((*id, job.role.clone()?))).collect();
        (self.sites.awaited, self.sites.made) = (None, None);
        self.release_threads();
        for (job, _) in &servers {
            self.set_paused(*job, false);
            self.signal_job(*job, signal)?;
        }
        let until_ns = self.now_ns + DUMP_NS;
        while !servers.is_empty() && self.now_ns < until_ns {
            self.run(self.now_ns)?;
            self.take_packets();
            while !self.syncs.is_empty() {
                self.end_sync(0, false);
            }
            self.advance_to(self.deadline_ns().unwrap_or(until_ns).max(self.now_ns + 1_000));
        }
        let printed_by = |wanted: Id| {
            let lines = self.notices.iter().filter_map(|notice| match notice {
                Notice::Line { job, text, .. } if *job == wanted => Some([text.as_str(), "\n"]),
                _ => None,
            });
            lines.flatten().collect()
        };
        Ok(servers.into_iter().map(|(job, role)| (role, printed_by(job))).collect())
    }
}
