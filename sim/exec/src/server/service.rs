//! One process of a machine: it is started, killed and upgraded, as by a service manager and an operator.

use nix::sys::signal::Signal;
use sim::faults::{Effect, Fault};
use sim::subject::count_exit;

use super::aborts;
use super::coverage::EXCUSED_ABORT;
use super::host::Stop;
use super::output::{Output, quoted};
use super::reports::{TIME_AFTER_REPORT_NS, without_colours};
use crate::cluster::{Description, Machine, Role};
use crate::kernel::{Crash, Ending, Id, JobEnd, Kernel, Limit};

/// A disk error excuses the end of a process for so many timeouts.
const EXCUSE_IN_TIMEOUTS: u64 = 10;

/// Times are on the machine's monotonic clock.
pub(super) struct Service {
    pub(super) role: Role,
    pub(super) job: Option<Id>,
    /// The faults that keep it down or pause it.
    pub(super) faults: Vec<Fault>,
    /// When it has got its signal to shut down, if it has not ended since.
    stopping_since_ns: Option<u64>,
    /// When it may start again. `None` if it must stay down.
    pub(super) start_at_ns: Option<u64>,
    /// True if its next start is that of the whole cluster.
    bootstraps: bool,
    /// True if it has last ended with success, and has left other processes running.
    has_detached: bool,
    /// When the run fails, once the report of a sanitizer has ended.
    fail_at_ns: Option<u64>,
    pub(super) output: Output,
    /// The last crash of its previous start, if the file or a disk error has excused its end.
    pub(super) crash: Option<Crash>,
}

/// What [`Service::advance`] has done.
#[derive(PartialEq, Eq)]
pub(super) enum Change {
    Nothing,
    Started,
    /// It had not ended in time after its signal.
    Killed,
}

impl Service {
    /// A process that does not start yet.
    pub(super) fn new(role: Role, bootstraps: bool) -> Self {
        let (faults, output) = Default::default();
        Self {
            role,
            job: None,
            faults,
            stopping_since_ns: None,
            start_at_ns: None,
            bootstraps,
            has_detached: false,
            fail_at_ns: None,
            output,
            crash: None,
        }
    }

    fn is_held_down(&self) -> bool {
        self.faults.iter().any(|fault| matches!(fault.effect, Effect::Kill | Effect::Upgrade | Effect::BitRot))
    }

    pub(super) fn is_stopping(&self) -> bool {
        self.stopping_since_ns.is_some()
    }

    fn signal(&self) -> Signal {
        self.role.stop_signal().unwrap_or(Signal::SIGTERM)
    }

    pub(super) fn begin_fault(&mut self, fault: Fault, kernel: &mut Kernel) -> Result<(), Limit> {
        self.faults.push(fault);
        match fault.effect {
            Effect::Kill | Effect::BitRot => self.kill(kernel),
            Effect::Upgrade => self.stop(kernel),
            Effect::Pause | Effect::ReorderingPause { .. } => {
                log::info!(target: "machine", "{} is paused", self.role.name);
                Ok(())
            }
            _ => Ok(()),
        }
    }

    /// Asks it to shut down.
    pub(super) fn stop(&mut self, kernel: &mut Kernel) -> Result<(), Limit> {
        let Some(job) = self.job.filter(|_| self.stopping_since_ns.is_none()) else { return Ok(()) };
        log::info!(target: "machine", "{} gets {}", self.role.name, self.signal());
        self.stopping_since_ns = Some(kernel.now_ns());
        kernel.signal_job(job, self.signal() as i32)
    }

    fn kill(&mut self, kernel: &mut Kernel) -> Result<(), Limit> {
        self.stopping_since_ns = None;
        let Some(job) = self.job.take() else { return Ok(()) };
        log::info!(target: "machine", "{} is killed", self.role.name);
        self.output.reports.end();
        kernel.signal_job(job, libc::SIGKILL)
    }

    /// Kills or starts the process if that is due.
    pub(super) fn advance(
        &mut self,
        machine: Machine<'_>,
        is_upgraded: bool,
        kernel: &mut Kernel,
    ) -> Result<Change, Limit> {
        let change = match self.deadline_ns().filter(|at_ns| *at_ns <= kernel.now_ns()) {
            None => Change::Nothing,
            Some(_) if self.job.is_some() => self.kill(kernel).map(|()| Change::Killed)?,
            Some(_) => self.start(machine, is_upgraded, kernel).map(|()| Change::Started)?,
        };
        let is_paused =
            self.faults.iter().any(|fault| matches!(fault.effect, Effect::Pause | Effect::ReorderingPause { .. }));
        self.job.inspect(|job| kernel.set_paused(*job, is_paused));
        Ok(change)
    }

