//! When the replica takes a snapshot, how much log it keeps behind one, and how it restores one.

use raft_core::{
    Entry, Flow, Input as CoreInput, LogIndex, LogPosition, Payload, Persist, Raft, Snapshot, SnapshotId, SnapshotWrite,
};
use rand_chacha::rand_core::Rng;

use super::{Output, Replica, Writing};
use crate::bytes::Bytes;
use crate::limits::Limit;
use crate::storage::Files;

/// When the replica takes a snapshot by itself.
///
/// A snapshot is due once the log applied since the last one is long, in entries or in bytes, and has at least
/// `growth_percent` of the last snapshot's bytes. It is also due once clients have deleted most of the last snapshot's data.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SnapshotPolicy {
    /// The log is long after this many entries, or after 4 MiB. `None`: the replica takes no snapshot by itself.
    pub entries: Option<u64>,
    /// The least size of the log, in percent of the last snapshot's size. At 100, the disk writes at most twice the bytes of the log,
    /// however large the state is.
    pub growth_percent: u64,
}

/// The log applied since the last snapshot is long once it has this many bytes, however few entries these are.
const LONG_LOG_BYTES: Limit = Limit::new("limit_of_log_bytes", 4 << 20, 600);
/// The limit in bytes on the entries that stay in the log behind a small snapshot.
pub(super) const LEAST_TRAILING_BYTES: Limit = Limit::new("limit_of_trailing_bytes", 2 << 20, 100);
/// Behind a large snapshot, this fraction of its size may stay in the log: a follower that needs no more than that is spared the
/// whole snapshot.
const TRAILING_FRACTION: u64 = 4;
/// While a follower catches up, this many bytes of entries may stay in the log for it. With less, steady large writes would
/// compact the next entry that it needs before it has installed a snapshot, and it would get one snapshot after the other.
const MAX_CATCHING_UP_BYTES: Limit = Limit::new("limit_of_catch_up_bytes", 16 << 20, 200);

/// How many bytes of commands, or of a snapshot, a write puts on the disk.
pub(super) fn data_bytes(write: &Persist<Bytes>) -> usize {
    let of_snapshot = match write.snapshot.as_deref() {
        Some(SnapshotWrite::Chunk { data, .. }) => data.len(),
        _ => 0,
    };
    let of_log = write.log.iter().flat_map(|log| log.entries.iter()).map(|entry| match &entry.payload {
        Payload::Command(command) => command.len(),
        Payload::Noop | Payload::Membership(_) => 0,
    });
    of_snapshot + of_log.sum::<usize>()
}

/// The bytes of the entries that are in the log, and in the snapshot too.
pub(super) fn trailing_bytes<R>(raft: &Raft<Bytes, R>) -> u64 {
    raft.log().slice(LogIndex(0)..=raft.snapshot_index()).iter().map(Entry::size_bytes).sum()
}

impl<F: Files, R: Rng> Replica<F, R> {
    /// The snapshots whose files must stay for a follower that they are being sent to. A follower that may be down for
    /// long keeps no file that is much larger than the latest snapshot, nor one whose room writes need. It gets the
    /// latest one.
    pub(super) fn sent_snapshots(&self) -> Vec<SnapshotId> {
        let most_bytes = 2 * self.raft.snapshot().map_or(0, |latest| latest.size) + LONG_LOG_BYTES.get();
        let sent = self.raft.progress().filter_map(|(follower, progress)| match progress.flow() {
            Flow::Snapshot(transfer) if self.has_room_to_wait_for(follower) => Some(transfer.snapshot().id()),
            _ => None,
        });
        sent.filter(|id| id.size <= most_bytes && self.raft.snapshots_in_use().any(|used| used == *id)).collect()
    }

    /// A batch removes the files that it leaves without use. But a follower may let go of a snapshot later, and on a
    /// full disk no write comes that would remove it then.
    pub(super) fn remove_unused_snapshots(&mut self, outputs: &mut Vec<Output>) {
        if !self.log.has_several_snapshots() {
            return;
        }
        let sent = self.sent_snapshots();
        if let Some(batch) = self.log.cleanup(|id| sent.contains(&id)) {
            self.writing = Some(Writing::Cleanup);
            outputs.push(Output::Write(batch));
        }
    }

