//! Advisory locks on the files of the simulated disk. Locks on other files always succeed.

use std::ops::Range;

use nix::errno::Errno;

use super::calls::{Answer, Call, OK, Outcome};
use super::descriptors::FileId;
use super::scheduler::{NEVER, On};
use super::{Id, Kernel};

#[derive(Clone)]
pub(super) struct Lock {
    inode: u64,
    owner: Owner,
    range: Range<u64>,
    is_exclusive: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Owner {
    /// `F_SETLK`.
    Process(Id),
    /// `F_OFD_SETLK`.
    File(FileId),
    /// `flock`. These locks do not meet the others.
    WholeFile(FileId),
}

impl Lock {
    fn overlaps(&self, other: &Self) -> bool {
        self.inode == other.inode && self.range.start < other.range.end && other.range.start < self.range.end
    }

    fn excludes(&self, other: &Self) -> bool {
        let is_same_family = matches!(self.owner, Owner::WholeFile(_)) == matches!(other.owner, Owner::WholeFile(_));
        is_same_family && self.owner != other.owner && self.overlaps(other) && (self.is_exclusive || other.is_exclusive)
    }
}

impl Kernel {
    /// `flock`.
    pub(super) fn lock_whole_file(&mut self, call: &Call) -> Answer {
        let (file, operation) = (self.file_of(call, call.arguments[0])?, call.arguments[1] as i32);
        let Some(inode) = self.inode_of(file) else { return OK };
        let kind = operation & !libc::LOCK_NB;
        if !matches!(kind, libc::LOCK_SH | libc::LOCK_EX | libc::LOCK_UN) {
            return Err(Errno::EINVAL.into());
        }
        let lock =
            Lock { inode, owner: Owner::WholeFile(file), range: 0..u64::MAX, is_exclusive: kind == libc::LOCK_EX };
        // As in Linux, a lock is not converted atomically.
        let changes = |old: &mut Lock| old.owner == lock.owner && old.is_exclusive != lock.is_exclusive;
        self.has_changed |= self.locks.extract_if(.., changes).count() > 0;
        self.set_lock(lock, kind == libc::LOCK_UN, kind == operation)
    }

    /// The commands of `fcntl` that take a `struct flock`.
    pub(super) fn lock_range(&mut self, call: &Call, file: FileId) -> Answer {
        let (command, at) = (call.arguments[1] as i32, call.arguments[2]);
        let [head, offset, length, _] = call.memory.words(at)?;
        let base = match i32::from((head >> 16) as i16) {
            libc::SEEK_CUR => self.file(file).position,
            libc::SEEK_END => self.length_of(file).unwrap_or(0),
            _ => 0,
        };
        let start = base.checked_add_signed(offset as i64).ok_or(Errno::EINVAL)?;
        let end = if length == 0 { u64::MAX } else { start.checked_add_signed(length as i64).ok_or(Errno::EINVAL)? };
        let is_of_file = matches!(command, libc::F_OFD_GETLK | libc::F_OFD_SETLK | libc::F_OFD_SETLKW);
        let (kind, owner) =
            (i32::from(head as i16), if is_of_file { Owner::File(file) } else { Owner::Process(call.process) });
        let inode = self.inode_of(file);
        let lock = Lock {
            inode: inode.unwrap_or(0),
            owner,
            range: start.min(end)..start.max(end),
            is_exclusive: kind == libc::F_WRLCK,
        };
        if matches!(command, libc::F_GETLK | libc::F_OFD_GETLK) {
            match self.locks.iter().find(|other| other.excludes(&lock)) {
                None => call.memory.write(at, &(libc::F_UNLCK as i16).to_le_bytes())?,
                Some(Lock { owner, range, is_exclusive, .. }) => {
                    let kind = if *is_exclusive { libc::F_WRLCK } else { libc::F_RDLCK };
                    let length = if range.end == u64::MAX { 0 } else { range.end - range.start };
                    let process = if let Owner::Process(id) = owner { *id } else { -1 };
                    call.memory.write_words(at, &[kind as u64, range.start, length, process as u64])?;
                }
            }
            return OK;
        }
        match kind {
            libc::F_WRLCK if !self.file(file).may_write() => Err(Errno::EBADF.into()),
            libc::F_RDLCK if !self.file(file).may_read() => Err(Errno::EBADF.into()),
            _ if !matches!(kind, libc::F_RDLCK | libc::F_WRLCK | libc::F_UNLCK) => Err(Errno::EINVAL.into()),
            _ if inode.is_none() => OK,
            _ => self.set_lock(lock, kind == libc::F_UNLCK, matches!(command, libc::F_SETLKW | libc::F_OFD_SETLKW)),
        }
    }

    /// True if the process that asks for `lock` would wait for one that waits for it, perhaps through others.
    fn would_deadlock<'a>(&'a self, lock: &'a Lock) -> bool {
        let (mut wanted, mut visited) = (vec![lock], Vec::new());
        while let Some(next) = wanted.pop() {
            for held in self.locks.iter().filter(|held| matches!(held.owner, Owner::Process(_)) && held.excludes(next))
            {
                if held.owner == lock.owner {
                    return true;
                } else if !visited.contains(&held.owner) {
                    visited.push(held.owner);
                    let awaited = self.threads.values().filter_map(|thread| match thread.waits_on() {
                        Some(On::Lock(other)) if other.owner == held.owner => Some(other),
                        _ => None,
                    });
                    wanted.extend(awaited);
                }
            }
        }
        false
    }

    fn set_lock(&mut self, lock: Lock, unlocks: bool, waits: bool) -> Answer {
        if !unlocks && self.locks.iter().any(|other| other.excludes(&lock)) {
            return match waits {
                false => Err(Errno::EAGAIN.into()),
                true if self.would_deadlock(&lock) => Err(Errno::EDEADLK.into()),
                true => Ok(Outcome::Waits(On::Lock(lock).until(NEVER))),
            };
        }
        let replaced: Vec<Lock> =
            self.locks.extract_if(.., |old| old.owner == lock.owner && old.overlaps(&lock)).collect();
        for old in replaced {
            let rest = [old.range.start..lock.range.start, lock.range.end..old.range.end];
            self.locks.extend(rest.into_iter().filter(|range| !range.is_empty()).map(|range| Lock { range, ..old }));
        }
        self.locks.extend((!unlocks).then_some(lock));
        self.has_changed = true;
        OK
    }

    /// Called when a process has closed a descriptor of `file`.
    pub(super) fn unlock_at_close(&mut self, process: Id, file: FileId) {
        let (inode, is_closed) = (self.inode_of(file), self.file(file).holders == 0);
        self.locks.retain(|lock| match lock.owner {
            Owner::Process(id) => id != process || Some(lock.inode) != inode,
            Owner::File(id) | Owner::WholeFile(id) => id != file || !is_closed,
        });
    }
}
