//! The state machine: a map in memory, with snapshots in JSON.

use std::collections::BTreeMap;
use std::io::Cursor;
use std::sync::{Arc, Mutex, MutexGuard};

use openraft::storage::RaftStateMachine;
use openraft::{
    BasicNode, Entry, EntryPayload, LogId, RaftSnapshotBuilder, Snapshot, SnapshotMeta, StorageIOError,
    StoredMembership,
};
use tokio::sync::watch;

use crate::{Answer, Bug, Command, StorageResult, TypeConfig};

/// The state machine. A clone is the same one, so that the service can read it.
#[derive(Clone, Debug)]
pub struct Store {
    state: Arc<Mutex<State>>,
    /// The last entry of the newest snapshot. A real server sets this after it has synced the snapshot. The simulator
    /// stores snapshots itself, before any later write.
    snapshot: watch::Sender<Option<LogId<u64>>>,
    bug: Option<Bug>,
}

#[derive(Default, Debug)]
struct State {
    applied: Option<LogId<u64>>,
    membership: StoredMembership<u64, BasicNode>,
    values: BTreeMap<String, String>,
}

impl Store {
    /// An empty store.
    #[must_use]
    pub fn new(bug: Option<Bug>) -> Self {
        Self { state: Arc::default(), snapshot: watch::Sender::new(None), bug }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no task panics while it holds the lock")
    }

    /// All keys with their values.
    #[must_use]
    pub fn values(&self) -> BTreeMap<String, String> {
        self.state().values.clone()
    }

    /// The value of a key.
    #[must_use]
    pub fn get(&self, key: &str) -> Answer {
        Answer::Found(self.state().values.get(key).cloned())
    }

    /// Completes when a snapshot contains the entry with this id.
    pub(crate) async fn has_snapshot_of(&self, id: LogId<u64>) {
        self.snapshot.subscribe().wait_for(|last| *last >= Some(id)).await.expect("`self` has a sender");
    }
}

impl RaftSnapshotBuilder<TypeConfig> for Store {
    async fn build_snapshot(&mut self) -> StorageResult<Snapshot<TypeConfig>> {
        let state = self.state();
        let data = serde_json::to_vec(&state.values).map_err(|error| StorageIOError::read_state_machine(&error))?;
        let snapshot_id = state.applied.map(|id| id.to_string()).unwrap_or_default();
        let meta = SnapshotMeta { last_log_id: state.applied, last_membership: state.membership.clone(), snapshot_id };
        self.snapshot.send_replace(meta.last_log_id);
        Ok(Snapshot { meta, snapshot: Box::new(Cursor::new(data)) })
    }
}

impl RaftStateMachine<TypeConfig> for Store {
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> StorageResult<(Option<LogId<u64>>, StoredMembership<u64, BasicNode>)> {
        let state = self.state();
        Ok((state.applied, state.membership.clone()))
    }

    async fn apply<I: IntoIterator<Item = Entry<TypeConfig>>>(&mut self, entries: I) -> StorageResult<Vec<Answer>> {
        let mut state = self.state();
        let mut answers = Vec::new();
        for entry in entries {
            state.applied = Some(entry.log_id);
            match entry.payload {
                EntryPayload::Normal(Command { key, value }) => drop(state.values.insert(key, value)),
                EntryPayload::Membership(config) => state.membership = StoredMembership::new(state.applied, config),
                EntryPayload::Blank => {}
            }
            answers.push(Answer::Done);
        }
        Ok(answers)
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }

    async fn begin_receiving_snapshot(&mut self) -> StorageResult<Box<Cursor<Vec<u8>>>> {
        Ok(Box::default())
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta<u64, BasicNode>,
        data: Box<Cursor<Vec<u8>>>,
    ) -> StorageResult<()> {
        let mut values: BTreeMap<String, String> = serde_json::from_slice(data.get_ref())
            .map_err(|error| StorageIOError::read_snapshot(Some(meta.signature()), &error))?;
        let mut state = self.state();
        if self.bug == Some(Bug::WrongInstall) {
            values.append(&mut state.values);
        }
        *state = State { applied: meta.last_log_id, membership: meta.last_membership.clone(), values };
        self.snapshot.send_replace(meta.last_log_id);
        Ok(())
    }

    /// The simulator keeps the last snapshot on the disk of the node. On a real server, the store must do that.
    async fn get_current_snapshot(&mut self) -> StorageResult<Option<Snapshot<TypeConfig>>> {
        Ok(None)
    }
}
