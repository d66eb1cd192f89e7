//! A test that some servers run when they start: a backup of their disk must restore to a new cluster with the same
//! data.

use kvstore::Bytes;
use kvstore::registry::ClusterId;
use kvstore::storage::{Backup, FileOperation, MemoryFiles, Recovered, StorageError, recover};

use super::SEGMENT_BYTES;

/// Backs up what a server found on its disk, restores the backup to a new cluster, and compares the data.
///
/// # Errors
/// If the backup cannot be read or restored, or the new cluster has other data.
pub(super) fn test_restore(recovered: Recovered) -> Result<(), String> {
    let backup = Backup::of(recovered);
    let read = Backup::decode(&backup.encode()).map_err(|problem| format!("a backup cannot be read: {problem}"))?;
    let (server, cluster) = (77, ClusterId(1));
    let text = |problem: StorageError| format!("a backup cannot be restored: {problem}");
    let founding = read.found(server, cluster, SEGMENT_BYTES).map_err(text)?;
    let mut files = MemoryFiles::default();
    files.carry_out(&FileOperation::Write { file: founding.file, offset: 0, data: founding.snapshot.into() });
    files.carry_out_all(&founding.log);
    let restored = recover(&files, server, SEGMENT_BYTES).map_err(text)?;
    let is_same = restored.machine.range(Bytes::new()).eq(backup.machine.range(Bytes::new()));
    if is_same && restored.machine.cluster() == Some(cluster) {
        Ok(())
    } else {
        Err("a restored cluster has other data than the backup".to_owned())
    }
}
