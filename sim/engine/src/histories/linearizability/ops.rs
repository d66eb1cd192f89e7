//! The operations of one key, with its states replaced by small integers.

use std::collections::BTreeMap;

use super::history::Op;
use super::model::{Footprint, Model};

/// In `needs`: any state will do. In `leaves`: the state does not change.
pub(super) const NONE: u32 = u32::MAX;
/// The operation has no footprint. Only the model knows what it does.
const NO_FOOTPRINT: u32 = u32::MAX - 1;

/// One operation. All moments are one later than in the history, so that moment 0 is before all of them.
#[derive(Clone, Copy, Debug)]
pub(super) struct Seen {
    /// The index of the operation in the history.
    pub(super) index: u32,
    pub(super) called: u64,
    /// The largest number if it is not known whether the operation took effect.
    pub(super) ended: u64,
    pub(super) needs: u32,
    pub(super) leaves: u32,
}

impl Seen {
    pub(super) fn is_known(&self) -> bool {
        self.ended != u64::MAX
    }

    pub(super) fn has_no_footprint(&self) -> bool {
        self.needs == NO_FOOTPRINT
    }

    /// True if it changes nothing. It may still have no footprint.
    pub(super) fn is_read(&self) -> bool {
        self.leaves == NONE
    }
}

/// The operations of one key, sorted by call. Operations that cannot matter are left out.
#[derive(Debug)]
pub(super) struct Ops<State> {
    pub(super) list: Vec<Seen>,
    /// All states that footprints name, and the initial one. The search may add more.
    pub(super) states: Vec<State>,
    pub(super) initial: u32,
    /// True if all operations have footprints.
    pub(super) is_exact: bool,
}

impl<State: Clone + Ord> Ops<State> {
    /// The operations of `history` at `places`, sorted by call. `until` is the return and the index of an operation:
    /// whatever returned later counts as not known yet.
    pub(super) fn of<M: Model<State = State>>(
        model: &M,
        history: &[Op<M::Input, M::Output>],
        places: &[u32],
        until: (u64, u32),
    ) -> Self {
        let has_returned = |place: u32| (history[place as usize].ended(), place) <= until;
        let output = |place: u32| history[place as usize].output().filter(|_| has_returned(place));
        let footprint = |place: &u32| model.footprint(&history[*place as usize].input, output(*place));
        let footprints: Vec<Option<Footprint<State>>> = places.iter().map(footprint).collect();
        let (states, ids) = number_states(model.initial(), &footprints);
        let mut list = Vec::with_capacity(places.len());
        for ((place, footprint), &[needs, leaves]) in places.iter().zip(&footprints).zip(&ids) {
            let op = &history[*place as usize];
            let (needs, leaves) = match footprint {
                None if output(*place).is_some_and(|output| model.changes_nothing(&op.input, output)) => {
                    (NO_FOOTPRINT, NONE)
                }
                None => (NO_FOOTPRINT, NO_FOOTPRINT),
                Some(_) => (needs, leaves),
            };
            let ended = if has_returned(*place) { op.ended().saturating_add(1) } else { u64::MAX };
            let seen = Seen { index: *place, called: op.called + 1, ended, needs, leaves };
            if seen.is_known() || !seen.is_read() {
                list.push(seen);
            }
        }
        let is_exact = footprints.iter().all(Option::is_some);
        let [initial, _] = ids[footprints.len()];
        let mut ops = Self { list, initial, states, is_exact };
        if is_exact {
            ops.drop_unseen();
        }
        ops
    }

