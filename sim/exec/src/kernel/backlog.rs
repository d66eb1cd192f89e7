//! What reaches a server during a [pause that reorders](sim::faults::Effect::ReorderingPause).
//!
//! Only sockets that were empty when the pause began are hidden afterwards. So the server cannot tell this from a slow network.

use super::Kernel;
use super::descriptors::{FileId, Object};

#[derive(Default)]
pub(super) struct Backlog {
    /// The sockets that have got nothing yet.
    empty: Vec<FileId>,
    /// The sockets of each sender, in the order in which they first sent. Another server is one sender, and is named.
    senders: Vec<(Option<u8>, Vec<FileId>)>,
    /// The packets of the machine wait until this time.
    pub(super) muted_until_ns: u64,
}

impl Kernel {
    /// Called when the servers are paused.
    pub(crate) fn begin_backlog(&mut self) {
        let servers =
            self.processes.values().filter(|process| self.jobs.get(&process.job).is_some_and(|job| job.role.is_some()));
        let mut empty: Vec<FileId> =
            servers.flat_map(|process| process.descriptors.values().map(|descriptor| descriptor.file)).collect();
        empty.retain(|file| self.has_input(*file) == Some(false));
        empty.sort_unstable();
        empty.dedup();
        self.backlog = Backlog { empty, senders: Vec::new(), ..self.backlog };
    }

    /// `None` unless it is a socket that is still open.
    fn has_input(&self, file: FileId) -> Option<bool> {
        let Object::Socket { id, .. } = self.files.get(&file)?.object else { return None };
        Some(self.network.readiness(id).can_read)
    }

    /// Called whenever packets may have arrived.
    pub(super) fn add_to_backlog(&mut self) {
        let mut empty = std::mem::take(&mut self.backlog.empty);
        for file in empty.extract_if(.., |file| self.has_input(*file) == Some(true)).collect::<Vec<FileId>>() {
            let Object::Socket { id, .. } = self.files[&file].object else { continue };
            let server = self.server_behind(id);
            match self.backlog.senders.iter_mut().find(|(other, _)| server.is_some() && *other == server) {
                Some((_, files)) => files.push(file),
                None => self.backlog.senders.push((server, vec![file])),
            }
        }
        self.backlog.empty = empty;
    }

    /// Called when the pause ends. The input of each sender shows `apart_ns` after that of the one who came after it.
    pub(crate) fn end_backlog(&mut self, apart_ns: u64) {
        let mut at_ns = self.now_ns;
        for (_, files) in std::mem::take(&mut self.backlog).senders.into_iter().rev() {
            for file in files {
                self.files.entry(file).and_modify(|file| file.hidden_until_ns = at_ns);
            }
            at_ns = at_ns.saturating_add(apart_ns);
        }
        self.backlog.muted_until_ns = at_ns;
        self.rethink_waits();
    }

    /// The packets for other machines.
    pub(crate) fn take_packets(&mut self) -> Vec<sim::os::Packet> {
        if self.now_ns < self.backlog.muted_until_ns { Vec::new() } else { self.network.take_packets(self.now_ns) }
    }

    /// When [`take_packets`](Self::take_packets) must be called next.
    pub(super) fn packets_due_ns(&self) -> Option<u64> {
        Some(self.backlog.muted_until_ns)
            .filter(|until_ns| *until_ns > self.now_ns)
            .or_else(|| self.network.deadline_ns())
    }
}
