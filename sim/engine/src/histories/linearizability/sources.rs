//! Refutes a history without a search, if an operation needs a state that no write can have left for it.
//!
//! That is so if nobody writes the state, if all its writes begin too late, or if another write certainly comes between
//! each of them and the operation. A search would first try every order of all earlier operations.

use super::ops::{NONE, Ops, Seen};

/// Of the operations that have no source for the state that they need, the one that returns first, as its index in the
/// history. `None` proves nothing.
pub(super) fn first_without_source<State: Clone + Ord>(ops: &Ops<State>) -> Option<u32> {
    ops.has_exact_writes().then(|| first_in(&ops.list, ops.states.len(), ops.initial))?
}

/// The part that is the same for all models. `states` is the number of states.
fn first_in(list: &[Seen], states: usize, initial: u32) -> Option<u32> {
    let is_reachable = reachable_states(list, states, initial);
    let is_source = |op: &Seen| !op.is_read() && (op.needs == NONE || is_reachable[op.needs as usize]);
    let needs_state = |op: &Seen| op.is_known() && op.needs != NONE && !op.has_no_footprint();
    // For each operation: whether a source is called while it runs, and the first return of a write from it on.
    let (mut has_late_source, mut first_write_end) = (vec![false; list.len()], vec![u64::MAX; list.len() + 1]);
    let mut next_call = vec![u64::MAX; states];
    for (place, op) in list.iter().enumerate().rev() {
        has_late_source[place] = needs_state(op) && next_call[op.needs as usize] <= op.ended;
        first_write_end[place] = first_write_end[place + 1].min(if op.is_read() { u64::MAX } else { op.ended });
        if is_source(op) {
            next_call[op.leaves as usize] = op.called;
        }
    }
    // For each state, the last return of its sources so far.
    let mut last_end = vec![None; states];
    last_end[initial as usize] = Some(0);
    let mut first: Option<(u64, u32)> = None;
    for (op, has_late_source) in list.iter().zip(has_late_source) {
        let is_overwritten = |end: u64| first_write_end[list.partition_point(|other| other.called <= end)] < op.called;
        if needs_state(op) && !has_late_source && last_end[op.needs as usize].is_none_or(is_overwritten) {
            first = first.filter(|first| *first < (op.ended, op.index)).or(Some((op.ended, op.index)));
        }
        if is_source(op) {
            last_end[op.leaves as usize] = last_end[op.leaves as usize].max(Some(op.ended));
        }
    }
    first.map(|(_, index)| index)
}

/// For each state, whether some sequence of writes leads to it, regardless of their times.
fn reachable_states(list: &[Seen], states: usize, initial: u32) -> Vec<bool> {
    let (mut open, mut swaps) = (vec![u64::from(initial)], Vec::<(u64, u64)>::new());
    for op in list.iter().filter(|op| !op.is_read()) {
        match op.needs {
            NONE => open.push(op.leaves.into()),
            needs => swaps.push((needs.into(), op.leaves.into())),
        }
    }
    swaps.sort_unstable();
    let mut is_reachable = vec![false; states];
    while let Some(state) = open.pop() {
        if !std::mem::replace(&mut is_reachable[state as usize], true) {
            let first = swaps.partition_point(|swap| swap.0 < state);
            open.extend(swaps[first..].iter().take_while(|swap| swap.0 == state).map(|swap| swap.1));
        }
    }
    is_reachable
}
