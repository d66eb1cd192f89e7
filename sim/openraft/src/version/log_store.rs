//! openraft's traits for log stores, on the simulated disk.

use std::fmt::Debug;
use std::io;
use std::ops::RangeBounds;

use openraft::storage::{IOFlushed, LogState, RaftLogStorage};
use openraft::{OptionalSend, RaftLogReader};

use crate::log_store::LogStore;
use crate::service::Service;
use crate::types::{EntryOf, LogIdOf, VoteOf};

impl<S: Service> RaftLogReader<S::Types> for LogStore<S> {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: R,
    ) -> io::Result<Vec<EntryOf<S::Types>>> {
        Ok(self.entries(&range))
    }

    async fn read_vote(&mut self) -> io::Result<Option<VoteOf<S::Types>>> {
        Ok(self.host().durable_vote.borrow().clone())
    }
}

impl<S: Service> RaftLogStorage<S::Types> for LogStore<S> {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<S::Types>> {
        Ok(self.state())
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &VoteOf<S::Types>) -> io::Result<()> {
        self.write_vote(vote).await;
        Ok(())
    }

    async fn save_committed(&mut self, committed: Option<LogIdOf<S::Types>>) -> io::Result<()> {
        self.write_committed(committed).await;
        Ok(())
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogIdOf<S::Types>>> {
        Ok(self.host().stored.borrow().committed.clone())
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<S::Types>) -> io::Result<()>
    where
        I: IntoIterator<Item = EntryOf<S::Types>> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        self.write_entries(entries.into_iter().collect(), || callback.io_completed(Ok(())));
        Ok(())
    }

    /// Writes become durable in order, so nothing has to wait for this one.
    async fn truncate_after(&mut self, last: Option<LogIdOf<S::Types>>) -> io::Result<()> {
        self.host().truncate(last.map_or(0, |last| last.index + 1));
        Ok(())
    }

    async fn purge(&mut self, id: LogIdOf<S::Types>) -> io::Result<()> {
        self.host().purge(&id);
        Ok(())
    }
}
