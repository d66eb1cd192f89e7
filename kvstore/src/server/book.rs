//! What a server knows of itself and of the others, shared by all its tasks: the durable [`Registry`], and what was learnt in
//! this run.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

use raft_core::NodeId;
use tokio::sync::watch;

use super::greeting::Greeting;
use super::handshake;
use super::registry_file::Keeper;
use crate::Level;
use crate::registry::{ClusterId, Identity, Objection, Registry};

/// A handle on what is known; copies share it.
#[derive(Clone, Debug)]
pub(super) struct Book(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    directory: PathBuf,
    known: RwLock<Known>,
    keeper: Keeper,
    /// How many batches of the log are on the disk.
    batches: AtomicU64,
    /// Changes whenever a peer may be reachable that was not before.
    news: watch::Sender<()>,
    /// Changes whenever the registry's count of starts does.
    renewals: watch::Sender<()>,
}

#[derive(Debug)]
struct Known {
    registry: Registry,
    /// The registry's count, as far as it is on the disk. Peers must not hear of a higher one: after a crash, this server would look
    /// like a copy of itself.
    durable_count: u64,
    /// Where servers listen for clients and for operators, as far as they have said so.
    clients: BTreeMap<NodeId, String>,
    operators: BTreeMap<NodeId, String>,
    /// The latest version of the handshake that each peer has spoken.
    versions: BTreeMap<NodeId, u16>,
    /// The peers that have accepted this server in this run.
    accepted_by: BTreeSet<NodeId>,
    /// The cluster that this server joins, while the log here does not name it yet.
    cluster_of_peer: Option<ClusterId>,
    /// A server that would begin a new cluster with other voters than this one, and those voters.
    other_founders: Option<(NodeId, Vec<u64>)>,
    /// This server has a term or an entry on its disk.
    has_data: bool,
    /// This server has worked with a leader since it started.
    has_had_leader: bool,
    /// This server has begun a cluster of its own on an empty directory, and is its only member.
    has_founded_alone: bool,
    /// The server stops: what comes now is not stored any more.
    is_closed: bool,
}

/// Where a server listens.
#[derive(Clone, Debug)]
pub(super) struct Addresses {
    pub(super) peers: String,
    pub(super) clients: String,
}

impl Book {
    /// A book that keeps `registry` up to date in `directory`, where it is stored already.
    pub(super) fn new(directory: &Path, registry: Registry, has_data: bool) -> Self {
        let known = Known {
            durable_count: registry.start().number,
            registry,
            clients: BTreeMap::new(),
            operators: BTreeMap::new(),
            versions: BTreeMap::new(),
            accepted_by: BTreeSet::new(),
            cluster_of_peer: None,
            other_founders: None,
            has_data,
            has_had_leader: false,
            has_founded_alone: false,
            is_closed: false,
        };
        Self(Arc::new(Shared {
            directory: directory.to_owned(),
            known: RwLock::new(known),
            keeper: Keeper::start(directory.to_owned()),
            batches: AtomicU64::new(0),
            news: watch::Sender::new(()),
            renewals: watch::Sender::new(()),
        }))
    }

    /// The server that this book belongs to.
    pub(super) fn own(&self) -> NodeId {
        NodeId(self.read().registry.server())
    }

