//! openraft's traits for log stores, on the simulated disk.

use std::fmt::Debug;
use std::ops::RangeBounds;
use std::sync::Arc;

use openraft::storage::{LogFlushed, LogState, RaftLogStorage};
use openraft::{Entry, LogId, OptionalSend, RaftLogReader, Vote};

use crate::log_store::LogStore;
use crate::service::Service;
use crate::types::{StorageResult, to_openraft};

impl<S: Service> RaftLogReader<S::Types> for LogStore<S> {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: R,
    ) -> StorageResult<Vec<Entry<S::Types>>> {
        Ok(self.entries(&range))
    }
}

impl<S: Service> RaftLogStorage<S::Types> for LogStore<S> {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> StorageResult<LogState<S::Types>> {
        Ok(self.state())
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote<u64>) -> StorageResult<()> {
        self.write_vote(vote).await;
        Ok(())
    }

    async fn read_vote(&mut self) -> StorageResult<Option<Vote<u64>>> {
        let (mut vote, node) = (*self.host().durable_vote.borrow(), &self.host().node);
        if let Some(own) = vote.as_mut().filter(|vote| vote.leader_id.voted_for() == Some(to_openraft(node.id()))) {
            own.committed &= S::resumes_leadership(node.settings());
        }
        Ok(vote)
    }

    async fn save_committed(&mut self, committed: Option<LogId<u64>>) -> StorageResult<()> {
        self.write_committed(committed).await;
        Ok(())
    }

    async fn read_committed(&mut self) -> StorageResult<Option<LogId<u64>>> {
        Ok(self.host().stored.borrow().committed)
    }

    async fn append<I>(&mut self, entries: I, callback: LogFlushed<S::Types>) -> StorageResult<()>
    where
        I: IntoIterator<Item = Entry<S::Types>> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let store = self.clone();
        self.write_entries(entries.into_iter().collect(), move || {
            super::show_durable(store.host());
            callback.log_io_completed(Ok(()));
        });
        Ok(())
    }

    /// Writes become durable in order, so nothing has to wait for this one.
    async fn truncate(&mut self, first: LogId<u64>) -> StorageResult<()> {
        super::truncate(self.host(), first);
        Ok(())
    }

    async fn purge(&mut self, id: LogId<u64>) -> StorageResult<()> {
        let installed = Arc::clone(&self.host().notes.installed);
        while S::delays_purge(self.host().node.settings()) && !self.host().has_applied(&id) {
            installed.notified().await;
        }
        super::purge(self.host(), id);
        Ok(())
    }
}
