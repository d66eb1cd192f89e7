//! The operations of a run or of a history file, and their text in reports.

use std::fmt::Write;
use std::sync::Arc;

use crate::workload::NO_OTHER_VARIANT;
use sim_engine::base::sort_by_key;
use sim_engine::histories::workload::{Action, Event, NIL, Reply, Step};

/// Keys and values from here on stand for the [names](History::names) of a file.
pub(super) const FIRST_NAME: u64 = 1 << 63;
/// Reports show the end of a longer list.
const SHOWN_ELEMENTS: usize = 6;
/// Reports show the beginning of a longer transaction.
const SHOWN_STEPS: usize = 12;

#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Moment {
    /// The number of an event, or of an entry in a file. An operation is before another if its end is less than the other's call.
    pub(crate) order: u64,
    /// `None` in a file without times.
    pub(crate) ns: Option<u64>,
}

#[derive(Clone, PartialEq, Debug)]
pub struct Op {
    /// The session, numbered from 0. Its operations do not overlap.
    pub session: u32,
    /// In a run, the client and the number of its call. In a file, the process and the line of the call.
    pub origin: (u64, u32),
    pub action: Action,
    pub is_final: bool,
    pub called: Moment,
    /// `None` if the outcome is unknown.
    pub end: Option<(Moment, Reply)>,
}

impl Op {
    /// The reply, if the operation has taken effect.
    pub(crate) fn reply(&self) -> Option<&Reply> {
        self.end.as_ref().map(|(_, reply)| reply).filter(|reply| reply.is_ok())
    }

    /// True if it stores a value, or asks for the lock.
    pub(crate) fn is_write(&self) -> bool {
        !self.action.is_read() && !matches!(self.action, Action::Dequeue | Action::Release { .. })
    }

    pub(super) fn is_acknowledged_write(&self) -> bool {
        self.is_write() && self.reply().is_some()
    }

    pub(super) fn has_failed(&self) -> bool {
        self.end.is_some() && self.reply().is_none()
    }

    /// When it was acknowledged. The largest number if it was not.
    pub(super) fn acknowledged(&self) -> u64 {
        self.end.as_ref().filter(|(_, reply)| reply.is_ok()).map_or(u64::MAX, |(at, _)| at.order)
    }
}

#[derive(Clone, PartialEq, Debug, Default)]
pub struct History {
    /// In the order of their calls.
    pub ops: Vec<Op>,
    /// The keys and values of a file that are no numbers. The histories of its independent keys share them.
    pub(super) names: Arc<Vec<String>>,
    pub(super) is_file: bool,
    /// True if entries of the file share a line. Reports then also give their numbers.
    pub(super) shares_lines: bool,
    /// True if some entry of the file says whether it is final.
    pub(super) marks_final_reads: bool,
    /// In a run, when the first final read began. Reads lose their mark if further rounds are needed.
    pub(super) final_reads_began: Option<u64>,
    /// The value of each register before its first write.
    pub(super) initial: Option<u64>,
    /// True if the outcome of a drain is unknown. It may have taken any number of messages.
    pub(super) has_open_drain: bool,
}

impl History {
    /// The operations with their indexes.
    pub(super) fn iter(&self) -> impl DoubleEndedIterator<Item = (u32, &Op)> + Clone {
        self.ops.iter().enumerate().map(|(index, op)| (index as u32, op))
    }

    pub(super) fn op(&self, index: u32) -> &Op {
        &self.ops[index as usize]
    }

    /// Of the final reads that have succeeded, the one that has ended last.
    pub(super) fn last_final_read(&self) -> Option<u32> {
        let reads = self.iter().filter(|(_, op)| op.is_final && op.reply().is_some());
        reads.max_by_key(|(_, op)| op.acknowledged()).map(|(index, _)| index)
    }

    pub(super) fn value(&self, value: u64) -> String {
        match value.checked_sub(FIRST_NAME).and_then(|place| self.names.get(place as usize)) {
            _ if value == NIL => "nothing".to_owned(),
            Some(name) => format!("{name:.60}").replace(char::is_control, " "),
            None => value.to_string(),
        }
    }

    pub(super) fn key(&self, key: u64) -> String {
        if key < FIRST_NAME { format!("k{key}") } else { self.value(key) }
    }

    pub(super) fn list(&self, values: &[u64]) -> String {
        let left_out = values.len().saturating_sub(SHOWN_ELEMENTS);
        let mut text = String::from(if left_out > 0 { "[…" } else { "[" });
        for value in &values[left_out..] {
            let _ = write!(text, "{}{}", if text.len() > 1 { " " } else { "" }, self.value(*value));
        }
        text + "]"
    }

    /// Where an entry of a file is. `entry` is its number, from 1.
    pub(super) fn place(&self, line: u32, entry: u64) -> String {
        if self.shares_lines { format!("line {line}, entry {entry}") } else { format!("line {line}") }
    }

