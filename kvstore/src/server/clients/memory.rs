//! The memory that commands and replies of all clients take together.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

use super::SLOWEST;
use crate::Bytes;
use crate::transaction::{Listing, Reply};
use kvstore_core::limit_kind::LimitKind;

/// The most bytes that large commands of all clients have, from their arrival to their answer.
const MAX_COMMAND_BYTES: usize = 32 << 20;
/// Memory is scarce while the values on their way to all clients have more bytes than this.
const MAX_REPLY_BYTES: usize = 128 << 20;
/// The most bytes that large transactions of all clients have, from `WATCH` or `MULTI` to the answer.
const MAX_TRANSACTION_BYTES: usize = 128 << 20;
/// The most bytes that are read ahead for all clients.
const MAX_BACKLOG_BYTES: usize = 256 << 20;
/// How many threads search keys for `KEYS` and `SCAN` at once.
const MAX_SEARCHES: usize = 2;
/// Blocks of this size come from the system, or nearly so.
const LARGE_BLOCK: usize = 4 << 20;
/// Memory for commands is counted in units of this many bytes.
const UNIT: usize = 1 << 10;

/// Has the allocator give freed memory back to the system. It does so only while large blocks come and go: a server that became idle
/// would keep what it needed in its busiest moment.
pub(super) fn return_unused() {
    drop(std::hint::black_box(Vec::<u8>::with_capacity(LARGE_BLOCK)));
}

/// The pools and counters that all connections share.
#[derive(Debug)]
pub(super) struct Memory {
    for_commands: Arc<Semaphore>,
    for_transactions: Arc<Semaphore>,
    for_backlogs: Arc<Semaphore>,
    searches: Semaphore,
    /// How many connections wait for memory for a command.
    waiting: AtomicUsize,
    /// The bytes of values on their way to clients. A value may be replaced or deleted meanwhile: then only its reply keeps it.
    reply_bytes: AtomicUsize,
}

impl Default for Memory {
    fn default() -> Self {
        let for_commands = Arc::new(Semaphore::new(MAX_COMMAND_BYTES / UNIT));
        Self {
            for_commands,
            for_transactions: Arc::new(Semaphore::new(MAX_TRANSACTION_BYTES / UNIT)),
            for_backlogs: Arc::new(Semaphore::new(MAX_BACKLOG_BYTES / UNIT)),
            searches: Semaphore::new(MAX_SEARCHES),
            waiting: AtomicUsize::new(0),
            reply_bytes: AtomicUsize::new(0),
        }
    }
}

/// A number that is added to a counter until this is dropped.
pub(super) struct Counted<'a> {
    counter: &'a AtomicUsize,
    number: usize,
}

impl<'a> Counted<'a> {
    fn new(counter: &'a AtomicUsize, number: usize) -> Self {
        counter.fetch_add(number, Ordering::Relaxed);
        Self { counter, number }
    }
}

impl Drop for Counted<'_> {
    fn drop(&mut self) {
        self.counter.fetch_sub(self.number, Ordering::Relaxed);
    }
}

impl Memory {
    /// Waits for the memory of a large command; `None` where there was none for too long.
    pub(super) async fn take_for_command(&self, bytes: usize) -> Option<OwnedSemaphorePermit> {
        let units = u32::try_from(bytes.div_ceil(UNIT)).ok()?;
        if let Some(taken) = self.try_take_for_command(bytes) {
            return Some(taken);
        }
        let _waits = Counted::new(&self.waiting, 1);
        timeout(SLOWEST, self.for_commands.clone().acquire_many_owned(units)).await.ok()?.ok()
    }

    pub(super) fn try_take_for_command(&self, bytes: usize) -> Option<OwnedSemaphorePermit> {
        self.for_commands.clone().try_acquire_many_owned(u32::try_from(bytes.div_ceil(UNIT)).ok()?).ok()
    }

    pub(super) fn take_for_backlog(&self, bytes: usize) -> Option<OwnedSemaphorePermit> {
        self.for_backlogs.clone().try_acquire_many_owned(bytes.div_ceil(UNIT) as u32).ok()
    }

    /// Grows the share of an open transaction to `bytes`. Returns `false` if the pool has too little.
    pub(super) fn grow_for_transaction(&self, share: &mut Option<OwnedSemaphorePermit>, bytes: usize) -> bool {
        let missing = bytes.div_ceil(UNIT).saturating_sub(share.as_ref().map_or(0, OwnedSemaphorePermit::num_permits));
        let Ok(more) = self.for_transactions.clone().try_acquire_many_owned(missing as u32) else { return false };
        match share {
            Some(share) => share.merge(more),
            None => *share = Some(more),
        }
        true
    }

    /// Counts the values of replies until these have been sent. The same value several times in a row counts once.
    pub(super) fn hold_for_replies<'v>(&self, values: impl Iterator<Item = &'v Bytes>) -> Counted<'_> {
        let mut last = std::ptr::null();
        let distinct = values.filter(|value| std::mem::replace(&mut last, value.as_ptr()) != value.as_ptr());
        Counted::new(&self.reply_bytes, distinct.map(|value| value.len()).sum())
    }

    /// Computes the reply to `KEYS` or `SCAN` on another thread, and counts it until it has been sent.
    pub(super) async fn compute(&self, listing: Listing) -> (Reply, Option<Counted<'_>>) {
        let _search = self.searches.acquire().await;
        let reply = tokio::task::spawn_blocking(move || listing.compute()).await;
        let Ok(Reply::Array(keys)) = reply else { return (Reply::error("ERR the server stops"), None) };
        let bytes = size_of_val(keys.as_slice());
        if bytes > UNIT && self.reply_bytes.load(Ordering::Relaxed) > MAX_REPLY_BYTES {
            let error = "TRYAGAIN the replies to other clients take all the memory for long ones";
            return (Reply::over(LimitKind::ReplyMemory, error), None);
        }
        (Reply::Array(keys), Some(Counted::new(&self.reply_bytes, bytes)))
    }

    /// Whether connections that make no progress must give back what they have.
    pub(super) fn is_scarce(&self) -> bool {
        self.waiting.load(Ordering::Relaxed) > 0 || self.reply_bytes.load(Ordering::Relaxed) > MAX_REPLY_BYTES
    }
}
