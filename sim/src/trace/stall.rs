//! The slice for a failure to recover, in a protocol without Raft's roles. No single event is to blame, and the last
//! event says nothing. So the slice has the faults, and the events that show how each node came to a halt.

use std::collections::BTreeSet;

use sim_engine::base::{MAX_HOSTS, NodeId};
use sim_engine::simulator::trace::{Record, What};

/// How many of each node's latest status changes the slice contains.
const STATUSES: usize = 2;
/// How many of the latest fault events the slice contains. A shrunk run has fewer.
const FAULTS: usize = 20;
/// How many of the latest messages to the failing host the slice contains.
const MESSAGES: usize = 8;

/// The events of the slice. `None` if the faults of the run have not ended.
pub(super) fn events(records: &[Record]) -> Option<BTreeSet<u64>> {
    let mut events = BTreeSet::new();
    events.insert(records.iter().find(|record| record.what == What::Heals)?.event);
    events.extend(last_faults(records));
    for node in NodeId::all(MAX_HOSTS as u8) {
        let has_status = |record: &&Record| record.details.statuses.iter().any(|(changed, _)| *changed == node);
        events.extend(records.iter().rev().filter(has_status).take(STATUSES).map(|record| record.event));
        events.extend(first_unanswered(records, node));
    }
    events.remove(&0);
    Some(events)
}

fn last_faults(records: &[Record]) -> impl Iterator<Item = u64> {
    let is_fault = |record: &&Record| {
        matches!(record.what, What::Fault { .. } | What::FaultEnds { .. }) || record.details.has_inner_fault
    };
    records.iter().rev().filter(is_fault).take(FAULTS).map(|record| record.event)
}

/// Further events for the slice of a run with named hosts, such as a test whose own assertion fails: the latest faults
/// and orders of scripts, and the latest messages to the host that fails in `last`, with the events that sent them.
pub(super) fn faults_and_end(records: &[Record], last: &Record) -> Vec<u64> {
    let is_message = |record: &&Record| matches!(record.what, What::Delivery(_)) && record.node == last.node;
    let messages = records.iter().rev().filter(is_message).take(MESSAGES);
    let messages = messages.flat_map(|record| [record.event, record.cause.unwrap_or(0)]);
    let is_scripted = |record: &&Record| record.details.is_by_script;
    let scripted = records.iter().rev().filter(is_scripted).take(FAULTS).map(|record| record.event);
    last_faults(records).chain(scripted).chain(messages).filter(|event| *event > 0).collect()
}

/// The first request that has reached `node` since its last answer.
fn first_unanswered(records: &[Record], node: NodeId) -> Option<u64> {
    let answers = records.iter().filter(|record| matches!(record.what, What::Answer { .. }));
    let steps = answers.filter_map(|answer| records.get(answer.cause? as usize));
    let last_answer = steps.filter(|step| step.node == Some(node)).map(|step| step.event).max().unwrap_or(0);
    let arrives =
        |record: &&Record| matches!(&record.what, What::Request(request) if request.to == node && !request.is_lost);
    records.iter().skip(last_answer as usize + 1).find(arrives).map(|record| record.event)
}