    pub(super) fn take_snapshot_if_due(&mut self, outputs: &mut Vec<Output>) {
        let Some(entries) = self.policy.entries else { return };
        let (previous, size) = self.raft.snapshot().map_or((0, 0), |snapshot| (snapshot.last.index.0, snapshot.size));
        if self.applied.0 >= previous + entries && self.has_log_grown(size) {
            self.take_snapshot(outputs);
        }
    }

    /// Takes a snapshot that is due by bytes, however few entries were applied. [`flush`](Self::flush) calls it: what became due
    /// while another snapshot was being stored must not wait for the next command.
    pub(super) fn take_snapshot_if_large(&mut self, outputs: &mut Vec<Output>) {
        if self.policy.entries.is_none() || self.log.beside().is_some() {
            return;
        }
        let state_bytes = self.machine.size_bytes();
        // What the last snapshot cost no longer matters once the next one is smaller.
        let size = self.raft.snapshot().map_or(0, |snapshot| snapshot.size.min(state_bytes));
        let is_log_long = LONG_LOG_BYTES.is_reached_by(self.applied_bytes) && self.has_log_grown(size);
        let is_mostly_deleted = LONG_LOG_BYTES.is_reached_by(self.snapshot_state_bytes.saturating_sub(2 * state_bytes));
        if is_log_long || is_mostly_deleted {
            self.take_snapshot(outputs);
        }
    }

    fn has_log_grown(&self, snapshot_size: u64) -> bool {
        self.applied_bytes >= snapshot_size / 100 * self.policy.growth_percent
    }

    /// Takes a snapshot that had to wait, or that the disk needs. The policy does not apply: nothing else frees any room.
    pub(super) fn take_owed_snapshot(&mut self, outputs: &mut Vec<Output>) {
        let needs_room = self.needs_snapshot_for_room();
        // A snapshot needs a later entry than the last one has, and a full disk admits none of a client.
        self.ticks.is_wanted = needs_room && !self.is_new_snapshot(self.applied) && self.machine.has_transactions();
        if std::mem::take(&mut self.owes_snapshot) || needs_room {
            self.take_snapshot(outputs);
        }
    }

    /// True if a snapshot up to `index` would be later than the latest one, or would replace that one's damaged file.
    fn is_new_snapshot(&self, index: LogIndex) -> bool {
        let is_damaged = |latest: &Snapshot| latest.last.index == index && self.transfers.damaged == Some(latest.id());
        self.raft.snapshot_index() < index || self.raft.snapshot().is_some_and(|latest| is_damaged(latest))
    }

    pub(super) fn take_snapshot(&mut self, outputs: &mut Vec<Output>) {
        let index = self.applied;
        if self.log.beside().is_some() || !self.is_new_snapshot(index) {
            return;
        }
        let Some(term) = self.raft.log().term_at(index) else { return };
        let last = LogPosition { index, term };
        // The snapshot is written on another thread than the batch, and may overtake it.
        let may_be_removed = self.writing.is_some() && self.log.removes_snapshot_at(last);
        self.owes_snapshot = may_be_removed || !self.has_room_for_snapshot();
        if self.owes_snapshot {
            return;
        }
        self.log.set_beside(Some(last));
        self.written_at_snapshot = self.log.written_bytes();
        if self.is_short_of_room() {
            // Only whole segments are removed.
            self.log.end_segment();
        }
        self.applied_bytes = 0;
        self.snapshot_state_bytes = self.machine.size_bytes();
        outputs.push(Output::StoreSnapshot { last, machine: self.machine.clone() });
    }

    /// Returns the core's input for a snapshot that is durable in its file; `None` if the leader has sent a later one meanwhile.
    pub(super) fn snapshot_stored(&mut self, last: LogPosition, size: u64, sum: u64) -> Option<CoreInput<Bytes>> {
        self.log.set_beside(None);
        let catching_up = self.catching_up_bytes(last.index, size);
        // A follower without room for the entries may still have room for the snapshot.
        self.raft.limit_trailing_bytes(match self.shortest_room() {
            Some(room) => catching_up.min(room.max(LEAST_TRAILING_BYTES.get() / 4)),
            None => catching_up.max(LEAST_TRAILING_BYTES.get()).max(size / TRAILING_FRACTION),
        });
        let id = SnapshotId { last, size, checksum: sum };
        self.log.note_own_snapshot(id);
        // One that the leader sent may have come in between.
        let is_new = self.is_new_snapshot(last.index);
        self.transfers.note_stored(id);
        is_new.then_some(CoreInput::SnapshotTaken { last_index: last.index, size, checksum: sum })
    }

