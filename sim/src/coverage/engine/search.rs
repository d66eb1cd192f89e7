//! The breadth-first search behind [`explore`](super::explore()), on any number of threads.
//!
//! The states of the last level are divided into parts. A thread repeats the moves to the states of a part, and lists
//! their successors. The lists are added to the tree in order, so the result is that of a search on one thread.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering};

use super::explore::{Exploration, Verdict};
use crate::base::{Failure, NodeId, Seen};
use crate::checkers::Checkers;
use crate::coverage::states::State;
use crate::plan::PlanError;
use crate::subject::{AnyPlan, SearchedSubject};
use crate::world;
use crate::world::{Bounds, Move, Undo};

/// A state of a search, judged by all checkers.
type Position<'a> = world::Position<'a, Checkers>;

/// The number of states in a part.
const PART: usize = 128;
/// The number of parts that each thread expands, on average, before their successors are added.
const PARTS_AT_A_TIME: usize = 32;

/// A state, stored as the move to it from an earlier state.
#[derive(Clone, Copy)]
struct Branch {
    parent: u32,
    chosen: Move,
}

/// A move that was tried, and where it led.
struct Tried {
    branch: Branch,
    result: Result<Option<NewState>, Box<Failure>>,
}

/// A state that was not in the tree when it was reached.
struct NewState {
    fingerprint: u64,
    elections: u64,
    abstracted: State,
}

struct Search<'a> {
    subject: &'a dyn SearchedSubject,
    plan: &'a AnyPlan,
    bounds: &'a Bounds,
    /// All states, level by level. The first one is the start.
    branches: Vec<Branch>,
    seen: Seen,
    abstract_states: BTreeSet<State>,
    by_elections: Vec<u64>,
    moves: u64,
    /// All runs of up to this many events were searched.
    depth: u32,
}

pub(super) fn search(
    subject: &dyn SearchedSubject,
    plan: &AnyPlan,
    bounds: &Bounds,
    jobs: usize,
    watch: &mut dyn FnMut(u32, u64),
) -> Result<(Exploration, BTreeSet<State>), PlanError> {
    let mut search = Search {
        subject,
        plan,
        bounds,
        branches: Vec::new(),
        seen: Seen::new(),
        abstract_states: BTreeSet::new(),
        by_elections: Vec::new(),
        moves: 0,
        depth: 0,
    };
    let verdict = search.run(jobs, watch)?;
    let Search { branches, abstract_states, by_elections, moves, depth, .. } = search;
    Ok((Exploration { depth, states: branches.len() as u64, moves, by_elections, verdict }, abstract_states))
}

impl NewState {
    fn of(position: &Position<'_>, fingerprint: u64) -> Self {
        Self { fingerprint, elections: position.elections(), abstracted: position.abstract_state() }
    }
}