    /// The voters that the cluster began with; none on a server that was added later.
    pub(super) fn founders(&self) -> Vec<u64> {
        self.read().registry.founders().to_vec()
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

    /// Changes the registry, and has it stored if `change` returns that it is another one now.
    fn update(&self, change: impl FnOnce(&mut Registry) -> bool) -> bool {
        let mut known = self.write();
        let has_changed = change(&mut known.registry);
        if known.has_had_leader {
            known.registry.note_work();
        }
        if has_changed && !known.is_closed {
            known.registry.set_batches(self.0.batches.load(Ordering::Acquire));
            self.0.keeper.store(&known.registry);
        }
        has_changed
    }

    /// Stores what is known, and nothing that is learnt later: another run may begin on the directory.
    pub(super) fn close(&self) {
        self.update(|_| true);
        self.write().is_closed = true;
        self.0.keeper.flush();
    }

    /// Notes how many batches of the log are on the disk. The next change of the registry stores it.
    pub(super) fn set_batches(&self, batches: u64) {
        self.0.batches.store(batches, Ordering::Release);
    }

    /// Checks that the log has everything that it had when the registry was stored last.
    pub(super) fn check_log(&self, batches: u64) -> Result<(), String> {
        let known = self.read();
        known.registry.check_log(known.has_data, batches)
    }

    /// True on a directory that `kvstore restore` has made, until its cluster is in use.
    pub(super) fn is_restored(&self) -> bool {
        self.read().registry.is_restored()
    }

    /// The other servers in the peers file.
    pub(super) fn others_in_file(&self) -> Vec<NodeId> {
        let known = self.read();
        let own = known.registry.server();
        known.registry.peers_file().keys().copied().filter(|server| *server != own).map(NodeId).collect()
    }

    /// Where the peers file says that a server listens.
    pub(super) fn address_in_file(&self, id: NodeId) -> Option<String> {
        self.read().registry.peers_file().get(&id.0).cloned()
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
        let peers = known.registry.addresses();
        known.operators.iter().filter_map(|(id, told)| Some((id.0, reachable(told, peers.get(&id.0)?)))).collect()
    }

    /// Where a server listens; `None` if it is not known here.
    pub(super) fn get(&self, id: NodeId) -> Option<Addresses> {
        let known = self.read();
        let peers = known.registry.addresses().get(&id.0)?.clone();
        let clients = known.clients.get(&id).map_or_else(|| further(&peers, 1_000), |told| reachable(told, &peers));
        Some(Addresses { peers, clients })
    }

    /// Takes over an address that the log entry at `index` names.
    pub(super) fn introduce(&self, index: u64, server: u64, address: &str) {
        if self.update(|registry| registry.introduce(index, server, address)) {
            self.0.news.send_replace(());
            // A peer that cannot answer the leader does not get this entry from it.
            self.0.renewals.send_replace(());
        }
    }

    /// Takes over the addresses that the log names up to `index`.
    pub(super) fn introduce_all(&self, index: u64, addresses: BTreeMap<u64, String>) {
        if self.update(|registry| registry.introduce_all(index, addresses)) {
            self.0.news.send_replace(());
        }
    }

    /// Follows an applied log entry that changes the members.
    pub(super) fn follow_members(&self, index: u64, now: BTreeSet<u64>) {
        self.update(|registry| registry.follow_members(index, now));
    }

    /// The members of the cluster beside this server, as far as it has applied the log. Empty on a server that waits to be added.
    pub(super) fn other_members(&self) -> Vec<NodeId> {
        let known = self.read();
        let own = known.registry.server();
        known.registry.members().iter().copied().filter(|member| *member != own).map(NodeId).collect()
    }

    /// Notes that this server was removed from the cluster.
    pub(super) fn set_removed(&self) {
        self.update(|registry| {
            registry.set_removed(true);
            true
        });
    }

    pub(super) fn cluster(&self) -> Option<ClusterId> {
        self.read().registry.cluster()
    }

    pub(super) fn set_cluster(&self, cluster: ClusterId) -> bool {
        self.update(|registry| registry.set_cluster(cluster))
    }

    /// Notes that this server has data now, and has all peers told.
    pub(super) fn set_has_data(&self) {
        if !self.has_data() {
            self.write().has_data = true;
            self.0.renewals.send_replace(());
        }
    }

    pub(super) fn has_data(&self) -> bool {
        self.read().has_data
    }

    pub(super) fn set_has_had_leader(&self) {
        if !self.read().has_had_leader {
            self.write().has_had_leader = true;
            self.update(|_| true);
        }
    }

    pub(super) fn has_had_leader(&self) -> bool {
        self.read().has_had_leader
    }

    /// Says that another server would begin a new cluster with other voters. Each of the two groups might become a cluster.
    pub(super) fn find_other_founders(&self) -> Option<String> {
        let known = self.read();
        let (peer, others) = known.other_founders.as_ref().filter(|_| !known.has_data)?;
        let own = known.registry.founders();
        Some(format!(
            "the peers files differ: that of server {peer} names the servers {others:?}, and that of this server {own:?}. Make them equal, \
             and start all servers again. A server that joins a cluster later needs --join"
        ))
    }

    pub(super) fn set_has_founded_alone(&self) {
        if !self.read().has_founded_alone {
            self.write().has_founded_alone = true;
        }
    }

    pub(super) fn has_founded_alone(&self) -> bool {
        self.read().has_founded_alone
    }

    /// What this server tells a peer of itself, and what it thinks of the peer.
    pub(super) fn greeting(&self, objection: Option<Objection>) -> Greeting {
        let known = self.read();
        let mut lineage = known.registry.lineage();
        lineage.start.number = known.durable_count;
        let identity = Identity {
            cluster: known.registry.cluster().or(known.cluster_of_peer),
            lineage,
            joined: known.registry.joined(),
            has_data: known.has_data,
            has_had_leader: known.has_had_leader,
            lineages: known.registry.lineages(),
        };
        let (index, addresses) = known.registry.log_addresses();
        let address_book = known.registry.addresses().clone();
        let founders = known.registry.founders().to_vec();
        let joined = known.registry.peers_joined();
        Greeting { identity, addresses: (index, addresses.clone()), address_book, founders, joined, objection }
    }

    /// Counts on, and returns once that is durable. Then all links tell it to their peers.
    pub(super) fn renew(&self) {
        let mut count = 0;
        self.update(|registry| {
            registry.renew();
            count = registry.start().number;
            true
        });
        if self.0.keeper.flush() {
            self.write().durable_count = count;
            self.0.renewals.send_replace(());
        }
    }

    /// Tells when peers must hear again who this server is.
    pub(super) fn renewals(&self) -> watch::Receiver<()> {
        self.0.renewals.subscribe()
    }

    /// Judges a peer by what it says of itself.
    pub(super) fn judge(&self, peer: NodeId, identity: &Identity) -> Result<(), Objection> {
        let known = self.read();
        known.registry.judge(peer.0, identity, known.has_data)
    }

    /// Takes over what a peer says of itself, after this server and the peer have accepted each other.
    pub(super) fn accept(&self, peer: NodeId, version: u16, greeting: &Greeting) {
        let identity = &greeting.identity;
        let founders = self.founders();
        let both_begin = !founders.is_empty() && !greeting.founders.is_empty() && identity.cluster.is_none();
        if both_begin && founders != greeting.founders {
            self.write().other_founders = Some((peer, greeting.founders.clone()));
        }
        self.write().versions.insert(peer, version);
        // A server that waits to be added belongs to the cluster that calls it. One that was started to found a cluster does not.
        if identity.cluster.is_some() && self.cluster().is_none() && self.founders().is_empty() {
            self.write().cluster_of_peer = identity.cluster;
        }
        self.introduce_all(greeting.addresses.0, greeting.addresses.1.clone());
        let learns = self.update(|registry| registry.learn_addresses(&greeting.address_book));
        if self.update(|registry| registry.remember(peer.0, identity)) || learns {
            self.0.news.send_replace(());
        }
    }

    /// The peers that may still connect without this server's password.
    pub(super) fn peers_without_password(&self) -> BTreeSet<u64> {
        self.read().registry.peers_without_password()
    }

    pub(super) fn demand_password_of(&self, peer: NodeId) {
        if self.update(|registry| registry.demand_password_of(peer.0)) {
            self.0.news.send_replace(());
        }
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

    /// The oldest version of the handshake whose servers know all entries of this cluster's log.
    pub(super) fn oldest_version(&self) -> u16 {
        if self.read().registry.level() == Level::AbsoluteDeadlines { handshake::LATEST } else { handshake::OLDEST }
    }

    /// Follows the level of the applied log.
    pub(super) fn raise_level(&self, level: Level) {
        if self.read().registry.level() < level {
            self.update(|registry| registry.raise_level(level));
        }
    }

    /// Notes that `peer` has judged this server, and has no objection.
    pub(super) fn note_accepted_by(&self, peer: NodeId) {
        self.write().accepted_by.insert(peer);
    }

    pub(super) fn is_accepted_by(&self, peer: NodeId) -> bool {
        self.read().accepted_by.contains(&peer)
    }

    /// Whether the greeting of a peer proves that the cluster has seen a later state of this server.
    pub(super) fn is_outdated_by(&self, greeting: &Greeting) -> bool {
        let known = self.read();
        let joined = greeting.joined.get(&known.registry.server()).copied();
        known.has_data && !known.has_had_leader && known.registry.is_outdated_by(&greeting.identity, joined)
    }

    /// Has the registry store that the directory is out of date. [`close`](Self::close) waits for that.
    pub(super) fn set_out_of_date(&self) {
        self.update(|registry| {
            registry.set_out_of_date();
            true
        });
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