    /// The snapshot of [`Output::StoreSnapshot`] did not fit on the disk, and has left no file. It is taken again once there is room.
    #[doc(hidden)]
    pub fn abandon_snapshot(&mut self) {
        self.log.set_beside(None);
        self.owes_snapshot = true;
    }

    /// How many bytes of entries up to `last` the followers still need that are catching up. A follower that needs more than the
    /// limit, and more than the new snapshot has, does not count: it gets that snapshot.
    fn catching_up_bytes(&self, last: LogIndex, snapshot_size: u64) -> u64 {
        let log = self.raft.log();
        let fits = |bytes: &u64| !MAX_CATCHING_UP_BYTES.is_exceeded_by(*bytes) || *bytes <= snapshot_size;
        let bytes_after = |position: LogIndex| {
            let mut sizes = log.slice(position.next()..=last).iter().map(Entry::size_bytes);
            sizes.try_fold(0, |sum, size| Some(sum + size).filter(fits))
        };
        let positions =
            self.raft.positions_of_reachable_followers().chain(self.raft.positions_of_catching_up_followers());
        positions.filter(|position| *position >= log.base().index).filter_map(bytes_after).max().unwrap_or(0)
    }

    /// The state machine of the snapshot that the leader sent takes the place of this node's own.
    pub(super) fn restore(&mut self, snapshot: &Snapshot, outputs: &mut Vec<Output>) {
        // Only an empty snapshot is installed without a check, and no state has one.
        let Some(machine) = self.checking.accepted.take() else {
            return self.stop(format!("the snapshot of {} is empty", snapshot.last.index), outputs);
        };
        (self.discard)(Box::new(std::mem::replace(&mut self.machine, machine)));
        self.applied = snapshot.last.index;
        self.results.clear();
        if let Some(outbox) = &mut self.outbox {
            outbox.note_restored();
        }
        self.applied_bytes = 0;
        self.written_at_snapshot = self.log.written_bytes();
        self.snapshot_state_bytes = self.machine.size_bytes();
        outputs.push(Output::Restored { last: snapshot.last });
    }
}

#[cfg(test)]
pub(super) mod tests {
    use std::sync::Arc;

    use raft_core::{Config, NodeId};
    use rand_chacha::ChaCha8Rng;
    use rand_chacha::rand_core::SeedableRng;

    use super::*;
    use crate::checksum;
    use crate::command::{Condition, Operation};
    use crate::replica::{Clock, Input, Outcome, Request};
    use crate::storage::{FileName, FileOperation, MemoryFiles, recover};

    const MIB: u64 = 1 << 20;

    pub(in crate::replica) fn put(key: u64, bytes: u64) -> Operation {
        let (key, value) = (key.to_string().as_str().into(), vec![b'x'; bytes as usize].into());
        Operation::Put { key, value, condition: Condition::Always, wants_old: false }
    }

    /// A cluster of one server, on a disk that is always done at once.
    pub(in crate::replica) struct Alone {
        pub(in crate::replica) replica: Replica<MemoryFiles, ChaCha8Rng>,
        pub(in crate::replica) clock: Clock,
        next_request: u64,
        last_outcome: Option<Outcome>,
        /// The most bytes that the log had in memory, and that all files had.
        most_log_bytes: u64,
        most_file_bytes: u64,
    }

    impl Alone {
        pub(in crate::replica) fn start() -> Self {
            let files = MemoryFiles::default();
            let recovered = recover(&files, 1, MIB).expect("an empty disk");
            let policy = SnapshotPolicy { entries: Some(100_000), growth_percent: 100 };
            let config = Config { trailing_entries: 10_000, ..Config::new(NodeId(1), vec![NodeId(1)]) };
            let clock = Clock { now: raft_core::Time(0), wall_ms: 0 };
            let rng = ChaCha8Rng::seed_from_u64(1);
            let replica = Replica::new(&config, policy, recovered, files, clock.now, rng).expect("a first start");
            let mut alone =
                Self { replica, clock, next_request: 0, last_outcome: None, most_log_bytes: 0, most_file_bytes: 0 };
            alone.clock.now = alone.replica.next_deadline().expect("an election timeout");
            alone.step(Input::DeadlineReached);
            alone
        }

