//! Open files for async code.

use std::future::poll_fn;
use std::io::{self, IoSlice, Read, Seek, SeekFrom, Write};
use std::path::Path;
use std::pin::Pin;
use std::sync::Mutex;
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncSeek, AsyncWrite, ReadBuf};

use super::background::{Job, Pause, lock, operate};
use super::{Metadata, OpenOptions, blocking, joined};
use crate::program::busy::Turn;

/// One read or write of tokio moves at most so many bytes.
const MAX_BYTES: usize = 2 << 20;

/// A simulated `tokio::fs::File`. Other tasks go on while it syncs.
///
/// As in tokio, a write may return before it has happened. Its error comes from the next `write` or `flush`, and **not from
/// [`sync_all`](Self::sync_all)**. Other methods of the same file wait for the write, but dropping the file does not.
///
/// # Errors
/// Its methods return the kinds of errors that they return on Linux.
#[derive(Debug)]
pub struct File {
    file: blocking::File,
    pause: Pause,
    /// True if the next read has taken its time.
    is_read_due: bool,
    earlier: Mutex<Earlier>,
}

/// What is left of earlier operations.
#[derive(Debug, Default)]
struct Earlier {
    job: Option<Job<()>>,
    /// That of a write, until the program gets it.
    error: Option<io::Error>,
}

impl File {
    /// Opens a file or a directory for reading.
    #[track_caller]
    pub fn open(path: impl AsRef<Path>) -> impl Future<Output = io::Result<Self>> {
        Self::options().read(true).open_once(path)
    }

    /// Creates or truncates a file, and opens it for writing.
    #[track_caller]
    pub fn create(path: impl AsRef<Path>) -> impl Future<Output = io::Result<Self>> {
        Self::options().write(true).create(true).truncate(true).open_once(path)
    }

    /// Creates a file that does not exist, and opens it for reading and writing.
    #[track_caller]
    pub fn create_new(path: impl AsRef<Path>) -> impl Future<Output = io::Result<Self>> {
        Self::options().read(true).write(true).create_new(true).open_once(path)
    }

    /// The same as [`OpenOptions::new`].
    #[must_use]
    pub fn options() -> OpenOptions {
        OpenOptions::new()
    }

    /// The async form of a blocking file.
    #[must_use]
    pub fn from_std(std: blocking::File) -> Self {
        Self { file: std, pause: Pause::default(), is_read_due: false, earlier: Mutex::default() }
    }

    /// The blocking form of this file.
    pub async fn into_std(self) -> blocking::File {
        self.complete().await;
        self.file
    }

    /// Another handle of the same open file. The two share their position.
    pub async fn try_clone(&self) -> io::Result<Self> {
        self.complete().await;
        self.file.try_clone().map(Self::from_std)
    }

    /// The kind and the length of the file.
    pub async fn metadata(&self) -> io::Result<Metadata> {
        self.complete().await;
        let file = self.file.try_clone()?;
        operate(move || file.metadata()).await
    }

    /// Cuts the file, or makes it longer with zeros.
    pub async fn set_len(&self, size: u64) -> io::Result<()> {
        self.complete().await;
        let file = self.file.try_clone()?;
        operate(move || file.set_len(size)).await
    }

    /// Makes the contents and the length of a file durable, or the entries of a directory. Only writes that were made
    /// before the sync began are covered.
    pub async fn sync_all(&self) -> io::Result<()> {
        self.complete().await;
        let result = self.file.begin_sync(false)?;
        self.file.end_sync(poll_fn(|context| result.poll_for("a sync of a file", context)).await)
    }

    /// The same as [`sync_all`](Self::sync_all).
    pub async fn sync_data(&self) -> io::Result<()> {
        self.sync_all().await
    }

    async fn complete(&self) {
        poll_fn(|context| self.poll_earlier(context)).await;
    }

    /// Waits for the operation that is under way, and keeps its error.
    fn poll_earlier(&self, context: &Context<'_>) -> Poll<()> {
        let mut earlier = lock(&self.earlier);
        if let Some(job) = &earlier.job {
            let error = ready!(job.poll(context)).err();
            *earlier = Earlier { job: None, error: error.or(earlier.error.take()) };
        }
        Poll::Ready(())
    }

    /// Waits for the last write, and returns its error.
    fn poll_written(&self, context: &Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_earlier(context));
        let error = lock(&self.earlier).error.take();
        Poll::Ready(error.inspect(|error| self.file.note_late_error(error)).map_or(Ok(()), Err))
    }
}

impl From<blocking::File> for File {
    fn from(std: blocking::File) -> Self {
        Self::from_std(std)
    }
}

impl AsyncRead for File {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_earlier(cx));
        if !self.is_read_due
            && let Some(delay) = ready!(self.pause.poll(cx))
        {
            self.is_read_due = true;
            lock(&self.earlier).job = Some(Job::start(delay, || Ok(())));
            ready!(self.poll_earlier(cx));
        }
        self.is_read_due = false;
        let count = self.file.read(buf.initialize_unfilled_to(buf.remaining().min(MAX_BYTES)))?;
        buf.advance(count);
        // A loop that ignores the end of the file must yield, so that the run can report it.
        if count == 0 { Turn::default().poll(cx).map(Ok) } else { Poll::Ready(Ok(())) }
    }
}

impl AsyncWrite for File {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        ready!(self.poll_written(cx))?;
        let (delay, buf) = (ready!(self.pause.poll(cx)), &buf[..buf.len().min(MAX_BYTES)]);
        let earlier = match delay {
            Some(delay) => {
                let (mut file, bytes) = (self.file.try_clone()?, buf.to_vec());
                Earlier { job: Some(Job::start(delay, move || file.write_all(&bytes))), error: None }
            }
            None => Earlier { job: None, error: self.file.write_all(buf).err() },
        };
        *lock(&self.earlier) = earlier;
        Poll::Ready(Ok(buf.len()))
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.poll_write(cx, &joined(bufs))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll_written(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll_written(cx)
    }
}

impl AsyncSeek for File {
    fn start_seek(mut self: Pin<&mut Self>, position: SeekFrom) -> io::Result<()> {
        if lock(&self.earlier).job.is_some() {
            return Err(io::Error::other("other file operation is pending, call poll_complete before start_seek"));
        }
        self.file.seek(position).map(drop)
    }

    fn poll_complete(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<u64>> {
        ready!(self.poll_earlier(cx));
        Poll::Ready(self.file.stream_position())
    }
}
