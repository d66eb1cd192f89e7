//! Reads a client's bytes until whole commands have arrived.
//!
//! A connection has a small buffer of its own. A larger command takes its memory from a pool that all connections share, and keeps it
//! until it is answered: so the pool also bounds what large commands take further on, in the log and on the way to the peers.

use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes as Wire, BytesMut};
use tokio::io::AsyncReadExt;
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{Instant, timeout_at};

use super::backlog::SharedBacklog;
use super::memory::Memory;
use super::{AHEAD, Closed, SLOWEST};
use crate::server::resp::{HTTP, LONG_ARGUMENT, LONGEST_COMMAND, Refusal, Splitter};
use kvstore_core::limit_kind::LimitKind;

/// The buffer that each connection has for itself, in bytes.
const OWN_BUFFER: usize = 16 << 10;
/// Commands that have arrived are carried out together, up to about so many bytes.
const MAX_GATHERED: usize = 1 << 20;
/// A client that sends nothing for so long in the middle of a large command loses its connection if others wait for the memory.
const IDLE: Duration = Duration::from_secs(2);
/// A client must complete a command within this time. While others wait for its memory, it has only [`SLOWEST`].
const LONGEST_UPLOAD: Duration = Duration::from_secs(600);
/// The most bytes that a client may still send after the error for which its connection closes: as many as Redis takes in one value.
pub(super) const MAX_DISCARDED: usize = 512 << 20;

/// A command that has come whole, or the reason why it is not carried out.
pub(super) type Received = Result<Vec<Wire>, Refusal>;

/// The receiving side of a client's connection.
#[derive(Debug)]
pub(super) struct Intake {
    pub(super) backlog: SharedBacklog,
    buffer: BytesMut,
    splitter: Splitter,
    /// When the first bytes of an incomplete command came.
    begun: Option<Instant>,
    memory: Arc<Memory>,
    /// What `buffer` has of the shared memory.
    taken: Option<OwnedSemaphorePermit>,
    /// What the commands have of it that were gathered, and have left `buffer`.
    gathered: Vec<OwnedSemaphorePermit>,
}

impl Intake {
    pub(super) fn new(backlog: SharedBacklog, memory: Arc<Memory>) -> Self {
        let buffer = BytesMut::with_capacity(OWN_BUFFER);
        Self { backlog, buffer, splitter: Splitter::default(), begun: None, memory, taken: None, gathered: Vec::new() }
    }

    /// Like [`split`](Self::split), but also takes the further commands of a pipeline that are waiting in the socket.
    /// This waits neither for the client nor for memory.
    pub(super) async fn gather(&mut self) -> (Vec<Received>, Option<Refusal>) {
        let (mut commands, mut refusal) = self.split(AHEAD);
        let (mut counted, mut bytes) = (0, 0);
        // After a read that has not filled the buffer, the socket is empty.
        while refusal.is_none() && (1..AHEAD).contains(&commands.len()) && self.buffer.len() == self.buffer.capacity() {
            let words = commands[counted..].iter().flatten().flatten();
            let new_bytes: usize = words.map(Wire::len).sum();
            (counted, bytes) = (commands.len(), bytes + new_bytes);
            if new_bytes > 0 {
                let Some(share) = self.memory.try_take_for_command(new_bytes) else { break };
                self.gathered.push(share);
                self.release_buffer();
            }
            let is_small = bytes + self.splitter.argument_end().0.max(self.buffer.len()) <= MAX_GATHERED;
            if !is_small || !self.read_arrived().await {
                break;
            }
            let (more, end) = self.split(AHEAD - commands.len());
            if end == Some(HTTP) {
                commands.clear();
            }
            commands.extend(more);
            refusal = end;
        }
        (commands, refusal)
    }

    /// Reads what has arrived, if there is memory for it now. The next [`read`](Self::read) reports an error again.
    async fn read_arrived(&mut self) -> bool {
        let reading = async {
            self.make_room().await?;
            self.backlog.lock().await.read(&mut self.buffer).await
        };
        tokio::select! {
            biased;
            read = reading => read.is_ok(),
            () = async {} => false,
        }
    }

