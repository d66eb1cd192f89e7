//! The files of one machine: what the page cache holds, and what is on the disk.

mod contents;
mod durability;
mod names;

use std::collections::BTreeMap;
use std::fmt;
use std::io::ErrorKind;

pub use self::durability::PendingSync;

use self::contents::{Contents, PAGE};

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
    /// The name of a Unix socket.
    Socket,
}

/// What is known about an inode.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Metadata {
    /// What it is.
    pub kind: FileKind,
    /// The number of its bytes.
    pub length: u64,
    /// The number of its names.
    pub links: u32,
    /// Its permissions. They are stored, but not enforced.
    pub mode: u32,
    /// The [time](FileSystem::set_time) of its last change.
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
    Socket,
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

/// The files of one machine. Paths are absolute, and files are known by the numbers of their inodes.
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
    /// Numbers the changes of names, the resizes and the inodes.
    changes: u64,
    is_posix: bool,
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
    /// An empty journalling file system. Changes of names become durable in their order, and any sync makes all of them
    /// durable. Of bytes that were appended to a file, a power failure leaves a prefix.
    #[must_use]
    pub fn journalling() -> Self {
        let body = Body::Directory { entries: BTreeMap::new(), durable: BTreeMap::new() };
        let root = Inode { body, links: 1, parent: ROOT, holders: 0, mode: 0o755, modified_ns: 0 };
        let inodes = BTreeMap::from([(ROOT, root)]);
        Self { inodes, journal: Vec::new(), changes: ROOT, is_posix: false, capacity: None, now_ns: 0 }
    }

    /// An empty file system that keeps only the promises of POSIX. A name is durable only after a sync of its directory,
    /// and appended bytes may have gaps of zeros after a power failure.
    #[must_use]
    pub fn posix() -> Self {
        Self { is_posix: true, ..Self::journalling() }
    }

    /// Sets the time that changes get from now on.
    pub fn set_time(&mut self, now_ns: u64) {
        self.now_ns = now_ns;
    }

    /// While the disk is full, files can grow only by as much as others have shrunk since it became full.
    pub fn set_full(&mut self, is_full: bool) {
        self.capacity = is_full.then(|| self.capacity.unwrap_or_else(|| self.used_bytes() / PAGE));
    }

    /// The size of all files, each rounded up to whole pages.
    #[must_use]
    pub fn used_bytes(&self) -> u64 {
        let alive = self.inodes.iter().filter(|(_, inode)| inode.links > 0 || inode.holders > 0);
        alive.map(|(number, _)| self.metadata(*number).length.next_multiple_of(PAGE)).sum()
    }

    /// The room that is left on a [full](Self::set_full) disk. `None` if it is not full.
    #[must_use]
    pub fn free_bytes(&self) -> Option<u64> {
        self.capacity.map(|pages| (pages * PAGE).saturating_sub(self.used_bytes()))
    }

    fn inode(&mut self, number: u64) -> &mut Inode {
        self.inodes.get_mut(&number).expect("the inode has a name or is held")
    }

    /// Keeps an inode although it may lose its names, as an open file does.
    pub fn hold(&mut self, inode: u64) {
        self.inode(inode).holders += 1;
    }

    /// Undoes one [`hold`](Self::hold).
    pub fn release(&mut self, inode: u64) {
        self.inode(inode).holders -= 1;
    }

    /// What is known about an inode.
    #[must_use]
    pub fn metadata(&self, inode: u64) -> Metadata {
        let Inode { body, links, mode, modified_ns, .. } = &self.inodes[&inode];
        let (kind, length) = match body {
            Body::File { cached, .. } => (FileKind::File, cached.length()),
            Body::Directory { .. } => (FileKind::Directory, PAGE),
            Body::Symlink(target) => (FileKind::Symlink, target.len() as u64),
            Body::Socket => (FileKind::Socket, 0),
        };
        Metadata { kind, length, links: *links, mode: *mode, modified_ns: *modified_ns }
    }

    /// Sets the permissions of an inode.
    pub fn set_mode(&mut self, inode: u64, mode: u32) {
        self.inode(inode).mode = mode & 0o7777;
    }

    /// Sets the time of the last change of an inode.
    pub fn set_modified(&mut self, inode: u64, at_ns: u64) {
        self.inode(inode).modified_ns = at_ns;
    }

    /// At most `most` bytes of a file, from position `at` on.
    pub fn read(&self, inode: u64, at: u64, most: usize) -> Result<Vec<u8>, ErrorKind> {
        match &self.inodes[&inode].body {
            Body::File { cached, .. } => Ok(cached.read(at, most)),
            _ => Err(ErrorKind::IsADirectory),
        }
    }

    /// The parts of a file that may hold anything but zeros, each with its position.
    #[must_use]
    pub fn parts(&self, inode: u64) -> Vec<(u64, Vec<u8>)> {
        let Body::File { cached, .. } = &self.inodes[&inode].body else { return Vec::new() };
        cached.used_pages().map(|page| (page * PAGE, cached.read(page * PAGE, PAGE as usize))).collect()
    }

    /// Writes at position `at`, and returns how many bytes there was room for.
    pub fn write(&mut self, inode: u64, at: u64, bytes: &[u8]) -> Result<usize, ErrorKind> {
        if at.saturating_add(bytes.len() as u64) > LONGEST_FILE {
            return Err(ErrorKind::FileTooLarge);
        }
        let count = (bytes.len() as u64).min(self.longest(inode).saturating_sub(at)) as usize;
        if count == 0 && !bytes.is_empty() {
            return Err(ErrorKind::StorageFull);
        }
        self.change_file(inode, |cached, _| cached.write(at, &bytes[..count]))?;
        Ok(count)
    }

    /// Cuts a file, or makes it longer with zeros.
    pub fn set_length(&mut self, inode: u64, length: u64) -> Result<(), ErrorKind> {
        if length > LONGEST_FILE {
            return Err(ErrorKind::FileTooLarge);
        }
        self.changes += 1;
        let change = self.changes;
        self.change_file(inode, |cached, resizes| {
            resizes.extend((length != cached.length()).then_some((change, cached.length(), length)));
            cached.set_length(length);
        })
    }

    /// The length up to which there is room for a file.
    #[must_use]
    pub fn longest(&self, inode: u64) -> u64 {
        self.free_bytes().map_or(LONGEST_FILE, |free| self.metadata(inode).length.next_multiple_of(PAGE) + free)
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
