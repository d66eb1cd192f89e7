//! An application's own log store, with its contents shown to the checkers.

use std::fmt;
use std::io;
use std::rc::Rc;

use fragile::Fragile;
use futures_util::FutureExt;
use openraft::RaftLogReader;
use openraft::storage::{LogState, RaftLogStorage};

use crate::disk::{Record, Write};
use crate::files::Files;
use crate::host::Host;
use crate::service::Service;
use crate::types::{LogIdOf, founding_entry};
use crate::version::own_log_store::{found, io_error, read_vote};

/// Passes each call on to the log store `L`, and tells the checkers of it.
/// [`Node::own_log_store`](crate::Node::own_log_store) makes it.
pub struct OwnLogStore<S: Service, L> {
    pub(crate) host: Fragile<Rc<Host<S>>>,
    pub(crate) inner: L,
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

    /// Called before the store is asked to save the commit index.
    pub(crate) fn show_committed(&self, committed: Option<&LogIdOf<S::Types>>) {
        if let Some(id) = committed {
            self.host.get().save_committed(id);
        }
        drop(self.host.get().write(Write::Committed(committed.cloned())));
    }
}

/// Copies the vote and the log of `store` to `host`. The empty log of a first member gets the founding entry.
async fn recover<S: Service, L: RaftLogStorage<S::Types>>(host: &Host<S>, mut store: L) -> io::Result<L> {
    let LogState { last_purged_log_id: purged, last_log_id: last } = store.get_log_state().await.map_err(io_error)?;
    let entries = match last {
        Some(last) => {
            let range = purged.as_ref().map_or(0, |id| id.index + 1)..last.index + 1;
            store.get_log_reader().await.try_get_log_entries(range).await.map_err(io_error)?
        }
        None if host.node.members().contains(host.node.id()) => {
            let first = founding_entry::<S::Types>(host.node.members());
            found(&mut store, first.clone()).await?;
            vec![first]
        }
        None => Vec::new(),
    };
    let log = Write::Append(entries.into_iter().map(|entry| Record::new(entry, S::digest)).collect());
    let writes = [read_vote(&mut store).await?.map(Write::Vote), purged.map(Write::Purge), Some(log)];
    writes.iter().flatten().for_each(|write| host.stored.borrow_mut().write(write));
    Ok(store)
}

impl<S: Service, L> fmt::Debug for OwnLogStore<S, L> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("OwnLogStore")
    }
}
