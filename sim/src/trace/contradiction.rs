//! The two sides of a contradiction: which node has shown what, and in which event.
//!
//! A checker notices the second side, and remembers little of the first. The records of the run have both.

use serde::Serialize;

use super::brief::{MAX_OF_LINE, cut};
use super::lists::{List, MAX_ROWS, Row};
use sim_engine::base::{NodeId, sort_by_key};
use sim_engine::model::findings::Finding;
use sim_engine::simulator::subject::{LogEntry, Role};
use sim_engine::simulator::trace::quotes::{Place, Quote};
use sim_engine::simulator::trace::{Change, Record};

/// It has no rows unless the failure is a contradiction.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize)]
pub(crate) struct Contradiction {
    /// The index of the log at which the sides differ, if they are about entries.
    pub(super) index: Option<u64>,
    /// The node of each row, by its index.
    nodes: Vec<usize>,
    /// One for each side, in the order of time.
    #[serde(skip)]
    pub(super) rows: Vec<Row>,
}

/// A node, an event, and what the node does in that event.
type Side = (NodeId, u64, String);

impl Contradiction {
    /// `last` is the record of the event in which `finding` has ended the run.
    pub(super) fn of(records: &[Record], finding: &Finding, last: &Record) -> Self {
        let run = Run { records: &records[..=(last.event as usize).min(records.len() - 1)], last };
        let quotes = records[0].details.finding.quotes.iter();
        let stated = quotes.filter_map(|quote| {
            let (node, record) = quoted_in(records, quote)?;
            Some((node, record.event, format!("prints {}", quote.text)))
        });
        let mut stated: Vec<Side> = stated.collect();
        stated.dedup();
        let (index, found) = run.sides(finding);
        let mut sides = if stated.is_empty() { found.into_iter().flatten().collect() } else { stated };
        if sides.len() < 2 {
            return Self::default();
        }
        sort_by_key(&mut sides, |(_, event, _)| *event);
        let nodes = sides.iter().map(|(node, ..)| node.index()).collect();
        let rows = sides.into_iter().map(|(node, event, does)| Row { event, says: format!("{node} {does}") });
        Self { index, nodes, rows: rows.collect() }
    }

    pub(super) fn list(&self) -> Option<List<'_>> {
        List::of("The two sides of the contradiction", &self.rows, MAX_ROWS)
    }
}

/// The host that has printed a line, and the event in which it has. `None` for a line of a file.
pub(crate) fn quoted_in<'a>(records: &'a [Record], quote: &Quote) -> Option<(NodeId, &'a Record)> {
    let (Place::Time(at_ns), Some(node)) = (&quote.place, quote.speaker.host()) else { return None };
    let mut then = records.iter().skip_while(|record| record.at_ns < *at_ns);
    let own = then.clone().take_while(|record| record.at_ns == *at_ns).find(|record| record.node == Some(node));
    Some((node, own.or_else(|| then.next())?))
}

/// A run up to its failure, which is in the event `last`.
struct Run<'a> {
    records: &'a [Record],
    last: &'a Record,
}

