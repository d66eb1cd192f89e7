//! openraft's traits for log stores, around the application's own store.

use std::fmt::Debug;
use std::io;
use std::ops::RangeBounds;

use futures_util::FutureExt;
use openraft::storage::{LogFlushed, LogState, RaftLogStorage, RaftLogStorageExt};
use openraft::{Entry, LogId, OptionalSend, RaftLogReader, StorageError, Vote};

use crate::own_log_store::OwnLogStore;
use crate::service::Service;
use crate::types::{StorageResult, Types};

/// Appends the founding entry to an empty store.
pub(crate) async fn found<C: Types>(store: &mut impl RaftLogStorage<C>, first: Entry<C>) -> io::Result<()> {
    // Only this function of openraft makes a callback. It also waits for it, but another task may call it later.
    store.blocking_append([first]).now_or_never().transpose().map_err(io_error)?;
    match store.get_log_state().await.map_err(io_error)?.last_log_id {
        Some(_) => Ok(()),
        None => Err(io::Error::other("the log store waits for a timer or a task before it has its first entry")),
    }
}

pub(crate) async fn read_vote<C: Types>(store: &mut impl RaftLogStorage<C>) -> io::Result<Option<Vote<u64>>> {
    store.read_vote().await.map_err(io_error)
}

/// Converts the error of a store.
pub(crate) fn io_error(error: StorageError<u64>) -> io::Error {
    io::Error::other(error)
}

impl<S: Service, L: RaftLogStorage<S::Types>> RaftLogReader<S::Types> for OwnLogStore<S, L> {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: R,
    ) -> StorageResult<Vec<Entry<S::Types>>> {
        self.inner.try_get_log_entries(range).await
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> StorageResult<Vec<Entry<S::Types>>> {
        self.inner.limited_get_log_entries(start, end).await
    }
}

impl<S: Service, L: RaftLogStorage<S::Types>> RaftLogStorage<S::Types> for OwnLogStore<S, L> {
    type LogReader = L::LogReader;

    async fn get_log_state(&mut self) -> StorageResult<LogState<S::Types>> {
        self.inner.get_log_state().await
    }

    async fn get_log_reader(&mut self) -> L::LogReader {
        self.inner.get_log_reader().await
    }

    async fn save_vote(&mut self, vote: &Vote<u64>) -> StorageResult<()> {
        drop(self.host.get().save_vote(vote));
        self.inner.save_vote(vote).await
    }

    async fn read_vote(&mut self) -> StorageResult<Option<Vote<u64>>> {
        self.inner.read_vote().await
    }

    async fn save_committed(&mut self, committed: Option<LogId<u64>>) -> StorageResult<()> {
        self.show_committed(committed.as_ref());
        self.inner.save_committed(committed).await
    }

    async fn read_committed(&mut self) -> StorageResult<Option<LogId<u64>>> {
        self.inner.read_committed().await
    }

    async fn append<I>(&mut self, entries: I, callback: LogFlushed<S::Types>) -> StorageResult<()>
    where
        I: IntoIterator<Item = Entry<S::Types>> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries: Vec<_> = entries.into_iter().collect();
        drop(self.host.get().append(entries.clone()));
        // openraft would wait for the callback too, and do nothing else meanwhile.
        self.inner.blocking_append(entries).await?;
        super::show_durable(self.host.get());
        callback.log_io_completed(Ok(()));
        Ok(())
    }

    async fn truncate(&mut self, first: LogId<u64>) -> StorageResult<()> {
        super::truncate(self.host.get(), first);
        self.inner.truncate(first).await
    }

    async fn purge(&mut self, id: LogId<u64>) -> StorageResult<()> {
        super::purge(self.host.get(), id);
        self.inner.purge(id).await
    }
}
