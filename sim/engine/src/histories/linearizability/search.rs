//! Checks any history of one key. The search is that of Wing and Gong (J. Parallel and Distributed Computing 17, 1993).
//! Like Lowe's version (Concurrency and Computation 29, 2017), it remembers which positions it has reached.
//!
//! An operation may come next if it was called before any of the remaining ones returned. The search takes one after
//! the other, and goes back when it is stuck. Its position is the set of operations that are done, together with the
//! state. No position is searched twice.
//!
//! Four rules make the search shorter. None of them can miss an order:
//!
//! - A read that fits the current state comes at once. All later operations remain possible without it.
//! - A write comes at once if no remaining operation needs the current state or the state after the write.
//! - If an operation with a known outcome still needs the current state, and no write can bring that state back, the
//!   state does not change.
//! - An operation that may never have happened only comes if another one needs the state after it. Of several equal
//!   ones, the oldest comes first.
//!
//! The last three rules need footprints: the state that an operation needs, and the state after it. A failed compare-and-set is a
//! read without a footprint, and any write may be the reason why it has failed. So in a history with such reads, the second rule does
//! not apply. The fourth applies only while none of them could come next.

use super::history::Op;
use super::model::Model;
use super::ops::{Interner, NONE, Ops, Seen};
use super::seen::Places;

/// How the search for an order ended.
pub(super) enum SearchResult {
    /// The order, as indexes in the history. Operations that may never have happened are included only where they are
    /// needed.
    Order(Vec<u32>),
    /// No order explains the history.
    NoOrder {
        /// The index of an operation that fits no order, if that is clear without a search.
        misfit: Option<u32>,
    },
    /// The search used up its steps before it knew.
    TooMuchWork,
}

/// Searches for an order of `ops`, in at most `work` steps.
pub(super) fn search<M: Model>(
    model: &M,
    history: &[Op<M::Input, M::Output>],
    mut ops: Ops<M::State>,
    work: u64,
) -> SearchResult {
    let mut states = std::mem::take(&mut ops.states);
    Search::new(model, history, &ops, &mut states, work).run()
}

/// Where the search continues at its current position.
#[derive(Clone, Copy)]
enum Next {
    /// With any operation.
    Anything,
    /// With the operations whose answer is known, from this entry on, and then with the others.
    Known(u32),
    /// With the operations whose answer is not known, from this class on.
    Unknown(usize),
}

/// A step that the search has taken.
struct Taken {
    step: Step,
    state_before: u32,
    top_before: u32,
    /// True if no other step needs to be tried instead.
    is_forced: bool,
}

#[derive(Clone, Copy)]
enum Step {
    /// The known operation with this number.
    Known(u32),
    /// The oldest remaining operation of this class of unknown operations.
    Unknown(usize),
}

struct Search<'a, M: Model> {
    model: &'a M,
    history: &'a [Op<M::Input, M::Output>],
    ops: &'a Ops<M::State>,
    interner: Interner<'a, M::State>,
    /// The indexes of the known operations in `ops`, sorted by call.
    known: Vec<u32>,
    /// Classes of unknown operations that do the same. Each has its operations, sorted by call, and the number of those
    /// that are done.
    classes: Vec<(Vec<u32>, usize)>,
    entries: Entries,
    state: u32,
    /// The known operations that are done, as a bit set. All of them are below `top`.
    done: Vec<u64>,
    top: u32,
    left: usize,
    /// For each state, the number of remaining operations that need it. Empty if some write has no footprint.
    needed: Vec<u32>,
    /// For each state, the number of remaining operations that result in it. Empty if some write has no footprint.
    producers: Vec<u32>,
    taken: Vec<Taken>,
    places: Places,
    place: Vec<u64>,
    work: u64,
}

