//! Reads a client's commands ahead while its replies wait.
//!
//! Some libraries send a whole pipeline before they read the first reply. If the server waited for them to read, both sides
//! would wait for ever.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::{Buf, BytesMut};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, BufReader, ReadHalf};
use tokio::sync::{Mutex, OwnedSemaphorePermit};

use super::Closed;
use super::memory::Memory;
use crate::server::transport::Stream;
use kvstore_core::limit_kind::LimitKind;

const PIECE: usize = 64 << 10;
/// The most bytes that are read ahead for one client.
const MAX_BYTES: usize = 128 << 20;

/// The receiving and the sending side of a connection use the backlog in turn.
pub(super) type SharedBacklog = Arc<Mutex<Backlog>>;

/// A client's socket, and what was read ahead from it.
#[derive(Debug)]
pub(super) struct Backlog {
    /// Its buffer has one byte, to see whether more has come. Larger reads bypass it.
    pub(super) stream: BufReader<ReadHalf<Stream>>,
    /// Each with its share of the memory for all clients.
    pieces: VecDeque<(BytesMut, OwnedSemaphorePermit)>,
    /// The last attempt to read ahead found no room.
    is_full: bool,
    /// The number of bytes that were dropped after `pieces`. `None` until dropping begins.
    dropped: Option<usize>,
}

impl Backlog {
    pub(super) fn shared(stream: ReadHalf<Stream>) -> SharedBacklog {
        let stream = BufReader::with_capacity(1, stream);
        Arc::new(Mutex::new(Self { stream, pieces: VecDeque::new(), is_full: false, dropped: None }))
    }

    /// Waits for the client's next bytes, and appends those that fit into the capacity of `buffer`.
    pub(super) async fn read(&mut self, buffer: &mut BytesMut) -> Result<(), Closed> {
        while self.pieces.pop_front_if(|(piece, _)| piece.is_empty()).is_some() {}
        if let Some((piece, _)) = self.pieces.front_mut() {
            let count = piece.len().min(buffer.capacity() - buffer.len());
            buffer.extend_from_slice(&piece[..count]);
            piece.advance(count);
            return Ok(());
        }
        if self.dropped.is_some() {
            let reason = "too many commands were sent before their replies were read: the rest is not carried out";
            return Err(Closed::over(LimitKind::Pipeline, reason));
        }
        if matches!(self.stream.read_buf(buffer).await, Ok(1..)) { Ok(()) } else { Err(Closed::ByClient) }
    }

    /// Waits for more bytes, and keeps or drops them. Returns `false` if there is no room, or the input has ended.
    pub(super) async fn read_ahead(&mut self, memory: &Memory) -> bool {
        if let Some(dropped) = &mut self.dropped {
            let count = self.stream.read(&mut vec![0; PIECE]).await.unwrap_or(0);
            *dropped += count;
            return count > 0 && *dropped < super::intake::MAX_DISCARDED;
        }
        self.is_full = false;
        if self.pieces.back().is_none_or(|(piece, _)| piece.len() == piece.capacity()) {
            if !matches!(self.stream.fill_buf().await, Ok([_, ..])) {
                return false;
            }
            let share = memory.take_for_backlog(PIECE).filter(|_| self.pieces.len() * PIECE < MAX_BYTES);
            self.is_full = share.is_none();
            self.pieces.extend(share.map(|share| (BytesMut::with_capacity(PIECE), share)));
        }
        match self.pieces.back_mut() {
            Some((piece, _)) if !self.is_full => matches!(self.stream.read_buf(piece).await, Ok(1..)),
            _ => false,
        }
    }

    /// The client has taken no reply for a while. If it cannot send either, its further commands are dropped: then it gets to
    /// read the replies so far, and an error.
    pub(super) fn drop_excess(&mut self) {
        if self.is_full {
            self.dropped.get_or_insert(0);
        }
    }
}
