//! Checks that a leader keeps to [`Config::snapshot_bytes_per_heartbeat`].

use std::collections::BTreeMap;

use raft_core::{Config, Effect, Message, NodeId, Time};

use crate::kv::Command;

/// The checker of one server.
#[derive(Clone, Debug)]
pub(super) struct SnapshotRate {
    bytes_per_interval: u64,
    interval_ns: u64,
    /// For each follower, a time within the last heartbeat interval, and the bytes that its transfer has sent since.
    sent: BTreeMap<NodeId, (Time, u64)>,
}

impl SnapshotRate {
    pub(super) fn new(config: &Config) -> Self {
        let interval_ns = config.heartbeat_interval.as_nanos() as u64;
        Self { bytes_per_interval: config.snapshot_bytes_per_heartbeat, interval_ns, sent: BTreeMap::new() }
    }

    /// `now` is the latest time that the core has been told.
    ///
    /// # Errors
    /// If the step sends too much.
    pub(super) fn after_step(&mut self, now: Time, effects: &[Effect<Command>]) -> Result<(), String> {
        for effect in effects {
            match effect {
                // This may be a new transfer.
                Effect::LoadSnapshotChunk { to, offset: 0, .. } => drop(self.sent.remove(to)),
                Effect::Send { to, message: Message::InstallSnapshot(part) } => {
                    self.count(*to, now, part.data.len() as u64)?;
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn count(&mut self, to: NodeId, now: Time, length: u64) -> Result<(), String> {
        let (since, bytes) = self.sent.entry(to).or_insert((now, 0));
        if now.0 - since.0 >= self.interval_ns {
            (*since, *bytes) = (now, 0);
        }
        *bytes += length;
        // This time may have a part of two of the leader's intervals.
        let most = self.bytes_per_interval.saturating_mul(2);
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
    fn no_span_of_an_interval_has_more_than_the_bytes_of_two() {
        let mut rate = SnapshotRate { bytes_per_interval: 10, interval_ns: 100, sent: BTreeMap::new() };
        assert_eq!((rate.count(NodeId(2), Time(0), 20), rate.count(NodeId(2), Time(500), 20)), (Ok(()), Ok(())));
        assert!(rate.count(NodeId(2), Time(599), 1).unwrap_err().contains("21 bytes"));
    }
}
