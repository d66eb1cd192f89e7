//! Finds a node that connects again and again, without a pause after each failure.

use std::net::SocketAddrV4;

/// A node has no backoff if it has dialled so often without a pause, and for so long. Neither a few retries nor a queue of waiting
/// requests do that.
const MAX_DIALS: u32 = 100;
const LONGEST_NS: u64 = 1_000_000_000;

/// The addresses whose latest connection has failed.
#[derive(Default)]
pub(super) struct Dials(Vec<Streak>);

/// The times are in ns on the node's clock.
struct Streak {
    to: SocketAddrV4,
    since_ns: u64,
    /// The dials since then that have come at the instant of a failure.
    dials: u32,
    /// The time of the last failure, until a dial follows it.
    failed_ns: Option<u64>,
}

impl Dials {
    /// The program learns that `to` has refused a connection, or has closed it without sending anything.
    pub(super) fn note_failure(&mut self, to: SocketAddrV4, now_ns: u64) {
        self.0.retain(|streak| streak.failed_ns.is_none_or(|failed_ns| failed_ns == now_ns));
        match self.0.iter_mut().find(|streak| streak.to == to) {
            Some(streak) => streak.failed_ns = Some(now_ns),
            None => self.0.push(Streak { to, since_ns: now_ns, dials: 0, failed_ns: Some(now_ns) }),
        }
    }

    /// The program has got bytes on a connection to `to`.
    pub(super) fn note_success(&mut self, to: SocketAddrV4) {
        self.0.retain(|streak| streak.to != to);
    }

    /// Returns the number of dials and the time since the last pause, if they are too many.
    pub(super) fn note_dial(&mut self, to: SocketAddrV4, now_ns: u64) -> Option<(u32, u64)> {
        // A loop over several peers goes on with another address.
        let failed_now = self.0.iter_mut().filter(|streak| streak.failed_ns == Some(now_ns));
        let streak = failed_now.min_by_key(|streak| streak.to != to)?;
        (streak.to, streak.dials, streak.failed_ns) = (to, streak.dials + 1, None);
        Some((streak.dials, now_ns - streak.since_ns)).filter(|(dials, ns)| *dials >= MAX_DIALS && *ns >= LONGEST_NS)
    }
}