    fn start(&mut self, machine: Machine<'_>, is_upgraded: bool, kernel: &mut Kernel) -> Result<(), Limit> {
        let (role, bootstraps) = (&self.role, std::mem::take(&mut self.bootstraps));
        let command = role.upgrade.as_ref().filter(|_| is_upgraded).unwrap_or(&role.command);
        let further =
            [role.extra.get(&(machine.node.0 + 1).to_string()), role.bootstrap.as_ref().filter(|_| bootstraps)];
        let command =
            further.into_iter().flatten().fold(command.clone(), |command, arguments| command + "\n" + arguments);
        let (command, environment) = machine.with_role(Some(role)).command(&command).map_err(Limit)?;
        log::info!(target: "machine", "starts {}", kernel.moved().shown(command.join(" ")));
        let job = kernel.spawn(&command, &environment)?;
        kernel.mark_as_server(job, &role.name);
        // The previous start may have been killed just after a report.
        let reports = std::mem::take(&mut self.output.reports);
        (self.job, self.output) = (Some(job), Output::default());
        self.output.reports = reports;
        Ok(())
    }

    pub(super) fn deadline_ns(&self) -> Option<u64> {
        match self.job {
            Some(_) => Some(self.stopping_since_ns? + self.role.kill_after?.0),
            None => self.start_at_ns.filter(|_| !self.is_held_down()),
        }
    }

    /// Called with each line that it prints. An error is the end of the run.
    pub(super) fn check_line(&self, line: &str, cluster: &Description) -> Result<(), Stop> {
        if cluster.fail_on.is_empty() {
            return Ok(());
        }
        let plain = without_colours(line);
        let is_printed = |text: &&String| line.contains(*text) || plain.contains(*text);
        let Some(text) = cluster.fail_on.iter().find(is_printed) else { return Ok(()) };
        let (name, line) = (&self.role.name, quoted([plain.as_str()].into_iter()));
        Err(Stop::Failure(format!("{name} prints {text:?}, which the file lists in fail_on{line}")))
    }

    /// Called after each step, since the end of a line may never come.
    pub(super) fn check_unfinished_lines(&self, kernel: &Kernel, cluster: &Description) -> Result<(), Stop> {
        let job = self.job.filter(|_| !cluster.fail_on.is_empty());
        job.into_iter()
            .flat_map(|job| kernel.unfinished_lines(job))
            .try_for_each(|line| self.check_line(&line, cluster))
    }

    /// Called after each step. An error is the report of a sanitizer.
    pub(super) fn check_for_report(&mut self, now_ns: u64) -> Result<(), Stop> {
        if self.output.reports.deadline_ns().is_some_and(|at_ns| at_ns <= now_ns) {
            self.output.reports.end();
        }
        let is_due = self.output.reports.found.is_some()
            && *self.fail_at_ns.get_or_insert(now_ns + TIME_AFTER_REPORT_NS) <= now_ns;
        is_due.then(|| self.report()).flatten().map_or(Ok(()), |text| Err(Stop::Failure(text)))
    }

    /// When [`check_for_report`](Self::check_for_report) must be called next.
    pub(super) fn report_due_ns(&self) -> Option<u64> {
        self.fail_at_ns.or(self.output.reports.deadline_ns())
    }

    /// The text of the failure, if a sanitizer has at least begun a report.
    pub(super) fn report(&self) -> Option<String> {
        self.output.reports.text(&self.role.name)
    }

    /// True if it has not chosen its `ending` as an exit, but has crashed, failed an assertion, or panicked.
    fn has_aborted(&self, ending: Ending) -> bool {
        self.is_end_of_crash(ending) || self.output.cause().is_some_and(|cause| cause.is_fatal || cause.is_assertion)
    }

    /// True if `ending` shows a crash, whatever the process has printed.
    fn is_end_of_crash(&self, ending: Ending) -> bool {
        use libc::{SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGTRAP};
        let signal = match ending {
            Ending::Signal(signal) => signal,
            // Rust exits so after a panic.
            Ending::Code(101) => return true,
            // So does Go. But it is also the code of a usage error, of Go after SIGQUIT, and the number of SIGINT.
            Ending::Code(2) => return self.is_stopping() && !matches!(self.signal(), Signal::SIGINT | Signal::SIGQUIT),
            // A crash handler may report its signal in this way.
            Ending::Code(code) => i32::from(code) - 128,
        };
        matches!(signal, SIGABRT | SIGBUS | SIGFPE | SIGILL | SIGSEGV | SIGTRAP)
    }

    /// What tells this end of the process from others, in the summary of a campaign.
    fn circumstances(&self, ending: Ending, crash: Option<&Crash>, has_met_bad_disk: bool) -> String {
        let occasion = match self.stopping_since_ns {
            Some(_) if ending == Ending::Signal(self.signal() as i32) => String::new(),
            Some(_) => format!(" on {}", self.signal()),
            None if has_met_bad_disk => " on a disk error".to_owned(),
            None => String::new(),
        };
        let has_given_up = match ending {
            Ending::Code(0) => false,
            Ending::Code(_) => !self.is_stopping() || self.has_aborted(ending),
            Ending::Signal(signal) => matches!(signal, libc::SIGABRT | libc::SIGTRAP),
        };
        let assertion = (has_given_up || self.has_aborted(ending)).then(|| self.output.failed_assertion()).flatten();
        match (assertion, self.output.cause()) {
            (Some(assertion), _) => format!("{occasion}: {assertion}"),
            (None, Some(cause)) => format!("{occasion}, after {}", cause.kind),
            (None, None) => {
                // The text of an assertion may have gone to a log file.
                let site = crash.and_then(|crash| self.output.site_of(crash.origin(ending)?));
                let site = site.map_or(String::new(), |site| format!(", in {site}"));
                let last = self.output.last_message().filter(|_| has_given_up);
                occasion + &site + &last.map_or(String::new(), |last| format!(": {last}"))
            }
        }
    }

