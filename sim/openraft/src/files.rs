//! Simulated files, for an application that has its own log store.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt;
use std::io;
use std::rc::Rc;

use fragile::Fragile;

use crate::directory::{Change, Directory};
use crate::log_store::done;

/// The directory of a node. [`Node::own_log_store`](crate::Node::own_log_store) passes it to your store. A clone is the
/// same directory.
///
/// Every change can be read at once. A crash loses changes to a file until [`File::sync`] has completed, and new, changed
/// and removed names until [`Files::sync`] has completed. With [`TornWrite`](sim::FaultClass::TornWrite), a crash during a
/// sync leaves the first part of the changes. If the disk fails or is full, the node crashes.
#[derive(Clone)]
pub struct Files(Fragile<Rc<RefCell<Cache>>>);

/// An open file. A clone is the same file.
#[derive(Clone, Debug)]
pub struct File {
    files: Files,
    number: u64,
}

/// Completes when a write to the node's disk is durable.
pub(crate) type Written = Box<dyn Future<Output = ()> + Unpin>;

struct Cache {
    /// What reads see.
    directory: Directory,
    /// By file, the changes since its last sync.
    unsynced: BTreeMap<u64, Vec<Change>>,
    destination: Destination,
}

/// Where synced changes go.
enum Destination {
    /// The store is being opened, which must take no time. These changes become the first write of the node.
    Deferred(Vec<Change>),
    Disk(Box<dyn Fn(Vec<Change>) -> Written>),
}

impl Files {
    pub(crate) fn new(directory: Directory) -> Self {
        let cache = Cache { directory, unsynced: BTreeMap::new(), destination: Destination::Deferred(Vec::new()) };
        Self(Fragile::new(Rc::new(RefCell::new(cache))))
    }

    /// Called when the store is open. From now on, each sync calls `write` and waits for it.
    pub(crate) fn connect(&self, write: impl Fn(Vec<Change>) -> Written + 'static) {
        let before = std::mem::replace(&mut self.cache().destination, Destination::Disk(Box::new(write)));
        if let Destination::Deferred(changes) = before {
            drop(self.persist(changes));
        }
    }

    fn cache(&self) -> std::cell::RefMut<'_, Cache> {
        self.0.get().borrow_mut()
    }

    fn persist(&self, changes: Vec<Change>) -> impl Future<Output = ()> + Send + use<> {
        let written: Written = match &mut self.cache().destination {
            Destination::Disk(write) => write(changes),
            Destination::Deferred(deferred) => {
                deferred.extend(changes);
                Box::new(std::future::ready(()))
            }
        };
        done(Fragile::new(written))
    }

    /// The names of all files, sorted.
    #[must_use]
    pub fn names(&self) -> Vec<String> {
        self.cache().directory.names.keys().cloned().collect()
    }

    /// Opens a file. Creates it if it does not exist.
    #[must_use]
    pub fn open(&self, name: &str) -> File {
        let directory = &mut self.cache().directory;
        let number = directory.names.get(name).copied().unwrap_or_else(|| directory.create(name));
        File { files: self.clone(), number }
    }

    /// Renames a file, and replaces any file named `to`.
    ///
    /// # Errors
    /// Where no file is named `from`.
    pub fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        let number = self.unlink(from)?;
        self.cache().directory.names.insert(to.to_owned(), number);
        Ok(())
    }

    /// Removes a file. Where it is open, it can still be used.
    ///
    /// # Errors
    /// Where no file has this name.
    pub fn remove(&self, name: &str) -> io::Result<()> {
        self.unlink(name).map(drop)
    }

    fn unlink(&self, name: &str) -> io::Result<u64> {
        let number = self.cache().directory.names.remove(name);
        number.ok_or_else(|| io::Error::new(io::ErrorKind::NotFound, format!("there is no file {name:?}")))
    }

    /// Starts to make the names of all files durable, like `fsync` on a directory. Completes when they are.
    pub fn sync(&self) -> impl Future<Output = ()> + Send + use<> {
        let names = self.cache().directory.names.clone();
        self.persist(vec![Change::Names(names)])
    }
}

impl File {
    /// The size in bytes.
    #[must_use]
    pub fn size(&self) -> usize {
        self.files.cache().directory.size(self.number)
    }

    /// Reads `len` bytes from `offset` on, or fewer where the file ends.
    #[must_use]
    pub fn read_at(&self, offset: usize, len: usize) -> Vec<u8> {
        self.files.cache().directory.read(self.number, offset, len)
    }

    /// Writes `bytes` from `offset` on. A gap before them is filled with zeros.
    pub fn write_at(&self, offset: usize, bytes: &[u8]) {
        self.change(Change::Write { file: self.number, offset, bytes: bytes.to_vec() });
    }

    /// Writes `bytes` at the end.
    pub fn append(&self, bytes: &[u8]) {
        self.write_at(self.size(), bytes);
    }

    /// Cuts the file to `len` bytes, or extends it with zeros.
    pub fn set_len(&self, len: usize) {
        self.change(Change::SetLen { file: self.number, len });
    }

    fn change(&self, change: Change) {
        let mut cache = self.files.cache();
        cache.directory.apply(&change);
        cache.unsynced.entry(self.number).or_default().push(change);
    }

    /// Starts to make all earlier changes to this file durable, like `fsync`. Completes when they are.
    pub fn sync(&self) -> impl Future<Output = ()> + Send + use<> {
        let changes = self.files.cache().unsynced.remove(&self.number);
        self.files.persist(changes.unwrap_or_default())
    }
}

impl fmt::Debug for Files {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Files").field(&self.names()).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The names and contents that a crash leaves after `action`, on a disk whose writes take no time.
    fn after_crash(action: impl FnOnce(&Files)) -> Vec<String> {
        let (files, disk) = (Files::new(Directory::default()), Rc::new(RefCell::new(Directory::default())));
        let durable = Rc::clone(&disk);
        files.connect(move |changes| {
            changes.iter().for_each(|change| disk.borrow_mut().apply(change));
            Box::new(std::future::ready(()))
        });
        action(&files);
        let found = Files::new(durable.take());
        found.names().iter().map(|name| format!("{name}={}", found.open(name).read_at(0, 99).escape_ascii())).collect()
    }

    #[test]
    fn a_crash_loses_changes_after_the_last_sync() {
        let found = after_crash(|files| {
            let file = files.open("a");
            file.append(b"1234");
            file.set_len(2);
            file.write_at(3, b"x");
            drop((file.sync(), files.sync()));
            file.append(b"lost");
            assert_eq!(file.read_at(3, 3), b"xlo");
            assert!(files.remove("a").is_ok() && files.remove("a").is_err());
            drop(files.open("b").sync());
        });
        assert_eq!(found, ["a=12\\x00x"]);
    }

    #[test]
    fn a_rename_does_not_make_the_contents_durable() {
        let found = after_crash(|files| {
            files.open("a").append(b"old");
            drop((files.open("a").sync(), files.sync()));
            files.open("b").append(b"new");
            files.rename("b", "a").expect("the file exists");
            drop(files.sync());
        });
        assert_eq!(found, ["a="]);
    }
}
