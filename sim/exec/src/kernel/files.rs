//! The attributes and the lengths of files, and syncs.

use std::fs;
use std::ops::Range;
use std::os::unix::fs::MetadataExt;

use nix::errno::Errno;
use sim::__private::MachineFact;
use sim::os::{FileKind, FileSystem};
use syscalls::Sysno;

use super::calls::{Answer, Call, Error, OK, Outcome};
use super::descriptors::{FileId, Object};
use super::facts::USER;
use super::paths::{Device, Name, Place};
use super::scheduler::{NEVER, On};
use super::time::{SECOND, read_time, timespec};
use super::{Kernel, Limit, Notice, Waiter};

const BLOCK: u64 = 4_096;
/// The size that the simulated disk claims to have.
const DISK_BYTES: u64 = 1 << 40;

/// What a sync covers. The numbers are inodes.
pub(super) enum Synced {
    All,
    File(u64),
    /// Only the data of a file, and what is needed to read it.
    Data(u64),
    Part(u64, Range<u64>),
}

/// What `stat` tells. Only those attributes of real files are in it that do not change while programs read them.
#[derive(Default)]
pub(super) struct Status {
    device: u64,
    inode: u64,
    links: u64,
    pub(super) mode: u32,
    owner: u64,
    /// The numbers of a device.
    special: u64,
    length: u64,
    modified_ns: u64,
}

pub(super) fn format_of(kind: FileKind) -> u32 {
    match kind {
        FileKind::Directory => libc::S_IFDIR,
        FileKind::Symlink => libc::S_IFLNK,
        FileKind::Socket => libc::S_IFSOCK,
        _ => libc::S_IFREG,
    }
}

impl Status {
    fn of_real(metadata: &fs::Metadata) -> Self {
        let known = Self {
            device: metadata.dev() + 2,
            inode: metadata.ino(),
            links: 1,
            mode: metadata.mode(),
            ..Self::default()
        };
        // Python compares the times of its sources with those in its caches.
        let modified_ns = (metadata.mtime() as u64).saturating_mul(SECOND).saturating_add(metadata.mtime_nsec() as u64);
        if metadata.is_dir() {
            Self { length: BLOCK, ..known }
        } else {
            Self { length: metadata.len(), modified_ns, ..known }
        }
    }

    fn of_other(mode: u32, inode: u64) -> Self {
        Self { inode, links: 1, mode, owner: USER, ..Self::default() }
    }

    fn of_text(text: &[u8], modified_ns: u64) -> Self {
        Self { length: text.len() as u64, modified_ns, ..Self::of_other(libc::S_IFREG | 0o444, 1) }
    }

    fn of_directory() -> Self {
        Self::of_other(libc::S_IFDIR | 0o555, 1)
    }

    fn of_terminal(inode: u64) -> Self {
        const PTS_MAJOR: u32 = 136;
        Self { special: libc::makedev(PTS_MAJOR, 0), ..Self::of_other(libc::S_IFCHR | 0o666, inode) }
    }

    fn of_device(device: Device) -> Self {
        let minor = match device {
            Device::Null => 3,
            Device::Zero => 5,
            Device::Random => 9,
        };
        Self { special: libc::makedev(1, minor), ..Self::of_other(libc::S_IFCHR | 0o666, minor.into()) }
    }
}

impl Kernel {
    fn status_on_disk(&self, inode: u64) -> Status {
        let metadata = self.disk.metadata(inode);
        let (links, mode) = (metadata.links.into(), format_of(metadata.kind) | metadata.mode);
        Status {
            device: 1,
            links,
            length: metadata.length,
            modified_ns: metadata.modified_ns,
            ..Status::of_other(mode, inode)
        }
    }

