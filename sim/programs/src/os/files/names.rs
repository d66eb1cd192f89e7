//! Paths and directories.

use std::collections::BTreeMap;
use std::io::ErrorKind;

use super::contents::Contents;
use super::{Body, Edit, FileKind, FileSystem, Inode, NameChange, ROOT};

/// A path may lead through this many symbolic links.
const MAX_LINKS: u8 = 40;
const LONGEST_NAME: usize = 255;

impl FileSystem {
    /// The inode that `path` leads to. With `follows`, a symbolic link at its end is followed too.
    pub fn find(&self, path: &str, follows: bool) -> Result<u64, ErrorKind> {
        let inode = self.walk(ROOT, path, follows || path.ends_with('/'), &mut 0)?;
        if path.ends_with('/') { self.entries(inode).map(|_| inode) } else { Ok(inode) }
    }

    fn walk(&self, from: u64, path: &str, follows: bool, links: &mut u8) -> Result<u64, ErrorKind> {
        let mut at = if path.starts_with('/') { ROOT } else { from };
        let mut names = path.split('/').filter(|name| !name.is_empty()).peekable();
        while let Some(name) = names.next() {
            let entries = self.entries(at)?;
            let next = match name {
                "." => at,
                ".." => self.inodes[&at].parent,
                _ => *entries.get(name).ok_or(ErrorKind::NotFound)?,
            };
            at = match self.link_target(next).filter(|_| follows || names.peek().is_some()) {
                Some(_) if *links == MAX_LINKS => return Err(ErrorKind::TooManyLinks),
                Some(target) => {
                    *links += 1;
                    self.walk(at, target, true, links)?
                }
                None => next,
            };
        }
        Ok(at)
    }

    /// The names in a directory, each with its inode.
    pub fn entries(&self, directory: u64) -> Result<&BTreeMap<String, u64>, ErrorKind> {
        match &self.inodes[&directory].body {
            Body::Directory { entries, .. } => Ok(entries),
            _ => Err(ErrorKind::NotADirectory),
        }
    }

    /// Where a symbolic link leads. `None` for other inodes.
    #[must_use]
    pub fn link_target(&self, inode: u64) -> Option<&str> {
        match &self.inodes[&inode].body {
            Body::Symlink(target) => Some(target),
            _ => None,
        }
    }

    /// An absolute path of an inode, in the directory in which it was last created, linked or renamed. `None` if it no
    /// longer has a name there.
    #[must_use]
    pub fn path_of(&self, inode: u64) -> Option<String> {
        if inode == ROOT {
            return Some("/".to_owned());
        }
        let parent = self.inodes.get(&inode)?.parent;
        let above = self.path_of(parent)?;
        let (name, _) = self.entries(parent).ok()?.iter().find(|(_, other)| **other == inode)?;
        Some(format!("{}/{name}", above.trim_end_matches('/')))
    }

    /// The last name of `path`, in its directory, with the inode that it has now.
    fn entry(&self, path: &str) -> Result<Edit, ErrorKind> {
        let (above, name) = path.trim_end_matches('/').rsplit_once('/').ok_or(ErrorKind::InvalidInput)?;
        let directory = self.find(above, true)?;
        self.entries(directory)?;
        match name {
            "." | ".." => return Err(ErrorKind::InvalidInput),
            _ if name.len() > LONGEST_NAME => return Err(ErrorKind::InvalidFilename),
            _ => {}
        }
        Ok(Edit { directory, name: name.to_owned(), inode: self.entries(directory)?.get(name).copied() })
    }

    /// Makes an empty file, and returns its inode.
    pub fn create_file(&mut self, path: &str, mode: u32) -> Result<u64, ErrorKind> {
        self.create(
            path,
            mode,
            Body::File { cached: Contents::default(), durable: Contents::default(), resizes: Vec::new() },
        )
    }

    /// Makes an empty directory, and returns its inode.
    pub fn create_directory(&mut self, path: &str, mode: u32) -> Result<u64, ErrorKind> {
        self.create(path, mode, Body::Directory { entries: BTreeMap::new(), durable: BTreeMap::new() })
    }

    /// Makes a symbolic link to `target`, and returns its inode.
    pub fn create_symlink(&mut self, path: &str, target: &str) -> Result<u64, ErrorKind> {
        self.create(path, 0o777, Body::Symlink(target.to_owned()))
    }

    /// Creates the directory entry of a Unix domain socket, and returns its inode.
    pub fn create_socket(&mut self, path: &str) -> Result<u64, ErrorKind> {
        self.create(path, 0o755, Body::Name(FileKind::Socket))
    }

