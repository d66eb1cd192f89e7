//! The types of `declare_raft_types!`, and the state machine: the key-value map.

use std::io;
use std::sync::{Arc, Mutex, MutexGuard};

use futures_util::{Stream, StreamExt};
use openraft::impls::{EmptyNode, leader_id_std};
use openraft::storage::{EntryResponder, RaftStateMachine};
use openraft::type_config::alias::{LogIdOf, SnapshotMetaOf, SnapshotOf, StoredMembershipOf};
use openraft::{EntryPayload, OptionalSend, RaftSnapshotBuilder};
use sim::engine::Fingerprint;

use scenarios::kv::{Answer, Command, Map};

openraft::declare_raft_types!(
    /// One leader in each term, as in the Raft paper.
    pub(crate) Types:
        D = Command,
        R = Answer,
        Node = EmptyNode,
        LeaderId = leader_id_std::LeaderId<u64, u64>,
        AsyncRuntime = sim_openraft::Runtime,
);

/// The state machine. A clone is the same one.
#[derive(Clone, Default, Debug)]
pub(crate) struct Machine(Arc<Mutex<State>>);

#[derive(Clone, Default, Debug)]
struct State {
    applied: Option<LogIdOf<Types>>,
    membership: StoredMembershipOf<Types>,
    map: Map,
}

impl Machine {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().expect("no task panics while it holds the lock")
    }

    pub(super) fn digest(&self) -> u64 {
        Fingerprint::of(&self.state().map)
    }

    pub(super) fn look_up(&self, key: i64) -> Answer {
        self.state().map.look_up(key)
    }
}

impl RaftSnapshotBuilder<Types> for Machine {
    type SnapshotData = Map;

    async fn build_snapshot(&mut self) -> Result<SnapshotOf<Types, Map>, io::Error> {
        let State { applied, membership, map } = self.state().clone();
        let meta = openraft::SnapshotMeta { last_log_id: applied, last_membership: membership };
        Ok(openraft::Snapshot { meta, snapshot: map })
    }
}

impl RaftStateMachine<Types> for Machine {
    type SnapshotData = Map;
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> Result<(Option<LogIdOf<Types>>, StoredMembershipOf<Types>), io::Error> {
        let state = self.state();
        Ok((state.applied, state.membership.clone()))
    }

    async fn apply<Entries>(&mut self, mut entries: Entries) -> Result<(), io::Error>
    where
        Entries: Stream<Item = Result<EntryResponder<Types>, io::Error>> + Unpin + OptionalSend,
    {
        while let Some(next) = entries.next().await {
            let (entry, responder) = next?;
            let mut state = self.state();
            state.applied = Some(entry.log_id);
            let answer = match entry.payload {
                EntryPayload::Normal(command) => state.map.apply(&command),
                EntryPayload::Membership(membership) => {
                    state.membership = openraft::StoredMembership::new(Some(entry.log_id), membership);
                    Answer::Done
                }
                EntryPayload::Blank => Answer::Done,
            };
            if let Some(responder) = responder {
                responder.send(answer);
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        Self(Arc::new(Mutex::new(self.state().clone())))
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMetaOf<Types>, map: Map) -> Result<(), io::Error> {
        *self.state() = State { applied: meta.last_log_id, membership: meta.last_membership.clone(), map };
        Ok(())
    }

    /// `sim-openraft` keeps the last snapshot.
    async fn get_current_snapshot(&mut self) -> Result<Option<SnapshotOf<Types, Map>>, io::Error> {
        Ok(None)
    }
}