    pub(super) fn status(&self, place: &Place, follows: bool) -> Result<Status, Error> {
        Ok(match place {
            Place::Disk(path) => self.status_on_disk(self.disk.find(path, follows)?),
            Place::Real(path) => {
                let path = self.hardware.moved.real(path);
                Status::of_real(&if follows { fs::metadata(path) } else { fs::symlink_metadata(path) }?)
            }
            Place::Text(text, modified_ns) => Status::of_text(text, *modified_ns),
            Place::Directory(_) => Status::of_directory(),
            Place::Device(device) => Status::of_device(*device),
            Place::Link(_) => Status::of_other(libc::S_IFLNK | 0o777, 1),
            Place::Open(id) => match &self.files[id].object {
                // The SDK for C++ never flushes. For a terminal, the C library does that after each line.
                Object::Disk(inode) if self.is_for_assertions(*inode) => Status::of_terminal(*inode),
                Object::Disk(inode) => self.status_on_disk(*inode),
                Object::Real { file, .. } => Status::of_real(&file.metadata()?),
                Object::Text(text, modified_ns) => Status::of_text(text, *modified_ns),
                Object::Directory(_) => Status::of_directory(),
                Object::Device(device) => Status::of_device(*device),
                object if object.is_socket() => Status::of_other(libc::S_IFSOCK | 0o777, id.0),
                Object::Stream { .. } | Object::Output { .. } => Status::of_other(libc::S_IFIFO | 0o600, id.0),
                _ => Status::of_other(0o600, id.0),
            },
        })
    }

    /// Writes a `struct stat` to `at`.
    pub(super) fn stat(&self, call: &Call, name: Name, flags: u64, at: u64) -> Answer {
        let follows = flags as i32 & libc::AT_SYMLINK_NOFOLLOW == 0;
        let Status { device, inode, links, mode, owner, special, length, modified_ns } =
            self.status(&self.locate(call, name, follows)?, follows)?;
        let head = [
            device,
            inode,
            links,
            u64::from(mode) | owner << 32,
            owner,
            special,
            length,
            BLOCK,
            length.div_ceil(BLOCK) * 8,
        ];
        call.memory.write_words(at, &[&head[..], &timespec(modified_ns).repeat(3), &[0; 3]].concat())?;
        OK
    }

    /// `statfs` and `fstatfs`. Every path gets the answer for the simulated disk.
    pub(super) fn stat_disk(&mut self, call: &Call, name: Name) -> Answer {
        self.status(&self.locate(call, name, true)?, true)?;
        if self.disk.free_bytes().is_some() {
            self.note_bad_disk(call.process);
        }
        let free = self.disk.free_bytes().unwrap_or_else(|| DISK_BYTES.saturating_sub(self.disk.used_bytes())) / BLOCK;
        let (kind, inodes, longest_name) = (libc::EXT4_SUPER_MAGIC as u64, 1 << 24, 255);
        let words =
            [kind, BLOCK, DISK_BYTES / BLOCK, free, free, inodes, inodes, 0, longest_name, BLOCK, 0, 0, 0, 0, 0];
        call.memory.write_words(call.arguments[1], &words)?;
        OK
    }

    pub(super) fn access(&self, call: &Call, name: Name, wanted: u64) -> Answer {
        let place = self.locate(call, name, true)?;
        let mode = self.status(&place, true)?.mode;
        match place {
            Place::Real(_) | Place::Text(..) if wanted as i32 & libc::W_OK != 0 => Err(Errno::EROFS.into()),
            _ if wanted as i32 & libc::X_OK != 0 && mode & 0o111 == 0 => Err(Errno::EACCES.into()),
            _ => OK,
        }
    }

    /// `chmod`, or `chown` if there is no `mode`. Owners are not stored, nor are the modes of sockets and pipes.
    pub(super) fn change_access(&mut self, call: &Call, name: Name, mode: Option<u64>) -> Answer {
        if !matches!(self.locate(call, name, true)?, Place::Open(file) if self.length_of(file).is_none()) {
            let inode = self.inode_to_change(call, name)?;
            mode.inspect(|mode| self.disk.set_mode(inode, *mode as u32));
        }
        OK
    }

