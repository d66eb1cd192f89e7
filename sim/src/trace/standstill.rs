//! Why a Raft is stuck: the request or operation that is open, the messages that are not sent again, and the cycle
//! that repeats. A [timeline](super::timeline) ends with these lists.

use std::fmt::Write;

use super::brief;
use super::lists::{self, HEAD, List, MAX_ROWS, Row};
use sim_engine::base::{HostSet, MAX_NODES, NodeId, PerNode, sort_by_key, wrapped};
use sim_engine::model::findings::{Awaited, Concerns};
use sim_engine::simulator::subject::Role;
use sim_engine::simulator::trace::{Change, Record, Sent, What};

/// The lists for one failure. All are empty unless it is a failure of liveness after the faults.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct Standstill {
    open: Vec<Row>,
    /// The last configuration of each node. Empty unless the finding names no host, as when no node leads.
    members: Vec<Row>,
    stopped: Vec<Row>,
    cycle: Vec<Row>,
}

/// A message, and what became of it.
struct Flight<'a> {
    /// The event that sent it.
    sender: &'a Record,
    from: NodeId,
    sent: &'a Sent,
    /// Its first delivery, or else its drop.
    end: Option<&'a Record>,
}

impl Standstill {
    /// Builds the lists from the records of a failed run. `named` is what the finding is about. Its first host is the
    /// one that is stuck.
    pub(super) fn of(records: &[Record], named: &Concerns) -> Self {
        let Some(healed) = last_event(records, &|record| record.what == What::Heals) else { return Self::default() };
        let stuck = named.hosts.first().copied();
        let flights = flights_in(records);
        let open = stuck.map_or(Vec::new(), |node| open_work(records, &flights, named, node));

        let is_watched = |flight: &&Flight<'_>| match named.hosts[..] {
            [] => true,
            [one, other] if one != other => flight.touches(one) && flight.touches(other),
            [one, ..] => flight.touches(one),
        };
        // A new leader knows nothing of earlier messages.
        let is_elected =
            |record: &Record, node| record.state_change(node).is_some_and(|it| it.role == Some(Role::Leader));
        let elected = last_event(records, &|record| named.hosts.iter().any(|node| is_elected(record, *node)));
        let mut watched = sent_since(&flights, elected.unwrap_or(healed)).iter().filter(is_watched);
        let kinds = by_kind(&mut watched);

        // A message repeats if it is sent twice in the later half of the events since the last progress.
        let progress = last_event(records, &|record| makes_progress(record, stuck)).unwrap_or(0).max(healed);
        let middle = progress.midpoint(records.len() as u64);
        let repeats = |kind: &[&Flight<'_>]| kind.iter().nth_back(1).is_some_and(|it| it.sender.event >= middle);
        // A deadline begins the cycle, so that requests come before their replies.
        let senders = kinds.iter().filter(|kind| repeats(kind)).flatten().map(|flight| flight.sender);
        let deadlines = senders.filter(|sender| sender.event >= middle && sender.what == What::Timer);
        let begin = deadlines.map(|sender| sender.event).min().unwrap_or(middle);

        let (mut stopped, mut cycle) = (Vec::new(), Vec::new());
        for kind in &kinds {
            let Some(&last) = kind.last() else { continue };
            if repeats(kind) {
                let example = kind.iter().copied().find(|flight| flight.sender.event >= begin).unwrap_or(last);
                let times = kind.iter().filter(|flight| flight.sender.event >= progress).count();
                cycle.push((example, format!("  ({times} times)")));
            } else if open.is_empty()
                || named.hosts.len() > 1
                || !last.is_delivered() && last.sender.event > open[0].event
            {
                // If a request is open on a single node, only later messages that were not delivered are listed. The
                // delivered messages of all peers would hide them.
                stopped.push((last, String::new()));
            }
        }
        let members = if stuck.is_none() { last_configurations(records) } else { Vec::new() };
        Self { open, members, stopped: rows_of(stopped), cycle: rows_of(cycle) }
    }

    /// The events that the lists show.
    pub(super) fn events(&self) -> impl Iterator<Item = u64> {
        [&self.open, &self.stopped, &self.cycle].into_iter().flat_map(|rows| shown(rows)).map(|row| row.event)
    }

    /// True if the cycle shows `event`, so that a timeline need not.
    pub(super) fn repeats(&self, event: u64) -> bool {
        shown(&self.cycle).iter().any(|row| row.event == event)
    }

