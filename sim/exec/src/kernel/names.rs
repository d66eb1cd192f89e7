//! The calls that open, make, remove and list the names of files.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::os::unix::ffi::OsStringExt;
use std::os::unix::fs::DirEntryExt;
use std::sync::{Mutex, PoisonError};

use nix::errno::Errno;
use sim::os::FileKind;

use super::Kernel;
use super::calls::{Answer, Call, Error, OK, Outcome};
use super::descriptors::{Descriptor, FileId, Object};
use super::paths::{Name, Place, read_path};

/// `fcntl` shows this flag for every file that was opened by name.
const LARGE_FILE: i32 = 0o100_000;

/// The entries of a directory: name, inode and type.
pub(super) type Listing = Vec<(Vec<u8>, u64, u8)>;

impl Kernel {
    pub(super) fn open(&mut self, call: &Call, name: Name, flags: i32, mode: u64) -> Answer {
        let (has, writes) = (|flag| flags & flag != 0, flags & libc::O_ACCMODE != libc::O_RDONLY);
        if flags & libc::O_TMPFILE == libc::O_TMPFILE {
            return Err(Errno::EOPNOTSUPP.into());
        }
        self.free_number(call.process, 0)?;
        let follows = !(has(libc::O_NOFOLLOW) || has(libc::O_CREAT) && has(libc::O_EXCL));
        // A file that is opened again through `/proc` has a position of its own.
        let place = match self.locate(call, name, follows)? {
            Place::Open(file) if let Object::Real { path, .. } = &self.files[&file].object => Place::Real(path.clone()),
            place => place,
        };
        let object = match place {
            Place::Disk(path) => {
                let inode = self.find_or_create(call, &path, flags, mode)?;
                self.open_inode(inode, flags)?
            }
            Place::Open(file) if let Some(inode) = self.inode_of(file) => self.open_inode(inode, flags)?,
            Place::Real(path) => {
                let metadata = match fs::metadata(self.hardware.moved.real(&path)) {
                    Err(_) if has(libc::O_CREAT) => return Err(Errno::EROFS.into()),
                    metadata => metadata?,
                };
                match (metadata.is_dir(), metadata.is_file()) {
                    (true, _) if writes => return Err(Errno::EISDIR.into()),
                    (false, _) if has(libc::O_DIRECTORY) => return Err(Errno::ENOTDIR.into()),
                    (false, false) => return Err(Errno::ENXIO.into()),
                    _ if writes || has(libc::O_TRUNC) => return Err(Errno::EROFS.into()),
                    _ => Object::Real {
                        file: File::open(self.hardware.moved.real(&path))?,
                        path,
                        length: metadata.len(),
                    },
                }
            }
            Place::Text(..) if writes => return Err(Errno::EACCES.into()),
            Place::Text(..) if has(libc::O_DIRECTORY) => return Err(Errno::ENOTDIR.into()),
            Place::Directory(_) if writes => return Err(Errno::EISDIR.into()),
            Place::Directory(path) => Object::Directory(path),
            Place::Text(text, modified_ns) => Object::Text(text, modified_ns),
            Place::Device(device) => Object::Device(device),
            Place::Open(file) => {
                return self.add_descriptor(call.process, 0, Descriptor { file, closes_on_exec: has(libc::O_CLOEXEC) });
            }
            Place::Link(_) => return Err(Errno::ELOOP.into()),
        };
        self.install(call.process, object, flags | LARGE_FILE)
    }

    fn find_or_create(&mut self, call: &Call, path: &str, flags: i32, mode: u64) -> Result<u64, Error> {
        let has = |flag| flags & flag != 0;
        Ok(match self.disk.find(path, !has(libc::O_NOFOLLOW)) {
            Ok(_) if has(libc::O_CREAT) && has(libc::O_EXCL) => return Err(Errno::EEXIST.into()),
            Err(ErrorKind::NotFound) if has(libc::O_CREAT) => {
                self.disk.create_file(path, self.masked(call, mode)).inspect(|_| self.note_name(call, path, false))?
            }
            found => found?,
        })
    }

