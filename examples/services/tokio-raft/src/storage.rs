//! The term, the vote and the log: in memory, and in a file with one line for each change.

use std::io::{self, ErrorKind};
use std::path::Path;

use serde::{Deserialize, Serialize};
use tokio::io::AsyncWriteExt;

use crate::machine::fs::{self, File};
use crate::messages::{Command, Entry};

#[derive(Serialize, Deserialize)]
pub enum Record {
    /// A new term, without a vote.
    Term(u64),
    Vote(String),
    /// Replaces the log from this index on.
    Entries(usize, Vec<Entry>),
}

impl Record {
    fn line(&self) -> String {
        let json = serde_json::to_string(self).expect("a record has only numbers and strings");
        format!("{:08x} {json}\n", crc32fast::hash(json.as_bytes()))
    }

    /// `None` for a line that a crash has torn.
    fn parse(line: &[u8]) -> Option<Self> {
        let (checksum, json) = str::from_utf8(line).ok()?.strip_suffix('\n')?.split_once(' ')?;
        let is_whole = u32::from_str_radix(checksum, 16) == Ok(crc32fast::hash(json.as_bytes()));
        serde_json::from_str(json).ok().filter(|_| is_whole)
    }
}

/// All that this returns is durable.
pub struct Storage {
    file: File,
    term: u64,
    vote: Option<String>,
    log: Vec<Entry>,
}

impl Storage {
    pub async fn open(directory: &Path) -> io::Result<Self> {
        let (path, new_path) = (directory.join("journal"), directory.join("journal.new"));
        let bytes = match fs::read(&path).await {
            Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
            bytes => bytes?,
        };
        let records = bytes.split_inclusive(|byte| *byte == b'\n').map_while(Record::parse).collect();

        // A new file drops a torn tail. It also stores lines whose sync has failed, which a further sync would skip.
        let log = vec![Entry { term: 0, command: Command::Noop }];
        let mut storage = Self { file: File::create(&new_path).await?, term: 0, vote: None, log };
        storage.store(records).await?;
        fs::rename(new_path, path).await?;
        File::open(directory).await?.sync_all().await?;
        Ok(storage)
    }

    /// Returns once the records are durable. After an error, the server must stop.
    pub async fn store(&mut self, records: Vec<Record>) -> io::Result<()> {
        let lines: String = records.iter().map(Record::line).collect();
        self.file.write_all(lines.as_bytes()).await?;
        // Only `flush` returns the error of the last write, such as a full disk. `sync_data` does not.
        self.file.flush().await?;
        self.file.sync_data().await?;
        for record in records {
            match record {
                Record::Term(term) => (self.term, self.vote) = (term, None),
                Record::Vote(candidate) => self.vote = Some(candidate),
                Record::Entries(index, entries) => {
                    self.log.truncate(index);
                    self.log.extend(entries);
                }
            }
        }
        Ok(())
    }

    pub fn term(&self) -> u64 {
        self.term
    }

    pub fn vote(&self) -> Option<&str> {
        self.vote.as_deref()
    }

    /// Index 0 holds a placeholder, on which all logs agree.
    pub fn log(&self) -> &[Entry] {
        &self.log
    }

    pub fn last_index(&self) -> usize {
        self.log.len() - 1
    }

    pub fn last_term(&self) -> u64 {
        self.log[self.last_index()].term
    }

    /// Two fields of a fact.
    pub fn last_entry(&self) -> String {
        format!("last_index={} last_term={}", self.last_index(), self.last_term())
    }
}