    /// `utimensat`. Only the time of the last change is stored.
    pub(super) fn change_times(&mut self, call: &Call) -> Answer {
        let [directory, path, at, ..] = call.arguments;
        let inode = self.inode_to_change(call, (directory, path))?;
        match if at == 0 { libc::UTIME_NOW } else { call.memory.words::<4>(at)?[3] as i64 } {
            libc::UTIME_OMIT => {}
            libc::UTIME_NOW => self.disk.set_modified(inode, self.wall_ns()),
            _ => self.disk.set_modified(inode, read_time(call, at + 16, 1)?),
        }
        OK
    }

    /// `None` for a file that has no positions, such as a socket.
    pub(super) fn length_of(&self, file: FileId) -> Option<u64> {
        match &self.files[&file].object {
            Object::Disk(inode) => Some(self.disk.metadata(*inode).length),
            Object::Real { length, .. } => Some(*length),
            Object::Text(text, _) => Some(text.len() as u64),
            Object::Directory(_) | Object::Device(_) => Some(0),
            _ => None,
        }
    }

    pub(super) fn seek(&mut self, call: &Call) -> Answer {
        let [number, offset, whence, ..] = call.arguments;
        let file = self.file_of(call, number)?;
        let length = self.length_of(file).ok_or(Errno::ESPIPE)?;
        let position = match whence as i32 {
            libc::SEEK_SET => 0_u64.checked_add_signed(offset as i64),
            libc::SEEK_CUR => self.file(file).position.checked_add_signed(offset as i64),
            libc::SEEK_END => length.checked_add_signed(offset as i64),
            // As on a file system that does not report holes.
            libc::SEEK_DATA | libc::SEEK_HOLE if offset >= length => return Err(Errno::ENXIO.into()),
            libc::SEEK_DATA => Some(offset),
            libc::SEEK_HOLE => Some(length),
            _ => None,
        };
        self.file(file).position = position.filter(|position| *position as i64 >= 0).ok_or(Errno::EINVAL)?;
        Ok(Outcome::Done(self.file(file).position as i64))
    }

    pub(super) fn set_length(&mut self, inode: u64, length: u64) -> Result<(), Error> {
        let cuts = length < self.disk.metadata(inode).length;
        self.disk.set_length(inode, length)?;
        self.sites.has_cut = cuts;
        Ok(self.resize_mapping(inode, length)?)
    }

    /// The inode of a descriptor that is open for writing. `otherwise` is the error for one that is not.
    fn inode_to_write(&self, call: &Call, otherwise: Errno) -> Result<u64, Errno> {
        let file = self.file_of(call, call.arguments[0])?;
        self.inode_of(file).filter(|_| self.files[&file].may_write()).ok_or(otherwise)
    }

    pub(super) fn truncate(&mut self, call: &Call) -> Answer {
        let [path, length, ..] = call.arguments;
        let inode = match call.number {
            _ if (length as i64) < 0 => return Err(Errno::EINVAL.into()),
            Sysno::truncate => self.inode_to_change(call, (libc::AT_FDCWD as u64, path))?,
            _ => self.inode_to_write(call, Errno::EINVAL)?,
        };
        self.set_length(inode, length).and(OK)
    }