    fn open_inode(&mut self, inode: u64, flags: i32) -> Result<Object, Error> {
        let (has, writes) = (|flag| flags & flag != 0, flags & libc::O_ACCMODE != libc::O_RDONLY);
        match self.disk.metadata(inode).kind {
            FileKind::Directory if writes || has(libc::O_CREAT) => return Err(Errno::EISDIR.into()),
            FileKind::Directory => {}
            _ if has(libc::O_DIRECTORY) => return Err(Errno::ENOTDIR.into()),
            FileKind::Symlink if !has(libc::O_PATH) => return Err(Errno::ELOOP.into()),
            FileKind::Socket if !has(libc::O_PATH) => return Err(Errno::ENXIO.into()),
            FileKind::File if has(libc::O_TRUNC) => self.set_length(inode, 0)?,
            _ => {}
        }
        self.disk.hold(inode);
        Ok(Object::Disk(inode))
    }

    fn masked(&self, call: &Call, mode: u64) -> u32 {
        mode as u32 & 0o7777 & !self.processes[&call.process].umask
    }

    pub(super) fn make_directory(&mut self, call: &Call, name: Name, mode: u64) -> Answer {
        match self.locate(call, name, false)? {
            Place::Disk(path) => {
                self.disk.create_directory(&path, self.masked(call, mode))?;
                self.note_name(call, &path, false);
                OK
            }
            Place::Real(path) if fs::symlink_metadata(self.hardware.moved.real(&path)).is_err() => {
                Err(Errno::EROFS.into())
            }
            _ => Err(Errno::EEXIST.into()),
        }
    }

    pub(super) fn remove(&mut self, call: &Call, name: Name, is_directory: bool) -> Answer {
        let path = self.path_to_change(call, name)?;
        let has_bytes = self.disk.find(&path, false).is_ok_and(|inode| self.disk.metadata(inode).length > 0);
        let held_data = self.holds_data(&path);
        self.disk.remove(&path, is_directory)?;
        self.note_name(call, &path, held_data);
        self.sites.has_cut = has_bytes && !is_directory;
        OK
    }

    pub(super) fn rename(&mut self, call: &Call, [from, to]: [Name; 2], flags: u32) -> Answer {
        let (from, to) = (self.path_to_change(call, from)?, self.path_to_change(call, to)?);
        let held_data = self.holds_data(&to);
        match flags {
            libc::RENAME_NOREPLACE if self.disk.find(&to, false).is_ok() => return Err(Errno::EEXIST.into()),
            0 | libc::RENAME_NOREPLACE => self.disk.rename(&from, &to)?,
            libc::RENAME_EXCHANGE => return Err(super::calls::unsupported("RENAME_EXCHANGE")),
            _ => return Err(Errno::EINVAL.into()),
        }
        self.note_name(call, &to, held_data);
        OK
    }

    pub(super) fn link(&mut self, call: &Call, [from, to]: [Name; 2]) -> Answer {
        let inode = self.disk.find(&self.path_to_change(call, from)?, false)?;
        let to = self.path_to_change(call, to)?;
        self.disk.link(inode, &to)?;
        self.note_name(call, &to, false);
        OK
    }

    pub(super) fn make_symlink(&mut self, call: &Call, name: Name) -> Answer {
        let path = self.path_to_change(call, name)?;
        self.disk.create_symlink(&path, &read_path(call, call.arguments[0])?)?;
        self.note_name(call, &path, false);
        OK
    }

    pub(super) fn read_link(&self, call: &Call, name: Name, at: u64, most: u64) -> Answer {
        if most as i32 <= 0 {
            return Err(Errno::EINVAL.into());
        }
        let mut target = match self.locate(call, name, false)? {
            Place::Disk(path) => self.disk.link_target(self.disk.find(&path, false)?).ok_or(Errno::EINVAL)?.into(),
            Place::Real(path) => fs::read_link(self.hardware.moved.real(&path))?.into_os_string().into_vec(),
            Place::Link(target) => target.into_bytes(),
            Place::Open(file) => self.describe_file(file).into_bytes(),
            Place::Text(..) | Place::Directory(_) | Place::Device(_) => return Err(Errno::EINVAL.into()),
        };
        target.truncate(most as usize);
        call.memory.write(at, &target)?;
        Ok(Outcome::Done(target.len() as i64))
    }

