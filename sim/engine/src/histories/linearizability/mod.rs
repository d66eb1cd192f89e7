//! Checks whether a history is linearizable: whether each operation can be given one moment between its call and its
//! return, such that executing the operations one by one in that order gives the same answers.
//!
//! ```text
//!   history ──▶ one history a key ──┬─▶ zones.rs   every value written once: polynomial, however many clients
//!                                   └─▶ search.rs  anything else: a search that remembers where it has been
//! ```
//!
//! Each key is checked alone, since a history is linearizable if that of each key is (Herlihy and Wing 1990, locality).
//! Which of the two methods is used depends on the operations of the key. Before a search, `sources.rs` looks for a
//! value that was never written, or was certainly overwritten.
//!
//! An operation without a return has an unknown outcome: it may take effect at any moment after its call, or never.

mod history;
mod key_value;
mod model;
mod ops;
mod search;
mod seen;
mod sources;
mod stuck;
mod zones;

use crate::base::sort_by_key;
use std::collections::BTreeMap;

pub use history::Op;
pub use key_value::{Access, KeyValue, Outcome, Value, Verb};
pub use model::{Footprint, Model};
pub use stuck::Stuck;

use ops::Ops;
use search::SearchResult;

/// The usual value for the `work` argument of `check`, in search steps per key. It is enough for any history of a few
/// dozen clients, and takes less than a second.
pub const WORK: u64 = 2_000_000;

/// The result of a linearizability check.
#[doc(alias = "CheckResult")]
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Verdict {
    /// The history is linearizable.
    Linearizable,
    /// The history is not linearizable, because of at least one key.
    Violated(Box<Stuck>),
    /// The check is inconclusive: the search reached its step limit for some keys, and no other key has a violation.
    Unknown {
        /// The keys whose search reached the limit.
        keys: Vec<u64>,
    },
}

impl Verdict {
    /// True if the history is known to be linearizable.
    #[must_use]
    pub fn is_linearizable(&self) -> bool {
        *self == Self::Linearizable
    }
}

/// Checks whether `history` is linearizable for the service that `model` describes. `work` limits the steps of the
/// search for each key. A key that reaches it may get [a second search](Model::changes_nothing).
///
/// If several keys have violations, the result names the one whose violation becomes visible earliest.
pub fn check<M: Model>(model: &M, history: &[Op<M::Input, M::Output>], work: u64) -> Verdict {
    let mut by_key: BTreeMap<u64, Vec<u32>> = BTreeMap::new();
    for (place, op) in (0..).zip(history) {
        by_key.entry(model.key(&op.input)).or_default().push(place);
    }
    let mut first: Option<Box<Stuck>> = None;
    let mut open = Vec::new();
    for (key, places) in by_key {
        match check_key(model, history, key, places, work) {
            Verdict::Linearizable => {}
            Verdict::Unknown { .. } => open.push(key),
            Verdict::Violated(stuck) => {
                let is_earlier = |first: &Stuck| stuck.shown_at(history) < first.shown_at(history);
                if first.as_deref().is_none_or(is_earlier) {
                    first = Some(stuck);
                }
            }
        }
    }
    match first {
        Some(stuck) => Verdict::Violated(stuck),
        None if open.is_empty() => Verdict::Linearizable,
        None => Verdict::Unknown { keys: open },
    }
}

/// A moment after all returns, for [`solve`].
const WHOLE_HISTORY: (u64, u32) = (u64::MAX, u32::MAX);

/// Checks the operations of `key`. `places` are their indexes in `history`, and `work` limits the steps of the search.
fn check_key<M: Model>(
    model: &M,
    history: &[Op<M::Input, M::Output>],
    key: u64,
    mut places: Vec<u32>,
    work: u64,
) -> Verdict {
    let called = |place: &u32| history[*place as usize].called;
    if !places.is_sorted_by_key(called) {
        sort_by_key(&mut places, called);
    }
    match solve(model, history, &places, WHOLE_HISTORY, work) {
        SearchResult::Order(_) => Verdict::Linearizable,
        SearchResult::TooMuchWork => {
            // One operation without a footprint makes the whole search slow. Those that change nothing can be left out:
            // if the rest has no order, the whole has none.
            let is_needed = |op: &Op<M::Input, M::Output>| {
                op.output().is_none_or(|output| {
                    !model.changes_nothing(&op.input, output) || model.footprint(&op.input, Some(output)).is_some()
                })
            };
            let before = places.len();
            places.retain(|place| is_needed(&history[*place as usize]));
            match (places.len() < before).then(|| check_key(model, history, key, places, work)) {
                Some(violated @ Verdict::Violated(_)) => violated,
                _ => Verdict::Unknown { keys: vec![key] },
            }
        }
        SearchResult::NoOrder { misfit } => {
            Verdict::Violated(Box::new(first_violation(model, history, key, &places, misfit, work)))
        }
    }
}

/// Finds an order for the operations at `places`, using only what is known at the moment when the operation of `until`
/// has returned.
fn solve<M: Model>(
    model: &M,
    history: &[Op<M::Input, M::Output>],
    places: &[u32],
    until: (u64, u32),
    work: u64,
) -> SearchResult {
    let called = places.partition_point(|place| history[*place as usize].called <= until.0);
    let ops = Ops::of(model, history, &places[..called], until);
    if !ops.is_register() {
        return match sources::first_without_source(&ops) {
            None => search::search(model, history, ops, work),
            misfit => SearchResult::NoOrder { misfit },
        };
    }
    // The order itself is only needed by `first_violation`, which looks at earlier moments.
    let order = if until.0 == u64::MAX { zones::have_order(&ops).then(Vec::new) } else { zones::order(&ops) };
    order.map_or(SearchResult::NoOrder { misfit: None }, SearchResult::Order)
}

/// Finds the first return that makes the history impossible. Up to any earlier moment it is linearizable.
///
/// `misfit` is an operation that is known to fit no order. It is usually the answer, so one search is enough.
fn first_violation<M: Model>(
    model: &M,
    history: &[Op<M::Input, M::Output>],
    key: u64,
    places: &[u32],
    misfit: Option<u32>,
    work: u64,
) -> Stuck {
    let has_returned = |place: &u32| history[*place as usize].returned.is_some();
    let mut ends: Vec<(u64, u32)> =
        places.iter().copied().filter(has_returned).map(|place| (history[place as usize].ended(), place)).collect();
    ends.sort_unstable();
    let (mut linearized, mut good, mut bad) = (Vec::new(), 0, ends.len());
    // The numbers of returns with the misfit, and just before it.
    let guesses = ends.iter().position(|end| Some(end.1) == misfit).map_or([0; 2], |before| [before + 1, before]);
    while bad - good > 1 {
        let middle = guesses.into_iter().find(|guess| good < *guess && *guess < bad).unwrap_or((good + bad) / 2);
        match (solve(model, history, places, ends[middle - 1], work), misfit) {
            (SearchResult::Order(order), _) => (linearized, good) = (order, middle),
            (SearchResult::TooMuchWork, Some(misfit)) => {
                return Stuck { key, linearized: Vec::new(), unplaced: misfit as usize };
            }
            (SearchResult::NoOrder { .. } | SearchResult::TooMuchWork, _) => bad = middle,
        }
    }
    let unplaced = ends[good].1 as usize;
    Stuck { key, linearized: linearized.into_iter().map(|place| place as usize).collect(), unplaced }
}