    /// The lists as text, in at most `room` lines and with short messages.
    pub(super) fn brief_text(&self, records: &[Record], room: usize) -> String {
        let says = |Row { event, says }: &Row| {
            let record = records.get(*event as usize);
            let says = match record.map(|record| (&record.what, record.details.meaning.as_deref())) {
                Some((What::Delivery(it) | What::Drop { message: it, .. }, meaning)) => {
                    says.replacen(&it.says, &brief::message(it.message, meaning, &it.says), 1)
                }
                _ => says.clone(),
            };
            wrapped(&brief::cut(&says, brief::MAX_OF_LINE), HEAD)
        };
        let mut texts = (1..=MAX_ROWS).rev().map(|most| lists::text(&self.lists(most), records, &says));
        texts.find(|text| text.lines().count() <= room).unwrap_or_default()
    }

    /// The lists that have rows, each with its last `most`.
    pub(super) fn lists(&self, most: usize) -> Vec<List<'_>> {
        let lists = [
            ("Requests and their outcomes", &self.open),
            ("The configuration of each node", &self.members),
            ("The last message of each kind that does not repeat", &self.stopped),
            ("These messages repeat until the end", &self.cycle),
        ];
        lists.into_iter().filter_map(|(title, rows)| List::of(title, rows, most)).collect()
    }
}

fn shown(rows: &[Row]) -> &[Row] {
    &rows[rows.len().saturating_sub(MAX_ROWS)..]
}

fn last_event(records: &[Record], is_wanted: &dyn Fn(&Record) -> bool) -> Option<u64> {
    Some(records.iter().rfind(|record| is_wanted(record))?.event)
}

/// True if the log or the commit index of `node` changes. If `node` is `None`, any node counts.
fn makes_progress(record: &Record, node: Option<NodeId>) -> bool {
    record.changes.iter().any(|change| {
        let Change::State(state) = change else { return false };
        node.is_none_or(|node| node == state.node) && state.last_index.or(state.commit_index).is_some()
    })
}

