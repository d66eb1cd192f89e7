//! Recorded runs with the log lines of their nodes, and with the places at which stalled tasks wait.

use super::AnyWorld;
use crate::base::logs::Route;

const WHY_MISSING: &str = "log lines are left out, because logging them changes the run: the arguments of a log \
                           statement have side effects or panic, or the run does not repeat itself";

impl AnyWorld {
    /// Like [`recorded`](Self::recorded), and the records have what nodes log.
    pub(crate) fn recorded_with_log_lines(self) -> Self {
        let mut world = self.recorded();
        world.trace_mut().log_route = Route::Timeline;
        world
    }

    /// Makes and records the whole run, which has not begun. The records have log lines, unless those change the run: only
    /// then are their arguments evaluated.
    ///
    /// Backtraces are slow. So a stalled run is made once more, with backtraces only in the last poll of each task.
    pub(crate) fn finished_for_timeline(self) -> Self {
        let mut world = self.finished_with_log_lines();
        if !world.waits().is_empty() {
            let mut traced = self.recorded();
            traced.stall_mut().traced_polls.clone_from(&world.stall_mut().last_polls);
            let mut traced = traced.finished();
            if traced.trace_hash() == world.trace_hash() {
                std::mem::swap(world.stall_mut(), traced.stall_mut());
            }
        }
        world
    }

    fn finished_with_log_lines(&self) -> Self {
        let mut logged = self.clone().recorded_with_log_lines().finished();
        if !logged.trace_mut().has_logged() || !self.subject().platform.distrusts_log_lines {
            return logged;
        }
        let mut plain = self.clone().recorded().finished();
        if (plain.trace_hash(), plain.failure()) == (logged.trace_hash(), logged.failure()) {
            return logged;
        }
        plain.trace_mut().note_missing_log_lines(WHY_MISSING);
        plain
    }
}
