//! What a node remembers for openraft 0.9 only.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::sync::Arc;

use openraft::{LogId, Snapshot};
use sim::subject::AppliedDigest;
use tokio::sync::Notify;

use crate::disk::Image;
use crate::types::{SnapshotMetaOf, Types};
use crate::view::Entries;

/// The part of a [`Host`](crate::host::Host) that openraft 0.10 does not need.
#[derive(Default)]
pub(crate) struct Notes {
    /// By the last entry of a snapshot, the digest of its [`Image`]. In 0.9, the application chooses the type of the data
    /// that openraft carries, so the digest must take another way.
    digests: RefCell<BTreeMap<Option<LogId<u64>>, AppliedDigest>>,
    /// Notified when a snapshot is installed and durable.
    pub(super) installed: Arc<Notify>,
    /// The entries that the node is writing as the leader, with the index of the first.
    pub(crate) unshown: Cell<Option<(u64, Entries)>>,
    /// How often the log was truncated.
    pub(super) truncations: Cell<u64>,
}

impl Notes {
    /// Called before openraft gets a snapshot. Keeps its digest.
    pub(super) fn unpack<C: Types>(&self, meta: SnapshotMetaOf<C>, image: Image<C::SnapshotData>) -> Snapshot<C> {
        self.digests.borrow_mut().insert(meta.last_log_id, image.applied);
        Snapshot { meta, snapshot: Box::new(image.data) }
    }

    /// Called when openraft passes a snapshot on. Adds its digest again.
    pub(super) fn pack<D>(&self, last: Option<LogId<u64>>, data: D) -> Image<D> {
        Image { applied: self.digests.borrow().get(&last).copied().unwrap_or_default(), data }
    }
}
