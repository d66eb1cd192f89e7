//! Checks a register in which no value is written twice (Gibbons and Korach, "Testing shared memories", SIAM J.
//! Computing 26, 1997).
//!
//! A write and the reads of its value form a cluster. Within it, any order with the write first is fine, so only the
//! clusters must be ordered. The zone of a cluster lies between its first return and its last call. If that return
//! comes first, the register has the value during the whole zone (a forward zone). If not, one moment in the zone is
//! enough (a backward zone).
//!
//! ```text
//!   forward    ├─write─┤                        ├─write───────┤       backward
//!                        ├─read──┤                  ├─read─────┤
//!                     [the value]                    any moment
//! ```
//!
//! So there is an order if and only if every read returns after the call of its write, no two forward zones overlap,
//! and no backward zone lies within a forward one. Zones that only touch may be ordered either way.
//!
//! No write can come between a compare-and-set and the value that it replaces. So it joins the cluster of that value, with the reads of
//! its own. Within such a cluster, the values have a fixed order, and at most one compare-and-set replaces each.

use super::ops::{NONE, Ops};
use crate::base::sort_by_key;

#[derive(Clone, Copy)]
struct Zone {
    first_end: u64,
    last_call: u64,
    /// The call of the write. The largest number if there is no write.
    written: u64,
}

impl Zone {
    fn is_forward(&self) -> bool {
        self.first_end < self.last_call
    }

    fn extend(&mut self, ended: u64, called: u64) {
        (self.first_end, self.last_call) = (self.first_end.min(ended), self.last_call.max(called));
    }
}

/// The zones of all clusters.
struct Clusters {
    zones: Vec<Zone>,
    /// For each value, its cluster and its place in that. `None` if the register cannot get the value.
    places: Vec<Option<(u32, u32)>>,
}

impl Clusters {
    /// `None` if the operations within some cluster have no order.
    fn of<State>(ops: &Ops<State>) -> Option<Self> {
        // The zone of each value alone, and the value that a compare-and-set replaces it with.
        let mut values = vec![(Zone { first_end: u64::MAX, last_call: 0, written: u64::MAX }, NONE); ops.states.len()];
        values[ops.initial as usize].0 = Zone { first_end: 0, last_call: 0, written: 0 };
        let mut firsts = vec![ops.initial];
        for op in &ops.list {
            if op.needs == NONE {
                firsts.push(op.leaves);
            } else if !op.is_read() && std::mem::replace(&mut values[op.needs as usize].1, op.leaves) != NONE {
                return None;
            }
            let zone = &mut values[if op.is_read() { op.needs } else { op.leaves } as usize].0;
            if !op.is_read() {
                zone.written = op.called;
            }
            zone.extend(op.ended, op.called);
        }
        let mut clusters = Self { zones: Vec::with_capacity(firsts.len()), places: vec![None; values.len()] };
        for first in firsts {
            let (mut whole, mut value, mut place) = (Zone { last_call: 0, ..values[first as usize].0 }, first, 0);
            while let Some(&(zone, next)) = values.get(value as usize) {
                if zone.first_end < zone.written.max(whole.last_call) {
                    return None;
                }
                whole.extend(zone.first_end, zone.last_call);
                clusters.places[value as usize] = Some((clusters.zones.len() as u32, place));
                (value, place) = (next, place + 1);
            }
            clusters.zones.push(whole);
        }
        let mut places = values.iter().zip(&clusters.places);
        places.all(|((zone, _), place)| place.is_some() || zone.first_end == u64::MAX).then_some(clusters)
    }
}

/// The forward zones, sorted, each from its first return to its last call. `None` if the clusters have no order.
fn forward_zones(zones: &[Zone]) -> Option<Vec<(u64, u64)>> {
    let is_forward = |zone: &&Zone| zone.is_forward();
    let mut forward: Vec<(u64, u64)> =
        zones.iter().filter(is_forward).map(|zone| (zone.first_end, zone.last_call)).collect();
    forward.sort_unstable();
    if forward.windows(2).any(|pair| pair[1].0 < pair[0].1) {
        return None;
    }
    let is_free =
        |zone: &Zone| zone.is_forward() || around(&forward, zone.last_call).is_none_or(|end| end <= zone.first_end);
    zones.iter().all(is_free).then_some(forward)
}

/// The end of the last forward zone that begins before `moment`.
fn around(forward: &[(u64, u64)], moment: u64) -> Option<u64> {
    let begun = forward.partition_point(|(first, _)| *first < moment);
    begun.checked_sub(1).map(|last| forward[last].1)
}

/// True if the operations have an order.
pub(super) fn have_order<State>(ops: &Ops<State>) -> bool {
    Clusters::of(ops).is_some_and(|clusters| forward_zones(&clusters.zones).is_some())
}

/// An order of all operations, as their indexes in the history.
pub(super) fn order<State>(ops: &Ops<State>) -> Option<Vec<u32>> {
    let Clusters { zones, places } = Clusters::of(ops)?;
    let forward = forward_zones(&zones)?;
    // A backward zone gets the earliest moment outside of the forward zones. A forward zone that begins at that moment
    // comes after it.
    let position = |zone: &Zone| match zone.is_forward() {
        true => (zone.first_end, true),
        false => (around(&forward, zone.last_call).unwrap_or(0).max(zone.last_call), false),
    };
    let mut order: Vec<_> = (0_u32..)
        .zip(&ops.list)
        .filter_map(|(number, op)| {
            let (cluster, place) = places[if op.is_read() { op.needs } else { op.leaves } as usize]?;
            Some((position(&zones[cluster as usize]), (cluster, place), op.is_read(), number, op.index))
        })
        .collect();
    sort_by_key(&mut order, Clone::clone);
    Some(order.into_iter().map(|(_, _, _, _, place)| place).collect())
}
