//! Measures the free space on a server's disk, and holds some of it in the file `reserve`.
//!
//! The replica keeps its own data from filling the disk. If another program fills it, the server deletes the reserve. So it can
//! still start, vote, and log deletions.

use std::io::{self, Write};
use std::path::{Path, PathBuf};

use rustix::fs::statvfs;
use tracing::warn;

use crate::storage::private;

const FILE: &str = "reserve";
/// The size of the reserve, or a sixteenth of a small disk.
const MAX_BYTES: u64 = 4 << 20;
/// The reserve is deleted if less than this is free.
const LOW_BYTES: u64 = 1 << 20;

#[derive(Debug)]
pub(super) struct Reserve {
    directory: PathBuf,
}

/// Whether an error says that the disk is full, or that its user's quota is.
pub(super) fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

impl Reserve {
    pub(super) fn new(directory: &Path) -> Self {
        Self { directory: directory.to_owned() }
    }

    /// The free and the total bytes. `None` if the file system does not tell.
    fn measure(&self) -> Option<(u64, u64)> {
        let disk = statvfs(&self.directory).ok().filter(|disk| disk.f_blocks > 0)?;
        Some((disk.f_bavail.saturating_mul(disk.f_frsize), disk.f_blocks.saturating_mul(disk.f_frsize)))
    }

    /// The free bytes, without the reserve unless they are so few that it is deleted now.
    pub(super) fn free_bytes(&self) -> Option<u64> {
        let (free, _) = self.measure()?;
        if free < LOW_BYTES && self.release() { self.free_bytes() } else { Some(free) }
    }

    /// Whether there is hardly any space, even without the reserve.
    pub(super) fn is_exhausted(&self) -> bool {
        self.free_bytes().is_some_and(|free| free < LOW_BYTES)
    }

    /// Deletes the reserve, and returns whether there was one.
    pub(super) fn release(&self) -> bool {
        let was_there = std::fs::remove_file(self.directory.join(FILE)).is_ok();
        if was_there {
            warn!(directory = %self.directory.display(), "the disk is full: this server uses its reserve. Make room on the disk");
        }
        was_there
    }

    /// Makes the reserve if it is missing, and the disk has room for it.
    pub(super) fn replenish(&self) {
        let (path, Some((free, total))) = (self.directory.join(FILE), self.measure()) else { return };
        let size = MAX_BYTES.min(total / 16);
        if free < 2 * (size + LOW_BYTES) || path.metadata().is_ok_and(|file| file.len() >= size) {
            return;
        }
        // A file system may compress zeros to nothing.
        let mut bytes = vec![0; size as usize];
        let _ = getrandom::fill(&mut bytes);
        if private::create(&path).and_then(|mut file| file.write_all(&bytes)).is_err() {
            // The next call tries again.
            let _ = private::remove(&path);
        }
    }
}