    /// Called when the process has ended, and was not killed. An error is the end of the run.
    ///
    /// `harmless` are the refusals that an earlier start of it has survived. `None` if there was no such start.
    pub(super) fn ended(
        &mut self,
        end: JobEnd,
        crash: Option<&Crash>,
        (now_ns, cluster): (u64, &Description),
        harmless: Option<&[String]>,
    ) -> Result<(), Stop> {
        let JobEnd { ending, refusal, disk_error, has_left_processes } = end;
        let timeout_ns = cluster.timeout.0;
        let disk_error = disk_error.filter(|error| error.ago_ns <= EXCUSE_IN_TIMEOUTS * timeout_ns);
        let has_met_bad_disk = disk_error.is_some();
        let (name, text) = (&self.role.name, format!("{} has ended {ending}", self.role.name));
        log::warn!(target: "machine", "{text}");
        self.job = None;
        self.output.note_end(ending);
        // The command may be a script that starts the server.
        let ending = crash.map_or(ending, |crash| crash.behind(ending));
        count_exit(&(text.clone() + &self.circumstances(ending, crash, has_met_bad_disk)));
        if self.output.reports.found.is_some() {
            return Err(Stop::Failure(self.output.after(&text)));
        }
        let is_crash = matches!(ending, Ending::Signal(libc::SIGSEGV | libc::SIGBUS | libc::SIGILL | libc::SIGFPE));
        let (has_aborted, may_exit) = (self.has_aborted(ending), self.role.may_exit == Some(true));
        if has_aborted && cluster.excuses_aborts() == Some(false) && (may_exit || has_met_bad_disk) {
            let text = self.output.after_end(&text, ending, crash);
            return Err(Stop::Failure(text + "\nThis end is not excused, since the file has excuse_aborts = false."));
        }
        let excuses_abort = |error| cluster.excuses_aborts().unwrap_or_else(|| aborts::is_excused(error, &self.output));
        let is_excused = may_exit || !is_crash && disk_error.is_some_and(|error| !has_aborted || excuses_abort(error));
        let way_out = if has_met_bad_disk && !is_crash { aborts::NOT_EXCUSED } else { "" };
        sim::count_feature(has_aborted && is_excused && !may_exit, EXCUSED_ABORT);
        let has_crashed = self.is_end_of_crash(ending);
        // A server may abort if its disk fails, but not because it is asked to shut down.
        if let Some(since_ns) = self.stopping_since_ns.take()
            && !is_crash
            && !matches!(ending, Ending::Signal(libc::SIGABRT))
        {
            let is_uncaught = self.output.cause().is_some_and(|cause| cause.is_fatal && cause.at_ns >= since_ns);
            if !is_excused && (has_crashed || is_uncaught) {
                let text = self.output.after(&text);
                return Err(Stop::Failure(format!("{text}\nIt was shutting down after {}.{way_out}", self.signal())));
            }
            return Ok(());
        }
        self.has_detached = has_left_processes && matches!(ending, Ending::Code(0));
        self.start_at_ns = self.start_at_ns.and(Some(now_ns + timeout_ns));
        if is_excused {
            return Ok(());
        }
        let text = self.output.after_end(&text, ending, crash) + self.advice() + way_out;
        Err(match refusal.filter(|call| harmless.is_none_or(|harmless| harmless.iter().all(|other| other != call))) {
            Some(call) => Limit(format!("{name} needs a use of {call} that is not simulated\n{text}")).into(),
            None if harmless.is_none() => Stop::Failure(text + &self.output.refusals()),
            None => Stop::Failure(text),
        })
    }

    /// A further line for the report of a process that has ended, or nothing.
    fn advice(&self) -> &'static str {
        match self.has_detached {
            true => {
                "\nIt seems to have detached, since it has left other processes running. A server must stay in the \
                foreground: remove options such as --daemonize, and any & from its command."
            }
            false => "",
        }
    }

    /// Why the process is not up, if it is not. `host` is the name of its machine.
    pub(super) fn problem(&self, host: &str) -> Option<String> {
        let (name, signal) = (&self.role.name, self.signal());
        match (self.job, self.stopping_since_ns) {
            (None, _) => Some(self.output.after(&format!("{name} of {host} does not stay up")) + self.advice()),
            (_, Some(_)) => Some(
                self.output.after(&format!("{name} of {host} does not end after {signal}"))
                    + "\nIf it needs another signal, set stop_signal. If it may be killed, set kill_after.",
            ),
            (_, None) => None,
        }
    }
}
