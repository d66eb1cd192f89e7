//! Files that are mapped into memory.
//!
//! A mapped file of the simulated disk has a copy in real memory, which is what processes map. Writes go to both. What processes store
//! in the copy is read back before each read and each sync, and when the power fails. The copy is as long as the file, so the real
//! kernel sends `SIGBUS` for an access behind its end.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::ops::Range;
use std::os::unix::fs::{FileExt, MetadataExt};

use nix::errno::Errno;
use nix::fcntl::{FallocateFlags, fallocate};
use nix::sys::memfd::{MFdFlags, memfd_create};
use nix::unistd::{Whence, lseek};
use syscalls::Sysno;

use super::calls::{Answer, Call, OK, Outcome};
use super::descriptors::{FileId, Object};
use super::files::Synced;
use super::paths::Device;
use super::{Id, Kernel, Limit};
use crate::host::{Caller, Region};

/// The copies, by the inodes of their files.
pub(super) type Mappings = BTreeMap<u64, Mapped>;

pub(super) struct Mapped {
    copy: File,
    /// That of the copy. It differs from run to run.
    real_inode: u64,
    /// True if `mprotect` could let a process store into the copy.
    may_become_writable: bool,
    /// True once a process can. Only such a copy is read back.
    is_writable: bool,
}

impl Mapped {
    /// The pieces of a `part` of the copy that are no holes.
    fn data_in(&self, part: Range<u64>) -> impl Iterator<Item = Range<u64>> {
        let next =
            move |at: u64, what| lseek(&self.copy, at as i64, what).map_or(part.end, |at| part.end.min(at as u64));
        let from = move |at: u64| Some(next(at, Whence::SeekData)).filter(|at| *at < part.end);
        let piece = move |at: u64| from(at).map(|start| start..next(start, Whence::SeekHole));
        std::iter::successors(piece(part.start), move |last| piece(last.end))
    }
}

fn is_copy(region: &Region) -> bool {
    region.name.starts_with("/memfd:")
}

impl Kernel {
    /// `mmap` of a file.
    pub(super) fn map(&mut self, call: &Call) -> Answer {
        let [at, length, access, mut flags, number, offset] = call.arguments;
        let (id, is_shared) = (self.file_of(call, number)?, flags as i32 & libc::MAP_SHARED != 0);
        let file = &self.files[&id];
        let may_store = is_shared && file.may_write();
        if !file.may_read() || is_shared && access as i32 & libc::PROT_WRITE != 0 && !may_store {
            return Err(Errno::EACCES.into());
        }
        let thread = &self.threads[&call.thread];
        let mut caller = Caller::at_trap(thread.tracee, &thread.registers);
        // Holes would take real memory.
        flags &= !((libc::MAP_POPULATE | libc::MAP_LOCKED) as u64);
        let descriptor = match file.object {
            Object::Real { .. } => self.real_descriptor(call, &mut caller, id)?,
            Object::Disk(inode) => {
                let mapped = self.copy_of(inode)?;
                mapped.may_become_writable |= may_store;
                mapped.is_writable |= may_store && access as i32 & libc::PROT_WRITE != 0;
                self.real_descriptor(call, &mut caller, id)?
            }
            Object::Device(Device::Zero) => {
                flags |= libc::MAP_ANONYMOUS as u64;
                u64::MAX
            }
            _ => return Err(Errno::ENODEV.into()),
        };
        let result = caller.call(Sysno::mmap, [at, length, access, flags, descriptor, offset])?;
        self.threads[&call.thread].tracee.check_allocation(result, length)?;
        Ok(Outcome::Done(result))
    }

    /// Returns a real descriptor that the caller has for a real file, or for the copy of a simulated one.
    fn real_descriptor(&mut self, call: &Call, caller: &mut Caller, id: FileId) -> Result<u64, Limit> {
        match self.process(call.process).mapped_file {
            Some((known, number)) if known == id => return Ok(number),
            Some((_, number)) => _ = caller.call(Sysno::close, [number, 0, 0, 0, 0, 0])?,
            None => {}
        }
        let number = match &self.files[&id].object {
            Object::Real { file, .. } => self.sandbox.lend(file, caller)?,
            Object::Disk(inode) => self.sandbox.lend(&self.mappings[inode].copy, caller)?,
            _ => unreachable!("no other file has real contents"),
        };
        self.process(call.process).mapped_file = Some((id, number));
        Ok(number)
    }

