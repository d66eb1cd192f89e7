//! openraft's log storage on a simulated disk.

use std::fmt::Debug;
use std::ops::RangeBounds;
use std::rc::Rc;

use fragile::Fragile;
use openraft::storage::LogState;

use crate::disk::Write;
use crate::host::Host;
use crate::service::Service;
use crate::types::{EntryOf, LogIdOf, VoteOf};

/// openraft's log and vote on the simulated disk of a node. [`Node::log_store`](crate::Node::log_store) makes it.
///
/// Writes take time, and a crash loses those that are under way.
pub struct LogStore<S: Service>(pub(crate) Fragile<Rc<Host<S>>>);

impl<S: Service> LogStore<S> {
    /// Completes when all earlier writes are durable. Takes as long as a write.
    pub async fn sync(&self) {
        let written = Fragile::new(self.host().write(Write::Files(Rc::default())));
        done(written).await;
    }

    pub(crate) fn host(&self) -> &Host<S> {
        self.0.get()
    }

    pub(crate) fn entries(&self, range: &impl RangeBounds<u64>) -> Vec<EntryOf<S::Types>> {
        let range = (range.start_bound().cloned(), range.end_bound().cloned());
        self.host().stored.borrow().log.range(range).iter().map(|record| record.entry.clone()).collect()
    }

    pub(crate) fn state(&self) -> LogState<S::Types> {
        let stored = self.host().stored.borrow();
        LogState { last_purged_log_id: stored.purged.clone(), last_log_id: stored.last().cloned() }
    }

    pub(crate) async fn write_vote(&self, vote: &VoteOf<S::Types>) {
        let written = Fragile::new(self.host().save_vote(vote));
        done(written).await;
        self.host().durable_vote.replace(Some(vote.clone()));
    }

    pub(crate) async fn write_committed(&self, committed: Option<LogIdOf<S::Types>>) {
        if let Some(id) = &committed {
            self.host().save_committed(id);
        }
        if self.host().saves_committed {
            let written = Fragile::new(self.host().write(Write::Committed(committed)));
            done(written).await;
        }
    }

    /// Calls `report` when the entries are durable.
    pub(crate) fn write_entries(&self, entries: Vec<EntryOf<S::Types>>, report: impl FnOnce() + 'static) {
        let written = self.host().append(entries);
        self.host().node.spawn(async move {
            written.await;
            report();
        });
    }
}

impl<S: Service> Clone for LogStore<S> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<S: Service> Debug for LogStore<S> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("LogStore")
    }
}

/// Waits for a future that stays on this thread, as openraft asks for one that could go to another.
pub(crate) async fn done<F: Future + Unpin>(mut future: Fragile<F>) -> F::Output {
    std::future::poll_fn(|context| std::pin::Pin::new(future.get_mut()).poll(context)).await
}
