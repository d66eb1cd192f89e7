//! Real files as programs see them: without what differs between two machines that have the same programs.

use std::collections::BTreeMap;
use std::os::unix::ffi::OsStringExt;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::{Mutex, PoisonError};
use std::{fs, io};

use xxhash_rust::xxh3::xxh3_64;

use super::inputs::Seen;
use super::names::Listing;
use super::time::SECOND;
use super::{Kernel, is_below};

/// It takes the place of the user's `PATH`, and has a link to each program that only that would find.
pub(crate) const OTHER_PROGRAMS: &str = "/other-programs";
/// The end of the `PATH` of each command.
pub(crate) const USUAL_FOLDERS: [&str; 3] = ["/usr/local/bin", "/usr/bin", "/bin"];

/// Real files have last changed so long before the date of the run. By default, that was on 2027-01-01.
const AGE_NS: u64 = (14 * 24 + 8) * 3_600 * SECOND;

impl Kernel {
    /// Where the file is that a process looks for at `path`. It becomes an input of the run.
    pub(super) fn real_input(&self, path: &str, seen: Seen) -> String {
        let real = self.hardware.moved.real(path);
        // To open a folder tells nothing about the names in it.
        let seen = if seen == Seen::Content && Path::new(&real).is_dir() { Seen::Existence } else { seen };
        self.hardware.inputs.note(&real, seen);
        real
    }

    /// Where the link `name` in [`OTHER_PROGRAMS`] leads.
    pub(super) fn other_program(&self, name: &str) -> Option<String> {
        let has_it = |folder: &&str| Path::new(folder).join(name).is_file();
        let folder = self.hardware.path.find(name)?;
        let usual = USUAL_FOLDERS.into_iter().find(has_it);
        let is_usual = usual.is_some_and(|usual| fs::canonicalize(usual).ok() == fs::canonicalize(folder).ok());
        (!is_usual && !name.contains('/')).then(|| self.hardware.moved.seen(&format!("{folder}/{name}")))
    }

    /// True for a file of the user's project. An installation inside it, such as a virtual environment, does not count.
    fn is_own(&self, path: &str) -> bool {
        self.hardware.moved.pairs().any(|(seen, _)| is_below(path, seen)) && !path.contains("/lib/python")
    }

    /// Whether Python's caches exist depends on what has run outside the simulator.
    pub(super) fn is_hidden(&self, path: &str) -> bool {
        path.contains("/__pycache__") && self.is_own(path)
    }

    /// Python would compile all its libraries at each start, unless their times are those in their caches.
    pub(super) fn real_time_ns(&self, path: &str, metadata: &fs::Metadata) -> u64 {
        match Path::new(path).extension().is_some_and(|ending| ending == "py") && !self.is_own(path) {
            true => (metadata.mtime() as u64).saturating_mul(SECOND),
            false => self.hardware.date_ns - AGE_NS,
        }
    }

    /// The number of the file at the `real` path, or of the link there. Real numbers differ from disk to disk.
    pub(super) fn real_inode(&self, real: &str, is_link: bool) -> u64 {
        let (folder, name) = real.rsplit_once('/').filter(|_| is_link).unwrap_or((real, ""));
        let canonical = fs::canonicalize(folder).unwrap_or_default().join(name);
        self.inode_at(&canonical)
    }

    fn inode_at(&self, canonical: &Path) -> u64 {
        xxh3_64(self.hardware.moved.seen(canonical.to_string_lossy().trim_end_matches('/')).as_bytes()) >> 1
    }

    /// In the order of the names. A process reads each directory once, so that files which appear meanwhile change no
    /// run.
    pub(super) fn real_listing(&self, path: &str) -> io::Result<Listing> {
        type Names = Vec<(std::ffi::OsString, u8)>;
        static KNOWN: Mutex<BTreeMap<String, Names>> = Mutex::new(BTreeMap::new());
        let (real, mut known) = (self.hardware.moved.real(path), KNOWN.lock().unwrap_or_else(PoisonError::into_inner));
        self.hardware.inputs.note_listing(&real);
        if !known.contains_key(&real) {
            let describe = |entry: io::Result<fs::DirEntry>| {
                let entry = entry?;
                let kind = match entry.file_type()? {
                    kind if kind.is_dir() => libc::DT_DIR,
                    kind if kind.is_symlink() => libc::DT_LNK,
                    _ => libc::DT_REG,
                };
                Ok((entry.file_name(), kind))
            };
            let mut names = fs::read_dir(&real)?.map(describe).collect::<io::Result<Names>>()?;
            names.sort_unstable();
            known.insert(real.clone(), names);
        }
        let folder = fs::canonicalize(&real)?;
        let shown = known[&real].iter().filter(|(name, _)| name != "__pycache__" || !self.is_own(path));
        Ok(shown.map(|(name, kind)| (name.clone().into_vec(), self.inode_at(&folder.join(name)), *kind)).collect())
    }
}
