//! Files that are mapped into memory.
//!
//! A mapped file of the simulated disk has a copy in a window of the [shared pages](crate::host::SharedPages). Writes go to
//! both. What processes store in the copy is read back before each read and each sync, and when the power fails.

use std::collections::BTreeMap;
use std::ops::Range;
use std::os::unix::fs::FileExt;

use nix::errno::Errno;
use nix::fcntl::{FallocateFlags, fallocate};
use nix::unistd::{Whence, lseek};
use syscalls::Sysno;

use super::calls::{Answer, Call, Error, OK, Outcome};
use super::descriptors::{FileId, Object};
use super::paths::Device;
use super::{Id, Kernel, Limit};
use crate::host::{Caller, SHARED_FD};

/// No file of the simulated disk is longer.
const WINDOW_BYTES: u64 = 1 << 36;

#[derive(Default)]
pub(super) struct Mappings {
    /// By inode: where its window begins, and whether a process may store into it.
    windows: BTreeMap<u64, (u64, bool)>,
}

impl Kernel {
    /// `mmap` of a file.
    pub(super) fn map(&mut self, call: &Call) -> Answer {
        let [at, length, access, mut flags, number, mut offset] = call.arguments;
        let (id, is_shared) = (self.file_of(call, number)?, flags as i32 & libc::MAP_SHARED != 0);
        let file = &self.files[&id];
        let may_store = is_shared && file.may_write();
        if !file.may_read() || is_shared && access as i32 & libc::PROT_WRITE != 0 && !may_store {
            return Err(Errno::EACCES.into());
        }
        let thread = &self.threads[&call.thread];
        let mut caller = Caller::at_trap(thread.tracee, &thread.registers);
        // Unlike a real file, a window has pages behind the end of the file, and bbolt maps 10 GiB.
        flags &= !((libc::MAP_POPULATE | libc::MAP_LOCKED) as u64);
        let descriptor = match &file.object {
            Object::Real { path, .. } => self.open_in_process(call, &mut caller, id, &path.clone())?,
            Object::Disk(_) if offset.saturating_add(length) > WINDOW_BYTES => {
                return Err(Limit(format!("a mapping reaches beyond {} GiB of its file", WINDOW_BYTES >> 30)).into());
            }
            &Object::Disk(inode) => {
                offset += self.window(inode, may_store)?;
                SHARED_FD as u64
            }
            Object::Device(Device::Zero) => {
                flags |= libc::MAP_ANONYMOUS as u64;
                u64::MAX
            }
            _ => return Err(Errno::ENODEV.into()),
        };
        Ok(Outcome::Done(caller.call(Sysno::mmap, [at, length, access, flags, descriptor, offset])?))
    }

    /// Returns a real descriptor that the caller has for a real file.
    fn open_in_process(&mut self, call: &Call, caller: &mut Caller, file: FileId, path: &str) -> Result<u64, Error> {
        match self.process(call.process).mapped_file.take() {
            Some(known) if known.0 == file => return Ok(self.process(call.process).mapped_file.insert(known).1),
            Some((_, number)) => _ = caller.call(Sysno::close, [number, 0, 0, 0, 0, 0])?,
            None => {}
        }
        let arguments = [self.sandbox.pages.lend_path(path)?, (libc::O_RDONLY | libc::O_CLOEXEC) as u64, 0, 0, 0, 0];
        match caller.call(Sysno::open, arguments)? {
            code @ ..0 => {
                Err(Limit(format!("a process cannot map {path}: {}", Errno::from_raw(-code as i32).desc())).into())
            }
            number => Ok(self.process(call.process).mapped_file.insert((file, number as u64)).1),
        }
    }

    /// Returns where the window of a file begins, and makes one if it has none.
    fn window(&mut self, inode: u64, may_store: bool) -> Result<u64, Limit> {
        if let Some((start, is_stored_into)) = self.mappings.windows.get_mut(&inode) {
            *is_stored_into |= may_store;
            return Ok(*start);
        }
        let start = (self.mappings.windows.len() as u64 + 1) * WINDOW_BYTES;
        self.mappings.windows.insert(inode, (start, may_store));
        self.disk.hold(inode);
        self.disk.parts(inode).iter().try_for_each(|(at, bytes)| self.write_through(inode, *at, bytes))?;
        Ok(start)
    }

    /// Called after each write to a file.
    pub(super) fn write_through(&self, inode: u64, at: u64, bytes: &[u8]) -> Result<(), Limit> {
        let Some((start, _)) = self.mappings.windows.get(&inode) else { return Ok(()) };
        self.sandbox.pages.file.write_all_at(bytes, start + at).map_err(Limit::of("write to shared memory"))
    }

