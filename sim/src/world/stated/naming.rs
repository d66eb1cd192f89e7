//! Which server of a host has printed a line, and of which cluster. A host mostly has one server, but one process may
//! run a whole cluster.

use std::sync::Arc;

use litemap::LiteMap;

use crate::base::{MAX_HOSTS, NodeId};
use crate::raft_facts::{Fact, Kind, Speaker};

#[derive(Clone, Debug, Default)]
pub(super) struct Naming {
    /// By group.
    names: LiteMap<Option<String>, Names>,
    /// How often the host has stated `new-cluster`.
    new_clusters: u64,
    /// The cluster that it has named last.
    cluster: Option<String>,
}

#[derive(Clone, Debug, Default)]
struct Names {
    /// All that its lines have had, each with true if the user has chosen it.
    all: Vec<(String, bool)>,
    /// The places of those in the lines of its latest process that has had any.
    current: Vec<usize>,
    /// True if that process has ended.
    are_old: bool,
}

impl Naming {
    pub(super) fn note_end_of_process(&mut self) {
        self.names.iter_mut().for_each(|(_, names)| names.are_old = true);
    }

    /// The groups of different clusters are different groups. All hosts of a run are meant to be in one cluster, so
    /// the ids that libraries print keep none apart.
    pub(super) fn add_cluster_to_group(&mut self, fact: &mut Fact) {
        self.new_clusters += u64::from(fact.kind == Kind::NewCluster);
        self.cluster = fact.stated_cluster().cloned().or(self.cluster.take());
        if self.new_clusters > 0 || self.cluster.is_some() {
            fact.group = Some(format!("{:?}", (self.new_clusters, &self.cluster, &fact.group)));
        }
    }

    /// Also returns true unless the process has named another server first. Lanes and faults follow only that one.
    pub(super) fn speaker(&mut self, node: NodeId, fact: &Fact) -> (Arc<Speaker>, bool) {
        let Names { all, current, are_old } = self.names.entry(fact.group.clone()).or_default();
        let named = fact.server.as_ref().map(|name| {
            let place = all.iter().position(|(known, _)| known == name).unwrap_or(all.len());
            all.extend((place == all.len()).then(|| (name.clone(), !fact.has_library_id)));
            current.retain(|_| !*are_old);
            current.extend(Some(place).filter(|place| !current.contains(place)));
            *are_old = false;
            place
        });
        let places = if named.is_some() { named.as_slice() } else { &current[..] };
        let speaker = Speaker {
            source: node.index(),
            sources: None,
            server: (places.len() < 2).then(|| node.index() + MAX_HOSTS * places.first().unwrap_or(&0)),
            names: places.iter().map(|place| all[*place].0.clone()).collect(),
            is_stated: matches!(places, [place] if all[*place].1),
        };
        (Arc::new(speaker), places.first() == current.first())
    }
}
