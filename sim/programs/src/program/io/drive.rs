//! The files of a node, as a [`Disk`] of the simulator. Each sync is one write to that disk.
//!
//! # Blocking syncs
//!
//! The thread of the run cannot wait for a blocking sync. So the sync returns at once, and the drive keeps a copy of
//! the files from before it. All later output of the node is held back until the simulator has completed the write. If
//! the node crashes before that, the files revert to the copy. To all other nodes, it looks as if the node had blocked
//! in the sync.
//!
//! Such a sync fails at once if a fault is in force when it begins. A fault that begins later fails the next one.

use std::cell::{Cell, RefCell, RefMut};
use std::collections::VecDeque;
use std::fmt;
use std::io::{self, Write};
use std::path::Path;
use std::rc::Rc;
use std::sync::{Mutex, PoisonError};
use std::task::{Context, Poll, Waker};

use super::fs::absolute;
use crate::os::{FileKind, FileSystem, PendingSync};
use crate::program::local::Local;
use crate::program::promise::Promise;
use crate::program::state::WriteResult;
use sim_engine::base::hermetic::MISSED_FILE;
use sim_engine::base::{Choice, Choices, Scope, sort_by_key};
use sim_engine::model::plan::{WriteError, WriteKind};
use sim_engine::simulator::subject::Disk;

/// The [`Disk`](crate::Program::Disk) of a program that uses [files](super::fs). It starts as an empty directory `/`.
pub struct Drive(Rc<RefCell<Stored>>);

#[derive(Clone)]
struct Stored {
    /// What the node sees.
    current: Version,
    /// The files before each blocking sync that is unfinished, the oldest first.
    earlier: VecDeque<Version>,
    /// Decides what a power failure has left. `None` again once the node has started.
    power_failure: Option<u64>,
}

#[derive(Clone)]
struct Version {
    system: FileSystem,
    /// The inode of each open file.
    open: Vec<u64>,
}

/// A sync of a file or a directory: the only kind of write to a [`Drive`].
#[derive(Clone)]
pub struct Sync {
    path: String,
    /// True if names have changed, and are not durable. Such syncs are rare, and a crash between them is dangerous.
    follows_new_names: bool,
    /// The [bits](WriteKind::bit) for what is synced, and for what has happened to any file since the last sync.
    kinds: u16,
    /// `None` for a blocking sync.
    pending: Option<PendingSync>,
}

impl Drive {
    /// The current bytes of a file, durable or not, for use in an [invariant](crate::Program::invariant). `None` if
    /// there is no such file.
    #[must_use]
    pub fn read(&self, path: impl AsRef<Path>) -> Option<Vec<u8>> {
        let stored = self.0.borrow();
        let system = &stored.reached().system;
        system.read(system.find(&absolute(path.as_ref()).ok()?, true).ok()?, 0, usize::MAX).ok()
    }

    /// Called when the node starts.
    pub(super) fn mount(&self, mut choice: Choice) -> Files {
        let stored = &mut *self.0.borrow_mut();
        if let Some(reached) = std::mem::take(&mut stored.earlier).pop_front() {
            stored.current = reached;
        }
        let Version { system, open } = &mut stored.current;
        open.drain(..).for_each(|inode| system.release(inode));
        if let Some(seed) = stored.power_failure.take() {
            let mut undone = Vec::new();
            let damaged = system.fail_power_and_list(&mut Choices::new(seed).plan(), &mut |change| undone.push(change));
            note_losses("has undone", undone, ". Only a sync of its directory makes a name durable");
            note_losses("has lost writes to", damaged.into_iter().map(|(path, _)| path).collect(), "");
        }
        Files {
            stored: Rc::clone(&self.0),
            syncs: RefCell::default(),
            blocked: RefCell::default(),
            yields: Cell::new(0),
            operations: Cell::new(0),
            changes: Cell::new(0),
            order: choice.below(u64::MAX),
        }
    }
}

/// Adds a line to timelines.
pub(super) fn note(_line: fmt::Arguments<'_>) {
    #[cfg(feature = "logs")]
    log::info!(target: "disk", "{_line}");
}

/// Adds a line to timelines that names each of `losses` once, unless there are none.
fn note_losses(has_done: &str, mut losses: Vec<String>, advice: &str) {
    const MAX_NAMED: usize = 8;
    sort_by_key(&mut losses, Clone::clone);
    losses.dedup();
    let more = losses.len().saturating_sub(MAX_NAMED);
    losses.truncate(MAX_NAMED);
    losses.extend((more > 0).then(|| format!("{more} more")));
    if !losses.is_empty() {
        note(format_args!("the power failure {has_done} {}{advice}", losses.join(", ")));
    }
}

