//! The record of one event: what happened, on which node, why, and what it changed.

use std::fmt;
use std::sync::Arc;

use serde::{Serialize, Serializer};

use crate::base::logs::Lines;
use crate::base::{HostSet, Names, NodeId};
use crate::model::findings::Finding;
use crate::model::plan::Fault;
use crate::simulator::subject::{LogEntry, Observation, RequestId, Role, ShownClient};
use crate::simulator::trace::quotes::Quote;

/// The record of one event. In JSON Lines, one line.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Record {
    /// The number of the event, counted from 1. Event 0 is the start of the nodes.
    pub event: u64,
    /// The virtual time in nanoseconds.
    pub at_ns: u64,
    /// The node that it happened to. `None` for events of clients, operators and the plan.
    #[serde(serialize_with = "serialize_option_shown", skip_serializing_if = "Option::is_none")]
    pub node: Option<NodeId>,
    /// What happened.
    #[serde(flatten)]
    pub what: What,
    /// The event that caused this one: it sent the message, set the deadline or started the write, for example.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cause: Option<u64>,
    /// The visible changes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub changes: Vec<Change>,
    /// The messages that were sent, in order.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub sent: Vec<Sent>,
    /// What else a page shows.
    #[serde(skip)]
    #[doc(hidden)]
    pub details: Details,
    /// The hash of the run after the event.
    #[serde(skip)]
    #[doc(hidden)]
    pub hash: u64,
}

impl Record {
    /// The request that the event is about, if it is about one.
    #[doc(hidden)]
    pub fn request(&self) -> Option<RequestId> {
        match self.what {
            What::Ask(Request { client, number, .. })
            | What::Request(Request { client, number, .. })
            | What::Answer { client, number, .. }
            | What::GivesUp { client, number } => Some(RequestId { client, number }),
            _ => None,
        }
    }
}

/// What reports know of an event, beside the public fields of its record.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Details {
    /// The logs that have changed.
    pub logs: Vec<LogDetails>,
    /// The digest and the words of each command that a client sends.
    pub commands: Vec<(u64, String)>,
    /// For a protocol that shows only what it decides: the last position that no node had decided before, or 0.
    pub decided: u64,
    /// The node of each write that has started, without writes that take no time.
    pub writes: Vec<NodeId>,
    /// The subject's short description of the event's message, from `Subject::meaning_in_words`.
    pub meaning: Option<String>,
    /// What nodes say that they are doing now.
    pub statuses: Vec<(NodeId, String)>,
    /// The links that are blocked from now on. `None` where nothing has changed.
    pub blocked: Option<Vec<(NodeId, NodeId)>>,
    /// What nodes have logged.
    pub lines: Lines,
    /// The names of the hosts. Only the record of the start has them.
    pub(crate) names: Names,
    /// The signature of the run's failure, and its finding. Only the record of the start has them.
    pub finding: Found,
    /// The server that a client machine asks in this event.
    pub asked_server: Option<NodeId>,
    /// What client programs have noted about requests.
    pub notes: Vec<(RequestId, String)>,
    /// The fault of the plan that the event injects.
    pub fault: Option<Box<ShownFault>>,
    /// True if the run enters another phase in this event, or the moment that a fault was waiting for has come.
    pub is_turning_point: bool,
    /// True if the node gets an operator's request while no earlier one is open on it.
    pub is_only_operation: bool,
    /// True if the event carries out an `Order` of a script.
    pub is_by_script: bool,
    /// The servers that the failover stops in this event.
    pub stopped: HostSet,
    /// True if a fault has taken effect inside a node, for example because `buggify` has returned true.
    pub has_inner_fault: bool,
    /// The node and its system call, if faults have waited for that call.
    pub awaited_call: Option<String>,
    /// True if the messages of the run are packets. Only the record of the start says so.
    pub has_packets: bool,
    /// True if the roles and logs of the run come from facts in log lines. Only the record of the start says so.
    pub has_raft_facts: bool,
    /// The nodes whose process has ended in this event, so that the role from their log lines no longer holds. Apply
    /// this before the event's `changes`.
    pub ended_roles: HostSet,
    /// The number of events just before this one whose records were [dropped](super::Thinning). Outdated events, which
    /// no timeline counts, are not among them.
    pub left_out_before: usize,
}

