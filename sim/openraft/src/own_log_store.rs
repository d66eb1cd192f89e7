//! An application's own log store, with its contents shown to the checkers.

use std::fmt;
use std::io;
use std::rc::Rc;

use fragile::Fragile;
use futures_util::FutureExt;
use openraft::storage::{IOFlushed, LogState, RaftLogStorage};
use openraft::{OptionalSend, RaftLogReader};

use crate::disk::{Record, Write, founding_entry};
use crate::files::Files;
use crate::host::Host;
use crate::service::Service;
use crate::types::{EntryOf, LogIdOf, VoteOf};

/// Passes each call on to the log store `L`, and tells the checkers of it.
/// [`Node::own_log_store`](crate::Node::own_log_store) makes it.
pub struct OwnLogStore<S: Service, L> {
    host: Fragile<Rc<Host<S>>>,
    inner: L,
}

impl<S: Service, L: RaftLogStorage<S::Types>> OwnLogStore<S, L> {
    pub(crate) fn open(host: &Rc<Host<S>>, open: impl AsyncFnOnce(Files) -> io::Result<L>) -> io::Result<Self> {
        let files = Files::new(host.node.disk().directory.clone());
        // The checkers must see what a node has found in the step in which it starts.
        let opening = async { recover(host, open(files.clone()).await?).await };
        let waits = || io::Error::other("the log store waits for a timer or a task while it is opened and first read");
        let inner = opening.now_or_never().ok_or_else(waits)??;
        host.show_found();
        let node = host.node.clone();
        files.connect(move |changes| Box::new(node.write(Write::Files(changes.into()))));
        Ok(Self { host: Fragile::new(Rc::clone(host)), inner })
    }
}

/// Copies the vote and the log of `store` to `host`. The empty log of a first member gets the founding entry.
async fn recover<S: Service, L: RaftLogStorage<S::Types>>(host: &Host<S>, mut store: L) -> io::Result<L> {
    let LogState { last_purged_log_id: purged, last_log_id: last } = store.get_log_state().await?;
    let mut reader = store.get_log_reader().await;
    let entries = match last {
        Some(last) => reader.try_get_log_entries(purged.as_ref().map_or(0, |id| id.index + 1)..last.index + 1).await?,
        None if host.node.members().contains(host.node.id()) => {
            let first = founding_entry::<S::Types>(host.node.members());
            store.append([first.clone()], IOFlushed::noop()).await?;
            vec![first]
        }
        None => Vec::new(),
    };
    let log = Write::Append(entries.into_iter().map(|entry| Record::new(entry, S::digest)).collect());
    let found = [reader.read_vote().await?.map(Write::Vote), purged.map(Write::Purge), Some(log)];
    found.iter().flatten().for_each(|write| host.stored.borrow_mut().write(write));
    Ok(store)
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
        if let Some(id) = &committed {
            self.host.get().save_committed(id);
        }
        drop(self.host.get().write(Write::Committed(committed.clone())));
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
        self.host.get().purge(id.clone());
        self.inner.purge(id).await
    }
}

impl<S: Service, L> fmt::Debug for OwnLogStore<S, L> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("OwnLogStore")
    }
}
