//! Checks the snapshots that cross the network, on both sides. A damaged one must stop no server.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use raft_core::{NodeId, SnapshotId, Time};
use rand_chacha::rand_core::Rng;

use super::{Output, Replica};
use crate::checksum;
use crate::machine::StateMachine;
use crate::storage::{FileName, Files, Running, read_up_to};

/// The error of a disk that cannot read a sector. Others, such as too many open files, say nothing about the file.
const EIO: i32 = 5;
const WRONG_CHECKSUM: &str = "its checksum is wrong";

/// What a server knows of the snapshots that it sends or receives.
#[derive(Clone, Debug, Default)]
pub(super) struct Transfers {
    /// The state in the snapshot that this follower has accepted, until that is durable.
    pub(super) accepted: Option<StateMachine>,
    /// For each follower: its snapshot, how many of its first bytes have been read, and their checksum. To read a whole
    /// file before it is sent would hold up the leader.
    checks: BTreeMap<NodeId, (SnapshotId, u64, Running)>,
    /// The last snapshot that was found damaged, until its file is written again.
    pub(super) damaged: Option<SnapshotId>,
    /// Its file and what is wrong with it, until the operator is told.
    news: Option<(FileName, String)>,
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
        let problem = match read_up_to(&self.files, file, offset, length as usize) {
            Ok(bytes) if (bytes.len() as u64) < length => io::ErrorKind::UnexpectedEof.to_string(),
            Ok(bytes) if self.transfers.add(to, id, offset, &bytes) => return Some(bytes.into()),
            Ok(_) => WRONG_CHECKSUM.to_owned(),
            Err(error) if error.raw_os_error() == Some(EIO) => error.to_string(),
            Err(_) => return None,
        };
        self.transfers.news = Some((file, problem));
        // The core gives up an earlier snapshot by itself.
        if self.raft.snapshot().is_some_and(|latest| latest.id() == id) {
            (self.transfers.damaged, self.owes_snapshot) = (Some(id), true);
        }
        None
    }

    /// The snapshot file that this leader has found damaged since the last call, and what is wrong with it.
    #[cfg(any(test, feature = "server"))]
    pub(crate) fn take_damaged_snapshot(&mut self) -> Option<(FileName, String)> {
        self.transfers.news.take()
    }

    /// Called after each step of the core. Accepts or refuses the leader's snapshot once all of it is durable.
    pub(super) fn check_received_snapshot(&mut self, now: Time, outputs: &mut Vec<Output>) {
        let Some(id) = self.raft.snapshot_to_check().map(|snapshot| snapshot.id()) else { return };
        match self.read_state(id) {
            Ok(machine) => {
                let mut effects = Vec::new();
                self.transfers.accepted = Some(machine);
                self.raft.accept_snapshot(now, id, &mut effects);
                effects.into_iter().for_each(|effect| self.carry_out(effect, outputs));
            }
            Err(problem) => {
                self.raft.refuse_snapshot(id);
                let reason = format!("the snapshot of entry {} is fetched again: {problem}", id.last.index);
                outputs.push(Output::Refused { from: self.raft.leader(), reason });
            }
        }
    }

    fn read_state(&self, id: SnapshotId) -> Result<StateMachine, String> {
        let file = FileName::of_snapshot(id);
        let bytes = read_up_to(&self.files, file, 0, id.size as usize).map_err(|error| error.to_string())?;
        if checksum(&bytes) != id.checksum {
            return Err(WRONG_CHECKSUM.to_owned());
        }
        StateMachine::restore(&bytes).map_err(|error| error.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::super::Input;
    use super::super::test_cluster::Cluster;
    use super::*;
    use crate::storage::FileOperation;

    /// A leader with a snapshot of three parts, and a follower that is down and needs it.
    fn behind() -> (Cluster, usize, usize) {
        let mut cluster = Cluster::start(&[0; 3], false);
        let leader = cluster.leader();
        let away = (leader + 1) % 3;
        cluster.servers[away].is_up = false;
        cluster.pass_ms(1_000);
        (0..15).for_each(|key| _ = cluster.ask(&format!("SET k{} {}", key % 3, "v".repeat(200_000))));
        cluster.give(leader, Input::TakeSnapshot);
        (cluster, leader, away)
    }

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
        let flip: Damage = |file| FileOperation::Write { file, offset: 1_000, data: [b'w'].into() };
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
