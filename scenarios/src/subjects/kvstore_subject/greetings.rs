//! Servers greet each other with their identity, and judge each greeting by their registry, as real ones do when they connect.
//!
//! No server of a run is an impostor, so none may be refused as one. And once a server has accepted a peer, it must refuse that
//! peer on an empty directory, on another one, on an old copy, or in another cluster. Greetings do not change a run.

use std::collections::BTreeMap;
use std::sync::Arc;

use kvstore_core::registry::{ClusterId, DirectoryId, Identity, Objection, Registry, RunId};
use kvstore_core::storage::{FileName, FileOperation, Recovered};
use kvstore_core::{Bytes, StateMachine};
use raft_core::{LogIndex, Raft};
use sim::{Choice, NodeId, NodeSet, Setup};

use super::settings::ServerSettings;
use crate::subjects::raft_core_subject::core_id;

/// Stands for `server.json`, for which [`FileName`] has no variant. The disk replaces its content at once.
pub(super) const REGISTRY_FILE: FileName = FileName::Segment(u64::MAX);
/// A server raises its start counter with one in so many batches.
const RENEW_EVERY: u64 = 64;

#[derive(Clone, Debug)]
pub(super) struct Greetings {
    registry: Registry,
    has_data: bool,
    /// The registry has changed since it was last written.
    is_dirty: bool,
    batches: u64,
    /// The index of the members that the registry was given last.
    members_index: Option<LogIndex>,
    /// The registry that the disk is writing.
    writing: Option<Arc<[u8]>>,
    /// What the server says of itself: whether it has data, and its durable registry. Empty until this start is durable.
    greeting: Vec<u8>,
    greeted: NodeSet,
    /// For each peer, the first registry with data that was accepted from it since this start.
    copies: BTreeMap<u64, Registry>,
}

fn identity(registry: &Registry, has_data: bool) -> Identity {
    let (cluster, lineage, lineages) = (registry.cluster(), registry.lineage(), registry.lineages());
    Identity { cluster, lineage, joined: registry.joined(), has_data, has_had_leader: false, lineages }
}

fn read(server: u64, json: &[u8]) -> Result<Registry, String> {
    Registry::from_json(server, str::from_utf8(json).map_err(|error| error.to_string())?)
}

impl Greetings {
    /// `None` in runs without greetings. `stored` is the registry on the disk, if there is one.
    pub(super) fn start(
        setup: &Setup<'_, ServerSettings>,
        stored: Option<&[u8]>,
        recovered: &Recovered,
    ) -> Result<Option<Box<Self>>, String> {
        if !setup.settings.mode.greetings {
            return Ok(None);
        }
        let (server, has_data) = (core_id(setup.node).0, recovered.has_data());
        // A tape may give each start the same random numbers.
        let unique = kvstore_core::checksum([server, setup.now_ns].map(u64::to_le_bytes).as_flattened());
        let is_founder = |node: &NodeId| setup.members.contains(*node) && setup.members.contains(setup.node);
        let founders = NodeId::all(setup.nodes).filter(is_founder).map(|node| core_id(node).0).collect();
        let (last_index, addresses) = recovered.addresses();
        let mut registry = match stored {
            Some(json) => read(server, json)?,
            None => Registry::new(server, DirectoryId(unique), founders, last_index, &addresses),
        };
        registry.check_log(has_data, recovered.batches())?;
        registry.begin(RunId(unique ^ registry.start().number), BTreeMap::new());
        // A server without data has nothing to lose, so it may speak before its registry is durable.
        let greeting = if has_data { Vec::new() } else { [&[0], registry.to_json().as_bytes()].concat() };
        let (greeted, copies) = Default::default();
        Ok(Some(Box::new(Self {
            registry,
            has_data,
            is_dirty: true,
            batches: 0,
            members_index: None,
            writing: None,
            greeting,
            greeted,
            copies,
        })))
    }

    /// Called after each step. Takes over the cluster's identity and members, as far as they are applied.
    pub(super) fn follow(&mut self, raft: &Raft<Bytes, Choice>, machine: &StateMachine) {
        if let Some(cluster) = machine.cluster() {
            self.is_dirty |= self.registry.set_cluster(cluster);
        }
        self.is_dirty |= self.registry.raise_level(machine.level());
        let index = raft.membership_index();
        if index <= raft.last_applied() && self.members_index.replace(index) != Some(index) {
            let members = raft.membership().members().iter().map(|member| member.id.0).collect();
            self.is_dirty |= self.registry.follow_members(index.0, members);
        }
    }

