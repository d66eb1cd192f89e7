//! A new cluster from an existing state: what a backup is restored to, and what is left of a cluster that lost its
//! majority.
//!
//! The new cluster has one server, an identity of its own, and a log that begins with a snapshot of the state. Its log begins
//! [`GAP`] entries after the old one ended.

use std::sync::Arc;

use raft_core::{
    LogPosition, Member, MemberRole, Membership, NodeId, Persist, Sequence, Snapshot, SnapshotWrite, TermAndVote,
};

use super::files::{Batch, FileName, Files, MemoryFiles, read_up_to};
use super::recovery::{Recovered, recover};
use super::segment::{Header, SECTOR};
use super::{StorageError, io_error};
use crate::checksum;
use crate::machine::StateMachine;
use crate::registry::ClusterId;

/// The old cluster may go on after the backup, or have gone on. Sessions are named by the index of their entry, so a client of the old
/// cluster could have the name of a session that another client opens in the new one. Then one client would get the
/// answers to the commands of the other, and its own commands would not be carried out.
pub(crate) const GAP: u64 = 1 << 32;

/// The state of a cluster at one moment.
#[derive(Clone, Debug)]
pub struct Backup {
    /// The last entry that the state contains.
    pub last: LogPosition,
    /// The state.
    pub machine: StateMachine,
}

/// The files of the first server of a new cluster.
#[derive(Clone, Debug)]
pub struct Founding {
    /// The snapshot's file, to be written first.
    pub file: FileName,
    /// The bytes of the snapshot.
    pub snapshot: Vec<u8>,
    /// The log, to be written then.
    pub log: Batch,
}

impl Backup {
    /// All that a stopped server holds, entries included of which it does not know whether they were committed.
    #[must_use]
    pub fn of(recovered: Recovered) -> Self {
        let Recovered { restored, machine, .. } = recovered;
        let last = restored.snapshot.as_ref().map_or(LogPosition::default(), |snapshot| snapshot.last);
        let in_snapshot = last.index.0.saturating_sub(restored.base.index.0) as usize;
        let mut backup = Self { last, machine };
        backup.apply(restored.entries.get(in_snapshot..).unwrap_or_default());
        backup
    }

    /// Applies the entries that follow [`last`](Self::last).
    #[doc(hidden)]
    pub fn apply(&mut self, entries: &[raft_core::Entry<crate::Bytes>]) {
        for entry in entries {
            let command = match &entry.payload {
                raft_core::Payload::Command(command) => Some(&**command),
                raft_core::Payload::Noop | raft_core::Payload::Membership(_) => None,
            };
            self.last = LogPosition { index: self.last.index.next(), term: entry.term };
            self.machine.apply(self.last.index.0, command);
        }
    }

    /// The state of the latest whole snapshot in `files`, for a server whose log is gone. `None` if there is none.
    ///
    /// # Errors
    /// Where the files cannot be read.
    pub fn of_latest_snapshot(files: &impl Files) -> Result<Option<Self>, StorageError> {
        let names = files.list().map_err(|error| io_error("the directory", error))?;
        let mut snapshots: Vec<_> = names.into_iter().filter_map(FileName::snapshot).collect();
        snapshots.sort_unstable_by_key(|id| (id.last.index, id.last.term));
        while let Some(id) = snapshots.pop() {
            let file = FileName::of_snapshot(id);
            let bytes = read_up_to(files, file, 0, id.size as usize).map_err(|error| io_error(file, error))?;
            // One that is on its way from the leader is not whole.
            if bytes.len() as u64 == id.size
                && checksum(&bytes) == id.checksum
                && let Ok(machine) = StateMachine::restore(&bytes)
            {
                return Ok(Some(Self { last: id.last, machine }));
            }
        }
        Ok(None)
    }

