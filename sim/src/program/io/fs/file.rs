//! Open files for async code.

use std::future::poll_fn;
use std::io::{self, ErrorKind, Read, Seek, SeekFrom, Write};
use std::path::Path;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncSeek, AsyncWrite, ReadBuf};

use super::{Metadata, OpenOptions, Pause, blocking, pause};
use crate::plan::WriteError;
use crate::program::busy::Turn;

/// One read or write of tokio moves at most so many bytes.
const MOST_BYTES: usize = 2 << 20;

/// A simulated `tokio::fs::File`. Other tasks go on while it syncs.
///
/// # Errors
/// Its methods return the kinds of errors that they return on Linux.
#[derive(Debug)]
pub struct File {
    file: blocking::File,
    pause: Pause,
}

impl File {
    /// Opens a file or a directory for reading.
    pub async fn open(path: impl AsRef<Path>) -> io::Result<Self> {
        Self::options().read(true).open(path).await
    }

    /// Creates or truncates a file, and opens it for writing.
    pub async fn create(path: impl AsRef<Path>) -> io::Result<Self> {
        Self::options().write(true).create(true).truncate(true).open(path).await
    }

    /// Creates a file that does not exist, and opens it for reading and writing.
    pub async fn create_new(path: impl AsRef<Path>) -> io::Result<Self> {
        Self::options().read(true).write(true).create_new(true).open(path).await
    }

    /// The same as [`OpenOptions::new`].
    #[must_use]
    pub fn options() -> OpenOptions {
        OpenOptions::new()
    }

    /// The async form of a blocking file.
    #[must_use]
    pub fn from_std(std: blocking::File) -> Self {
        Self { file: std, pause: Pause::default() }
    }

    /// The blocking form of this file.
    pub async fn into_std(self) -> blocking::File {
        self.file
    }

    /// Another handle of the same open file. The two share their position.
    pub async fn try_clone(&self) -> io::Result<Self> {
        self.file.try_clone().map(Self::from_std)
    }

    /// The kind and the length of the file.
    pub async fn metadata(&self) -> io::Result<Metadata> {
        pause().await;
        self.file.metadata()
    }

    /// Cuts the file, or makes it longer with zeros.
    pub async fn set_len(&self, size: u64) -> io::Result<()> {
        pause().await;
        self.file.set_len(size)
    }

    /// Makes the bytes and the length of a file durable, or the names in a directory. It covers what was written before it began.
    pub async fn sync_all(&self) -> io::Result<()> {
        let result = self.file.begin_sync(false)?;
        poll_fn(|context| result.poll(context)).await.map_err(|error| match error {
            WriteError::Io => io::Error::other("input/output error"),
            WriteError::Full => ErrorKind::StorageFull.into(),
        })
    }

    /// The same as [`sync_all`](Self::sync_all).
    pub async fn sync_data(&self) -> io::Result<()> {
        self.sync_all().await
    }
}

impl From<blocking::File> for File {
    fn from(std: blocking::File) -> Self {
        Self::from_std(std)
    }
}

impl AsyncRead for File {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        ready!(self.pause.poll(cx));
        let count = self.file.read(buf.initialize_unfilled_to(buf.remaining().min(MOST_BYTES)))?;
        buf.advance(count);
        // A loop that ignores the end of the file must yield, so that the run can report it.
        if count == 0 { Turn::default().poll(cx).map(Ok) } else { Poll::Ready(Ok(())) }
    }
}

impl AsyncWrite for File {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        ready!(self.pause.poll(cx));
        Poll::Ready(self.file.write(&buf[..buf.len().min(MOST_BYTES)]))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}

impl AsyncSeek for File {
    fn start_seek(mut self: Pin<&mut Self>, position: SeekFrom) -> io::Result<()> {
        self.file.seek(position).map(drop)
    }

    fn poll_complete(mut self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<u64>> {
        Poll::Ready(self.file.stream_position())
    }
}
