//! Starts and ends the tasks of probes, operations and checks. A request stands in for a job, so its owner gets the
//! same notices as for a command: a line, and an exit code.

use std::collections::BTreeMap;

use crate::cluster::{Machine, Task};
use crate::kernel::{Ending, Id, JobEnd, Kernel, Limit, Notice};
use crate::workload::Fetch;

/// A request is given up after this many timeouts, so that it can be tried again.
const PATIENCE_IN_TIMEOUTS: u64 = 8;

#[derive(Default)]
pub(super) struct Tasks {
    /// Each with the time at which it is given up. Their ids are negative, unlike those of processes.
    requests: BTreeMap<Id, (Fetch, u64)>,
    last_id: Id,
}

impl Tasks {
    /// Returns its job, and what it does. A request may take `within_ns`.
    pub(super) fn start(
        &mut self,
        (task, within_ns): (&Task, Option<u64>),
        machine: Machine<'_>,
        kernel: &mut Kernel,
    ) -> Result<(Id, String), Limit> {
        match task {
            Task::Command(command) => {
                let (command, environment) = machine.command(command).map_err(Limit)?;
                let job = kernel.spawn(&command, &environment)?;
                kernel.end_input(job);
                Ok((job, format!("runs {}", kernel.moved().shown(command.join(" ")))))
            }
            Task::Request(own) => {
                let now_ns = kernel.now_ns();
                let until_ns = now_ns + within_ns.unwrap_or(PATIENCE_IN_TIMEOUTS * machine.cluster.timeout.0);
                self.last_id -= 1;
                self.requests.insert(self.last_id, (Fetch::begin(own, machine, &mut kernel.network, now_ns), until_ns));
                Ok((self.last_id, format!("sends {}", machine.fill(&own.request))))
            }
        }
    }

    pub(super) fn kill(&mut self, job: Id, kernel: &mut Kernel) -> Result<(), Limit> {
        self.requests.remove(&job).inspect(|(fetch, _)| kernel.network.close(fetch.socket));
        kernel.signal_job(job, libc::SIGKILL)
    }

    /// Lets all requests go on.
    pub(super) fn advance(&mut self, kernel: &mut Kernel) {
        let now_ns = kernel.now_ns();
        self.requests.retain(|&job, (fetch, until_ns)| {
            kernel.network.deliver_locally(now_ns);
            let late = (*until_ns <= now_ns).then(|| Err("no reply in time".to_owned()));
            let Some(result) = fetch.advance(&mut kernel.network, now_ns).or(late) else { return true };
            kernel.network.close(fetch.socket);
            let (ending, is_error) = (Ending::Code(result.is_err().into()), result.is_err());
            let end = JobEnd { ending, refusal: None, disk_error: None, has_left_processes: false };
            let text = result.unwrap_or_else(|problem| problem);
            kernel.notices.extend([Notice::Line { job, is_error, text, is_cut: false }, Notice::Ended { job, end }]);
            false
        });
    }

    pub(super) fn deadline_ns(&self) -> Option<u64> {
        self.requests.values().map(|(_, until_ns)| *until_ns).min()
    }
}

/// Such as `has ended with exit code 1`.
pub(super) fn describe_end(task: &Task, ending: Ending) -> String {
    match (task, ending) {
        (Task::Command(_), _) => format!("has ended {ending}"),
        (_, Ending::Code(0)) => "has succeeded".to_owned(),
        _ => "has failed".to_owned(),
    }
}
