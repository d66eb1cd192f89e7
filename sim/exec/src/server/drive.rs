//! What a machine keeps through a power failure.

use std::cell::RefCell;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;
use std::os::unix::fs::{FileExt, PermissionsExt};
use std::path::Path;
use std::rc::Rc;
use std::{fmt, fs, io};

use sim::__private::MachineFact;
use sim::os::{FileKind, FileSystem};
use sim::subject::servers::note_lost_failed_sync;
use sim::{Choice, Disk};

use super::host::Place;
use crate::cluster::FileSystemKind;
use crate::kernel::{DATA, SDK_OUTPUT, SiteCounts, VOLATILE, WRITABLE, is_below};

/// So many files, those with the largest losses, get a warning of their own. Stories show warnings.
const WARNED_FILES: usize = 2;

/// The disk of a machine. While the machine is up, its kernel has the files.
#[derive(Default, Debug)]
pub struct Drive(pub(super) Rc<RefCell<Kept>>);

#[derive(Clone, Default, Debug)]
pub(super) struct Kept {
    /// As they were when the power failed. `None` before the first start, and while the machine is up.
    pub(super) files: Option<FileSystem>,
    pub(super) boots: u32,
    /// How far its wall clock is ahead of the run's: the time of the set-up, and all steps of the clock.
    pub(super) clock_error_ns: i64,
    /// Those of its [first boot](super::boot::Boot::skipped_ids).
    pub(super) skipped_ids: u32,
    pub(super) is_upgraded: bool,
    /// True once a fault has damaged a file. Its servers need not work any more.
    pub(super) is_damaged: bool,
    /// True once a fault has replaced the disk. Its servers may exit, and must work again only if they can `rejoin`.
    pub(super) is_replaced: bool,
    /// True if the next boot finds the files of the set-up.
    pub(super) returns_to_set_up: bool,
    /// True if a sync has failed since the last boot.
    pub(super) has_failed_sync: bool,
    /// The report of a sanitizer that a power failure has interrupted. It fails the run at the next boot.
    pub(super) report: Option<String>,
    pub(super) site_counts: SiteCounts,
    /// By role: what the simulator has refused it, and how many of these came before its latest start. That number is `None` in its
    /// first start.
    pub(super) refusals: BTreeMap<String, (Vec<String>, Option<usize>)>,
}

impl Kept {
    pub(super) fn note_start(&mut self, role: &str) {
        self.refusals.entry(role.to_owned()).and_modify(|(all, earlier)| *earlier = Some(all.len())).or_default();
    }

    pub(super) fn note_refusal(&mut self, role: &str, what: &String) {
        if let Some((all, _)) = self.refusals.get_mut(role).filter(|(all, _)| !all.contains(what)) {
            all.push(what.clone());
        }
    }

    /// The refusals that `role` has survived in earlier starts. `None` if there was no such start.
    pub(super) fn harmless_refusals(&self, role: &str) -> Option<&[String]> {
        self.refusals.get(role).and_then(|(all, earlier)| all.get(..(*earlier)?))
    }
}

impl Clone for Drive {
    fn clone(&self) -> Self {
        Self(Rc::new(RefCell::new(self.0.borrow().clone())))
    }
}

/// A sync, as the simulator sees it. The simulator decides how long it takes, and the kernel makes its files durable.
#[derive(Clone)]
pub struct Sync(pub(super) String);

impl fmt::Debug for Sync {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "sync of {}", self.0.escape_debug())
    }
}

impl Disk for Drive {
    type Write = Sync;

    fn write(&mut self, _: &Sync) {}

    /// Only the files are replaced. The machine is the same.
    fn replace(&mut self, earlier: Option<Self>) {
        let (earlier, mut kept) = (earlier.map(|drive| drive.0.take()), self.0.borrow_mut());
        (kept.is_replaced, kept.returns_to_set_up) = (true, earlier.as_ref().is_some_and(|it| it.boots == 0));
        kept.files = earlier.and_then(|earlier| earlier.files);
    }
}

/// The bytes of each file that no further sync would save, because one has failed.
fn dropped_bytes(disk: &FileSystem, choice: &Choice) -> Vec<(String, Range<u64>)> {
    let mut copy = disk.clone();
    copy.end_sync(copy.begin_sync(None));
    copy.fail_power_and_list(&mut choice.clone(), &mut drop)
}

