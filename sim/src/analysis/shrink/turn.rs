//! Decides when removing steps makes too little progress, so that the shrinker should switch to its search.

use super::small_budget;
use crate::analysis::run::any_world::EVENTS_FOR_A_START;
use sim_engine::simulator::subject::SubjectInfo;

/// The [small budget](small_budget) is enough for so many turns.
const TURNS: u64 = 16;

/// True if `new` is smaller than `old` by more than an eighth. Less is no reason to go on.
pub(super) fn is_progress(old: u128, new: u128) -> bool {
    new < old - old / 8
}

/// The work of one try for each step of a run. To make sure that all steps are needed costs at least so much.
pub(super) fn work_for_each_step(steps: usize) -> u64 {
    (steps as u64).saturating_mul(EVENTS_FOR_A_START + steps as u64)
}

/// A limit for the removals from a long run. They may do some work, and as much again after each
/// [progress](is_progress). Those from a short run have no limit, since they soon end by themselves.
pub(super) struct Turn {
    work: u64,
    /// The work since the last progress, and the steps that the run had then.
    unpaid: u64,
    paid_steps: usize,
    /// The steps of the shortest failing run.
    steps: usize,
}

impl Turn {
    /// Turns become so many times as long whenever the search has found nothing.
    pub(super) const GROWTH: u64 = 4;

    /// The work of the first turn. It does not depend on the budget: in shorter turns, removals would get nowhere.
    pub(super) fn usual(subject: &SubjectInfo) -> u64 {
        small_budget(subject) / TURNS
    }

    /// True if a turn of `work` cannot try each of so many `steps`.
    pub(super) fn is_too_long(steps: usize, work: u64) -> bool {
        work_for_each_step(steps) > work
    }

    pub(super) fn new(work: u64, steps: usize) -> Self {
        Self { work, unpaid: 0, paid_steps: steps, steps }
    }

    /// Called after each try, with its work. If it has failed in the same way, also with its steps.
    pub(super) fn count(&mut self, work: u64, steps: Option<usize>) {
        self.unpaid += work;
        self.steps = self.steps.min(steps.unwrap_or(usize::MAX));
        if is_progress(self.paid_steps as u128, self.steps as u128) {
            (self.unpaid, self.paid_steps) = (0, self.steps);
        }
    }

    pub(super) fn is_over(&self) -> bool {
        self.unpaid > self.work && Self::is_too_long(self.steps, self.work)
    }
}
