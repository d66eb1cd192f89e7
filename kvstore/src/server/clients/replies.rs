//! Sends replies to one client. Large values are written from the store's own memory, and replies are encoded one after the other.
//! So a client that reads slowly, or never, costs little memory.

use std::fmt::{Display, Write};
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use tokio::io::{AsyncWriteExt, WriteHalf};
use tokio::time::{Instant, sleep, timeout};

use super::backlog::SharedBacklog;
use super::memory::Memory;
use super::{Closed, SLOWEST};
use crate::Bytes;
use crate::server::metrics::Metrics;
use crate::server::transport::Stream;
use crate::transaction::Reply;
use kvstore_core::limit_kind::LimitKind;

/// The most bytes that are written at once, and collected before they are written.
const PIECE: usize = 64 << 10;
/// A longer value is written from where it is, and not copied.
const LONG: usize = 16 << 10;
/// While memory is scarce, a client that takes nothing for so long loses its connection.
const HASTE: Duration = Duration::from_secs(5);
/// A client that neither takes nor sends anything for so long may be waiting for the server to read.
const STALLED: Duration = Duration::from_millis(2_500);

/// The sending side of a connection: to a client, or to the leader in a client's place.
#[derive(Debug)]
pub(super) struct Replies {
    stream: WriteHalf<Stream>,
    output: BytesMut,
    /// Where a client's further commands go while a write waits.
    pub(super) backlog: Option<SharedBacklog>,
    memory: Arc<Memory>,
    metrics: Arc<Metrics>,
    pub(super) speaks_resp3: bool,
}

impl Replies {
    pub(super) fn new(
        stream: WriteHalf<Stream>,
        backlog: Option<SharedBacklog>,
        memory: Arc<Memory>,
        metrics: Arc<Metrics>,
    ) -> Self {
        Self { stream, backlog, output: BytesMut::new(), memory, metrics, speaks_resp3: false }
    }

    pub(super) fn memory(&self) -> &Arc<Memory> {
        &self.memory
    }

    /// Sends replies, and counts their values against the limit for all clients meanwhile.
    pub(super) async fn send_all(&mut self, replies: Vec<Reply>) -> Result<(), Closed> {
        let mut values = Vec::new();
        collect_values(&replies, &mut values);
        let memory = self.memory.clone();
        let _held = memory.hold_for_replies(values.into_iter());
        for reply in replies {
            self.send(reply).await?;
        }
        Ok(())
    }

    /// Sends a reply, or keeps it for [`flush`](Self::flush) if it is small.
    pub(super) async fn send(&mut self, reply: Reply) -> Result<(), Closed> {
        let is_resp3 = self.speaks_resp3;
        match reply {
            Reply::Status(text) => self.line('+', text),
            Reply::Error(text) => self.line('-', text),
            Reply::OverLimit(limit, text) => {
                self.metrics.limits.note(limit, &text);
                self.line('-', text);
            }
            Reply::Integer(number) => self.line(':', number),
            Reply::Nil | Reply::NilArray if is_resp3 => self.line('_', ""),
            Reply::Nil => self.line('$', -1),
            Reply::NilArray => self.line('*', -1),
            Reply::Bulk(value) => self.send_string('$', &value).await?,
            Reply::Text(text) if is_resp3 => self.send_string('=', format!("txt:{text}").as_bytes()).await?,
            Reply::Text(text) => self.send_string('$', text.as_bytes()).await?,
            Reply::Map(all) if is_resp3 => self.send_list('%', all.len() / 2, all).await?,
            Reply::Set(all) if is_resp3 => self.send_list('~', all.len(), all).await?,
            Reply::Array(all) | Reply::Map(all) | Reply::Set(all) => self.send_list('*', all.len(), all).await?,
            Reply::Listing(listing) => {
                let memory = self.memory.clone();
                let (reply, _held) = memory.compute(*listing).await;
                Box::pin(self.send(reply)).await?;
            }
        }
        self.flush_if_long().await
    }

    fn line(&mut self, kind: char, text: impl Display) {
        // The buffer grows, so this cannot fail.
        let _ = write!(self.output, "{kind}{text}\r\n");
    }

    async fn send_string(&mut self, kind: char, bytes: &[u8]) -> Result<(), Closed> {
        self.line(kind, bytes.len());
        if bytes.len() > LONG {
            self.flush().await?;
            write(&mut self.stream, bytes, self.backlog.as_ref(), &self.memory).await?;
        } else {
            self.output.extend_from_slice(bytes);
        }
        self.output.extend_from_slice(b"\r\n");
        Ok(())
    }

    async fn send_list(&mut self, kind: char, count: usize, replies: Vec<Reply>) -> Result<(), Closed> {
        self.line(kind, count);
        for reply in replies {
            Box::pin(self.send(reply)).await?;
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

    async fn flush_if_long(&mut self) -> Result<(), Closed> {
        if self.output.len() >= PIECE { self.flush().await } else { Ok(()) }
    }

    /// Sends all that was kept.
    pub(super) async fn flush(&mut self) -> Result<(), Closed> {
        if !self.output.is_empty() {
            write(&mut self.stream, &self.output, self.backlog.as_ref(), &self.memory).await?;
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
        timeout(SLOWEST, self.stream.shutdown()).await.ok().and_then(Result::ok).ok_or(Closed::ByClient)
    }
}

/// Writes bytes, as long as the other side takes or sends some every now and then.
async fn write(
    stream: &mut WriteHalf<Stream>,
    bytes: &[u8],
    backlog: Option<&SharedBacklog>,
    memory: &Memory,
) -> Result<(), Closed> {
    let mut rest = bytes;
    // When the other side last took bytes, and when it last took or sent any.
    let (mut taken_at, mut active_at) = (Instant::now(), Instant::now());
    loop {
        // TLS may still hold some of the bytes that it has taken.
        let write_or_flush = async {
            match rest {
                [] => stream.flush().await.map(|()| None),
                _ => stream.write(&rest[..rest.len().min(PIECE)]).await.map(Some),
            }
        };
        let read_ahead = async { Some(backlog?.lock().await.read_ahead(memory).await) };
        tokio::select! {
            biased;
            written = write_or_flush => {
                let count = match written {
                    Ok(Some(count @ 1..)) => count,
                    Ok(None) => return Ok(()),
                    _ => return Err(Closed::ByClient),
                };
                (rest, taken_at) = (&rest[count..], Instant::now());
                active_at = taken_at;
                continue;
            }
            Some(true) = read_ahead => active_at = Instant::now(),
            () = sleep(STALLED) => {
                if let Some(backlog) = backlog {
                    backlog.lock().await.drop_excess();
                }
            }
        }
        if active_at.elapsed() >= SLOWEST || taken_at.elapsed() >= HASTE && memory.is_scarce() {
            return Err(Closed::over(LimitKind::ReplyTime, "it does not take its answers"));
        }
    }
}

fn collect_values<'a>(replies: &'a [Reply], values: &mut Vec<&'a Bytes>) {
    for reply in replies {
        match reply {
            Reply::Bulk(value) => values.push(value),
            Reply::Array(inner) | Reply::Map(inner) | Reply::Set(inner) => collect_values(inner, values),
            _ => {}
        }
    }
}