    /// The name by which users find an operation in the timeline or the file.
    pub(super) fn name(&self, index: u32) -> String {
        let Op { origin: (who, number), called, end, .. } = self.op(index);
        if self.is_file {
            return format!("process {} ({})", self.value(*who), self.place(*number, called.order));
        }
        let end = end.as_ref().map_or("?".to_owned(), |(at, _)| at.order.to_string());
        format!("client {} #{} [{}, {end}]", who + 1, u64::from(*number) + 1, called.order)
    }

    /// The first `most` operations that the report `text` names, in that order.
    pub(crate) fn named_in(&self, text: &str, most: usize) -> Vec<&Op> {
        let mut named: Vec<_> =
            self.iter().filter_map(|(index, op)| Some((text.find(&self.name(index))?, op))).collect();
        sort_by_key(&mut named, |(place, _)| *place);
        named.into_iter().take(most).map(|(_, op)| op).collect()
    }

    /// A reply in a few words.
    pub(crate) fn reply_in_words(&self, reply: &Reply) -> String {
        let event = |event: &Event| match *event {
            Event::Entry { position, value } => format!("{} at {position}", self.value(value)),
            Event::Progress { position } => format!("progress up to {position}"),
            Event::Truncated { first } => format!("the log begins at {first}"),
            _ => unreachable!("{NO_OTHER_VARIANT}"),
        };
        match reply {
            Reply::Done => "done".to_owned(),
            Reply::Failed => "failed".to_owned(),
            Reply::Busy => "busy".to_owned(),
            Reply::Value(value) => self.value(value.unwrap_or(NIL)),
            Reply::Values(values) => self.list(values),
            Reply::Position(position) => format!("position {position}"),
            Reply::Token(token) => format!("token {token}"),
            Reply::Lists(lists) if lists.is_empty() => "done".to_owned(),
            Reply::Lists(lists) => lists.iter().map(|list| self.list(list)).collect::<Vec<_>>().join(", "),
            Reply::Events(events) if events.is_empty() => "no events".to_owned(),
            Reply::Events(events) => {
                let more = (events.len() > SHOWN_ELEMENTS).then(|| "…".to_owned());
                events.iter().take(SHOWN_ELEMENTS).map(event).chain(more).collect::<Vec<_>>().join(", ")
            }
            _ => unreachable!("{NO_OTHER_VARIANT}"),
        }
    }

    /// "at 12 ms to client 1 #4 [5, 9]", for an operation that has ended.
    pub(super) fn when_and_who(&self, index: u32) -> String {
        match self.op(index).end.as_ref().and_then(|(at, _)| at.ns) {
            Some(ns) => format!("at {} ms to {}", ns / 1_000_000, self.name(index)),
            None => format!("to {}", self.name(index)),
        }
    }

    /// An operation on registers or lists, with its name and its result.
    pub(super) fn describe(&self, index: u32) -> String {
        let op = self.op(index);
        let what = match (&op.action, op.reply()) {
            (Action::Get { key }, Some(Reply::Value(value))) => {
                format!("get {} ─▶ {}", self.key(*key), self.value(value.unwrap_or(NIL)))
            }
            (Action::Put { key, value }, _) => format!("put {} = {}", self.key(*key), self.value(*value)),
            (Action::CompareAndSet { key, expected, value }, _) => {
                format!("set {} from {} to {}", self.key(*key), self.value(*expected), self.value(*value))
            }
            (Action::Transaction(steps), Some(Reply::Lists(lists))) => self.steps(steps, lists),
            (Action::Transaction(steps), _) => self.steps(steps, &[]),
            (action, _) => format!("{action:?}"),
        };
        format!("{}: {what}", self.name(index))
    }

    /// The steps of a transaction with what it has read. `None` for another operation, or one that has not succeeded.
    pub(crate) fn transaction_in_words(&self, op: &Op) -> Option<String> {
        let (Action::Transaction(steps), Some(Reply::Lists(lists))) = (&op.action, op.reply()) else { return None };
        Some(format!("Transaction {} ─▶ done", self.steps(steps, lists)))
    }

    fn steps(&self, steps: &[Step], lists: &[Vec<u64>]) -> String {
        let (mut lists, mut text) = (lists.iter(), String::new());
        for step in steps.iter().take(SHOWN_STEPS) {
            text += if text.is_empty() { "" } else { ", " };
            let _ = match *step {
                Step::Append { key, value } => write!(text, "append {} to {}", self.value(value), self.key(key)),
                Step::Read { key } => {
                    write!(
                        text,
                        "read {} {}",
                        self.key(key),
                        lists.next().map_or("?".to_owned(), |list| self.list(list))
                    )
                }
                _ => unreachable!("{NO_OTHER_VARIANT}"),
            };
        }
        text + if steps.len() > SHOWN_STEPS { ", …" } else { "" }
    }
}
