//! The values of one replica, in memory and in a log file with one line for each write.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard};

use tokio::io::AsyncWriteExt;
use tokio::sync::{mpsc, oneshot};

use crate::machine::fs::{self, File};

#[derive(Clone, Copy)]
pub struct Record {
    pub key: u64,
    pub value: u64,
    /// From 1, for each key.
    pub version: u64,
}

impl Record {
    /// Stands for the next version of the key.
    pub const NEXT: u64 = 0;

    fn line(&self) -> String {
        format!("{} {} {}\n", self.key, self.value, self.version)
    }

    /// `None` for a line that a crash has torn.
    fn parse(line: &[u8]) -> Option<Self> {
        let mut numbers = str::from_utf8(line).ok()?.strip_suffix('\n')?.split(' ').map(|number| number.parse().ok());
        Some(Self { key: numbers.next()??, value: numbers.next()??, version: numbers.next()?? })
    }
}

type Write = (Record, oneshot::Sender<Record>);

/// The durable records, by key.
#[derive(Clone, Default)]
struct Records(Arc<Mutex<BTreeMap<u64, Record>>>);

impl Records {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<u64, Record>> {
        self.0.lock().expect("no task panics")
    }
}

#[derive(Clone)]
pub struct Store {
    records: Records,
    writes: mpsc::Sender<Write>,
}

impl Store {
    /// Returns the store, and the future that carries out its writes. That ends if the disk fails.
    pub async fn open(
        directory: &Path,
        replies_before_sync: bool,
    ) -> io::Result<(Self, impl Future<Output = io::Result<()>> + use<>)> {
        let (path, new_path) = (directory.join("log"), directory.join("log.new"));
        let bytes = match fs::read(&path).await {
            Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
            bytes => bytes?,
        };
        let records = Records::default();
        let found = bytes.split_inclusive(|byte| *byte == b'\n').map_while(Record::parse);
        records.lock().extend(found.map(|record| (record.key, record)));

        // A new file drops a torn line. It also stores the lines whose sync has failed, which a further sync would skip.
        let lines: String = records.lock().values().map(Record::line).collect();
        let mut file = File::create(&new_path).await?;
        file.write_all(lines.as_bytes()).await?;
        // Only `flush` returns the error of the last write, such as a full disk. `sync_all` does not.
        file.flush().await?;
        file.sync_all().await?;
        fs::rename(new_path, path).await?;
        File::open(directory).await?.sync_all().await?;

        let (writes, queue) = mpsc::channel(64);
        Ok((Self { records: records.clone(), writes }, write_all(file, records, queue, replies_before_sync)))
    }

    pub fn get(&self, key: u64) -> Option<u64> {
        self.records.lock().get(&key).map(|record| record.value)
    }

    /// Stores `record` unless the key has a newer one, and returns it with its version. `None` if the disk has failed.
    pub async fn put(&self, record: Record) -> Option<Record> {
        let (reply, stored) = oneshot::channel();
        self.writes.send((record, reply)).await.ok()?;
        stored.await.ok()
    }
}

async fn write_all(
    mut file: File,
    records: Records,
    mut queue: mpsc::Receiver<Write>,
    replies_before_sync: bool,
) -> io::Result<()> {
    while let Some((mut record, reply)) = queue.recv().await {
        let newest = records.lock().get(&record.key).map_or(0, |record| record.version);
        if record.version == Record::NEXT {
            record.version = newest + 1;
        }
        if record.version > newest {
            file.write_all(record.line().as_bytes()).await?;
            file.flush().await?;
            if !replies_before_sync {
                file.sync_data().await?;
            }
            records.lock().insert(record.key, record);
        }
        let _ = reply.send(record);
        if replies_before_sync {
            file.sync_data().await?;
        }
    }
    Ok(())
}
