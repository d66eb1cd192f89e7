//! The commands that must succeed on a machine: those of the set-up, the probes for readiness, and the checks after the faults.
//!
//! They run one after the other. One that fails is repeated, since it may need a server that is not up yet.

use std::collections::VecDeque;

use log::Level;

use super::output::Output;
use super::tasks::{Tasks, describe_end};
use crate::cluster::{Machine, Role, Start, Task};
use crate::kernel::{Ending, Id, Kernel, Limit};

/// The pause after a failure is a quarter of a timeout at first, and doubles. For a probe it does so at most this often.
const DOUBLINGS_OF_PROBES: u32 = 3;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    /// The servers of the machine start after these.
    Machine,
    Cluster,
    Probe,
    Check,
}

/// Times are on the machine's monotonic clock.
#[derive(Default)]
pub(super) struct Commands {
    /// Those that have not succeeded yet. The first is under way.
    queue: VecDeque<(Stage, Task, Option<Role>)>,
    pub(super) job: Option<Id>,
    start_at_ns: u64,
    /// How often the first has failed, and the report of its last failure.
    failures: (u32, String),
    pub(super) output: Output,
}

impl Commands {
    /// Those of a machine that starts for the first time in its run. `roles` are its own.
    pub(super) fn of(machine: Machine<'_>, roles: &[Role]) -> Self {
        let (cluster, mut queue) = (machine.cluster, VecDeque::new());
        let mut add = |stage, commands: &[String], role: Option<&Role>| {
            queue.extend(commands.iter().map(|command| (stage, Task::Command(command.clone()), role.cloned())));
        };
        if matches!(cluster.start, Start::First | Start::SetUp) {
            add(Stage::Machine, &cluster.setup, None);
            roles.iter().for_each(|role| add(Stage::Machine, &role.setup, Some(role)));
            add(Stage::Cluster, if machine.node.0 == 0 { &cluster.cluster_setup } else { &[] }, None);
        }
        if matches!(cluster.start, Start::Saved | Start::SetUp) {
            queue.extend(cluster.ready_task().map(|task| (Stage::Probe, task.clone(), None)));
            queue.extend(roles.iter().filter_map(|role| Some((Stage::Probe, role.ready.clone()?, Some(role.clone())))));
        }
        Self { queue, ..Self::default() }
    }

    /// Those of a machine whose cluster has recovered.
    pub(super) fn checks(machine: Machine<'_>) -> Self {
        let own =
            machine.cluster.check.iter().filter(|check| machine.cluster.runs_on(check.nodes.as_ref(), machine.node));
        Self { queue: own.map(|check| (Stage::Check, check.task(), None)).collect(), ..Self::default() }
    }

    /// True until the servers may start.
    pub(super) fn prepares_machine(&self) -> bool {
        self.queue.front().is_some_and(|(stage, ..)| *stage == Stage::Machine)
    }

    pub(super) fn has_failed_check(&self) -> bool {
        self.failures.0 > 0 && self.queue.front().is_some_and(|(stage, ..)| *stage == Stage::Check)
    }

    pub(super) fn are_done(&self) -> bool {
        self.queue.is_empty()
    }

    pub(super) fn deadline_ns(&self) -> Option<u64> {
        (self.job.is_none() && !self.are_done()).then_some(self.start_at_ns)
    }

    /// Starts the next command if that is due.
    pub(super) fn advance(
        &mut self,
        machine: Machine<'_>,
        tasks: &mut Tasks,
        kernel: &mut Kernel,
    ) -> Result<(), Limit> {
        let is_due = self.deadline_ns().is_some_and(|at_ns| at_ns <= kernel.now_ns());
        let Some((_, task, role)) = self.queue.front().filter(|_| is_due) else { return Ok(()) };
        let (job, words) = tasks.start((task, None), machine.with_role(role.as_ref()), kernel)?;
        log::info!(target: "machine", "{words}");
        (self.job, self.output) = (Some(job), Output::default());
        Ok(())
    }

    pub(super) fn ended(&mut self, ending: Ending, timeout_ns: u64, kernel: &mut Kernel) -> Result<(), Limit> {
        self.job = None;
        let Some(&(stage, ref task, _)) = self.queue.front() else { return Ok(()) };
        if ending != Ending::Code(0) {
            let (text, is_check) = (format!("{} {}", self.name(), describe_end(task, ending)), stage == Stage::Check);
            log::log!(target: "machine", if is_check && self.failures.0 == 0 { Level::Warn } else { Level::Info }, "{text}");
            let doublings = self.failures.0.min(if stage == Stage::Probe { DOUBLINGS_OF_PROBES } else { 20 });
            self.start_at_ns = kernel.now_ns() + ((timeout_ns / 4) << doublings);
            self.output.note_usage(ending);
            // The command tells the failures of checks apart. Their last line is often only a hint or a sum.
            let report =
                if is_check { self.output.below(&text) } else { self.output.after(&text) } + &self.output.refusals();
            // A later try may fail only because of what the first has left.
            let keeps_first = stage == Stage::Machine && self.failures.0 > 0;
            self.failures =
                (self.failures.0 + 1, if keeps_first { std::mem::take(&mut self.failures.1) } else { report });
            return Ok(());
        }
        self.queue.pop_front();
        self.failures = Default::default();
        if stage == Stage::Machine { kernel.sync_all() } else { Ok(()) }
    }

    /// The current command, for reports.
    fn name(&self) -> String {
        let Some((stage, task, _)) = self.queue.front() else { return String::new() };
        let key = match stage {
            Stage::Machine => "setup",
            Stage::Cluster => "cluster_setup",
            Stage::Probe => "ready",
            Stage::Check => "[[check]]",
        };
        format!(
            "the {} {} of {key}",
            if matches!(task, Task::Command(_)) { "command" } else { "request" },
            task.title()
        )
    }

    /// What keeps the machine from being ready, if a command does.
    pub(super) fn problem(&self) -> Option<String> {
        (!self.are_done()).then(|| match &self.failures {
            (0, _) => self.output.after(&format!("{} has not ended", self.name())),
            (_, report) => report.clone(),
        })
    }
}
