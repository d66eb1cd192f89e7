//! Notices when a client program reaches a server. On a server's own machine, it may do so without the network.

use super::calls::Call;
use super::descriptors::{FileId, Object};
use super::{Kernel, Notice};

impl Kernel {
    /// Called when a call has read something from `file`.
    pub(super) fn note_data_from(&mut self, call: &Call, file: FileId) {
        match self.files[&file].object {
            // A datagram may name its sender only in the call.
            Object::Socket { id, is_udp, .. } if is_udp || self.server_behind(id).is_some() => self.note_contact(call),
            Object::Socket { .. } => self.note_local_contact(call),
            _ => {}
        }
    }

    /// Called when a call has written to `file`.
    pub(super) fn note_data_to(&mut self, call: &Call, file: FileId) {
        if matches!(self.files[&file].object, Object::Disk(_) | Object::NamedPipe { .. } | Object::Datagrams { .. }) {
            self.note_local_contact(call);
        }
        if matches!(self.files[&file].object, Object::Disk(_)) && !self.is_of_server() {
            self.notices.push(Notice::WriteOfClient { job: self.processes[&call.process].job });
        }
    }

    fn is_of_server(&self) -> bool {
        self.hardware.address.octets()[3] <= self.hardware.servers
    }

    /// Called for a call that can reach only the programs of this machine.
    pub(super) fn note_local_contact(&mut self, call: &Call) {
        if self.is_of_server() {
            self.note_contact(call);
        }
    }

    fn note_contact(&mut self, call: &Call) {
        if self.job_of(call.process).is_some_and(|job| job.role.is_none()) {
            self.notices.push(Notice::Contact { job: self.processes[&call.process].job });
        }
    }
}