impl Stored {
    /// The files as far as the node has really come.
    fn reached(&self) -> &Version {
        self.earlier.front().unwrap_or(&self.current)
    }
}

impl Disk for Drive {
    type Write = Sync;

    const HAS_CACHE: bool = true;
    const HAS_FILES: bool = true;
    const HAS_COMPOUND_WRITES: bool = true;

    const WRITE_KINDS: &'static [WriteKind] = {
        use WriteKind::{FileSync, FolderSync, Removal, Rename, Truncation};
        &[Rename, Truncation, Removal, FileSync, FolderSync]
    };

    fn is_of_kind(&self, sync: &Sync, kind: WriteKind) -> bool {
        sync.kinds & kind.bit() != 0
    }

    fn is_compound(sync: &Sync) -> bool {
        sync.follows_new_names
    }

    fn write(&mut self, sync: &Sync) {
        let Stored { current, earlier, .. } = &mut *self.0.borrow_mut();
        match &sync.pending {
            Some(pending) => {
                earlier.iter_mut().chain([current]).for_each(|files| files.system.end_sync(pending.clone()));
            }
            None => drop(earlier.pop_front()),
        }
    }

    fn has_cached(&self) -> bool {
        let stored = self.0.borrow();
        // If a blocking sync survives the crash, later versions count.
        stored.power_failure.is_none()
            && stored.earlier.iter().chain([&stored.current]).any(|files| files.system.is_dirty())
    }

    fn lose_power(&mut self, seed: u64) {
        self.0.borrow_mut().power_failure = Some(seed);
    }

    fn sizes(&self) -> Vec<(&'static str, u64)> {
        vec![("bytes in files", self.0.borrow().reached().system.used_bytes())]
    }
}

impl Default for Drive {
    fn default() -> Self {
        let current = Version { system: FileSystem::posix(), open: Vec::new() };
        Self(Rc::new(RefCell::new(Stored { current, earlier: VecDeque::new(), power_failure: None })))
    }
}

/// A copy of the files, which no node changes.
impl Clone for Drive {
    fn clone(&self) -> Self {
        Self(Rc::new(RefCell::new(self.0.borrow().clone())))
    }
}

impl fmt::Debug for Drive {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Drive").finish_non_exhaustive()
    }
}

impl fmt::Debug for Sync {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "sync of {}", self.path)
    }
}

const NO_NAME: &str = "a file without a name";

/// So many async operations of one step let other tasks run first. More would make the node count as busy.
const MAX_YIELDS: u8 = 64;

/// A [`Drive`] as the running node has it.
pub(super) struct Files {
    stored: Rc<RefCell<Stored>>,
    /// The unfinished syncs, the oldest first.
    syncs: RefCell<VecDeque<(Option<PendingSync>, WriteResult)>>,
    /// The tasks that wait until no blocking sync is unfinished.
    blocked: RefCell<Vec<Waker>>,
    /// How many async operations of this step have yielded.
    yields: Cell<u8>,
    /// How many operations of this step could have taken time.
    operations: Cell<u32>,
    /// The [bits](WriteKind::bit) for what has happened to any file since the last sync.
    changes: Cell<u16>,
    /// Decides the order in which directories are listed.
    pub(super) order: u64,
}

