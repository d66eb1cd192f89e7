//! What a path leads to: the simulated disk, a file that is made up, or a real file, which can only be read.

use std::fs;
use std::io::ErrorKind;

use nix::errno::Errno;

use super::Kernel;
use super::calls::{Call, Error, unsupported};
use super::descriptors::{FileId, Object};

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
const MOST_LINKS: u8 = 40;

/// The descriptor of a directory and the address of a path, as calls such as `openat` take them. If the address is 0, the
/// descriptor itself is meant.
pub(super) type Name = (u64, u64);

pub(super) enum Place {
    /// It need not exist.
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

/// An absolute path without `.`, `..` and needless slashes.
fn normalised(path: &str) -> String {
    let mut names = Vec::new();
    for name in path.split('/') {
        match name {
            "" | "." => {}
            ".." => _ = names.pop(),
            name => names.push(name),
        }
    }
    format!("/{}", names.join("/"))
}

pub(super) fn read_path(call: &Call, at: u64) -> Result<String, Error> {
    String::from_utf8(call.memory.string(at)?).map_err(|_| unsupported("a path that is not UTF-8"))
}

impl Kernel {
    /// True if `inode` is that of [`SDK_OUTPUT`].
    pub(super) fn is_for_assertions(&self, inode: u64) -> bool {
        self.disk.find(SDK_OUTPUT, false) == Ok(inode)
    }

    /// With `follows`, a link at the end of the path is followed too.
    pub(super) fn locate(&self, call: &Call, (directory, at): Name, follows: bool) -> Result<Place, Error> {
        let is_here = directory as i32 == libc::AT_FDCWD;
        let path = if at == 0 && !is_here { String::new() } else { read_path(call, at)? };
        let path = match path.chars().next() {
            None if is_here => return Err(Errno::ENOENT.into()),
            None => return Ok(Place::Open(self.file_of(call, directory)?)),
            Some('/') => path,
            Some(_) if is_here => format!("{}/{path}", self.processes[&call.process].directory),
            Some(_) => format!("{}/{path}", self.path_of(self.file_of(call, directory)?).ok_or(Errno::ENOTDIR)?),
        };
        let mut place = self.place_of(call, path)?;
        for _ in 0..MOST_LINKS {
            let target = match &place {
                Place::Link(target) if follows && target.starts_with('/') => Some(target.clone()),
                Place::Link(target) if follows => Some(format!("/proc/{target}")),
                Place::Disk(path) => self.behind_link(path, follows),
                _ => None,
            };
            let Some(target) = target else { return Ok(place) };
            place = self.place_of(call, target)?;
        }
        Err(Errno::ELOOP.into())
    }

    /// Replaces the first link in a path that is not found on the simulated disk. The link may lead to a new file, or off
    /// the disk.
    fn behind_link(&self, path: &str, follows: bool) -> Option<String> {
        self.disk.find(path, follows).err().filter(|error| *error == ErrorKind::NotFound)?;
        path.match_indices('/').map(|(end, _)| end).chain(follows.then_some(path.len())).find_map(|end| {
            let (link, rest) = path.split_at(end);
            let target = self.disk.link_target(self.disk.find(link, false).ok()?)?;
            let directory = if target.starts_with('/') { "" } else { link.rsplit_once('/')?.0 };
            Some(format!("{directory}/{target}{rest}"))
        })
    }

    pub(super) fn path_of(&self, file: FileId) -> Option<String> {
        match &self.files[&file].object {
            Object::Disk(inode) => self.disk.path_of(*inode),
            Object::Real { path, .. } | Object::Directory(path) => Some(path.clone()),
            _ => None,
        }
    }

    fn place_of(&self, call: &Call, path: String) -> Result<Place, Error> {
        let mut normal = normalised(&path);
        // The real link would lead to the real `/run`.
        if is_below(&normal, "/var/run") {
            normal.drain(.."/var".len());
        }
        let is_simulated = |path: &str| WRITABLE.iter().any(|directory| is_below(path, directory));
        if is_simulated(&normal) {
            let is_shared =
                self.hardware.shared.iter().any(|shared| is_below(&normal, shared) || is_below(shared, &normal));
            let is_real = is_shared
                && self.disk.find(&normal, false).is_err()
                && fs::symlink_metadata(self.hardware.moved.real(&normal)).is_ok();
            return Ok(if is_real { Place::Real(normal) } else { Place::Disk(normal) });
        }
        if let Some(place) = self.made_up(call, &normal)? {
            return Ok(place);
        }
        if MADE_UP.iter().any(|directory| is_below(&normal, directory)) {
            return Err(Errno::ENOENT.into());
        }
        // Real links decide where `..` leads.
        Ok(Place::Real(if path.contains("/..") && !is_simulated(&path) { path } else { normal }))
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
            "/etc/mtab" => Place::Link("/proc/mounts".to_owned()),
            // The time zone is UTC.
            "/etc/localtime" => return Err(Errno::ENOENT.into()),
            _ if is_below(path, "/dev/fd") => return Ok(self.in_proc(call, &path.replacen("/dev", "/proc/self", 1))),
            _ if is_below(path, "/proc") => return Ok(self.in_proc(call, path)),
            _ => return Ok(self.machine_file(path).map(|text| Place::Text(text.into_bytes(), 0))),
        }))
    }

    /// The path on the simulated disk for a call that makes or removes a name.
    pub(super) fn path_to_change(&self, call: &Call, name: Name) -> Result<String, Error> {
        match self.locate(call, name, false)? {
            Place::Disk(path) => Ok(path),
            _ => Err(Errno::EROFS.into()),
        }
    }

    /// The inode on the simulated disk for a call that changes one.
    pub(super) fn inode_to_change(&self, call: &Call, name: Name) -> Result<u64, Error> {
        match self.locate(call, name, true)? {
            Place::Disk(path) => Ok(self.disk.find(&path, true)?),
            Place::Open(file) => self.inode_of(file).ok_or(Errno::EINVAL.into()),
            _ => Err(Errno::EROFS.into()),
        }
    }

    pub(super) fn inode_of(&self, file: FileId) -> Option<u64> {
        match self.files[&file].object {
            Object::Disk(inode) => Some(inode),
            _ => None,
        }
    }
}
