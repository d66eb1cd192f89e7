//! What survives a crash: written by the subject, and read by the checkers.

use std::fmt::Debug;

use super::observation::{LogEntry, TermAndVote};
use crate::base::Choice;
use crate::model::plan::WriteKind;

/// What survives a crash of a node.
///
/// Most subjects need only [`write`](Disk::write). A Raft also implements the functions that return its durable term,
/// vote and log, so that the checkers can verify them.
///
/// A power failure leaves only durable writes. A killed process leaves more: its writes are still in the page cache of
/// the machine, even if they were not synced. A disk that sets [`HAS_CACHE`](Disk::HAS_CACHE) distinguishes the two.
/// Then [`Subject::start`](crate::Subject::start) reads the cache, while the functions for the checkers return only
/// what is durable.
///
/// # Every state must be one to start from
///
/// If a `Disk` exposes the log of a Raft, the simulator inspects that log after each write. A missing entry, or one
/// that follows the wrong entry, is not yet a failure, since your `start` may repair the log. To find out, the
/// simulator crashes the server at that point, and the checkers check the state that the server loads. The simulator
/// does so up to three times, and only in runs whose crashes lose writes. A second crash during the repair is rare, so
/// a bug that needs one can take thousands of seeds.
///
/// A `Disk` should expose the term, the vote and the entries that `start` would load from it, because most checkers
/// rely on what it exposes. Only `durability` and `promises` look further. Before they fail a run for a missing vote or
/// entry, they call `start` on a copy of the disk, and accept what `start` recovers.
pub trait Disk: Clone + Default + Debug {
    /// One write. After a power failure the disk has all of it, none of it, or the part that [`torn`](Disk::torn)
    /// returns.
    type Write: Clone + Debug;

    /// True if the disk implements [`cache`](Disk::cache), [`has_cached`](Disk::has_cached) and
    /// [`lose_cache`](Disk::lose_cache). By default a killed process leaves the same as a power failure.
    const HAS_CACHE: bool = false;

    /// True only for the drive of `sim::fs`, which its node changes directly.
    #[doc(hidden)]
    const HAS_FILES: bool = false;

    /// True if some writes are [compound](Disk::is_compound).
    const HAS_COMPOUND_WRITES: bool = false;

    /// True if `write` takes several steps, such as creating, filling and removing files. Such writes are rare, so runs
    /// with torn writes time crashes to hit them, and to hit the recovery afterwards. [`torn`](Disk::torn) should be
    /// able to cut such a write after any of its steps.
    ///
    /// It is called only if [`HAS_COMPOUND_WRITES`](Disk::HAS_COMPOUND_WRITES) is true.
    ///
    /// `sim/tests/harness/hoarder.rs` has an example.
    fn is_compound(write: &Self::Write) -> bool {
        let _ = write;
        false
    }

    /// The kinds of write that [`is_of_kind`](Disk::is_of_kind) tells apart. Faults aim at each of them equally often,
    /// however rare its writes are. Two runs in five do so, if their writes take time. They crash the node before,
    /// between or just after such writes, tear them, fail them, or stall them so that the next input meets the open
    /// write.
    ///
    /// The other interfaces have these kinds:
    ///
    /// - `sim::raft`, and the adapters for `raft-core` and openraft: a vote, an append, a truncation, a snapshot, a
    ///   compaction, and a membership change.
    /// - Files of `sim::fs`: the sync of a file or a folder, and the first sync after a rename, a truncation or a
    ///   removal.
    /// - Real servers: system calls that are rare, that sync, or that cut or remove a file.
    const WRITE_KINDS: &'static [WriteKind] = &[];

    /// True if `write` is of this `kind`, which is one of [`WRITE_KINDS`](Disk::WRITE_KINDS). It is called when the
    /// write starts, so the disk has neither this write nor other unfinished ones.
    fn is_of_kind(&self, write: &Self::Write, kind: WriteKind) -> bool {
        let _ = (write, kind);
        false
    }

    /// Applies a write, which is durable from now on.
    fn write(&mut self, write: &Self::Write);

    /// Applies a write that was unfinished when the process was killed. The next start finds it, but it is not durable.
    fn cache(&mut self, write: &Self::Write) {
        let _ = write;
    }

    /// True if the next start would find a write that is not durable.
    fn has_cached(&self) -> bool {
        false
    }

    /// Called when the power fails. Drops every cached write that is not durable.
    fn lose_cache(&mut self) {}

    /// Takes the place of [`lose_cache`](Disk::lose_cache) for a disk that [has files](Disk::HAS_FILES). `seed` decides
    /// what is left.
    #[doc(hidden)]
    fn lose_power(&mut self, seed: u64) {
        let _ = seed;
    }

    /// Returns the part of `write` that reaches the disk if a crash interrupts it. Draw the cut from `choice`. `None`,
    /// the default, if nothing reaches the disk.
    fn torn(write: &Self::Write, choice: &mut Choice) -> Option<Self::Write> {
        let _ = (write, choice);
        None
    }

    /// Removes every log entry after index `kept`, although it was reported as durable. This simulates a disk that
    /// loses synced writes. Returns true if there was such an entry. By default it does nothing.
    fn lose_log_after(&mut self, kept: u64) -> bool {
        let _ = kept;
        false
    }

    /// Damages a record on the disk. `choice` decides which. Returns true if there was a record to damage; by default
    /// there is none. A node that finds a damaged record must refuse to start.
    fn rot(&mut self, choice: &mut Choice) -> bool {
        let _ = choice;
        false
    }

    /// Replaces the disk of a node that is down by an `earlier` copy, or else by an empty one.
    #[doc(hidden)]
    fn replace(&mut self, earlier: Option<Self>) {
        *self = earlier.unwrap_or_default();
    }

    /// Sizes that must level off in long runs, such as `("snapshot files", 2)`.
    fn sizes(&self) -> Vec<(&'static str, u64)> {
        Vec::new()
    }

    /// The term and vote of a Raft that are durable.
    fn term_and_vote(&self) -> Option<TermAndVote> {
        None
    }

    /// The index of the last durable log entry. At least [`snapshot_index`](Disk::snapshot_index).
    fn last_index(&self) -> u64 {
        0
    }

    /// The last index that the durable snapshot covers. A restarted node continues from there. 0 where there is no
    /// snapshot.
    fn snapshot_index(&self) -> u64 {
        0
    }

    /// The durable log entry at `index`. `None` where a snapshot has replaced it.
    fn log_entry(&self, index: u64) -> Option<LogEntry> {
        let _ = index;
        None
    }

    /// The first index at which `write` changes the durable log. Replacing entries by a snapshot of them is no change.
    fn changes_log_from(write: &Self::Write) -> Option<u64> {
        let _ = write;
        None
    }

    /// True if `write` stores a snapshot. Only [`Synchronous`](super::Synchronous) needs it, for a node that commits
    /// entries and compacts them in one step: the checkers must see the commit before a crash can keep the snapshot.
    fn stores_snapshot(write: &Self::Write) -> bool {
        let _ = write;
        false
    }
}

/// A list of records: each write adds one.
impl<Record: Clone + Debug> Disk for Vec<Record> {
    type Write = Record;

    fn write(&mut self, record: &Record) {
        self.push(record.clone());
    }
}

/// For nodes that store nothing.
impl Disk for () {
    type Write = ();

    fn write(&mut self, (): &()) {}
}
