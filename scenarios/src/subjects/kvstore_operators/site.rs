//! All directories and machines of a run. Its nodes share them, since an operator carries directories around.

use std::sync::Arc;

use kvstore_core::Mark;
use kvstore_core::registry::{Book, ClusterId, DirectoryId, Registry};
use kvstore_core::storage::{Backup, FileOperation, MemoryFiles, Recovered, recover};

use super::OperatorSettings;
use super::operator::Operator;
use super::promises::{Ledger, Truth, Writes};

const SEGMENT_BYTES: u64 = 16 << 10;

/// A server's record of its commits, and what that stands for.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Recorded {
    pub(super) mark: Option<Mark>,
    pub(super) writes: Writes,
    /// The last entry that was applied with them.
    pub(super) index: u64,
}

/// A data directory.
#[derive(Clone, Debug, Default)]
pub(super) struct Directory {
    pub(super) files: MemoryFiles,
    pub(super) registry: Option<Arc<Registry>>,
    /// In the page cache, and after a power failure.
    pub(super) recorded: Recorded,
    pub(super) synced: Recorded,
    pub(super) truth: Truth,
}

impl Directory {
    pub(super) fn recover(&self, server: u64) -> Recovered {
        recover(&self.files, server, SEGMENT_BYTES).expect("no fault damages these files")
    }
}

/// How a server is set up, and what its supervisor sees.
#[derive(Clone, Debug, Default)]
pub(super) struct Machine {
    /// The directory for the next start.
    pub(super) directory: usize,
    pub(super) peers_file: Book,
    pub(super) joins: bool,
    pub(super) is_enabled: bool,
    /// The supervisor restarts the server when this changes.
    pub(super) starts: u64,
    pub(super) stops_cleanly: bool,
    /// The directory of the server that runs, or ran when the power failed.
    pub(super) running: Option<usize>,
    /// The last words of the server, and the directory that they are about.
    pub(super) last_words: Option<(usize, String)>,
}

#[derive(Default)]
pub(super) struct Site {
    pub(super) directories: Vec<Directory>,
    pub(super) machines: Vec<Machine>,
    pub(super) operator: Operator,
    pub(super) ledger: Ledger,
    /// The intervals of writes and of snapshots.
    pub(super) every: (u64, u64),
    last_number: u64,
}

impl Site {
    /// Called whenever a node starts. Only the first call counts.
    pub(super) fn prepare(&mut self, settings: &OperatorSettings, nodes: u8) {
        if self.machines.is_empty() {
            self.directories.push(Directory::default());
            self.machines = vec![Machine::default(); nodes.into()];
            (self.operator, self.every) = (Operator::new(settings), (settings.write_every, settings.snapshot_every));
        }
    }

    /// The power of a machine comes on.
    pub(super) fn boot(&mut self, id: u64) {
        if let Some(directory) = self.machine(id).running.take() {
            let directory = &mut self.directories[directory];
            directory.recorded = directory.synced;
        }
    }

    pub(super) fn machine(&mut self, id: u64) -> &mut Machine {
        &mut self.machines[id as usize - 1]
    }

    pub(super) fn ids(&self) -> std::ops::RangeInclusive<u64> {
        1..=self.machines.len() as u64
    }

    /// A number that this run has not used.
    pub(super) fn new_number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }

    /// Restarts server `id` on this new directory.
    pub(super) fn mount(&mut self, id: u64, directory: Directory) {
        self.directories.push(directory);
        self.restart_on(id, self.directories.len() - 1);
    }

    pub(super) fn restart_on(&mut self, id: u64, directory: usize) {
        let machine = self.machine(id);
        (machine.directory, machine.starts) = (directory, machine.starts + 1);
    }

    /// What `kvstore restore` makes for server `id` of the directory `from` of server `owner`.
    pub(super) fn restore(&mut self, from: &Directory, owner: u64, id: u64) -> Directory {
        let (backup, cluster) = (Backup::of(from.recover(owner)), ClusterId(self.new_number()));
        let founding = backup.found(id, cluster, SEGMENT_BYTES).expect("a server had this state");
        let first = founding.file.snapshot().map_or(0, |snapshot| snapshot.last.index.0);
        let mut directory = Directory::default();
        let data = founding.snapshot.into();
        directory.files.carry_out(&FileOperation::Write { file: founding.file, offset: 0, data });
        directory.files.carry_out_all(&founding.log);
        directory.registry = Some(Arc::new(Registry::restored(id, DirectoryId(self.new_number()), cluster, first)));
        directory.truth.cluster = Some(self.ledger.new_cluster(vec![id], true));
        directory
    }
}
