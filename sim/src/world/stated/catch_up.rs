//! After the faults, each server must reach what any has applied, [without new
//! requests](crate::Options::catches_up_when_idle). A request would make a leader send what it has forgotten to.

use litemap::LiteMap;

use crate::base::{HostSet, NodeId};
use crate::findings::Finding;
use crate::raft_facts::{Fact, Kind};
use crate::world::{Observer, Simulator};

#[derive(Clone, Debug, Default)]
struct Group {
    /// The highest index that was applied before the faults ended, and by which server. A snapshot does not count,
    /// since it may end with an entry that servers apply silently.
    goal: Option<(u64, NodeId)>,
    /// Each server that has stated any fact, with the last index that it has applied or installed.
    reached: LiteMap<NodeId, u64>,
    /// The servers whose index is that of an earlier process.
    restarted: HostSet,
    /// The highest index that each has reached since the faults ended.
    highest: LiteMap<NodeId, u64>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct CatchUp {
    groups: LiteMap<Option<String>, Group>,
    /// The servers that must catch up. `None` until the faults end.
    servers: Option<HostSet>,
    has_advanced: bool,
}

impl CatchUp {
    /// Called when the process of `node` has ended.
    pub(super) fn note_end(&mut self, node: NodeId) {
        self.groups.iter_mut().for_each(|(_, group)| group.restarted = group.restarted.with(node));
    }

    pub(super) fn note(&mut self, node: NodeId, fact: &Fact) {
        let group = self.groups.entry(fact.group.clone()).or_default();
        let reached = group.reached.entry(node).or_default();
        if let (Kind::Applied | Kind::Snapshot, Some(index)) = (fact.kind, fact.index) {
            // A server that restarts may begin anew. A snapshot of its own is behind what it has applied.
            let is_anew = fact.kind == Kind::Applied || group.restarted.contains(node);
            *reached = if is_anew { index } else { index.max(*reached) };
            group.restarted = group.restarted.without(node);
            if fact.kind == Kind::Applied && self.servers.is_none() {
                group.goal = group.goal.max(Some((index, node)));
            } else if let (Some(_), Some((goal, _))) = (self.servers, group.goal) {
                let highest = group.highest.entry(node).or_default();
                self.has_advanced |= *highest < index.min(goal);
                *highest = index.max(*highest);
            }
        }
    }
}

impl<O: Observer> Simulator<O> {
    /// Called when the faults have ended on `nodes`. Returns true if requests must wait for a server that lags.
    pub(in crate::world) fn begin_catch_up(&mut self, nodes: HostSet) -> bool {
        let is_wanted = self.cluster.subject.options.catches_up_when_idle;
        let Some(stated) = self.stated.as_mut().filter(|_| is_wanted) else { return false };
        let nodes = nodes.difference(self.links.cut_by_scripts());
        // A server may refuse damaged files.
        let damages = self.cluster.schedule.faults().filter(|fault| fault.effect.loses_durable_data());
        stated.catch_up.servers = Some(damages.fold(nodes, |nodes, fault| nodes.difference(fault.hosts)));
        stated.checker.results.counts.catch_ups = stated
            .catch_up
            .groups
            .values()
            .any(|it| it.goal.is_some() && it.reached.keys().any(|node| nodes.contains(*node)))
            .into();
        self.find_lagging_server().is_some()
    }

    /// True if a server has come closer to the goal than ever since the faults ended. It is true once for each advance.
    pub(in crate::world) fn take_advance(&mut self) -> bool {
        self.stated.as_mut().is_some_and(|stated| std::mem::take(&mut stated.catch_up.has_advanced))
    }

    /// True if all servers of each group have stated the same index.
    pub(in crate::world) fn have_servers_caught_up(&self) -> bool {
        let is_level = |group: &Group| group.reached.values().min() == group.reached.values().max();
        self.stated.as_ref().is_none_or(|stated| stated.catch_up.groups.values().all(is_level))
    }

    pub(in crate::world) fn find_lagging_server(&self) -> Option<Finding> {
        let CatchUp { groups, servers, .. } = &self.stated.as_ref()?.catch_up;
        groups.values().find_map(|Group { goal, reached, .. }| {
            let ((index, other), servers) = ((*goal)?, (*servers)?);
            let (&node, &applied) = reached.iter().find(|(node, own)| servers.contains(**node) && **own < index)?;
            Some(Finding::LagsWhenIdle { node, applied, other, index })
        })
    }
}
