//! The story of a failing run of real servers: the few of its many thousand events that a reader needs first.
//!
//! It has what the servers promise, the requests that the failure is about, the faults and the user's operations that are nearest to those,
//! what machines warn of, such as lost bytes, and the lines of servers whose kind did not occur while all was well.
//! Damage to files is shown with its faults, however long ago it was.

use std::cmp::Reverse;
use std::fmt::Write;

use litemap::LiteMap;
use serde::Serialize;

use super::timestamps::without_time;
use crate::analysis::run::AnyWorld;
use crate::trace::{concerns_of, quoted_in};
use sim_engine::base::logs::{Line, MachineFact};
use sim_engine::base::{Fingerprint, MAX_HOSTS, NodeId, one_line, sort_by_key, wrapped};
use sim_engine::model::findings::{Code, Failure};
use sim_engine::model::plan::{Effect, WriteError};
use sim_engine::simulator::subject::{Role, ShownClient};
use sim_engine::simulator::trace::quotes::Quote;
use sim_engine::simulator::trace::{Change, Record, ShownRequest, What, has_raft_facts};

/// How many of each a story has at most.
const MAX_REQUESTS: usize = 5;
const MAX_FAULTS: usize = 6;
const MAX_WARNINGS: usize = 6;
const MAX_ELECTIONS: usize = 4;
const MAX_LINES: usize = 7;
const MAX_RARE_LINES: usize = 5;
const MAX_DAMAGES: usize = 2;
const MAX_OPERATIONS: usize = 2;
/// A longer line of a server is data rather than a message. So many characters are shown at its beginning and at its
/// end, which often has the error.
const LINE_PARTS: (usize, usize) = (700, 300);
/// So many messages between servers decide which one sends most.
const MESSAGES: usize = 300;
/// The level of lines that are warnings.
const WARN: usize = 1;
/// The width of the columns for the mark and the time.
const INDENT: usize = 14;

#[derive(Serialize)]
pub(crate) struct Story(Vec<Row>);

#[derive(Serialize)]
struct Row {
    event: u64,
    at_ns: u64,
    kind: Kind,
    text: String,
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
enum Kind {
    Request,
    Fault,
    Machine,
    Line,
    Failure,
}

impl Row {
    fn at(record: &Record, kind: Kind, text: String) -> Self {
        Self { event: record.event, at_ns: record.at_ns, kind, text }
    }
}

impl Story {
    /// `None` unless the platform has stories. The run must be recorded.
    pub(crate) fn of(world: &AnyWorld, failure: &Failure) -> Option<Self> {
        let (records, _names) = (world.records(), world.plan().settings.names().enter());
        let last =
            records.get(failure.event as usize).or(records.last()).filter(|_| world.subject().platform.has_story)?;
        let requests = world.history().requests_of(failure, MAX_REQUESTS);
        // The other half of a workload's anomaly may come after the request at fault.
        let halves = requests.iter().filter(|_| failure.code == Code::Anomaly).map(|request| request.called);
        let records = records.get(..=halves.fold(last.event, u64::max) as usize).unwrap_or(records);
        let servers = world.plan().nodes - world.subject().client_hosts;
        let suspect = suspect(world, requests.first(), servers);
        // The cause of a lost write mostly comes soon after its acknowledgement, which may be long before the failure.
        let answers = requests.iter().skip(1).filter_map(|request| request.answered);
        let mut centres: Vec<u64> = match requests.first() {
            Some(ShownRequest { is_final: true, .. }) if answers.clone().next().is_some() => answers.take(1).collect(),
            _ => [last.event].into_iter().chain(answers).collect(),
        };
        let stated = contradicting_lines(records);
        centres.extend(stated.iter().map(|row| row.event).filter(|event| *event != last.event));
        let faults = faults(records, &centres);
        let mut rows =
            if has_raft_facts(records) { elections(records, &centres) } else { leaders(records, &faults, servers) };
        rows.extend(faults);
        let from =
            rows.iter().map(|row| row.event).min().or(requests.iter().map(|call| call.called).min()).unwrap_or(0);
        let warnings = lines(records).filter(|(record, line)| line.level <= WARN && record.event >= from);
        let warnings = warnings.map(|(record, line)| Row::at(record, Kind::Machine, words_of(line)));
        rows.extend(nearest(warnings.collect(), &centres, MAX_WARNINGS));
        rows.extend(operations(records, centres[0]));
        rows.extend(new_lines(records, from));
        for row in damage(records, suspect).into_iter().chain(rare_lines(records, suspect)) {
            if rows.iter().all(|shown| (shown.event, &shown.text) != (row.event, &row.text)) {
                rows.push(row);
            }
        }
        for row in stated {
            if rows.iter().all(|shown| (shown.at_ns, &shown.text) != (row.at_ns, &row.text)) {
                rows.push(row);
            }
        }
        for (place, call) in requests.iter().enumerate() {
            rows.extend(rows_of_request(call, world.records(), place == 0));
        }
        if requests.is_empty() {
            let what = failure.detail.lines().next().unwrap_or_default();
            rows.push(Row::at(last, Kind::Failure, format!("the run fails in {}: {what}", failure.checker)));
        }
        sort_by_key(&mut rows, |row| row.event);
        rows.insert(0, Row::at(&records[0], Kind::Request, setting(world, failure, records)));
        Some(Self(rows))
    }

