//! Which threads have met a disk error, and have not used the disk successfully since.
//!
//! A *file call* is a sync, a read or a write of a file that the job syncs, or any call that reports a bad disk. Other
//! calls do not count, since a dying process makes them too: it prints or logs a message, reads its sources and symbols
//! for a stack trace, and closes or removes files.

use std::collections::BTreeSet;

use super::{Id, Kernel};

/// The file calls of a job.
#[derive(Default)]
pub(super) struct FileCalls {
    /// The inodes that it has synced, or has tried to.
    synced: BTreeSet<u64>,
    /// When one has last failed.
    failed_ns: Option<u64>,
    has_last_failed: bool,
    /// The threads whose last one has failed.
    failed_threads: BTreeSet<Id>,
}

/// The last time that a job was told that the disk has failed or is full, as seen from its end.
#[derive(Clone, Copy)]
pub(crate) struct DiskError {
    pub(crate) ago_ns: u64,
    /// True if the last file call of the thread that has ended the job has failed.
    pub(crate) is_last_of_thread: bool,
    /// True if the last file call of any of its threads has failed.
    pub(crate) is_last_of_job: bool,
}

impl FileCalls {
    /// Called when `thread` ends the job.
    pub(super) fn last_error(&self, thread: Id, now_ns: u64) -> Option<DiskError> {
        let (is_last_of_thread, is_last_of_job) = (self.failed_threads.contains(&thread), self.has_last_failed);
        Some(DiskError { ago_ns: now_ns - self.failed_ns?, is_last_of_thread, is_last_of_job })
    }

    /// Called when `thread` ends a child of `parent`. That may be a script, which then ends in the same way.
    pub(super) fn pass_on(&mut self, thread: Id, parent: Id) {
        if self.failed_threads.remove(&thread) {
            self.failed_threads.insert(parent);
        }
    }
}

impl Kernel {
    fn file_calls_of(&mut self, thread: Id) -> Option<&mut FileCalls> {
        Some(&mut self.job_of(self.threads.get(&thread)?.process)?.file_calls)
    }

    /// Called when a thread is told that the disk has failed or is full.
    pub(super) fn note_bad_disk(&mut self, thread: Id) {
        let now_ns = self.now_ns;
        let Some(calls) = self.file_calls_of(thread) else { return };
        (calls.failed_ns, calls.has_last_failed) = (Some(now_ns), true);
        calls.failed_threads.insert(thread);
    }

    /// Called when a sync of the thread has succeeded.
    pub(super) fn note_good_disk(&mut self, thread: Id) {
        let Some(calls) = self.file_calls_of(thread) else { return };
        calls.has_last_failed = false;
        calls.failed_threads.remove(&thread);
    }

    /// Called when a thread begins to sync a file.
    pub(super) fn note_sync_of(&mut self, thread: Id, inode: u64) {
        self.file_calls_of(thread).into_iter().for_each(|calls| _ = calls.synced.insert(inode));
    }

    /// Called when a thread has read or written a file on the disk.
    pub(super) fn note_transfer(&mut self, thread: Id, inode: u64) {
        if self.file_calls_of(thread).is_some_and(|calls| calls.synced.contains(&inode)) {
            self.note_good_disk(thread);
        }
    }
}
