//! Records what happens to the requests of clients: their attempts, their first arrival, and their end.

use super::Stamp;
use crate::base::Blocks;
use crate::histories::linearizability::{Access, Outcome};
use crate::simulator::subject::RequestId;

/// How a subject describes its requests. A request may be described in several ways, and then has an entry for each.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Interface {
    Keys,
    Model,
    Workload,
}

const INTERFACES: usize = 3;
const NOWHERE: u32 = u32::MAX;

/// What a request asks for, in the terms of one interface.
#[derive(Clone, PartialEq, Debug)]
pub(super) enum Input {
    Key(Access),
    Model(String),
    /// The index of the operation in the input of the workload's checker, which has the call and its reply.
    Workload(u32),
}

/// The answer to an [`Input`] of the same variant.
#[derive(Clone, PartialEq, Debug)]
pub(super) enum Output {
    Key(Outcome),
    Model(String),
    Workload,
}

/// All attempts of one request.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct Entry {
    pub(super) id: RequestId,
    pub(super) input: Input,
    /// When it first arrived at a node.
    pub(super) called: Option<Stamp>,
    /// The first answer of a node, even if the client did not get it.
    pub(super) returned: Option<(Stamp, Output)>,
    /// The number of attempts that were not refused.
    pub(super) open_attempts: u32,
}

/// How an answer relates to the earlier answers to its request.
pub(super) enum Answer {
    First,
    Same,
    Differs { before: Output, now: Output },
}

impl Entry {
    #[inline]
    pub(super) fn add_attempt(&mut self) {
        self.open_attempts += 1;
    }

    #[inline]
    pub(super) fn arrive(&mut self, now: Stamp) {
        self.called.get_or_insert(now);
    }

    /// Records that a node has refused one attempt, which therefore has no effect.
    #[inline]
    pub(super) fn refuse(&mut self) {
        self.open_attempts = self.open_attempts.saturating_sub(1);
    }

    /// Records an answer, unless the request already has one.
    #[inline]
    pub(super) fn answer(&mut self, at: Stamp, output: Output) -> Answer {
        match &self.returned {
            None => {
                self.returned = Some((at, output));
                Answer::First
            }
            Some((_, before)) if *before == output => Answer::Same,
            Some((_, before)) => Answer::Differs { before: before.clone(), now: output },
        }
    }

    /// True if it is answered, or all its attempts are refused. Another attempt opens a refused request again.
    pub(super) fn has_ended(&self) -> bool {
        self.returned.is_some() || self.open_attempts == 0
    }

    /// When it first arrived, if it may have had an effect. Checkers leave out all other requests.
    #[inline]
    pub(super) fn effective_from(&self) -> Option<Stamp> {
        self.called.filter(|_| self.returned.is_some() || self.open_attempts > 0)
    }
}

#[derive(Clone, PartialEq, Debug, Default)]
pub(super) struct Recorder {
    entries: Blocks<Entry>,
    /// For each interface, client and request number, the index of the entry.
    places: [Vec<Vec<u32>>; INTERFACES],
    /// For each interface, the number of its entries.
    counts: [u64; INTERFACES],
}

impl Recorder {
    /// Adds a request with its first attempt.
    #[inline]
    pub(super) fn add(&mut self, id: RequestId, input: Input, called: Option<Stamp>) {
        let interface = match input {
            Input::Key(_) => Interface::Keys,
            Input::Model(_) => Interface::Model,
            Input::Workload(_) => Interface::Workload,
        };
        let (clients, client, number) = (&mut self.places[interface as usize], id.client.into(), id.number as usize);
        if clients.len() <= client {
            clients.resize_with(client + 1, Vec::new);
        }
        let (places, place) = (&mut clients[client], self.entries.len() as u32);
        // The requests of a workload are added when they arrive, so a later one may come first.
        if let Some(skipped) = places.get_mut(number) {
            *skipped = place;
        } else {
            places.resize(number, NOWHERE);
            places.push(place);
        }
        self.counts[interface as usize] += 1;
        self.entries.push(Entry { id, input, called, returned: None, open_attempts: 1 });
    }

    /// `None` if `interface` does not describe the request.
    #[inline(always)]
    pub(super) fn find(&mut self, interface: Interface, id: RequestId) -> Option<&mut Entry> {
        let place = *self.places[interface as usize].get(usize::from(id.client))?.get(id.number as usize)?;
        self.entries.get_mut(place as usize)
    }

    pub(super) fn get(&self, interface: Interface, id: RequestId) -> Option<&Entry> {
        let place = *self.places[interface as usize].get(usize::from(id.client))?.get(id.number as usize)?;
        self.entries.get(place as usize)
    }

    pub(super) fn count(&self, interface: Interface) -> u64 {
        self.counts[interface as usize]
    }

    /// All entries, in the order in which they were added.
    pub(super) fn entries(&self) -> impl Iterator<Item = &Entry> {
        self.entries.iter()
    }

    /// The entries of `interface`, in the order of their ids.
    pub(super) fn by_id(&self, interface: Interface) -> impl Iterator<Item = &Entry> {
        self.places[interface as usize].iter().flatten().filter_map(|place| self.entries.get(*place as usize))
    }
}
