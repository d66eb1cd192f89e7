//! Makes writes durable. The file has a copy of the whole `Store`, and then each batch of writes since that copy.

use std::fs::File;
use std::path::Path;

use raft_core::driver::{Error, Storage};
use raft_core_kv::{Store, Write};
use redb::{Database, ReadableTable, TableDefinition};

use crate::durable_file;

const RECORDS: TableDefinition<u64, &[u8]> = TableDefinition::new("records");
/// The key of the copy. Batches have the numbers from 1 on.
const COPY: u64 = 0;

pub struct Journal {
    database: Database,
    _lock: File,
    last_batch: u64,
    copy_bytes: usize,
    batch_bytes: usize,
}

impl Journal {
    /// Opens or creates the file, and returns what it holds.
    pub fn open(file: &Path) -> Result<(Self, Store), Error> {
        let (_lock, database) = (durable_file::prepare(file)?, Database::create(file)?);
        let mut journal = Self { database, _lock, last_batch: 0, copy_bytes: 0, batch_bytes: 0 };
        let (transaction, mut store) = (journal.database.begin_write()?, Store::default());
        for record in transaction.open_table(RECORDS)?.iter()? {
            let (number, bytes) = record?;
            let (number, bytes) = (number.value(), bytes.value());
            if number == COPY {
                (store, journal.copy_bytes) = (postcard::from_bytes(bytes)?, bytes.len());
            } else {
                postcard::from_bytes::<Vec<Write>>(bytes)?.iter().try_for_each(|write| store.write(write))?;
                (journal.last_batch, journal.batch_bytes) = (number, journal.batch_bytes + bytes.len());
            }
        }
        transaction.commit()?;
        Ok((journal, store))
    }

    /// True once the batches are larger than the copy. So the cost of copies stays in proportion to the writes.
    pub fn needs_copy(&self) -> bool {
        self.batch_bytes > self.copy_bytes
    }

    /// Stores all `writes` or none, in one commit. A `copy` of the store before them replaces all earlier records.
    pub fn append(&mut self, copy: Option<&Store>, writes: &[Write]) -> Result<(), Error> {
        let transaction = self.database.begin_write()?;
        if let Some(bytes) = copy.map(postcard::to_vec).transpose()? {
            transaction.delete_table(RECORDS)?;
            transaction.open_table(RECORDS)?.insert(COPY, bytes.as_slice())?;
            (self.copy_bytes, self.batch_bytes) = (bytes.len(), 0);
        }
        let bytes = postcard::to_vec(writes)?;
        (self.last_batch, self.batch_bytes) = (self.last_batch + 1, self.batch_bytes + bytes.len());
        transaction.open_table(RECORDS)?.insert(self.last_batch, bytes.as_slice())?;
        Ok(transaction.commit()?)
    }
}