/// The arrival of the request or operation that the failure is about, the messages of that step, the node's next change
/// of role, and the answer.
fn open_work(records: &[Record], flights: &[Flight<'_>], named: &Concerns, stuck: NodeId) -> Vec<Row> {
    let is_arrival = |record: &&Record| match (&record.what, named.requests.first(), named.awaited) {
        (What::Request(request), ..) if request.to != stuck || request.is_lost => false,
        (What::Request(_), Some(id), _) => record.request() == Some(*id),
        (What::Request(_), None, Some(Awaited::Answer)) => true,
        // Nodes do not say which operation they end. So the oldest operation that can still be open is the last one
        // that arrived while no other was open.
        (What::Operation { .. }, _, Some(Awaited::Operation)) => {
            record.details.is_only_operation && record.node.is_some_and(|node| named.hosts.contains(&node))
        }
        _ => false,
    };
    let Some(arrival) = records.iter().rfind(is_arrival) else { return Vec::new() };
    let (node, event) = (arrival.node.unwrap_or(stuck), arrival.event);
    let effect = match arrival.changes_in_words() {
        changes if !changes.is_empty() => format!("  => {changes}"),
        // A node that waits for its disk shows the effects of the step only afterwards.
        _ if arrival.details.writes.contains(&node) => format!("  => {node} starts a write"),
        _ if arrival.sent.is_empty() => "  => no entry and no message in this step".to_owned(),
        _ => String::new(),
    };
    let mut rows = vec![Row { event, says: arrival.happening() + &effect }];
    rows.extend(sent_since(flights, event).iter().take_while(|it| it.sender.event == event).map(Flight::row));
    let later = || records.iter().skip(event as usize + 1);
    rows.extend(later().find_map(|record| {
        let state = record.state_change(node).filter(|state| state.role.is_some())?;
        Some(Row { event: record.event, says: state.to_string() })
    }));
    let belongs = |record: &&Record| match record.what {
        What::Answer { .. } => record.request() == arrival.request(),
        What::Operation { is_dropped: false, .. } => arrival.request().is_none() && record.node == Some(node),
        _ => false,
    };
    rows.extend(later().filter(belongs).map(|record| Row { event: record.event, says: record.happening() }));
    rows.truncate(MAX_ROWS);
    sort_by_key(&mut rows, |row| row.event);
    rows
}

fn last_configurations(records: &[Record]) -> Vec<Row> {
    let row = |node: NodeId, record: &Record| {
        let members = record.state_change(node)?.membership.as_ref()?;
        Some(Row { event: record.event, says: format!("{node}: {members}") })
    };
    NodeId::all(MAX_NODES as u8).filter_map(|node| records.iter().rev().find_map(|record| row(node, record))).collect()
}

// ---- Messages ----

/// A row for each message, which ends with its note. If there are more than `MAX_ROWS` messages, messages of the same
/// kind and with the same fate share the row of the first.
fn rows_of(mut messages: Vec<(&Flight<'_>, String)>) -> Vec<Row> {
    sort_by_key(&mut messages, |(flight, _)| flight.end.unwrap_or(flight.sender).event);
    let (is_long, mut rows) = (messages.len() > MAX_ROWS, Vec::new());
    while !messages.is_empty() {
        let (first, note) = messages.remove(0);
        let mut row = first.row();
        row.says += &note;
        let (kind, mut senders) = (first.kind(), PerNode::<HostSet>::default());
        messages.retain(|(other, _)| {
            let is_shared = is_long && other.is_delivered() == first.is_delivered() && other.kind() == kind;
            if is_shared {
                senders[other.sent.to] = senders[other.sent.to].with(other.from);
            }
            !is_shared
        });
        let mut joint = "  Also";
        for to in NodeId::all(MAX_NODES as u8).filter(|to| !senders[*to].is_empty()) {
            let _ = write!(row.says, "{joint} {:?} to {to}", senders[to]);
            joint = ",";
        }
        rows.push(row);
    }
    rows
}

impl Flight<'_> {
    fn touches(&self, node: NodeId) -> bool {
        self.from == node || self.sent.to == node
    }

    fn is_delivered(&self) -> bool {
        self.end.is_some_and(|end| matches!(end.what, What::Delivery(_)))
    }

    fn row(&self) -> Row {
        if let Some(end) = self.end {
            return Row { event: end.event, says: end.happening() };
        }
        let Sent { to, says, copies, .. } = self.sent;
        let fate = if *copies == 0 { "lost" } else { "has not arrived" };
        Row { event: self.sender.event, says: format!("{} ──✗ {to}  {says}  ({fate})", self.from) }
    }

    /// The key by which messages are grouped: the message type, and the capitalised names in the message's text. Those
    /// names are needed because a subject may give all its messages one type. Names from the first list or string on
    /// are payload, and are ignored.
    fn kind(&self) -> (&str, Vec<&str>) {
        let head = self.sent.says.split(['[', '"']).next().unwrap_or_default();
        let names = head.split(|one: char| !one.is_alphabetic()).filter(|word| word.starts_with(char::is_uppercase));
        (self.sent.message, names.collect())
    }
}

/// All messages of a run, in the order in which they were sent.
fn flights_in(records: &[Record]) -> Vec<Flight<'_>> {
    let mut flights: Vec<Flight<'_>> = Vec::new();
    for record in records {
        if let (What::Delivery(message) | What::Drop { message, .. }, Some(cause)) = (&record.what, record.cause) {
            let first = flights.partition_point(|flight| flight.sender.event < cause);
            for flight in flights[first..].iter_mut().take_while(|flight| flight.sender.event == cause) {
                if !flight.is_delivered() && flight.sent.to == message.to && flight.sent.says == message.says {
                    flight.end = Some(record);
                }
            }
        }
        if let Some(from) = record.node {
            flights.extend(record.sent.iter().map(|sent| Flight { sender: record, from, sent, end: None }));
        }
    }
    flights
}

fn sent_since<'a>(flights: &'a [Flight<'a>], event: u64) -> &'a [Flight<'a>] {
    &flights[flights.partition_point(|flight| flight.sender.event < event)..]
}

/// Groups messages by their sender, their receiver and their kind.
fn by_kind<'a>(flights: &mut dyn Iterator<Item = &'a Flight<'a>>) -> Vec<Vec<&'a Flight<'a>>> {
    let (mut kinds, mut groups) = (Vec::new(), Vec::new());
    for flight in flights {
        let kind = (flight.from, flight.sent.to, flight.kind());
        let place = kinds.iter().position(|known| *known == kind).unwrap_or_else(|| {
            kinds.push(kind);
            groups.push(Vec::new());
            groups.len() - 1
        });
        groups[place].push(flight);
    }
    groups
}
