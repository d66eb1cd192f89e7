//! The thread that writes the log. An fsync takes long, and all writes that come meanwhile go into the next batch.

use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};
use std::{fs, io};

use raft_core::{LogPosition, SnapshotId};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tracing::{debug, error, info, warn};

use super::file_guard::FileGuard;
use super::metrics::Metrics;
use super::node::now;
use super::reserve::{Reserve, is_full};
use crate::StateMachine;
use crate::checksum;
use crate::replica::check_snapshot;
use crate::storage::{Batch, Directory, DirectoryReader, FileName, Recovered, is_temporary};

/// How often the thread checks that all files are still there, and measures the free space.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// How often it tries to make a missing reserve.
const REPLENISH_INTERVAL: Duration = Duration::from_secs(10);
/// How long the disk counts as full after a snapshot did not fit.
const FULL_FOR: Duration = Duration::from_secs(2);
/// The free space of a file system that does not tell it.
const UNKNOWN_BYTES: u64 = 1 << 60;
/// How long a stopping server waits for the last check. Its disk may hang.
const SLOWEST_CHECK: Duration = Duration::from_secs(2);

/// What the disk reports to the replica's thread.
#[derive(Debug)]
pub(super) enum Done {
    Written {
        took: Duration,
    },
    /// The free bytes on the disk.
    Free(u64),
    SnapshotStored {
        last: LogPosition,
        size: u64,
        checksum: u64,
    },
    /// The snapshot did not fit on the disk.
    SnapshotAbandoned,
    /// The state in the leader's snapshot, or what is wrong with that.
    SnapshotChecked(Box<Result<StateMachine, String>>),
    Failed(io::Error),
    /// Somebody has deleted or changed a file. [`Disk::find_loss`] says which.
    FilesLost,
}

#[derive(Debug)]
enum Order {
    Write(Batch),
    /// Check all files, and reply with what is lost.
    Check(mpsc::Sender<Option<String>>),
    /// Report that a snapshot did not fit.
    AbandonSnapshot,
}

/// A handle on the thread, which ends when the handle is dropped.
#[derive(Debug)]
pub(super) struct Disk {
    orders: mpsc::Sender<Order>,
    reader: DirectoryReader,
    done: UnboundedSender<Done>,
}

impl Disk {
    /// Starts the thread, and returns the channel of its reports.
    #[expect(clippy::disallowed_methods, reason = "a real disk")]
    pub(super) fn start(directory: Directory, metrics: Arc<Metrics>) -> (Self, UnboundedReceiver<Done>) {
        let (orders, waiting) = mpsc::channel();
        let (done, reports) = unbounded_channel();
        let disk = Self { orders, reader: directory.reader(), done: done.clone() };
        let (guard, reserve) = (FileGuard::new(directory.reader()), Reserve::new(disk.reader.path()));
        let mut writer = Writer { directory, guard, reserve, done, metrics, stuck: None, full_until: None };
        // The size of the first segment depends on it.
        writer.report_free_bytes();
        std::thread::spawn(move || writer.run(&waiting));
        (disk, reports)
    }

    /// Begins to write a batch. Returns `false` if the thread is gone.
    pub(super) fn write(&self, batch: Batch) -> bool {
        self.orders.send(Order::Write(batch)).is_ok()
    }

    /// Says which file somebody has deleted or changed, if any. A server asks this before it stops, for whatever reason.
    pub(super) fn find_loss(&self) -> Option<String> {
        let (reply, loss) = mpsc::channel();
        self.orders.send(Order::Check(reply)).ok()?;
        loss.recv_timeout(SLOWEST_CHECK).ok()?
    }

    /// Has the thread list the files now, so that it knows a new snapshot before the log relies on it.
    pub(super) fn note_new_files(&self) {
        // The next regular check reports a loss.
        let _ = self.orders.send(Order::Check(mpsc::channel().0));
    }

    /// Checks the leader's snapshot, on a thread of its own.
    #[expect(clippy::disallowed_methods, reason = "a real disk")]
    pub(super) fn check_snapshot(&self, id: SnapshotId) {
        let (reader, done) = (self.reader.clone(), self.done.clone());
        // The server may have stopped meanwhile.
        std::thread::spawn(move || drop(done.send(Done::SnapshotChecked(Box::new(check_snapshot(&reader, id))))));
    }

    /// Stores a snapshot beside the log, on a thread of its own.
    #[expect(clippy::disallowed_methods, reason = "a real disk")]
    pub(super) fn store_snapshot(&self, last: LogPosition, machine: StateMachine) {
        let (reader, done, orders) = (self.reader.clone(), self.done.clone(), self.orders.clone());
        std::thread::spawn(move || {
            let bytes = machine.snapshot();
            drop(machine);
            let (size, checksum) = (bytes.len() as u64, checksum(&bytes));
            let file = FileName::Snapshot { index: last.index.0, term: last.term.0, size, checksum };
            let report = match reader.write_beside(file, &bytes) {
                Ok(()) => Done::SnapshotStored { last, size, checksum },
                Err(error) if is_full(&error) => {
                    warn!(%error, size, "the disk is too full for a snapshot; it is taken again later");
                    return drop(orders.send(Order::AbandonSnapshot));
                }
                Err(error) => Done::Failed(error),
            };
            // The server may have stopped meanwhile.
            let _ = done.send(report);
        });
    }
}

