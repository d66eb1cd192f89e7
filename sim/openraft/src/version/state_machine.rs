//! openraft's traits for state machines and snapshots.

use std::io;

use futures_util::{Stream, StreamExt};
use openraft::storage::{EntryResponder, RaftStateMachine};
use openraft::type_config::alias::{SnapshotOf, StoredMembershipOf};
use openraft::{OptionalSend, RaftSnapshotBuilder};

use crate::disk::Image;
use crate::state_machine::{Builder, Machine};
use crate::types::{LogIdOf, SnapshotMetaOf, Types};

impl<Name, C, B, D> RaftSnapshotBuilder<C> for Builder<Name, C, B, D>
where
    Name: Send + Sync + 'static,
    C: Types,
    B: RaftSnapshotBuilder<C, SnapshotData = D>,
    D: Clone + OptionalSend + 'static,
{
    type SnapshotData = Image<D>;

    async fn build_snapshot(&mut self) -> io::Result<SnapshotOf<C, Image<D>>> {
        let openraft::Snapshot { meta, snapshot: data } = self.inner.build_snapshot().await?;
        let snapshot = self.end_build(&meta, data).await;
        Ok(openraft::Snapshot { meta, snapshot })
    }
}

impl<Name, C, M, D> RaftStateMachine<C> for Machine<Name, C, M, D>
where
    Name: Send + Sync + 'static,
    C: Types,
    M: RaftStateMachine<C, SnapshotData = D>,
    D: Clone + OptionalSend + 'static,
{
    type SnapshotData = Image<D>;
    type SnapshotBuilder = Builder<Name, C, M::SnapshotBuilder, D>;

    async fn applied_state(&mut self) -> io::Result<(Option<LogIdOf<C>>, StoredMembershipOf<C>)> {
        self.inner.applied_state().await
    }

    async fn apply<Entries>(&mut self, entries: Entries) -> io::Result<()>
    where
        Entries: Stream<Item = io::Result<EntryResponder<C>>> + Unpin + OptionalSend,
    {
        let host = self.host.clone();
        let entries = entries.map(move |next| {
            if let Ok((entry, _)) = &next {
                host.get().applies(entry);
            }
            next
        });
        let result = self.inner.apply(entries).await;
        self.end_apply(result.is_ok());
        result
    }

    async fn try_create_snapshot_builder(&mut self, force: bool) -> Option<Self::SnapshotBuilder> {
        let inner = self.inner.try_create_snapshot_builder(force).await?;
        Some(self.builder(inner))
    }

    async fn get_snapshot_builder(&mut self) -> Self::SnapshotBuilder {
        let inner = self.inner.get_snapshot_builder().await;
        self.builder(inner)
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMetaOf<C>, image: Image<D>) -> io::Result<()> {
        self.host.get().show_log_after(meta);
        self.inner.install_snapshot(meta, image.data.clone()).await?;
        self.end_install(meta, image).await;
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<SnapshotOf<C, Image<D>>>> {
        let held = self.host.get().snapshot();
        Ok(held.map(|held| openraft::Snapshot { meta: held.meta.clone(), snapshot: held.image.clone() }))
    }
}
