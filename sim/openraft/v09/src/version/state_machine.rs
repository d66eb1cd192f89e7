//! openraft's traits for state machines and snapshots.

use openraft::storage::RaftStateMachine;
use openraft::{Entry, LogId, OptionalSend, RaftSnapshotBuilder, Snapshot, StoredMembership};

use crate::state_machine::{Builder, Machine};
use crate::types::{NodeOf, SnapshotMetaOf, StorageResult, Types};

impl<Name, C, B> RaftSnapshotBuilder<C> for Builder<Name, C, B, C::SnapshotData>
where
    Name: Send + Sync + 'static,
    C: Types,
    B: RaftSnapshotBuilder<C>,
{
    async fn build_snapshot(&mut self) -> StorageResult<Snapshot<C>> {
        let Snapshot { meta, snapshot: data } = self.inner.build_snapshot().await?;
        let image = self.end_build(&meta, *data).await;
        Ok(Snapshot { meta, snapshot: Box::new(image.data) })
    }
}

impl<Name, C, M> RaftStateMachine<C> for Machine<Name, C, M, C::SnapshotData>
where
    Name: Send + Sync + 'static,
    C: Types,
    M: RaftStateMachine<C>,
{
    type SnapshotBuilder = Builder<Name, C, M::SnapshotBuilder, C::SnapshotData>;

    /// openraft calls this when it starts. Unlike 0.10, it leaves it to the state machine to load its last snapshot.
    async fn applied_state(&mut self) -> StorageResult<(Option<LogId<u64>>, StoredMembership<u64, NodeOf<C>>)> {
        let (applied, _) = self.inner.applied_state().await?;
        if let Some(held) = self.get_current_snapshot().await?.filter(|held| held.meta.last_log_id > applied) {
            self.install_snapshot(&held.meta, held.snapshot).await?;
        }
        self.inner.applied_state().await
    }

    async fn apply<I>(&mut self, entries: I) -> StorageResult<Vec<C::R>>
    where
        I: IntoIterator<Item = Entry<C>> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries: Vec<_> = entries.into_iter().collect();
        entries.iter().for_each(|entry| self.host.get().applies(entry));
        let result = self.inner.apply(entries).await;
        self.end_apply(result.is_ok());
        result
    }

    async fn get_snapshot_builder(&mut self) -> Self::SnapshotBuilder {
        let inner = self.inner.get_snapshot_builder().await;
        self.builder(inner)
    }

    async fn begin_receiving_snapshot(&mut self) -> StorageResult<Box<C::SnapshotData>> {
        self.inner.begin_receiving_snapshot().await
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMetaOf<C>, data: Box<C::SnapshotData>) -> StorageResult<()> {
        self.host.get().show_log_after(meta);
        let image = self.host.get().notes().pack(meta.last_log_id, (*data).clone());
        self.inner.install_snapshot(meta, data).await?;
        self.end_install(meta, image).await;
        self.host.get().notes().installed.notify_waiters();
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> StorageResult<Option<Snapshot<C>>> {
        let host = self.host.get();
        Ok(host.snapshot().map(|held| host.notes().unpack(held.meta.clone(), held.image.clone())))
    }
}