impl Search<'_> {
    fn run(&mut self, jobs: usize, watch: &mut dyn FnMut(u32, u64)) -> Result<Verdict, PlanError> {
        let start = Position::start(self.plan, self.subject, false)?;
        if let Some(failure) = start.failure() {
            return Ok(Verdict::Violated(failure.clone(), Vec::new()));
        }
        let first = NewState::of(&start, start.fingerprint());
        if !self.remember(Branch { parent: 0, chosen: Move::Operate }, &first) {
            return Ok(Verdict::Unknown);
        }
        let mut level = 0..1;
        while self.depth < self.bounds.depth {
            for states in divided(level.clone(), PART * PARTS_AT_A_TIME * jobs) {
                watch(self.depth + 1, self.branches.len() as u64);
                for Tried { branch, result } in self.expand_all(states, jobs)?.into_iter().flatten() {
                    self.moves += 1;
                    match result {
                        Err(failure) => return self.retrace(branch, *failure),
                        Ok(Some(state)) if !self.remember(branch, &state) => return Ok(Verdict::Unknown),
                        Ok(_) => {}
                    }
                }
            }
            self.depth += 1;
            level = level.end..self.branches.len();
            if level.is_empty() {
                return Ok(Verdict::Clean { is_whole: true });
            }
        }
        Ok(Verdict::Clean { is_whole: false })
    }

    /// Remembers the state if it is new. Returns false if there is no room for it.
    fn remember(&mut self, branch: Branch, state: &NewState) -> bool {
        if !self.seen.insert(state.fingerprint) {
            return true;
        }
        if self.branches.len() as u64 >= self.bounds.states.min(u32::MAX.into()) {
            return false;
        }
        self.branches.push(branch);
        self.abstract_states.insert(state.abstracted);
        let elections = state.elections as usize;
        self.by_elections.resize(self.by_elections.len().max(elections + 1), 0);
        self.by_elections[elections] += 1;
        true
    }

    /// Tries all moves from `states`, on `jobs` threads. Returns a list for each part.
    fn expand_all(&self, states: Range<usize>, jobs: usize) -> Result<Vec<Vec<Tried>>, PlanError> {
        let parts: Vec<_> = divided(states, PART).map(|part| (part, OnceLock::new())).collect();
        let next = AtomicUsize::new(0);
        let caller = crate::base::Caller::current();
        let work = || {
            let _called = caller.enter();
            while let Some((part, result)) = parts.get(next.fetch_add(1, Ordering::Relaxed)) {
                result.get_or_init(|| self.expand_part(part.clone()));
            }
        };
        std::thread::scope(|threads| {
            for _ in 1..jobs.min(parts.len()) {
                threads.spawn(work);
            }
            work();
        });
        parts.into_iter().filter_map(|(_, result)| result.into_inner()).collect()
    }

    /// Tries all moves from the states of `part`, up to the first that fails.
    fn expand_part(&self, part: Range<usize>) -> Result<Vec<Tried>, PlanError> {
        let mut position = Position::start(self.plan, self.subject, false)?;
        // The moves to the current state, each with the place of the state that it leads to. Neighbours share most of them.
        let mut trail: Vec<(usize, Undo<Checkers>)> = Vec::new();
        let mut tried = Vec::new();
        for place in part {
            let path = self.path_to(place);
            let shared = trail.iter().zip(&path).take_while(|((known, _), place)| known == *place).count();
            trail.drain(shared..).rev().for_each(|(_, undo)| position.undo(undo));
            let mut on = None;
            for &place in &path[shared..] {
                on = position.node_of(self.branches[place].chosen).map(|(node, _)| node);
                trail.push((place, position.try_move(self.branches[place].chosen)));
            }
            self.expand(place as u32, &mut position, on, &mut tried);
            if position.failure().is_some() {
                break;
            }
        }
        Ok(tried)
    }

    /// Tries all moves from `position`, up to the first that fails. `on` is the node of the move to it, if it had a single one.
    fn expand(&self, parent: u32, position: &mut Position<'_>, on: Option<NodeId>, tried: &mut Vec<Tried>) {
        let mut moves = Vec::new();
        position.moves(self.bounds, &mut moves);
        if let Some(last) = on.filter(|_| self.bounds.reduction) {
            moves.retain(|chosen| !matches!(position.node_of(*chosen), Some((node, true)) if node < last));
        }
        for chosen in moves {
            let (branch, undo) = (Branch { parent, chosen }, position.try_move(chosen));
            if let Some(failure) = position.failure() {
                return tried.push(Tried { branch, result: Err(Box::new(failure.clone())) });
            }
            let fingerprint = position.fingerprint();
            let state = (!self.seen.contains(fingerprint)).then(|| NewState::of(position, fingerprint));
            tried.push(Tried { branch, result: Ok(state) });
            position.undo(undo);
        }
    }

    /// The places of the states from the start to `place`, without the start.
    fn path_to(&self, place: usize) -> Vec<usize> {
        let ancestors = std::iter::successors(Some(place), |place| Some(self.branches[*place].parent as usize));
        let mut path: Vec<usize> = ancestors.take_while(|place| *place > 0).collect();
        path.reverse();
        path
    }

    /// Repeats the moves up to `last`, which fails, and records their events.
    fn retrace(&self, last: Branch, failure: Failure) -> Result<Verdict, PlanError> {
        let mut position = Position::start(self.plan, self.subject, true)?;
        for place in self.path_to(last.parent as usize) {
            position.make(self.branches[place].chosen);
        }
        position.make(last.chosen);
        Ok(Verdict::Violated(failure, position.records().iter().filter(|record| record.event > 0).cloned().collect()))
    }
}

/// `range` in pieces of at most `size`.
fn divided(range: Range<usize>, size: usize) -> impl Iterator<Item = Range<usize>> {
    range.clone().step_by(size).map(move |first| first..range.end.min(first + size))
}
