//! The user's own operations: commands that a machine runs at random times while the faults last.

use sim::__private::MachineFact;
use sim::Choice;
use sim::choices::Choices;
use sim::subject::sometimes_named;

use super::tasks::{Tasks, describe_end};
use crate::cluster::{Machine, OwnOperation, Task};
use crate::kernel::{Ending, Id, Kernel, Limit};

/// The defaults of `every` and `within`, in timeouts.
const EVERY_IN_TIMEOUTS: u64 = 4;
const WITHIN_IN_TIMEOUTS: u64 = 8;
/// An operation starts at most so many timeouts before it is due.
const HASTENED_IN_TIMEOUTS: u64 = 4;

/// Times are on the machine's monotonic clock.
struct Operation {
    task: Task,
    title: String,
    every_ns: u64,
    within_ns: u64,
    job: Option<Id>,
    /// When it starts next, or is killed if it runs.
    due_ns: Option<u64>,
}

pub(super) struct Operations {
    all: Vec<Operation>,
    /// `None` unless operations may start.
    choice: Option<Choice>,
}

impl Operations {
    /// Those of one machine. None starts before [`begin`](Self::begin).
    pub(super) fn of(machine: Machine<'_>) -> Self {
        let (cluster, timeout_ns) = (machine.cluster, machine.cluster.timeout.0);
        let own = cluster.operation.iter().filter(|own| cluster.runs_on(own.nodes.as_ref(), machine.node));
        let operation = |own: &OwnOperation| Operation {
            task: own.task(),
            title: own.title(),
            every_ns: own.every.map_or(EVERY_IN_TIMEOUTS * timeout_ns, |time| time.0),
            within_ns: own.within.map_or(WITHIN_IN_TIMEOUTS * timeout_ns, |time| time.0),
            job: None,
            due_ns: None,
        };
        Self { all: own.map(operation).collect(), choice: None }
    }

    pub(super) fn begin(&mut self, seed: u64, now_ns: u64) {
        self.choice = Some(Choices::new(seed).plan());
        for place in 0..self.all.len() {
            self.schedule(place, false, now_ns);
        }
    }

    /// Called when a round of faults begins, and when a server begins rare work. An operation that is due soon may
    /// start now, so that it meets that.
    pub(super) fn hasten(&mut self, now_ns: u64, timeout_ns: u64) {
        let Some(choice) = &mut self.choice else { return };
        let waiting = self.all.iter_mut().filter(|operation| operation.job.is_none());
        for due_ns in waiting.filter_map(|operation| operation.due_ns.as_mut()) {
            if *due_ns <= now_ns + HASTENED_IN_TIMEOUTS * timeout_ns && choice.below(4) > 0 {
                *due_ns = now_ns;
            }
        }
    }

    /// No further operation starts.
    pub(super) fn end(&mut self) {
        self.choice = None;
        self.all.iter_mut().filter(|operation| operation.job.is_none()).for_each(|operation| operation.due_ns = None);
    }

    /// Faults may make an operation fail, but a campaign in which it never succeeds has not tested it.
    fn schedule(&mut self, place: usize, has_succeeded: bool, now_ns: u64) {
        let operation = &mut self.all[place];
        sometimes_named(has_succeeded, &format!("a success of the operation {}", operation.title));
        operation.job = None;
        operation.due_ns = self.choice.as_mut().map(|choice| now_ns + choice.within((0, 2 * operation.every_ns)));
    }

    /// Starts and kills those that are due.
    pub(super) fn advance(
        &mut self,
        machine: Machine<'_>,
        tasks: &mut Tasks,
        kernel: &mut Kernel,
    ) -> Result<(), Limit> {
        let now_ns = kernel.now_ns();
        for place in 0..self.all.len() {
            let operation = &mut self.all[place];
            match operation.job {
                _ if operation.due_ns.is_none_or(|due_ns| due_ns > now_ns) => {}
                Some(job) => {
                    log::info!(target: "machine", "the operation {} is killed", operation.title);
                    tasks.kill(job, kernel)?;
                    self.schedule(place, false, now_ns);
                }
                None => {
                    let (job, words) = tasks.start((&operation.task, Some(operation.within_ns)), machine, kernel)?;
                    MachineFact::Operation.log(&words);
                    (operation.job, operation.due_ns) = (Some(job), Some(now_ns + operation.within_ns));
                }
            }
        }
        Ok(())
    }

    /// Called when any job has ended.
    pub(super) fn ended(&mut self, job: Id, ending: Ending, now_ns: u64) {
        if let Some(place) = self.all.iter().position(|operation| operation.job == Some(job)) {
            let Operation { title, task, .. } = &self.all[place];
            log::info!(target: "machine", "the operation {title} {}", describe_end(task, ending));
            self.schedule(place, ending == Ending::Code(0), now_ns);
        }
    }

    pub(super) fn has(&self, job: Id) -> bool {
        self.all.iter().any(|operation| operation.job == Some(job))
    }

    /// Names an operation that still runs.
    pub(super) fn problem(&self) -> Option<String> {
        let running = self.all.iter().find(|operation| operation.job.is_some())?;
        Some(format!("the operation {} has not ended", running.title))
    }

    pub(super) fn deadline_ns(&self) -> Option<u64> {
        self.all.iter().filter_map(|operation| operation.due_ns).min()
    }
}
