//! Open files.

use std::io::{self, ErrorKind, IoSlice, IoSliceMut, Read, Seek, SeekFrom, Write};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use super::{Metadata, OpenOptions};
use crate::os::{FileKind, FileSystem};
use crate::program::io::drive::note;
use crate::program::io::fs::options::Flags;
use crate::program::io::fs::{absolute, joined};
use crate::program::io::{NEEDS_DRIVE, Place, Running};
use crate::program::state::WriteResult;
use crate::program::{IoAsk, tokio};
use sim_engine::base::NodeId;
use sim_engine::base::logs::Heard;
use sim_engine::model::plan::WriteError;
use sim_engine::model::plan::WriteKind;
use sim_engine::simulator::context::{ProcessFaults, RunContext};

const FILES: &str = "files opened";

/// A simulated `std::fs::File`. On Unix it implements `FileExt`, for reads and writes at a position.
///
/// # Errors
/// Its methods return the kinds of errors that they return on Linux.
#[derive(Debug)]
pub struct File(Arc<Description>);

/// What the [clones](File::try_clone) of a file share.
#[derive(Debug)]
struct Description {
    process: u64,
    inode: u64,
    flags: Flags,
    place: Place,
    position: AtomicU64,
}

impl File {
    /// Opens a file or a directory for reading.
    #[track_caller]
    pub fn open(path: impl AsRef<Path>) -> io::Result<Self> {
        Self::options().read(true).open(path)
    }

    /// Creates or truncates a file, and opens it for writing.
    #[track_caller]
    pub fn create(path: impl AsRef<Path>) -> io::Result<Self> {
        Self::options().write(true).create(true).truncate(true).open(path)
    }

    /// Creates a file that does not exist, and opens it for reading and writing.
    #[track_caller]
    pub fn create_new(path: impl AsRef<Path>) -> io::Result<Self> {
        Self::options().read(true).write(true).create_new(true).open(path)
    }

    /// The same as [`OpenOptions::new`].
    #[must_use]
    pub fn options() -> OpenOptions {
        OpenOptions::new()
    }

    pub(in crate::program::io::fs) fn open_with(path: &Path, flags: Flags, place: Place) -> io::Result<Self> {
        let (running, path) = (Running::node(NEEDS_DRIVE)?.after_delay()?, absolute(path)?);
        let inode = find_or_create(&mut running.io().files().system(), &path, flags)?;
        running.io().files().hold(inode);
        if flags.truncate {
            running.io().files().note_change(WriteKind::Truncation);
        }
        running.io().census().count(FILES, place, 1);
        Ok(Self(Arc::new(Description { process: running.io().process, inode, flags, place, position: 0.into() })))
    }

    /// Another handle of the same open file. The two share their position.
    pub fn try_clone(&self) -> io::Result<Self> {
        Ok(Self(Arc::clone(&self.0)))
    }

    /// The kind and the length of the file.
    pub fn metadata(&self) -> io::Result<Metadata> {
        self.call(|system, inode| Ok(Metadata(system.metadata(inode))))
    }

    /// Cuts the file, or makes it longer with zeros.
    pub fn set_len(&self, size: u64) -> io::Result<()> {
        if !self.0.flags.writes() || i64::try_from(size).is_err() {
            return Err(ErrorKind::InvalidInput.into());
        }
        self.call(|system, inode| system.set_length(inode, size))?;
        super::note_change(WriteKind::Truncation)
    }

    /// Makes the contents and the length of a file durable, or the entries of a directory. The [module](super) explains
    /// when this blocks only the calling thread, and when the whole node.
    pub fn sync_all(&self) -> io::Result<()> {
        if tokio::is_on_thread() && RunContext::process(Running::owner(self.0.process)?.0.node()).file_delay.is_some() {
            let result = self.begin_sync(false)?;
            if let Some(result) = tokio::wait_for_file(&mut |context| result.poll(context)) {
                return self.end_sync(result);
            }
        }
        let running = Running::owner(self.0.process)?;
        let ProcessFaults { sync_error, owed_sync_error, .. } = RunContext::process(running.0.node());
        let Some(error) = sync_error.or(owed_sync_error) else { return self.begin_sync(true).map(drop) };
        RunContext::change_process(running.0.node(), |faults| faults.owed_sync_error = None);
        running.io().files().fail_sync(self.0.inode, error);
        self.end_sync(Err(error))
    }

