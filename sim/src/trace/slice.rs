//! The causal slice of a failure: the few events of a run that led to it.
//!
//! The search starts at the failing event and goes backwards. It follows a message to the event that sent it, and a
//! request to the client. Of what happened on a node before, it takes only the events that gave the node its role and
//! its term, its last configuration, and the log entries that the violation names. If a history is not
//! linearizable, the search also starts at the operations that the violation lists, and at the writes of their values.
//!
//! It does not follow a deadline to the event that set it. Otherwise every heartbeat would be in the slice.
//!
//! Nodes without the roles of a Raft show no state, so any earlier event on such a node may matter. Their slice takes all
//! those events, with their causes, if they are few. That is usual for a shrunk run.

use std::collections::BTreeSet;

use super::timeline::has_roles;
use super::{Change, Message, Record, StateChange, What};
use crate::base::{Failure, FailureKind, HostSet, MAX_HOSTS, NodeId};
use crate::subject::{RequestId, Role};

/// A slice takes the whole past of nodes without roles only if it then has at most this many events.
const LONGEST_PAST: usize = 30;

/// The events that led to a failure, by number.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Slice {
    events: BTreeSet<u64>,
}

/// The nodes, terms and indexes that the text of a violation names.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
struct Named {
    nodes: HostSet,
    terms: BTreeSet<u64>,
    indexes: BTreeSet<u64>,
    /// True if the violation is about a node that has heard from a leader.
    is_about_hearing: bool,
}

impl Slice {
    /// The slice for `failure`. `records` are those of the failed run.
    #[must_use]
    pub fn of(records: &[Record], failure: &Failure) -> Self {
        let Some(last) = records.get(failure.event as usize).or(records.last()) else { return Self::default() };
        let mut named = Named::find_in(&failure.detail);
        let nodes = || NodeId::all(MAX_HOSTS as u8);
        let is_standstill = failure.kind == FailureKind::Liveness;
        if (is_standstill || failure.checker == "invariant" && failure.detail.starts_with("at the end"))
            && !has_roles(records)
            && let Some(events) = super::stall::events(records)
        {
            return Self { events };
        }
        if is_standstill {
            // No single event is to blame. So all nodes matter, with the events that brought them into their state.
            named.nodes = HostSet::all(MAX_HOSTS as u8);
        }
        if named.terms.is_empty() {
            let terms = last.node.into_iter().chain(nodes().filter(|node| named.nodes.contains(*node)));
            named.terms.extend(terms.filter_map(|node| term_at(records, node, last.event)));
        }
        let mut search = Search { records, named, is_standstill, found: BTreeSet::new(), open: Vec::new() };
        search.add(last.event);
        let named_nodes = search.named.nodes;
        for node in nodes().filter(|node| named_nodes.contains(*node)) {
            search.add_history(node, last.event + 1);
        }
        for index in search.named.indexes.clone() {
            // The checker compared the failing node with the first commit of that index, so that event matters too.
            let is_first = |record: &&Record| record.changes.iter().any(|change| commits(change, index));
            search.add_found(records.iter().find(is_first));
        }
        if failure.checker == crate::trace::history::NAME {
            failure.detail.lines().skip(1).for_each(|line| search.add_operation(line, last.event));
        }
        if search.named.is_about_hearing {
            search.add_messages_of_leaders(last);
        }
        if is_standstill {
            search.add_found(records.iter().rev().find(|record| record.what == What::Heals));
        }
        search.run();
        if !has_roles(records) {
            search.add_whole_past();
        }
        if is_standstill {
            search.add_last_messages(&failure.detail);
        }
        search.add_partitions();
        if !super::names_in(records).all().is_empty() {
            search.found.extend(super::stall::faults_and_end(records, last));
        }
        Self { events: search.found }
    }

    /// True if the slice contains `event`.
    #[must_use]
    pub fn contains(&self, event: u64) -> bool {
        self.events.contains(&event)
    }

    /// The number of events in the slice.
    #[must_use]
    pub fn len(&self) -> usize {
        self.events.len()
    }

    /// True if the run did not fail.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.events.is_empty()
    }

    /// The events, in order.
    pub fn events(&self) -> impl Iterator<Item = u64> {
        self.events.iter().copied()
    }
}

struct Search<'a> {
    records: &'a [Record],
    named: Named,
    /// True for a run in which nothing happens any more. Many messages are then sent without any effect, and events
    /// without an effect are not followed.
    is_standstill: bool,
    found: BTreeSet<u64>,
    /// Events that are found, but whose causes are not.
    open: Vec<u64>,
}