/// The finding of a failed run, stored in record 0. All values compare equal. Otherwise two runs with different
/// failures would already differ in record 0, and not in the event where they diverge.
#[derive(Clone, Debug, Default)]
pub struct Found {
    pub signed: Option<Box<(String, Finding)>>,
    /// The log lines that the finding quotes, if it is a contradiction between Raft facts.
    pub quotes: Box<[Arc<Quote>]>,
}

impl Eq for Found {}

impl PartialEq for Found {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

/// A fault with the hosts that it has hit.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ShownFault {
    pub fault: Fault,
    /// Its description without times.
    pub title: String,
}

/// The log of a node after an event.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogDetails {
    pub node: NodeId,
    /// The first index at which the log has changed, and the terms of its entries from there on. `None` where no entry
    /// has changed.
    pub changed: Option<(u64, Vec<u64>)>,
    /// The digests of these entries. Empty if the log is known only from log lines.
    pub digests: Vec<u64>,
    /// The index of the last entry that the node has applied.
    pub applied: u64,
    /// The index of the last entry on its disk.
    pub durable: u64,
}

impl LogDetails {
    /// The term and the digest of the entry at `index`, if that is among the new ones.
    pub fn entry(&self, index: u64) -> Option<(u64, Option<u64>)> {
        let (from, terms) = self.changed.as_ref()?;
        let place = index.checked_sub(*from)? as usize;
        Some((*terms.get(place)?, self.digests.get(place).copied()))
    }
}

/// What [`What::Waits`] says of a write that waits because the disk is stalled. The node itself goes on.
pub(crate) const STALLED_WRITE: &str = "a write on a stalled disk";

/// What happened in an event.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum What {
    /// The nodes start.
    Begins,
    /// A message reached a node.
    Delivery(Message),
    /// A message was dropped on arrival.
    Drop {
        /// The message.
        #[serde(flatten)]
        message: Message,
        /// The reason.
        why: &'static str,
    },
    /// A message is held back by a clog or a hold, and may arrive later.
    Held(Message),
    /// An event waits, because its node is paused or the node's disk is stalled.
    Waits {
        /// The kind of event, in words.
        says: &'static str,
    },
    /// A node's clock has reached the node's deadline.
    Timer,
    /// A write has become durable.
    Written,
    /// A write has failed.
    WriteFails {
        /// The error that the node gets.
        error: String,
    },
    /// A write would complete now, but the node has crashed since. The crash has decided what is left of it.
    StaleWrite,
    /// A client sends a request.
    Ask(Request),
    /// A request has arrived at a node.
    Request(Request),
    /// A client gets an answer.
    Answer {
        /// The client.
        client: u16,
        /// The number of the request among those of the client.
        number: u32,
        /// The answer, in words.
        says: String,
    },
    /// A client stops waiting for an answer.
    GivesUp {
        /// The client.
        client: u16,
        /// The number of the request among those of the client.
        number: u32,
    },
    /// A fault begins to wait for its moment.
    FaultWaits {
        /// The number of the fault in the plan, from 0.
        number: usize,
        /// The moment, in words.
        says: String,
    },
    /// A fault is injected.
    Fault {
        /// The number of the fault in the plan, from 0.
        number: usize,
        /// The fault, in words.
        says: String,
    },
    /// A fault is over.
    FaultEnds {
        /// The number of the fault in the plan, from 0.
        number: usize,
        /// The fault, in words.
        says: String,
    },
    /// An operator asks for something.
    Operation {
        /// The number of the operation in the plan, from 0.
        number: usize,
        /// The operation, in words.
        says: String,
        /// True if there was no leader to ask.
        is_dropped: bool,
    },
    /// The faults end, and the recovery phase begins.
    Heals,
    /// An event that no longer has an effect, such as the timeout of a request that has been answered.
    Lapses,
}

/// A message between nodes.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Message {
    /// The sender.
    #[serde(serialize_with = "serialize_shown")]
    pub from: NodeId,
    /// The receiver.
    #[serde(serialize_with = "serialize_shown")]
    pub to: NodeId,
    /// The name of its type, from [`Subject::MESSAGE_KINDS`](crate::Subject::MESSAGE_KINDS).
    pub message: &'static str,
    /// The message, in words.
    pub says: String,
}

