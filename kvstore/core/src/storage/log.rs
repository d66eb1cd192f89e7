//! The writer's side: makes batches of what the core wants durable.

use std::collections::VecDeque;
use std::sync::Arc;

use raft_core::{LogIndex, LogPosition, Persist, Snapshot, SnapshotId, SnapshotWrite, TermAndVote};

use super::files::{Batch, FileName, FileOperation};
use super::record::{Record, Running, Staging};
use super::segment::{self, Header, SECTOR};
use crate::bytes::Bytes;
use crate::codec::{Malformed, Write};

/// The log of a server, as far as its writer must know it. One batch is under way at a time: the next may be made when the
/// one before is durable.
#[derive(Clone, Debug)]
pub struct Log {
    pub(super) server: u64,
    /// A segment has this many bytes, unless one batch alone has more.
    pub(super) segment_bytes: u64,
    /// On a disk with little room, new segments have at most this many bytes.
    pub(super) fitting_bytes: u64,
    /// The bytes of all batches that recovery has found, and of those since.
    pub(super) written_bytes: u64,
    /// The segments on disk, oldest first, each with the highest index that it ever held.
    pub(super) segments: VecDeque<(u64, LogIndex)>,
    /// True if the last of them has a batch, and so a checkpoint. A crash may leave only its header.
    pub(super) has_checkpoint: bool,
    /// Where the next batch goes, in the last of them.
    pub(super) offset: u64,
    /// The size of the last of them; 0 where a new one must be begun.
    pub(super) capacity: u64,
    pub(super) next_segment: u64,
    pub(super) next_batch: u64,
    pub(super) term_and_vote: TermAndVote,
    pub(super) base: LogPosition,
    pub(super) snapshot: Option<Arc<Snapshot>>,
    pub(super) staging: Option<Staging>,
    /// The snapshot files on disk.
    pub(super) snapshots: Vec<SnapshotId>,
    /// The index of the latest snapshot that was written beside the log. Its record may still be to come.
    pub(super) own_snapshot_index: LogIndex,
    /// What a crash left without use.
    pub(super) leftovers: Vec<FileName>,
    /// The last entry of the snapshot that another thread is writing. No batch removes a snapshot that ends there.
    pub(super) beside: Option<LogPosition>,
    /// The snapshots that the latest batch removes.
    pub(super) removing: Vec<SnapshotId>,
    /// The last batch that recovery found. It may be in the page cache only.
    pub(super) unproven: Option<Batch>,
}

impl Log {
    /// How many batches the log has had since it began, whether or not their segments are still there.
    pub(crate) fn batches(&self) -> u64 {
        self.next_batch - 1
    }

    /// Lets a log without segments begin with these numbers, so that tests can start just below a limit.
    #[doc(hidden)]
    pub fn begin_numbers_at(&mut self, batch: u64, segment: u64) {
        if self.segments.is_empty() {
            (self.next_batch, self.next_segment) = (batch, segment.max(self.next_segment));
        }
    }

    pub(crate) fn written_bytes(&self) -> u64 {
        self.written_bytes
    }

    /// The size of the next segment.
    pub(crate) fn segment_bytes(&self) -> u64 {
        self.segment_bytes.min(self.fitting_bytes)
    }

    /// Lets new segments take at most an eighth of `free_bytes`. Sizes are powers of two, so the prepared file mostly fits.
    pub(crate) fn fit_segments_to(&mut self, free_bytes: u64) {
        self.fitting_bytes = 1 << (free_bytes / 8).max(64 << 10).ilog2();
        // A size from the command line need not be such a power.
        if free_bytes / 8 >= self.segment_bytes {
            self.fitting_bytes = u64::MAX;
        }
    }

    /// Has the next batch begin a new segment.
    pub(crate) fn end_segment(&mut self) {
        self.capacity = 0;
    }

    /// The last batch that recovery found, to be written again; `None` where there is none, or this was called before.
    ///
    /// The process before this one may have ended during the sync of this batch, or after a failed one. Then the batch is
    /// in the page cache only, and a power failure loses it. A sync alone does not help: after a failed sync, Linux takes the
    /// pages for written. So the same bytes are written to the same place once more. Until that is durable, nothing
    /// may be promised that rests on the log, and no other batch may be begun.
    ///
    /// The size of the segment is durable already, since a segment is synced before its first batch is written. Its name is
    /// durable since [`Directory::open`](super::Directory::open).
    pub(crate) fn take_unproven(&mut self) -> Option<Batch> {
        self.unproven.take()
    }