impl<'a> Search<'a> {
    fn add(&mut self, event: u64) {
        // Event 0, the start of the nodes, leads to everything, so it says nothing.
        if event > 0 && self.found.insert(event) {
            self.open.push(event);
        }
    }

    fn add_found(&mut self, record: Option<&Record>) {
        if let Some(record) = record {
            self.add(record.event);
        }
    }

    fn run(&mut self) {
        while let Some(event) = self.open.pop() {
            let records = self.records;
            let Some(record) = records.get(event as usize) else { continue };
            if self.is_standstill && record.changes.is_empty() {
                continue;
            }
            let has_sender = matches!(
                record.what,
                What::Delivery(_)
                    | What::Written
                    | What::WriteFails { .. }
                    | What::Request(_)
                    | What::Answer { .. }
                    | What::FaultEnds { .. }
            );
            if let Some(cause) = record.cause.filter(|_| has_sender) {
                self.add(self.skip_write(cause));
            }
            let changed = record.changes.iter().filter_map(Change::node);
            let concerned = record.node.into_iter().chain(changed).fold(HostSet::default(), HostSet::with);
            for node in concerned.iter() {
                self.add_history(node, event);
                self.add_counted_messages(node, record);
            }
        }
    }

    /// Adds every event that can have influenced those found so far. Adds none if they are too many.
    fn add_whole_past(&mut self) {
        let mut past = self.found.clone();
        // The nodes with a later event in `past`.
        let mut nodes = HostSet::default();
        for record in self.records.iter().skip(1).rev() {
            let reaches_node = !matches!(record.what, What::Drop { .. } | What::Held(_) | What::Waits { .. });
            let changed = record.changes.iter().filter_map(Change::node);
            let concerned: Vec<NodeId> = record.node.filter(|_| reaches_node).into_iter().chain(changed).collect();
            if past.contains(&record.event) || concerned.iter().any(|node| nodes.contains(*node)) {
                past.insert(record.event);
                past.extend(record.cause.filter(|cause| *cause > 0));
                nodes = concerned.into_iter().fold(nodes, HostSet::with);
            }
            if past.len() > LONGEST_PAST {
                return;
            }
        }
        self.found = past;
    }

    /// If `event` is only the completion of a write, returns the event that started the write.
    fn skip_write(&self, event: u64) -> u64 {
        match self.records.get(event as usize) {
            Some(Record { what: What::Written, cause: Some(cause), changes, .. }) if changes.is_empty() => *cause,
            _ => event,
        }
    }

    /// Adds the events before `event` that explain the state of `node`: its last change to a term that the violation
    /// names, its last change of configuration, the last changes to the named log entries, and the latest crash and
    /// restart.
    fn add_history(&mut self, node: NodeId, event: u64) {
        let before = &self.records[..(event as usize).min(self.records.len())];
        let terms = &self.named.terms;
        let entered_named_term = before.iter().rev().find(|record| {
            record.state_change(node).and_then(|state| state.term).is_some_and(|term| terms.contains(&term))
        });
        // The configuration decides what a quorum is, so its last change matters.
        let configured = before.iter().rev().find(|record| {
            !starts(record, node) && record.state_change(node).is_some_and(|state| state.membership.is_some())
        });
        let mut matters: Vec<&Record> = entered_named_term.into_iter().chain(configured).collect();
        for index in &self.named.indexes {
            let of_entry = before
                .iter()
                .rev()
                .find(|record| record.state_change(node).is_some_and(|state| state.changes_entry(*index)));
            matters.extend(of_entry);
            for counted in [|state: &StateChange| state.commit_index, |state: &StateChange| state.snapshot_index] {
                matters.extend(before.iter().rev().find(|record| reaches(before, record, node, counted, *index)));
            }
        }
        // Crashes after that change of term may have lost data that was not durable. The last two records are the
        // latest crash and restart.
        let since = entered_named_term.map_or(0, |record| record.event);
        let is_restart = |record: &&Record| {
            record.changes.iter().any(
                |change| matches!(change, Change::Crashes { node: who } | Change::Starts { node: who } if *who == node),
            )
        };
        let recent = before.iter().rev().take_while(|record| record.event > since);
        matters.extend(recent.filter(is_restart).take(2));
        let events: Vec<u64> = matters.iter().map(|record| record.event).collect();
        events.into_iter().for_each(|event| self.add(event));
    }