impl<'a, M: Model> Search<'a, M> {
    fn new(
        model: &'a M,
        history: &'a [Op<M::Input, M::Output>],
        ops: &'a Ops<M::State>,
        states: &'a mut Vec<M::State>,
        work: u64,
    ) -> Self {
        let (known, unknown): (Vec<u32>, Vec<u32>) =
            (0..ops.list.len() as u32).partition(|op| ops.list[*op as usize].is_known());
        let (needed, producers) = match ops.has_exact_writes() {
            true => (ops.needed(states.len()), ops.producers(states.len())),
            false => (Vec::new(), Vec::new()),
        };
        Self {
            model,
            history,
            entries: Entries::new(known.iter().map(|op| &ops.list[*op as usize])),
            classes: classes(ops, &unknown),
            state: ops.initial,
            done: vec![0; known.len().div_ceil(64)],
            top: 0,
            left: known.len(),
            known,
            needed,
            producers,
            ops,
            interner: Interner::new(states),
            taken: Vec::new(),
            places: Places::new(),
            place: Vec::new(),
            work,
        }
    }

    fn run(&mut self) -> SearchResult {
        let mut next = Next::Anything;
        while self.left > 0 {
            if self.work == 0 {
                return SearchResult::TooMuchWork;
            }
            if self.advance(next) {
                next = Next::Anything;
                continue;
            }
            match self.go_back() {
                Some(other) => next = other,
                None => return SearchResult::NoOrder { misfit: None },
            }
        }
        SearchResult::Order(self.order())
    }

    /// The operations that were taken, as indexes in the history.
    fn order(&self) -> Vec<u32> {
        let mut used = vec![0; self.classes.len()];
        let number = |taken: &Taken| match taken.step {
            Step::Known(known) => self.known[known as usize],
            Step::Unknown(class) => {
                used[class] += 1;
                self.classes[class].0[used[class] - 1]
            }
        };
        self.taken.iter().map(number).map(|number| self.ops.list[number as usize].index).collect()
    }

    /// Takes the next possible step, beginning with `next`. Returns false if there is none.
    fn advance(&mut self, next: Next) -> bool {
        let mut entry = match next {
            Next::Anything => {
                if let Some(known) = self.forced() {
                    self.work = self.work.saturating_sub(1);
                    let state = self.state_after(self.known[known as usize]).unwrap_or(self.state);
                    self.take(Step::Known(known), state, true);
                    return true;
                }
                self.entries.first()
            }
            Next::Known(entry) => entry,
            Next::Unknown(class) => return self.advance_unknown(class),
        };
        while self.entries.is_call(entry) {
            if self.try_step(Step::Known(entry), true) {
                return true;
            }
            entry = self.entries.next[entry as usize];
        }
        self.advance_unknown(0)
    }

    fn advance_unknown(&mut self, from: usize) -> bool {
        if from >= self.classes.len() {
            return false;
        }
        let limit = self.ops.list[self.known[self.entries.first_return() as usize] as usize].ended;
        let may_be_needed = !self.ops.is_exact && self.has_waiting_read_without_footprint();
        (from..self.classes.len()).any(|class| {
            let (ops, done) = &self.classes[class];
            let is_called = ops.get(*done).is_some_and(|op| self.ops.list[*op as usize].called <= limit);
            is_called && self.try_step(Step::Unknown(class), may_be_needed)
        })
    }

    fn has_waiting_read_without_footprint(&self) -> bool {
        let mut entry = self.entries.first();
        while self.entries.is_call(entry) && !self.ops.list[self.known[entry as usize] as usize].has_no_footprint() {
            entry = self.entries.next[entry as usize];
        }
        self.entries.is_call(entry)
    }

    /// Returns a known operation that can come next without trying any other in its place. `None` if there is none.
    fn forced(&self) -> Option<u32> {
        let is_free = |state: u32| self.needed.get(state as usize) == Some(&0);
        let may_be_overwritten = self.ops.is_exact && is_free(self.state);
        let mut entry = self.entries.first();
        // If only one operation can come next, it must. One without a footprint is checked by the model first.
        let is_alone = self.classes.is_empty() && !self.entries.is_call(self.entries.next[entry as usize]);
        while self.entries.is_call(entry) {
            let op = &self.ops.list[self.known[entry as usize] as usize];
            let fits = op.needs == NONE || op.needs == self.state;
            if fits && is_alone && !op.has_no_footprint()
                || op.is_read() && (fits || op.has_no_footprint() && self.by_model(op).is_some())
                || may_be_overwritten && op.needs == NONE && is_free(op.leaves)
            {
                return Some(entry);
            }
            entry = self.entries.next[entry as usize];
        }
        None
    }

