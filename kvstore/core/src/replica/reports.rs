//! Reports by which servers tell each other their wall clock, and how much room their disk has.
//!
//! A report may be delayed for any time. So it echoes the last report of its receiver, as in NTP. From the round trip, the
//! receiver knows how old the report can be.

use std::collections::BTreeMap;

use raft_core::NodeId;
use rand_chacha::rand_core::Rng;

use super::clocks::Reading;
use super::timekeeping::{millis, offset};
use super::{Clock, Replica};
use crate::bytes::Bytes;
use crate::codec::{Malformed, Reader, Write};
use crate::storage::Files;

/// The first byte of a report. It tells reports from the messages of forwarding.
pub(super) const TAG: u8 = 10;

/// For each peer, its monotonic clock in its last report minus this server's when that arrived, in milliseconds.
pub(super) type Echoes = BTreeMap<NodeId, i64>;

struct Report {
    /// The sender's monotonic clock.
    sent_ms: u64,
    /// The receiver's monotonic clock showed at least this when the report was sent.
    echo_ms: Option<u64>,
    wall_ms: u64,
    room_bytes: Option<u64>,
}

impl Report {
    fn encode(&self) -> Bytes {
        let mut bytes = Vec::with_capacity(40);
        bytes.push(TAG);
        bytes.integer(self.sent_ms);
        bytes.option(self.echo_ms, Write::integer);
        bytes.integer(self.wall_ms);
        bytes.option(self.room_bytes, Write::integer);
        bytes.into()
    }

    fn decode(bytes: &[u8]) -> Result<Self, Malformed> {
        let mut reader = Reader::new(bytes);
        let _tag = reader.byte()?;
        // Later versions may append fields.
        Ok(Self {
            sent_ms: reader.integer()?,
            echo_ms: reader.option(Reader::integer)?,
            wall_ms: reader.integer()?,
            room_bytes: reader.option(Reader::integer)?,
        })
    }
}

impl<F: Files, R: Rng> Replica<F, R> {
    /// A message for a peer's [`receive_forwarded`](Self::receive_forwarded), with this server's clock and the room on its disk.
    ///
    /// After [`compare_clocks`](Self::compare_clocks), a driver sends one to each member several times a second, and before each
    /// message of an election. So a new leader knows the clocks of a majority.
    pub fn report_for(&self, clock: Clock, peer: NodeId) -> Bytes {
        let now_ms = millis(clock.now);
        let echo_ms = self.echoes.get(&peer).map(|difference| (now_ms + difference).max(0).cast_unsigned());
        Report { sent_ms: now_ms.cast_unsigned(), echo_ms, wall_ms: clock.wall_ms, room_bytes: self.room_bytes() }
            .encode()
    }

    pub(super) fn receive_report(&mut self, from: NodeId, bytes: &[u8]) -> Result<(), Malformed> {
        let (report, now) = (Report::decode(bytes)?, self.clock.now);
        self.echoes.insert(from, offset(report.sent_ms, now));
        if let (Some(keeping), Some(echo_ms)) = (&mut self.timekeeping, report.echo_ms) {
            let (earliest, round_trip_ms) = (offset(report.wall_ms, now), (-offset(echo_ms, now)).max(0));
            keeping.hear(from, Reading { earliest, latest: earliest + round_trip_ms, at_ms: millis(now) });
        }
        if let (Some(space), Some(room_bytes)) = (&mut self.space, report.room_bytes) {
            space.hear(from, room_bytes, now);
        }
        Ok(())
    }
}