    /// If `node` became leader or committed because of a message, adds the other votes or acknowledgements that
    /// counted: the last message of the same type from each other sender, since `node` took its role.
    fn add_counted_messages(&mut self, node: NodeId, record: &Record) {
        let What::Delivery(last) = &record.what else { return };
        let Some(state) = record.state_change(node) else { return };
        let leads = state.role == Some(Role::Leader);
        let commits = state.commit_index.is_some_and(|commit| self.named.indexes.iter().any(|index| *index <= commit));
        if !leads && !commits || record.node != Some(node) {
            return;
        }
        let mut senders = HostSet::default().with(last.from);
        let mut counted = Vec::new();
        for earlier in self.records[..record.event as usize].iter().rev() {
            if let What::Delivery(message) = &earlier.what
                && message.to == node
                && message.message == last.message
                && !senders.contains(message.from)
            {
                senders = senders.with(message.from);
                counted.push(earlier.event);
            }
            if earlier.state_change(node).is_some_and(|state| state.role.is_some()) {
                break;
            }
        }
        counted.into_iter().for_each(|event| self.add(event));
    }

    /// For each term that the violation names, adds the last message that the failing node got from the leader of that
    /// term.
    fn add_messages_of_leaders(&mut self, last: &Record) {
        let before = &self.records[..last.event as usize];
        for term in self.named.terms.clone() {
            let leads = |record: &Record, node| {
                record
                    .state_change(node)
                    .is_some_and(|state| state.role == Some(Role::Leader) && state.term == Some(term))
            };
            let elected = before.iter().find_map(|record| {
                let node = record.changes.iter().filter_map(Change::node).find(|node| leads(record, *node))?;
                Some((node, record.event))
            });
            let Some((leader, since)) = elected else { continue };
            let is_from_leader = |record: &&Record| {
                let What::Delivery(message) = &record.what else { return false };
                record.node == last.node && message.from == leader && record.event > since
            };
            self.add_found(before.iter().rfind(is_from_leader));
        }
    }

    /// Adds the arrival and the answer of the operation in `line`, and those of the request that wrote its value. Leaves out
    /// events after `until`. In `client 3 #4 [7, 9] get ─▶ <2-1>`, these are the events 7 and 9, and request 1 of client 2.
    fn add_operation(&mut self, line: &str, until: u64) {
        let span = line.split_once('[').and_then(|(_, rest)| rest.split_once(']')).map_or("", |(span, _)| span);
        let own = span.split(", ").filter_map(|event| event.parse().ok());
        let is_of_writer = |record: &&Record| {
            let request = record.request().map(RequestId::shown);
            request.is_some_and(|(client, number)| line.ends_with(&format!("<{client}-{number}>")))
        };
        let of_writer = self.records.iter().filter(is_of_writer).filter_map(|record| match record.what {
            What::Request(_) => Some(record.event),
            What::Answer { .. } => record.cause,
            _ => None,
        });
        own.chain(of_writer).filter(|event| *event <= until).for_each(|event| self.add(event));
    }

    /// Adds the last message of each kind that the stuck node has sent or got after the faults, without their causes. That node
    /// is the first that `detail` names.
    fn add_last_messages(&mut self, detail: &str) {
        let mut named = detail.split(|c: char| !c.is_ascii_alphanumeric()).map(|word| Named::find_in(word).nodes);
        let Some(stuck) = named.find(|nodes| !nodes.is_empty()) else { return };
        let mut kinds = Vec::new();
        for record in self.records.iter().rev().take_while(|record| record.what != What::Heals) {
            if let What::Delivery(Message { from, to, message, .. }) = record.what
                && (stuck.contains(from) || stuck.contains(to))
                && !kinds.contains(&(from, to, message))
            {
                kinds.push((from, to, message));
                self.found.insert(record.event);
            }
        }
    }

    /// Adds the faults that kept messages of the slice from arriving.
    fn add_partitions(&mut self) {
        let mut active: Vec<(usize, u64)> = Vec::new();
        let mut struck = BTreeSet::new();
        for record in self.records {
            match &record.what {
                What::Fault { number, .. } if record.changes.is_empty() => active.push((*number, record.event)),
                What::FaultEnds { number, .. } => active.retain(|(fault, _)| fault != number),
                What::Drop { why: "cut off", .. } if record.cause.is_some_and(|cause| self.found.contains(&cause)) => {
                    struck.extend(active.iter().map(|(_, event)| *event));
                }
                _ => {}
            }
        }
        self.found.extend(struck);
    }
}

/// The term that `node` had after `event`.
fn term_at(records: &[Record], node: NodeId, event: u64) -> Option<u64> {
    let until = &records[..(event as usize + 1).min(records.len())];
    until.iter().rev().find_map(|record| record.state_change(node)?.term)
}

