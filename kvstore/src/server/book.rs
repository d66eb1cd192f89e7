//! What a server knows of itself and of the others, for all its tasks to read. The replica's thread keeps it up to
//! date.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

use raft_core::NodeId;
use tokio::sync::watch;

use super::handshake;
use crate::Level;
use crate::registry::{ClusterId, Earlier, Registry};
use kvstore_core::gate::{Greeting, Wait};

/// A handle on what is known; copies share it.
#[derive(Clone, Debug)]
pub(super) struct Book(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    directory: PathBuf,
    known: RwLock<Known>,
    /// Changes whenever a peer may be reachable that was not before.
    news: watch::Sender<()>,
    greetings: watch::Sender<Arc<Greeting>>,
}

#[derive(Debug)]
struct Known {
    /// A copy of the gate's.
    registry: Registry,
    wait: Option<Wait>,
    /// Where servers listen for clients and for operators, as far as they have said so.
    clients: BTreeMap<NodeId, String>,
    operators: BTreeMap<NodeId, String>,
    /// The latest version of the handshake that each peer has spoken.
    versions: BTreeMap<NodeId, u16>,
    /// The peers that have proved the password in this run.
    proved: BTreeSet<u64>,
}

/// Where a server listens.
#[derive(Clone, Debug)]
pub(super) struct Addresses {
    pub(super) peers: String,
    pub(super) clients: String,
}

impl Book {
    pub(super) fn new(directory: &Path, registry: Registry) -> Self {
        let (wait, clients, operators, versions, proved) = Default::default();
        Self(Arc::new(Shared {
            directory: directory.to_owned(),
            known: RwLock::new(Known { registry, wait, clients, operators, versions, proved }),
            news: watch::Sender::new(()),
            greetings: watch::Sender::default(),
        }))
    }

    /// The server that this book belongs to.
    pub(super) fn own(&self) -> NodeId {
        NodeId(self.read().registry.server())
    }

    /// The server's data directory.
    pub(super) fn directory(&self) -> &Path {
        &self.0.directory
    }

    fn read(&self) -> RwLockReadGuard<'_, Known> {
        self.0.known.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn write(&self) -> RwLockWriteGuard<'_, Known> {
        self.0.known.write().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes over the gate's registry, and has all links send its new greeting.
    pub(super) fn publish(&self, registry: &Registry, greeting: Arc<Greeting>) {
        let before = std::mem::replace(&mut self.write().registry, registry.clone());
        self.0.greetings.send_replace(greeting);
        if before.addresses().current != registry.addresses().current {
            self.0.news.send_replace(());
        }
    }

    /// Tells when this server has a new greeting.
    pub(super) fn greetings(&self) -> watch::Receiver<Arc<Greeting>> {
        self.0.greetings.subscribe()
    }

    pub(super) fn earlier(&self) -> Earlier {
        self.read().registry.earlier().clone()
    }

    /// Why this server has no leader, if an election will not bring one.
    pub(super) fn wait(&self) -> Option<Wait> {
        self.read().wait.clone()
    }

    /// What a caller is told while this server has no leader.
    pub(super) fn no_leader(&self) -> String {
        self.wait().map_or_else(|| "no leader is known".to_owned(), |wait| format!("no leader is known: {wait}"))
    }

    pub(super) fn set_wait(&self, wait: Option<Wait>) {
        self.write().wait = wait;
    }

    /// The addresses at which to look for a peer, in order.
    pub(super) fn to_dial(&self, id: NodeId) -> Vec<String> {
        self.read().registry.addresses().to_dial(id.0)
    }

    /// Notes where a server listens for clients: 1000 ports further than for peers, unless it says otherwise.
    pub(super) fn set_clients(&self, id: NodeId, clients: &str) {
        self.write().clients.insert(id, clients.to_owned());
    }

    pub(super) fn set_operators(&self, id: NodeId, address: &str) {
        self.write().operators.insert(id, address.to_owned());
    }

    /// Where servers have said that they listen for operators.
    pub(super) fn operators(&self) -> BTreeMap<u64, String> {
        let known = self.read();
        let peers = &known.registry.addresses().current;
        known.operators.iter().filter_map(|(id, told)| Some((id.0, reachable(told, peers.get(&id.0)?)))).collect()
    }

    /// Where a server listens; `None` if it is not known here.
    pub(super) fn get(&self, id: NodeId) -> Option<Addresses> {
        let known = self.read();
        let peers = known.registry.addresses().current.get(&id.0)?.clone();
        let clients = known.clients.get(&id).map_or_else(|| further(&peers, 1_000), |told| reachable(told, &peers));
        Some(Addresses { peers, clients })
    }

    /// The members of the cluster beside this server, as far as it has applied the log. Empty on a server that waits to be added.
    pub(super) fn other_members(&self) -> Vec<NodeId> {
        let known = self.read();
        let own = known.registry.server();
        known.registry.members().iter().copied().filter(|member| *member != own).map(NodeId).collect()
    }

    pub(super) fn cluster(&self) -> Option<ClusterId> {
        self.read().registry.cluster()
    }

    /// The peers that may still connect without this server's password.
    pub(super) fn peers_without_password(&self) -> BTreeSet<u64> {
        let known = self.read();
        &known.registry.peers_without_password() - &known.proved
    }

    pub(super) fn demand_password_of(&self, peer: NodeId) {
        if self.write().proved.insert(peer.0) {
            self.0.news.send_replace(());
        }
    }

    /// The peers that have proved the password in this run.
    pub(super) fn proved(&self) -> BTreeSet<u64> {
        self.read().proved.clone()
    }

    /// Waits until `peer` may no longer connect without the password.
    pub(super) async fn password_demanded_of(&self, peer: NodeId) {
        let mut news = self.news();
        while self.peers_without_password().contains(&peer.0) && news.changed().await.is_ok() {}
    }

    /// The latest version of the handshake that a server has spoken in this run.
    pub(super) fn version_of(&self, server: NodeId) -> Option<u16> {
        self.read().versions.get(&server).copied()
    }

    /// A peer has been accepted in this version of the handshake.
    pub(super) fn note_version(&self, peer: NodeId, version: u16) {
        self.write().versions.insert(peer, version);
    }

    /// The oldest version of the handshake whose servers know all entries of this cluster's log.
    pub(super) fn oldest_version(&self) -> u16 {
        if self.read().registry.level() == Level::Lineage { handshake::LATEST } else { handshake::OLDEST }
    }

    /// A peer has connected, so the link to it need not wait.
    pub(super) fn note_arrival(&self) {
        self.0.news.send_replace(());
    }

    /// Tells when a peer may be reachable that was not before: it has connected, or its address has changed.
    pub(super) fn news(&self) -> watch::Receiver<()> {
        self.0.news.subscribe()
    }
}

/// A server that listens for clients on all interfaces is reached at the host of its address for peers.
fn reachable(clients: &str, peers: &str) -> String {
    match (clients.parse::<std::net::SocketAddr>(), peers.rsplit_once(':')) {
        (Ok(address), Some((host, _))) if address.ip().is_unspecified() => format!("{host}:{}", address.port()),
        _ => clients.to_owned(),
    }
}

/// The address with its port this much higher.
pub(crate) fn further(address: &str, by: u16) -> String {
    match address.rsplit_once(':') {
        Some((host, port)) => {
            format!("{host}:{}", port.parse::<u16>().unwrap_or_default().wrapping_add(by))
        }
        None => address.to_owned(),
    }
}
