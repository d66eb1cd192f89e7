//! A simulated disk of sectors, with a page cache. A power failure during a write may leave any of its sectors written,
//! and changes nothing else.

use std::sync::Arc;

use kvstore_core::storage::{
    Batch, FileName, FileOperation, Files, MemoryFiles, Record, SECTOR, Stored, batch_in, recover, stored,
};
use raft_core::{Entries, Entry, LogIndex, LogWrite, Payload, Persist, Sequence};
use sim::faults::WriteKind;
use sim::subject::TermAndVote;
use sim::{Choice, Disk, LogEntry};

use super::{SEGMENT_BYTES, is_snapshot};
use crate::subjects::raft_core_subject::{sim_id, writes_log_as};

/// A write that a server requests.
#[derive(Clone, Debug)]
pub enum Write {
    /// A batch of the log.
    Batch {
        /// The server that writes.
        server: u64,
        /// The operations on files.
        batch: Arc<Batch>,
        /// The records in the batch, decoded.
        records: Arc<Vec<Record>>,
    },
    /// A snapshot, in a file of its own.
    Snapshot {
        /// The file.
        file: FileName,
        /// Its content.
        bytes: Arc<[u8]>,
    },
    /// The part of a write that a crash has left. Also a snapshot, followed by the removals of a batch that it has overtaken.
    Torn {
        /// The server that wrote a batch. `None` if it wrote a snapshot.
        server: Option<u64>,
        /// The sectors that were written.
        pieces: Vec<FileOperation>,
    },
}

impl Write {
    /// The write of a batch, with its records decoded.
    pub(super) fn of_batch(server: u64, batch: Batch) -> Self {
        let body = batch.log.iter().find_map(|operation| match operation {
            FileOperation::Write { data, .. } => batch_in(data),
            _ => None,
        });
        // A server can read what it writes, so this does not fail.
        let records = body.and_then(|body| Record::all_in(&body).ok()).unwrap_or_default();
        Self::Batch { server, batch: Arc::new(batch), records: Arc::new(records) }
    }
}

/// The files of a server.
#[derive(Clone, Debug, Default)]
pub struct ByteDisk {
    /// The durable content.
    files: MemoryFiles,
    /// What a server would read from `files`.
    stored: Stored,
    /// The files as the page cache has them, if killed processes have left writes there that are not durable.
    cached: Option<MemoryFiles>,
    /// The disk has lost entries that it had reported as durable.
    has_lost_entries: bool,
    server: u64,
}

impl ByteDisk {
    /// The files that a starting server reads: those in the page cache if it differs from the disk.
    pub(super) fn found(&self) -> &MemoryFiles {
        self.cached.as_ref().unwrap_or(&self.files)
    }

    fn carry_out(&mut self, operation: &FileOperation) {
        // A server that was started again may write to a file that exists only in the page cache. By then the name of
        // the file is durable, though its content is not: the server synced its directory when it started.
        if let (FileOperation::Write { file, .. }, Some(cached)) = (operation, &self.cached)
            && self.files.size(*file).is_err()
            && let Ok(size) = cached.size(*file)
        {
            self.files.carry_out(&FileOperation::Create { file: *file, size });
        }
        if let Some(cached) = &mut self.cached {
            cached.carry_out(operation);
        }
        self.files.carry_out(operation);
    }

    /// Whether the disk has lost entries that it had reported as durable.
    pub(super) fn has_lost_entries(&self) -> bool {
        self.has_lost_entries
    }
}

impl Disk for ByteDisk {
    type Write = Write;

    const HAS_CACHE: bool = true;
    const HAS_COMPOUND_WRITES: bool = true;
    const WRITE_KINDS: &'static [WriteKind] = WriteKind::OF_RAFT;

    fn is_of_kind(&self, write: &Write, kind: WriteKind) -> bool {
        let Write::Batch { records, .. } = write else { return kind == WriteKind::Compaction };
        records.iter().any(|record| match record {
            Record::TermAndVote(_) => kind == WriteKind::Vote,
            Record::Entries { first, entries } => writes_log_as(kind, *first, entries, self.last_index()),
            Record::SnapshotInstalled(_) => kind == WriteKind::Snapshot,
            Record::SnapshotTaken { .. } => kind == WriteKind::Compaction,
            Record::Checkpoint { .. } | Record::SnapshotPart(_) => false,
        })
    }

