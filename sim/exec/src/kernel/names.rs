//! The calls that open, make, remove and list the names of files.

use std::fs::{self, File};
use std::io::ErrorKind;
use std::os::unix::ffi::OsStringExt;

use nix::errno::Errno;
use sim::os::FileKind;

use super::Kernel;
use super::calls::{Answer, Call, Error, OK, Outcome};
use super::descriptors::{Descriptor, FileId, Object};
use super::inputs::Seen;
use super::paths::{Change, Directory, Name, Place, bytes_of_path, read_path};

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
        let path = Some(read_path(call, name.1)?).filter(|path| !path.is_empty()).ok_or(Errno::ENOENT)?;
        if has(libc::O_CREAT) && path.ends_with('/') {
            return Err(Errno::EISDIR.into());
        }
        // A file that is opened again through `/proc` has a position of its own.
        let place = match self.locate_path(call, name.0, &path, follows)? {
            Place::Open(file) if let Object::Real { path, .. } = &self.files[&file].object => Place::Real(path.clone()),
            place => place,
        };
        let object = match place {
            Place::Disk(path) => {
                let inode = self.find_or_create(call, &path, flags, mode)?;
                return self.open_inode(call, inode, flags);
            }
            Place::Open(file) if let Some(inode) = self.inode_of(file) => {
                return self.open_inode(call, (inode, false), flags);
            }
            Place::Real(path) => {
                let real = self.real_input(&path, Seen::Content);
                let metadata = match fs::metadata(&real) {
                    Err(_) if has(libc::O_CREAT) => return Err(Errno::EROFS.into()),
                    metadata => metadata?,
                };
                match (metadata.is_dir(), metadata.is_file()) {
                    (true, _) if writes => return Err(Errno::EISDIR.into()),
                    (false, _) if has(libc::O_DIRECTORY) => return Err(Errno::ENOTDIR.into()),
                    (false, false) => return Err(Errno::ENXIO.into()),
                    _ if writes || has(libc::O_TRUNC) => return Err(Errno::EROFS.into()),
                    _ => Object::Real { file: File::open(real)?, path, length: metadata.len() },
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

    /// Returns the inode, and whether it is new.
    fn find_or_create(&mut self, call: &Call, path: &str, flags: i32, mode: u64) -> Result<(u64, bool), Error> {
        let has = |flag| flags & flag != 0;
        Ok(match self.disk.find(path, false) {
            Ok(_) if has(libc::O_CREAT) && has(libc::O_EXCL) => return Err(Errno::EEXIST.into()),
            Err(ErrorKind::NotFound) if has(libc::O_CREAT) => {
                self.check_parent(path)?;
                let inode = self.disk.create_file(path, self.masked(call, mode))?;
                self.note_name(call, path, false);
                (inode, true)
            }
            found => (found?, false),
        })
    }

    /// A file that the call has made opens whatever its permissions are.
    fn open_inode(&mut self, call: &Call, (inode, is_new): (u64, bool), flags: i32) -> Answer {
        let (has, access) = (|flag| flags & flag != 0, flags & libc::O_ACCMODE);
        let (kind, writes) = (self.disk.metadata(inode).kind, access != libc::O_RDONLY || has(libc::O_TRUNC));
        let wanted = if writes { libc::W_OK } else { 0 } | if access == libc::O_WRONLY { 0 } else { libc::R_OK };
        match kind {
            _ if kind != FileKind::Directory && has(libc::O_DIRECTORY) => return Err(Errno::ENOTDIR.into()),
            _ if has(libc::O_PATH) => {}
            FileKind::Directory if writes || has(libc::O_CREAT) => return Err(Errno::EISDIR.into()),
            FileKind::Symlink => return Err(Errno::ELOOP.into()),
            _ if !is_new && let Err(code) = self.check_permission(inode, wanted) => return Err(code.into()),
            FileKind::Socket => return Err(Errno::ENXIO.into()),
            FileKind::Pipe => return self.open_pipe(call, inode, flags | LARGE_FILE),
            FileKind::File if has(libc::O_TRUNC) => self.set_length(inode, 0)?,
            _ => {}
        }
        self.disk.hold(inode);
        self.install(call.process, Object::Disk(inode), flags | LARGE_FILE)
    }

    fn masked(&self, call: &Call, mode: u64) -> u32 {
        mode as u32 & 0o7777 & !self.processes[&call.process].umask
    }

    pub(super) fn make_directory(&mut self, call: &Call, name: Name, mode: u64) -> Answer {
        let path = self.path_to_change(call, name, Change::MakesDirectory)?;
        self.disk.create_directory(&path, self.masked(call, mode))?;
        self.note_name(call, &path, false);
        OK
    }

    /// `mknod`. Only root may make a device.
    pub(super) fn make_node(&mut self, call: &Call, name: Name, mode: u64) -> Answer {
        let path = self.path_to_change(call, name, Change::Makes)?;
        match mode as u32 & libc::S_IFMT {
            0 | libc::S_IFREG => self.disk.create_file(&path, self.masked(call, mode))?,
            libc::S_IFIFO => self.disk.create_pipe(&path, self.masked(call, mode))?,
            libc::S_IFSOCK => self.disk.create_socket(&path)?,
            libc::S_IFCHR | libc::S_IFBLK | libc::S_IFDIR => return Err(Errno::EPERM.into()),
            _ => return Err(Errno::EINVAL.into()),
        };
        self.note_name(call, &path, false);
        OK
    }

    pub(super) fn remove(&mut self, call: &Call, name: Name, is_directory: bool) -> Answer {
        let path = self.path_to_change(call, name, Change::Removes)?;
        let has_bytes = self.disk.find(&path, false).is_ok_and(|inode| self.disk.metadata(inode).length > 0);
        let held_data = self.holds_data(&path);
        self.disk.remove(&path, is_directory)?;
        self.note_name(call, &path, held_data);
        self.sites.has_cut = has_bytes && !is_directory;
        OK
    }

    pub(super) fn rename(&mut self, call: &Call, [from, to]: [Name; 2], flags: u32) -> Answer {
        let from = self.path_to_change(call, from, Change::Removes)?;
        let is_file = self.disk.metadata(self.disk.find(&from, false)?).kind != FileKind::Directory;
        if is_file && read_path(call, to.1)?.ends_with('/') {
            return Err(Errno::ENOTDIR.into());
        }
        let to = self.path_to_change(call, to, Change::Replaces)?;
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

    pub(super) fn link(&mut self, call: &Call, [from, to]: [Name; 2], flags: u64) -> Answer {
        let stays = if flags as i32 & libc::AT_SYMLINK_FOLLOW == 0 { libc::AT_SYMLINK_NOFOLLOW as u64 } else { 0 };
        let inode = match self.inode_to_change(call, from, flags | stays) {
            Err(Error::Code(Errno::EROFS)) => return Err(Errno::EXDEV.into()),
            Ok(inode) if self.disk.metadata(inode).links == 0 => return Err(Errno::ENOENT.into()),
            other => other?,
        };
        let to = self.path_to_change(call, to, Change::Makes)?;
        self.disk.link(inode, &to)?;
        self.note_name(call, &to, false);
        OK
    }

    pub(super) fn make_symlink(&mut self, call: &Call, name: Name) -> Answer {
        let target = Some(read_path(call, call.arguments[0])?).filter(|path| !path.is_empty()).ok_or(Errno::ENOENT)?;
        let path = self.path_to_change(call, name, Change::Makes)?;
        self.disk.create_symlink(&path, &target)?;
        self.note_name(call, &path, false);
        OK
    }

    pub(super) fn read_link(&self, call: &Call, name: Name, at: u64, most: u64) -> Answer {
        if most as i32 <= 0 {
            return Err(Errno::EINVAL.into());
        }
        let mut target = match self.locate(call, name, false)? {
            Place::Disk(path) => {
                bytes_of_path(self.disk.link_target(self.disk.find(&path, false)?).ok_or(Errno::EINVAL)?)
            }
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
                        (bytes_of_path(name), *inode, kind as u8),
                    );
                }
            }
            Object::Real { path, .. } => entries = self.real_listing(path)?,
            Object::Directory(path) => entries = self.listing_in_proc(call, path),
            _ => return Err(Errno::ENOTDIR.into()),
        }
        Ok([".", ".."].map(|name| (name.into(), 1, libc::DT_DIR)).into_iter().chain(entries).collect())
    }

    pub(super) fn change_directory(&mut self, call: &Call, name: Name) -> Answer {
        let place = self.locate(call, name, true)?;
        if !self.status(&place, true)?.is_directory() {
            return Err(Errno::ENOTDIR.into());
        }
        let inode = match &place {
            Place::Disk(path) => Some(self.disk.find(path, false)?),
            Place::Open(file) => self.inode_of(*file),
            _ => None,
        };
        self.process(call.process).directory = match (inode, place) {
            (Some(inode), _) => self.check_permission(inode, libc::X_OK).map(|()| Directory::OnDisk(inode))?,
            (_, Place::Real(path)) => Directory::Other(self.without_real_links(call, path)?),
            (_, Place::Directory(path)) => Directory::Other(path),
            (_, Place::Open(file)) => Directory::Other(self.path_of(file).ok_or(Errno::ENOENT)?),
            _ => return Err(Errno::ENOENT.into()),
        };
        OK
    }

    pub(super) fn current_directory(&self, call: &Call) -> Answer {
        let ([at, most, ..], path) = (call.arguments, self.directory_of(call.process).ok_or(Errno::ENOENT)?);
        let path = bytes_of_path(&format!("{}\0", if path.is_empty() { "/" } else { &path }));
        if path.len() as u64 > most {
            return Err(Errno::ERANGE.into());
        }
        call.memory.write(at, &path)?;
        Ok(Outcome::Done(path.len() as i64))
    }
}
