//! The breadth-first search behind [`explore`](super::explore()), on any number of threads.
//!
//! The states of the last level are divided into parts. A thread repeats the moves to the states of a part, and lists
//! their successors. The lists are added to the tree in order, so the result is that of a search on one thread.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering};

use super::explore::{Exploration, Verdict};
use crate::trace::current;
use sim_engine::base::logs::Route;
use sim_engine::base::{NodeId, Seen, boxed};
use sim_engine::model::findings::Failure;
use sim_engine::model::plan::PlanError;
use sim_engine::simulator::subject::{AnyPlan, SearchedSubject};
use sim_engine::simulator::world::search::abstraction::State;
use sim_engine::simulator::world::{Bounds, Move, Position};
use sim_histories::PLUGINS;

/// The number of states in a part.
const PART: usize = 512;
/// The number of parts that each thread expands, on average, before their successors are added.
const PARTS_AT_A_TIME: usize = 16;

/// A state, stored as the move to it from an earlier state.
#[derive(Clone, Copy)]
struct Branch {
    parent: u32,
    chosen: Move,
}

/// A move that was tried, and where it led.
struct Tried {
    branch: Branch,
    result: Result<Reached, Box<Failure>>,
}

/// The state after a move. It may be in the tree already.
struct Reached {
    fingerprint: u64,
    elections: u64,
    /// `None` if nobody has asked for abstract states, or if the state is known.
    abstracted: Option<State>,
}

struct Search<'a> {
    subject: &'a dyn SearchedSubject,
    plan: &'a AnyPlan,
    bounds: &'a Bounds,
    /// All states, level by level. The first one is the start.
    branches: Vec<Branch>,
    seen: Seen,
    /// `None` if nobody has asked for them.
    abstract_states: Option<BTreeSet<State>>,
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
    lists_abstract_states: bool,
    watch: &mut dyn FnMut(u32, u64),
) -> Result<(Exploration, BTreeSet<State>), PlanError> {
    let mut search = Search {
        subject,
        plan,
        bounds,
        branches: Vec::new(),
        seen: Seen::new(),
        abstract_states: lists_abstract_states.then(BTreeSet::new),
        by_elections: Vec::new(),
        moves: 0,
        depth: 0,
    };
    let verdict = search.run(jobs, watch)?;
    let Search { branches, abstract_states, by_elections, moves, depth, .. } = search;
    Ok((
        Exploration { depth, states: branches.len() as u64, moves, by_elections, verdict },
        abstract_states.unwrap_or_default(),
    ))
}