    /// One batch of all these writes, in their order. Snapshots that `is_in_use` names stay.
    ///
    /// # Errors
    /// Where a snapshot is complete and its bytes are not those that its checksum says.
    pub fn batch(
        &mut self,
        writes: &[Persist<Bytes>],
        is_in_use: impl Fn(SnapshotId) -> bool,
    ) -> Result<Batch, Malformed> {
        let mut batch = Batch::default();
        let mut records = Vec::new();
        let mut highest = LogIndex(0);
        let before = self.checkpoint();
        for write in writes {
            if let Some(term_and_vote) = write.term_and_vote {
                self.term_and_vote = term_and_vote;
                records.push(Record::TermAndVote(term_and_vote));
            }
            if let Some(snapshot) = write.snapshot.as_deref() {
                records.push(self.snapshot_record(snapshot, &mut batch)?);
            }
            if let Some(log) = &write.log {
                highest = highest.max(LogIndex(log.first.0 + log.entries.len() as u64).previous());
                records.push(Record::Entries { first: log.first, entries: log.entries.clone() });
            }
        }
        self.write(&before, &records, highest, &mut batch);
        self.clean_up(is_in_use, &mut batch);
        Ok(batch)
    }

    pub(crate) fn has_several_snapshots(&self) -> bool {
        self.snapshots.len() > 1
    }

    /// A batch that only removes what is without use. `None` if there is nothing.
    pub(crate) fn cleanup(&mut self, is_in_use: impl Fn(SnapshotId) -> bool) -> Option<Batch> {
        let mut batch = Batch::default();
        self.clean_up(is_in_use, &mut batch);
        (!batch.cleanup.is_empty()).then_some(batch)
    }

    fn checkpoint(&self) -> Record {
        Record::Checkpoint {
            term_and_vote: self.term_and_vote,
            base: self.base,
            snapshot: self.snapshot.clone(),
            staged: self.staging.as_ref().map(Staging::record),
        }
    }

    fn snapshot_record(&mut self, write: &SnapshotWrite, batch: &mut Batch) -> Result<Record, Malformed> {
        let (snapshot, offset, data, is_complete) = match write {
            SnapshotWrite::Taken { snapshot, base } => {
                self.base = *base;
                self.snapshot = Some(snapshot.clone());
                self.note_snapshot(snapshot.id());
                // The log has brought all that the leader's snapshot contains, so no further part is staged.
                self.staging.take_if(|staging| staging.snapshot.last.index <= snapshot.last.index);
                return Ok(Record::SnapshotTaken { snapshot: snapshot.clone(), base: *base });
            }
            SnapshotWrite::Chunk { snapshot, offset, data, is_complete } => (snapshot, *offset, data, *is_complete),
        };
        let goes_on = |staging: &mut Staging| staging.snapshot.id() == snapshot.id() && staging.received == offset;
        let mut staging = self.staging.take_if(goes_on);
        let file = FileName::of_snapshot(snapshot.id());
        if staging.is_none() {
            if offset > 0 {
                return Err(Malformed::Nonsense("a part of a snapshot does not follow the one before"));
            }
            batch.files.push(FileOperation::Create { file, size: 0 });
            self.note_snapshot(snapshot.id());
        }
        let mut staging =
            staging.take().unwrap_or_else(|| Staging { snapshot: snapshot.clone(), received: 0, sum: Running::new() });
        if !data.is_empty() {
            batch.files.push(FileOperation::Write { file, offset, data: data.clone() });
        }
        staging.sum.add(data);
        staging.received = offset + data.len() as u64;
        if !is_complete {
            self.staging = Some(staging);
            return Ok(Record::SnapshotPart(self.staging.as_ref().map(Staging::record).ok_or(Malformed::CutShort)?));
        }
        if staging.sum.digest() != snapshot.checksum {
            return Err(Malformed::Checksum);
        }
        self.staging = None;
        self.base = snapshot.last;
        self.snapshot = Some(snapshot.clone());
        Ok(Record::SnapshotInstalled(snapshot.clone()))
    }

    /// A snapshot has been written beside the log.
    pub(crate) fn note_own_snapshot(&mut self, id: SnapshotId) {
        self.own_snapshot_index = id.last.index;
        self.note_snapshot(id);
    }

    pub(super) fn note_snapshot(&mut self, id: SnapshotId) {
        // What a crash left of it is being written over.
        self.leftovers.retain(|file| *file != FileName::of_snapshot(id));
        if !self.snapshots.contains(&id) {
            self.snapshots.push(id);
        }
    }

