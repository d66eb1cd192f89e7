//! When the messages and writes of a recording arrive, regardless of the steps that caused them.
//!
//! Many protocols send the next message on a link only after the reply to the last one. All these messages are then one
//! chain of causes, and a recording that loses an early step loses the rest of the chain. A timetable keeps the later
//! deliveries, and gives them to the messages that the nodes send instead.

use litemap::LiteMap;

use super::recording::{Cause, Recording};
use crate::base::NodeId;
use crate::simulator::world::Arrivals;

/// In a lenient timetable, times that differ by at most this are the same. Tapes delay steps by nanoseconds.
const SAME_TIME_NS: u64 = 20_000;

/// The sender, the receiver and the type of a message.
type Link = (NodeId, NodeId, u8);

/// The messages and writes of a recording that a run has not used yet.
#[derive(Clone, Debug, Default)]
pub struct Timetable {
    /// By link, in the order in which they were sent.
    messages: LiteMap<Link, Vec<Journey>>,
    /// By node, in the order in which they began.
    writes: LiteMap<NodeId, Vec<Write>>,
    /// True for a [lenient](Self::lenient) timetable.
    pub(super) is_lenient: bool,
}

/// What happens to a message whose delivery is removed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Undelivered {
    /// It never arrives.
    IsLost,
    /// It takes the next delivery on its link.
    Waits,
}

/// A message of the recording.
#[derive(Clone, Debug)]
struct Journey {
    sent_ns: u64,
    /// When its copies arrived, the earliest first. Empty if it was lost.
    arrivals_ns: Vec<u64>,
}

/// A write of the recording.
#[derive(Clone, Copy, Debug)]
struct Write {
    began_ns: u64,
    takes_ns: u64,
}

impl Timetable {
    /// The timetable of `recording`, without the deliveries for which `is_kept` is false.
    pub fn of(recording: &Recording, undelivered: Undelivered, is_kept: impl Fn(usize) -> bool) -> Self {
        // By step, and by the index among its messages. `None` for a message that was never delivered.
        let mut arrivals: Vec<Vec<Option<Vec<u64>>>> =
            recording.steps.iter().map(|step| vec![None; step.sent.len()]).collect();
        for (number, delivery) in recording.steps.iter().enumerate() {
            if let Cause::Message { step, sent } = delivery.cause {
                let arrivals_ns = arrivals[step][sent].get_or_insert_default();
                if is_kept(number) {
                    arrivals_ns.push(delivery.at_ns);
                }
            }
        }
        let done = recording.done_writes();
        let mut timetable = Self::default();
        for (number, step) in recording.steps.iter().enumerate() {
            for (sent, link) in step.sent.iter().enumerate() {
                let arrivals_ns = match arrivals[number][sent].take() {
                    Some(arrivals_ns) if arrivals_ns.is_empty() && undelivered == Undelivered::Waits => continue,
                    arrivals_ns => arrivals_ns.unwrap_or_default(),
                };
                let journey = Journey { sent_ns: step.at_ns, arrivals_ns };
                timetable.messages.entry(*link).or_default().push(journey);
            }
            for (write, planned_ns) in step.writes_ns.iter().enumerate() {
                let takes_ns = done.get(&(number, write)).map_or(*planned_ns, |done_ns| done_ns - step.at_ns);
                timetable.writes.entry(step.node).or_default().push(Write { began_ns: step.at_ns, takes_ns });
            }
        }
        timetable
    }

    /// A timetable for a run in which nodes notice all deadlines when they are due. A message or a write that begins at
    /// the same time as one of `recording` ends like that one. All others take the usual time.
    pub fn lenient(recording: &Recording) -> Self {
        Self { is_lenient: true, ..Self::of(recording, Undelivered::IsLost, |_| true) }
    }

    /// The latencies of the message of the recording that was sent on this link at this time, if there is one.
    pub(super) fn recorded_arrivals(&mut self, link: Link, now_ns: u64) -> Option<Arrivals> {
        let journeys = self.messages.get_mut(&link)?;
        let index = journeys.iter().position(|journey| journey.sent_ns.abs_diff(now_ns) <= SAME_TIME_NS)?;
        let Journey { sent_ns, arrivals_ns } = journeys.remove(index);
        let mut latencies_ns = arrivals_ns.into_iter().map(|at_ns| at_ns - sent_ns);
        Some(Arrivals { first_ns: latencies_ns.next(), again_ns: latencies_ns.next(), stale_ns: latencies_ns.next() })
    }

    /// The duration of the write of the recording that `node` began at this time, if there is one.
    pub(super) fn recorded_write_ns(&mut self, node: NodeId, now_ns: u64) -> Option<u64> {
        let writes = self.writes.get_mut(&node)?;
        let index = writes.iter().position(|write| write.began_ns.abs_diff(now_ns) <= SAME_TIME_NS)?;
        Some(writes.remove(index).takes_ns)
    }

    /// Returns the latencies of a message that is sent at `now_ns`, one for each copy.
    ///
    /// If the recording has a message on this link at this time, the new one travels like that one. Otherwise it takes
    /// the first unused journey that ends after `now_ns`. If there is none, it is lost.
    pub(crate) fn arrivals(&mut self, link: Link, now_ns: u64) -> Arrivals {
        let Some(journeys) = self.messages.get_mut(&link) else { return Arrivals::default() };
        let ends_later = |journey: &Journey| journey.arrivals_ns.last().is_some_and(|at_ns| *at_ns > now_ns);
        let past = journeys.iter().take_while(|journey| journey.sent_ns < now_ns && !ends_later(journey)).count();
        journeys.drain(..past);
        let same = journeys.iter().position(|journey| journey.sent_ns == now_ns);
        let Some(index) = same.or_else(|| journeys.iter().position(ends_later)) else { return Arrivals::default() };
        let mut latencies_ns = journeys.remove(index).arrivals_ns.into_iter().filter_map(|at| at.checked_sub(now_ns));
        Arrivals { first_ns: latencies_ns.next(), again_ns: latencies_ns.next(), stale_ns: latencies_ns.next() }
    }

    /// Returns the duration of a write that `node` begins at `now_ns`.
    ///
    /// If the recording has a write of this node at this time, the new one takes as long. Otherwise it takes no time.
    pub(crate) fn write_ns(&mut self, node: NodeId, now_ns: u64) -> u64 {
        let Some(writes) = self.writes.get_mut(&node) else { return 0 };
        writes.drain(..writes.partition_point(|write| write.began_ns < now_ns));
        if writes.first().is_some_and(|write| write.began_ns == now_ns) { writes.remove(0).takes_ns } else { 0 }
    }
}