    /// The commands that have come whole, up to `most`, and the reason to close the connection after them.
    pub(super) fn split(&mut self, most: usize) -> (Vec<Received>, Option<Refusal>) {
        let mut commands = Vec::new();
        while commands.len() < most {
            match self.splitter.next(&mut self.buffer) {
                Ok(Some(command)) if command.is_empty() => {}
                Ok(Some(command)) => commands.push(Ok(command)),
                Ok(None) => break,
                Err(refusal) if refusal == LONG_ARGUMENT => commands.push(Err(refusal)),
                // A web page has made a browser send this: no part of it may be carried out.
                Err(refusal) if refusal == HTTP => return (Vec::new(), Some(refusal)),
                Err(refusal) => return (commands, Some(refusal)),
            }
        }
        if !commands.is_empty() {
            self.begun = None;
        }
        (commands, None)
    }

    /// Gives back the shared memory, once all commands that were split off are answered.
    pub(super) fn release(&mut self) {
        self.gathered.clear();
        self.release_buffer();
    }

    fn release_buffer(&mut self) {
        if self.taken.is_some() && self.buffer.len() < OWN_BUFFER {
            self.move_to(OWN_BUFFER);
            self.taken = None;
        }
    }

    fn move_to(&mut self, capacity: usize) {
        let mut buffer = BytesMut::with_capacity(capacity);
        buffer.extend_from_slice(&self.buffer);
        self.buffer = buffer;
    }

    /// Whether the command that has begun is too long for the connection's own buffer.
    pub(super) fn needs_shared_memory(&self) -> bool {
        self.buffer.len() >= OWN_BUFFER || self.splitter.argument_end().0 > OWN_BUFFER || self.splitter.is_discarding()
    }

    /// Makes room for more of the command that has begun.
    async fn make_room(&mut self) -> Result<(), Closed> {
        if self.buffer.len() < self.buffer.capacity() {
            return Ok(());
        }
        let (known_end, is_last) = self.splitter.argument_end();
        if self.buffer.len() < OWN_BUFFER && known_end <= OWN_BUFFER {
            self.move_to(OWN_BUFFER);
            return Ok(());
        }
        if self.taken.is_none() {
            // Memory is taken once for the whole command: connections that hold some and wait for more could wait for each other.
            let most = if is_last { known_end } else { LONGEST_COMMAND };
            let taken = self.memory.take_for_command(most.max(2 * OWN_BUFFER)).await;
            let reason = "the commands of other clients take all memory there is for large ones";
            self.taken = Some(taken.ok_or_else(|| Closed::over(LimitKind::CommandMemory, reason))?);
        }
        // The end of the last argument is the end of the command: what follows finds room in the connection's own buffer.
        let wanted = if is_last { known_end } else { known_end.max(2 * self.buffer.len()) };
        self.move_to(wanted.min(LONGEST_COMMAND).max(self.buffer.len() + OWN_BUFFER));
        Ok(())
    }

    /// Waits for more bytes.
    pub(super) async fn read(&mut self) -> Result<(), Closed> {
        self.make_room().await?;
        let mut backlog = self.backlog.lock().await;
        if self.buffer.is_empty() && !self.splitter.is_discarding() {
            // Between commands there may be silence for as long as the client likes.
            self.begun = None;
            return backlog.read(&mut self.buffer).await;
        }
        let silent_since = Instant::now();
        let begun = *self.begun.get_or_insert(silent_since);
        loop {
            let (silence, age) = (silent_since.elapsed(), begun.elapsed());
            if silence >= SLOWEST || age >= LONGEST_UPLOAD {
                let reason = "the command is too slow: it may pause for 30 seconds, and take 10 minutes";
                return Err(Closed::over(LimitKind::CommandTime, reason));
            }
            if self.taken.is_some() && self.memory.is_scarce() && (silence >= IDLE || age >= SLOWEST) {
                let reason = "the command is too slow, and other clients need its memory";
                return Err(Closed::over(LimitKind::CommandTime, reason));
            }
            if let Ok(read) = timeout_at(Instant::now() + IDLE, backlog.read(&mut self.buffer)).await {
                return read;
            }
        }
    }

    /// Reads and drops what the client still sends, until it hangs up or a limit is reached.
    ///
    /// If a connection is closed while bytes of the client are unread, the client's system drops the last reply.
    pub(super) async fn discard_rest(&mut self) {
        self.buffer = BytesMut::with_capacity(OWN_BUFFER);
        (self.taken, self.gathered) = Default::default();
        let end = Instant::now() + SLOWEST;
        let mut discarded = 0;
        while discarded < MAX_DISCARDED {
            self.buffer.clear();
            match timeout_at(end, self.backlog.lock().await.stream.read_buf(&mut self.buffer)).await {
                Ok(Ok(count @ 1..)) => discarded += count,
                _ => return,
            }
        }
    }
}
