//! What a path leads to: the simulated disk, a file that is made up, or a real file, which can only be read.

use std::fs;

use nix::errno::Errno;

use super::calls::{Call, Error};
use super::descriptors::{FileId, Object};
use super::{Id, Kernel, OTHER_PROGRAMS};

/// The directory in which jobs start.
pub(crate) const DATA: &str = "/data";
/// The directories of the simulated disk.
pub(crate) const WRITABLE: [&str; 5] = [DATA, "/tmp", "/run", "/var/tmp", "/dev/shm"];
/// Those of them that are empty after a boot.
pub(crate) const VOLATILE: [&str; 2] = ["/run", "/dev/shm"];
/// The file to which the SDKs of Antithesis write. What is written there goes to the owner of the machine, and not to the disk.
pub(crate) const SDK_OUTPUT: &str = "/var/tmp/antithesis/sdk.jsonl";
/// Nothing real is visible below these, since it would differ from run to run.
const MADE_UP: [&str; 3] = ["/proc", "/sys", "/dev"];
/// A path may lead through this many symbolic links.
const MAX_LINKS: u8 = 40;
const LONGEST_NAME: usize = 255;

/// The descriptor of a directory and the address of a path, as calls such as `openat` take them. If the address is 0, the
/// descriptor itself is meant.
pub(super) type Name = (u64, u64);

pub(super) enum Place {
    /// It need not exist. No name before its last one is a link.
    Disk(String),
    /// It need not exist, and it may have [moved](super::Moved).
    Real(String),
    /// With the time of its last change.
    Text(Vec<u8>, u64),
    /// A directory of `/proc`, by its path.
    Directory(String),
    Device(Device),
    /// A symbolic link that is made up.
    Link(String),
    Open(FileId),
}

/// A working directory. One on the disk stays the same if it is renamed.
#[derive(Clone)]
pub(super) enum Directory {
    OnDisk(u64),
    Other(String),
}

#[derive(Clone, Copy)]
pub(super) enum Device {
    Null,
    Zero,
    Random,
}

/// True if `path` is `directory` or in it.
pub(crate) fn is_below(path: &str, directory: &str) -> bool {
    path.strip_prefix(directory).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// What a call does with a name.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Change {
    Makes,
    MakesDirectory,
    Removes,
    /// It may exist or not.
    Replaces,
}

/// Paths are text here. A byte that is not UTF-8 becomes the character with this offset, which is for private use.
const RAW_BYTES: u32 = 0x10_ff00;

pub(super) fn read_path(call: &Call, at: u64) -> Result<String, Error> {
    Ok(String::from_utf8(call.memory.string(at)?).unwrap_or_else(|error| {
        let raw = |byte: &u8| char::from_u32(RAW_BYTES + u32::from(*byte));
        let chunks = error.as_bytes().utf8_chunks();
        chunks.flat_map(|chunk| chunk.valid().chars().chain(chunk.invalid().iter().filter_map(raw))).collect()
    }))
}

/// Undoes [`read_path`].
pub(super) fn bytes_of_path(path: &str) -> Vec<u8> {
    let mut bytes = Vec::new();
    for letter in path.chars() {
        match u32::from(letter).checked_sub(RAW_BYTES) {
            Some(byte @ 0x80..) => bytes.push(byte as u8),
            _ => bytes.extend(letter.encode_utf8(&mut [0; 4]).bytes()),
        }
    }
    bytes
}

fn is_simulated(path: &str) -> bool {
    WRITABLE.iter().any(|directory| is_below(path, directory))
}

impl Kernel {
    /// True if `inode` is that of [`SDK_OUTPUT`].
    pub(super) fn is_for_assertions(&self, inode: u64) -> bool {
        self.disk.find(SDK_OUTPUT, false) == Ok(inode)
    }

    /// With `follows`, a link at the end of the path is followed too.
    pub(super) fn locate(&self, call: &Call, (directory, at): Name, follows: bool) -> Result<Place, Error> {
        let path = if at == 0 && directory as i32 != libc::AT_FDCWD { String::new() } else { read_path(call, at)? };
        self.locate_path(call, directory, &path, follows)
    }

    /// The same for a call that may have the flags `AT_SYMLINK_NOFOLLOW` and `AT_EMPTY_PATH`.
    pub(super) fn locate_with(&self, call: &Call, name: Name, flags: u64) -> Result<Place, Error> {
        if name.1 != 0 && flags as i32 & libc::AT_EMPTY_PATH == 0 && call.memory.array(name.1) == Ok([0]) {
            return Err(Errno::ENOENT.into());
        }
        self.locate(call, name, flags as i32 & libc::AT_SYMLINK_NOFOLLOW == 0)
    }