    /// Whether the latest batch removes a snapshot that ends at `last`. Until that batch is complete, no such snapshot may be
    /// written: it could have the same name.
    pub(crate) fn removes_snapshot_at(&self, last: LogPosition) -> bool {
        self.removing.iter().any(|id| id.last == last)
    }

    /// The last entry of the snapshot that is being written beside the log.
    pub(crate) fn beside(&self) -> Option<LogPosition> {
        self.beside
    }

    /// Notes that such a snapshot is begun, or with `None` that it has ended.
    pub(crate) fn set_beside(&mut self, last: Option<LogPosition>) {
        self.beside = last;
    }

    /// Appends `records` in a batch of their own, to a new segment where the last has no room.
    fn write(&mut self, before: &Record, records: &[Record], highest: LogIndex, batch: &mut Batch) {
        let body = body(None, records);
        if self.offset + segment::extent(body.len()) as u64 <= self.capacity {
            let mut sectors = Vec::new();
            let (number, last) = match self.segments.back_mut() {
                Some(last) => (last.0, &mut last.1),
                None => return,
            };
            *last = highest.max(*last);
            segment::write_batch(number, self.next_batch, &body, &mut sectors);
            self.push(number, sectors, batch);
            return;
        }
        let body = self::body(Some(before), records);
        let number = self.next_segment;
        let header = Header {
            segment: number,
            server: self.server,
            first_batch: self.next_batch,
            previous: self.segments.back().map_or(0, |(last, _)| *last),
            previous_end: if self.segments.is_empty() { 0 } else { self.offset },
        };
        let mut sectors = header.encode();
        segment::write_batch(number, self.next_batch, &body, &mut sectors);
        self.capacity = self.segment_bytes().max(sectors.len() as u64).next_multiple_of(SECTOR as u64);
        self.offset = 0;
        self.next_segment += 1;
        self.segments.push_back((number, highest));
        self.has_checkpoint = true;
        batch.log.push(FileOperation::Create { file: FileName::Segment(number), size: self.capacity });
        self.push(number, sectors, batch);
    }

    fn push(&mut self, segment: u64, sectors: Vec<u8>, batch: &mut Batch) {
        let (file, offset) = (FileName::Segment(segment), self.offset);
        self.offset += sectors.len() as u64;
        self.written_bytes += sectors.len() as u64;
        self.next_batch += 1;
        batch.log.push(FileOperation::Write { file, offset, data: sectors.into() });
    }

    /// What the batch, once durable, leaves without use: segments whose entries are all compacted, and snapshots.
    fn clean_up(&mut self, is_in_use: impl Fn(SnapshotId) -> bool, batch: &mut Batch) {
        let is_written = |id: SnapshotId| Some(id.last) == self.beside;
        let leftovers = self.leftovers.extract_if(.., |file| !file.snapshot().is_some_and(is_written));
        batch.cleanup.extend(leftovers.map(|file| FileOperation::Remove { file }));
        // Without a later checkpoint, an old segment is the only record of the term, the vote and the snapshot.
        while self.has_checkpoint
            && self.segments.len() > 1
            && let Some(&(number, highest)) = self.segments.front()
            && highest <= self.base.index
        {
            self.segments.pop_front();
            batch.cleanup.push(FileOperation::Remove { file: FileName::Segment(number) });
        }
        let latest = self.snapshot.as_ref().map(|snapshot| snapshot.id());
        let staged = self.staging.as_ref().map(|staging| staging.snapshot.id());
        let at = latest.map_or(LogIndex(0), |latest| latest.last.index);
        self.snapshots.retain(|id| {
            let awaits_record = at < id.last.index && id.last.index <= self.own_snapshot_index;
            let is_needed = Some(*id) == latest || Some(*id) == staged || is_in_use(*id) || awaits_record;
            let stays = is_needed || is_written(*id);
            if !stays {
                batch.cleanup.push(FileOperation::Remove { file: FileName::of_snapshot(*id) });
            }
            stays
        });
        self.removing = batch.cleanup.iter().filter_map(|operation| operation.file().snapshot()).collect();
    }
}

fn body(checkpoint: Option<&Record>, records: &[Record]) -> Vec<u8> {
    let mut body = Vec::with_capacity(SECTOR);
    body.integer((records.len() + usize::from(checkpoint.is_some())) as u64);
    checkpoint.into_iter().chain(records).for_each(|record| record.encode(&mut body));
    body
}
