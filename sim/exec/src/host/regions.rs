//! The mappings of a process, as `/proc` lists them.

use std::ops::Range;

use super::Tracee;

pub(crate) struct Region {
    pub(crate) addresses: Range<u64>,
    /// Such as `r-xp`.
    pub(crate) access: String,
    /// Where it begins in its file.
    pub(crate) offset: u64,
    /// That of its file. It differs from run to run.
    pub(crate) inode: u64,
    /// A real path, a name such as `[stack]`, or nothing.
    pub(crate) name: String,
}

impl Region {
    /// Parses a line of `maps`.
    pub(crate) fn parse(line: &str) -> Option<Self> {
        let (mut fields, hex) = (line.splitn(6, ' '), |digits| u64::from_str_radix(digits, 16).ok());
        let (start, end) = fields.next()?.split_once('-')?;
        Some(Self {
            addresses: hex(start)?..hex(end)?,
            access: fields.next()?.to_owned(),
            offset: hex(fields.next()?)?,
            inode: fields.nth(1)?.parse().ok()?,
            name: fields.next().unwrap_or_default().trim_start().to_owned(),
        })
    }

    /// True if it maps a file that other programs can open.
    pub(crate) fn has_file(&self) -> bool {
        self.name.starts_with('/') && !self.name.ends_with(" (deleted)")
    }
}

impl Tracee {
    /// One of its files in `/proc`. Empty if it has ended.
    pub(crate) fn proc_text(self, name: &str) -> String {
        String::from_utf8_lossy(&std::fs::read(self.proc_file(name)).unwrap_or_default()).into_owned()
    }

    pub(crate) fn regions(self) -> Vec<Region> {
        self.proc_text("maps").lines().filter_map(Region::parse).collect()
    }
}
