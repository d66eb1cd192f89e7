//! Connects the servers of a test by function calls.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::{Arc, Mutex};

use openraft::error::{Fatal, InstallSnapshotError, RPCError, RaftError, Unreachable};
use openraft::network::{RPCOption, RaftNetwork, RaftNetworkFactory};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse, VoteRequest,
    VoteResponse,
};
use openraft::{Config, SnapshotPolicy};

use crate::server::Server;
use crate::{Plain, Raft};

#[derive(Clone, Default)]
pub(crate) struct Network(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    running: BTreeMap<u64, Raft>,
    /// Pairs of a sender and a receiver.
    links: BTreeSet<(u64, u64)>,
    /// The servers that get no log entries.
    starved: Vec<u64>,
}

/// The network as one server sees it.
struct From(Network, u64);

/// The connection from one server to another.
struct Peer {
    network: Network,
    ends: (u64, u64),
}

impl Network {
    /// From now on, only `from` sends requests, and only to the servers `to`.
    pub(crate) fn connect(&self, from: u64, to: &[u64]) {
        let mut state = self.0.lock().unwrap();
        (state.links, state.starved) = (to.iter().map(|to| (from, *to)).collect(), Vec::new());
    }

    pub(crate) fn connect_all(&self) {
        let state = &mut *self.0.lock().unwrap();
        state.links = state.running.keys().flat_map(|from| state.running.keys().map(|to| (*from, *to))).collect();
    }

    /// Until the next `connect`, requests with log entries for these servers time out. Votes and heartbeats arrive.
    pub(crate) fn lose_entries(&self, to: &[u64]) {
        self.0.lock().unwrap().starved = to.to_vec();
    }

    #[expect(clippy::result_large_err, reason = "the error is that of openraft")]
    pub(crate) async fn start(&self, id: u64, server: &Server) -> Result<Raft, Fatal<u64>> {
        // The test says who campaigns.
        let config = Config { enable_elect: false, snapshot_policy: SnapshotPolicy::Never, ..Config::default() };
        let raft = Raft::new(id, Arc::new(config), From(self.clone(), id), server.clone(), server.clone()).await?;
        self.0.lock().unwrap().running.insert(id, raft.clone());
        Ok(raft)
    }
}

impl Peer {
    fn other(&self) -> Result<Raft, Unreachable> {
        let state = self.network.0.lock().unwrap();
        let other = state.running.get(&self.ends.1).filter(|_| state.links.contains(&self.ends));
        other.cloned().ok_or_else(|| Unreachable::new(&io::Error::other("the link is cut")))
    }
}

impl RaftNetworkFactory<Plain> for From {
    type Network = Peer;

    async fn new_client(&mut self, to: u64, (): &()) -> Peer {
        Peer { network: self.0.clone(), ends: (self.1, to) }
    }
}

impl RaftNetwork<Plain> for Peer {
    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Plain>,
        _: RPCOption,
    ) -> Result<AppendEntriesResponse<u64>, RPCError<u64, (), RaftError<u64>>> {
        if !request.entries.is_empty() && self.network.0.lock().unwrap().starved.contains(&self.ends.1) {
            return std::future::pending().await;
        }
        Ok(self.other()?.append_entries(request).await.map_err(|error| Unreachable::new(&error))?)
    }

    async fn vote(
        &mut self,
        request: VoteRequest<u64>,
        _: RPCOption,
    ) -> Result<VoteResponse<u64>, RPCError<u64, (), RaftError<u64>>> {
        Ok(self.other()?.vote(request).await.map_err(|error| Unreachable::new(&error))?)
    }

    async fn install_snapshot(
        &mut self,
        _: InstallSnapshotRequest<Plain>,
        _: RPCOption,
    ) -> Result<InstallSnapshotResponse<u64>, RPCError<u64, (), RaftError<u64, InstallSnapshotError>>> {
        unreachable!("no leader gets as far as to send a snapshot")
    }
}
