//! The work in progress of the core, of which nothing may be left in an idle cluster.

use raft_core::{Command, Entry, FlowStatus, LogIndex, Raft, Snapshot};

/// The names of the sizes that [`work_in_progress`] returns.
pub(crate) const WORK_IN_PROGRESS: [&str; 5] = [
    "leadership transfers",
    "uncommitted bytes",
    "appends or bytes in flight to followers that have all",
    "snapshots on their way to followers that have all",
    "entries too many behind the snapshot",
];

pub(super) const EARLY_PARTS: &str = "parts of a snapshot in memory";
pub(super) const EARLIER_SNAPSHOTS: &str = "earlier snapshots that it may not delete";

/// All sizes of the subject. `kvstore` shares only those in [`WORK_IN_PROGRESS`].
pub(super) const EMPTY_WHEN_IDLE: &[&str] = &{
    let [transfers, uncommitted, in_flight, snapshots, trailing] = WORK_IN_PROGRESS;
    [transfers, uncommitted, in_flight, snapshots, trailing, EARLY_PARTS, EARLIER_SNAPSHOTS]
};

/// The number of entries before the trailing ones. They may stay if they fit into the size of the snapshot: a leader
/// keeps so much for a follower that catches up, until its next snapshot. The checker `configured` knows when it may.
fn excess_behind<P: Command, R>(raft: &Raft<P, R>, snapshot: &Snapshot, trailing_entries: u64) -> u64 {
    let extra = raft.log().slice(LogIndex(1)..=LogIndex(snapshot.last.index.0.saturating_sub(trailing_entries)));
    if extra.iter().map(Entry::size_bytes).sum::<u64>() > snapshot.size { extra.len() as u64 } else { 0 }
}

/// The number of snapshots in use that are too old for the log, and whose followers do not answer.
pub(super) fn needless_snapshots<P, R>(raft: &Raft<P, R>) -> u64 {
    let is_needed = |at| at >= raft.log().base().index || raft.positions_of_reachable_followers().any(|it| it == at);
    raft.snapshots_in_use().filter(|id| !is_needed(id.last.index)).count() as u64
}

/// `trailing_entries` may stay in the log behind a snapshot.
pub(crate) fn work_in_progress<P: Command, R>(raft: &Raft<P, R>, trailing_entries: u64) -> Vec<(&'static str, u64)> {
    let status = raft.status();
    let (mut in_flight, mut snapshots) = (0, 0);
    // Other followers may be down.
    for follower in status.followers.iter().filter(|follower| follower.match_index == status.last) {
        match follower.flow {
            FlowStatus::Replicate { appends_in_flight, bytes_in_flight } => {
                in_flight += bytes_in_flight.max(appends_in_flight as u64);
            }
            FlowStatus::Snapshot { .. } => snapshots += 1,
            FlowStatus::Probe | FlowStatus::Lost => {}
        }
    }
    let behind = raft.snapshot().map_or(0, |snapshot| excess_behind(raft, snapshot, trailing_entries));
    let transfers = u64::from(status.transfer_to.is_some());
    let sizes = [transfers, raft.uncommitted_bytes(), in_flight, snapshots, behind];
    WORK_IN_PROGRESS.into_iter().zip(sizes).collect()
}