impl Run<'_> {
    /// The index of the entries that `finding` compares, and its two sides.
    fn sides(&self, finding: &Finding) -> (Option<u64>, [Option<Side>; 2]) {
        let now = |node, does: String| Some((node, self.last.event, does));
        let holds = |node, verb, index| now(node, format!("{verb} {}", self.entry(node, index, self.last.event)));
        match *finding {
            Finding::TwoLeaders { term, first, second } => {
                (None, [self.election(Some(first), term, None), self.election(Some(second), term, None)])
            }
            Finding::ReadByDeposedLeader { node, term, led } => {
                (None, [self.election(None, led, None), now(node, format!("answers a read as leader of term {term}"))])
            }
            Finding::OtherEntry { node, other, term, index } => {
                (Some(index), [self.arrival(Some(other), index, term), holds(node, "gets", index)])
            }
            Finding::OtherPredecessor { node, other, term, index, .. } => {
                let with_previous = |(node, event, does): Side| {
                    (node, event, format!("{does}, after {}", self.entry(node, index - 1, event)))
                };
                let sides = [self.arrival(Some(other), index, term), holds(node, "gets", index)];
                (Some(index - 1).filter(|previous| *previous > 0), sides.map(|side| side.map(with_previous)))
            }
            Finding::ConfigurationChanged { node, index, .. } | Finding::ConfigurationVanished { node, index, .. } => {
                let term = self.held(node, index, self.last.event).map_or(0, |(term, _)| term);
                (Some(index), [self.arrival(None, index, term), holds(node, "gets", index)])
            }
            Finding::ElectedWithoutEntry { node, term, index, .. }
            | Finding::CommittedWithoutLeader { node, later: term, index, .. } => {
                (Some(index), [self.commit(None, index), self.election(Some(node), term, Some(index))])
            }
            Finding::CommitsOtherEntry { node, index, ref earlier, .. } => {
                let (first, verb) = match **earlier {
                    Finding::CommittedBy { other, .. } => (Some(other), "commits"),
                    Finding::Overwritten { .. } => (Some(node), "replaces it with"),
                    _ => (None, "commits"),
                };
                (Some(index), [self.commit(first, index), holds(node, verb, index)])
            }
            Finding::SnapshotOfOtherTerm { node, index, term, .. } => {
                (None, [self.commit(None, index), now(node, format!("has a snapshot that ends there in term {term}"))])
            }
            Finding::ReadBeforeApplied { node, applied, committed } => {
                (None, [self.commit(None, committed), now(node, format!("answers a read at applied index {applied}"))])
            }
            Finding::AppliedOtherLog { node, index } => {
                let by_other = self.commit(None, index).filter(|(first, ..)| *first != node);
                (None, [by_other, now(node, format!("has applied other entries up to index {index}"))])
            }
            Finding::StatesDiffer { index, node, other } => (None, self.states(other, node, index)),
            Finding::StateChanged { index, node } => (None, self.states(node, node, index)),
            Finding::DecidesOtherwise { node, digest, index, other, decided } => {
                let decides = |digest| format!("decides position {index}: {}", self.command(digest));
                let first = self.records.iter().find(|record| record.details.decided >= index);
                (None, [first.map(|record| (other, record.event, decides(decided))), now(node, decides(digest))])
            }
            _ => (None, [None, None]),
        }
    }

    /// The election of `term`, by `node` or else by any. With `index`, it says what the leader's log has there.
    fn election(&self, node: Option<NodeId>, term: u64, index: Option<u64>) -> Option<Side> {
        let (node, event) = self.first_change(node, &|change| {
            matches!(change, Change::State(state) if state.role == Some(Role::Leader) && state.term == Some(term))
        })?;
        let log = index.map_or(String::new(), |index| format!(", and has {}", self.entry(node, index, event)));
        Some((node, event, format!("becomes leader of term {term}{log}")))
    }

    /// The first commit of `index`, by `node` or else by any.
    fn commit(&self, node: Option<NodeId>, index: u64) -> Option<Side> {
        let (node, event) = self.first_change(node, &|change| index > 0 && commits(change, index))?;
        Some((node, event, format!("commits {}", self.entry(node, index, event))))
    }

    fn first_change(&self, node: Option<NodeId>, is_meant: &dyn Fn(&Change) -> bool) -> Option<(NodeId, u64)> {
        self.records.iter().find_map(|record| {
            let mut nodes = record.changes.iter().filter(|change| is_meant(change)).filter_map(Change::node);
            Some((nodes.find(|own| node.is_none_or(|node| node == *own))?, record.event))
        })
    }

    /// The event in which `node`, or else any, first got the entry of `term` at `index` that the checker remembers.
    fn arrival(&self, node: Option<NodeId>, index: u64, term: u64) -> Option<Side> {
        let logs = self.records.iter().flat_map(|record| record.details.logs.iter().map(|log| (record.event, log)));
        let arrivals = logs.filter(|(_, log)| node.is_none_or(|node| node == log.node));
        let arrivals = arrivals.filter_map(|(event, log)| Some((log.node, event, log.entry(index)?)));
        let mut arrivals = arrivals.filter(|(.., (own, _))| *own == term);
        // The checker forgets an entry that a crash has taken from the only node that had it. So the latest one counts.
        let latest = arrivals.clone().rfind(|(_, event, _)| *event < self.last.event);
        let (node, event, _) = arrivals.find(|(.., entry)| latest.is_none_or(|(.., latest)| latest == *entry))?;
        Some((node, event, format!("gets {}", self.entry(node, index, event))))
    }

    /// The events in which `first` and `second` reached their different states after the entry at `index`.
    fn states(&self, first: NodeId, second: NodeId, index: u64) -> [Option<Side>; 2] {
        let side = |node, record: &Record, state| {
            let how = match record.state_change(node) {
                _ if record.changes.contains(&Change::Starts { node }) => " when it restarts",
                Some(change) if change.snapshot_index == Some(index) => " and has a snapshot of it",
                _ => "",
            };
            (node, record.event, format!("reaches {state} state after entry {index}{how}"))
        };
        let applies =
            |record: &&Record| record.details.logs.iter().any(|log| log.node == first && log.applied >= index);
        let earlier = self.records.iter().find(applies);
        [earlier.map(|record| side(first, record, "one")), Some(side(second, self.last, "another"))]
    }

    /// The term and the digest of the entry that `node` has at `index` after `event`.
    fn held(&self, node: NodeId, index: u64, event: u64) -> Option<(u64, Option<u64>)> {
        for record in self.records[..=event as usize].iter().rev() {
            let mut logs = record.details.logs.iter().rev().filter(|log| log.node == node);
            if let Some(log) = logs.find(|log| log.changed.as_ref().is_some_and(|(from, _)| *from <= index)) {
                return log.entry(index);
            }
            if record.changes.contains(&Change::Starts { node }) {
                break;
            }
        }
        None
    }

    /// The same in words.
    fn entry(&self, node: NodeId, index: u64, event: u64) -> String {
        match self.held(node, index, event) {
            None => format!("no entry {index}"),
            Some((term, None)) => format!("entry {index} of term {term}"),
            Some((term, Some(digest))) => format!("entry {index} of term {term} ({})", self.command(digest)),
        }
    }

    /// The command with this digest, in words. They include the digest if another command has the same words.
    fn command(&self, digest: u64) -> String {
        let commands = self.records.iter().flat_map(|record| &record.details.commands);
        let short = |says: &str| cut(says, MAX_OF_LINE);
        match commands.clone().find(|(own, _)| *own == digest).map(|(_, says)| short(says)) {
            _ if digest == LogEntry::NO_COMMAND => "no command".to_owned(),
            None => format!("a command with the digest {digest}"),
            Some(says) if commands.clone().any(|(other, words)| *other != digest && short(words) == says) => {
                format!("{says}, with the digest {digest}")
            }
            Some(says) => says,
        }
    }
}

/// True if `change` sets a node's commit index to `index` or higher.
pub(super) fn commits(change: &Change, index: u64) -> bool {
    matches!(change, Change::State(state) if state.commit_index.is_some_and(|commit| commit >= index))
}