    /// `fallocate`.
    pub(super) fn allocate(&mut self, call: &Call) -> Answer {
        let ([_, mode, from, count, ..], inode) = (call.arguments, self.inode_to_write(call, Errno::EBADF)?);
        let (part, keeps_length) = (from..from.saturating_add(count), mode as i32 & libc::FALLOC_FL_KEEP_SIZE != 0);
        let (clears, reserves) = match mode as i32 & !libc::FALLOC_FL_KEEP_SIZE {
            _ if (from as i64) < 0 || count as i64 <= 0 => return Err(Errno::EINVAL.into()),
            0 => (false, true),
            libc::FALLOC_FL_ZERO_RANGE => (true, true),
            libc::FALLOC_FL_PUNCH_HOLE if keeps_length => (true, false),
            _ => return Err(Errno::EOPNOTSUPP.into()),
        };
        if clears {
            self.read_back(inode, part.clone())?;
            self.disk.punch_hole(inode, part.clone())?;
            self.clear_mapping(inode, &part)?;
        }
        if !keeps_length {
            self.disk.allocate(inode, part)?;
            self.resize_mapping(inode, self.disk.metadata(inode).length)?;
        } else if reserves {
            self.disk.reserve(inode, part)?;
        }
        OK
    }

    pub(super) fn sync_descriptor(&mut self, call: &Call) -> Answer {
        match self.files[&self.file_of(call, call.arguments[0])?].object {
            Object::Disk(inode) if call.number == Sysno::fdatasync => self.begin_sync(call, Synced::Data(inode), 0),
            Object::Disk(inode) => self.begin_sync(call, Synced::File(inode), 0),
            Object::Real { .. } => OK,
            _ => Err(Errno::EINVAL.into()),
        }
    }

    /// Lets the caller wait for a sync. Its call then returns `result`.
    pub(super) fn begin_sync(&mut self, call: &Call, synced: Synced, result: i64) -> Answer {
        let path = match synced {
            Synced::All => self.read_back_all().map(|()| Some("all files".to_owned())),
            Synced::File(inode) | Synced::Data(inode) | Synced::Part(inode, _) => {
                self.read_back(inode, 0..u64::MAX).map(|()| self.disk.path_of(inode))
            }
        }?;
        let sync = match synced {
            Synced::All => self.disk.begin_sync(None),
            Synced::File(inode) => self.disk.begin_sync(Some(inode)),
            Synced::Part(inode, part) if self.syncs.is_empty() => self.disk.begin_sync_of_part(inode, part),
            Synced::Data(inode) | Synced::Part(inode, _) => self.disk.begin_data_sync(inode),
        };
        self.syncs.push_back((Waiter::Thread(call.thread), sync));
        self.notices.push(Notice::Sync { path: path.unwrap_or_else(|| "a removed file".to_owned()) });
        Ok(Outcome::Waits(On::Sync { result }.until(NEVER)))
    }

    /// Makes everything durable at once, as after an installation.
    pub(crate) fn sync_all(&mut self) -> Result<(), Limit> {
        self.read_back_all()?;
        self.disk.end_sync(self.disk.begin_sync(None));
        Ok(())
    }

    /// Does what the threads of Linux do that commit the journal and write old pages.
    pub(super) fn write_back_if_due(&mut self) -> Result<(), Limit> {
        while self.write_back_ns <= self.now_ns {
            self.write_back_ns += FileSystem::WRITE_BACK_NS;
            self.read_back_all()?;
            self.disk.write_back();
        }
        Ok(())
    }

    /// Ends a sync; the oldest has `place` 0. One that fails makes nothing durable, and returns `EIO`.
    pub(crate) fn end_sync(&mut self, place: usize, fails: bool) {
        let Some((waiter, sync)) = self.syncs.remove(place) else { return };
        if fails {
            MachineFact::FailedSync.log("a sync fails with EIO");
            self.disk.fail_sync(sync);
        } else {
            self.disk.end_sync(sync);
        }
        let id = match waiter {
            Waiter::Thread(id) => id,
            Waiter::Request(number) => return self.end_request_sync(number, fails),
        };
        // The process may have been killed meanwhile.
        if let Some(&On::Sync { result }) = self.threads.get(&id).and_then(|thread| thread.waits_on()) {
            if fails {
                self.note_bad_disk(self.threads[&id].process);
            }
            self.finish(id, if fails { -(Errno::EIO as i64) } else { result });
        }
    }
}
