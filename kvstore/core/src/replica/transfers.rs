//! A leader reads its snapshots for followers, and replaces one that is damaged.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use raft_core::{NodeId, SnapshotId};
use rand_chacha::rand_core::Rng;

use super::Replica;
use crate::storage::{FileName, Files, Running, read_up_to};

/// The error of a disk that cannot read a sector.
const EIO: i32 = 5;
pub(super) const WRONG_CHECKSUM: &str = "its checksum is wrong";

/// What a server knows of the snapshots that it sends.
#[derive(Clone, Debug, Default)]
pub(super) struct Transfers {
    /// For each follower: its snapshot, how many of its first bytes have been read, and their checksum. To read a whole
    /// file before it is sent would hold up the leader.
    checks: BTreeMap<NodeId, (SnapshotId, u64, Running)>,
    /// The last snapshot that was found damaged, until its file is written again.
    pub(super) damaged: Option<SnapshotId>,
    /// Its file and what is wrong with it, until the operator is told.
    news: Option<(FileName, String)>,
    read_error: Option<String>,
}

impl Transfers {
    /// Adds a part that is read for `to`. Returns false if that completes a file with a wrong checksum.
    ///
    /// This misses parts that are skipped or read again. The follower then refuses the snapshot, which begins again.
    fn add(&mut self, to: NodeId, id: SnapshotId, offset: u64, bytes: &[u8]) -> bool {
        if self.checks.get(&to).is_none_or(|(known, ..)| *known != id) {
            self.checks.insert(to, (id, 0, Running::new()));
        }
        let Some((_, read, sum)) = self.checks.get_mut(&to) else { return true };
        let new = read.checked_sub(offset).and_then(|known| bytes.get(known as usize..)).unwrap_or_default();
        sum.add(new);
        *read += new.len() as u64;
        *read < id.size || self.checks.remove(&to).is_some_and(|(.., sum)| sum.digest() == id.checksum)
    }

    /// Called when the file of `id` has been written.
    pub(super) fn note_stored(&mut self, id: SnapshotId) {
        self.damaged.take_if(|damaged| *damaged == id);
        self.checks.retain(|_, (known, ..)| *known != id);
    }
}

impl<F: Files, R: Rng> Replica<F, R> {
    /// A part of a snapshot for `to`. `None` if the file is gone or damaged.
    pub(super) fn load(&mut self, to: NodeId, id: SnapshotId, offset: u64, length: u64) -> Option<Arc<[u8]>> {
        if self.transfers.damaged == Some(id) {
            return None;
        }
        let file = FileName::of_snapshot(id);
        let is_latest = self.raft.snapshot().is_some_and(|latest| latest.id() == id);
        // A follower that returns gets the latest snapshot, even if the file of its old one is still there.
        if !is_latest && !self.sent_snapshots().contains(&id) {
            return None;
        }
        let read = read_up_to(&self.files, file, offset, length as usize);
        self.transfers.read_error = read.as_ref().err().filter(|_| is_latest).map(|error| format!("{file}: {error}"));
        let problem = match read {
            Ok(bytes) if (bytes.len() as u64) < length => io::ErrorKind::UnexpectedEof.to_string(),
            Ok(bytes) if self.transfers.add(to, id, offset, &bytes) => return Some(bytes.into()),
            Ok(_) => WRONG_CHECKSUM.to_owned(),
            Err(error) if error.raw_os_error() == Some(EIO) || error.kind() == io::ErrorKind::PermissionDenied => {
                error.to_string()
            }
            // Other errors, such as too many open files, would hit a new file too.
            Err(_) => return None,
        };
        self.transfers.news = Some((file, problem));
        // The core gives up an earlier snapshot by itself.
        if is_latest {
            (self.transfers.damaged, self.owes_snapshot) = (Some(id), true);
        }
        None
    }

    /// The snapshot file that this leader has found damaged since the last call, and what is wrong with it.
    #[doc(hidden)]
    pub fn take_damaged_snapshot(&mut self) -> Option<(FileName, String)> {
        self.transfers.news.take()
    }

    /// Why the last read of the latest snapshot has failed, if it has.
    #[doc(hidden)]
    pub fn snapshot_read_error(&self) -> Option<&str> {
        self.transfers.read_error.as_deref()
    }
}

#[cfg(test)]
mod tests {
    use super::super::test_cluster::{Cluster, behind};
    use super::*;
    use crate::storage::FileOperation;

    fn snapshot_file(cluster: &Cluster, leader: usize) -> FileName {
        FileName::of_snapshot(cluster.servers[leader].replica.raft.snapshot().expect("a snapshot").id())
    }

    fn catches_up(cluster: &mut Cluster, leader: usize, away: usize) {
        cluster.restart(away);
        cluster.pass_ms(2_000);
        let [own, other] = [leader, away].map(|place| cluster.servers[place].replica.machine.snapshot());
        assert!(own == other, "the follower has applied {}", cluster.servers[away].replica.applied);
    }

    #[test]
    fn a_leader_replaces_its_damaged_snapshot_and_says_so() {
        type Damage = fn(FileName) -> FileOperation;
        let flip: Damage = |file| FileOperation::Write { file, offset: 1_000, data: (*b"w").into() };
        let empty: Damage = |file| FileOperation::Create { file, size: 0 };
        for (damage, problem) in [(flip, WRONG_CHECKSUM), (empty, "unexpected end of file")] {
            for writes_first in [false, true] {
                let (mut cluster, leader, away) = behind();
                let file = snapshot_file(&cluster, leader);
                cluster.servers[leader].replica.files.carry_out(&damage(file));
                if writes_first {
                    cluster.ask("SET later 1");
                }
                catches_up(&mut cluster, leader, away);
                assert_eq!(cluster.servers[leader].replica.take_damaged_snapshot(), Some((file, problem.to_owned())));
            }
        }
    }

    #[test]
    fn a_follower_refuses_a_snapshot_that_arrives_damaged_and_gets_it_again() {
        let (mut cluster, leader, away) = behind();
        cluster.damaged_parts = 1;
        catches_up(&mut cluster, leader, away);
        assert!(matches!(&cluster.refusals[..], [reason] if reason.contains(WRONG_CHECKSUM)), "{:?}", cluster.refusals);
        assert_eq!(cluster.servers[leader].replica.take_damaged_snapshot(), None);
    }

    #[test]
    fn a_follower_that_refuses_every_snapshot_keeps_its_log_and_can_restart() {
        let (mut cluster, leader, away) = behind();
        let log = |cluster: &Cluster| cluster.servers[away].replica.raft.log().last_position();
        let before = log(&cluster);
        cluster.damaged_parts = u64::MAX;
        for _ in 0..2 {
            cluster.restart(away);
            cluster.pass_ms(1_000);
        }
        assert!(cluster.refusals.len() > 1 && log(&cluster) == before, "{:?}", cluster.refusals);
        cluster.damaged_parts = 0;
        catches_up(&mut cluster, leader, away);
    }
}