    /// Called for each batch, with the number of all batches of the log. Returns the write of the registry, if that has changed.
    pub(super) fn store(&mut self, log_batches: u64) -> Option<FileOperation> {
        self.batches += 1;
        if self.batches.is_multiple_of(RENEW_EVERY) {
            self.registry.renew();
        } else if !self.is_dirty {
            return None;
        }
        self.is_dirty = false;
        self.registry.set_batches(log_batches);
        let data = self.writing.insert(self.registry.to_json().into_bytes().into()).clone();
        Some(FileOperation::Write { file: REGISTRY_FILE, offset: 0, data })
    }

    /// The latest batch is durable.
    pub(super) fn stored(&mut self) {
        if let Some(json) = self.writing.take() {
            (self.has_data, self.greeting, self.greeted) = (true, [&[1], &*json].concat(), NodeSet::default());
        }
    }

    /// What the next message to `peer` carries. Empty if that peer was sent the latest greeting.
    pub(super) fn for_peer(&mut self, peer: NodeId) -> &[u8] {
        let greeted = self.greeted;
        self.greeted = greeted.with(peer);
        if greeted.contains(peer) { &[] } else { &self.greeting }
    }

    /// Judges the greeting of `peer`.
    ///
    /// # Errors
    /// If the server takes it for an impostor, or would accept one in its place.
    pub(super) fn receive(&mut self, peer: u64, greeting: &[u8]) -> Result<(), String> {
        let theirs = read(peer, &greeting[1..])?;
        let said = identity(&theirs, greeting[0] == 1);
        let (start, known) = (theirs.start(), self.registry.lineages().remove(&peer).map(|lineage| lineage.start));
        // A real connection ends with the run that has opened it.
        if known.is_some_and(|known| known.run != start.run && known.number >= start.number) {
            return Ok(());
        }
        match self.registry.judge(peer, &said, self.has_data) {
            Ok(()) => {}
            // Simulated operators add a removed server again with its data, and name a cluster before all have met.
            Err(Objection::Removed | Objection::OtherCluster { found: None, .. }) => return Ok(()),
            Err(objection) => return Err(format!("it refuses server {peer}, which is no impostor: {objection:?}")),
        }
        let is_new = self.registry.remember(peer, &said);
        // A run never loses its data, and its counter never falls.
        if let Some(known) = known.filter(|known| is_new && known.run == start.run)
            && self.registry.lineages().get(&peer).is_none_or(|now| now.start.number < known.number)
        {
            return Err(format!("a late greeting makes it forget what it knew of server {peer}"));
        }
        // A change of what a peer knows of others is not stored: each store would make new greetings.
        self.is_dirty |= is_new && known != Some(start);
        if is_new && said.has_data && self.has_data { self.try_impostors(peer, theirs, &said) } else { Ok(()) }
    }

    fn try_impostors(&mut self, peer: u64, theirs: Registry, said: &Identity) -> Result<(), String> {
        let started = |mut registry: Registry, has_data| {
            registry.begin(RunId(0), BTreeMap::new());
            identity(&registry, has_data)
        };
        let other = || Registry::new(peer, DirectoryId(0), Vec::new(), 0, &BTreeMap::new());
        let copy = self.copies.entry(peer).or_insert(theirs).clone();
        let impostors = [
            ("on an empty directory", Some(started(other(), false))),
            ("on another directory", Some(Identity { lineage: started(other(), true).lineage, ..said.clone() })),
            ("on an old copy", (copy.start().number < said.lineage.start.number).then(|| started(copy, true))),
            (
                "in another cluster",
                self.registry.cluster().map(|_| Identity { cluster: Some(ClusterId(0)), ..said.clone() }),
            ),
        ];
        // But it may come back on an empty directory, once it is removed and added again.
        let (mut later, mut members) = (self.registry.clone(), self.registry.members().clone());
        if members.remove(&peer) {
            later.follow_members(u64::MAX - 1, members);
            later.follow_members(u64::MAX, self.registry.members().clone());
            let refused = |objection| format!("it would refuse server {peer} after its replacement: {objection:?}");
            later.judge(peer, &started(other(), false), true).map_err(refused)?;
        }
        let is_accepted = |impostor: &Identity| self.registry.judge(peer, impostor, true).is_ok();
        match impostors.iter().find(|(_, impostor)| impostor.as_ref().is_some_and(is_accepted)) {
            Some((place, _)) => Err(format!("it would accept server {peer} {place}")),
            None => Ok(()),
        }
    }
}
