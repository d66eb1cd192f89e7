//! The files of one machine: what the page cache holds, and what is on the disk.

mod contents;
mod durability;
mod ext4;
mod names;
mod pages;

use std::collections::BTreeMap;
use std::fmt;
use std::io::ErrorKind;
use std::ops::Range;

pub use self::durability::PendingSync;

pub use self::contents::Contents;
use self::contents::PAGE;
use self::ext4::{Journalled, TICK_NS};
use self::pages::{Pages, pages_from, pages_inside, pages_of};

const ROOT: u64 = 1;
/// No file may be longer than this.
const LONGEST_FILE: u64 = 1 << 36;

/// The kinds of inodes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum FileKind {
    /// A regular file.
    File,
    /// A directory.
    Directory,
    /// A symbolic link.
    Symlink,
    /// A Unix domain socket.
    Socket,
    /// A named pipe (FIFO).
    Pipe,
}

/// The attributes of an inode, as `stat` returns them.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Metadata {
    /// The type of the inode.
    pub kind: FileKind,
    /// The size in bytes.
    pub length: u64,
    /// The number of hard links.
    pub links: u32,
    /// The permission bits. They are stored, but not enforced.
    pub mode: u32,
    /// The [time](FileSystem::set_time) of the last modification, in ns.
    pub modified_ns: u64,
}

#[derive(Clone)]
struct Inode {
    body: Body,
    links: u32,
    /// The directory that it was last put into.
    parent: u64,
    /// How often it is open.
    holders: u32,
    mode: u32,
    modified_ns: u64,
    /// The pages that take room on the disk. A hole takes none.
    room: Pages,
    journalled: Journalled,
}

impl Inode {
    fn new(body: Body, parent: u64, mode: u32, modified_ns: u64) -> Self {
        let (room, journalled) = Default::default();
        Self { body, links: 0, parent, holders: 0, mode, modified_ns, room, journalled }
    }

    fn is_alive(&self) -> bool {
        self.links > 0 || self.holders > 0
    }
}

/// The rules for what a sync and a power failure leave. The constructors of [`FileSystem`] describe them.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Model {
    Journalling,
    Posix,
    Ext4,
}

#[derive(Clone)]
enum Body {
    /// `resizes` are the calls of [`FileSystem::set_length`] that are not durable.
    File {
        cached: Contents,
        durable: Contents,
        resizes: Vec<Resize>,
    },
    /// A `durable` entry has the number of the change that made it, and no inode if that change removed the name.
    Directory {
        entries: BTreeMap<String, u64>,
        durable: BTreeMap<String, (u64, Option<u64>)>,
    },
    Symlink(String),
    /// A socket or a pipe, which has nothing on the disk but its name.
    Name(FileKind),
}

/// The number of its change, the old length, and the new one.
type Resize = (u64, u64, u64);

/// Edits of directories that become durable together, as the two of a rename do.
#[derive(Clone)]
struct NameChange {
    number: u64,
    edits: Vec<Edit>,
}

#[derive(Clone)]
struct Edit {
    directory: u64,
    name: String,
    /// `None` if the name is removed.
    inode: Option<u64>,
}

/// The files of one machine. Paths are absolute, and open files are identified by their inode numbers.
///
/// Every change is visible at once, and durable after a [sync](Self::begin_sync). A [power failure](Self::fail_power) loses,
/// tears and reorders the other writes, in sectors of 512 bytes.
///
/// # Errors
/// Functions return the errors of the system calls that they stand for.
///
/// # Panics
/// Functions panic if they get an inode that has no name and is not [held](Self::hold).
#[derive(Clone)]
pub struct FileSystem {
    inodes: BTreeMap<u64, Inode>,
    /// The changes of names that are not durable, the oldest first.
    journal: Vec<NameChange>,
    /// Numbers the changes of names, the resizes and the inodes. Under ext4, also all other changes.
    changes: u64,
    /// The last change that a commit of the journal has covered.
    committed: u64,
    /// Under ext4, the same for each commit since the last power failure.
    commits: Vec<u64>,
    /// The last change before a sync that has succeeded, and so has flushed the cache of the disk.
    flushed: u64,
    model: Model,
    /// The most pages that all files may have together. `None` unless the disk is full.
    capacity: Option<u64>,
    now_ns: u64,
}

impl fmt::Debug for FileSystem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("FileSystem").field("inodes", &self.inodes.len()).finish_non_exhaustive()
    }
}

impl FileSystem {
    /// An empty journalling file system. Directory changes become durable in order, and any sync makes all of them
    /// durable. If unsynced bytes were appended to a file, a prefix of them survives a power failure.
    #[must_use]
    pub fn journalling() -> Self {
        let body = Body::Directory { entries: BTreeMap::new(), durable: BTreeMap::new() };
        let root = Inode { links: 1, ..Inode::new(body, ROOT, 0o755, 0) };
        let inodes = BTreeMap::from([(ROOT, root)]);
        let (changes, committed, flushed, model) = (ROOT, ROOT, ROOT, Model::Journalling);
        let (journal, commits) = Default::default();
        Self { inodes, journal, changes, committed, commits, flushed, model, capacity: None, now_ns: 0 }
    }

