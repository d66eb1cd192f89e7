//! The events of a run, as the page reads them.

pub(super) mod excerpt;

use std::collections::BTreeMap;

use litemap::LiteMap;
use serde::Serialize;

use sim_engine::base::NodeId;
use sim_engine::base::logs::Lines;
use sim_engine::model::plan::{Effect, Fault};
use sim_engine::simulator::subject::{RequestId, Role};
use sim_engine::simulator::trace::{Change, Message, Record, Request, What};

/// An event. Nodes and clients are given by index, from 0.
#[derive(Serialize, Default)]
pub(super) struct Event {
    /// For a gap, the number of events that it stands for.
    #[serde(skip_serializing_if = "Option::is_none")]
    left_out: Option<usize>,
    /// In the first event: true if roles come from log lines, so that a node may have none.
    #[serde(skip_serializing_if = "is_false")]
    has_raft_facts: bool,
    /// The virtual time in ns.
    at: u64,
    kind: &'static str,
    /// What happened, for people.
    words: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    node: Option<usize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    cause: Option<u64>,
    /// The sender and the receiver of a message.
    #[serde(skip_serializing_if = "Option::is_none")]
    link: Option<(usize, usize)>,
    /// The type of a message.
    #[serde(skip_serializing_if = "Option::is_none")]
    message: Option<&'static str>,
    /// The client and the number of its request.
    #[serde(skip_serializing_if = "Option::is_none")]
    request: Option<(u16, u32)>,
    /// The key that the request is about.
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<u64>,
    /// True for a request that reaches no node.
    #[serde(skip_serializing_if = "is_false")]
    is_lost: bool,
    /// The number of a fault in the plan.
    #[serde(skip_serializing_if = "Option::is_none")]
    fault: Option<usize>,
    /// The planned duration of a fault in ns. Some faults end without an event.
    #[serde(skip_serializing_if = "Option::is_none")]
    lasts: Option<u64>,
    /// The nodes whose disks a fault stalls.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    stalls: Vec<usize>,
    /// The node of each write that starts.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    writes: Vec<usize>,
    /// The changes, for people.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    changes: Vec<String>,
    /// What nodes have logged.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    lines: Vec<String>,
    /// The changes in the state of nodes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    states: Vec<State>,
    /// The messages that were sent and lost at once: the receiver, and what the message says.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    lost: Vec<(usize, String)>,
    /// The links that are blocked from now on, if they have changed.
    #[serde(skip_serializing_if = "Option::is_none")]
    blocked: Option<Vec<(usize, usize)>>,
}

/// A change in the state of a node. Fields are left out where nothing has changed.
#[derive(Clone, Serialize, Default)]
struct State {
    node: usize,
    #[serde(skip_serializing_if = "Option::is_none")]
    is_up: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    is_paused: Option<bool>,
    /// With facts of Raft, an empty role and the term 0 are unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    role: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    term: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    vote: Option<usize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    commit: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    snapshot: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    members: Option<String>,
    /// Changes of the log, in order. From an index on, it has entries with these terms and no more.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    logs: Vec<(u64, Vec<u64>)>,
    /// After a gap, the whole log: each term with its number of entries.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    terms: Vec<(u64, usize)>,
    #[serde(skip_serializing_if = "Option::is_none")]
    applied: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    durable: Option<u64>,
    /// What the node says that it is doing.
    #[serde(skip_serializing_if = "Option::is_none")]
    status: Option<String>,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
fn is_false(value: &bool) -> bool {
    !value
}

impl Event {
    /// `keys` has the key of each request.
    pub(super) fn of(record: &Record, keys: &BTreeMap<RequestId, u64>) -> Self {
        let mut event = Self {
            has_raft_facts: record.details.has_raft_facts,
            at: record.at_ns,
            words: record.happening(),
            node: record.node.map(NodeId::index),
            cause: record.cause,
            changes: record.changes.iter().map(ToString::to_string).collect(),
            lines: log_lines(record),
            states: states(record),
            writes: record.details.writes.iter().map(|node| node.index()).collect(),
            lost: record
                .sent
                .iter()
                .filter(|sent| sent.copies == 0)
                .map(|sent| (sent.to.index(), sent.says.clone()))
                .collect(),
            blocked: record
                .details
                .blocked
                .as_ref()
                .map(|links| links.iter().map(|(from, to)| (from.index(), to.index())).collect()),
            ..Self::default()
        };
        event.add_what(&record.what);
        event.key = event.request.and_then(|(client, number)| keys.get(&RequestId { client, number }).copied());
        if let Some(shown) = &record.details.fault {
            event.add_fault(&shown.fault);
        } else if matches!(record.what, What::Fault { .. }) {
            // An order of a script. The lanes show how long it has an effect.
            event.lasts = Some(1);
        }
        event
    }