impl Search<'_> {
    fn run(&mut self, jobs: usize, watch: &mut dyn FnMut(u32, u64)) -> Result<Verdict, PlanError> {
        let start = Position::start(self.plan, self.subject, None, PLUGINS)?;
        if let Some(failure) = start.failure() {
            return Ok(Verdict::Violated(failure.clone(), Vec::new()));
        }
        let first = self.reached(&start);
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
                        Ok(state) if !self.remember(branch, &state) => return Ok(Verdict::Unknown),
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

    fn reached(&self, position: &Position<'_>) -> Reached {
        let fingerprint = position.fingerprint();
        let is_listed = self.abstract_states.is_some() && !self.seen.contains(fingerprint);
        Reached {
            fingerprint,
            elections: position.elections(),
            abstracted: is_listed.then(|| position.abstract_state()),
        }
    }

    /// Remembers the state if it is new. Returns false if there is no room for it.
    fn remember(&mut self, branch: Branch, state: &Reached) -> bool {
        if !self.seen.insert(state.fingerprint) {
            return true;
        }
        if self.branches.len() as u64 >= self.bounds.states.min(u32::MAX.into()) {
            return false;
        }
        self.branches.push(branch);
        if let (Some(states), Some(abstracted)) = (&mut self.abstract_states, state.abstracted) {
            states.insert(abstracted);
        }
        let elections = state.elections as usize;
        self.by_elections.resize(self.by_elections.len().max(elections + 1), 0);
        self.by_elections[elections] += 1;
        true
    }

    /// Tries all moves from `states`, on `jobs` threads. Returns a list for each part.
    fn expand_all(&self, states: Range<usize>, jobs: usize) -> Result<Vec<Vec<Tried>>, PlanError> {
        let parts: Vec<_> = divided(states, PART).map(|part| (part, OnceLock::new())).collect();
        let next = AtomicUsize::new(0);
        let caller = sim_engine::base::Caller::current();
        let work = || {
            let _called = caller.enter();
            while let Some((part, result)) = parts.get(next.fetch_add(1, Ordering::Relaxed)) {
                result.get_or_init(|| self.expand_part(part.clone()));
            }
        };
        std::thread::scope(|threads| {
            for _ in 1..crate::support::possible_jobs(jobs).min(parts.len()) {
                // If it cannot start, the other threads take its parts.
                let _ = std::thread::Builder::new().spawn_scoped(threads, boxed(work));
            }
            work();
        });
        parts.into_iter().filter_map(|(_, result)| result.into_inner()).collect()
    }

    /// Tries all moves from the states of `part`, up to the first that fails.
    fn expand_part(&self, part: Range<usize>) -> Result<Vec<Tried>, PlanError> {
        // Each move opens this route too, which costs little once it is open.
        let _log_route = Route::Nowhere.open();
        let mut position = Position::start(self.plan, self.subject, None, PLUGINS)?;
        // The places of the states on the way to the current one. Neighbours share most of them.
        let (mut trail, mut path, mut moves) = (Vec::new(), Vec::new(), Vec::new());
        let mut tried = Vec::new();
        for place in part {
            self.path_to(place, &mut path);
            let shared = trail.iter().zip(&path).take_while(|(known, place)| known == place).count();
            (shared..trail.len()).for_each(|_| position.undo());
            let mut on = None;
            for &place in &path[shared..] {
                on = position.node_of(self.branches[place].chosen).map(|(node, _)| node);
                position.try_move(self.branches[place].chosen);
            }
            std::mem::swap(&mut trail, &mut path);
            self.moves_from(&position, on, &mut moves);
            self.expand(place as u32, &mut position, &moves, &mut tried);
            if position.failure().is_some() {
                break;
            }
        }
        Ok(tried)
    }

    /// Puts the moves to try from `position` into `moves`. `on` is the node of the move to it, if it had a single one.
    fn moves_from(&self, position: &Position<'_>, on: Option<NodeId>, moves: &mut Vec<Move>) {
        position.moves(self.bounds, moves);
        if let Some(last) = on.filter(|_| self.bounds.reduction) {
            moves.retain(|chosen| !matches!(position.node_of(*chosen), Some((node, true)) if node < last));
        }
    }

    /// Tries `moves` from `position`, up to the first that fails.
    fn expand(&self, parent: u32, position: &mut Position<'_>, moves: &[Move], tried: &mut Vec<Tried>) {
        for &chosen in moves {
            let branch = Branch { parent, chosen };
            position.try_move(chosen);
            if let Some(failure) = position.failure() {
                return tried.push(Tried { branch, result: Err(Box::new(failure.clone())) });
            }
            tried.push(Tried { branch, result: Ok(self.reached(position)) });
            position.undo();
        }
    }

    /// Puts the places of the states from the start to `place` into `path`, without the start.
    fn path_to(&self, place: usize, path: &mut Vec<usize>) {
        let ancestors = std::iter::successors(Some(place), |place| Some(self.branches[*place].parent as usize));
        path.clear();
        path.extend(ancestors.take_while(|place| *place > 0));
        path.reverse();
    }

    /// Repeats the moves up to `last`, which fails, and records their events.
    fn retrace(&self, last: Branch, failure: Failure) -> Result<Verdict, PlanError> {
        let mut position = Position::start(self.plan, self.subject, Some(current::event_begins), PLUGINS)?;
        let mut path = Vec::new();
        self.path_to(last.parent as usize, &mut path);
        for place in path {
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
