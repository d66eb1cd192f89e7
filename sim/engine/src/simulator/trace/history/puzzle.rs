//! The operations on a key that is not linearizable, as pages and stories show them.

use serde::Serialize;

use super::{SHOWN, Stamp};
use crate::histories::linearizability::Value;

/// The operations on a key whose answers fit no order.
#[derive(Debug, Serialize)]
pub struct Puzzle {
    pub(super) key: u64,
    pub(super) calls: Vec<Call>,
    /// The number of calls that [`shortened`](Self::shortened) has removed.
    pub(super) left_out: usize,
}

impl Puzzle {
    /// The call that does not fit, and then a few that contradict it. Mostly these show that its value was
    /// replaced before it began.
    pub(super) fn main_calls(&self) -> Vec<&Call> {
        let Some(misfit) = self.calls.iter().find(|call| call.is_misfit) else { return Vec::new() };
        let writer = |value: Option<Value>| self.calls.iter().find(|call| value.is_some() && call.written == value);
        let read = misfit.shown.filter(|_| misfit.written.is_none());
        let ends = |call: &Call| call.returned.map_or(u64::MAX, |at| at.event);
        let earlier = || self.calls.iter().filter(|call| ends(call) < misfit.called.event);
        // From here on, the value is known to have been written. It is never written again.
        let first = earlier().filter(|call| read.is_some() && call.shown == read).min_by_key(|call| ends(call));
        let known = first.map_or(0, ends);
        let is_later = |call: &Call| call.called.event > known;
        let replaces = |call: &&Call| {
            call.shown
                .is_some_and(|value| Some(value) != read && (is_later(call) || writer(value).is_some_and(is_later)))
        };
        let mut calls = vec![Some(misfit), read.and_then(writer)];
        match earlier().rfind(replaces).filter(|_| first.is_some() || read == Some(None)) {
            Some(witness) => calls.extend([first, Some(witness), witness.shown.and_then(writer)]),
            None => {
                let fitting = self.calls.iter().filter_map(|call| call.place).count();
                calls.extend(
                    self.calls
                        .iter()
                        .filter(|call| call.place.is_some_and(|place| place + 2 * SHOWN >= fitting))
                        .map(Some),
                );
            }
        }
        let mut distinct: Vec<&Call> = Vec::new();
        for call in calls.into_iter().flatten() {
            distinct.extend(distinct.iter().all(|other| other.called != call.called).then_some(call));
        }
        distinct
    }

    /// Keeps the call that does not fit, and the last calls before its answer. A page shows no others.
    pub fn shortened(self) -> Self {
        const MAX_CALLS: usize = 30;
        let Self { key, mut calls, .. } = self;
        let all = calls.len();
        let answered = calls.iter().find(|call| call.is_misfit).and_then(|call| call.returned);
        calls.retain(|call| answered.is_none_or(|answered| call.called.event <= answered.event));
        let last = calls.split_off(calls.len().saturating_sub(MAX_CALLS));
        calls.retain(|call| call.is_misfit);
        calls.extend(last);
        Self { key, left_out: all - calls.len(), calls }
    }
}

/// An operation of a [`Puzzle`].
#[derive(Debug, Serialize)]
pub(super) struct Call {
    pub(super) client: u16,
    pub(super) number: u32,
    pub(super) called: Stamp,
    pub(super) returned: Option<Stamp>,
    pub(super) what: String,
    pub(super) answer: String,
    /// Its position in the longest order that fits the answers, from 0. `None` if it is not in that order.
    pub(super) place: Option<usize>,
    /// True if its answer is the one that does not fit.
    pub(super) is_misfit: bool,
    /// The value that it tries to write.
    #[serde(skip)]
    pub(super) written: Option<Value>,
    /// What its answer shows the key to hold: a value, or nothing. For an append, the appended part.
    #[serde(skip)]
    pub(super) shown: Option<Option<Value>>,
}