/// A client's request on its way to a node.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Request {
    /// The client.
    pub client: u16,
    /// The number of the request among those of the client.
    pub number: u32,
    /// The node that the request is sent to.
    #[serde(serialize_with = "serialize_shown")]
    pub to: NodeId,
    /// The command, in words.
    pub says: String,
    /// True if the request gets no further: it is lost on the way, or the node is down or cut off.
    pub is_lost: bool,
}

/// A message that a node sent.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Sent {
    /// The receiver.
    #[serde(serialize_with = "serialize_shown")]
    pub to: NodeId,
    /// The name of its type.
    pub message: &'static str,
    /// The message, in words.
    pub says: String,
    /// The number of copies that are under way. 0 if the network has lost the message.
    pub copies: u8,
}

/// One change that an event made.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
#[serde(tag = "change", rename_all = "snake_case")]
pub enum Change {
    /// The visible state of a Raft node has changed.
    State(StateChange),
    /// A node went down.
    Crashes {
        /// The node.
        #[serde(serialize_with = "serialize_shown")]
        node: NodeId,
    },
    /// A node has started again.
    Starts {
        /// The node.
        #[serde(serialize_with = "serialize_shown")]
        node: NodeId,
    },
    /// A node is paused.
    Pauses {
        /// The node.
        #[serde(serialize_with = "serialize_shown")]
        node: NodeId,
    },
    /// A paused node continues.
    GoesOn {
        /// The node.
        #[serde(serialize_with = "serialize_shown")]
        node: NodeId,
    },
    /// A remark in words.
    Remark {
        /// The remark.
        says: String,
    },
}

/// The changes in the visible state of a node. Fields are `None` where nothing has changed.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct StateChange {
    /// The node.
    #[serde(serialize_with = "serialize_shown")]
    pub node: NodeId,
    /// The new role. Role and term are both given if one of them has changed, unless a log line names only the role.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub role: Option<Role>,
    /// The new term.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub term: Option<u64>,
    /// The node that it votes for now.
    #[serde(serialize_with = "serialize_option_shown", skip_serializing_if = "Option::is_none")]
    pub voted_for: Option<NodeId>,
    /// The first index at which its log has changed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub log_from: Option<u64>,
    /// The new last index of its log.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_index: Option<u64>,
    /// The number of entries that were removed from its log, from `log_from` on.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dropped: Option<u64>,
    /// The new commit index.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub commit_index: Option<u64>,
    /// The last index that its new snapshot covers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub snapshot_index: Option<u64>,
    /// The new configuration, in words.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub membership: Option<String>,
}

fn serialize_option_shown<T: fmt::Display, S: Serializer>(value: &Option<T>, serializer: S) -> Result<S::Ok, S::Error> {
    match value {
        Some(value) => serializer.collect_str(value),
        None => serializer.serialize_none(),
    }
}

fn serialize_shown<T: fmt::Display, S: Serializer>(value: &T, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(value)
}

impl StateChange {
    #[doc(hidden)]
    pub fn none(node: NodeId) -> Self {
        Self {
            node,
            role: None,
            term: None,
            voted_for: None,
            log_from: None,
            last_index: None,
            dropped: None,
            commit_index: None,
            snapshot_index: None,
            membership: None,
        }
    }

    /// The difference between two observations of `node`. `None` where there is none.
    /// The logs are given without their first `kept` entries, which are equal.
    pub(crate) fn between(
        node: NodeId,
        kept: usize,
        (before, log_before): (&Observation, &[LogEntry]),
        (now, log): (&Observation, &[LogEntry]),
    ) -> Option<Self> {
        let (vote_before, vote) = (before.term_and_vote, now.term_and_vote);
        let is_new_role = before.role != now.role || vote_before.term != vote.term;
        let same = log_before.iter().zip(log).take_while(|(one, other)| one == other).count();
        let is_new_log = same < log_before.len() || same < log.len();
        let change = Self {
            node,
            role: is_new_role.then_some(now.role),
            term: is_new_role.then_some(vote.term),
            voted_for: vote.voted_for.filter(|_| vote_before != vote),
            log_from: is_new_log.then_some((kept + same) as u64 + 1),
            last_index: is_new_log.then_some(now.last_index),
            dropped: (same < log_before.len()).then_some((log_before.len() - same) as u64),
            commit_index: (before.commit_index != now.commit_index).then_some(now.commit_index),
            snapshot_index: (before.snapshot_index != now.snapshot_index).then_some(now.snapshot_index),
            membership: now.membership.filter(|_| before.membership != now.membership).map(|all| all.to_string()),
        };
        let is_any = is_new_role
            || change.voted_for.is_some()
            || is_new_log
            || change.commit_index.is_some()
            || change.snapshot_index.is_some()
            || change.membership.is_some();
        is_any.then_some(change)
    }