/// The thread. Reports can only fail to be sent while the server stops.
struct Writer {
    directory: Directory,
    guard: FileGuard,
    reserve: Reserve,
    done: UnboundedSender<Done>,
    metrics: Arc<Metrics>,
    /// A batch that did not fit on the disk. It is tried again at each check.
    stuck: Option<Batch>,
    /// Until then, the disk counts as full whatever it says. A quota does not show in its free space.
    full_until: Option<Instant>,
}

impl Writer {
    fn run(mut self, orders: &mpsc::Receiver<Order>) {
        let Err(loss) = self.work(orders) else { return };
        let _ = self.done.send(Done::FilesLost);
        // Nothing is written any more: the directory may belong to other data now.
        for order in orders {
            if let Order::Check(reply) = order {
                let _ = reply.send(Some(loss.clone()));
            }
        }
    }

    /// Carries out orders until the server stops, or a file is lost.
    fn work(&mut self, orders: &mpsc::Receiver<Order>) -> Result<(), String> {
        self.reserve.replenish();
        let (mut checked_at, mut replenished_at) = (now(), now());
        loop {
            match orders.recv_timeout(CHECK_INTERVAL) {
                Ok(Order::Write(batch)) => self.write(batch)?,
                Ok(Order::Check(reply)) => drop(reply.send(self.check_files().err())),
                Ok(Order::AbandonSnapshot) => {
                    self.full_until = Some(now() + FULL_FOR);
                    let _ = self.done.send(Done::SnapshotAbandoned);
                }
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return Ok(()),
            }
            if checked_at.elapsed() < CHECK_INTERVAL {
                continue;
            }
            checked_at = now();
            if let Some(batch) = self.stuck.take() {
                self.write(batch)?;
            }
            self.check_files()?;
            self.report_free_bytes();
            if replenished_at.elapsed() >= REPLENISH_INTERVAL && self.full_until.is_none() {
                replenished_at = now();
                self.reserve.replenish();
            }
        }
    }

    fn check_files(&mut self) -> Result<(), String> {
        // The files of a stuck batch come and go.
        if self.stuck.is_some() { Ok(()) } else { self.guard.check_all() }
    }

    fn write(&mut self, batch: Batch) -> Result<(), String> {
        let begun = now();
        let mut result = self.directory.carry_out(&batch);
        if result.as_ref().is_err_and(is_full) {
            self.reserve.release();
            result = self.directory.remove_spare().and_then(|()| self.directory.carry_out(&batch));
        }
        let was_stuck = self.metrics.waits_for_room.get() > 0;
        self.metrics.waits_for_room.set(result.as_ref().is_err_and(is_full).into());
        match result {
            Err(error) if is_full(&error) => {
                if !was_stuck {
                    error!(%error, "the disk is full, and the log cannot be written. This server goes on once you make room");
                }
                self.stuck = Some(batch);
            }
            Err(error) => drop(self.done.send(Done::Failed(error))),
            Ok(()) => {
                self.guard.check_batch(&batch)?;
                if was_stuck {
                    info!("the disk has room again");
                }
                let took = begun.elapsed();
                self.metrics.fsyncs.observe(took);
                let _ = self.done.send(Done::Written { took });
                if !batch.cleanup.is_empty() || batch.log.len() > 1 {
                    self.report_free_bytes();
                }
            }
        }
        Ok(())
    }

    fn report_free_bytes(&mut self) {
        self.full_until.take_if(|until| *until <= now());
        let measured = self.reserve.free_bytes();
        self.metrics.free_bytes.set(measured.unwrap_or(0));
        let free =
            if self.full_until.is_some() || self.stuck.is_some() { 0 } else { measured.unwrap_or(UNKNOWN_BYTES) };
        let _ = self.done.send(Done::Free(free));
    }
}

/// Removes the temporary files of an earlier run.
pub(super) fn remove_temporary(directory: &Path) {
    for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
        if entry.file_name().to_str().is_some_and(is_temporary) {
            remove_unfinished(&entry.path());
        }
    }
}

/// Removes the snapshots and segments that an earlier run did not complete.
pub(super) fn remove_half_written(directory: &Path, files: &Directory, recovered: &Recovered) {
    // An empty segment may be damage, which the server is about to report. It stays unless the start needs its room.
    let is_exhausted = Reserve::new(directory).is_exhausted();
    for file in recovered.half_written(files).into_iter().filter(|file| file.snapshot().is_some() || is_exhausted) {
        remove_unfinished(&directory.join(file.to_string()));
    }
}

fn remove_unfinished(path: &Path) {
    match fs::remove_file(path) {
        Ok(()) => debug!(file = %path.display(), "removed an unfinished file"),
        Err(error) => warn!(file = %path.display(), %error, "cannot remove an unfinished file"),
    }
}
