//! Writes a recorded run as a log for ShiViz, which draws events with their vector clocks.

use std::fmt::Write;

use litemap::LiteMap;

use super::Slice;
use sim_engine::base::one_line;
use sim_engine::simulator::subject::ShownClient;
use sim_engine::simulator::trace::{Change, Record, What};

/// The expression by which ShiViz parses the log. It is the first line of the file. The second one, the delimiter
/// between several runs, is empty, since there is only one run.
pub const SHIVIZ_PARSER: &str = r"(?<time>\S* ms) (?<event>.*)\n(?<host>\S*) (?<clock>{.*})";

/// For each host, the number of its events that are known.
type Clock = LiteMap<String, u64>;

/// The log of `records`, or only of those in the slice `only`.
///
/// Each event has two lines: the time and what happened, then the host and its vector clock. Hosts are the nodes, the
/// clients (`c1`, `c2` and so on), and `faults`, which also stands for an operator where no node could be asked. A
/// host's own number grows by one with each of its events. Events that are left out still count for the order of the
/// others.
#[must_use]
pub fn shiviz(records: &[Record], only: Option<&Slice>) -> String {
    let mut text = format!("{SHIVIZ_PARSER}\n\n");
    let mut hosts: LiteMap<String, Clock> = LiteMap::new();
    // For each event and host, the clock that is passed on to the hosts that learn of the event.
    let mut known: LiteMap<(u64, String), Clock> = LiteMap::new();
    for record in records.iter().filter(|record| record.what != What::Lapses) {
        let is_shown = only.is_none_or(|slice| slice.contains(record.event));
        let host = host(record);
        let heard = record.cause.and_then(|cause| {
            let sender = sender(record).or_else(|| records.get(cause as usize).map(self::host))?;
            known.get(&(cause, sender)).cloned()
        });
        let mut occurrences = vec![(host.clone(), heard, words(record))];
        for node in record.changes.iter().filter_map(Change::node).filter(|node| Some(*node) != record.node) {
            let changes: Vec<String> =
                record.changes.iter().filter(|change| change.node() == Some(node)).map(ToString::to_string).collect();
            if occurrences.iter().all(|(other, ..)| *other != node.to_string()) {
                occurrences.push((node.to_string(), None, changes.join("; ")));
            }
        }
        let mut first: Option<Clock> = None;
        for (host, heard, words) in occurrences {
            let clock = hosts.entry(host.clone()).or_default();
            for (other, count) in heard.iter().chain(&first).flatten() {
                let own = clock.entry(other.clone()).or_default();
                *own = (*own).max(*count);
            }
            if is_shown {
                *clock.entry(host.clone()).or_default() += 1;
                let (ms, us) = (record.at_ns / 1_000_000, record.at_ns / 1_000 % 1_000);
                let shown: Vec<String> = clock.iter().map(|(host, count)| format!("\"{host}\":{count}")).collect();
                let words = one_line(&words);
                let _ = writeln!(text, "{ms}.{us:03} ms {words}\n{host} {{{}}}", shown.join(", "));
            }
            first = first.or_else(|| Some(clock.clone()));
            known.insert((record.event, host), clock.clone());
        }
    }
    text
}

fn host(record: &Record) -> String {
    match (&record.what, record.node) {
        (_, Some(node)) => node.to_string(),
        (
            What::Ask(sim_engine::simulator::trace::Request { client, .. })
            | What::Answer { client, .. }
            | What::GivesUp { client, .. },
            None,
        ) => ShownClient(*client).to_string(),
        _ => "faults".to_owned(),
    }
}

/// The host that a message or a deadline comes from. `None` where that is the host of the event's cause.
fn sender(record: &Record) -> Option<String> {
    match &record.what {
        What::Delivery(message) | What::Drop { message, .. } => Some(message.from.to_string()),
        What::Timer | What::Written | What::WriteFails { .. } => record.node.map(|node| node.to_string()),
        _ => None,
    }
}

fn words(record: &Record) -> String {
    let own: Vec<String> = record
        .changes
        .iter()
        .filter(|change| change.node().is_none() || change.node() == record.node)
        .map(ToString::to_string)
        .collect();
    let separator = if own.is_empty() { "" } else { " => " };
    format!("#{} {}{separator}{}", record.event, record.happening(), own.join("; "))
}
