//! Damages a file on the disk, as a failing device does.

use sim::__private::MachineFact;
use sim::os::FileKind;

use super::{DATA, Kernel, Limit};

impl Kernel {
    /// Flips one bit of a file below [`DATA`], or cuts the file short. The files at the paths in `spared` stay whole.
    pub(crate) fn damage_file(&mut self, spared: &[String]) -> Result<(), Limit> {
        self.read_back_all()?;
        let (mut files, mut open) =
            (Vec::new(), Vec::from_iter(self.disk.find(DATA, true).map(|inode| (DATA.to_owned(), inode))));
        while let Some((path, inode)) = open.pop() {
            let (metadata, entries) = (self.disk.metadata(inode), self.disk.entries(inode).into_iter().flatten());
            open.extend(entries.map(|(name, inode)| (format!("{path}/{name}"), *inode)));
            if metadata.kind == FileKind::File && metadata.length > 0 && !spared.contains(&path) {
                files.push((path, inode));
            }
        }
        if files.is_empty() {
            return Ok(());
        }
        let (path, inode) = self.choice.pick(&files).clone();
        // Many files are reserved long before they are filled.
        let parts = self.disk.parts(inode);
        let used =
            parts.iter().rev().find_map(|(at, bytes)| Some(at + bytes.iter().rposition(|byte| *byte != 0)? as u64 + 1));
        let (at, length) = (self.choice.below(used.unwrap_or(1)), self.disk.metadata(inode).length);
        if self.choice.below(2) == 0 {
            if self.disk.set_length(inode, at).is_ok() {
                MachineFact::Damage.log(&format!("{path} is cut from {length} bytes to {at}"));
                self.resize_mapping(inode, at)?;
            }
        } else if let Ok(mut byte) = self.disk.read(inode, at, 1) {
            byte[0] ^= 1 << self.choice.below(8);
            // It fails only in a hole of a full disk.
            if self.disk.write(inode, at, &byte).is_ok() {
                MachineFact::Damage.log(&format!("a bit flips in byte {at} of the {length} of {path}"));
                self.write_through(inode, at, &byte)?;
            }
        }
        self.disk.end_sync(self.disk.begin_sync(Some(inode)));
        Ok(())
    }
}