    pub(crate) fn text(&self) -> String {
        let mut text =
            format!("{:>12}  failure summary (| marks a kind of log line that did not occur earlier)\n", "ms");
        for Row { at_ns, kind, text: words, .. } in &self.0 {
            let (mark, bar) =
                (if *kind == Kind::Failure { '✗' } else { ' ' }, if *kind == Kind::Line { "| " } else { "" });
            let words = wrapped(&one_line(words), INDENT + bar.len());
            let _ = writeln!(text, "{mark}{:>7}.{:03}  {bar}{words}", at_ns / 1_000_000, at_ns / 1_000 % 1_000);
        }
        text + "(`replay --trace full` has all events; [5, 9] means from event 5 to event 9)\n"
    }
}

/// How many faults have struck, and the promise to clients that is broken, if one is.
fn setting(world: &AnyWorld, failure: &Failure, records: &[Record]) -> String {
    let promise = world.history().broken_promise(failure);
    let promise = promise.map_or(String::new(), |promise| format!(" The promise to clients is: {promise}."));
    let faults = match records.iter().filter(|record| is_fault(record)).count() {
        0 => "No fault is injected".to_owned(),
        1 => "One fault is injected".to_owned(),
        count @ ..=MAX_FAULTS => format!("{count} faults are injected"),
        count => format!("Of {count} faults, the nearest {MAX_FAULTS} are shown"),
    };
    format!("{faults}.{promise}")
}

/// The server that has got the request at fault, or else the first one that the finding is about.
fn suspect(world: &AnyWorld, at_fault: Option<&ShownRequest>, servers: u8) -> Option<NodeId> {
    match at_fault.and_then(|request| world.records().get(request.called as usize)) {
        Some(Record { what: What::Request(request), details, .. }) => details.asked_server.or(Some(request.to)),
        _ => concerns_of(world.records(), world.failure()?).hosts.into_iter().find(|host| host.0 < servers),
    }
}

/// The lines whose facts contradict each other, if the run has failed for that.
fn contradicting_lines(records: &[Record]) -> Vec<Row> {
    let row = |quote: &Quote| {
        let (node, record) = quoted_in(records, quote)?;
        Some(Row::at(record, Kind::Machine, format!("{node}: {}", without_time(&quote.text))))
    };
    records[0].details.finding.quotes.iter().filter_map(|quote| row(quote)).collect()
}

/// The last damage to files, with its faults. A lost unsynced write counts only on the `suspect`. Other damage counts
/// on any server.
fn damage(records: &[Record], suspect: Option<NodeId>) -> Vec<Row> {
    let newest = |fact| lines(records).rev().filter(move |(_, line)| line.fact == Some(fact));
    let serious = newest(MachineFact::Damage).take(MAX_DAMAGES);
    let unsynced = newest(MachineFact::LostWrites).filter(|(_, line)| Some(line.node) == suspect).take(MAX_DAMAGES);
    let is_power_failure = |effect: &Effect| matches!(effect, Effect::Crash | Effect::CrashTogether { .. });
    let mut rows = Vec::new();
    for (record, line) in serious.chain(unsynced) {
        let last_fault = |until: u64, is_meant: &dyn Fn(&Effect) -> bool| {
            records[..=until as usize].iter().rev().find_map(|record| {
                let (What::Fault { says, .. }, Some(shown)) = (&record.what, &record.details.fault) else {
                    return None;
                };
                let hits = shown.fault.hosts.contains(line.node) && is_meant(&shown.fault.effect);
                hits.then(|| Row::at(record, Kind::Fault, format!("FAULT {says}")))
            })
        };
        let rot = last_fault(record.event, &|effect| matches!(effect, Effect::BitRot))
            .filter(|row| row.at_ns == record.at_ns);
        if line.fact == Some(MachineFact::Damage) && rot.is_none() {
            let failed = lines(&records[..record.event as usize])
                .rfind(|(_, sync)| sync.fact == Some(MachineFact::FailedSync) && sync.node == line.node);
            if let Some((record, sync)) = failed {
                rows.extend(last_fault(record.event, &|effect| {
                    matches!(effect, Effect::FailWrites { error: WriteError::Io, .. })
                }));
                rows.push(Row::at(record, Kind::Machine, words_of(sync)));
            }
        }
        rows.extend(rot.or_else(|| last_fault(record.event, &is_power_failure)));
        rows.push(Row::at(record, Kind::Machine, words_of(line)));
    }
    rows
}

fn is_fault(record: &Record) -> bool {
    matches!(record.what, What::Fault { .. }) && !is_lull(record)
}

fn is_lull(record: &Record) -> bool {
    record.details.fault.as_ref().is_some_and(|shown| shown.fault.effect == Effect::Lull)
}

/// The `most` rows that are nearest to `events`, in the order of time. The events take turns, so each gets its share.
fn nearest(rows: Vec<Row>, events: &[u64], most: usize) -> Vec<Row> {
    let mut is_taken = vec![false; rows.len()];
    for event in events.iter().cycle().take(most) {
        let left = (0..rows.len()).filter(|place| !is_taken[*place]);
        if let Some(place) = left.min_by_key(|place| rows[*place].event.abs_diff(*event)) {
            is_taken[place] = true;
        }
    }
    let mut rows: Vec<Row> =
        rows.into_iter().zip(is_taken).filter_map(|(row, is_taken)| is_taken.then_some(row)).collect();
    sort_by_key(&mut rows, |row| row.event);
    rows
}

/// The faults near `events`, each with the call that it has waited for, and with its end.
fn faults(records: &[Record], events: &[u64]) -> Vec<Row> {
    let struck = records.iter().filter(|record| is_fault(record) || is_lull(record));
    let struck = struck.map(|record| Row::at(record, Kind::Fault, String::new()));
    let (mut rows, mut is_any_open) = (Vec::<Row>::new(), false);
    for row in nearest(struck.collect(), events, MAX_FAULTS) {
        let [record @ Record { what: What::Fault { number, says }, .. }, later @ ..] = &records[row.event as usize..]
        else {
            continue;
        };
        // Faults that have waited together have one cause.
        let cause = record.cause.filter(|cause| rows.iter().all(|row| row.event != *cause));
        rows.extend(cause.and_then(|cause| awaited_call(records.get(cause as usize)?)));
        let is_end = |other: &&Record| matches!(other.what, What::FaultEnds { number: ended, .. } if ended == *number);
        let end = later.iter().find(is_end);
        is_any_open |= end.is_none();
        let end = end.filter(|end| end.at_ns > record.at_ns);
        let what = record.details.fault.as_ref().map_or(says, |fault| &fault.title);
        rows.push(Row { text: if is_lull(record) { says.clone() } else { format!("FAULT {says}") }, ..row });
        rows.extend(end.map(|end| Row::at(end, Kind::Fault, format!("ENDS {what}"))));
    }
    let failover = records.iter().rfind(|record| !record.details.stopped.is_empty());
    let stops = |record: &Record| format!("THE FAILOVER stops {:?} for good", record.details.stopped);
    rows.extend(failover.map(|record| Row::at(record, Kind::Fault, stops(record))));
    let healed = records.iter().find(|record| is_any_open && matches!(record.what, What::Heals));
    rows.extend(healed.map(|record| Row::at(record, Kind::Fault, "ENDS every fault that is left".to_owned())));
    sort_by_key(&mut rows, |row| row.event);
    rows
}

fn awaited_call(record: &Record) -> Option<Row> {
    Some(Row::at(record, Kind::Machine, record.details.awaited_call.clone()?))
}

/// The elections near `events`, by the facts that servers have stated.
fn elections(records: &[Record], events: &[u64]) -> Vec<Row> {
    let leads = |change: &&Change| matches!(change, Change::State(state) if state.role == Some(Role::Leader));
    let row = |record: &Record| Some(Row::at(record, Kind::Machine, record.changes.iter().find(leads)?.to_string()));
    nearest(records.iter().filter_map(row).collect(), events, MAX_ELECTIONS)
}

/// Which of the first `servers` nodes sends most before each of the rows about `faults`, whenever that has changed.
fn leaders(records: &[Record], faults: &[Row], servers: u8) -> Vec<Row> {
    let mut last = None;
    let changed = |row: &Row| {
        let node =
            sends_most(&records[..row.event as usize], servers).filter(|node| last.replace(*node) != Some(*node))?;
        Some(Row {
            kind: Kind::Machine,
            text: format!("{node} may be the leader: it has lately sent the most to the other servers"),
            ..*row
        })
    };
    faults.iter().filter_map(changed).collect()
}

/// The server that has sent most of the last messages between servers, if it is clearly ahead.
fn sends_most(records: &[Record], servers: u8) -> Option<NodeId> {
    let sent =
        records.iter().rev().flat_map(|record| record.sent.iter().filter_map(|sent| Some((record.node?, sent.to))));
    let mut counts = [0_usize; MAX_HOSTS];
    sent.filter(|(from, to)| from.0.max(to.0) < servers).take(MESSAGES).for_each(|(from, _)| counts[from.index()] += 1);
    let mut nodes: Vec<NodeId> = NodeId::all(servers).collect();
    sort_by_key(&mut nodes, |node| Reverse(counts[node.index()]));
    let [first, second, _, ..] = nodes[..] else { return None };
    (4 * counts[first.index()] > 5 * counts[second.index()]).then_some(first)
}

fn lines(records: &[Record]) -> impl DoubleEndedIterator<Item = (&Record, &Line)> + Clone {
    records.iter().flat_map(|record| record.details.lines.kept.iter().map(move |line| (record, line)))
}

/// The last starts of the user's operations before `event`.
fn operations(records: &[Record], event: u64) -> Vec<Row> {
    let starts =
        lines(records).filter(|(record, line)| record.event <= event && line.fact == Some(MachineFact::Operation));
    let starts = starts.map(|(record, line)| Row::at(record, Kind::Request, words_of(line)));
    nearest(starts.collect(), &[event], MAX_OPERATIONS)
}

/// The line with its node, and without its level, its target and its time.
fn words_of(line: &Line) -> String {
    let text = without_time(line.text.split_once(": ").map_or(&*line.text, |(_, text)| text));
    let (first, last) = LINE_PARTS;
    match text.char_indices().skip(first).map(|(place, _)| place).collect::<Vec<_>>().iter().nth_back(last) {
        Some(place) => format!("{}: {text:.first$} ... {}", line.node, &text[*place..]),
        None => format!("{}: {text}", line.node),
    }
}

/// The lines of processes, each with its kind: a hash of its words without digits.
fn printed(records: &[Record]) -> impl Iterator<Item = (&Record, &Line, u64)> {
    let all = lines(records).filter(|(_, line)| matches!(line.fact, Some(MachineFact::Stdout | MachineFact::Stderr)));
    all.map(|(record, line)| {
        let words =
            line.text.split(|one: char| !one.is_alphanumeric()).filter(|word| word.chars().all(char::is_alphabetic));
        (record, line, Fingerprint::of(words.collect::<String>()))
    })
}

/// The lines of the `suspect` that are both rare and late. Their kinds did not occur before the first fault.
fn rare_lines(records: &[Record], suspect: Option<NodeId>) -> Vec<Row> {
    let Some(first) = records.iter().find(|record| is_fault(record)) else { return Vec::new() };
    // For each kind: whether it is new, how often it occurs, and its last line on the suspect.
    let mut kinds = LiteMap::<u64, _>::new();
    for (place, (record, line, kind)) in printed(records).enumerate() {
        let (is_new, count, last) = kinds.get(&kind).copied().unwrap_or((record.event >= first.event, 0, None));
        kinds.insert(kind, (is_new, count + 1, (Some(line.node) == suspect).then_some((place, record, line)).or(last)));
    }
    let mut rare: Vec<_> = kinds
        .values()
        .filter_map(|&(is_new, count, last)| {
            last.filter(|_| is_new)
                .map(|(place, record, line)| (count * (records.len() as u64 - record.event), place, record, line))
        })
        .collect();
    sort_by_key(&mut rare, |&(rank, place, ..)| (rank, place));
    // The further lines of an event are often only a stack.
    rare.dedup_by_key(|(.., record, _)| record.event);
    rare.iter().take(MAX_RARE_LINES).map(|(.., record, line)| Row::at(record, Kind::Line, words_of(line))).collect()
}

/// The first line of each kind that did not occur before the first fault, from the event `from` on. If there are too many, the first and the last ones.
///
/// In a run without faults, the first request takes the place of the first fault.
fn new_lines(records: &[Record], from: u64) -> Vec<Row> {
    let first_request = || records.iter().find(|record| matches!(record.what, What::Request(_)));
    let Some(first) = records.iter().find(|record| is_fault(record)).or_else(first_request) else { return Vec::new() };
    let (mut known, mut rows) = (LiteMap::<_, ()>::new(), Vec::new());
    for (record, line, kind) in printed(records) {
        if record.event < first.event {
            known.insert(kind, ());
        } else if record.event >= from && known.insert(kind, ()).is_none() {
            rows.push(Row::at(record, Kind::Line, words_of(line)));
        }
    }
    if rows.len() > MAX_LINES {
        rows.drain(MAX_LINES.div_ceil(2)..rows.len() - MAX_LINES / 2);
    }
    rows
}

/// A row for the answer. A request that is at fault, or has no answer, also has a row for its arrival.
fn rows_of_request(shown: &ShownRequest, records: &[Record], is_at_fault: bool) -> Vec<Row> {
    let Some([arrival @ Record { what: What::Request(request), .. }, later @ ..]) =
        records.get(shown.called as usize..)
    else {
        return Vec::new();
    };
    // A client machine says which server it asks.
    let (client, server) = (ShownClient(request.client), arrival.details.asked_server.unwrap_or(request.to));
    let received =
        later.iter().filter(|record| record.request() == arrival.request()).find_map(|record| match &record.what {
            What::Answer { says, .. } => Some(says),
            _ => None,
        });
    let answer = shown.answer.as_ref().or(received).map_or(String::new(), |answer| format!(" ─▶ {answer}"));
    let mut rows = Vec::new();
    if is_at_fault || shown.answered.is_none() {
        rows.push(Row::at(arrival, Kind::Request, format!("{client} asks {server}: {}", request.says)));
    }
    if let Some(record) = shown.answered.and_then(|event| records.get(event as usize)) {
        let kind = if is_at_fault { Kind::Failure } else { Kind::Request };
        let words = shown.whole.clone().unwrap_or_else(|| format!("{}{answer}", request.says));
        let note = note_on(arrival, &records[shown.called as usize..=record.event as usize]);
        let note = note.map_or(String::new(), |note| format!(" (the client notes: {note})"));
        rows.push(Row::at(record, kind, format!("{server} answers {client}: {words}{note}")));
    }
    rows
}

/// What a client program has noted in `records` about the request that has arrived in `arrival`.
fn note_on<'a>(arrival: &Record, records: &'a [Record]) -> Option<&'a str> {
    let id = arrival.request()?;
    records.iter().flat_map(|record| &record.details.notes).find(|(about, _)| *about == id).map(|(_, note)| &**note)
}

#[cfg(test)]
mod tests {
    use super::{Kind, Row, nearest};

    #[test]
    fn faults_near_an_acknowledgement_are_shown_although_the_failure_comes_much_later() {
        let row = |event| Row { event, at_ns: 0, kind: Kind::Fault, text: String::new() };
        let shown = nearest([361, 600, 900, 1100, 1180].map(row).into(), &[1193, 360], 3);
        assert_eq!(shown.iter().map(|row| row.event).collect::<Vec<_>>(), [361, 1100, 1180]);
    }

    #[test]
    fn many_faults_near_one_event_do_not_displace_those_near_another() {
        let row = |event| Row { event, at_ns: 0, kind: Kind::Fault, text: String::new() };
        let shown = nearest([100, 990, 992, 994, 996].map(row).into(), &[1000, 5], 3);
        assert_eq!(shown.iter().map(|row| row.event).collect::<Vec<_>>(), [100, 994, 996]);
    }
}