    /// The same as [`sync_all`](Self::sync_all).
    pub fn sync_data(&self) -> io::Result<()> {
        self.sync_all()
    }

    pub(in crate::program::io::fs) fn begin_sync(&self, is_blocking: bool) -> io::Result<WriteResult> {
        let running = Running::owner(self.0.process)?;
        let io = running.io();
        let (sync, result) = io.files().begin_sync(self.0.inode, is_blocking);
        io.write(sync);
        if is_blocking {
            // What was written to sockets before the sync does not wait for it.
            tokio::without_pauses(&mut || io.transmit(running.0.now_ns()));
            (io.ask)(IoAsk::Block);
            Heard::Blocks.tell_listener();
            RunContext::change_process(running.0.node(), |faults| faults.blocking_syncs += 1);
        }
        Ok(result)
    }

    fn call<T>(&self, call: impl FnOnce(&mut FileSystem, u64) -> Result<T, ErrorKind>) -> io::Result<T> {
        let running = Running::owner(self.0.process)?.after_delay()?;
        Ok(call(&mut running.io().files().system(), self.0.inode)?)
    }

    fn read_from(&self, at: u64, buf: &mut [u8]) -> io::Result<usize> {
        check_mode(self.0.flags.read, "reading")?;
        self.call(|system, inode| system.read(inode, at, buf.len()))?.as_slice().read(buf)
    }

    /// Returns where the bytes begin, and their number. As on Linux, a file that is open for appending ignores `at`.
    fn write_to(&self, at: u64, buf: &[u8]) -> io::Result<(u64, usize)> {
        check_mode(self.0.flags.writes(), "writing")?;
        let running = Running::owner(self.0.process)?.after_delay()?;
        let mut system = running.io().files().system();
        let length = system.metadata(self.0.inode).length;
        let at = if self.0.flags.append { length } else { at };
        let count = take_room(running.0.node(), length.saturating_sub(at), buf.len());
        if count == 0 && !buf.is_empty() {
            running.note_disk_error();
            note(format_args!("a write of {} bytes fails, because the disk is full", buf.len()));
            return Err(ErrorKind::StorageFull.into());
        }
        Ok((at, system.write(self.0.inode, at, &buf[..count])?))
    }

    /// Called when the program gets an `error` that an earlier write has left.
    pub(in crate::program::io::fs) fn note_late_error(&self, error: &io::Error) {
        if let (ErrorKind::StorageFull, Ok(running)) = (error.kind(), Running::owner(self.0.process)) {
            running.note_disk_error();
        }
    }

    /// Called when the program gets the result of a sync.
    pub(in crate::program::io::fs) fn end_sync(&self, result: Result<(), WriteError>) -> io::Result<()> {
        let Err(error) = result else { return Ok(()) };
        Running::owner(self.0.process)?.note_disk_error();
        Err(match error {
            WriteError::Io => io::Error::other("input/output error"),
            WriteError::Full => ErrorKind::StorageFull.into(),
        })
    }

    fn position(&self) -> u64 {
        self.0.position.load(Ordering::Relaxed)
    }

    fn move_to(&self, position: u64) {
        self.0.position.store(position, Ordering::Relaxed);
    }
}

/// How many of `wanted` bytes can be written on `node`, if the first `overwritten` ones need no room.
fn take_room(node: NodeId, overwritten: u64, mut wanted: usize) -> usize {
    let faults = RunContext::process(node);
    if faults.failing_appends != 0 && wanted as u64 > overwritten {
        RunContext::change_process(node, |faults| wanted = count_append(faults, overwritten as usize, wanted));
    }
    let Some(room) = faults.room_bytes else { return wanted };
    let count = (wanted as u64).min(overwritten.saturating_add(room));
    RunContext::change_process(node, |faults| faults.room_bytes = Some(room - count.saturating_sub(overwritten)));
    count as usize
}

