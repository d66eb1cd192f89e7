//! The contents of a simulated directory, and what a crash leaves of changes to it.
//!
//! The bytes are stored as in `sim::fs`. The rule for crashes is another one, since users' tapes depend on it.

use std::collections::BTreeMap;
use std::rc::Rc;

use sim::Choice;
use sim::os::Contents;

/// Files by name. As in a real file system, a file has a number, and keeps it when it is renamed.
#[derive(Default, Debug)]
pub(crate) struct Directory {
    pub(crate) names: BTreeMap<String, u64>,
    contents: BTreeMap<u64, Contents>,
}

/// A change to a directory, or to the file with a number.
#[derive(Clone, Debug)]
pub enum Change {
    /// Replaces all names.
    Names(BTreeMap<String, u64>),
    /// Writes bytes. A gap before them is filled with zeros.
    Write { file: u64, offset: usize, bytes: Vec<u8> },
    /// Cuts a file, or extends it with zeros.
    SetLen { file: u64, len: usize },
}

impl Directory {
    pub(crate) fn size(&self, file: u64) -> usize {
        self.contents.get(&file).map_or(0, Contents::length) as usize
    }

    pub(crate) fn read(&self, file: u64, offset: usize, len: usize) -> Vec<u8> {
        self.contents.get(&file).map(|contents| contents.read(offset as u64, len)).unwrap_or_default()
    }

    /// Adds an empty file, and returns its number.
    pub(crate) fn create(&mut self, name: &str) -> u64 {
        let file = self.names.values().chain(self.contents.keys()).max().map_or(0, |last| last + 1);
        self.contents.insert(file, Contents::default());
        self.names.insert(name.to_owned(), file);
        file
    }

    pub(crate) fn apply(&mut self, change: &Change) {
        match change {
            Change::Names(names) => {
                // An empty file keeps its number too, after it has lost its name.
                names.values().for_each(|file| _ = self.contents.entry(*file).or_default());
                self.names.clone_from(names);
            }
            Change::Write { file, offset, bytes } => {
                let contents = self.contents.entry(*file).or_default();
                // A write of no bytes fills the gap too.
                contents.set_length(contents.length().max(*offset as u64));
                contents.write(*offset as u64, bytes);
            }
            Change::SetLen { file, len } => self.contents.entry(*file).or_default().set_length(*len as u64),
        }
    }
}

// A derived `clone` is `#[inline]`, so it would be compiled again in the crate of each service.
impl Clone for Directory {
    fn clone(&self) -> Self {
        Self { names: self.names.clone(), contents: self.contents.clone() }
    }
}

/// What a crash during a sync leaves of `changes`: the first few, and the first bytes of the next write.
pub(crate) fn torn(changes: &[Change], choice: &mut Choice) -> Rc<[Change]> {
    let (kept, lost) = changes.split_at(choice.below(changes.len().max(1) as u64) as usize);
    let mut kept = kept.to_vec();
    if let Some(Change::Write { file, offset, bytes }) = lost.first() {
        let bytes = bytes[..choice.below(bytes.len().max(1) as u64) as usize].to_vec();
        kept.push(Change::Write { file: *file, offset: *offset, bytes });
    }
    kept.into()
}