    /// True if the log entry at `index` was added, replaced or removed.
    #[must_use]
    #[doc(hidden)]
    pub fn changes_entry(&self, index: u64) -> bool {
        self.log_from.is_some_and(|from| from <= index) && self.log_reach().is_some_and(|last| index <= last)
    }

    /// The last index at which the log has changed. Removed entries may have reached further than the new ones.
    fn log_reach(&self) -> Option<u64> {
        let from = self.log_from?;
        Some(self.last_index?.max(from + self.dropped.unwrap_or(0) - 1))
    }
}

impl Change {
    /// The node that has changed. `None` for a remark.
    #[must_use]
    pub fn node(&self) -> Option<NodeId> {
        match self {
            Self::State(StateChange { node, .. })
            | Self::Crashes { node }
            | Self::Starts { node }
            | Self::Pauses { node }
            | Self::GoesOn { node } => Some(*node),
            Self::Remark { .. } => None,
        }
    }
}

impl Record {
    /// The change in the visible state of `node`, if there is one.
    #[must_use]
    #[doc(hidden)]
    pub fn state_change(&self, node: NodeId) -> Option<&StateChange> {
        self.changes.iter().find_map(|change| match change {
            Change::State(state) if state.node == node => Some(state),
            _ => None,
        })
    }

    /// True if the event happened to `node` or changed it.
    #[must_use]
    pub fn concerns(&self, node: NodeId) -> bool {
        self.node == Some(node) || self.changes.iter().any(|change| change.node() == Some(node))
    }

    /// What happened and on which node, in words.
    #[must_use]
    pub fn happening(&self) -> String {
        match (&self.what, self.node) {
            (
                What::Timer | What::Written | What::WriteFails { .. } | What::StaleWrite | What::Waits { .. },
                Some(node),
            ) => {
                format!("{node} {}", self.what)
            }
            _ => self.what.to_string(),
        }
    }

    /// The changes in words. Empty where there are none.
    #[must_use]
    pub fn changes_in_words(&self) -> String {
        let words: Vec<String> = self.changes.iter().map(ToString::to_string).collect();
        words.join("; ")
    }
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ──▶ {}  {}", self.from, self.to, self.says)
    }
}

impl What {
    /// True for the start or end of a fault, an operator's request, and the end of all faults.
    #[doc(hidden)]
    pub fn is_turning_point(&self) -> bool {
        matches!(self, Self::Fault { .. } | Self::FaultEnds { .. } | Self::Operation { .. } | Self::Heals)
    }
}