        pub(in crate::replica) fn step(&mut self, input: Input) {
            let mut inputs = vec![input];
            while let Some(input) = inputs.pop() {
                let mut outputs = Vec::new();
                self.replica.step(self.clock, input, &mut outputs);
                self.replica.flush(self.clock, &mut outputs);
                for output in outputs {
                    match output {
                        Output::Write(batch) => {
                            self.replica.files_mut().carry_out_all(&batch);
                            inputs.push(Input::Written);
                        }
                        Output::StoreSnapshot { last, machine } => {
                            let data: Arc<[u8]> = machine.snapshot().into();
                            let (size, checksum) = (data.len() as u64, checksum(&data));
                            let file = FileName::of_snapshot(SnapshotId { last, size, checksum });
                            self.replica.files_mut().carry_out(&FileOperation::Write { file, offset: 0, data });
                            inputs.insert(0, Input::SnapshotStored { last, size, checksum });
                        }
                        Output::Answer { outcome, .. } => self.last_outcome = Some(outcome),
                        Output::Stop(reason) => panic!("{reason}"),
                        _ => {}
                    }
                }
            }
            self.most_log_bytes = self.most_log_bytes.max(self.log_bytes());
            self.most_file_bytes = self.most_file_bytes.max(self.file_bytes());
        }

        pub(in crate::replica) fn request(&mut self, request: Request) -> Outcome {
            self.next_request += 1;
            self.step(Input::Request { id: self.next_request, request });
            self.last_outcome.take().expect("an answer")
        }

        fn ask(&mut self, operation: Operation) {
            self.request(Request::Command { stamp: None, trace: 0, operation });
        }

        pub(in crate::replica) fn put(&mut self, key: u64, bytes: u64) {
            self.ask(put(key, bytes));
        }

        fn log_bytes(&self) -> u64 {
            let log = self.replica.raft().log();
            let size = |payload: &Payload<Bytes>| match payload {
                Payload::Command(command) => command.len() as u64,
                _ => 0,
            };
            log.slice(LogIndex(0)..=log.last_index()).iter().map(|entry| size(&entry.payload)).sum()
        }

        fn file_bytes(&mut self) -> u64 {
            self.replica.files_mut().iter().map(|(_, bytes)| bytes.len() as u64).sum()
        }
    }

    #[test]
    fn log_and_disk_stay_small_however_often_one_large_value_is_replaced() {
        let mut alone = Alone::start();
        (0..100).for_each(|_| alone.put(1, MIB));
        assert!(alone.most_log_bytes < 8 * MIB, "{}", alone.most_log_bytes);
        assert!(alone.most_file_bytes < 16 * MIB, "{}", alone.most_file_bytes);
    }

    #[test]
    fn a_snapshot_of_a_large_state_waits_for_as_many_bytes_of_log() {
        let mut alone = Alone::start();
        (0..40).for_each(|key| alone.put(key, MIB));
        let before = alone.replica.raft().snapshot().expect("a snapshot").clone();
        assert!(before.size >= 16 * MIB, "{}", before.size);
        (0..before.size / MIB - 8).for_each(|key| alone.put(key, MIB / 2));
        assert_eq!(alone.replica.raft().snapshot().map(|latest| latest.last), Some(before.last));
    }

    #[test]
    fn the_log_behind_a_snapshot_has_2_mib_or_a_quarter_of_the_snapshot() {
        const VALUE: u64 = MIB / 16;
        for (state_mib, limit) in [(0, 2 * MIB), (12, 3 * MIB)] {
            let mut alone = Alone::start();
            (1..=state_mib).for_each(|key| alone.put(key, MIB));
            (0..60).for_each(|_| alone.put(0, VALUE));
            alone.step(Input::TakeSnapshot);
            assert!((limit - VALUE..=limit + VALUE / 4).contains(&alone.log_bytes()), "{}", alone.log_bytes());
        }
    }