    fn number(&self, step: Step) -> u32 {
        match step {
            Step::Known(known) => self.known[known as usize],
            Step::Unknown(class) => self.classes[class].0[self.classes[class].1],
        }
    }

    /// Unless the step `may_be_needed`, some footprint must need the state after it.
    fn try_step(&mut self, step: Step, may_be_needed: bool) -> bool {
        self.work = self.work.saturating_sub(1);
        let number = self.number(step);
        let Some(state) = self.state_after(number) else { return false };
        if !self.needed.is_empty() && !self.is_worth_trying(&self.ops.list[number as usize], state, may_be_needed) {
            return false;
        }
        self.take(step, state, false);
        if self.is_new_place() {
            return true;
        }
        self.undo();
        false
    }

    /// The state after an operation. `None` if the operation cannot come next.
    fn state_after(&mut self, number: u32) -> Option<u32> {
        let op = &self.ops.list[number as usize];
        if op.has_no_footprint() {
            let state = self.by_model(op)?;
            return Some(if op.is_read() { self.state } else { self.interner.id(state) });
        }
        let fits = op.needs == NONE || op.needs == self.state;
        fits.then_some(if op.is_read() { self.state } else { op.leaves })
    }

    /// The state after `op`, as the model computes it.
    fn by_model(&self, op: &Seen) -> Option<M::State> {
        let of = &self.history[op.index as usize];
        self.model.step(self.interner.state(self.state), &of.input, of.output().filter(|_| op.is_known()))
    }

    /// False if `op` loses a state that an operation with a known outcome needs and no write can restore. Also false if it is
    /// useless. All writes must have footprints.
    fn is_worth_trying(&self, op: &Seen, state_after: u32, may_be_needed: bool) -> bool {
        let own = |needs: u32| u32::from(op.needs == needs);
        let is_useful = may_be_needed || self.needed[state_after as usize] > own(state_after);
        let loses_needed_state = self.state != state_after
            && self.producers[self.state as usize] == 0
            && self.needed_by_known(self.state) > own(self.state);
        is_useful && !loses_needed_state
    }

    /// The number of remaining known operations that need `state`.
    fn needed_by_known(&self, state: u32) -> u32 {
        let unknown = self.classes.iter().map(|(ops, done)| {
            let needs = ops.first().map_or(NONE, |op| self.ops.list[*op as usize].needs);
            if needs == state { (ops.len() - done) as u32 } else { 0 }
        });
        self.needed[state as usize] - unknown.sum::<u32>()
    }

    fn take(&mut self, step: Step, state: u32, is_forced: bool) {
        let number = self.number(step);
        self.taken.push(Taken { step, state_before: self.state, top_before: self.top, is_forced });
        self.state = state;
        match step {
            Step::Known(known) => {
                self.entries.remove(known);
                self.done[known as usize / 64] |= 1 << (known % 64);
                self.top = self.top.max(known + 1);
                self.left -= 1;
            }
            Step::Unknown(class) => self.classes[class].1 += 1,
        }
        self.count(number, u32::wrapping_sub);
    }

    /// Takes back the last step.
    fn undo(&mut self) -> Option<Taken> {
        let taken = self.taken.pop()?;
        (self.state, self.top) = (taken.state_before, taken.top_before);
        match taken.step {
            Step::Known(known) => {
                self.entries.put_back(known);
                self.done[known as usize / 64] &= !(1 << (known % 64));
                self.left += 1;
            }
            Step::Unknown(class) => self.classes[class].1 -= 1,
        }
        self.count(self.number(taken.step), u32::wrapping_add);
        Some(taken)
    }

    fn count(&mut self, number: u32, change: fn(u32, u32) -> u32) {
        let op = &self.ops.list[number as usize];
        if let Some(needed) = self.needed.get_mut(op.needs as usize) {
            *needed = change(*needed, 1);
        }
        if let Some(producers) = self.producers.get_mut(op.leaves as usize) {
            *producers = change(*producers, 1);
        }
    }

