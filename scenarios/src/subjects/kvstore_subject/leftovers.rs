//! Snapshots that earlier crashes may have cut off. A run leaves such files too, but rarely with the name of the snapshot that
//! the server takes next. So some starts find more of them.

use kvstore_core::storage::{FileName, FileOperation, MemoryFiles, Recovered};
use kvstore_core::{StateMachine, checksum};
use raft_core::{LogIndex, LogPosition, Payload};

/// How many of the last entries get such a snapshot.
const COUNT: u64 = 4;

/// A copy of `files`, with empty files for the snapshots of the last entries in `recovered`.
pub(super) fn added_to(files: &MemoryFiles, recovered: Recovered) -> MemoryFiles {
    let (last_index, mut files) =
        (recovered.restored.base.index.0 + recovered.restored.entries.len() as u64, files.clone());
    replay(recovered, |last, machine| {
        if last.index.0 + COUNT > last_index {
            let bytes = machine.snapshot();
            let (size, checksum) = (bytes.len() as u64, checksum(&bytes));
            let file = FileName::Snapshot { index: last.index.0, term: last.term.0, size, checksum };
            files.carry_out(&FileOperation::Write { file, offset: 0, data: [].into() });
        }
    });
    files
}

/// Applies all entries after the snapshot, and calls `applied` after each.
pub(super) fn replay(recovered: Recovered, mut applied: impl FnMut(LogPosition, &StateMachine)) -> StateMachine {
    let Recovered { restored, mut machine, .. } = recovered;
    let in_snapshot = restored.snapshot.as_ref().map_or(0, |snapshot| snapshot.last.index.0);
    for (index, entry) in (restored.base.index.0 + 1..).zip(&restored.entries).filter(|(index, _)| *index > in_snapshot)
    {
        let command = match &entry.payload {
            Payload::Command(command) => Some(&**command),
            Payload::Noop | Payload::Membership(_) => None,
        };
        machine.apply(index, command);
        applied(LogPosition { index: LogIndex(index), term: entry.term }, &machine);
    }
    machine
}