    /// A batch that begins a segment or ends a snapshot from the leader, or removes a segment.
    fn is_compound(write: &Write) -> bool {
        let Write::Batch { batch, records, .. } = write else { return false };
        let removes_segment =
            |step: &FileOperation| matches!(step, FileOperation::Remove { file: FileName::Segment(_) });
        batch.log.len() > 1
            || records.iter().any(|record| matches!(record, Record::SnapshotInstalled(_)))
            || batch.cleanup.iter().any(removes_segment)
    }

    fn sizes(&self) -> Vec<(&'static str, u64)> {
        let snapshots = self.files.iter().filter(|(file, _)| is_snapshot(*file)).count() as u64;
        vec![("snapshot files", snapshots), ("segments", self.files.iter().count() as u64 - snapshots)]
    }

    fn write(&mut self, write: &Write) {
        match write {
            Write::Batch { server, batch, records } => {
                self.server = *server;
                batch.files.iter().chain(&batch.log).chain(&batch.cleanup).for_each(|step| self.carry_out(step));
                for record in records.iter() {
                    // If the log has a gap, the server notices when it starts from this disk.
                    let _ = self.stored.add(record.clone());
                }
            }
            Write::Snapshot { file, bytes } => {
                whole_file(*file, bytes).iter().for_each(|operation| self.carry_out(operation));
            }
            Write::Torn { server, pieces } => {
                pieces.iter().for_each(|piece| self.carry_out(piece));
                // A batch counts only if all of it was written.
                if let Some(server) = server
                    && let Ok(stored) = stored(&self.files, *server)
                {
                    self.stored = stored;
                }
            }
        }
        // Ends the difference between cache and disk once everything is durable.
        self.cached.take_if(|cached| *cached == self.files);
    }

    fn cache(&mut self, write: &Write) {
        let operations: Vec<FileOperation> = match write {
            Write::Batch { batch, .. } => batch.files.iter().chain(&batch.log).cloned().collect(),
            Write::Snapshot { file, bytes } => whole_file(*file, bytes).to_vec(),
            Write::Torn { pieces, .. } => pieces.clone(),
        };
        // The server syncs the snapshots of a batch before it writes the log, so these are durable.
        let is_of_log = |operation: &FileOperation| !is_snapshot(operation.file());
        let (durable, cached) = operations.split_at(operations.iter().position(is_of_log).unwrap_or(0));
        durable.iter().for_each(|operation| self.carry_out(operation));
        let cache = self.cached.get_or_insert_with(|| self.files.clone());
        cached.iter().for_each(|operation| cache.carry_out(operation));
    }

    fn has_cached(&self) -> bool {
        self.cached.is_some()
    }

    fn lose_cache(&mut self) {
        self.cached = None;
    }

    /// A batch has three steps: its files, its log, and its removals. A crash leaves all of the steps before some step, and any
    /// part of that one.
    fn torn(write: &Write, choice: &mut Choice) -> Option<Write> {
        match write {
            Write::Batch { server, batch, .. } => {
                let steps: Vec<_> =
                    [&batch.files, &batch.log, &batch.cleanup].into_iter().filter(|step| !step.is_empty()).collect();
                let (whole, rest) = steps.split_at(choice.below(steps.len().max(1) as u64) as usize);
                let mut pieces: Vec<_> = whole.iter().flat_map(|step| step.iter().cloned()).collect();
                pieces.extend(some_sectors(rest.first()?, choice));
                (!pieces.is_empty()).then_some(Write::Torn { server: Some(*server), pieces })
            }
            Write::Snapshot { file, bytes } => {
                Some(Write::Torn { server: None, pieces: some_sectors(&whole_file(*file, bytes), choice) })
            }
            Write::Torn { server: None, pieces } => {
                Some(Write::Torn { server: None, pieces: some_sectors(pieces, choice) })
            }
            Write::Torn { .. } => None,
        }
    }

    /// Writes a record that ends the log at `kept`. So the disk looks intact, with valid checksums.
    fn lose_log_after(&mut self, kept: u64) -> bool {
        let Ok(recovered) = recover(&self.files, self.server, SEGMENT_BYTES) else { return false };
        let snapshot = recovered.restored.snapshot.as_ref().map_or(0, |snapshot| snapshot.last.index.0);
        let kept = kept.max(snapshot);
        if kept >= self.stored.last_index().0 {
            return false;
        }
        let log = Some(LogWrite { first: LogIndex(kept + 1), entries: Entries::empty() });
        let write = Persist { sequence: Sequence(0), term_and_vote: None, snapshot: None, log };
        let mut log = recovered.log;
        let Ok(batch) = log.batch(&[write], |_| true) else { return false };
        self.write(&Write::of_batch(self.server, batch));
        self.has_lost_entries = true;
        true
    }

