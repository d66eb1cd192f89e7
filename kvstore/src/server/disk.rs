//! The thread that writes the log. An fsync takes long, and all writes that come meanwhile go into the next batch.

use std::io;
use std::sync::Arc;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};

use raft_core::LogPosition;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

use super::file_guard::FileGuard;
use super::metrics::Metrics;
use crate::checksum;
use crate::machine::StateMachine;
use crate::storage::{Batch, Directory, DirectoryReader, FileName};

/// How often the thread checks that all files are still there.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// How long a stopping server waits for the last check. Its disk may hang.
const SLOWEST_CHECK: Duration = Duration::from_secs(2);

/// What the disk reports to the replica's thread.
#[derive(Debug)]
pub(super) enum Done {
    Written,
    SnapshotStored {
        last: LogPosition,
        size: u64,
        checksum: u64,
    },
    Failed(io::Error),
    /// Somebody has deleted or changed a file. [`Disk::find_loss`] says which.
    FilesLost,
}

#[derive(Debug)]
enum Order {
    Write(Batch),
    /// Check all files, and reply with what is lost.
    Check(mpsc::Sender<Option<String>>),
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
        std::thread::spawn(move || work(directory, &waiting, &done, &metrics));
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

    /// Stores a snapshot beside the log, on a thread of its own.
    #[expect(clippy::disallowed_methods, reason = "a real disk")]
    pub(super) fn store_snapshot(&self, last: LogPosition, machine: StateMachine) {
        let (reader, done) = (self.reader.clone(), self.done.clone());
        std::thread::spawn(move || {
            let bytes = machine.snapshot();
            drop(machine);
            let (size, checksum) = (bytes.len() as u64, checksum(&bytes));
            let file = FileName::Snapshot { index: last.index.0, term: last.term.0, size, checksum };
            let report = match reader.write_beside(file, &bytes) {
                Ok(()) => Done::SnapshotStored { last, size, checksum },
                Err(error) => Done::Failed(error),
            };
            // The server may have stopped meanwhile.
            let _ = done.send(report);
        });
    }
}

/// The thread's loop. Reports can only fail to be sent while the server stops.
#[expect(clippy::disallowed_methods, reason = "a real disk")]
fn work(mut directory: Directory, orders: &mpsc::Receiver<Order>, done: &UnboundedSender<Done>, metrics: &Metrics) {
    let mut guard = FileGuard::new(directory.reader());
    let mut checked_at = Instant::now();
    let loss = loop {
        match orders.recv_timeout(CHECK_INTERVAL) {
            Ok(Order::Write(batch)) => {
                let begun = Instant::now();
                let report = match directory.carry_out(&batch).map(|()| guard.check_batch(&batch)) {
                    Ok(Ok(())) => Done::Written,
                    Ok(Err(loss)) => break loss,
                    Err(error) => Done::Failed(error),
                };
                metrics.fsyncs.observe(begun.elapsed());
                let _ = done.send(report);
            }
            Ok(Order::Check(reply)) => drop(reply.send(guard.check_all().err())),
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => return,
        }
        if checked_at.elapsed() >= CHECK_INTERVAL {
            checked_at = Instant::now();
            if let Err(loss) = guard.check_all() {
                break loss;
            }
        }
    };
    let _ = done.send(Done::FilesLost);
    // Nothing is written any more: the directory may belong to other data now.
    for order in orders {
        if let Order::Check(reply) = order {
            let _ = reply.send(Some(loss.clone()));
        }
    }
}
