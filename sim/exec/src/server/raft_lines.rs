//! Passes the lines of servers on to the simulator, which reads the facts of a Raft from them.

use sim::__private::Heard;
use sim::subject::sometimes_named;

use super::service::Service;
use crate::cluster::Machine;
use crate::kernel::Id;

/// A campaign must have one. Otherwise the path is probably wrong.
pub(super) const LOGGED: &str = "a line in raft.log_file";

/// Called when `machine` boots. A relative path begins at its folder for data.
pub(super) fn log_file_of(machine: Machine<'_>) -> Option<String> {
    let path = machine.fill(machine.cluster.raft.as_ref()?.log_file.as_ref()?);
    sometimes_named(false, LOGGED);
    Some(if path.starts_with('/') { path } else { machine.fill("{data}/") + &path })
}

/// The jobs that have printed a line, and were running after the last step.
#[derive(Default)]
pub(super) struct RaftLines(Vec<Id>);

fn is_server(job: Id, services: &[Service]) -> bool {
    services.iter().any(|service| service.job == Some(job))
}

impl RaftLines {
    /// Clients and commands may print what a server has said, so their lines do not count.
    pub(super) fn take(&mut self, job: Id, text: String, is_cut: bool, services: &[Service]) {
        if is_server(job, services) {
            self.note_ends(services);
            self.0.extend(Some(job).filter(|job| !self.0.contains(job)));
            Heard::Line { process: job as u64, text, is_cut }.tell();
        }
    }

    /// Called at the end of each step.
    pub(super) fn note_ends(&mut self, services: &[Service]) {
        self.0.extract_if(.., |job| !is_server(*job, services)).for_each(|job| Heard::End(job as u64).tell());
    }
}
