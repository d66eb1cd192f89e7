//! Short texts for a report that must fit one screen.

use std::ops::Range;

use super::{Length, Slice, with_legend};
use sim_engine::base::{WIDTH, one_line};
use sim_engine::simulator::trace::{Change, Message, Record, Request, What};

/// The maximum number of characters shown of a message, a command or an answer.
const MAX_OF_MESSAGE: usize = 64;
/// The maximum number of characters shown of a remark or a log line.
pub(super) const MAX_OF_LINE: usize = 160;
/// The maximum number of remarks shown for one event. The last ones are kept.
const MAX_REMARKS: usize = 3;

/// The timeline of just these `events`, with short texts.
pub(crate) fn brief_events(nodes: u8, records: &[Record], events: Range<u64>) -> String {
    let is_shown = |place: usize| events.contains(&(place as u64));
    let short = |place: usize| if is_shown(place) { record(records, place) } else { records[place].clone() };
    with_legend(nodes, &Vec::from_iter((0..records.len()).map(short)), &Slice::only(events), Length::Slice, WIDTH)
}

/// The record at `place` with short texts. A message that has arrived before is marked.
pub(super) fn record(records: &[Record], place: usize) -> Record {
    let mut record = records[place].clone();
    let mark = first_copy(records, place).map_or_else(String::new, |event| format!("  (duplicate of event {event})"));
    match &mut record.what {
        What::Delivery(it) | What::Drop { message: it, .. } | What::Held(it) => {
            it.says = message(it.message, record.details.meaning.as_deref(), &it.says) + &mark;
        }
        What::Ask(Request { says, .. }) | What::Request(Request { says, .. }) | What::Answer { says, .. } => {
            *says = cut(says, MAX_OF_MESSAGE);
        }
        _ => {}
    }
    let mut remarks = record.changes.iter().filter(|change| matches!(change, Change::Remark { .. })).count();
    record.changes.retain_mut(|change| {
        let Change::Remark { says } = change else { return true };
        (*says, remarks) = (cut(says, MAX_OF_LINE), remarks - 1);
        remarks < MAX_REMARKS
    });
    record
}

/// Shortens `says`, the text of a message. A long text is cut, and gets the message's `meaning` as a prefix. Without a
/// meaning, the prefix is its `kind`, unless the cut text already contains that name.
pub(super) fn message(kind: &str, meaning: Option<&str>, says: &str) -> String {
    if says.chars().count() <= MAX_OF_MESSAGE {
        return says.to_owned();
    }
    let start = cut(says, MAX_OF_MESSAGE);
    match meaning.or(Some(kind).filter(|kind| !start.contains(kind))) {
        Some(name) => format!("{name}: {}", cut(says, MAX_OF_MESSAGE.saturating_sub(name.len() / 2))),
        None => start,
    }
}

/// The first words of `text`, in one line of at most `most` characters and an ellipsis.
pub(super) fn cut(text: &str, most: usize) -> String {
    let Some((end, _)) = text.char_indices().nth(most) else { return one_line(text) };
    let end = text[..end].rfind(' ').filter(|space| *space > end / 2).unwrap_or(end);
    one_line(&text[..end]) + " …"
}

/// If the event at `place` delivers a duplicate that the network has made, returns the number of the event that first
/// delivered the message.
fn first_copy(records: &[Record], place: usize) -> Option<u64> {
    let Record { what: What::Delivery(own), cause: Some(cause), .. } = &records[place] else { return None };
    let Message { to, says, .. } = own;
    let sent = records.get(*cause as usize)?.sent.iter().filter(|sent| sent.to == *to && sent.says == *says);
    let is_same = |other: &&Record| other.cause == Some(*cause) && other.what == records[place].what;
    let earlier: Vec<&Record> = records.get(*cause as usize..place)?.iter().filter(is_same).collect();
    (earlier.len() >= sent.count()).then_some(earlier.first()?.event)
}