/// Counts a write that makes a file longer, and returns how many of its bytes fit.
/// After a short write, the next one fails.
fn count_append(faults: &mut ProcessFaults, overwritten: usize, wanted: usize) -> usize {
    let ProcessFaults { failing_appends: failing, partial_appends: partial, .. } = faults;
    let count = match (*failing & 1, *partial & 1) {
        (0, _) => wanted,
        (_, 0) => overwritten,
        _ => overwritten.midpoint(wanted),
    };
    let is_short = (1..wanted).contains(&count);
    (*failing, *partial) = if is_short { (*failing, *partial & !1) } else { (*failing >> 1, *partial >> 1) };
    count
}

fn check_mode(is_open: bool, mode: &str) -> io::Result<()> {
    if is_open { Ok(()) } else { Err(io::Error::other(format!("the file is not open for {mode}"))) }
}

fn find_or_create(system: &mut FileSystem, path: &str, flags: Flags) -> Result<u64, ErrorKind> {
    flags.validate()?;
    let inode = match system.find(path, true) {
        _ if path.ends_with('/') && (flags.create || flags.create_new) => {
            let parent = path.trim_end_matches('/').rsplit_once('/').map_or("", |(parent, _)| parent);
            return system.find(&format!("{parent}/"), true).and(Err(ErrorKind::IsADirectory));
        }
        Ok(_) if flags.create_new => return Err(ErrorKind::AlreadyExists),
        Err(ErrorKind::NotFound) if flags.create || flags.create_new => return system.create_file(path, 0o644),
        found => found?,
    };
    if flags.writes() && system.metadata(inode).kind == FileKind::Directory {
        return Err(ErrorKind::IsADirectory);
    }
    if flags.truncate {
        system.set_length(inode, 0)?;
    }
    Ok(inode)
}

impl Drop for Description {
    fn drop(&mut self) {
        if let Some(running) = Running::closing(self.process) {
            running.io().files().release(self.inode);
            running.io().census().count(FILES, self.place, -1);
        }
    }
}

/// Implements the traits of `std::io` for a file, and for a reference to one.
macro_rules! has_position {
    ($($File:ty),*) => {$(
        impl Read for $File {
            fn read(&mut self, buf: &mut [u8]) -> io::Result<usize> {
                self.read_from(self.position(), buf).inspect(|count| self.move_to(self.position() + *count as u64))
            }

            fn read_vectored(&mut self, bufs: &mut [IoSliceMut<'_>]) -> io::Result<usize> {
                let mut bytes = vec![0; bufs.iter().map(|buf| buf.len()).sum()];
                let count = self.read(&mut bytes)?;
                (&bytes[..count]).read_vectored(bufs)
            }
        }

        impl Write for $File {
            fn write(&mut self, buf: &[u8]) -> io::Result<usize> {
                let (at, count) = self.write_to(self.position(), buf)?;
                if count > 0 {
                    self.move_to(at + count as u64);
                }
                Ok(count)
            }

            fn write_vectored(&mut self, bufs: &[IoSlice<'_>]) -> io::Result<usize> {
                self.write(&joined(bufs))
            }

            fn flush(&mut self) -> io::Result<()> {
                Ok(())
            }
        }

        impl Seek for $File {
            fn seek(&mut self, pos: SeekFrom) -> io::Result<u64> {
                let position = match pos {
                    SeekFrom::Start(position) => Some(position),
                    SeekFrom::Current(by) => self.position().checked_add_signed(by),
                    SeekFrom::End(by) => self.metadata()?.len().checked_add_signed(by),
                };
                let position = position.filter(|position| i64::try_from(*position).is_ok());
                Ok(position.inspect(|position| self.move_to(*position)).ok_or(ErrorKind::InvalidInput)?)
            }
        }
    )*};
}

has_position!(File, &File);

#[cfg(unix)]
impl std::os::unix::fs::FileExt for File {
    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        self.read_from(offset, buf)
    }

    fn write_at(&self, buf: &[u8], offset: u64) -> io::Result<usize> {
        self.write_to(offset, buf).map(|(_, count)| count)
    }
}
