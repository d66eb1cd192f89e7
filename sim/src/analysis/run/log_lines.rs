//! Records a run for a timeline: with the log lines of its nodes, and with the source locations at which stalled tasks
//! wait.

use super::AnyWorld;
use sim_engine::base::logs::Route;

const WHY_MISSING: &str = "log lines are left out, because logging them changes the run: the arguments of a log \
                           statement have side effects or panic, or the run does not repeat itself";

impl AnyWorld {
    /// If this run is recorded later, it keeps only the records that `thinning` chooses.
    #[cfg(feature = "command-line")]
    pub(crate) fn thinned(mut self, thinning: Option<sim_engine::simulator::trace::Thinning>) -> Self {
        self.trace_mut().thinning = thinning;
        self
    }

    /// Like [`recorded`](Self::recorded), but the records also include the log lines of the nodes.
    pub(crate) fn recorded_with_log_lines(self) -> Self {
        let mut world = self.recorded();
        world.trace_mut().log_route = Route::Timeline;
        world
    }

    /// Executes and records the whole run, which must not have begun. The records include log lines, unless logging
    /// changes the run. That can happen because the arguments of a log statement are evaluated only while logging is
    /// on.
    ///
    /// If tasks have stalled, the run is repeated to capture a backtrace in the last poll of each task. Capturing one
    /// in every poll would be too slow.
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

    /// Returns the finished run with its log lines. If a second run without logging ends differently, returns that one
    /// instead, with a note that says why the lines are missing.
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
