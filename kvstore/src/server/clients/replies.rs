//! Sends replies to one client. Large values are written from the store's own memory, and replies are encoded one after the other.
//! So a client that reads slowly, or never, costs little memory.

use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use redis_protocol::resp2::encode::extend_encode;
use redis_protocol::resp2::types::BytesFrame as Frame;
use tokio::io::AsyncWriteExt;
use tokio::net::tcp::OwnedWriteHalf;
use tokio::time::timeout;
use tracing::debug;

use super::clients::{Closed, SLOWEST};
use super::memory::Memory;

/// The most bytes that are written at once, and collected before they are written.
const PIECE: usize = 64 << 10;
/// A longer value is written from where it is, and not copied.
const LONG: usize = 16 << 10;
/// While memory is scarce, a client that takes nothing for so long loses its connection.
const HASTE: Duration = Duration::from_secs(5);

/// The sending side of a connection: to a client, or to the leader in a client's place.
#[derive(Debug)]
pub(super) struct Replies {
    stream: OwnedWriteHalf,
    output: BytesMut,
    memory: Arc<Memory>,
}

impl Replies {
    pub(super) fn new(stream: OwnedWriteHalf, memory: Arc<Memory>) -> Self {
        Self { stream, output: BytesMut::new(), memory }
    }

    pub(super) fn memory(&self) -> &Arc<Memory> {
        &self.memory
    }

    /// Sends a frame, or keeps it for [`flush`](Self::flush) where it is small.
    pub(super) async fn send(&mut self, frame: &Frame) -> Result<(), Closed> {
        match frame {
            Frame::Array(_) => {}
            Frame::BulkString(value) if value.len() > LONG => {}
            small => {
                encode(&mut self.output, small);
                return self.flush_if_long().await;
            }
        }
        let mut rest = vec![frame];
        while let Some(next) = rest.pop() {
            match next {
                Frame::Array(frames) => {
                    self.output.extend_from_slice(format!("*{}\r\n", frames.len()).as_bytes());
                    rest.extend(frames.iter().rev());
                }
                Frame::BulkString(value) if value.len() > LONG => {
                    self.output.extend_from_slice(format!("${}\r\n", value.len()).as_bytes());
                    self.flush().await?;
                    write(&mut self.stream, value, &self.memory).await?;
                    self.output.extend_from_slice(b"\r\n");
                }
                small => encode(&mut self.output, small),
            }
            self.flush_if_long().await?;
        }
        Ok(())
    }

    /// Sends a simple string: `prefix`, then `value` with escapes for all bytes that are not printable ASCII.
    ///
    /// The text may be four times as long as the value, so only a piece of it is in memory at a time.
    pub(super) async fn send_escaped(&mut self, prefix: &str, value: &[u8]) -> Result<(), Closed> {
        self.output.extend_from_slice(b"+");
        self.output.extend_from_slice(prefix.as_bytes());
        for piece in value.chunks(LONG) {
            self.output.extend(piece.escape_ascii());
            self.flush_if_long().await?;
        }
        self.output.extend_from_slice(b"\r\n");
        self.flush_if_long().await
    }

    /// Sends bytes that are encoded already.
    pub(super) async fn send_encoded(&mut self, bytes: &[u8]) -> Result<(), Closed> {
        self.output.extend_from_slice(bytes);
        self.flush_if_long().await
    }

    async fn flush_if_long(&mut self) -> Result<(), Closed> {
        if self.output.len() >= PIECE { self.flush().await } else { Ok(()) }
    }

    /// Sends all that was kept.
    pub(super) async fn flush(&mut self) -> Result<(), Closed> {
        if !self.output.is_empty() {
            write(&mut self.stream, &self.output, &self.memory).await?;
            self.output.clear();
            if self.output.capacity() > 4 * PIECE {
                self.output = BytesMut::new();
            }
        }
        Ok(())
    }

    /// Sends all that was kept, and tells the client that nothing follows.
    pub(super) async fn finish(&mut self) -> Result<(), Closed> {
        self.flush().await?;
        self.stream.shutdown().await.map_err(|_| Closed::ByClient)
    }
}

/// Writes bytes, as long as the other side takes some every now and then.
async fn write(stream: &mut OwnedWriteHalf, bytes: &[u8], memory: &Memory) -> Result<(), Closed> {
    let mut rest = bytes;
    let mut waited = Duration::ZERO;
    while !rest.is_empty() {
        match timeout(HASTE, stream.write(&rest[..rest.len().min(PIECE)])).await {
            Ok(Ok(0) | Err(_)) => return Err(Closed::ByClient),
            Ok(Ok(count)) => {
                rest = &rest[count..];
                waited = Duration::ZERO;
            }
            Err(_) => {
                waited += HASTE;
                if waited >= SLOWEST || memory.is_scarce() {
                    return Err("it does not take its answers".into());
                }
            }
        }
    }
    Ok(())
}

pub(super) fn encode(output: &mut BytesMut, frame: &Frame) {
    // Fails on frames that we never make.
    if let Err(problem) = extend_encode(output, frame, false) {
        debug!(%problem, "cannot encode");
    }
}
