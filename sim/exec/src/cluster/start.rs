//! How a run begins: from empty disks, or from those that the set-up has saved.

use std::path::Path;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use sim::subject::Deployment;
use sim::{Choice, NodeId};

use super::tasks::Given;
use super::{Cluster, Description, Role, Task, Workload};

/// One in so many seeds is a first start.
pub(crate) const FIRST_START_ONE_IN: u64 = 8;
/// The default time for becoming ready is so many timeouts, and at least `SHORTEST_WAIT_NS`.
const WAIT_IN_TIMEOUTS: u64 = 100;
const SHORTEST_WAIT_NS: u64 = 60_000_000_000;

/// The key `ready`. With `true` or a task, each server must also answer a read.
#[derive(Clone, Debug, Serialize)]
#[serde(untagged)]
pub(crate) enum Ready {
    Waits(bool),
    Task(Task),
}

impl<'de> Deserialize<'de> for Ready {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(match deserializer.deserialize_any(Given::Switch(true))? {
            Given::Switch(waits) => Self::Waits(waits),
            Given::Task(task) => Self::Task(task),
        })
    }
}

/// The seeds that start from empty disks, and whose faults do not wait until the cluster is ready.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum FirstStarts {
    None,
    Some,
    All,
}

/// How one run begins.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Start {
    /// From empty disks, and the plan begins at once. For a file that has no set-up and does not wait.
    #[default]
    Timed,
    /// From the saved disks. The plan begins when the cluster is ready.
    Saved,
    /// From empty disks. The plan begins when the commands of the set-up have ended.
    First,
    /// The run that makes the saved disks. Once the cluster is ready, its servers shut down, from the last to the first.
    SetUp,
}

impl Description {
    /// True if the file has a set-up, or a probe.
    pub(crate) fn waits_until_ready(&self) -> bool {
        matches!(self.ready, Some(Ready::Waits(true) | Ready::Task(_)))
            || !self.setup.is_empty()
            || !self.cluster_setup.is_empty()
            || self.role.iter().any(|role| !role.setup.is_empty() || role.ready.is_some())
    }

    pub(crate) fn ready_task(&self) -> Option<&Task> {
        if let Some(Ready::Task(task)) = &self.ready { Some(task) } else { None }
    }

    pub(crate) fn ready_within_ns(&self) -> u64 {
        self.ready_within.map_or((WAIT_IN_TIMEOUTS * self.timeout.0).max(SHORTEST_WAIT_NS), |time| time.0)
    }
}

impl Cluster {
    pub(crate) fn with_start(&self, start: Start) -> Self {
        self.changed(|cluster| cluster.start = start)
    }

    /// The same settings without what a seed chooses for its clients and operations, so that seeds share a set-up.
    pub(crate) fn for_set_up(&self) -> Self {
        let workload = Workload {
            clients: Some(self.0.workload.machines().max(3).into()),
            machines: Some(0),
            keys: 1,
            hot_keys: None,
            value_bytes: 0,
            read_percent: None,
            operations: None,
            ..self.0.workload.clone()
        };
        let servers = self.changed(|cluster| {
            (cluster.workload.command, cluster.operation, cluster.check) = (None, Vec::new(), Vec::new());
        });
        servers.changed(|cluster| {
            cluster.chosen.retain(|name, _| servers.0.uses_choice(name));
            (cluster.workload, cluster.timer_slack, cluster.read_time, cluster.begins_after) =
                (workload, None, None, None);
        })
    }

    /// The same settings for one seed.
    pub(super) fn draw_start(&self, choice: &mut Choice) -> Self {
        if !self.0.waits_until_ready() {
            return self.clone();
        }
        // The other seeds stay the same if first starts are switched off.
        let is_drawn = choice.below(FIRST_START_ONE_IN) == 0;
        self.with_start(match self.0.first_starts {
            Some(FirstStarts::All) => Start::First,
            Some(FirstStarts::Some) | None if is_drawn => Start::First,
            _ => Start::Saved,
        })
    }

    pub(crate) fn deployment(&self) -> Deployment {
        let (cluster, mut deployment) = (&self.0, Deployment::default());
        if !cluster.names.is_empty() || cluster.client_machines() > 0 {
            deployment.names = (0..cluster.machines()).map(|node| cluster.name(NodeId(node))).collect();
        }
        let machines_of = |role: &Role| (0..cluster.nodes).map(NodeId).filter(|node| role.has(*node)).collect();
        deployment.roles = cluster.role.iter().map(|role| (role.name.clone(), machines_of(role))).collect();
        deployment.file = cluster.origin.file.as_ref().map(|name| Path::new(&cluster.dir).join(name));
        deployment.choices = cluster.choices_in_words();
        deployment.alternatives.clone_from(&cluster.alternatives);
        deployment.real_files = Some(cluster.inputs.clone());
        deployment.client_hosts = cluster.client_machines();
        (deployment.workload, deployment.has_checks) = (cluster.workload.calls(), !cluster.check.is_empty());
        deployment.has_watches = cluster.workload.watch;
        deployment.ready_within =
            (cluster.start != Start::Timed).then(|| Duration::from_nanos(cluster.ready_within_ns()));
        sim::__private::look_for_livelocks(&mut deployment, cluster.storm_after());
        sim::__private::describe_clients(&mut deployment, cluster.asked().len() < cluster.nodes.into());
        // No machine starts with a wrong pattern.
        cluster.raft.iter().for_each(|raft| _ = raft.add_to(&mut deployment));
        deployment.remark = match cluster.start {
            Start::First => " (in a first start)",
            Start::SetUp => " (in the set-up)",
            Start::Timed | Start::Saved => "",
        };
        deployment
    }
}
