//! The store's own log: one file, with a line of JSON for each change. The file is never compacted.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::io;
use std::ops::RangeBounds;
use std::sync::{Arc, Mutex, MutexGuard};

use openraft::storage::{IOFlushed, LogState, RaftLogStorage};
use openraft::type_config::TypeConfigExt;
use openraft::type_config::alias::{EntryOf, LogIdOf, VoteOf};
use openraft::{OptionalSend, RaftLogReader};
use serde::{Deserialize, Serialize};
// On real servers, these are thin wrappers around the file system.
use sim_openraft::{File, Files};

use crate::TypeConfig;

/// The vote and the log of a server. A clone is the same log.
#[derive(Clone, Debug)]
pub struct FileLog {
    file: File,
    contents: Arc<Mutex<Contents>>,
    waits_for_sync: bool,
}

#[derive(Default, Debug)]
struct Contents {
    vote: Option<VoteOf<TypeConfig>>,
    purged: Option<LogIdOf<TypeConfig>>,
    entries: BTreeMap<u64, EntryOf<TypeConfig>>,
}

#[derive(Serialize, Deserialize)]
enum Record {
    Vote(VoteOf<TypeConfig>),
    Entry(EntryOf<TypeConfig>),
    TruncateFrom(u64),
    Purge(LogIdOf<TypeConfig>),
}

impl Contents {
    fn apply(&mut self, record: Record) {
        match record {
            Record::Vote(vote) => self.vote = Some(vote),
            Record::Entry(entry) => drop(self.entries.insert(entry.log_id.index, entry)),
            Record::TruncateFrom(index) => drop(self.entries.split_off(&index)),
            Record::Purge(id) => (self.entries, self.purged) = (self.entries.split_off(&(id.index + 1)), Some(id)),
        }
    }
}

impl FileLog {
    /// Reads the file. Without `waits_for_sync`, the log has a bug for tests to find: it reports entries as durable too soon.
    ///
    /// # Errors
    /// Where a complete line is no record.
    pub async fn open(files: Files, waits_for_sync: bool) -> io::Result<Self> {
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
        Ok(Self { file, contents: Arc::new(Mutex::new(contents)), waits_for_sync })
    }

    fn contents(&self) -> MutexGuard<'_, Contents> {
        self.contents.lock().expect("no task panics while it holds the lock")
    }

    fn write(&self, record: Record) -> io::Result<()> {
        self.file.append((serde_json::to_string(&record)? + "\n").as_bytes());
        self.contents().apply(record);
        Ok(())
    }

    async fn write_and_sync(&self, record: Record) -> io::Result<()> {
        self.write(record)?;
        self.file.sync().await;
        Ok(())
    }
}

impl RaftLogReader<TypeConfig> for FileLog {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: R,
    ) -> io::Result<Vec<EntryOf<TypeConfig>>> {
        Ok(self.contents().entries.range(range).map(|(_, entry)| entry.clone()).collect())
    }

    async fn read_vote(&mut self) -> io::Result<Option<VoteOf<TypeConfig>>> {
        Ok(self.contents().vote)
    }
}

impl RaftLogStorage<TypeConfig> for FileLog {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<TypeConfig>> {
        let contents = self.contents();
        let last = contents.entries.last_key_value().map(|(_, entry)| entry.log_id);
        Ok(LogState { last_purged_log_id: contents.purged, last_log_id: last.or(contents.purged) })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &VoteOf<TypeConfig>) -> io::Result<()> {
        self.write_and_sync(Record::Vote(*vote)).await
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<TypeConfig>) -> io::Result<()>
    where
        I: IntoIterator<Item = EntryOf<TypeConfig>> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        entries.into_iter().try_for_each(|entry| self.write(Record::Entry(entry)))?;
        let (synced, waits_for_sync) = (self.file.sync(), self.waits_for_sync);
        drop(TypeConfig::spawn(async move {
            if waits_for_sync {
                synced.await;
            }
            callback.io_completed(Ok(()));
        }));
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogIdOf<TypeConfig>>) -> io::Result<()> {
        self.write_and_sync(Record::TruncateFrom(last.map_or(0, |last| last.index + 1))).await
    }

    async fn purge(&mut self, id: LogIdOf<TypeConfig>) -> io::Result<()> {
        self.write_and_sync(Record::Purge(id)).await
    }
}