    /// Flips a bit in a written sector, mostly in one of the headers. Some bits have no meaning, such as the padding of
    /// a sector. Returns whether a server would notice.
    fn rot(&mut self, choice: &mut Choice) -> bool {
        let is_written = |sector: &[u8]| sector.iter().take(4).any(|byte| *byte != 0);
        let written = |(file, bytes): (FileName, &[u8])| {
            let places = bytes.chunks(SECTOR).enumerate().filter(|(_, sector)| is_written(sector));
            places.map(|(place, sector)| (file, place * SECTOR, sector.len())).collect::<Vec<_>>()
        };
        let mut sectors: Vec<_> = self.files.iter().flat_map(written).collect();
        if sectors.is_empty() {
            return false;
        }
        // Most sectors are the log's, so the file is drawn first.
        let mut files: Vec<_> = sectors.iter().map(|(file, _, _)| *file).collect();
        files.dedup();
        let file = *choice.pick(&files);
        sectors.retain(|(other, _, _)| *other == file);
        let (_, start, length) = *choice.pick(&sectors);
        let range = if choice.chance_ppm(500_000) { length.min(32) } else { length };
        let place = start + choice.below(range as u64) as usize;
        match self.files.bytes_mut(file).and_then(|bytes| bytes.get_mut(place)) {
            Some(byte) => *byte ^= 1 << choice.below(8),
            None => return false,
        }
        recover(&self.files, self.server, SEGMENT_BYTES).is_err()
    }

    fn term_and_vote(&self) -> Option<TermAndVote> {
        let held = self.stored.term_and_vote;
        Some(TermAndVote { term: held.term.0, voted_for: held.voted_for.map(sim_id) })
    }

    fn last_index(&self) -> u64 {
        self.stored.last_index().0
    }

    fn snapshot_index(&self) -> u64 {
        self.stored.base.index.0
    }

    fn log_entry(&self, index: u64) -> Option<LogEntry> {
        self.stored.entry(LogIndex(index)).map(identify)
    }

    fn changes_log_from(write: &Write) -> Option<u64> {
        let changed = |record: &Record| match record {
            Record::Entries { first, .. } => Some(first.0),
            _ => None,
        };
        match write {
            Write::Batch { records, .. } => records.iter().filter_map(changed).min(),
            // If all of the batch was written after all, it changes the log as the batch does.
            Write::Torn { pieces, .. } => {
                let bodies = pieces.iter().filter_map(|piece| match piece {
                    FileOperation::Write { file, data, .. } if !is_snapshot(*file) => Some(data),
                    _ => None,
                });
                let all: Vec<u8> = bodies.flat_map(|data| data.iter().copied()).collect();
                Record::all_in(&batch_in(&all)?).ok()?.iter().filter_map(changed).min()
            }
            Write::Snapshot { .. } => None,
        }
    }
}

/// The operations that write a new file with this content.
pub(super) fn whole_file(file: FileName, bytes: &Arc<[u8]>) -> [FileOperation; 2] {
    [FileOperation::Create { file, size: 0 }, FileOperation::Write { file, offset: 0, data: bytes.clone() }]
}

/// A random selection of the sectors that these operations write.
fn some_sectors(operations: &[FileOperation], choice: &mut Choice) -> Vec<FileOperation> {
    // How likely each sector is to be written. Crashes near the start or the end of a write matter most.
    let likelihood_ppm = *choice.pick(&[100_000, 500_000, 900_000]);
    let mut pieces = Vec::new();
    for operation in operations {
        match operation {
            FileOperation::Remove { .. } => {
                pieces.extend(choice.chance_ppm(likelihood_ppm).then(|| operation.clone()));
            }
            FileOperation::Write { file, offset, data } => {
                for (place, sector) in data.chunks(SECTOR).enumerate() {
                    if choice.chance_ppm(likelihood_ppm) {
                        let offset = offset + (place * SECTOR) as u64;
                        pieces.push(FileOperation::Write { file: *file, offset, data: sector.into() });
                    }
                }
            }
            // If a file was not created, nothing can be written to it.
            FileOperation::Create { .. } if choice.chance_ppm(likelihood_ppm) => pieces.push(operation.clone()),
            FileOperation::Create { .. } => return pieces,
        }
    }
    pieces
}

/// What the checkers know an entry by.
pub(super) fn identify(entry: &Entry<kvstore_core::Bytes>) -> LogEntry {
    let digest = match &entry.payload {
        Payload::Command(command) => kvstore_core::Command::digest(command),
        Payload::Noop | Payload::Membership(_) => LogEntry::NO_COMMAND,
    };
    LogEntry { term: entry.term.0, digest }
}
