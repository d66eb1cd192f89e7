//! Lets the plan skip ahead once a cluster of real servers has reached a [`Milestone`]. For such a cluster, idle time
//! costs as much to simulate as load, and a plan cannot know how long an election or a recovery takes.
//!
//! Only the plan skips: its later faults and bursts come earlier, and so do the ends of active faults. No clock
//! changes.
//!
//! If a required milestone does not come in time, the faults end, and the recovery phase checks the cluster. Going on
//! would hide bugs: the next fault or log entry often ends a stall that would otherwise last for ever.

use crate::model::findings::Finding;
use crate::model::plan::Milestone;
use crate::simulator::context::RunContext;
use crate::simulator::texts::{Note, TurningPoint};
use crate::simulator::trace::advice::Advice;
use crate::simulator::world::{Event, Simulator};

/// The state of skipping ahead. Times are in ns since the start of the run.
#[derive(Clone, Debug, Default)]
pub(crate) struct FastForward {
    /// The milestone that the plan waits for, and the time at which that wait ends.
    awaited: Option<(Milestone, u64)>,
    /// While a required milestone is awaited: how much earlier the faults end without it.
    withheld_ns: u64,
    /// True if the faults have ended early because a required milestone did not come.
    has_ended_faults: bool,
    /// For each skip: its time, and the total length of all skips up to and including it.
    pub(crate) skips: Vec<(u64, u64)>,
}

impl FastForward {
    /// How far the plan is ahead of the run.
    pub(crate) fn skipped_ns(&self) -> u64 {
        self.skips.last().map_or(0, |(_, ns)| *ns)
    }
}

impl Simulator {
    /// Lets the plan's entry with this `number` wait up to `for_ns` for `milestone`.
    pub(super) fn await_milestone(&mut self, number: usize, milestone: Milestone, for_ns: u64) {
        let until_ns = self.cluster.now_ns.saturating_add(for_ns);
        self.fast_forward.awaited = Some((milestone, until_ns));
        self.ends_ns += std::mem::take(&mut self.fast_forward.withheld_ns);
        let is_required =
            milestone == Milestone::RequiredWrite || milestone == Milestone::CaughtUp && self.must_catch_up();
        if is_required && for_ns > 0 {
            // End the faults with the wait. `skip_if_reached` gives the time back if the milestone comes.
            self.fast_forward.withheld_ns = self.ends_ns.saturating_sub(until_ns);
            self.ends_ns -= self.fast_forward.withheld_ns;
        }
        RunContext::with(|context| context.milestone = Some((number, milestone)));
    }

    /// The warning of a run that has passed with only a part of its faults.
    pub fn advice_on_missed_milestone(&self, seed: u64) -> Option<Advice> {
        let is_due = self.fast_forward.has_ended_faults && self.failure.is_none();
        is_due.then(|| Advice::of(&Finding::StalledBetweenRounds {}, seed))
    }

    /// Notes if a missed milestone has ended the faults. Called in the event that ends them.
    pub(crate) fn note_missed_milestone(&mut self) {
        if let FastForward { awaited: Some((milestone, until_ns)), withheld_ns: 1.., .. } = self.fast_forward
            && until_ns <= self.cluster.now_ns
        {
            self.fast_forward.has_ended_faults = true;
            self.trace.note_turning_point(TurningPoint::MissedMilestone(milestone));
        }
    }

    /// Skips the rest of the wait if the awaited milestone is reached. Called after each step of a real server.
    /// `has_called` is true if the server has made the system call that a fault waits for.
    #[inline]
    pub(crate) fn skip_if_reached(&mut self, has_called: bool) {
        let is_reached = |(milestone, _): &(Milestone, u64)| match milestone {
            Milestone::Call => has_called,
            Milestone::CaughtUp => self.have_servers_caught_up(),
            _ => RunContext::with(|context| context.milestone.is_none()),
        };
        let Some((milestone, until_ns)) = self.fast_forward.awaited.filter(is_reached) else { return };
        self.fast_forward.awaited = None;
        let now_ns = self.cluster.now_ns;
        if until_ns <= now_ns || self.are_faults_over {
            return;
        }
        let by_ns = until_ns - now_ns;
        let mut events = Vec::new();
        self.queue.drain(|at_ns, event| events.push((at_ns, event)));
        for (at_ns, event) in events {
            use Event::{ClientWakes, FaultEnds, FaultStarts, NodeRestarts};
            let is_planned =
                matches!(event, FaultStarts { .. } | FaultEnds { .. } | NodeRestarts { .. } | ClientWakes { .. });
            // A planned event moves `by_ns` earlier. One that was due within the skipped time happens now.
            let at_ns = if is_planned { at_ns.max(until_ns) - by_ns } else { at_ns };
            self.queue.push(at_ns, event);
        }
        self.ends_ns += std::mem::take(&mut self.fast_forward.withheld_ns);
        self.ends_ns = self.ends_ns.max(until_ns + 1) - by_ns;
        self.fast_forward.skips.push((now_ns, self.fast_forward.skipped_ns() + by_ns));
        self.trace.add_note(Note::PlanSkips { by_ns, milestone });
    }
}
