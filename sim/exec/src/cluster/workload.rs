//! The table `[workload]` of a cluster file.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::Headers;

/// What clients ask for, and how they say it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Workload {
    /// Tells it from the other workloads of its file.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) name: Option<String>,
    /// The name of one of `sim`'s workloads. By default, `register`.
    pub(crate) kind: Option<String>,
    /// The names of its guarantees.
    #[serde(default)]
    pub(crate) promises: Vec<String>,
    pub(crate) protocol: Protocol,
    pub(crate) port: Option<u16>,
    /// The user's client program.
    pub(crate) command: Option<String>,
    /// True if one copy of it takes several calls at once.
    #[serde(default)]
    pub(crate) concurrent: bool,
    /// True if it reads a log by watches, and not by polls.
    #[serde(default)]
    pub(crate) watch: bool,
    /// Templates for the requests.
    pub(crate) get: Option<String>,
    pub(crate) put: Option<String>,
    pub(crate) cas: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) delete: Option<String>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) headers: Headers,
    /// A reply in HTTP whose body contains one of these texts has this meaning, whatever its status is.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) bodies: BTreeMap<Meaning, Vec<String>>,
    /// JSON pointers into the body of a reply.
    pub(crate) value_at: Option<String>,
    pub(crate) swapped_at: Option<String>,
    #[serde(default)]
    pub(crate) base64: bool,
    /// An error or an invalid reply that contains one of these texts says that the request has had no effect.
    #[serde(default)]
    pub(crate) refusals: Vec<String>,
    /// Which operations clients ask for. By default, those that the protocol has or that have a template.
    pub(crate) operations: Option<Vec<Operation>>,
    /// Those that the file has, and this run leaves out.
    #[serde(skip)]
    pub(super) switched_off: Vec<Operation>,
    /// By default, the seed of a dense run chooses.
    pub(super) clients: Option<u16>,
    #[serde(default = "default_keys")]
    pub(crate) keys: u16,
    /// How many of the linearizable registers are in use. Most clients write one of the others in their first request.
    /// By default, all or what the seed of a dense run chooses.
    pub(crate) hot_keys: Option<u16>,
    /// The share of reads among the requests for linearizable registers. By default, 50 or what the seed of a dense run chooses.
    pub(crate) read_percent: Option<u8>,
    /// Values are padded to this length.
    #[serde(default)]
    pub(crate) value_bytes: u32,
    /// In a dense run, the seed chooses a length up to this one.
    pub(super) most_value_bytes: Option<u32>,
    #[serde(default)]
    pub(crate) served_by: ServedBy,
    /// The ids of the servers that clients ask. By default, all.
    pub(crate) nodes: Option<Vec<u8>>,
    /// The number of machines for clients. Without any, clients run on those of the servers. By default,
    /// `server/trial.rs` chooses.
    pub(crate) machines: Option<u8>,
}

fn default_keys() -> u16 {
    8
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Protocol {
    Redis,
    Http,
    Maelstrom,
    Program,
    /// The file has no workload, and so no clients. Only the facts of a Raft are checked.
    #[default]
    None,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Operation {
    Get,
    Put,
    Cas,
    Delete,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Meaning {
    /// The key has no value.
    Missing,
    /// A compare-and-set has found another value.
    Mismatch,
    /// The request has had no effect.
    Refused,
    /// It may have had its effect.
    Error,
}

impl Meaning {
    fn applies_to(self, operation: Operation) -> bool {
        match self {
            Self::Missing => operation != Operation::Put,
            Self::Mismatch => operation == Operation::Cas,
            Self::Refused | Self::Error => true,
        }
    }
}

/// The nodes that must carry out requests after the faults.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum ServedBy {
    #[default]
    All,
    /// Any one node. The others must still reply.
    Leader,
    /// The others get no requests.
    First,
}

impl Workload {
    pub(crate) fn has_clients(&self) -> bool {
        self.protocol != Protocol::None
    }

    pub(crate) fn machines(&self) -> u8 {
        self.machines.unwrap_or(0)
    }

    pub(crate) fn clients(&self) -> u16 {
        self.clients.unwrap_or(3)
    }

    /// The name of the workload, as `sim` spells it.
    pub(crate) fn kind(&self) -> String {
        self.kind.as_deref().unwrap_or("register").trim().to_lowercase().replace(['_', ' '], "-")
    }

    /// `None` for linearizable registers, which have calls of their own, with compare-and-set.
    pub(crate) fn calls(&self) -> Option<sim::workload::Workload> {
        let is_plain =
            self.kind() == "register" && self.promises.iter().all(|name| name.eq_ignore_ascii_case("linearizable"));
        let named = sim::workload::Workload::named(&self.kind(), &self.promises).ok().filter(|_| !is_plain);
        named.map(|workload| workload.keys(self.keys.max(1)))
    }

    /// False for a client program that chooses its server itself.
    pub(crate) fn names_server(&self) -> bool {
        self.command.as_ref().is_none_or(|command| command.contains("{server}"))
    }

    pub(crate) fn operations(&self) -> &[Operation] {
        use Operation::{Cas, Delete, Get, Put};
        match (&self.operations, self.cas.is_some() || self.protocol == Protocol::Maelstrom, self.delete.is_some()) {
            (Some(operations), ..) => operations,
            (None, true, true) => &[Get, Put, Cas, Delete],
            (None, true, false) => &[Get, Put, Cas],
            (None, false, true) => &[Get, Put, Delete],
            (None, false, false) => &[Get, Put],
        }
    }

    /// The names of the operations on linearizable registers that the file has, whatever this run leaves out.
    pub(crate) fn declared_operations(&self) -> Vec<&'static str> {
        let name = |operation: &Operation| match operation {
            Operation::Get => "get",
            Operation::Put => "put",
            Operation::Cas => "cas",
            Operation::Delete => "delete",
        };
        match self.calls() {
            Some(_) => Vec::new(),
            None => self.operations().iter().chain(&self.switched_off).map(name).collect(),
        }
    }

    pub(super) fn switch_off(&mut self, operation: Operation) {
        self.switched_off.extend(self.operations().contains(&operation).then_some(operation));
        self.operations = Some(self.operations().iter().copied().filter(|other| *other != operation).collect());
    }

    pub(crate) fn is_refusal(&self, reply: &str) -> bool {
        self.refusals.iter().any(|refusal| reply.contains(refusal))
    }

    /// That of the longest text which `body` contains, among the meanings that `operation` can have. The empty text
    /// stands for an empty body.
    pub(crate) fn meaning_of(&self, body: &str, operation: Operation) -> Option<Meaning> {
        let possible = self.bodies.iter().filter(|(meaning, _)| meaning.applies_to(operation));
        let rules = possible.flat_map(|(meaning, texts)| texts.iter().map(|text| (text, *meaning)));
        let fitting = rules.filter(|(text, _)| body.contains(*text) && text.is_empty() == body.trim().is_empty());
        fitting.max_by_key(|(text, _)| text.len()).map(|(_, meaning)| meaning)
    }

    pub(crate) fn template(&self, operation: Operation) -> Option<&str> {
        let is_redis = self.protocol == Protocol::Redis;
        match operation {
            Operation::Get => self.get.as_deref().or(is_redis.then_some("GET {key}")),
            Operation::Put => self.put.as_deref().or(is_redis.then_some("SET {key} {value}")),
            Operation::Cas => self.cas.as_deref(),
            Operation::Delete => self.delete.as_deref().or(is_redis.then_some("DEL {key}")),
        }
    }
}