fn commits(change: &Change, index: u64) -> bool {
    matches!(change, Change::State(state) if state.commit_index.is_some_and(|commit| commit >= index))
}

/// True if `node` starts in `record`.
fn starts(record: &Record, node: NodeId) -> bool {
    record.changes.iter().any(|change| matches!(change, Change::Starts { node: who } if *who == node))
}

/// True if `record` raises the number that `counted` returns for `node` from below `index` to `index` or higher.
fn reaches(
    records: &[Record],
    record: &Record,
    node: NodeId,
    counted: fn(&StateChange) -> Option<u64>,
    index: u64,
) -> bool {
    let earlier = records[..record.event as usize].iter().rev();
    let before =
        earlier.map_while(|record| (!starts(record, node)).then(|| record.state_change(node).and_then(counted)));
    record.state_change(node).and_then(counted).is_some_and(|count| count >= index)
        && before.flatten().next().unwrap_or(0) < index
}

impl Named {
    /// Finds the nodes, terms and indexes in `text`, which is written as the checkers write it.
    fn find_in(text: &str) -> Self {
        let mut named = Self { is_about_hearing: text.contains("heard"), ..Self::default() };
        let words: Vec<&str> =
            text.split(|c: char| !c.is_ascii_alphanumeric()).filter(|word| !word.is_empty()).collect();
        for (place, word) in words.iter().enumerate() {
            let number = |prefix| word.strip_prefix(prefix).and_then(|digits| digits.parse::<u64>().ok());
            if let Some(node @ 1..) = number("n").filter(|node| *node <= MAX_HOSTS as u64) {
                named.nodes = named.nodes.with(NodeId(node as u8 - 1));
            } else if let Some(term) = number("t") {
                named.terms.insert(term);
            } else if let Some(number) = number("") {
                match place.checked_sub(1).map(|before| words[before]) {
                    Some("term" | "terms") => named.terms.insert(number),
                    Some("entry" | "entries" | "index" | "to" | "at" | "from" | "match") => {
                        named.indexes.insert(number)
                    }
                    _ if words[place + 1..].starts_with(&["were", "committed"]) => named.indexes.insert(number),
                    _ => continue,
                };
            }
        }
        named
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::trace::Details;

    /// A run without roles, in which each event is the delivery of a message: its receiver, and the event that sent it.
    fn slice_of_deliveries(deliveries: impl IntoIterator<Item = (u8, u64)>) -> Vec<u64> {
        let record = |(event, (to, cause)): (u64, (u8, u64))| Record {
            event,
            at_ns: event,
            node: Some(NodeId(to)),
            what: What::Delivery(Message { from: NodeId(0), to: NodeId(to), message: "chat", says: String::new() }),
            cause: Some(cause),
            changes: Vec::new(),
            sent: Vec::new(),
            details: Details::default(),
            hash: 0,
        };
        let records: Vec<Record> = (0..).zip([(0, 0)].into_iter().chain(deliveries)).map(record).collect();
        let failure = Failure::new(FailureKind::Safety, "invariant", String::new(), records.len() as u64 - 1, 0);
        Slice::of(&records, &failure).events().collect()
    }

    #[test]
    fn without_roles_the_slice_has_the_events_that_brought_a_value_to_a_node() {
        // Events 1 and 2 bring a value to node 1, which event 4 then asks. Events 3 and 5 reach nobody who matters.
        assert_eq!(slice_of_deliveries([(0, 0), (1, 1), (3, 1), (1, 0), (0, 0), (2, 4)]), [1, 2, 4, 6]);
    }

    #[test]
    fn a_long_past_is_left_out() {
        assert_eq!(slice_of_deliveries([(0, 0); 200]), [200]);
    }

    #[test]
    fn nodes_terms_and_indexes_are_found_in_the_words_of_a_violation() {
        let named = Named::find_in("n3 holds entry 3 of term 1 for committed, where another of term 4 was");
        assert_eq!(named.nodes, HostSet::only(NodeId(2)));
        assert_eq!(named.terms, BTreeSet::from([1, 4]));
        assert_eq!(named.indexes, BTreeSet::from([3]));
        assert!(!named.is_about_hearing);
        let named = Named::find_in("n2 answers a read with 2 entries applied, and 4 were committed when it came");
        assert_eq!(named.indexes, BTreeSet::from([4]));
        let named = Named::find_in("n1 answers request 5 of client 2 twice; n65 and n0 are nobody");
        assert_eq!(named, Named { nodes: HostSet::all(1), ..Named::default() });
    }
}
