//! Maelstrom's protocol, with its workload `lin-kv`: a node reads and prints one JSON message on each line.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use sim::NodeId;

use super::{Answer, Ended, Reply, Request};
use crate::cluster::{Machine, Operation};

/// The errors after which an operation may still take effect are 0 (timeout), 13 (crash), and those that users define.
const DEFINITE_ERRORS: [u64; 8] = [1, 11, 12, 14, 20, 21, 22, 30];
const NOT_SUPPORTED: u64 = 10;
const KEY_DOES_NOT_EXIST: u64 = 20;
const PRECONDITION_FAILED: u64 = 22;
/// The client that sends `init`, and the machine's own probes.
const OWN_CLIENT: &str = "c0";
/// Each machine has a range of message ids, and within it one for each of its starts. Those of 21 machines fit into 31 bits.
const IDS_OF_NODE: u64 = 100_000_000;
const IDS_OF_START: u64 = 1_000_000;

pub(crate) struct Maelstrom {
    /// True once the running process has answered `init`.
    is_ready: bool,
    /// By their `msg_id`.
    open: BTreeMap<u64, Request>,
    last_id: u64,
}

/// What a line of a node is.
pub(crate) enum Printed {
    /// A reply to a client, or an empty line.
    Handled,
    ForNode(NodeId),
    /// A message to one of Maelstrom's services, such as `lin-kv`.
    ForService(String),
    NoMessage,
}

impl Maelstrom {
    /// For a machine that has started `boots` times.
    pub(crate) fn new(node: NodeId, boots: u32) -> Self {
        let last_id = u64::from(node.0) * IDS_OF_NODE + u64::from(boots) * IDS_OF_START % IDS_OF_NODE;
        Self { is_ready: false, open: BTreeMap::new(), last_id }
    }

    /// The first line for a process that has started.
    pub(crate) fn init(&mut self, machine: Machine<'_>) -> String {
        self.is_ready = false;
        let ids: Vec<String> = machine.servers().map(|node| machine.cluster.name(node)).collect();
        self.message(
            OWN_CLIENT,
            machine,
            json!({"type": "init", "node_id": machine.cluster.name(machine.node), "node_ids": ids}),
        )
    }

    fn message(&mut self, from: &str, machine: Machine<'_>, mut body: Value) -> String {
        self.last_id += 1;
        body["msg_id"] = self.last_id.into();
        json!({"id": self.last_id, "src": from, "dest": machine.cluster.name(machine.node), "body": body}).to_string()
    }

    /// The line for a request. `None` if the node cannot take it.
    pub(crate) fn begin(&mut self, request: Request, machine: Machine<'_>) -> Option<String> {
        let command = request.command();
        let body = match command.operation {
            _ if !self.is_ready => return None,
            Operation::Get => json!({"type": "read", "key": command.key}),
            Operation::Put => json!({"type": "write", "key": command.key, "value": command.value}),
            Operation::Delete => unreachable!("a cluster file with it is refused"),
            Operation::Cas => {
                json!({"type": "cas", "key": command.key, "from": command.expected, "to": command.value})
            }
        };
        let line =
            self.message(&request.id.map_or(OWN_CLIENT.to_owned(), |id| format!("c{}", id.client + 1)), machine, body);
        self.open.insert(self.last_id, request);
        Some(line)
    }

    /// Takes a line that a node has printed, or one that another node has printed for a client of this machine.
    pub(crate) fn take(&mut self, line: &str, machine: Machine<'_>, ended: &mut Ended) -> Printed {
        if line.is_empty() {
            return Printed::Handled;
        }
        let message: Value = serde_json::from_str(line).unwrap_or_default();
        let (Some(to), body @ Value::Object(_)) = (message["dest"].as_str(), &message["body"]) else {
            return Printed::NoMessage;
        };
        if let Some(node) = machine.node_named(to) {
            return Printed::ForNode(node);
        }
        if to.strip_prefix('c').is_none_or(|number| number.parse::<u64>().is_err()) {
            return Printed::ForService(to.to_owned());
        }
        let id = body["in_reply_to"].as_u64().unwrap_or(0);
        self.is_ready |= body["type"] == "init_ok";
        match self.open.remove(&id) {
            Some(request) => ended.push((request.clone(), reply(body, request.command().operation))),
            // A node may pass a request on, and let its leader answer the client.
            None if id / IDS_OF_NODE != self.last_id / IDS_OF_NODE
                && id / IDS_OF_NODE < machine.addresses.len() as u64 =>
            {
                return Printed::ForNode(NodeId((id / IDS_OF_NODE) as u8));
            }
            None => {}
        }
        Printed::Handled
    }

    pub(crate) fn advance(&mut self, now_ns: u64, ended: &mut Ended) {
        ended.extend(
            self.open
                .extract_if(.., |_, request| request.until_ns <= now_ns)
                .map(|(_, request)| (request, Reply::TIMEOUT)),
        );
    }

    pub(crate) fn deadline_ns(&self) -> Option<u64> {
        self.open.values().map(|request| request.until_ns).min()
    }
}

fn reply(body: &Value, operation: Operation) -> Reply {
    let code = body["code"].as_u64();
    Reply::Done(match (body["type"].as_str(), operation, code) {
        (Some("read_ok"), Operation::Get, _) => {
            Answer::Found((!body["value"].is_null()).then(|| body["value"].to_string()))
        }
        (Some("write_ok"), Operation::Put, _) | (Some("cas_ok"), Operation::Cas, _) => Answer::Written,
        (Some("error"), Operation::Get, Some(KEY_DOES_NOT_EXIST)) => Answer::Found(None),
        (Some("error"), Operation::Cas, Some(KEY_DOES_NOT_EXIST | PRECONDITION_FAILED)) => Answer::Mismatch,
        (Some("error"), _, Some(NOT_SUPPORTED)) => {
            return Reply::Invalid(format!(
                "says that it is not supported: see workload.operations\nthe reply: {body}"
            ));
        }
        (Some("error"), ..) => {
            return Reply::Error {
                text: body.to_string(),
                is_definite: code.is_some_and(|code| DEFINITE_ERRORS.contains(&code)),
            };
        }
        _ => return Reply::Invalid(format!("has the wrong type\nthe reply: {:.300}", body.to_string())),
    })
}
