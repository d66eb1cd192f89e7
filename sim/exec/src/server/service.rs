//! The server's process: it is started, killed and upgraded, as by a service manager and an operator.

use std::collections::VecDeque;

use sim::faults::{Fault, WriteError};

use super::host::Stop;
use crate::cluster::Machine;
use crate::kernel::{Ending, Id, Kernel, Limit};

/// A server that has got SIGTERM is killed after this many timeouts.
const GRACE_IN_TIMEOUTS: u64 = 10;
/// A server that ends this soon after a refused call, which is a few calls later, cannot do without it.
const AT_ONCE_NS: u64 = 20_000;
/// So many of its last lines are in the report of a server that has ended.
const LAST_LINES: usize = 8;

/// Times are on the machine's monotonic clock.
#[derive(Default)]
pub(super) struct Service {
    pub(super) job: Option<Id>,
    /// The faults that keep it down, or make its writes fail.
    pub(super) faults: Vec<Fault>,
    /// When it is killed, if it has got SIGTERM.
    kill_at_ns: Option<u64>,
    /// When it may start again.
    start_at_ns: u64,
    last_lines: VecDeque<String>,
}

impl Service {
    pub(super) fn has_failing_writes(&self, wanted: WriteError) -> bool {
        self.faults.iter().any(|fault| matches!(fault, Fault::FailWrites { error, .. } if *error == wanted))
    }

    fn is_held_down(&self) -> bool {
        self.faults.iter().any(|fault| matches!(fault, Fault::ProcessCrash { .. } | Fault::Upgrade { .. }))
    }

    pub(super) fn begin_fault(&mut self, fault: Fault, kernel: &mut Kernel, timeout_ns: u64) -> Result<(), Limit> {
        self.faults.push(fault);
        match (fault, self.job) {
            (Fault::ProcessCrash { .. }, _) => return self.kill(kernel),
            (Fault::Upgrade { .. }, Some(job)) if self.kill_at_ns.is_none() => {
                log::info!(target: "machine", "the server gets SIGTERM");
                self.kill_at_ns = Some(kernel.now_ns() + GRACE_IN_TIMEOUTS * timeout_ns);
                kernel.signal_job(job, libc::SIGTERM)?;
            }
            _ => {}
        }
        Ok(())
    }

    fn kill(&mut self, kernel: &mut Kernel) -> Result<(), Limit> {
        self.kill_at_ns = None;
        let Some(job) = self.job.take() else { return Ok(()) };
        log::info!(target: "machine", "the server is killed");
        kernel.signal_job(job, libc::SIGKILL)
    }

    /// Kills or starts the server if that is due. Returns true if it has started.
    pub(super) fn advance(
        &mut self,
        machine: Machine<'_>,
        is_upgraded: bool,
        kernel: &mut Kernel,
    ) -> Result<bool, Limit> {
        if self.deadline_ns().is_none_or(|at_ns| at_ns > kernel.now_ns()) {
            return Ok(false);
        }
        self.kill(kernel)?;
        if self.is_held_down() {
            return Ok(false);
        }
        let cluster = machine.cluster;
        let command = cluster.upgrade.as_ref().filter(|_| is_upgraded).unwrap_or(&cluster.command);
        let extra = cluster.extra.get(&(machine.node.0 + 1).to_string()).map_or("", String::as_str);
        let (command, environment) = machine.command(&format!("{command}\n{extra}")).map_err(Limit)?;
        log::info!(target: "machine", "starts {}", command.join(" "));
        self.job = Some(kernel.spawn(&command, &environment)?);
        kernel.has_reported_bad_disk = false;
        self.last_lines.clear();
        Ok(true)
    }

    pub(super) fn deadline_ns(&self) -> Option<u64> {
        if self.job.is_some() || self.is_held_down() { self.kill_at_ns } else { Some(self.start_at_ns) }
    }

    pub(super) fn remember(&mut self, line: String) {
        if !line.is_empty() {
            self.last_lines.push_back(line);
            self.last_lines.drain(..self.last_lines.len().saturating_sub(LAST_LINES));
        }
    }

    /// Called when the server has ended, and was not killed. An error is the end of the run.
    pub(super) fn ended(&mut self, ending: Ending, machine: Machine<'_>, kernel: &Kernel) -> Result<(), Stop> {
        log::info!(target: "machine", "the server has ended {ending}");
        self.job = None;
        let is_crash = matches!(ending, Ending::Signal(libc::SIGSEGV | libc::SIGBUS | libc::SIGILL | libc::SIGFPE));
        // A server may abort if its disk fails, but not because of SIGTERM.
        if self.kill_at_ns.take().is_some() && !is_crash && !matches!(ending, Ending::Signal(libc::SIGABRT)) {
            return Ok(());
        }
        self.start_at_ns = kernel.now_ns() + machine.cluster.timeout.0;
        if machine.cluster.may_exit || kernel.has_reported_bad_disk && !is_crash {
            return Ok(());
        }
        let text = self.with_last_lines(&format!("the server has ended {ending}"));
        let names_refusal = ["not implemented", "not supported"].iter().any(|error| text.contains(error));
        Err(match kernel.refused.iter().max_by_key(|(_, at_ns)| **at_ns) {
            Some((call, at_ns)) if names_refusal || kernel.now_ns() - at_ns < AT_ONCE_NS => {
                Limit(format!("the server needs a use of {call} that is not simulated\n{text}")).into()
            }
            _ => Stop::Failure(text),
        })
    }

    /// `text`, followed by what the machine has printed last. The very last line is also on the first, to tell failures apart.
    pub(super) fn with_last_lines(&self, text: &str) -> String {
        let shown = |line: &String| {
            line.chars().take(300).map(|one| if one.is_control() { ' ' } else { one }).collect::<String>()
        };
        match self.last_lines.back().map(shown) {
            None => format!("{text}, and has printed nothing"),
            Some(last) if self.last_lines.len() == 1 => format!("{text}: {last}"),
            Some(last) => self
                .last_lines
                .iter()
                .fold(format!("{text}: {last}\nits last lines:"), |text, line| text + "\n| " + &shown(line)),
        }
    }
}
