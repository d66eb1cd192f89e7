//! The values of one replica, in memory and in a log file.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::{self, ErrorKind, Write};
use std::path::Path;

use prost::Message;

use crate::machine::fs::{self, File};
use crate::protocol::{Append, Record};

/// The id in the log for text that has come from another replica.
const NO_ID: u64 = 0;

/// The default has no file.
#[derive(Default)]
pub struct Store {
    values: BTreeMap<u64, String>,
    /// The appends that have taken effect.
    ids: BTreeSet<u64>,
    log: Option<File>,
    has_failed: bool,
}

impl Store {
    pub(crate) fn open(directory: &Path) -> io::Result<Self> {
        let (path, new_path) = (directory.join("log"), directory.join("log.new"));
        let bytes = match fs::read(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
            bytes => bytes?,
        };
        let (mut store, mut rest) = (Self::default(), &bytes[..]);
        while let Some((append, later)) = decode(rest) {
            store.apply(&append);
            rest = later;
        }
        // A new file drops a torn entry. It also stores the entries whose sync has failed, which a further sync would skip.
        let mut log = File::create(&new_path)?;
        log.write_all(&bytes[..bytes.len() - rest.len()])?;
        log.sync_all()?;
        fs::rename(new_path, path)?;
        File::open(directory)?.sync_all()?;
        Ok(Self { log: Some(log), ..store })
    }

    pub(crate) fn has_file(&self) -> bool {
        self.log.is_some()
    }

    pub(crate) fn get(&self, key: u64) -> Record {
        Record { key, value: self.values.get(&key).cloned().unwrap_or_default() }
    }

    /// Appends unless this is a retry, and returns the value.
    pub(crate) fn append(&mut self, append: Append) -> io::Result<Record> {
        if !self.ids.contains(&append.id) {
            self.store(&append)?;
        }
        Ok(self.get(append.key))
    }

    /// Takes over a value from the replica before this one, unless it is old.
    pub(crate) fn replace(&mut self, record: Record) -> io::Result<Record> {
        let known = self.values.get(&record.key).map_or(0, String::len);
        if let Some(text) = record.value.get(known..).filter(|text| !text.is_empty()) {
            self.store(&Append { key: record.key, text: text.to_owned(), id: NO_ID })?;
        }
        Ok(record)
    }

    fn store(&mut self, append: &Append) -> io::Result<()> {
        if std::mem::replace(&mut self.has_failed, true) {
            return Err(io::Error::other("an earlier write has failed"));
        }
        if let Some(log) = &mut self.log {
            log.write_all(&[append.encode_length_delimited_to_vec(), checksum(append).to_vec()].concat())?;
            log.sync_data()?;
        }
        self.has_failed = false;
        self.apply(append);
        Ok(())
    }

    fn apply(&mut self, append: &Append) {
        self.values.entry(append.key).or_default().push_str(&append.text);
        self.ids.insert(append.id);
    }
}

/// A real log needs a checksum that is the same in every version of Rust, such as a CRC.
fn checksum(append: &Append) -> [u8; 8] {
    let mut hasher = DefaultHasher::new();
    (append.key, &append.text, append.id).hash(&mut hasher);
    hasher.finish().to_le_bytes()
}

/// The first entry, and the bytes after it. `None` at the end, and for a torn entry.
fn decode(mut bytes: &[u8]) -> Option<(Append, &[u8])> {
    let append = Append::decode_length_delimited(&mut bytes).ok()?;
    let rest = bytes.strip_prefix(&checksum(&append))?;
    Some((append, rest))
}
