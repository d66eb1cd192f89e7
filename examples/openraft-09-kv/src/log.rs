//! The store's own log: one file, with a line of JSON for each change. The file is never compacted.

use std::collections::BTreeMap;
use std::io;
use std::ops::RangeBounds;
use std::sync::{Arc, Mutex, MutexGuard};

use openraft::storage::{LogFlushed, LogState, RaftLogStorage};
use openraft::{Entry, LogId, RaftLogReader, Vote};
use serde::{Deserialize, Serialize};
// On real servers, these are thin wrappers around the file system.
use sim_openraft_09::{File, Files};

use crate::{Bug, StorageResult, Store, TypeConfig};

/// The vote, the commit index and the log of a server. A clone is the same log.
#[derive(Clone, Debug)]
pub struct FileLog {
    id: u64,
    file: File,
    contents: Arc<Mutex<Contents>>,
    store: Store,
    bug: Option<Bug>,
}

#[derive(Default, Debug)]
struct Contents {
    vote: Option<Vote<u64>>,
    committed: Option<LogId<u64>>,
    purged: Option<LogId<u64>>,
    entries: BTreeMap<u64, Entry<TypeConfig>>,
}

#[derive(Serialize, Deserialize)]
enum Record {
    Vote(Vote<u64>),
    Committed(Option<LogId<u64>>),
    Entry(Entry<TypeConfig>),
    TruncateFrom(u64),
    Purge(LogId<u64>),
}

impl Contents {
    fn apply(&mut self, record: Record) {
        match record {
            Record::Vote(vote) => self.vote = Some(vote),
            Record::Committed(id) => self.committed = id,
            Record::Entry(entry) => drop(self.entries.insert(entry.log_id.index, entry)),
            Record::TruncateFrom(index) => drop(self.entries.split_off(&index)),
            Record::Purge(id) => (self.entries, self.purged) = (self.entries.split_off(&(id.index + 1)), Some(id)),
        }
    }
}

impl FileLog {
    /// Reads the file of the server `id`. `store` is the state machine whose snapshots replace entries.
    ///
    /// # Errors
    /// Where a complete line is no record.
    pub async fn open(files: Files, id: u64, store: Store, bug: Option<Bug>) -> io::Result<Self> {
        let file = files.open("log");
        files.sync().await;
        let bytes = file.read_at(0, file.size());
        // A crash may have left a part of the last line.
        let complete = bytes.iter().rposition(|byte| *byte == b'\n').map_or(0, |last| last + 1);
        file.set_len(complete);
        let mut contents = Contents::default();
        for record in serde_json::Deserializer::from_slice(&bytes[..complete]).into_iter() {
            contents.apply(record?);
        }
        Ok(Self { id, file, contents: Arc::new(Mutex::new(contents)), store, bug })
    }

    fn contents(&self) -> MutexGuard<'_, Contents> {
        self.contents.lock().expect("no task panics while it holds the lock")
    }

    fn write(&self, record: Record) {
        self.file.append((serde_json::to_string(&record).expect("records are plain data") + "\n").as_bytes());
        self.contents().apply(record);
    }

    #[expect(clippy::result_large_err, reason = "the error is that of openraft")]
    async fn write_and_sync(&self, record: Record) -> StorageResult<()> {
        self.write(record);
        self.file.sync().await;
        Ok(())
    }
}

impl RaftLogReader<TypeConfig> for FileLog {
    async fn try_get_log_entries<R: RangeBounds<u64>>(&mut self, range: R) -> StorageResult<Vec<Entry<TypeConfig>>> {
        Ok(self.contents().entries.range(range).map(|(_, entry)| entry.clone()).collect())
    }
}

impl RaftLogStorage<TypeConfig> for FileLog {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> StorageResult<LogState<TypeConfig>> {
        let contents = self.contents();
        let last = contents.entries.last_key_value().map(|(_, entry)| entry.log_id);
        Ok(LogState { last_purged_log_id: contents.purged, last_log_id: last.or(contents.purged) })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote<u64>) -> StorageResult<()> {
        if self.bug == Some(Bug::VoteWithoutSync) {
            self.write(Record::Vote(*vote));
            return Ok(());
        }
        self.write_and_sync(Record::Vote(*vote)).await
    }

    /// With a committed vote for itself, a restarted server would lead at once, and could serve stale reads.
    async fn read_vote(&mut self) -> StorageResult<Option<Vote<u64>>> {
        let is_own = |vote: &Vote<u64>| vote.leader_id.voted_for() == Some(self.id);
        Ok(self.contents().vote.map(|vote| Vote { committed: vote.committed && !is_own(&vote), ..vote }))
    }

    async fn save_committed(&mut self, committed: Option<LogId<u64>>) -> StorageResult<()> {
        self.write_and_sync(Record::Committed(committed)).await
    }

    async fn read_committed(&mut self) -> StorageResult<Option<LogId<u64>>> {
        Ok(self.contents().committed)
    }

    async fn append<I>(&mut self, entries: I, callback: LogFlushed<TypeConfig>) -> StorageResult<()>
    where
        I: IntoIterator<Item = Entry<TypeConfig>>,
    {
        entries.into_iter().for_each(|entry| self.write(Record::Entry(entry)));
        let (synced, bug) = (self.file.sync(), self.bug);
        tokio::spawn(async move {
            if bug != Some(Bug::LogWithoutSync) {
                synced.await;
            }
            callback.log_io_completed(Ok(()));
        });
        Ok(())
    }

    async fn truncate(&mut self, first: LogId<u64>) -> StorageResult<()> {
        self.write_and_sync(Record::TruncateFrom(first.index)).await
    }

    /// openraft calls this while it still installs the leader's snapshot. Without the wait, a crash could lose both.
    async fn purge(&mut self, id: LogId<u64>) -> StorageResult<()> {
        self.store.has_snapshot_of(id).await;
        self.write_and_sync(Record::Purge(id)).await
    }
}