    pub(super) fn locate_path(&self, call: &Call, directory: u64, path: &str, follows: bool) -> Result<Place, Error> {
        let start = match path.chars().next() {
            Some('/') => String::new(),
            None if directory as i32 == libc::AT_FDCWD => return Err(Errno::ENOENT.into()),
            None => return Ok(Place::Open(self.file_of(call, directory)?)),
            Some(_) if directory as i32 == libc::AT_FDCWD => self.directory_of(call.process).ok_or(Errno::ENOENT)?,
            Some(_) => self.path_of_directory(self.file_of(call, directory)?)?,
        };
        let place = self.walk(call, start, path, follows || path.ends_with('/'))?;
        if path.ends_with('/') && self.status(&place, true).is_ok_and(|status| !status.is_directory()) {
            return Err(Errno::ENOTDIR.into());
        }
        Ok(place)
    }

    fn path_of_directory(&self, file: FileId) -> Result<String, Error> {
        if !self.status(&Place::Open(file), true)?.is_directory() {
            return Err(Errno::ENOTDIR.into());
        }
        Ok(self.path_of(file).ok_or(Errno::ENOENT)?)
    }

    /// Follows `path` name by name from the directory `at`: see `path_resolution(7)`. Real links are left to the real
    /// kernel.
    fn walk(&self, call: &Call, mut at: String, path: &str, follows: bool) -> Result<Place, Error> {
        let names_of =
            |path: &str| path.rsplit('/').filter(|name| !name.is_empty()).map(str::to_owned).collect::<Vec<_>>();
        let (mut names, mut links) = (names_of(path), 0);
        at.truncate(at.trim_end_matches('/').len());
        while let Some(name) = names.pop() {
            if is_simulated(&at)
                && let Ok(inode) = self.disk.find(&at, false)
            {
                self.disk.entries(inode)?;
                self.check_permission(inode, libc::X_OK)?;
            }
            if name == "." || name == ".." {
                at = self.without_real_links(call, at)?;
                at.truncate(if name == "." { at.len() } else { at.rfind('/').unwrap_or(0) });
                continue;
            } else if name.chars().count() > LONGEST_NAME {
                return Err(Errno::ENAMETOOLONG.into());
            }
            let parent = at.len();
            at.extend(["/", &name]);
            let target = match self.link_at(call, &at)? {
                _ if names.is_empty() && !follows && at != "/var/run" => break,
                Some(Place::Link(target)) => target,
                Some(Place::Open(file)) if !names.is_empty() => self.path_of_directory(file)?,
                _ => continue,
            };
            links += 1;
            if links > MAX_LINKS {
                return Err(Errno::ELOOP.into());
            }
            at.truncate(if target.starts_with('/') { 0 } else { parent });
            names.extend(names_of(&target));
        }
        self.place_of(call, if at.is_empty() { "/".to_owned() } else { at })
    }

    /// What is at `path`, if that may be a simulated link.
    fn link_at(&self, call: &Call, path: &str) -> Result<Option<Place>, Error> {
        if !is_simulated(path) {
            return if path == "/etc/localtime" { Ok(None) } else { self.made_up(call, path) };
        }
        let target = self.disk.find(path, false).ok().and_then(|inode| self.disk.link_target(inode));
        Ok(target.map(|target| Place::Link(target.to_owned())))
    }

    /// The path of a directory, so that its last name is that in its parent.
    pub(super) fn without_real_links(&self, call: &Call, path: String) -> Result<String, Error> {
        if path.is_empty() {
            return Ok(path);
        }
        let place = self.place_of(call, path.clone())?;
        if !self.status(&place, true)?.is_directory() {
            return Err(Errno::ENOTDIR.into());
        }
        let Place::Real(_) = place else { return Ok(path) };
        let real = self.hardware.moved.real(&path);
        let canonical = fs::canonicalize(&real)?.to_string_lossy().into_owned();
        Ok(if canonical == real { path } else { self.hardware.moved.seen(canonical.trim_end_matches('/')) })
    }

    /// The working directory of a process. `None` if it was removed.
    pub(super) fn directory_of(&self, process: Id) -> Option<String> {
        match &self.processes[&process].directory {
            Directory::OnDisk(inode) => self.disk.path_of(*inode),
            Directory::Other(path) => Some(path.clone()),
        }
    }

    /// `wanted` are bits of `access`. The user owns all files of the simulated disk, and is not root.
    pub(super) fn check_permission(&self, inode: u64, wanted: i32) -> Result<(), Errno> {
        if self.disk.metadata(inode).mode as i32 >> 6 & wanted == wanted { Ok(()) } else { Err(Errno::EACCES) }
    }

    /// Fails unless names can be made and removed beside `path`.
    pub(super) fn check_parent(&self, path: &str) -> Result<(), Error> {
        let parent = self.disk.find(path.rsplit_once('/').map_or("", |(parent, _)| parent), true)?;
        Ok(self.check_permission(parent, libc::W_OK)?)
    }

