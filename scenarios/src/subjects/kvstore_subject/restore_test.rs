//! A test that some servers run when they start: a backup of their disk must restore to a new cluster with the same
//! data.

use kvstore_core::registry::ClusterId;
use kvstore_core::storage::{Backup, FileOperation, MemoryFiles, StorageError, owner, recover};
use kvstore_core::{Bytes, StateMachine};

use super::SEGMENT_BYTES;
use super::leftovers::replay;

/// Backs up what a server found on its disk, restores the backup to a new cluster, and compares the data.
///
/// # Errors
/// If the backup cannot be read or restored, or it or the new cluster has other data.
pub(super) fn test_restore(disk: &MemoryFiles, server: u64) -> Result<(), String> {
    let recovered = || recover(disk, server, SEGMENT_BYTES).map_err(|error| error.to_string());
    let backup = Backup::of(recovered()?);
    if backup.machine != replay(recovered()?, |_, _| {}) {
        return Err("a backup has other data than the log".to_owned());
    }
    let read = Backup::decode(&backup.encode()).map_err(|problem| format!("a backup cannot be read: {problem}"))?;
    let (server, cluster) = (77, ClusterId(1));
    let text = |problem: StorageError| format!("a backup cannot be restored: {problem}");
    let founding = read.found(server, cluster, SEGMENT_BYTES).map_err(text)?;
    let mut files = MemoryFiles::default();
    files.carry_out(&FileOperation::Write { file: founding.file, offset: 0, data: founding.snapshot.into() });
    files.carry_out_all(&founding.log);
    let restored = recover(&files, server, SEGMENT_BYTES).map_err(text)?;
    let rescued = Backup::of_latest_snapshot(&files).map_err(text)?;
    let outline = |machine: &StateMachine| (machine.history(), machine.next_expiry_ms(), machine.open_sessions());
    let is_same = restored.machine.range(Bytes::new()).eq(backup.machine.range(Bytes::new()))
        && outline(&restored.machine) == outline(&backup.machine)
        && rescued.is_some_and(|rescued| rescued.machine == restored.machine);
    if is_same && restored.machine.cluster() == Some(cluster) && owner(&files).map_err(text)? == Some(server) {
        Ok(())
    } else {
        Err("a restored cluster has other data than the backup".to_owned())
    }
}
