//! A recorded run in the trace-event format, which Perfetto and other tools show.
//!
//! Each node is a thread of the process "cluster", with a slice for each role that it has. Clients are threads of the
//! process "clients", with a slice for each request, and more threads if their requests overlap. Messages are flows
//! between threads. Terms, commit indexes and log lengths are counters.

use std::fmt::{self, Write};

use litemap::LiteMap;
use serde_json::{Value, json};

use sim_engine::base::NodeId;
use sim_engine::simulator::subject::{Role, ShownClient};
use sim_engine::simulator::trace::{Change, Record, Request, What};

/// The process with the nodes, and the one with the clients.
const CLUSTER: u8 = 1;
const CLIENTS: u8 = 2;

/// The trace as one JSON document. Its times are microseconds.
pub(crate) fn perfetto(nodes: u8, records: &[Record]) -> String {
    let mut events = vec![name("process_name", CLUSTER, 0, "cluster"), name("process_name", CLIENTS, 0, "clients")];
    events.extend(NodeId::all(nodes).map(|node| name("thread_name", CLUSTER, node.index(), &node.to_string())));
    events.extend(NodeId::all(nodes).flat_map(|node| roles(records, node)));
    events.extend(requests(records));
    let events = Vec::from_iter(events.iter().map(Value::to_string)).join(",");
    // The following events are most of the trace. As values, they would take ten times the time and the memory.
    let mut text = format!(r#"{{"displayTimeUnit":"ms","traceEvents":[{events}"#);
    for record in records {
        let _ = add_flow(&mut text, records, record);
        text.extend(instant(record).map(|event| format!(",{event}")));
        let _ = add_counters(&mut text, record);
    }
    text + "]}"
}

/// Converts to microseconds, the unit of the format. Rounds down, which is precise enough for simulated events.
fn us(at_ns: u64) -> u64 {
    at_ns / 1_000
}

/// A metadata event that names a process or a thread. `what` is `process_name` or `thread_name`.
fn name(what: &str, process: u8, thread: usize, name: &str) -> Value {
    json!({ "ph": "M", "name": what, "pid": process, "tid": thread, "args": { "name": name } })
}

/// A slice for each role that `node` has, and for each time that it is down.
fn roles(records: &[Record], node: NodeId) -> Vec<Value> {
    let mut slices = Vec::new();
    let (mut since, mut doing) = (0, "up".to_owned());
    let mut end_slice = |doing: &str, since: u64, until: u64| {
        slices.push(json!({
            "ph": "X", "name": doing, "cat": "role", "pid": CLUSTER, "tid": node.index(),
            "ts": us(since), "dur": us(until) - us(since),
        }));
    };
    for record in records {
        for change in record.changes.iter().filter(|change| change.node() == Some(node)) {
            let now = match change {
                Change::State(state) => match (state.role, state.term) {
                    (Some(role), Some(term)) => format!("{} in term {term}", role_name(role)),
                    (Some(role), None) => role_name(role).to_owned(),
                    _ => continue,
                },
                Change::Crashes { .. } => "down".to_owned(),
                Change::Starts { .. } => "up".to_owned(),
                Change::Pauses { .. } | Change::GoesOn { .. } | Change::Remark { .. } => continue,
            };
            if now != doing {
                end_slice(&doing, since, record.at_ns);
                (since, doing) = (record.at_ns, now);
            }
        }
    }
    // A slice of no length would not be shown.
    end_slice(&doing, since, records.last().map_or(0, |last| last.at_ns) + 1_000);
    slices
}

fn role_name(role: Role) -> &'static str {
    match role {
        Role::Follower => "follower",
        Role::PreCandidate => "pre-candidate",
        Role::Candidate => "candidate",
        Role::Leader => "leader",
    }
}

/// A thread for the requests of one client. Slices on one thread must not overlap.
struct Lane {
    client: u16,
    /// When its last request ended, in microseconds. `u64::MAX` while a request is open.
    free_from_us: u64,
}

/// A request without an answer.
struct Open<'a> {
    lane: usize,
    since_ns: u64,
    command: &'a str,
}

/// The thread id of the first lane. All processes share one range of thread ids, so the lanes begin above the nodes.
const FIRST_LANE: usize = 100;

