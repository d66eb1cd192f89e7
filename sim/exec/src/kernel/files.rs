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
use super::inputs::Seen;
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
    /// `None` if it is the length.
    used_bytes: Option<u64>,
    modified_ns: u64,
}

pub(super) fn format_of(kind: FileKind) -> u32 {
    match kind {
        FileKind::Directory => libc::S_IFDIR,
        FileKind::Symlink => libc::S_IFLNK,
        FileKind::Socket => libc::S_IFSOCK,
        FileKind::Pipe => libc::S_IFIFO,
        _ => libc::S_IFREG,
    }
}

impl Status {
    pub(super) fn is_directory(&self) -> bool {
        self.mode & libc::S_IFMT == libc::S_IFDIR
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
            used_bytes: (metadata.kind != FileKind::Directory).then(|| self.disk.room_of(inode)),
            modified_ns: metadata.modified_ns,
            ..Status::of_other(mode, inode)
        }
    }

    /// `path` is the one that processes see.
    fn real_status(&self, path: &str, metadata: &fs::Metadata) -> Status {
        // The user's umask decides who else may write.
        let mode = metadata.mode() & if metadata.is_symlink() { u32::MAX } else { !0o022 };
        let (length, modified_ns) =
            if metadata.is_dir() { (BLOCK, 0) } else { (metadata.len(), self.real_time_ns(path, metadata)) };
        let inode = self.real_inode(&self.hardware.moved.real(path), metadata.is_symlink());
        Status { device: 2, inode, links: 1, mode, length, modified_ns, ..Status::default() }
    }

    pub(super) fn status(&self, place: &Place, follows: bool) -> Result<Status, Error> {
        Ok(match place {
            Place::Disk(path) => self.status_on_disk(self.disk.find(path, false)?),
            Place::Real(path) => {
                let real = self.real_input(path, Seen::Existence);
                self.real_status(path, &if follows { fs::metadata(real) } else { fs::symlink_metadata(real) }?)
            }
            Place::Text(text, modified_ns) => Status::of_text(text, *modified_ns),
            Place::Directory(_) => Status::of_directory(),
            Place::Device(device) => Status::of_device(*device),
            Place::Link(_) => Status::of_other(libc::S_IFLNK | 0o777, 1),
            Place::Open(id) => match &self.files[id].object {
                // The SDK for C++ never flushes. For a terminal, the C library does that after each line.
                Object::Disk(inode) if self.is_for_assertions(*inode) => Status::of_terminal(*inode),
                Object::Disk(inode) | Object::NamedPipe { inode, .. } => self.status_on_disk(*inode),
                Object::Real { file, path, .. } => self.real_status(path, &file.metadata()?),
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
        let Status { device, inode, links, mode, owner, special, length, used_bytes, modified_ns } =
            self.status(&self.locate_with(call, name, flags)?, follows)?;
        let head = [
            device,
            inode,
            links,
            u64::from(mode) | owner << 32,
            owner,
            special,
            length,
            BLOCK,
            used_bytes.unwrap_or(length).div_ceil(BLOCK) * 8,
        ];
        call.memory.write_words(at, &[&head[..], &timespec(modified_ns).repeat(3), &[0; 3]].concat())?;
        OK
    }

    /// `statfs` and `fstatfs`. Every path gets the answer for the simulated disk.
    pub(super) fn stat_disk(&mut self, call: &Call, name: Name) -> Answer {
        self.status(&self.locate(call, name, true)?, true)?;
        self.free_unmapped();
        if self.disk.free_bytes().is_some() {
            self.note_bad_disk(call.thread);
        }
        let free = self.disk.free_bytes().unwrap_or_else(|| DISK_BYTES.saturating_sub(self.disk.used_bytes())) / BLOCK;
        let (kind, inodes, longest_name) = (libc::EXT4_SUPER_MAGIC as u64, 1 << 24, 255);
        let words =
            [kind, BLOCK, DISK_BYTES / BLOCK, free, free, inodes, inodes, 0, longest_name, BLOCK, 0, 0, 0, 0, 0];
        call.memory.write_words(call.arguments[1], &words)?;
        OK
    }

    pub(super) fn access(&self, call: &Call, name: Name, wanted: u64, flags: u64) -> Answer {
        let (place, wanted) = (self.locate_with(call, name, flags)?, wanted as i32);
        let mode = self.status(&place, flags as i32 & libc::AT_SYMLINK_NOFOLLOW == 0)?.mode;
        match place {
            _ if wanted & !(libc::R_OK | libc::W_OK | libc::X_OK) != 0 => Err(Errno::EINVAL.into()),
            Place::Disk(path) => Ok(self.check_permission(self.disk.find(&path, false)?, wanted)?).and(OK),
            Place::Real(_) | Place::Text(..) if wanted & libc::W_OK != 0 => Err(Errno::EROFS.into()),
            _ if wanted & libc::X_OK != 0 && mode & 0o111 == 0 => Err(Errno::EACCES.into()),
            _ => OK,
        }
    }

    /// `chmod`, or only its checks if there is no `mode`. The modes of sockets and pipes are not stored.
    pub(super) fn change_mode(&mut self, call: &Call, name: Name, mode: Option<u64>, flags: u64) -> Answer {
        if !matches!(self.locate_with(call, name, flags)?, Place::Open(file) if self.length_of(file).is_none()) {
            let inode = self.inode_to_change(call, name, flags)?;
            mode.inspect(|mode| self.disk.set_mode(inode, *mode as u32));
        }
        OK
    }

    /// `chown`. Only root may give a file away.
    pub(super) fn change_owner(&mut self, call: &Call, name: Name, ids: [u64; 2], flags: u64) -> Answer {
        self.change_mode(call, name, None, flags)?;
        if ids.iter().all(|id| [USER as u32, u32::MAX].contains(&(*id as u32))) { OK } else { Err(Errno::EPERM.into()) }
    }

    /// `utimensat` and its older forms, whose times are at `at`. Only the time of the last change is stored.
    pub(super) fn change_times(&mut self, call: &Call, name: Name, at: u64, flags: u64) -> Answer {
        let inode = self.inode_to_change(call, name, flags)?;
        let modified_ns = match call.number {
            _ if at == 0 => self.wall_ns(),
            Sysno::utime => call.memory.words::<2>(at)?[1].saturating_mul(SECOND),
            Sysno::utimensat => match call.memory.words::<4>(at)?[3] as i64 {
                libc::UTIME_OMIT => return OK,
                libc::UTIME_NOW => self.wall_ns(),
                _ => read_time(call, at + 16, 1)?,
            },
            _ => read_time(call, at + 16, 1_000)?,
        };
        self.disk.set_modified(inode, modified_ns);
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
            Sysno::truncate => {
                let inode = self.inode_to_change(call, (libc::AT_FDCWD as u64, path), 0)?;
                self.check_permission(inode, libc::W_OK).map(|()| inode)?
            }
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
        self.make_room();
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
            Synced::File(inode) | Synced::Data(inode) => {
                self.read_back(inode, 0..u64::MAX).map(|()| self.disk.path_of(inode))
            }
            Synced::Part(inode, ref part) => {
                let pages = part.start / BLOCK * BLOCK..part.end.next_multiple_of(BLOCK);
                self.read_back(inode, pages).map(|()| self.disk.path_of(inode))
            }
        }?;
        if let Synced::File(inode) | Synced::Data(inode) | Synced::Part(inode, _) = synced {
            self.note_sync_of(call.thread, inode);
        }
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
                self.note_bad_disk(id);
            } else {
                self.note_good_disk(id);
            }
            self.finish(id, if fails { -(Errno::EIO as i64) } else { result });
        }
    }
}