    /// `getdents64`.
    pub(super) fn list_directory(&mut self, call: &Call) -> Answer {
        let [number, at, most, ..] = call.arguments;
        let id = self.file_of(call, number)?;
        if self.file(id).position == 0 {
            self.file(id).listing = self.listing(call, id)?;
        }
        let (file, mut bytes) = (self.file(id), Vec::new());
        while let Some((name, inode, kind)) = file.listing.get(file.position as usize) {
            // A `linux_dirent64`: the inode, the next position, its own length, the type, and the name with a zero.
            let length = (20 + name.len()).next_multiple_of(8);
            if bytes.len() + length > most as u32 as usize {
                if bytes.is_empty() {
                    return Err(Errno::EINVAL.into());
                }
                break;
            }
            file.position += 1;
            let mut entry = [
                &inode.to_le_bytes()[..],
                &file.position.to_le_bytes(),
                &(length as u16).to_le_bytes(),
                &[*kind],
                name,
            ]
            .concat();
            entry.resize(length, 0);
            bytes.extend(entry);
        }
        call.memory.write(at, &bytes)?;
        Ok(Outcome::Done(bytes.len() as i64))
    }

    /// Simulated directories are in no order, as on most file systems.
    fn listing(&mut self, call: &Call, file: FileId) -> Result<Listing, Error> {
        let mut entries = Vec::new();
        match &self.files[&file].object {
            Object::Disk(directory) => {
                for (name, inode) in self.disk.entries(*directory)? {
                    let kind = super::files::format_of(self.disk.metadata(*inode).kind) >> 12;
                    entries.insert(
                        self.choice.below(entries.len() as u64 + 1) as usize,
                        (name.clone().into_bytes(), *inode, kind as u8),
                    );
                }
            }
            Object::Real { path, .. } => entries = real_listing(&self.hardware.moved.real(path))?,
            Object::Directory(path) => entries = self.listing_in_proc(call, path),
            _ => return Err(Errno::ENOTDIR.into()),
        }
        Ok([".", ".."].map(|name| (name.into(), 1, libc::DT_DIR)).into_iter().chain(entries).collect())
    }

    pub(super) fn change_directory(&mut self, call: &Call, name: Name) -> Answer {
        let place = self.locate(call, name, true)?;
        if self.status(&place, true)?.mode & libc::S_IFMT != libc::S_IFDIR {
            return Err(Errno::ENOTDIR.into());
        }
        let path = match place {
            Place::Disk(path) => self.disk.path_of(self.disk.find(&path, true)?),
            Place::Real(path) => {
                fs::canonicalize(self.hardware.moved.real(&path))?.to_str().map(|path| self.hardware.moved.seen(path))
            }
            Place::Directory(path) => Some(path),
            Place::Open(file) => self.path_of(file),
            _ => None,
        };
        self.process(call.process).directory = path.ok_or(Errno::ENOENT)?;
        OK
    }

    pub(super) fn current_directory(&self, call: &Call) -> Answer {
        let ([at, most, ..], path) = (call.arguments, format!("{}\0", self.processes[&call.process].directory));
        if path.len() as u64 > most {
            return Err(Errno::ERANGE.into());
        }
        call.memory.write(at, path.as_bytes())?;
        Ok(Outcome::Done(path.len() as i64))
    }
}

/// In the order of the names. A process reads each directory once, so that files which appear meanwhile change no run.
fn real_listing(path: &str) -> io::Result<Listing> {
    static KNOWN: Mutex<BTreeMap<String, Listing>> = Mutex::new(BTreeMap::new());
    let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    if !known.contains_key(path) {
        let describe = |entry: io::Result<fs::DirEntry>| {
            let entry = entry?;
            let kind = match entry.file_type()? {
                kind if kind.is_dir() => libc::DT_DIR,
                kind if kind.is_symlink() => libc::DT_LNK,
                _ => libc::DT_REG,
            };
            Ok((entry.file_name().into_vec(), entry.ino(), kind))
        };
        let mut entries = fs::read_dir(path)?.map(describe).collect::<io::Result<Listing>>()?;
        entries.sort_unstable();
        known.insert(path.to_owned(), entries);
    }
    Ok(known[path].clone())
}
