//! The connections that peers have opened, and that this server has accepted.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use raft_core::NodeId;

/// Each is its peer and its number. All copies share them.
#[derive(Clone, Debug, Default)]
pub(super) struct Connections(Arc<Mutex<BTreeSet<(NodeId, u64)>>>);

/// A connection counts until this is dropped.
pub(super) struct Open(Connections, (NodeId, u64));

/// A number that no other connection has.
pub(super) fn new_number() -> u64 {
    static NEXT: AtomicU64 = AtomicU64::new(0);
    NEXT.fetch_add(1, Ordering::Relaxed)
}

impl Connections {
    fn lock(&self) -> MutexGuard<'_, BTreeSet<(NodeId, u64)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether this peer has a connection open.
    pub(super) fn is_connected(&self, peer: NodeId) -> bool {
        self.lock().range((peer, 0)..=(peer, u64::MAX)).next().is_some()
    }

    pub(super) fn open(&self, peer: NodeId, number: u64) -> Open {
        self.lock().insert((peer, number));
        Open(self.clone(), (peer, number))
    }
}

impl Drop for Open {
    fn drop(&mut self) {
        self.0.lock().remove(&self.1);
    }
}
