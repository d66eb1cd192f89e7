//! The details that all reports of a stall share. They are not part of a signature, so shrinking can change them.

use std::fmt::Write;

use crate::base::{HostSet, NodeId};
use crate::simulator::subject::{AnyAdapter, AnyNode};
use crate::simulator::world::{NEVER, Observer, Simulator};

/// The lines of `tasks`, without the ids of threads. Those differ between machines.
fn without_ids(tasks: &[String]) -> impl Iterator<Item = &str> {
    let lines = tasks.iter().flat_map(|task| task.lines());
    lines.map(|line| line.strip_prefix("thread ").map_or(line, |rest| rest.trim_start_matches(char::is_numeric)))
}

impl<O: Observer> Simulator<O> {
    /// The current bound, for a report.
    pub(super) fn describe_bound(&self) -> String {
        format!("{} ms", self.bound_ns() / 1_000_000)
    }

    /// Lines for a report: which `silent` nodes look deadlocked, which lines servers keep printing, and which tasks
    /// wait.
    pub(super) fn describe_stall(&self, adapter: &dyn AnyAdapter, silent: HostSet) -> String {
        let mut detail = String::new();
        let is_idle = |node: &NodeId| self.hosts[*node].writes.is_empty() && self.alarms.at_ns[node.index()] == NEVER;
        let idle: HostSet = self.cluster.members(silent).filter(is_idle).collect();
        if !idle.is_empty() {
            let _ = write!(detail, "\nThis looks like a deadlock: no timer and no write is pending on {idle:?}.");
        }
        let broken = self.hosts_broken_by_scripts();
        if !broken.is_empty() {
            let _ = write!(detail, "\nThe script has not ended its faults on {broken:?}, so they last.");
        }
        detail + &self.most_frequent_lines() + &self.waiting_tasks(adapter, self.recovery.working, silent)
    }

    /// Lines for a report that list the waiting tasks of `nodes`, the `silent` nodes first.
    pub(crate) fn waiting_tasks(&self, adapter: &dyn AnyAdapter, nodes: HostSet, silent: HostSet) -> String {
        let mut detail = String::new();
        // Nodes with the same tasks share a line, with the thread ids of the first node.
        let mut lines: Vec<(HostSet, Vec<String>)> = Vec::new();
        for node in self.cluster.members(silent).chain(self.cluster.members(nodes.difference(silent))) {
            let tasks = self.cluster.node(adapter, node).map(AnyNode::waiting_tasks).unwrap_or_default();
            match lines.iter_mut().find(|(_, known)| without_ids(known).eq(without_ids(&tasks))) {
                Some((nodes, _)) => *nodes = nodes.with(node),
                None if tasks.is_empty() => {}
                None => lines.push((HostSet::default().with(node), tasks)),
            }
        }
        if !lines.is_empty() {
            let _ = write!(detail, "\n{}:", self.cluster.subject.platform.stalled_heading);
        }
        for (nodes, tasks) in lines {
            let _ = write!(detail, "\n- on {nodes:?}: {}", tasks.join(", "));
        }
        detail
    }
}