    #[test]
    fn deleted_values_leave_the_disk_without_further_writes() {
        let mut alone = Alone::start();
        (0..40).for_each(|key| alone.put(key, MIB));
        alone.ask(Operation::Remove { keys: (0..40).map(|key: u64| key.to_string().as_str().into()).collect() });
        assert!(alone.file_bytes() < 8 * MIB, "{}", alone.file_bytes());
        assert!(alone.log_bytes() < 8 * MIB, "{}", alone.log_bytes());
    }

    #[test]
    fn many_large_commands_at_once_make_no_large_segment() {
        let mut alone = Alone::start();
        for id in 1..=16 {
            let request = Request::Command { stamp: None, trace: 0, operation: put(id, MIB) };
            alone.replica.step(alone.clock, Input::Request { id, request }, &mut Vec::new());
        }
        alone.step(Input::TakeSnapshot);
        assert_eq!(alone.replica.machine().len(), 16);
        let largest = alone.replica.files_mut().iter().filter(|(file, _)| matches!(file, FileName::Segment(_)));
        let largest = largest.map(|(_, bytes)| bytes.len() as u64).max();
        assert!(largest < Some(4 * MIB), "{largest:?}");
    }

    /// A server whose first batch is still to be made, and whose disk has a snapshot that the log does not name.
    fn restarted_with_a_leftover() -> (Alone, FileName) {
        let mut alone = Alone::start();
        alone.put(1, 10);
        let raft = alone.replica.raft();
        let last = LogPosition { index: raft.last_applied(), term: raft.term() };
        let (machine, mut files) = (alone.replica.machine.clone(), alone.replica.files.clone());
        let data: Arc<[u8]> = machine.snapshot().into();
        let file = FileName::of_snapshot(SnapshotId { last, size: data.len() as u64, checksum: checksum(&data) });
        files.carry_out(&FileOperation::Write { file, offset: 0, data });
        alone.replica.log = recover(&files, 1, MIB).expect("its own files").log;
        (alone, file)
    }

    /// Begins a batch, and returns whether it removes `file`.
    fn begin_batch(alone: &mut Alone, file: FileName) -> bool {
        let (request, mut outputs) = (Request::Command { stamp: None, trace: 0, operation: put(2, 1) }, Vec::new());
        alone.replica.step(alone.clock, Input::Request { id: 9, request }, &mut outputs);
        alone.replica.flush(alone.clock, &mut outputs);
        let [Output::Write(batch)] = outputs.as_slice() else { panic!("{outputs:?}") };
        batch.cleanup.contains(&FileOperation::Remove { file })
    }

    #[test]
    fn a_snapshot_waits_for_the_batch_that_removes_its_leftover() {
        let (mut alone, file) = restarted_with_a_leftover();
        assert!(begin_batch(&mut alone, file));
        let mut outputs = Vec::new();
        alone.replica.step(alone.clock, Input::TakeSnapshot, &mut outputs);
        alone.replica.flush(alone.clock, &mut outputs);
        assert!(outputs.is_empty(), "{outputs:?}");
        alone.step(Input::Written);
        assert!(alone.replica.raft().snapshot().is_some());
    }

    #[test]
    fn no_batch_removes_the_leftover_of_a_snapshot_that_is_being_written() {
        let (mut alone, file) = restarted_with_a_leftover();
        alone.replica.step(alone.clock, Input::TakeSnapshot, &mut Vec::new());
        assert!(!begin_batch(&mut alone, file));
    }

    #[test]
    fn a_command_reaches_the_core_while_a_removal_of_files_hangs() {
        let mut alone = Alone::start();
        let before = alone.replica.raft().log().last_index();
        alone.replica.writing = Some(Writing::Cleanup);
        alone.step(Input::Request { id: 9, request: Request::Command { stamp: None, trace: 0, operation: put(2, 1) } });
        assert_eq!(alone.replica.raft().log().last_index(), before.next());
        assert_eq!(alone.last_outcome, None);
        alone.step(Input::Written);
        assert!(alone.last_outcome.is_some());
    }

    #[test]
    fn a_policy_without_entries_takes_no_snapshot_by_itself() {
        let mut alone = Alone::start();
        alone.replica.policy.entries = None;
        (0..20).for_each(|_| alone.put(1, MIB));
        assert!(alone.replica.raft().snapshot().is_none());
    }
}