    /// An empty file system that keeps only the promises of POSIX. A name is durable only after a sync of its directory,
    /// and appended bytes may have gaps of zeros after a power failure.
    #[must_use]
    pub fn posix() -> Self {
        Self { model: Model::Posix, ..Self::journalling() }
    }

    /// Sets the current time in ns, which later changes get as their modification time.
    pub fn set_time(&mut self, now_ns: u64) {
        self.now_ns = now_ns;
    }

    /// Makes the disk full, or ends that. While it is full, a file can grow only into space that has been freed since.
    pub fn set_full(&mut self, is_full: bool) {
        self.capacity = is_full.then(|| self.capacity.unwrap_or_else(|| self.used_pages()));
    }

    fn used_pages(&self) -> u64 {
        self.inodes.values().filter(|inode| inode.is_alive()).map(|inode| inode.room.count()).sum()
    }

    /// The total size of all files in bytes, each rounded up to whole pages.
    #[must_use]
    pub fn used_bytes(&self) -> u64 {
        let alive = self.inodes.iter().filter(|(_, inode)| inode.is_alive());
        alive.map(|(number, _)| self.metadata(*number).length.next_multiple_of(PAGE)).sum()
    }

    /// The disk space of an inode in bytes. Holes do not count, and reserved space does.
    #[must_use]
    pub fn room_of(&self, inode: u64) -> u64 {
        self.inodes[&inode].room.count() * PAGE
    }

    /// The free space in bytes on a [full](Self::set_full) disk. `None` if the disk is not full: it then has no limit.
    #[must_use]
    pub fn free_bytes(&self) -> Option<u64> {
        self.capacity.map(|pages| pages.saturating_sub(self.used_pages()) * PAGE)
    }

    fn inode(&mut self, number: u64) -> &mut Inode {
        self.inodes.get_mut(&number).expect("the inode has a name or is held")
    }

    /// Keeps an inode alive even after its last link is removed. Call it when a file is opened.
    pub fn hold(&mut self, inode: u64) {
        self.inode(inode).holders += 1;
    }

    /// Undoes one [`hold`](Self::hold), as the close of a file does.
    pub fn release(&mut self, inode: u64) {
        self.inode(inode).holders -= 1;
        if let Some((file, change)) = self.next_journalled(inode) {
            file.note_close(change);
        }
    }

    /// The attributes of an inode.
    #[must_use]
    pub fn metadata(&self, inode: u64) -> Metadata {
        let Inode { body, links, mode, modified_ns, .. } = &self.inodes[&inode];
        let (kind, length) = match body {
            Body::File { cached, .. } => (FileKind::File, cached.length()),
            Body::Directory { .. } => (FileKind::Directory, PAGE),
            Body::Symlink(target) => (FileKind::Symlink, target.len() as u64),
            Body::Name(kind) => (*kind, 0),
        };
        Metadata { kind, length, links: *links, mode: *mode, modified_ns: *modified_ns }
    }

    /// Sets the permissions of an inode. Only the low 12 bits of `mode` are kept: `rwx` three times, setuid, setgid and
    /// sticky.
    pub fn set_mode(&mut self, inode: u64, mode: u32) {
        self.inode(inode).mode = mode & 0o7777;
        if let Some((inode, change)) = self.next_journalled(inode) {
            inode.note_attributes(change);
        }
    }

    /// Sets the time of the last change of an inode.
    pub fn set_modified(&mut self, inode: u64, at_ns: u64) {
        self.inode(inode).modified_ns = at_ns;
        if let Some((inode, change)) = self.next_journalled(inode) {
            inode.note_attributes(change);
        }
    }

    /// At most `most` bytes of a file, from position `at` on.
    pub fn read(&self, inode: u64, at: u64, most: usize) -> Result<Vec<u8>, ErrorKind> {
        match &self.inodes[&inode].body {
            Body::File { cached, .. } => Ok(cached.read(at, most)),
            _ => Err(ErrorKind::IsADirectory),
        }
    }

    /// The pages of a file that may contain non-zero bytes, each as `(offset, bytes)`. Empty for other inodes.
    #[must_use]
    pub fn parts(&self, inode: u64) -> Vec<(u64, Vec<u8>)> {
        let Body::File { cached, .. } = &self.inodes[&inode].body else { return Vec::new() };
        cached.used_pages().map(|page| (page * PAGE, cached.read(page * PAGE, PAGE as usize))).collect()
    }

    /// Writes `bytes` at offset `at`, and returns how many were written. On a full disk, that may be fewer than all.
    pub fn write(&mut self, inode: u64, at: u64, bytes: &[u8]) -> Result<usize, ErrorKind> {
        self.write_with(inode, at, bytes, false)
    }

    /// Writes as `O_DIRECT` does, past the page cache. Only under [ext4](Self::ext4) does that differ from a
    /// [`write`](Self::write): the bytes are then in the cache of the disk.
    pub fn write_direct(&mut self, inode: u64, at: u64, bytes: &[u8]) -> Result<usize, ErrorKind> {
        self.write_with(inode, at, bytes, true)
    }