/// A slice for each request, from the client's first attempt until it gets an answer, it gives up, or the run ends.
fn requests(records: &[Record]) -> Vec<Value> {
    let (mut events, mut lanes) = (Vec::new(), Vec::<Lane>::new());
    let mut open: LiteMap<(u16, u32), Open<'_>> = LiteMap::new();
    let slice = |Open { lane, since_ns, command }, until_ns: u64, answer: &str| {
        json!({
            "ph": "X", "name": command, "cat": "request", "pid": CLIENTS, "tid": FIRST_LANE + lane,
            "ts": us(since_ns), "dur": us(until_ns) - us(since_ns), "args": { "answer": answer },
        })
    };
    for Record { what, at_ns, .. } in records {
        let (id, answer) = match what {
            What::Ask(Request { client, number, says, .. }) if !open.contains_key(&(*client, *number)) => {
                let lane = take_lane(&mut lanes, *client, *at_ns, &mut events);
                open.insert((*client, *number), Open { lane, since_ns: *at_ns, command: says });
                continue;
            }
            What::Answer { client, number, says } => ((*client, *number), says.as_str()),
            What::GivesUp { client, number } => ((*client, *number), "none: the client gave up"),
            _ => continue,
        };
        if let Some(request) = open.remove(&id) {
            lanes[request.lane].free_from_us = us(*at_ns);
            events.push(slice(request, *at_ns, answer));
        }
    }
    let end_ns = records.last().map_or(0, |last| last.at_ns);
    events.extend(open.into_iter().map(|(_, request)| slice(request, end_ns, "none")));
    events
}

/// Returns a lane of `client` that is free at `at_ns`, and occupies it. The name of a new lane is added to `events`.
fn take_lane(lanes: &mut Vec<Lane>, client: u16, at_ns: u64, events: &mut Vec<Value>) -> usize {
    let free = lanes.iter().position(|lane| lane.client == client && lane.free_from_us <= us(at_ns));
    let lane = free.unwrap_or_else(|| {
        let shown = match lanes.iter().filter(|lane| lane.client == client).count() {
            0 => ShownClient(client).to_string(),
            others => format!("{} ({})", ShownClient(client), others + 1),
        };
        events.push(name("thread_name", CLIENTS, FIRST_LANE + lanes.len(), &shown));
        lanes.push(Lane { client, free_from_us: 0 });
        lanes.len() - 1
    });
    lanes[lane].free_from_us = u64::MAX;
    lane
}

/// The two ends of the arrow for a message that has arrived. A flow connects slices, so each end gets a slice of no
/// length. Without it, the arrow would connect the slices of the two roles.
fn add_flow(text: &mut String, records: &[Record], record: &Record) -> fmt::Result {
    let What::Delivery(message) = &record.what else { return Ok(()) };
    let Some(sent) = record.cause.and_then(|cause| records.get(cause as usize)) else { return Ok(()) };
    let (id, name, says) = (record.event, json!(message.message), json!(message.says));
    for (verb, phase, node, end) in [("send", 's', message.from, sent), ("receive", 'f', message.to, record)] {
        let (event, thread, at_us) = (end.event, node.index(), us(end.at_ns));
        let (title, changes) = (json!(format!("{verb} {}", message.message)), json!(end.changes_in_words()));
        let place = format_args!(r#""pid":{CLUSTER},"tid":{thread},"ts":{at_us}"#);
        write!(text, r#",{{"args":{{"changes":{changes},"event":{event},"says":{says}}},"cat":"message","#)?;
        write!(text, r#""dur":0,"name":{title},"ph":"X",{place}}}"#)?;
        write!(text, r#",{{"args":{{"says":{says}}},"bp":"e","cat":"message","#)?;
        write!(text, r#""id":{id},"name":{name},"ph":"{phase}",{place}}}"#)?;
    }
    Ok(())
}

/// A mark for an event that is no message and no request.
fn instant(record: &Record) -> Option<Value> {
    if matches!(record.what, What::Delivery(_) | What::Ask(_) | What::Request(_) | What::Answer { .. } | What::Lapses) {
        return None;
    }
    let (scope, thread) = record.node.map_or(("g", 0), |node| ("t", node.index()));
    Some(json!({
        "ph": "i", "s": scope, "name": record.happening(), "cat": "event", "pid": CLUSTER, "tid": thread,
        "ts": us(record.at_ns), "args": { "changes": record.changes_in_words() },
    }))
}

/// The terms, commit indexes and log lengths that have changed.
fn add_counters(text: &mut String, record: &Record) -> fmt::Result {
    for change in &record.changes {
        let Change::State(state) = change else { continue };
        for (name, value) in [("term", state.term), ("commit", state.commit_index), ("log", state.last_index)] {
            let Some(value) = value else { continue };
            let (title, at_us) = (json!(format!("{} {name}", state.node)), us(record.at_ns));
            write!(text, r#",{{"args":{{"{name}":{value}}},"name":{title},"ph":"C","pid":{CLUSTER},"ts":{at_us}}}"#)?;
        }
    }
    Ok(())
}
