//! What a connection collects for `EXEC`: watched keys, and the commands after `MULTI`.

use tokio::sync::OwnedSemaphorePermit;

use super::catalogue::LocalCall;
use super::memory::Memory;
use crate::Bytes;
use crate::server::resp::{LONGEST_COMMAND, MAX_ARGUMENTS};
use crate::transaction::{Call, Reply, Transaction, Watch};
use kvstore_core::limit_kind::LimitKind;

/// A connection keeps this much for itself. More comes from a pool that all connections share.
const OWN_BYTES: usize = 16 << 10;
/// The memory that a word takes beside its bytes.
const WORD_BYTES: usize = 48;
/// The most commands without keys in a block. Their replies, such as that of `INFO`, are much longer than they are.
const MAX_LOCAL: usize = 1_024;

pub(super) enum Queued {
    Call(Call),
    Local(LocalCall),
}

#[derive(Default)]
pub(super) struct Multi {
    is_open: bool,
    /// A command after `MULTI` was refused.
    has_failed: bool,
    /// A `WATCH` has failed. A client may have sent `EXEC` without waiting for that reply, so it counts as a conflict.
    has_missed_watch: bool,
    watches: Vec<Watch>,
    calls: Vec<Call>,
    local: Vec<(usize, LocalCall)>,
    words: usize,
    bytes: usize,
    /// The share of the pool.
    taken: Option<OwnedSemaphorePermit>,
}

/// A complete block of commands.
pub(super) struct Block {
    pub(super) transaction: Transaction,
    /// The commands that the server answers itself, each with its position in the block.
    pub(super) local: Vec<(usize, LocalCall)>,
    _taken: Option<OwnedSemaphorePermit>,
}

impl Multi {
    pub(super) fn is_open(&self) -> bool {
        self.is_open
    }

    /// `MULTI`
    pub(super) fn open(&mut self) -> Result<Reply, Reply> {
        if std::mem::replace(&mut self.is_open, true) {
            return Err(Reply::error("ERR MULTI calls can not be nested"));
        }
        Ok(Reply::OK)
    }

    /// `DISCARD`
    pub(super) fn discard(&mut self) -> Result<Reply, Reply> {
        if !self.is_open {
            return Err(Reply::error("ERR DISCARD without MULTI"));
        }
        *self = Self::default();
        Ok(Reply::OK)
    }

    /// `EXEC`. Returns `None` for a conflict.
    pub(super) fn close(&mut self) -> Result<Option<Block>, Reply> {
        if !self.is_open {
            return Err(Reply::error("ERR EXEC without MULTI"));
        }
        let Self { has_failed, has_missed_watch, watches, calls, local, taken, .. } = std::mem::take(self);
        if has_failed {
            return Err(Reply::error("EXECABORT Transaction discarded because of previous errors."));
        }
        Ok((!has_missed_watch).then(|| Block { transaction: Transaction::new(watches, calls), local, _taken: taken }))
    }

    /// Notes that a command was refused. An open block will not run.
    pub(super) fn fail(&mut self) {
        if self.is_open {
            *self = Self { is_open: true, has_failed: true, ..Self::default() };
        }
    }

    /// Takes the result of a `WATCH`.
    pub(super) fn watch(
        &mut self,
        call: &Call,
        found: Result<Vec<Watch>, Reply>,
        memory: &Memory,
    ) -> Result<Reply, Reply> {
        let found = found.and_then(|watches| self.make_room(call.arguments(), memory).map(|()| watches));
        self.has_missed_watch |= found.is_err();
        self.watches.extend(found?);
        Ok(Reply::OK)
    }

    pub(super) fn queue(&mut self, command: Queued, memory: &Memory) -> Reply {
        let position = self.calls.len() + self.local.len();
        let queued = match command {
            _ if self.has_failed => Ok(()),
            Queued::Call(call) => self.make_room(call.arguments(), memory).map(|()| self.calls.push(call)),
            Queued::Local(_) if self.local.len() == MAX_LOCAL => Err(Reply::over(
                LimitKind::TransactionSize,
                format!("ERR the transaction has more than {MAX_LOCAL} commands without keys"),
            )),
            Queued::Local(call) => self.make_room(&call.arguments, memory).map(|()| self.local.push((position, call))),
        };
        queued.inspect_err(|_| self.fail()).err().unwrap_or(Reply::status("QUEUED"))
    }

    /// Counts a command against the limits. A block is one log entry, so it has the limits of one command.
    fn make_room(&mut self, arguments: &[Bytes], memory: &Memory) -> Result<(), Reply> {
        let words = self.words + 1 + arguments.len();
        let bytes = self.bytes + arguments.iter().map(|argument| argument.len()).sum::<usize>();
        if words > MAX_ARGUMENTS || bytes > LONGEST_COMMAND {
            let mib = LONGEST_COMMAND >> 20;
            return Err(Reply::over(
                LimitKind::TransactionSize,
                format!("ERR the transaction has more than {mib} MiB or {MAX_ARGUMENTS} arguments"),
            ));
        }
        if !memory.grow_for_transaction(&mut self.taken, (bytes + words * WORD_BYTES).saturating_sub(OWN_BYTES)) {
            return Err(Reply::over(
                LimitKind::TransactionMemory,
                "TRYAGAIN other clients' open transactions take all the memory for large ones",
            ));
        }
        (self.words, self.bytes) = (words, bytes);
        Ok(())
    }
}
