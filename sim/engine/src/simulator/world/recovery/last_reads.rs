//! A storm, a livelock or a stall of real servers must not hide lost data. So such a failure is postponed: the faults
//! end, and the stage `serve` makes the final reads, within one recovery deadline and a budget of events. The run then
//! ends with its gravest failure.

use super::stages::StageId;
use crate::model::findings::{Class, Code, Failure};
use crate::simulator::subject::AnyAdapter;
use crate::simulator::texts::Detail;
use crate::simulator::trace::Found;
use crate::simulator::world::Simulator;

/// The reads may take so many events. That is several times what a storm needs to be noticed.
const BUDGET: u64 = 50_000;

/// How far the final reads of a run have come.
#[derive(Clone, Debug, Default)]
pub(crate) struct LastReads {
    /// True once all data is read.
    pub(super) are_done: bool,
    /// True if they have had their time.
    pub(super) are_over: bool,
    /// True once the run has its final failure.
    is_settled: bool,
    postponed: Option<Box<Postponed>>,
}

#[derive(Clone, Debug)]
struct Postponed {
    failure: Failure,
    /// What the trace has of it.
    found: Found,
    /// The number of events at which the budget is used up.
    last_event: u64,
}

impl Simulator {
    /// True while a failure waits for the final reads.
    pub(crate) fn has_postponed_failure(&self) -> bool {
        self.last_reads.postponed.is_some()
    }

    /// True if the run has failed for a lack of progress, and has data that its clients have not read.
    fn has_stalled_before_reads(&self) -> bool {
        let is_stall = |failure: &Failure| match failure.code {
            Code::SetAside => true,
            Code::TooLong => false,
            code => code.class() == Class::Liveness,
        };
        self.cluster.subject.platform.reads_all_keys
            && self.failure.as_deref().is_some_and(is_stall)
            && !self.last_reads.are_done
            && self.origin_ns.is_some()
            && self.has_recovery()
            && self.has_clients()
    }

    /// True if [`postpone_failure`](Self::postpone_failure) will let the run go on.
    pub(crate) fn may_postpone_failure(&self) -> bool {
        !self.has_postponed_failure() && !self.last_reads.are_over && self.has_stalled_before_reads()
    }

    /// Called between two events, when the run has ended. Returns true if it goes on with the final reads.
    #[cold]
    pub(crate) fn postpone_failure(&mut self, adapter: &mut dyn AnyAdapter) -> bool {
        let may_postpone = self.may_postpone_failure();
        let Some(failure) = self.failure.take_if(|_| may_postpone) else { return false };
        let (found, last_event) = (self.trace.take_finding(), self.trace.events + BUDGET);
        self.last_reads.postponed = Some(Box::new(Postponed { failure: *failure, found, last_event }));
        if !self.are_faults_over {
            self.end_faults_early();
        } else if self.recovery.condition.is_none() {
            self.skip_to_stage(adapter, StageId::Serve);
        }
        true
    }

    /// True if the stage is left out, since the run goes on only for its final reads.
    pub(super) fn skips_stage(&self, id: StageId) -> bool {
        self.has_postponed_failure() && !matches!(id, StageId::Repair | StageId::Serve)
    }

    /// Ends the reads if they have used up their budget. Returns the number of events at which that happens.
    pub(crate) fn check_budget_of_reads(&mut self) -> Option<u64> {
        let Postponed { failure, last_event, .. } = self.last_reads.postponed.as_deref()?;
        if self.trace.events > *last_event && self.failure.is_none() {
            self.failure = Some(Box::new(failure.clone()));
        }
        Some(*last_event)
    }

    /// Called when the run has ended, and its history is checked. Chooses its failure, and says what is known of its
    /// data.
    pub(crate) fn settle_last_reads(&mut self) {
        if std::mem::replace(&mut self.last_reads.is_settled, true) {
            return;
        }
        if let Some(postponed) = self.last_reads.postponed.take() {
            let Postponed { failure: first, found, .. } = *postponed;
            match &mut self.failure {
                Some(later) if matches!(later.class(), Class::Safety | Class::Crash) => {
                    return later.add_line(&Detail::EarlierFailure(&first).text());
                }
                _ => self.failure = Some(Box::new(first)),
            }
            self.trace.restore_finding(found);
        }
        let (is_unread, has_kernel) = (self.has_stalled_before_reads(), self.cluster.subject.platform.has_kernel);
        match &mut self.failure {
            Some(failure) if is_unread => failure.add_second_line(&Detail::DataUnread.text()),
            Some(failure) if has_kernel && matches!(failure.code, Code::OwnRunaway | Code::Livelock) => {
                failure.add_line(&Detail::MayBeBusy.text());
            }
            _ => {}
        }
    }
}
