//! The processes that machines run, and which machines there are.

use std::collections::BTreeMap;

use nix::sys::signal::Signal;
use serde::{Deserialize, Serialize};
use sim::{FaultClass, NodeId};

use super::{Description, ServedBy, Span, Start, Task, Workload};

/// A process that some machines run. A file without roles has one, whose keys are at its top.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Role {
    pub(crate) name: String,
    /// The ids of its machines. By default, all.
    pub(crate) nodes: Option<Vec<u8>>,
    pub(crate) command: String,
    pub(crate) upgrade: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) rejoin: Option<String>,
    #[serde(default)]
    pub(crate) extra: BTreeMap<String, String>,
    pub(crate) bootstrap: Option<String>,
    #[serde(default)]
    pub(crate) setup: Vec<String>,
    pub(crate) ready: Option<Task>,
    #[serde(default)]
    pub(crate) files: BTreeMap<String, String>,

    // The top of the file has the defaults for these.
    pub(crate) peer: Option<String>,
    #[serde(default)]
    pub(crate) env: BTreeMap<String, String>,
    pub(crate) stop_signal: Option<String>,
    pub(crate) kill_after: Option<Span>,
    pub(crate) may_exit: Option<bool>,
}

/// The name of the role in a file that has none.
const ONLY_ROLE: &str = "the server";

impl Role {
    pub(crate) fn has(&self, node: NodeId) -> bool {
        self.nodes.as_ref().is_none_or(|ids| ids.contains(&(node.0 + 1)))
    }

    /// The signal that asks it to shut down. `None` if the file names one that does not exist.
    pub(crate) fn stop_signal(&self) -> Option<Signal> {
        let name = self.stop_signal.as_deref().unwrap_or("TERM").to_uppercase();
        format!("SIG{}", name.trim_start_matches("SIG")).parse().ok()
    }
}

impl Description {
    /// All roles, with the defaults of the file filled in.
    pub(crate) fn roles(&self) -> Vec<Role> {
        let only = Role {
            name: ONLY_ROLE.to_owned(),
            nodes: None,
            command: self.command.clone().unwrap_or_default(),
            upgrade: self.upgrade.clone(),
            rejoin: self.rejoin.clone(),
            extra: self.extra.clone(),
            bootstrap: self.bootstrap.clone(),
            setup: Vec::new(),
            ready: None,
            files: BTreeMap::new(),
            peer: None,
            env: BTreeMap::new(),
            stop_signal: None,
            kill_after: None,
            may_exit: None,
        };
        let with_defaults = |role: Role| Role {
            peer: role.peer.or_else(|| Some(self.peer.clone())),
            env: self.env.clone().into_iter().chain(role.env).collect(),
            stop_signal: role.stop_signal.or_else(|| self.stop_signal.clone()),
            kill_after: role.kill_after.or(self.kill_after),
            may_exit: role.may_exit.or(Some(self.may_exit)),
            ..role
        };
        if self.role.is_empty() { vec![only] } else { self.role.clone() }.into_iter().map(with_defaults).collect()
    }

    /// The number of machines that run only clients. They come after the servers.
    pub(crate) fn client_machines(&self) -> u8 {
        if self.start == Start::SetUp { 0 } else { self.workload.machines() }
    }

    /// The numbers of client machines that suit the file, the best first. Empty only if the file is invalid.
    pub(crate) fn possible_client_machines(&self) -> Vec<u8> {
        let mut all = match self.workload.machines {
            Some(given) => vec![given],
            // The class `client_partition` is for clients beside the servers.
            None if self.workload.has_clients() && !self.faults.names(FaultClass::ClientPartition) => vec![1, 0],
            None => vec![0],
        };
        let with = |count: u8| Workload { machines: Some(count), ..self.workload.clone() };
        all.retain(|count| Self { workload: with(*count), ..self.clone() }.check().is_ok());
        all
    }

    pub(crate) fn machines(&self) -> u8 {
        self.nodes.saturating_add(self.client_machines())
    }

    pub(crate) fn is_client(&self, node: NodeId) -> bool {
        self.client_machines() > 0 && node.0 >= self.nodes
    }

    /// The host name of a machine.
    pub(crate) fn name(&self, node: NodeId) -> String {
        match self.names.get(usize::from(node.0)) {
            Some(name) => name.clone(),
            None if self.is_client(node) => format!("client{}", node.0 - self.nodes + 1),
            None => format!("n{}", node.0 + 1),
        }
    }

    /// The servers that clients send requests to.
    pub(crate) fn asked(&self) -> Vec<NodeId> {
        let mut ids = self.workload.nodes.clone().unwrap_or_else(|| (1..=self.nodes).collect());
        ids.truncate(if self.workload.served_by == ServedBy::First { 1 } else { ids.len() });
        ids.into_iter().map(|id| NodeId(id - 1)).collect()
    }
}
