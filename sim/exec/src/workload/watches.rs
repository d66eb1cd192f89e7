//! Turns the polls of a log into watches, whose events arrive unasked.
//!
//! A poll collects the events that have arrived since the last one. Only a poll from another position begins a new watch.

use std::collections::BTreeMap;

use serde_json::Value;
use sim::workload::{self, Action, Call, Event};

use super::{Answer, Ended, Reply, Request, note_in};
use crate::kernel::{Id, Kernel};

/// A poll waits for events for this part of a timeout. A final one waits for a whole timeout.
const WAITING_PART: u64 = 8;

/// Times are on the machine's monotonic clock.
struct Watch {
    job: Id,
    id: u64,
    /// The position after all events that were collected.
    resumes_at: u64,
    events: Vec<Event>,
    is_confirmed: bool,
    /// From the line that has confirmed it. It is the note of each poll.
    note: Option<String>,
    /// The line with which the program has ended it.
    end: Option<String>,
    /// The poll that waits, and until when.
    poll: Option<(Request, u64)>,
}

/// By client.
#[derive(Default)]
pub(super) struct Watches {
    watches: BTreeMap<u16, Watch>,
    /// The polls that later ones have replaced.
    replaced: Vec<Request>,
}

impl Watches {
    /// Begins a poll in the copy `job`. A new watch gets this `id`.
    pub(super) fn poll(
        &mut self,
        (request, call): (&Request, &Call),
        (job, id): (Id, u64),
        timeout_ns: u64,
        kernel: &mut Kernel,
    ) {
        let Action::Poll { from } = call.action else { return };
        let mut old = self.watches.remove(&call.client);
        self.replaced.extend(old.as_mut().and_then(|old| old.poll.take()).map(|(request, _)| request));
        if let Some(old) = old.take_if(|old| (old.job, old.resumes_at) != (job, from) || old.has_ended()) {
            kernel.feed(old.job, &format!(r#"{{"id":{},"f":"cancel"}}"#, old.id));
        }
        let watch = old.unwrap_or_else(|| {
            kernel.feed(
                job,
                &format!(r#"{{"id":{id},"client":{},"f":"watch","from":{from}}}"#, u32::from(call.client) + 1),
            );
            let (events, is_confirmed) = (Vec::new(), false);
            Watch { job, id, resumes_at: from, events, is_confirmed, note: None, end: None, poll: None }
        });
        let until_ns = kernel.now_ns() + if call.is_final { timeout_ns } else { timeout_ns / WAITING_PART };
        self.watches.insert(call.client, Watch { poll: Some((request.clone(), until_ns)), ..watch });
    }

    /// The copy with the watch that `call` would continue, if there is one.
    pub(super) fn continued_by(&self, call: &Call) -> Option<Id> {
        let watch = self.watches.get(&call.client).filter(|watch| watch.is_confirmed && !watch.has_ended())?;
        (call.action == Action::Poll { from: watch.resumes_at }).then_some(watch.job)
    }

    /// Takes a line for the watch `id`. It is ignored if there is none any more.
    pub(super) fn take(&mut self, id: u64, result: &Value, line: &str) -> Result<(), String> {
        let Some(watch) = self.watches.values_mut().find(|watch| watch.id == id && watch.end.is_none()) else {
            return Ok(());
        };
        let wrong = |problem: &str| format!("the client program prints {line:.200} for a watch; {problem}");
        match result["type"].as_str() {
            Some("ok") => (watch.is_confirmed, watch.note) = (true, note_in(result)),
            Some("event") => watch.events.push(sim::__private::read_event(line).map_err(|problem| wrong(&problem))?),
            Some("fail" | "info") => watch.end = Some(line.to_owned()),
            _ => return Err(wrong("\"type\" must be ok, event or fail")),
        }
        Ok(())
    }

    /// Ends the polls that have a result.
    pub(super) fn advance(&mut self, now_ns: u64, ended: &mut Ended) {
        ended.extend(self.replaced.drain(..).map(|request| (request, Reply::NO_RESULT)));
        for watch in self.watches.values_mut().filter(|watch| watch.deadline_ns().is_some_and(|at_ns| at_ns <= now_ns))
        {
            let Some((request, _)) = watch.poll.take() else { continue };
            if watch.events.is_empty() && !watch.is_confirmed {
                watch.end.get_or_insert_with(|| "the client program has not confirmed the watch in time".to_owned());
            }
            let reply = match watch.end.clone().filter(|_| watch.events.is_empty()) {
                Some(text) => Reply::Error { text, is_definite: true },
                None => {
                    watch.resumes_at = watch.events.iter().fold(watch.resumes_at, |from, event| event.resumes_at(from));
                    Reply::Done(Answer::Reply(workload::Reply::Events(std::mem::take(&mut watch.events))))
                }
            };
            ended.push((Request { note: watch.note.clone(), ..request }, reply));
        }
    }

    pub(super) fn deadline_ns(&self) -> Option<u64> {
        self.watches.values().filter_map(Watch::deadline_ns).min()
    }
}

impl Watch {
    fn has_ended(&self) -> bool {
        self.end.is_some() && self.events.is_empty()
    }

    /// When its poll ends, if it has one.
    fn deadline_ns(&self) -> Option<u64> {
        let (request, until_ns) = self.poll.as_ref()?;
        Some(match self.is_confirmed {
            _ if self.end.is_some() || !self.events.is_empty() => 0,
            true => *until_ns,
            false => request.until_ns,
        })
    }
}
