//! Which server of a host has printed a line, and of which cluster. A host mostly has one server, but one process may
//! run a whole cluster.

use std::sync::Arc;

use litemap::LiteMap;

use crate::raft_facts::{Fact, Kind};
use sim_engine::base::{MAX_HOSTS, NodeId};
use sim_engine::simulator::trace::quotes::Speaker;

#[derive(Clone, Debug, Default)]
pub(super) struct Naming {
    /// By group.
    names: LiteMap<Option<String>, Names>,
    /// How often the host has stated `new-cluster`.
    new_clusters: u64,
    /// The cluster that it has named last.
    cluster: Option<String>,
}

/// The names that the servers of one group have on one host.
#[derive(Clone, Debug, Default)]
struct Names {
    /// Every name that has appeared in the host's lines, and whether the user has chosen it rather than a library.
    all: Vec<(String, bool)>,
    /// The indexes in `all` of the names that the latest process with any names has used.
    current: Vec<usize>,
    /// True if that process has ended.
    are_old: bool,
}

impl Naming {
    pub(super) fn note_end_of_process(&mut self) {
        self.names.iter_mut().for_each(|(_, names)| names.are_old = true);
    }

    /// Adds the cluster to the group of `fact`, so that the groups of different clusters stay apart. Only a cluster
    /// that the host states explicitly counts. The cluster ids that libraries print do not, since all hosts of a run
    /// are meant to be in one cluster.
    pub(super) fn add_cluster_to_group(&mut self, fact: &mut Fact) {
        self.new_clusters += u64::from(fact.kind == Kind::NewCluster);
        self.cluster = fact.stated_cluster().cloned().or(self.cluster.take());
        if self.new_clusters > 0 || self.cluster.is_some() {
            fact.group = Some(format!("{:?}", (self.new_clusters, &self.cluster, &fact.group)));
        }
    }

    /// Returns the server that has stated `fact`, and whether it is the first server that this process has named. Lanes
    /// and faults follow only that one.
    pub(super) fn speaker(&mut self, node: NodeId, fact: &Fact) -> (Arc<Speaker>, bool) {
        let Names { all, current, are_old } = self.names.entry(fact.group.clone()).or_default();
        let named = fact.server.as_ref().map(|name| {
            let index = all.iter().position(|(known, _)| known == name).unwrap_or(all.len());
            if index == all.len() {
                all.push((name.clone(), !fact.has_library_id));
            }
            if *are_old {
                current.clear();
                *are_old = false;
            }
            if !current.contains(&index) {
                current.push(index);
            }
            index
        });
        // A line without a name may come from any server of the current process.
        let indexes = if named.is_some() { named.as_slice() } else { &current[..] };
        let speaker = Speaker {
            source: node.index(),
            sources: None,
            // A number that is unique across hosts and names. `None` if several servers could have printed the line.
            server: (indexes.len() < 2).then(|| node.index() + MAX_HOSTS * indexes.first().unwrap_or(&0)),
            names: indexes.iter().map(|index| all[*index].0.clone()).collect(),
            is_stated: matches!(indexes, [index] if all[*index].1),
        };
        (Arc::new(speaker), indexes.first() == current.first())
    }
}
