//! The file `committed` of a data directory: the last command that its server knows to be committed.
//!
//! It is written in place before any client hears of that commit, and synced later. So it costs one system call for
//! each batch, and a process that is killed loses nothing of it.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::checksum;
use crate::storage::private;
use kvstore_core::Mark;

const FILE: &str = "committed";

#[derive(Debug)]
pub(super) struct CommitFile {
    file: File,
    is_dirty: AtomicBool,
}

/// The index, the stretch and a checksum. They are in one sector, which a disk writes whole.
fn encode(Mark { index, stretch }: Mark) -> [[u8; 8]; 3] {
    let [index, stretch] = [index, stretch].map(u64::to_le_bytes);
    [index, stretch, checksum([index, stretch].as_flattened()).to_le_bytes()]
}

/// `None` if the directory records no commit. A server can do without a damaged record.
pub(super) fn load(directory: &Path) -> Option<Mark> {
    let bytes = fs::read(directory.join(FILE)).ok()?;
    let ([index, stretch, _], []) = bytes.as_chunks() else { return None };
    let mark = Mark { index: u64::from_le_bytes(*index), stretch: u64::from_le_bytes(*stretch) };
    (encode(mark).as_flattened() == bytes).then_some(mark)
}

impl CommitFile {
    pub(super) fn open(directory: &Path) -> io::Result<Self> {
        let file = private::open(&directory.join(FILE))?;
        // So the file has its block before the disk fills up. If that is full already, the next commit tries again.
        if file.metadata()?.len() == 0 {
            let _ = file.write_all_at(&[0; 24], 0);
        }
        Ok(Self { file, is_dirty: AtomicBool::new(true) })
    }

    pub(super) fn write(&self, mark: Mark) -> io::Result<()> {
        self.file.write_all_at(encode(mark).as_flattened(), 0)?;
        self.is_dirty.store(true, Ordering::Release);
        Ok(())
    }

    pub(super) fn sync(&self) -> io::Result<()> {
        if self.is_dirty.swap(false, Ordering::AcqRel) { self.file.sync_data() } else { Ok(()) }
    }
}
