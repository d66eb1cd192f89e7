//! openraft's traits for log stores, around the application's own store.

use std::io;

use openraft::storage::{IOFlushed, LogState, RaftLogStorage};
use openraft::{OptionalSend, RaftLogReader};

use crate::own_log_store::OwnLogStore;
use crate::service::Service;
use crate::types::{EntryOf, LogIdOf, Types, VoteOf};

/// Appends the founding entry to an empty store.
pub(crate) async fn found<C: Types>(store: &mut impl RaftLogStorage<C>, first: EntryOf<C>) -> io::Result<()> {
    store.append([first], IOFlushed::noop()).await
}

pub(crate) async fn read_vote<C: Types>(store: &mut impl RaftLogStorage<C>) -> io::Result<Option<VoteOf<C>>> {
    store.get_log_reader().await.read_vote().await
}

/// Converts the error of a store.
pub(crate) fn io_error(error: io::Error) -> io::Error {
    error
}

impl<S: Service, L: RaftLogStorage<S::Types>> RaftLogStorage<S::Types> for OwnLogStore<S, L> {
    type LogReader = L::LogReader;

    async fn get_log_state(&mut self) -> io::Result<LogState<S::Types>> {
        self.inner.get_log_state().await
    }

    async fn get_log_reader(&mut self) -> L::LogReader {
        self.inner.get_log_reader().await
    }

    async fn save_vote(&mut self, vote: &VoteOf<S::Types>) -> io::Result<()> {
        drop(self.host.get().save_vote(vote));
        self.inner.save_vote(vote).await
    }

    async fn save_committed(&mut self, committed: Option<LogIdOf<S::Types>>) -> io::Result<()> {
        self.show_committed(committed.as_ref());
        self.inner.save_committed(committed).await
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogIdOf<S::Types>>> {
        self.inner.read_committed().await
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<S::Types>) -> io::Result<()>
    where
        I: IntoIterator<Item = EntryOf<S::Types>> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries: Vec<_> = entries.into_iter().collect();
        drop(self.host.get().append(entries.clone()));
        self.inner.append(entries, callback).await
    }

    async fn truncate_after(&mut self, last: Option<LogIdOf<S::Types>>) -> io::Result<()> {
        self.host.get().truncate(last.as_ref().map_or(0, |last| last.index + 1));
        self.inner.truncate_after(last).await
    }

    async fn purge(&mut self, id: LogIdOf<S::Types>) -> io::Result<()> {
        self.host.get().purge(&id);
        self.inner.purge(id).await
    }
}