    /// Gives a file its copy, unless it has one.
    fn copy_of(&mut self, inode: u64) -> Result<&mut Mapped, Limit> {
        if !self.mappings.contains_key(&inode) {
            self.free_unmapped();
            self.make_copy(inode)?;
        }
        Ok(self.mappings.get_mut(&inode).expect("it has one now"))
    }

    fn make_copy(&mut self, inode: u64) -> Result<(), Limit> {
        let copy = File::from(memfd_create(c"sim", MFdFlags::MFD_CLOEXEC).map_err(Limit::of("copy a mapped file"))?);
        let real_inode = copy.metadata().map_err(Limit::of("copy a mapped file"))?.ino();
        self.mappings.insert(inode, Mapped { copy, real_inode, may_become_writable: false, is_writable: false });
        self.disk.hold(inode);
        self.resize_mapping(inode, self.disk.metadata(inode).length)?;
        self.disk.parts(inode).iter().try_for_each(|(at, bytes)| self.write_through(inode, *at, bytes))
    }

    /// Called after each write to a file.
    pub(super) fn write_through(&self, inode: u64, at: u64, bytes: &[u8]) -> Result<(), Limit> {
        let Some(mapped) = self.mappings.get(&inode) else { return Ok(()) };
        mapped.copy.write_all_at(bytes, at).map_err(Limit::of("write to the copy of a mapped file"))
    }

    /// Called when a file has got a new length.
    pub(super) fn resize_mapping(&self, inode: u64, length: u64) -> Result<(), Limit> {
        let Some(mapped) = self.mappings.get(&inode) else { return Ok(()) };
        mapped.copy.set_len(length).map_err(Limit::of("resize the copy of a mapped file"))
    }

    /// Called when a `part` of a file has become zeros.
    pub(super) fn clear_mapping(&self, inode: u64, part: &Range<u64>) -> Result<(), Limit> {
        let end = part.end.min(self.disk.metadata(inode).length);
        let Some(mapped) = self.mappings.get(&inode).filter(|_| part.start < end) else { return Ok(()) };
        let hole = FallocateFlags::FALLOC_FL_PUNCH_HOLE | FallocateFlags::FALLOC_FL_KEEP_SIZE;
        fallocate(&mapped.copy, hole, part.start as i64, (end - part.start) as i64)
            .map_err(Limit::of("clear the copy of a mapped file"))
    }

    /// Puts what processes have stored into a part of a file into the page cache.
    pub(super) fn read_back(&mut self, inode: u64, part: Range<u64>) -> Result<(), Limit> {
        const PAGE: usize = 4_096;
        const AT_ONCE: u64 = 64 << 10;
        let Some(mapped @ Mapped { is_writable: true, .. }) = self.mappings.get(&inode) else { return Ok(()) };
        let mut buffer = Vec::new();
        for data in mapped.data_in(part.start..part.end.min(self.disk.metadata(inode).length)) {
            for at in data.clone().step_by(AT_ONCE as usize) {
                buffer.resize((data.end - at).min(AT_ONCE) as usize, 0);
                mapped.copy.read_exact_at(&mut buffer, at).map_err(Limit::of("read the copy of a mapped file"))?;
                let cached = self.disk.read(inode, at, buffer.len()).unwrap_or_default();
                // A page that was only read is in the copy too, and must stay as it is.
                for (at, (page, old)) in (at..).step_by(PAGE).zip(buffer.chunks(PAGE).zip(cached.chunks(PAGE))) {
                    // The store has happened, so it gets room even on a full disk.
                    if page != old && self.disk.write(inode, at, page) != Ok(page.len()) {
                        self.disk.set_full(false);
                        let _ = self.disk.write(inode, at, page);
                        self.disk.set_full(true);
                    }
                }
            }
        }
        Ok(())
    }

    /// Called before a thread allows writes to these addresses.
    pub(super) fn allow_stores(&mut self, thread: Id, addresses: Range<u64>) {
        if self.mappings.values().any(|mapped| mapped.may_become_writable && !mapped.is_writable) {
            let changed = self.shared_mappings(thread, addresses);
            for mapped in self.mappings.values_mut() {
                mapped.is_writable |= changed.iter().any(|(real, _)| *real == mapped.real_inode);
            }
        }
    }

