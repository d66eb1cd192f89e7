//! A part of a long run. Each stretch of events that is left out becomes one *gap*, an event with the state after it.

use super::{Event, State, states};
use crate::trace::Slice;
use sim_engine::simulator::trace::{Record, What};

/// For each record, whether the excerpt keeps it. It keeps the first `count` events, the `count` events up to the event
/// `failed`, the last `count / 4` that start or end faults, as many of the `slice`, and those that its lists show.
pub(crate) fn choose(records: &[Record], failed: usize, slice: &Slice, count: usize) -> Vec<bool> {
    let is_near_an_end = |event| event < count || event <= failed && failed - event < count;
    let mut kept: Vec<bool> = (0..records.len()).map(is_near_an_end).collect();
    let is_fault = |record: &&Record| matches!(record.what, What::Fault { .. } | What::FaultEnds { .. } | What::Heals);
    for record in records.iter().take(failed).rev().filter(is_fault).take(count / 4) {
        kept[record.event as usize] = true;
    }
    let listed: Vec<u64> = slice.lists().iter().flat_map(|list| list.rows).map(|row| row.event).collect();
    for event in slice.events().skip(slice.len().saturating_sub(count / 4)).chain(listed) {
        kept[event as usize] = true;
    }
    kept
}

/// The events that are `kept`, and the gaps between them.
pub(in crate::analysis::report::page) fn events(
    nodes: u8,
    records: &[Record],
    kept: &[bool],
    event_of: impl Fn(&Record) -> Event,
) -> Vec<Event> {
    let mut nodes = vec![Node::default(); nodes.into()];
    let (mut events, mut blocked, mut left_out) = (Vec::new(), None, 0);
    for (number, record) in records.iter().enumerate() {
        for change in states(record) {
            nodes[change.node].apply(change);
        }
        blocked = record.details.blocked.as_ref().or(blocked);
        if kept[number] {
            events.push(event_of(record));
            continue;
        }
        left_out += 1;
        if kept.get(number + 1) != Some(&false) {
            events.push(Event {
                at: record.at_ns,
                kind: "gap",
                words: format!("events {} to {number} are left out", number + 1 - left_out),
                left_out: Some(std::mem::take(&mut left_out)),
                states: nodes.iter().enumerate().map(|(index, node)| node.whole_state(index)).collect(),
                blocked: blocked.map(|links| links.iter().map(|(from, to)| (from.index(), to.index())).collect()),
                ..Event::default()
            });
        }
    }
    events
}

/// The sum of all changes of a node so far.
#[derive(Clone, Default)]
struct Node {
    state: State,
    /// The term of each entry.
    log: Vec<u64>,
}

impl Node {
    /// Does the same as `apply` in `page/src/run.js`.
    fn apply(&mut self, change: State) {
        let mut old = std::mem::take(&mut self.state);
        if change.is_up == Some(true) {
            old = State { role: None, term: None, vote: None, commit: None, snapshot: None, status: None, ..old };
            self.log.clear();
        }
        for (from, terms) in change.logs {
            self.log.truncate(from as usize - 1);
            self.log.extend(terms);
        }
        let is_same_term = change.term.is_none() || change.term == old.term;
        let is_up = change.is_up.or(old.is_up);
        self.state = State {
            is_up,
            is_paused: change.is_paused.or(old.is_paused).filter(|_| is_up != Some(false)),
            role: change.role.or(old.role),
            term: change.term.or(old.term),
            vote: change.vote.or(old.vote.filter(|_| is_same_term)),
            commit: change.commit.or(old.commit),
            snapshot: change.snapshot.or(old.snapshot),
            members: change.members.or(old.members),
            applied: change.applied.or(old.applied),
            durable: change.durable.or(old.durable),
            status: change.status.or(old.status),
            ..State::default()
        };
    }

    /// The change from the state at the start of the run to the current one.
    fn whole_state(&self, node: usize) -> State {
        let terms = self.log.chunk_by(u64::eq).map(|entries| (entries[0], entries.len())).collect();
        State { node, terms, ..self.state.clone() }
    }
}
