//! openraft's log storage on a simulated disk.

use std::fmt::Debug;
use std::io;
use std::ops::RangeBounds;
use std::rc::Rc;

use fragile::Fragile;
use openraft::storage::{IOFlushed, LogState, RaftLogStorage};
use openraft::{OptionalSend, RaftLogReader};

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

    fn host(&self) -> &Host<S> {
        self.0.get()
    }
}

impl<S: Service> RaftLogReader<S::Types> for LogStore<S> {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: R,
    ) -> Result<Vec<EntryOf<S::Types>>, io::Error> {
        let range = (range.start_bound().cloned(), range.end_bound().cloned());
        Ok(self.host().stored.borrow().log.range(range).iter().map(|record| record.entry.clone()).collect())
    }

    async fn read_vote(&mut self) -> Result<Option<VoteOf<S::Types>>, io::Error> {
        Ok(self.host().durable_vote.borrow().clone())
    }
}

impl<S: Service> RaftLogStorage<S::Types> for LogStore<S> {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<S::Types>, io::Error> {
        let stored = self.host().stored.borrow();
        Ok(LogState { last_purged_log_id: stored.purged.clone(), last_log_id: stored.last().cloned() })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &VoteOf<S::Types>) -> Result<(), io::Error> {
        let written = Fragile::new(self.host().save_vote(vote));
        done(written).await;
        self.host().durable_vote.replace(Some(vote.clone()));
        Ok(())
    }

    async fn save_committed(&mut self, committed: Option<LogIdOf<S::Types>>) -> Result<(), io::Error> {
        if let Some(id) = &committed {
            self.host().save_committed(id);
        }
        if self.host().saves_committed {
            let written = Fragile::new(self.host().write(Write::Committed(committed)));
            done(written).await;
        }
        Ok(())
    }

    async fn read_committed(&mut self) -> Result<Option<LogIdOf<S::Types>>, io::Error> {
        Ok(self.host().stored.borrow().committed.clone())
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<S::Types>) -> Result<(), io::Error>
    where
        I: IntoIterator<Item = EntryOf<S::Types>> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let written = self.host().append(entries.into_iter().collect());
        self.host().node.spawn(async move {
            written.await;
            callback.io_completed(Ok(()));
        });
        Ok(())
    }

    /// Writes become durable in order, so nothing has to wait for this one.
    async fn truncate_after(&mut self, last: Option<LogIdOf<S::Types>>) -> Result<(), io::Error> {
        self.host().truncate(last.map_or(0, |last| last.index + 1));
        Ok(())
    }

    async fn purge(&mut self, id: LogIdOf<S::Types>) -> Result<(), io::Error> {
        self.host().purge(id);
        Ok(())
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