impl Files {
    pub(super) fn system(&self) -> RefMut<'_, FileSystem> {
        RefMut::map(self.stored.borrow_mut(), |stored| &mut stored.current.system)
    }

    pub(super) fn begin_step(&self, now_ns: u64) {
        self.system().set_time(now_ns);
        self.yields.set(0);
        self.operations.set(0);
    }

    /// Called when the node has used the real `path`. If it has a file there, it has most likely meant that.
    pub(super) fn note_real_use(&self, path: String) {
        static WARNED: Mutex<Vec<String>> = Mutex::new(Vec::new());
        let system = self.system();
        let Some(inode) = absolute(path.as_ref()).ok().and_then(|path| system.find(&path, true).ok()) else { return };
        let _outside = Scope::outside();
        if !Path::new(&path).exists() {
            MISSED_FILE.set(Some(path));
        } else if system.metadata(inode).kind == FileKind::File
            || system.entries(inode).is_ok_and(|all| !all.is_empty())
        {
            // It may copy a real file on purpose.
            let mut warned = WARNED.lock().unwrap_or_else(PoisonError::into_inner);
            if !warned.contains(&path) && system.path_of(inode).as_deref() != Some("/") {
                // Unlike `eprintln`, this is shown if the test passes.
                _ = writeln!(
                    io::stderr(),
                    "warning: a host reads the real {path:?}, and has its own there: for that, use `sim::fs`"
                );
                warned.push(path);
            }
        }
    }

    /// The bit of the next operation in [`Effect::DelayFiles`](sim_engine::faults::Effect::DelayFiles).
    pub(super) fn next_operation(&self) -> u64 {
        1_u64.checked_shl(self.operations.replace(self.operations.get().saturating_add(1))).unwrap_or(0)
    }

    /// True if the next async operation is to let other tasks run first, as those of tokio do.
    pub(super) fn takes_yield(&self) -> bool {
        let is_left = self.yields.get() < MAX_YIELDS;
        self.yields.set(self.yields.get() + u8::from(is_left));
        is_left
    }

    /// Called after a rename, a truncation or a removal. Faults can aim at the next sync.
    pub(super) fn note_change(&self, kind: WriteKind) {
        self.changes.set(self.changes.get() | kind.bit());
    }

    pub(super) fn hold(&self, inode: u64) {
        let current = &mut self.stored.borrow_mut().current;
        current.system.hold(inode);
        current.open.push(inode);
    }

    pub(super) fn release(&self, inode: u64) {
        let current = &mut self.stored.borrow_mut().current;
        if let Some(place) = current.open.iter().rposition(|open| *open == inode) {
            current.system.release(current.open.swap_remove(place));
        }
    }

    /// Returns the write that the simulator must carry out, and its result.
    pub(super) fn begin_sync(&self, inode: u64, is_blocking: bool) -> (Sync, WriteResult) {
        let stored = &mut *self.stored.borrow_mut();
        let path = stored.current.system.path_of(inode).unwrap_or_else(|| NO_NAME.to_owned());
        note(format_args!("syncs {path}"));
        let follows_new_names = stored.current.system.has_dirty_names();
        let is_folder = stored.current.system.metadata(inode).kind == FileKind::Directory;
        let kinds = self.changes.take() | if is_folder { WriteKind::FolderSync } else { WriteKind::FileSync }.bit();
        let mut pending = Some(stored.current.system.begin_sync(Some(inode)));
        if let Some(pending) = pending.take_if(|_| is_blocking) {
            stored.earlier.push_back(stored.current.clone());
            stored.current.system.end_sync(pending);
        }
        let result = Local::new(Promise::new());
        self.syncs.borrow_mut().push_back((pending.clone(), result.clone()));
        (Sync { path, follows_new_names, kinds, pending }, result)
    }

    /// See [`Io::synced`](super::Io::synced).
    pub(super) fn synced(&self, place: usize) -> bool {
        let Some((pending, result)) = self.syncs.borrow_mut().remove(place) else { return false };
        result.keep(Ok(()));
        self.blocked.take().into_iter().for_each(Waker::wake);
        pending.is_none()
    }

    /// See [`Io::syncs_failed`](super::Io::syncs_failed).
    pub(super) fn syncs_failed(&self, error: WriteError) {
        for (pending, result) in self.syncs.take() {
            self.lose_pages(pending.expect("the simulator fails no sync that has returned"), error);
            result.keep(Err(error));
        }
    }

    /// A blocking sync of `inode` fails at once.
    pub(super) fn fail_sync(&self, inode: u64, error: WriteError) {
        let path = self.system().path_of(inode).unwrap_or_else(|| NO_NAME.to_owned());
        note(format_args!("the sync of {path} fails"));
        let pending = self.system().begin_sync(Some(inode));
        self.lose_pages(pending, error);
    }

    fn lose_pages(&self, pending: PendingSync, error: WriteError) {
        if error == WriteError::Io {
            note(format_args!(
                "the pages of this sync stay readable, but no sync stores them unless they are written again"
            ));
            self.system().fail_sync(pending);
        }
    }

    fn is_blocked(&self) -> bool {
        self.syncs.borrow().iter().any(|(pending, _)| pending.is_none())
    }

    /// See [`Io::poll_unblocked`](super::Io::poll_unblocked).
    pub(super) fn poll_unblocked(&self, context: &Context<'_>) -> Poll<()> {
        if !self.is_blocked() {
            return Poll::Ready(());
        }
        self.blocked.borrow_mut().push(context.waker().clone());
        Poll::Pending
    }

    pub(super) fn is_syncing(&self) -> bool {
        !self.syncs.borrow().is_empty()
    }
}