    /// Called when a file has got a new length.
    pub(super) fn cut_mapping(&self, inode: u64, length: u64) -> Result<(), Limit> {
        let Some((start, _)) = self.mappings.windows.get(&inode).filter(|_| length < WINDOW_BYTES) else {
            return Ok(());
        };
        let hole = FallocateFlags::FALLOC_FL_PUNCH_HOLE | FallocateFlags::FALLOC_FL_KEEP_SIZE;
        fallocate(&self.sandbox.pages.file, hole, (start + length) as i64, (WINDOW_BYTES - length) as i64)
            .map_err(Limit::of("free shared memory"))
    }

    /// Puts what processes have stored into a part of a file into the page cache.
    pub(super) fn read_back(&mut self, inode: u64, part: Range<u64>) -> Result<(), Limit> {
        let Some(&(start, true)) = self.mappings.windows.get(&inode) else { return Ok(()) };
        let (file, end) = (&self.sandbox.pages.file, start + part.end.min(self.disk.metadata(inode).length));
        let next = |at: u64, what| lseek(file, at as i64, what).map_or(end, |at| end.min(at as u64));
        let mut at = next(start + part.start.min(WINDOW_BYTES), Whence::SeekData);
        while at < end {
            let mut bytes = vec![0; (next(at, Whence::SeekHole) - at) as usize];
            file.read_exact_at(&mut bytes, at).map_err(Limit::of("read shared memory"))?;
            if self.disk.read(inode, at - start, bytes.len()).is_ok_and(|cached| cached != bytes) {
                // The bytes are within the file, so there is room.
                let _ = self.disk.write(inode, at - start, &bytes);
            }
            at = next(at + bytes.len() as u64, Whence::SeekData);
        }
        Ok(())
    }

    pub(super) fn read_back_all(&mut self) -> Result<(), Limit> {
        self.mappings.windows.clone().into_keys().try_for_each(|inode| self.read_back(inode, 0..u64::MAX))
    }

    /// Called when the last process has ended.
    pub(super) fn forget_mappings(&mut self) -> Result<(), Limit> {
        self.read_back_all()?;
        for inode in self.mappings.windows.clone().into_keys() {
            self.cut_mapping(inode, 0)?;
            self.disk.release(inode);
        }
        self.mappings = Mappings::default();
        Ok(())
    }

    /// The real inode and position of each shared mapping that a thread has at these addresses. Programs move and
    /// remove mappings without a trap, so only the real kernel knows.
    pub(super) fn shared_mappings(&self, thread: Id, addresses: Range<u64>) -> Vec<(u64, u64)> {
        let parse = |line: &str| {
            let [range, access, position, _, inode] = *line.splitn(6, ' ').collect::<Vec<_>>().first_chunk()?;
            let ((start, end), hex) = (range.split_once('-')?, |text| u64::from_str_radix(text, 16).ok());
            let is_meant = access.ends_with('s') && hex(start)? < addresses.end && addresses.start < hex(end)?;
            is_meant.then_some((inode.parse().ok()?, hex(position)? + addresses.start.saturating_sub(hex(start)?)))
        };
        let maps = std::fs::read(self.threads[&thread].tracee.proc_file("maps")).unwrap_or_default();
        String::from_utf8_lossy(&maps).lines().filter_map(parse).collect()
    }

    /// `msync`. It syncs all files if the addresses belong to several.
    pub(super) fn sync_mapping(&mut self, call: &Call) -> Answer {
        let [at, length, flags, ..] = call.arguments;
        if at % 4_096 != 0 {
            return Err(Errno::EINVAL.into());
        }
        if flags as i32 & libc::MS_SYNC == 0 {
            return OK;
        }
        let mapped = self.shared_mappings(call.thread, at..at.saturating_add(length));
        let is_mapped =
            |start: u64| mapped.iter().any(|(_, position)| (start..start + WINDOW_BYTES).contains(position));
        let mut inodes = self.mappings.windows.iter().filter(|(_, (start, _))| is_mapped(*start));
        let Some((&inode, &(start, _))) = inodes.next() else { return OK };
        let part = if let [(_, from)] = mapped[..] {
            Some(from - start..from - start + length.min(WINDOW_BYTES))
        } else {
            None
        };
        let is_one = inodes.next().is_none();
        self.begin_sync(call, is_one.then_some((inode, part)), 0)
    }
}
