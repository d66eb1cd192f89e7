//! The log and the state machine of a server, in memory.

use std::collections::BTreeMap;
use std::io::{self, Cursor};
use std::ops::RangeBounds;
use std::sync::{Arc, Mutex, MutexGuard};

use openraft::storage::{LogFlushed, LogState, RaftLogStorage, RaftStateMachine};
use openraft::{
    Entry, EntryPayload, LogId, RaftLogReader, RaftSnapshotBuilder, Snapshot, SnapshotMeta, StorageError,
    StorageIOError, StoredMembership, Vote,
};

use crate::{Plain, settle};

type StorageResult<T> = Result<T, StorageError<u64>>;

/// What a server has on its disk. A clone is the same disk.
#[derive(Clone, Default)]
pub(crate) struct Server(Arc<Mutex<Disk>>);

#[derive(Default)]
pub(crate) struct Disk {
    vote: Option<Vote<u64>>,
    pub(crate) committed: Option<LogId<u64>>,
    pub(crate) purged: Option<LogId<u64>>,
    pub(crate) log: BTreeMap<u64, Entry<Plain>>,
    pub(crate) machine: Machine,
    /// True if the power fails during the next write of the commit index or of a snapshot.
    pub(crate) loses_power: bool,
    /// True if each write of the commit index takes a second.
    pub(crate) is_slow: bool,
}

#[derive(Clone, Default)]
pub(crate) struct Machine {
    pub(crate) applied: Option<LogId<u64>>,
    pub(crate) membership: StoredMembership<u64, ()>,
    pub(crate) values: Vec<String>,
}

impl Server {
    pub(crate) fn disk(&self) -> MutexGuard<'_, Disk> {
        self.0.lock().unwrap()
    }

    /// The error stops openraft, as the end of the process would.
    #[expect(clippy::result_large_err, reason = "the error is that of openraft")]
    async fn check_power(&self) -> StorageResult<()> {
        if !std::mem::take(&mut self.disk().loses_power) {
            return Ok(());
        }
        settle().await;
        Err(StorageIOError::write(&io::Error::other("the power fails")).into())
    }
}

impl RaftLogReader<Plain> for Server {
    async fn try_get_log_entries<R: RangeBounds<u64>>(&mut self, range: R) -> StorageResult<Vec<Entry<Plain>>> {
        Ok(self.disk().log.range(range).map(|(_, entry)| entry.clone()).collect())
    }
}

impl RaftLogStorage<Plain> for Server {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> StorageResult<LogState<Plain>> {
        let disk = self.disk();
        let last = disk.log.last_key_value().map(|(_, entry)| entry.log_id);
        Ok(LogState { last_purged_log_id: disk.purged, last_log_id: last.or(disk.purged) })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote<u64>) -> StorageResult<()> {
        self.disk().vote = Some(*vote);
        Ok(())
    }

    async fn read_vote(&mut self) -> StorageResult<Option<Vote<u64>>> {
        Ok(self.disk().vote)
    }

    async fn save_committed(&mut self, committed: Option<LogId<u64>>) -> StorageResult<()> {
        self.check_power().await?;
        if self.disk().is_slow {
            settle().await;
        }
        self.disk().committed = committed;
        Ok(())
    }

    async fn read_committed(&mut self) -> StorageResult<Option<LogId<u64>>> {
        Ok(self.disk().committed)
    }

    async fn append<I>(&mut self, entries: I, callback: LogFlushed<Plain>) -> StorageResult<()>
    where
        I: IntoIterator<Item = Entry<Plain>>,
    {
        self.disk().log.extend(entries.into_iter().map(|entry| (entry.log_id.index, entry)));
        callback.log_io_completed(Ok(()));
        Ok(())
    }

    async fn truncate(&mut self, first: LogId<u64>) -> StorageResult<()> {
        self.disk().log.split_off(&first.index);
        Ok(())
    }

    async fn purge(&mut self, id: LogId<u64>) -> StorageResult<()> {
        let mut disk = self.disk();
        (disk.log, disk.purged) = (disk.log.split_off(&(id.index + 1)), Some(id));
        Ok(())
    }
}

/// The snapshots of the tests have no data.
impl RaftSnapshotBuilder<Plain> for Server {
    async fn build_snapshot(&mut self) -> StorageResult<Snapshot<Plain>> {
        let Machine { applied, membership, .. } = self.disk().machine.clone();
        let meta = SnapshotMeta { last_log_id: applied, last_membership: membership, snapshot_id: String::new() };
        Ok(Snapshot { meta, snapshot: Box::default() })
    }
}

impl RaftStateMachine<Plain> for Server {
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> StorageResult<(Option<LogId<u64>>, StoredMembership<u64, ()>)> {
        let machine = &self.disk().machine;
        Ok((machine.applied, machine.membership.clone()))
    }

    async fn apply<I: IntoIterator<Item = Entry<Plain>>>(&mut self, entries: I) -> StorageResult<Vec<()>> {
        let machine = &mut self.disk().machine;
        let apply = |entry: Entry<Plain>| {
            machine.applied = Some(entry.log_id);
            match entry.payload {
                EntryPayload::Normal(value) => machine.values.push(value),
                EntryPayload::Membership(config) => machine.membership = StoredMembership::new(machine.applied, config),
                EntryPayload::Blank => {}
            }
        };
        Ok(entries.into_iter().map(apply).collect())
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }

    async fn begin_receiving_snapshot(&mut self) -> StorageResult<Box<Cursor<Vec<u8>>>> {
        Ok(Box::default())
    }

    async fn install_snapshot(&mut self, _: &SnapshotMeta<u64, ()>, _: Box<Cursor<Vec<u8>>>) -> StorageResult<()> {
        self.check_power().await?;
        // No test gets this far. A panic here would look like one of openraft.
        Err(StorageIOError::write_snapshot(None, &io::Error::other("the snapshot has no data")).into())
    }

    async fn get_current_snapshot(&mut self) -> StorageResult<Option<Snapshot<Plain>>> {
        Ok(None)
    }
}
