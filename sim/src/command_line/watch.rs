//! Watches a search of many runs: shows its progress, and ends it at its time limit or at Ctrl-C.

use std::cell::{Cell, RefCell};
use std::sync::atomic::{AtomicU8, Ordering};
use std::time::{Duration, Instant};

use super::interrupts::count_ctrl_c;
use super::progress::Progress;
use crate::analysis::report::nearby::Stage;
use crate::analysis::shrink::{AnyShrunk, Effort};
use crate::stored::tape::Variations;

pub(super) struct Watch {
    started: Instant,
    time: Option<Duration>,
    interrupts: &'static AtomicU8,
    progress: RefCell<Progress>,
    runs: Cell<u64>,
}

impl Watch {
    pub(super) fn new(time: Option<Duration>) -> Self {
        // The program may have a handler of its own.
        static NONE: AtomicU8 = AtomicU8::new(0);
        let (interrupts, progress) = (count_ctrl_c().unwrap_or(&NONE), RefCell::new(Progress::new()));
        Self { started: Instant::now(), time, interrupts, progress, runs: Cell::new(0) }
    }

    pub(super) fn is_interrupted(&self) -> bool {
        self.interrupts.load(Ordering::Relaxed) > 0
    }

    pub(super) fn may_go_on(&self) -> bool {
        self.time.is_none_or(|time| self.started.elapsed() < time) && !self.is_interrupted()
    }

    /// What has ended a search that is not done.
    pub(super) fn cause(&self) -> &'static str {
        match (self.is_interrupted(), self.may_go_on()) {
            (true, _) => "was interrupted",
            (_, false) => "has reached its time limit",
            _ => "has used up its budget",
        }
    }

    /// Counts a run, and shows the `line` for the number of runs so far.
    pub(super) fn note_run(&self, line: &dyn Fn(u64) -> String) {
        self.runs.set(self.runs.get() + 1);
        let mut progress = self.progress.borrow_mut();
        progress.show(|| line(self.runs.get()));
        progress.log(|| line(self.runs.get()));
    }

    pub(super) fn note_variation(&self, stage: Stage) {
        self.note_run(&|runs| match stage {
            Stage::Choosing => format!("run {runs}: looking for the variations that fail most often"),
            Stage::Counting(Variations { tried, failed }) => format!("{failed} of {tried} variations fail so far"),
        });
    }

    /// Calls `shrink` with a `budget`, which is `u64::MAX` if only the time limits it.
    pub(super) fn shrink<E>(
        &self,
        (jobs, budget): (usize, u64),
        shrink: impl FnOnce(&Effort<'_>) -> Result<Option<AnyShrunk>, E>,
    ) -> Result<Option<AnyShrunk>, E> {
        let (spent, size) = (Cell::new(0), Cell::new(None));
        let watch = |work: u64, steps: Option<usize>| {
            spent.set(spent.get() + work);
            size.set(steps.into_iter().chain(size.get()).min());
            self.note_run(&|tries| {
                let size =
                    size.get().map_or(String::new(), |steps| format!(", the shortest failing run has {steps} steps"));
                let share = if budget == u64::MAX { 0 } else { (100 * spent.get() / budget).min(100) };
                let share = if share == 0 { String::new() } else { format!(", {share} % of the budget") };
                format!("shrinking: try {tries}{size}{share}")
            });
        };
        let shrunk = shrink(&Effort { jobs, watch: &watch, may_go_on: &|| self.may_go_on(), ..Effort::of(budget) });
        self.clear();
        shrunk
    }

    pub(super) fn clear(&self) {
        self.progress.borrow().clear();
        self.runs.set(0);
    }
}