    /// Removes operations that may never have happened and leave a state that no other operation needs. Whether they
    /// happened makes no difference: if another operation had come between one of them and the next write, it would
    /// have needed that state.
    fn drop_unseen(&mut self) {
        if self.list.iter().all(Seen::is_known) {
            return;
        }
        let mut needed = self.needed(self.states.len());
        // A compare-and-set that is removed needs nothing, so the operations that it has needed may go too.
        let open = self.list.iter().filter(|op| !op.is_known() && op.needs != NONE);
        let mut swaps: Vec<(u64, u64)> = open.map(|op| (op.leaves.into(), op.needs.into())).collect();
        swaps.sort_unstable();
        let mut unneeded: Vec<u64> =
            swaps.iter().map(|swap| swap.0).filter(|state| needed[*state as usize] == 0).collect();
        unneeded.dedup();
        while let Some(state) = unneeded.pop() {
            let first = swaps.partition_point(|swap| swap.0 < state);
            for &(_, needs) in swaps[first..].iter().take_while(|swap| swap.0 == state) {
                needed[needs as usize] -= 1;
                unneeded.extend((needed[needs as usize] == 0).then_some(needs));
            }
        }
        self.list.retain(|op| op.is_known() || needed[op.leaves as usize] > 0);
    }

    /// True if all operations that may change the state have footprints.
    pub(super) fn has_exact_writes(&self) -> bool {
        self.is_exact || self.list.iter().all(|op| op.leaves != NO_FOOTPRINT)
    }

    /// Counts the operations that need each state. `states` is the number of states.
    pub(super) fn needed(&self, states: usize) -> Vec<u32> {
        let mut needed = vec![0; states];
        for op in self.list.iter().filter(|op| op.needs < NO_FOOTPRINT) {
            needed[op.needs as usize] += 1;
        }
        needed
    }

    /// Counts the operations that result in each state. `states` is the number of states.
    pub(super) fn producers(&self, states: usize) -> Vec<u32> {
        let mut producers = vec![0; states];
        for op in self.list.iter().filter(|op| op.leaves < NO_FOOTPRINT) {
            producers[op.leaves as usize] += 1;
        }
        producers
    }

    /// True if every operation reads, writes or both, and no value is written twice, nor the initial one at all.
    pub(super) fn is_register(&self) -> bool {
        if !self.is_exact || self.list.iter().any(|op| op.needs == NONE && op.leaves == NONE) {
            return false;
        }
        let mut producers = self.producers(self.states.len());
        producers[self.initial as usize] += 1;
        producers.iter().all(|count| *count <= 1)
    }
}

/// Returns the distinct states in ascending order, and the numbers of the states that each footprint needs and leaves.
/// One more pair follows those of the footprints, and begins with the number of `initial`.
fn number_states<State: Clone + Ord>(
    initial: State,
    footprints: &[Option<Footprint<State>>],
) -> (Vec<State>, Vec<[u32; 2]>) {
    let mut ids = vec![[NONE; 2]; footprints.len() + 1];
    // Each state with its position in the flattened `ids`. So no state must be searched for after the sort.
    let mut named = Vec::with_capacity(footprints.len() + 1);
    named.push((initial, 2 * footprints.len()));
    for (place, footprint) in footprints.iter().enumerate() {
        let Some(Footprint { needs, leaves }) = footprint else { continue };
        for (position, state) in [(2 * place, needs), (2 * place + 1, leaves)] {
            if let Some(state) = state {
                named.push((state.clone(), position));
            }
        }
    }
    named.sort_unstable_by(|(one, _), (other, _)| one.cmp(other));
    let mut states = Vec::with_capacity(named.len());
    for (state, position) in named {
        if states.last() != Some(&state) {
            states.push(state);
        }
        ids.as_flattened_mut()[position] = states.len() as u32 - 1;
    }
    (states, ids)
}

/// Gives numbers to the states that are found during the search.
pub(super) struct Interner<'a, State> {
    states: &'a mut Vec<State>,
    /// Filled when it is first needed. If all operations have footprints, it never is.
    ids: BTreeMap<State, u32>,
}

impl<'a, State: Clone + Ord> Interner<'a, State> {
    pub(super) fn new(states: &'a mut Vec<State>) -> Self {
        Self { states, ids: BTreeMap::new() }
    }

    pub(super) fn state(&self, id: u32) -> &State {
        &self.states[id as usize]
    }

    pub(super) fn id(&mut self, state: State) -> u32 {
        if self.ids.is_empty() {
            self.ids.extend(self.states.iter().cloned().zip(0..));
        }
        *self.ids.entry(state).or_insert_with_key(|state| {
            self.states.push(state.clone());
            self.states.len() as u32 - 1
        })
    }
}