    /// Creates a named pipe (FIFO), and returns its inode.
    pub fn create_pipe(&mut self, path: &str, mode: u32) -> Result<u64, ErrorKind> {
        self.create(path, mode, Body::Name(FileKind::Pipe))
    }

    fn create(&mut self, path: &str, mode: u32, body: Body) -> Result<u64, ErrorKind> {
        let entry = self.entry(path)?;
        if entry.inode.is_some() {
            return Err(ErrorKind::AlreadyExists);
        }
        if path.ends_with('/') && !matches!(body, Body::Directory { .. }) {
            return Err(ErrorKind::NotFound);
        }
        let number = self.changes + 1;
        self.inodes.insert(number, Inode::new(body, entry.directory, mode, self.now_ns));
        self.apply(vec![Edit { inode: Some(number), ..entry }]);
        Ok(number)
    }

    /// Creates `path` as a hard link to `inode`, which must not be a directory.
    pub fn link(&mut self, inode: u64, path: &str) -> Result<(), ErrorKind> {
        let entry = self.entry(path)?;
        if entry.inode.is_some() {
            return Err(ErrorKind::AlreadyExists);
        }
        if path.ends_with('/') {
            return Err(ErrorKind::NotFound);
        }
        if self.metadata(inode).kind == FileKind::Directory {
            return Err(ErrorKind::PermissionDenied);
        }
        self.apply(vec![Edit { inode: Some(inode), ..entry }]);
        Ok(())
    }

    /// Removes `path`: as `rmdir` does if `is_directory`, and otherwise as `unlink` does.
    pub fn remove(&mut self, path: &str, is_directory: bool) -> Result<(), ErrorKind> {
        let entry = self.entry(path)?;
        self.check_removal(entry.inode.ok_or(ErrorKind::NotFound)?, is_directory)?;
        if path.ends_with('/') && !is_directory {
            return Err(ErrorKind::NotADirectory);
        }
        self.apply(vec![Edit { inode: None, ..entry }]);
        Ok(())
    }

    fn check_removal(&self, inode: u64, is_directory: bool) -> Result<(), ErrorKind> {
        match (self.entries(inode), is_directory) {
            (Ok(_), false) => Err(ErrorKind::IsADirectory),
            (Ok(entries), true) if !entries.is_empty() => Err(ErrorKind::DirectoryNotEmpty),
            (Err(error), true) => Err(error),
            _ => Ok(()),
        }
    }

    /// Renames `from` to `to`, and replaces `to` if it exists. This is atomic, even across a power failure.
    pub fn rename(&mut self, from: &str, to: &str) -> Result<(), ErrorKind> {
        let (old, new) = (self.entry(from)?, self.entry(to)?);
        let moved = old.inode.ok_or(ErrorKind::NotFound)?;
        if (from.ends_with('/') || to.ends_with('/')) && self.metadata(moved).kind != FileKind::Directory {
            return Err(ErrorKind::NotADirectory);
        }
        if new.inode == Some(moved) {
            return Ok(());
        }
        let above = |first| std::iter::successors(Some(first), |at| (*at != ROOT).then(|| self.inodes[at].parent));
        if above(new.directory).any(|directory| directory == moved) {
            return Err(ErrorKind::InvalidInput);
        } else if above(old.directory).any(|directory| Some(directory) == new.inode) {
            return Err(ErrorKind::DirectoryNotEmpty);
        }
        if let Some(replaced) = new.inode {
            self.check_removal(replaced, self.metadata(moved).kind == FileKind::Directory)?;
        }
        self.apply(vec![Edit { inode: Some(moved), ..new }, Edit { inode: None, ..old }]);
        Ok(())
    }

    fn apply(&mut self, edits: Vec<Edit>) {
        self.changes += 1;
        for Edit { directory, name, inode } in &edits {
            self.inode(*directory).modified_ns = self.now_ns;
            let Body::Directory { entries, .. } = &mut self.inode(*directory).body else { continue };
            let replaced = match inode {
                Some(inode) => entries.insert(name.clone(), *inode),
                None => entries.remove(name),
            };
            if let Some(number) = *inode {
                let inode = self.inode(number);
                (inode.links, inode.parent) = (inode.links + 1, *directory);
                if let Some((named, change)) = self.journalled(number) {
                    // An inode has the number of the change that has made it.
                    named.note_name(change, change == number, replaced.is_some());
                }
            }
            if let Some(replaced) = replaced {
                self.inode(replaced).links -= 1;
                if let Some((replaced, change)) = self.journalled(replaced) {
                    replaced.note_attributes(change);
                }
            }
        }
        self.journal.push(NameChange { number: self.changes, edits });
    }
}