    pub(super) fn path_of(&self, file: FileId) -> Option<String> {
        match &self.files[&file].object {
            Object::Disk(inode) | Object::NamedPipe { inode, .. } => self.disk.path_of(*inode),
            Object::Real { path, .. } | Object::Directory(path) => Some(path.clone()),
            _ => None,
        }
    }

    /// `path` is absolute, and leads through no simulated link.
    fn place_of(&self, call: &Call, path: String) -> Result<Place, Error> {
        if is_simulated(&path) {
            let is_shared =
                self.hardware.shared.iter().any(|shared| is_below(&path, shared) || is_below(shared, &path));
            let is_real = is_shared
                && self.disk.find(&path, false).is_err()
                && fs::symlink_metadata(self.hardware.moved.real(&path)).is_ok();
            return Ok(if is_real { Place::Real(path) } else { Place::Disk(path) });
        }
        if let Some(place) = self.made_up(call, &path)? {
            return Ok(place);
        }
        if MADE_UP.iter().any(|directory| is_below(&path, directory)) || self.is_hidden(&path) {
            return Err(Errno::ENOENT.into());
        }
        Ok(Place::Real(path))
    }

    fn made_up(&self, call: &Call, path: &str) -> Result<Option<Place>, Error> {
        Ok(Some(match path {
            // `realpath` looks at each directory on its way.
            "/dev" => Place::Disk("/dev".to_owned()),
            "/dev/null" => Place::Device(Device::Null),
            "/dev/zero" => Place::Device(Device::Zero),
            "/dev/random" | "/dev/urandom" => Place::Device(Device::Random),
            "/dev/stdin" => Place::Open(self.file_of(call, 0)?),
            "/dev/stdout" => Place::Open(self.file_of(call, 1)?),
            "/dev/stderr" => Place::Open(self.file_of(call, 2)?),
            "/etc/hosts" => Place::Text(self.hosts.0.clone().into_bytes(), self.hosts.1),
            // The real link would lead to the real `/run`.
            "/var/run" => Place::Link("/run".to_owned()),
            "/etc/mtab" => Place::Link("/proc/mounts".to_owned()),
            // The time zone is UTC.
            "/etc/localtime" => return Err(Errno::ENOENT.into()),
            OTHER_PROGRAMS => Place::Directory(path.to_owned()),
            _ if is_below(path, OTHER_PROGRAMS) => {
                return Ok(self.other_program(&path[OTHER_PROGRAMS.len() + 1..]).map(Place::Link));
            }
            _ if is_below(path, "/dev/fd") => return Ok(self.in_proc(call, &path.replacen("/dev", "/proc/self", 1))),
            _ if is_below(path, "/proc") => return Ok(self.in_proc(call, path)),
            _ => return Ok(self.machine_file(path).map(|text| Place::Text(text.into_bytes(), 0))),
        }))
    }

    /// The path on the simulated disk for a call that makes or removes a name.
    pub(super) fn path_to_change(&self, call: &Call, (directory, at): Name, change: Change) -> Result<String, Error> {
        let given = read_path(call, at)?;
        let (name, makes) = (given.trim_end_matches('/'), matches!(change, Change::Makes | Change::MakesDirectory));
        if given.is_empty() {
            return Err(Errno::ENOENT.into());
        }
        let place = self.locate_path(call, directory, if name.is_empty() { "/" } else { name }, false)?;
        let (found, has_slash) = (self.status(&place, false), name != given);
        let error = match (found, place) {
            (Ok(_), _) if makes => Errno::EEXIST,
            (Ok(_), _) if matches!(name.rsplit('/').next(), Some("." | "..")) => Errno::EINVAL,
            (Ok(status), _) if has_slash && !status.is_directory() => Errno::ENOTDIR,
            (Err(error), _) if change == Change::Removes || has_slash && change == Change::Makes => return Err(error),
            (_, Place::Disk(path)) => return self.check_parent(&path).map(|()| path),
            _ => Errno::EROFS,
        };
        Err(error.into())
    }

    /// The inode on the simulated disk for a call that changes one. `flags` are those of
    /// [`locate_with`](Self::locate_with).
    pub(super) fn inode_to_change(&self, call: &Call, name: Name, flags: u64) -> Result<u64, Error> {
        match self.locate_with(call, name, flags)? {
            Place::Disk(path) => Ok(self.disk.find(&path, false)?),
            Place::Open(file) => self.inode_of(file).ok_or(Errno::EINVAL.into()),
            other => self.status(&other, false).and(Err(Errno::EROFS.into())),
        }
    }

    pub(super) fn inode_of(&self, file: FileId) -> Option<u64> {
        match self.files[&file].object {
            Object::Disk(inode) => Some(inode),
            _ => None,
        }
    }
}
