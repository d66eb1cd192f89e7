//! Checks that a leader keeps to [`Config::snapshot_bytes_per_heartbeat`].

use std::collections::BTreeMap;

use raft_core::{Config, Effect, Message, NodeId, SnapshotId, Term, Time};

use crate::kv::Command;

/// The checker of one server.
#[derive(Clone, Debug)]
pub(super) struct SnapshotRate {
    bytes_per_interval: u64,
    interval_ns: u64,
    /// For each follower, when its transfer would have sent all its bytes so far at exactly that rate, in ns.
    sent_by_ns: BTreeMap<NodeId, u64>,
    /// For each follower, the term and the snapshot of its last transfer.
    transfers: BTreeMap<NodeId, (Term, SnapshotId)>,
}

impl SnapshotRate {
    pub(super) fn new(config: &Config) -> Self {
        let interval_ns = config.heartbeat_interval.as_nanos() as u64;
        Self {
            bytes_per_interval: config.snapshot_bytes_per_heartbeat,
            interval_ns,
            sent_by_ns: BTreeMap::new(),
            transfers: BTreeMap::new(),
        }
    }

    /// `now` is the latest time that the core has been told.
    ///
    /// # Errors
    /// If the step sends too much.
    #[inline(always)]
    pub(super) fn after_step(&mut self, term: Term, now: Time, effects: &[Effect<Command>]) -> Result<(), String> {
        for effect in effects {
            match effect {
                Effect::LoadSnapshotChunk { to, snapshot, offset: 0, .. } => {
                    // A new transfer begins its first interval now. Otherwise the follower may have been added again.
                    let is_new = self.transfers.insert(*to, (term, *snapshot)) != Some((term, *snapshot));
                    self.sent_by_ns.insert(*to, now.0 + if is_new { self.interval_ns } else { 0 });
                }
                Effect::Send { to, message: Message::InstallSnapshot(part) } => {
                    self.count(*to, now, part.data.len() as u64)?;
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn count(&mut self, to: NodeId, now: Time, length: u64) -> Result<(), String> {
        let takes_ns = u128::from(length) * u128::from(self.interval_ns) / u128::from(self.bytes_per_interval);
        let sent_by_ns = self.sent_by_ns.entry(to).or_default();
        *sent_by_ns = now.0.max(*sent_by_ns).saturating_add(u64::try_from(takes_ns).unwrap_or(u64::MAX));
        // A leader may send at the end of one of its intervals, and at the start of the next.
        if *sent_by_ns - now.0 > 2 * self.interval_ns {
            let most = self.bytes_per_interval;
            return Err(format!("it sends {to:?} a snapshot faster than its {most} bytes in a heartbeat interval"));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_transfer_may_be_two_intervals_ahead_of_its_rate_and_no_more() {
        let mut rate =
            SnapshotRate { bytes_per_interval: 10, interval_ns: 100, ..SnapshotRate::new(&Config::joining(NodeId(1))) };
        for (now_ns, length) in [(0, 20), (100, 10), (900, 20)] {
            assert_eq!(rate.count(NodeId(2), Time(now_ns), length), Ok(()));
        }
        assert!(rate.count(NodeId(2), Time(1_000), 11).unwrap_err().contains("its 10 bytes"));
    }
}