    /// The files of `server`, which begins a new cluster of its own with this state.
    ///
    /// # Errors
    /// Never for a state that a server had.
    pub fn found(self, server: u64, cluster: ClusterId, segment_bytes: u64) -> Result<Founding, StorageError> {
        let last = LogPosition {
            index: raft_core::LogIndex(self.last.index.0.saturating_add(GAP)),
            term: self.last.term.max(raft_core::Term(1)),
        };
        let snapshot_bytes = self.machine.in_cluster(cluster).snapshot();
        let members = vec![Member { id: NodeId(server), role: MemberRole::Voter }];
        let contradiction = |problem| StorageError::Contradiction(raft_core::ConfigError::Membership(problem));
        let membership = Arc::new(Membership::try_from(members).map_err(contradiction)?);
        let (size, sum) = (snapshot_bytes.len() as u64, checksum(&snapshot_bytes));
        let snapshot = Arc::new(Snapshot { last, membership, size, checksum: sum });
        let file = FileName::of_snapshot(snapshot.id());
        let first_write = Persist {
            sequence: Sequence(0),
            term_and_vote: Some(TermAndVote { term: last.term, voted_for: None }),
            snapshot: Some(Box::new(SnapshotWrite::Taken { snapshot, base: last })),
            log: None,
        };
        let mut log = recover(&MemoryFiles::default(), server, segment_bytes)?.log;
        let log =
            log.batch(&[first_write], |_| true).map_err(|what| StorageError::Damaged { file, offset: 0, what })?;
        Ok(Founding { file, snapshot: snapshot_bytes, log })
    }
}

/// The server whose log is in `files`; `None` if there is no log.
///
/// # Errors
/// Where the files cannot be read, or the log is damaged.
pub fn owner(files: &impl Files) -> Result<Option<u64>, StorageError> {
    let names = files.list().map_err(|error| io_error("the directory", error))?;
    for file in names.into_iter().filter(|name| matches!(name, FileName::Segment(_))) {
        let sector = read_up_to(files, file, 0, SECTOR).map_err(|error| io_error(file, error))?;
        if sector.iter().any(|byte| *byte != 0) {
            let header = Header::decode(&sector).map_err(|what| StorageError::Damaged { file, offset: 0, what })?;
            return Ok(header.map(|header| header.server));
        }
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Command, Operation};

    fn backup() -> Backup {
        let mut machine = StateMachine::default();
        for index in 1..=5 {
            let key = index.to_string().as_str().into();
            machine.apply(index, Some(&Command::new(Operation::Insert { key, value: "x".into() }).encode()));
        }
        let introduce = Operation::Introduce { server: 4, address: "elsewhere:1".into() };
        machine.apply(6, Some(&Command::new(introduce).encode()));
        Backup { last: LogPosition { index: raft_core::LogIndex(6), term: raft_core::Term(3) }, machine }
    }

    #[test]
    fn a_backup_comes_back_and_a_damaged_one_is_refused() {
        let bytes = backup().encode();
        let read = Backup::decode(&bytes).unwrap();
        assert!(read.last == backup().last && read.machine == backup().machine);
        for place in 0..bytes.len() {
            let mut damaged = bytes.clone();
            damaged[place] ^= 1;
            assert!(Backup::decode(&damaged).is_err(), "byte {place}");
            assert!(Backup::decode(&bytes[..place]).is_err());
        }
    }

    #[test]
    fn a_new_cluster_has_the_data_one_server_and_an_identity_of_its_own() {
        let founding = backup().found(7, ClusterId(9), 1 << 20).unwrap();
        let mut files = MemoryFiles::default();
        files.carry_out(&super::super::FileOperation::Write {
            file: founding.file,
            offset: 0,
            data: founding.snapshot.into(),
        });
        files.carry_out_all(&founding.log);
        assert_eq!(owner(&files).unwrap(), Some(7));
        let recovered = recover(&files, 7, 1 << 20).unwrap();
        assert_eq!(recovered.machine.len(), 5);
        assert_eq!(recovered.machine.cluster(), Some(ClusterId(9)));
        assert!(recovered.machine.addresses().is_empty(), "the old servers are not part of the new cluster");
        let snapshot = recovered.restored.snapshot.clone().unwrap();
        assert!(snapshot.last.index.0 > 1 << 32, "no session of the new cluster has the name of one of the old");
        assert_eq!(snapshot.membership.members().len(), 1);
        assert_eq!(recovered.restored.term_and_vote.term, backup().last.term);
    }
}
