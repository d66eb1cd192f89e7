//! Checks that a leader keeps to [`Config::snapshot_bytes_per_heartbeat`].

use std::collections::BTreeMap;

use raft_core::{Config, Effect, NodeId, Time};

use crate::kv::Command;

/// The checker of one server.
#[derive(Clone, Debug)]
pub(super) struct SnapshotRate {
    bytes_per_interval: u64,
    interval_ns: u64,
    /// The latest time so far. A clock may be set back.
    now_ns: u64,
    /// For each follower, when the first chunk of a snapshot was last sent, and the bytes since then.
    sent: BTreeMap<NodeId, (u64, u64)>,
}

impl SnapshotRate {
    pub(super) fn new(config: &Config, now: Time) -> Self {
        let interval_ns = config.heartbeat_interval.as_nanos() as u64;
        Self {
            bytes_per_interval: config.snapshot_bytes_per_heartbeat,
            interval_ns,
            now_ns: now.0,
            sent: BTreeMap::new(),
        }
    }

    /// # Errors
    /// If the step sends too much.
    pub(super) fn after_step(&mut self, now: Time, effects: &[Effect<Command>]) -> Result<(), String> {
        self.now_ns = self.now_ns.max(now.0);
        effects.iter().try_for_each(|effect| match effect {
            Effect::LoadSnapshotChunk { to, offset, length, .. } => self.count(*to, *offset, *length),
            _ => Ok(()),
        })
    }

    fn count(&mut self, to: NodeId, offset: u64, length: u64) -> Result<(), String> {
        let (began_ns, bytes) = self.sent.entry(to).or_default();
        if offset == 0 {
            (*began_ns, *bytes) = (self.now_ns, 0);
        }
        *bytes += length;
        // The time may begin and end in the middle of an interval.
        let most = ((self.now_ns - *began_ns) / self.interval_ns + 2).saturating_mul(self.bytes_per_interval);
        if *bytes > most {
            return Err(format!(
                "it sends {to:?} {bytes} bytes of a snapshot in a time for which its settings allow {most}"
            ));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_interval_allows_its_bytes_and_no_more() {
        let mut rate = SnapshotRate { bytes_per_interval: 10, interval_ns: 100, now_ns: 0, sent: BTreeMap::new() };
        assert_eq!(rate.count(NodeId(2), 0, 20), Ok(()));
        rate.after_step(Time(100), &[]).unwrap();
        assert_eq!(rate.count(NodeId(2), 20, 10), Ok(()));
        assert!(rate.count(NodeId(2), 30, 1).unwrap_err().contains("31 bytes"));
    }
}