/// Lets the power fail, and logs what is lost.
pub(super) fn fail_power(disk: &mut FileSystem, has_failed_sync: bool, choice: &mut Choice) {
    let dropped = if has_failed_sync { dropped_bytes(disk, choice) } else { Vec::new() };
    let is_kept = |text: &str| !text.split(' ').any(|word| VOLATILE.iter().any(|folder| is_below(word, folder)));
    let mut undone = Vec::new();
    let mut damaged = disk.fail_power_and_list(choice, &mut |change| undone.extend(is_kept(&change).then_some(change)));
    damaged.retain(|(path, _)| is_kept(path));
    for (path, lost) in &damaged {
        let Some((_, bytes)) = dropped.iter().find(|(other, _)| other == path) else { continue };
        let (start, end) = (bytes.start.max(lost.start), bytes.end.min(lost.end));
        if start < end {
            note_lost_failed_sync();
            MachineFact::Damage.log(&format!(
                "the power failure has lost writes whose sync had failed, in {path}, between bytes {start} and {end}"
            ));
        }
    }
    damaged.retain(|loss| !dropped.contains(loss));
    damaged.sort_by_key(|(_, bytes)| Reverse(bytes.end - bytes.start));
    for (place, (path, Range { start, end })) in damaged.iter().enumerate() {
        let text = format!("the power failure has lost unsynced writes to {path}, between bytes {start} and {end}");
        if place < WARNED_FILES { MachineFact::LostWrites.log(&text) } else { log::info!(target: "disk", "{text}") }
    }
    if damaged.len() > WARNED_FILES {
        let names: Vec<&str> = damaged[WARNED_FILES..].iter().filter_map(|(path, _)| path.rsplit('/').next()).collect();
        log::warn!(target: "machine", "it has also lost writes to {}", names.join(", "));
    }
    if !undone.is_empty() {
        log::warn!(target: "machine", "the power failure has undone {}", undone.join(", "));
    }
}

/// The files with which a machine starts. `old` is what a power failure has left, if it was up before.
pub(super) fn boot_disk(place: &Place, old: Option<FileSystem>, wall_ns: u64) -> Result<FileSystem, String> {
    let is_new = old.is_none();
    let mut disk = old.unwrap_or_else(match place.cluster.0.file_system() {
        FileSystemKind::Journalling => FileSystem::journalling,
        FileSystemKind::Posix => FileSystem::posix,
        FileSystemKind::Ext4 => FileSystem::ext4,
    });
    disk.set_time(wall_ns);
    VOLATILE.iter().for_each(|folder| remove_all(&mut disk, folder));
    let make_folders = |disk: &mut FileSystem, path: &str| {
        for (end, _) in path.match_indices('/').skip(1) {
            // It may exist. Any other error comes again for the file.
            let _ = disk.create_directory(&path[..end], if &path[..end] == DATA { 0o700 } else { 0o755 });
        }
    };
    WRITABLE.iter().for_each(|folder| make_folders(&mut disk, &format!("{folder}/")));
    make_folders(&mut disk, SDK_OUTPUT);
    // It may exist. A process could not create it on a full disk.
    let _ = disk.create_file(SDK_OUTPUT, 0o666);
    let mut files = given_files(place);
    files.retain(|path, _| is_new || VOLATILE.iter().any(|folder| is_below(path, folder)));
    for (path, (name, text)) in files {
        make_folders(&mut disk, &path);
        let written = disk.create_file(&path, 0o600).and_then(|inode| disk.write(inode, 0, text.as_bytes()));
        written.map_err(|error| format!("files: {name:?}: {error}"))?;
    }
    disk.end_sync(disk.begin_sync(None));
    Ok(disk)
}

/// The files that the cluster file gives a machine, by path. Each has its name there, and its text.
pub(super) fn given_files(place: &Place) -> BTreeMap<String, (String, String)> {
    let (machine, roles, mut files) = (place.machine(), place.roles(), BTreeMap::new());
    // The file of a role replaces that of the whole cluster.
    for role in [None].into_iter().chain(roles.iter().map(Some)) {
        for (name, template) in role.map_or(&machine.cluster.files, |role| &role.files) {
            let path = if name.starts_with('/') { name.clone() } else { format!("{DATA}/{name}") };
            files.insert(path, (name.clone(), machine.with_role(role).fill(template)));
        }
    }
    files
}

/// Removes `path` and everything in it, if it exists.
fn remove_all(disk: &mut FileSystem, path: &str) {
    let Ok(inode) = disk.find(path, false) else { return };
    let names = disk.entries(inode).map(|entries| entries.keys().cloned().collect::<Vec<String>>());
    names.iter().flatten().for_each(|name| remove_all(disk, &format!("{path}/{name}")));
    // It exists, and is empty now.
    let _ = disk.remove(path, names.is_ok());
}

/// Writes what is in the data directory into `folder`.
pub(super) fn export(drive: &Drive, folder: &Path) -> io::Result<()> {
    let kept = drive.0.borrow();
    let Some((disk, Ok(data))) = kept.files.as_ref().map(|disk| (disk, disk.find(DATA, true))) else { return Ok(()) };
    let mut open = vec![(data, folder.to_owned())];
    while let Some((inode, path)) = open.pop() {
        // Servers refuse data that others may read. The user must be able to remove it.
        let permissions = |own: u32| fs::Permissions::from_mode(disk.metadata(inode).mode & 0o777 | own);
        match disk.metadata(inode).kind {
            FileKind::Directory => {
                fs::create_dir_all(&path)?;
                fs::set_permissions(&path, permissions(0o700))?;
                open.extend(disk.entries(inode)?.iter().map(|(name, inode)| (*inode, path.join(name))));
            }
            FileKind::File => {
                let file = fs::File::create(path)?;
                file.set_permissions(permissions(0o400))?;
                file.set_len(disk.metadata(inode).length)?;
                disk.parts(inode).iter().try_for_each(|(at, bytes)| file.write_all_at(bytes, *at))?;
            }
            FileKind::Socket | FileKind::Pipe => {}
            // A real link could lead to the user's files.
            _ => fs::write(path, format!("a symbolic link to {}\n", disk.link_target(inode).unwrap_or_default()))?,
        }
    }
    Ok(())
}
