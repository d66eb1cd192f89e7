//! A leader says in its log why a follower stays behind.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use raft_core::{Flow, LogIndex, NodeId, Progress, Time};
use rand_chacha::rand_core::Rng;

use crate::replica::Replica;
use crate::storage::Files;

/// A follower stays behind if it lacks an entry that the leader has had for this long.
const BEHIND_AFTER: Duration = Duration::from_secs(10);

/// For each follower that lacks an entry: that entry, and when this was first seen.
#[derive(Default)]
pub(super) struct Lagging(BTreeMap<NodeId, (LogIndex, Instant)>);

impl Lagging {
    /// The followers that stay behind, each with the reason. `time` is `now` on the replica's clock.
    pub(super) fn check<F: Files, R: Rng>(
        &mut self,
        replica: &Replica<F, R>,
        now: Instant,
        time: Time,
    ) -> Vec<(NodeId, String)> {
        let (before, last) = (std::mem::take(&mut self.0), replica.raft().log().last_index());
        let mut behind = Vec::new();
        for (id, progress) in replica.raft().progress().filter(|(_, progress)| progress.match_index() < last) {
            let lacked = before.get(&id).filter(|(index, _)| progress.match_index() < *index);
            let (index, since) = lacked.copied().unwrap_or((last, now));
            self.0.insert(id, (index, since));
            if since + BEHIND_AFTER <= now {
                behind.push((id, reason(progress, time, replica.snapshot_read_error())));
            }
        }
        behind
    }
}

fn reason(progress: &Progress, time: Time, read_error: Option<&str>) -> String {
    let silence = Duration::from_nanos(time.0.saturating_sub(progress.heard_at().0));
    match progress.flow() {
        Flow::Lost => "it has lost entries that it had acknowledged".to_owned(),
        _ if silence >= BEHIND_AFTER / 2 => format!("it has not answered for {} s", silence.as_secs()),
        Flow::Snapshot(_) if let Some(error) = read_error => format!("this server cannot read its snapshot: {error}"),
        Flow::Snapshot(transfer) => {
            match (transfer.refusals(), transfer.acknowledged_bytes(), transfer.snapshot().size) {
                (count @ 2.., ..) => format!("it has refused {count} snapshots in a row, and its own log says why"),
                (_, bytes, size) if bytes + 1 == size => "it is checking or installing a snapshot".to_owned(),
                (_, bytes, size) => format!("it has {bytes} of the {size} bytes of a snapshot. {SLOW}"),
            }
        }
        Flow::Probe { .. } | Flow::Replicate(_) => {
            format!("it has stored the log only up to entry {}. {SLOW}", progress.match_index())
        }
    }
}

const SLOW: &str = "Its link or its disk may be slow, or its disk full";

#[cfg(test)]
mod tests {
    use super::*;
    use crate::replica::test_cluster::{Cluster, behind};
    use crate::server::node::now;

    /// What the leader says if nothing changes for a while.
    fn reasons(cluster: &Cluster, leader: usize) -> String {
        let (replica, begun, mut lagging) = (&cluster.servers[leader].replica, now(), Lagging::default());
        let time = replica.raft().progress().map(|(_, progress)| progress.heard_at()).max().expect("followers");
        assert_eq!(lagging.check(replica, begun, time), []);
        lagging.check(replica, begun + BEHIND_AFTER, time).into_iter().map(|(_, reason)| reason).collect()
    }

    #[test]
    fn a_leader_names_silence_and_refusals_and_says_nothing_of_a_follower_that_has_caught_up() {
        let (mut cluster, leader, away) = behind();
        cluster.pass_ms(5_000);
        assert!(reasons(&cluster, leader).starts_with("it has not answered for"));
        cluster.damaged_parts = u64::MAX;
        cluster.restart(away);
        cluster.pass_ms(1_000);
        assert!(reasons(&cluster, leader).starts_with("it has refused"));
        cluster.damaged_parts = 0;
        cluster.pass_ms(3_000);
        assert_eq!(reasons(&cluster, leader), "");
    }
}