impl fmt::Display for What {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Begins => f.write_str("the nodes start"),
            Self::Delivery(message) => message.fmt(f),
            Self::Drop { message: Message { from, to, says, .. }, why } => {
                write!(f, "{from} ──✗ {to}  {says}  ({why})")
            }
            Self::Held(Message { from, to, says, .. }) => write!(f, "{from} ──┤ {to}  {says}  (held)"),
            Self::Waits { says: STALLED_WRITE } => f.write_str("disk is stalled, a write waits"),
            Self::Waits { says } => write!(f, "stands still, {says} waits"),
            Self::Timer => f.write_str("timer fires"),
            Self::Written => f.write_str("write is durable"),
            Self::WriteFails { error } => write!(f, "write fails ({error})"),
            Self::StaleWrite => f.write_str("write was interrupted by the crash"),
            Self::Ask(Request { client, to, says, is_lost, .. }) => {
                write!(f, "{} asks {to}  {says}{}", ShownClient(*client), if *is_lost { "  (lost)" } else { "" })
            }
            Self::Request(Request { client, to, says, is_lost, .. }) => {
                if *is_lost {
                    return write!(f, "{} ──✗ {to}  (down or cut off)", ShownClient(*client));
                }
                write!(f, "{} ──▶ {to}  {says}", ShownClient(*client))
            }
            Self::Answer { client, says, .. } => write!(f, "{} ◀──  {says}", ShownClient(*client)),
            Self::GivesUp { client, number } => {
                write!(f, "{} gives up request {}", ShownClient(*client), u64::from(*number) + 1)
            }
            Self::FaultWaits { says, .. } => write!(f, "FAULT waits: {says}"),
            Self::Fault { says, .. } => write!(f, "FAULT {says}"),
            Self::FaultEnds { says, .. } => write!(f, "FAULT ENDS {says}"),
            Self::Operation { says, is_dropped, .. } => {
                write!(f, "OPERATION {says}{}", if *is_dropped { "  (dropped, nobody leads)" } else { "" })
            }
            Self::Heals => f.write_str("THE FAULTS END"),
            Self::Lapses => f.write_str("(an outdated event)"),
        }
    }
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::State(change) => change.fmt(f),
            Self::Crashes { node } => write!(f, "{node} crashes"),
            Self::Starts { node } => write!(f, "{node} starts"),
            Self::Pauses { node } => write!(f, "{node} stands still"),
            Self::GoesOn { node } => write!(f, "{node} goes on"),
            Self::Remark { says } => f.write_str(says),
        }
    }
}

impl fmt::Display for StateChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut parts = Vec::new();
        if let Some(role) = self.role {
            let role = match role {
                Role::Follower => "follower",
                Role::PreCandidate => "pre-candidate",
                Role::Candidate => "candidate",
                Role::Leader => "LEADER",
            };
            parts.push(self.term.map_or(role.to_owned(), |term| format!("{role} in t{term}")));
        }
        if let Some(candidate) = self.voted_for {
            parts.push(format!("votes {candidate}"));
        }
        if let (Some(from), Some(last)) = (self.log_from, self.last_index) {
            parts.push(match self.dropped {
                None => format!("log to {last}"),
                Some(_) if last < from => format!("log cut to {last}"),
                Some(_) => format!("log cut to {}, then to {last}", from - 1),
            });
        }
        if let Some(index) = self.commit_index {
            parts.push(format!("commit {index}"));
        }
        if let Some(index) = self.snapshot_index {
            parts.push(format!("snapshot to {index}"));
        }
        if let Some(membership) = &self.membership {
            parts.push(format!("configuration {membership}"));
        }
        write!(f, "{}: {}", self.node, parts.join(", "))
    }
}

impl fmt::Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (ms, us) = (self.at_ns / 1_000_000, self.at_ns / 1_000 % 1_000);
        let what = self.happening();
        write!(f, "{ms:>7}.{us:03} ms {:>6}  {what}", self.event)?;
        if !self.changes.is_empty() {
            let pad = 64usize.saturating_sub(what.chars().count());
            write!(f, "{:pad$}  => {}", "", self.changes_in_words())?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entries(terms: &[u64]) -> Vec<LogEntry> {
        terms.iter().map(|term| LogEntry { term: *term, digest: 0 }).collect()
    }

    #[test]
    fn a_log_that_is_cut_and_grows_to_the_same_length_has_changed() {
        let seen = Observation { last_index: 3, ..Observation::default() };
        let (before, now) = (entries(&[1, 1, 1]), entries(&[1, 2, 2]));
        let change = StateChange::between(NodeId(0), 0, (&seen, &before), (&seen, &now)).expect("a change");
        assert_eq!((change.log_from, change.last_index, change.dropped), (Some(2), Some(3), Some(2)));
        assert!(change.changes_entry(2) && change.changes_entry(3) && !change.changes_entry(1));
        assert!(!change.changes_entry(4));
        assert_eq!(StateChange::between(NodeId(0), 0, (&seen, &now), (&seen, &now)), None);
    }

    #[test]
    fn an_entry_that_is_gone_has_changed_too() {
        let log = entries(&[1, 1, 1]);
        let at = |last_index| Observation { last_index, ..Observation::default() };
        let change = StateChange::between(NodeId(0), 0, (&at(3), &log), (&at(1), &log[..1])).expect("a change");
        assert!(change.changes_entry(3) && !change.changes_entry(4));
        assert_eq!(change.to_string(), "n1: log cut to 1");
    }
}