    /// Takes back all steps up to the last one that has alternatives. Returns the first alternative.
    fn go_back(&mut self) -> Option<Next> {
        loop {
            let taken = self.undo()?;
            if !taken.is_forced {
                return Some(match taken.step {
                    Step::Known(known) => Next::Known(self.entries.next[known as usize]),
                    Step::Unknown(class) => Next::Unknown(class + 1),
                });
            }
        }
    }

    fn is_new_place(&mut self) -> bool {
        let base = self.entries.first().min(self.known.len() as u32);
        let words = base as usize / 64..(self.top as usize).div_ceil(64).max(base as usize / 64);
        self.place.clear();
        self.place.extend([u64::from(self.state) << 32 | words.len() as u64, u64::from(base)]);
        self.place.extend_from_slice(&self.done[words]);
        for (class, (_, done)) in self.classes.iter().enumerate().filter(|(_, (_, done))| *done > 0) {
            self.place.push((class as u64) << 32 | *done as u64);
        }
        self.work = self.work.saturating_sub(self.place.len() as u64);
        self.places.insert(&self.place)
    }
}

/// Groups operations with an unknown outcome that need the same state and leave the same state. Each group has its
/// operations and the number that are done, which is 0 at first. Operations without a footprint are not grouped. The
/// groups are sorted by their first call.
fn classes<State>(ops: &Ops<State>, unknown: &[u32]) -> Vec<(Vec<u32>, usize)> {
    let mut classes: Vec<(Vec<u32>, usize)> = Vec::new();
    for number in unknown {
        let op = &ops.list[*number as usize];
        let does_the_same =
            |first: &Seen| !op.has_no_footprint() && (first.needs, first.leaves) == (op.needs, op.leaves);
        match classes.iter_mut().find(|(class, _)| does_the_same(&ops.list[class[0] as usize])) {
            Some((class, _)) => class.push(*number),
            None => classes.push((vec![*number], 0)),
        }
    }
    classes
}

/// The calls and returns of the known operations, sorted by time, as a linked list. Operations are removed from it, and
/// put back in reverse order. The call of operation k is entry k, and its return is entry k + `calls`.
struct Entries {
    calls: u32,
    next: Vec<u32>,
    previous: Vec<u32>,
}

impl Entries {
    fn new<'a>(known: impl Iterator<Item = &'a Seen> + Clone) -> Self {
        let calls = known.clone().count() as u32;
        let mut returns: Vec<(u64, u32)> = known.clone().map(|op| op.ended).zip(calls..).collect();
        returns.sort_unstable();
        let mut entries =
            Self { calls, next: vec![0; 2 * calls as usize + 1], previous: vec![0; 2 * calls as usize + 1] };
        let (mut last, mut returns) = (entries.end(), returns.into_iter().peekable());
        for (call, op) in (0..).zip(known) {
            // An operation that is called at the moment of a return counts as called before it.
            while let Some((_, entry)) = returns.next_if(|(at, _)| *at < op.called) {
                entries.link(last, entry);
                last = entry;
            }
            entries.link(last, call);
            last = call;
        }
        for (_, entry) in returns {
            entries.link(last, entry);
            last = entry;
        }
        entries.link(last, entries.end());
        entries
    }

    /// The entry before the first and after the last one.
    fn end(&self) -> u32 {
        2 * self.calls
    }

    fn link(&mut self, one: u32, other: u32) {
        self.next[one as usize] = other;
        self.previous[other as usize] = one;
    }

    fn first(&self) -> u32 {
        self.next[self.end() as usize]
    }

    fn is_call(&self, entry: u32) -> bool {
        entry < self.calls
    }

    /// The operation that returns first. There must be one.
    fn first_return(&self) -> u32 {
        let mut entry = self.first();
        while self.is_call(entry) {
            entry = self.next[entry as usize];
        }
        entry - self.calls
    }

    fn remove(&mut self, call: u32) {
        for entry in [call, call + self.calls] {
            let (previous, next) = (self.previous[entry as usize], self.next[entry as usize]);
            self.link(previous, next);
        }
    }

    fn put_back(&mut self, call: u32) {
        for entry in [call + self.calls, call] {
            let (previous, next) = (self.previous[entry as usize], self.next[entry as usize]);
            self.next[previous as usize] = entry;
            self.previous[next as usize] = entry;
        }
    }
}