    fn add_fault(&mut self, fault: &Fault) {
        self.lasts = Some(fault.lasts_ns());
        match fault.effect {
            // A hold gets no bar. It lasts long, and would take the row of a fault that breaks something.
            Effect::Hold { .. } => self.kind = "hold",
            Effect::StallDisk => self.stalls = fault.hosts.iter().map(NodeId::index).collect(),
            _ => {}
        }
    }

    fn add_what(&mut self, what: &What) {
        self.kind = match what {
            What::Begins => "begins",
            What::Delivery(message) => self.with_message("delivery", message),
            What::Drop { message, .. } => self.with_message("drop", message),
            What::Held(message) => self.with_message("held", message),
            What::Waits { .. } => "waits",
            What::Timer => "timer",
            What::Written => "written",
            What::WriteFails { .. } => "write_fails",
            What::StaleWrite => "stale_write",
            What::Ask(request) => self.with_request("ask", request),
            What::Request(request) => self.with_request("request", request),
            What::Answer { client, number, .. } => {
                self.request = Some((*client, *number));
                "answer"
            }
            What::GivesUp { client, number } => {
                self.request = Some((*client, *number));
                "gives_up"
            }
            What::FaultWaits { number, .. } => self.with_fault("fault_waits", *number),
            What::Fault { number, .. } => self.with_fault("fault", *number),
            What::FaultEnds { number, .. } => self.with_fault("fault_ends", *number),
            What::Operation { .. } => "operation",
            What::Heals => "heals",
            What::Lapses => "lapses",
        };
    }

    fn with_message(&mut self, kind: &'static str, message: &Message) -> &'static str {
        self.link = Some((message.from.index(), message.to.index()));
        self.message = Some(message.message);
        kind
    }

    fn with_request(&mut self, kind: &'static str, request: &Request) -> &'static str {
        self.request = Some((request.client, request.number));
        self.node = Some(request.to.index());
        self.is_lost = request.is_lost;
        kind
    }

    fn with_fault(&mut self, kind: &'static str, number: usize) -> &'static str {
        self.fault = Some(number);
        kind
    }
}

/// What nodes have logged, after a note on lines that are missing.
fn log_lines(record: &Record) -> Vec<String> {
    let Lines { kept, dropped, why_missing } = &record.details.lines;
    let mut lines: Vec<String> = why_missing.iter().map(|why| format!("({why})")).collect();
    if *dropped > 0 {
        lines.push(format!("({dropped} log lines were not kept)"));
    }
    lines.extend(kept.iter().map(ToString::to_string));
    lines
}

/// The changes in the state of nodes, one for each node that has changed.
fn states(record: &Record) -> Vec<State> {
    let mut states: LiteMap<usize, State> = LiteMap::new();
    let mut of = |node: NodeId, change: &dyn Fn(&mut State)| {
        let node = node.index();
        change(states.entry(node).or_insert_with(|| State { node, ..State::default() }));
    };
    record.details.ended_roles.iter().for_each(|node| of(node, &|state| state.role = Some("")));
    for change in &record.changes {
        match change {
            Change::State(change) => of(change.node, &|state| {
                state.role = change.role.map(name_of_role).or(state.role);
                state.term = change.term.or(change.role.map(|_| 0)).or(state.term);
                state.vote = change.voted_for.map(NodeId::index).or(state.vote);
                state.commit = change.commit_index.or(state.commit);
                state.snapshot = change.snapshot_index.or(state.snapshot);
                state.members = change.membership.clone().or(state.members.take());
            }),
            Change::Crashes { node } => of(*node, &|state| state.is_up = Some(false)),
            Change::Starts { node } => of(*node, &|state| state.is_up = Some(true)),
            Change::Pauses { node } => of(*node, &|state| state.is_paused = Some(true)),
            Change::GoesOn { node } => of(*node, &|state| state.is_paused = Some(false)),
            Change::Remark { .. } => {}
        }
    }
    for log in &record.details.logs {
        of(log.node, &|state| {
            state.logs.extend(log.changed.clone());
            (state.applied, state.durable) = (Some(log.applied), Some(log.durable));
        });
    }
    for (node, status) in &record.details.statuses {
        of(*node, &|state| state.status = Some(status.clone()));
    }
    states.into_iter().map(|(_, state)| state).collect()
}

fn name_of_role(role: Role) -> &'static str {
    match role {
        Role::Follower => "follower",
        Role::PreCandidate => "pre-candidate",
        Role::Candidate => "candidate",
        Role::Leader => "leader",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sim_engine::base::node::NodeSet;

    #[test]
    fn a_stall_names_the_nodes_that_it_struck() {
        let mut event = Event::default();
        event.add_fault(&Fault::new(NodeSet(0b110), Effect::StallDisk, 5));
        assert_eq!((event.stalls, event.lasts), (vec![1, 2], Some(5)));
    }
}