    fn write_with(&mut self, inode: u64, at: u64, bytes: &[u8], is_direct: bool) -> Result<usize, ErrorKind> {
        if at.saturating_add(bytes.len() as u64) > LONGEST_FILE {
            return Err(ErrorKind::FileTooLarge);
        }
        let (part, old_length) = (self.with_room(inode, at..at + bytes.len() as u64), self.metadata(inode).length);
        let count = (part.end - at) as usize;
        if count == 0 && !bytes.is_empty() {
            return Err(ErrorKind::StorageFull);
        }
        let has_ticked = self.now_ns / TICK_NS != self.metadata(inode).modified_ns / TICK_NS;
        self.change_file(inode, |cached, _| cached.write(at, &bytes[..count]))?;
        self.inode(inode).room.add(pages_of(&part));
        if count > 0
            && let Some((file, change)) = self.next_journalled(inode)
        {
            file.note_write(change, (at, &bytes[..count]), old_length, is_direct);
            if has_ticked || part.end > old_length {
                file.note_attributes(change);
            }
        }
        Ok(count)
    }

    /// The beginning of a `part` of a file that has room, or can get it.
    fn with_room(&self, inode: u64, part: Range<u64>) -> Range<u64> {
        let Some(free_bytes) = self.free_bytes() else { return part };
        let end = self.inodes[&inode].room.reach(&pages_of(&part), free_bytes / PAGE) * PAGE;
        part.start..end.clamp(part.start, part.end)
    }

    /// Reserves space for the byte range `part` of a file, so that writes to it succeed even on a full disk. The length
    /// does not change.
    pub fn reserve(&mut self, inode: u64, part: Range<u64>) -> Result<(), ErrorKind> {
        self.reserve_with(inode, part, 0)
    }

    /// Like `reserve`, but also extends a shorter file to the end of `part`, as `fallocate` does.
    pub fn allocate(&mut self, inode: u64, part: Range<u64>) -> Result<(), ErrorKind> {
        let end = part.end;
        self.reserve_with(inode, part, end)?;
        if end > self.metadata(inode).length { self.set_length(inode, end) } else { Ok(()) }
    }

    fn reserve_with(&mut self, inode: u64, part: Range<u64>, least_length: u64) -> Result<(), ErrorKind> {
        if part.end > LONGEST_FILE {
            return Err(ErrorKind::FileTooLarge);
        }
        if self.with_room(inode, part.clone()) != part {
            return Err(ErrorKind::StorageFull);
        }
        self.inode(inode).room.add(pages_of(&part));
        if let Some((file, change)) = self.next_journalled(inode) {
            file.note_allocation(change, least_length);
        }
        Ok(())
    }

    /// Zeroes the byte range `part` of a file, and frees the pages that lie wholly inside it. The length does not
    /// change.
    pub fn punch_hole(&mut self, inode: u64, part: Range<u64>) -> Result<(), ErrorKind> {
        let length = self.metadata(inode).length;
        if self.model == Model::Ext4 && part.start < part.end.min(length) {
            self.change_file(inode, |cached, _| cached.clear(&part))?;
            let end = if part.end > length { length.next_multiple_of(PAGE) } else { part.end };
            if let Some((file, change)) = self.next_journalled(inode) {
                file.note_hole(change, part.start..end);
            }
        } else {
            for (at, bytes) in self.parts(inode) {
                let (from, to) = (at.max(part.start), part.end.min(at + bytes.len() as u64));
                if from < to {
                    self.write(inode, from, &vec![0; (to - from) as usize])?;
                }
            }
        }
        self.inode(inode).room.remove(&pages_inside(&part));
        Ok(())
    }

    /// Cuts a file, or makes it longer with a hole, which reads as zeros.
    pub fn set_length(&mut self, inode: u64, length: u64) -> Result<(), ErrorKind> {
        if length > LONGEST_FILE {
            return Err(ErrorKind::FileTooLarge);
        }
        self.changes += 1;
        let (change, old_length) = (self.changes, self.metadata(inode).length);
        self.change_file(inode, |cached, resizes| {
            resizes.extend((length != old_length).then_some((change, old_length, length)));
            cached.set_length(length);
        })?;
        if length <= old_length {
            self.inode(inode).room.remove(&pages_from(length));
        }
        if let Some((file, change)) = self.journalled(inode) {
            file.note_resize(change, (old_length, length), change == inode + 1);
        }
        Ok(())
    }

    /// The greatest length in bytes that appends to this file can reach with the space that is left.
    #[must_use]
    pub fn longest(&self, inode: u64) -> u64 {
        self.with_room(inode, self.metadata(inode).length..LONGEST_FILE).end
    }

    fn change_file(
        &mut self,
        inode: u64,
        change: impl FnOnce(&mut Contents, &mut Vec<Resize>),
    ) -> Result<(), ErrorKind> {
        let now_ns = self.now_ns;
        let inode = self.inode(inode);
        let Body::File { cached, resizes, .. } = &mut inode.body else { return Err(ErrorKind::IsADirectory) };
        change(cached, resizes);
        inode.modified_ns = now_ns;
        Ok(())
    }
}