    /// Gives back the room of the removed files that no process has open or mapped any more.
    pub(super) fn free_unmapped(&mut self) {
        let is_open = |inode: &u64| self.files.keys().any(|file| self.inode_of(*file) == Some(*inode));
        let removed = self.mappings.keys().filter(|inode| self.disk.metadata(**inode).links == 0 && !is_open(inode));
        let removed: Vec<u64> = removed.copied().collect();
        if removed.is_empty() {
            return;
        }
        let regions =
            self.processes.keys().filter_map(|id| self.threads.get(id)).flat_map(|first| first.tracee.regions());
        let in_use: BTreeSet<u64> = regions.filter(is_copy).map(|region| region.inode).collect();
        for inode in removed {
            if !in_use.contains(&self.mappings[&inode].real_inode) {
                self.mappings.remove(&inode);
                self.disk.release(inode);
            }
        }
    }

    /// Called before a call that needs room on the disk.
    pub(super) fn make_room(&mut self) {
        if !self.mappings.is_empty() && self.disk.free_bytes().is_some() {
            self.free_unmapped();
        }
    }

    /// The parts of a `region` that may hold anything but zeros, as offsets. `None` unless it maps a simulated file.
    #[cfg(feature = "tools")]
    pub(crate) fn data_in(&self, region: &Region) -> Option<Vec<Range<u64>>> {
        let mapped = self.mappings.values().find(|mapped| is_copy(region) && mapped.real_inode == region.inode)?;
        let parts = mapped.data_in(region.offset..region.offset + (region.addresses.end - region.addresses.start));
        Some(parts.map(|part| part.start - region.offset..part.end - region.offset).collect())
    }

    /// The same for all files that have a name.
    pub(super) fn read_back_all(&mut self) -> Result<(), Limit> {
        let named = self.mappings.keys().copied().filter(|inode| self.disk.metadata(*inode).links > 0);
        named.collect::<Vec<u64>>().into_iter().try_for_each(|inode| self.read_back(inode, 0..u64::MAX))
    }

    /// Called when the last process has ended.
    pub(super) fn forget_mappings(&mut self) -> Result<(), Limit> {
        self.read_back_all()?;
        std::mem::take(&mut self.mappings).into_keys().for_each(|inode| self.disk.release(inode));
        Ok(())
    }

    /// The real inode and position of each shared mapping that a thread has at these addresses. Programs move and
    /// remove mappings without a trap, so only the real kernel knows.
    pub(super) fn shared_mappings(&self, thread: Id, addresses: Range<u64>) -> Vec<(u64, u64)> {
        let mut regions = self.threads[&thread].tracee.regions();
        regions.retain(|one| one.access.ends_with('s') && one.addresses.start < addresses.end);
        regions.retain(|one| addresses.start < one.addresses.end);
        regions
            .iter()
            .map(|one| (one.inode, one.offset + addresses.start.saturating_sub(one.addresses.start)))
            .collect()
    }

    /// `msync`. It syncs all files if the addresses belong to several.
    pub(super) fn sync_mapping(&mut self, call: &Call) -> Answer {
        let [at, length, flags, ..] = call.arguments;
        if at % 4_096 != 0 {
            return Err(Errno::EINVAL.into());
        }
        // The real call changes nothing, and knows which flags and addresses are wrong.
        self.call_for_real(call, Sysno::msync, call.arguments)?;
        if flags as i32 & libc::MS_SYNC == 0 {
            return OK;
        }
        let mapped = self.shared_mappings(call.thread, at..at.saturating_add(length));
        let mut files =
            self.mappings.iter().filter(|(_, file)| mapped.iter().any(|(real, _)| *real == file.real_inode));
        let synced = match (files.next(), files.next(), &mapped[..]) {
            (None, ..) => return OK,
            (Some((&inode, _)), None, &[(_, from)]) => {
                Synced::Part(inode, from..from.saturating_add(length).min(1 << 62))
            }
            (Some((&inode, _)), None, _) => Synced::Data(inode),
            _ => Synced::All,
        };
        self.begin_sync(call, synced, 0)
    }
}
