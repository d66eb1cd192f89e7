//! Whether a cluster works. It must before the faults, if its file waits for that, and again after them.

use super::drive::Kept;
use super::host::{Host, Phase};
use super::output::whole;
use super::reports::Reports;
use super::service::Service;
use crate::kernel::Crash;
use crate::stacks;

/// The condition of the cluster. An error says what is wrong, on which machine, and what its processes have printed last.
pub(super) fn check<'a>(hosts: impl Iterator<Item = &'a Host> + Clone) -> Result<(), String> {
    // A command that fails explains why other machines are not ready either.
    if let Some((host, problem)) = hosts.clone().find_map(|host| Some((host, host.commands.problem()?))) {
        let servers = if host.commands.prepares_machine() || host.phase == Phase::Running {
            String::new()
        } else {
            host.last_lines()
        };
        return Err(format!("on {}, {problem}{servers}", host.place.name()));
    }
    hosts.clone().try_for_each(Host::check_health)?;
    // A server that does not lead may reply with an error, but one must lead.
    let mut probes = hosts
        .filter(|host| host.phase == Phase::Starting)
        .filter_map(|host| Some((host, host.clients.probe.as_ref()?)));
    match probes.clone().next() {
        Some((host, probe)) if !probes.any(|(_, probe)| probe.has_served) => Err(format!(
            "no server carries out a read\nthe last try on {}: {}{}",
            host.place.name(),
            whole(&probe.last),
            host.last_lines()
        )),
        _ => Ok(()),
    }
}

impl Host {
    /// The text of the failure, if a sanitizer in any program has at least begun a report.
    pub(super) fn report(&self) -> Option<String> {
        let of_client = || self.client_output.reports.text("the client program");
        let of_command = || self.reports_of_commands.values().find_map(|reports| reports.text("a command"));
        self.services.iter().find_map(Service::report).or_else(of_client).or_else(of_command)
    }

    /// When the first report of a client or a command fails the run.
    pub(super) fn other_reports_due_ns(&self) -> Option<u64> {
        self.reports_of_commands.values().chain([&self.client_output.reports]).filter_map(Reports::due_ns).min()
    }

    fn check_health(&self) -> Result<(), String> {
        let (name, is_starting) = (self.place.name(), self.phase == Phase::Starting);
        // The run must not pass while a sanitizer is writing.
        if let Some(report) = self.report().filter(|_| !is_starting) {
            return Err(format!("on {name}, {report}"));
        }
        let may_rejoin = self.services.iter().any(|service| service.role.rejoin.is_some());
        let Kept { is_damaged, is_replaced, .. } = *self.drive.0.borrow();
        if self.is_in_first_start() || is_damaged || is_replaced && !may_rejoin {
            return Ok(());
        }
        if let Some(problem) = self.services.iter().find_map(|service| service.problem(&name)) {
            return Err(problem);
        }
        if let Some(problem) = self.operations.problem() {
            return Err(format!("on {name}, {problem}"));
        }
        let Some(probe) = self.clients.probe.as_ref().filter(|probe| !probe.is_good(self.place.machine())) else {
            return Ok(());
        };
        let servers = if is_starting { self.last_lines() } else { String::new() };
        Err(format!(
            "the server of {name} does not answer a read\nthe last try, of k{}: {}{servers}",
            probe.key,
            whole(&probe.last)
        ))
    }

    /// For a cluster that is not ready: further lines with what each process has printed last.
    fn last_lines(&self) -> String {
        let lines = self.services.iter().map(|service| {
            let state = format!(
                "\n{} of {} {}",
                service.role.name,
                self.place.name(),
                if service.job.is_some() { "runs" } else { "is down" }
            );
            service.output.after(&state) + &service.output.refusals()
        });
        lines.collect()
    }

    /// Further lines with the last errors, panics and exceptions of all servers.
    pub(super) fn clues(&self) -> String {
        let clues = self.services.iter().map(|Service { role, output, job, .. }| {
            output.errors.text(&role.name) + &job.map_or(String::new(), |_| output.earlier_panic(&role.name))
        });
        clues.collect()
    }

    /// Further lines with the threads of all servers. A server that is down may have crashed.
    pub(super) fn stacks(&self) -> String {
        let of_services = self.services.iter().map(|service| match service.job {
            Some(job) => self.kernel.stacks_of(job),
            None => stacks::describe(service.crash.as_ref().and_then(Crash::shown).as_slice()),
        });
        of_services.collect()
    }

    /// For the report of a cluster that is not ready or serves no requests: what has happened to them and to each
    /// process, and the stacks.
    pub(super) fn last_news(&self) -> Option<[String; 2]> {
        // The condition of a cluster that is not ready has the other news.
        if self.phase == Phase::Starting {
            return Some([self.clues(), self.stacks()]);
        }
        // Checks run only after the cluster has served requests. A client machine has nothing else to tell.
        if self.commands.has_failed_check() || self.services.is_empty() && self.clients.last_error.is_empty() {
            return None;
        }
        let requests = match self.clients.last_error.as_str() {
            "" => "no request has failed".to_owned(),
            error => format!("a request has failed ({})", whole(error)),
        };
        let processes = self.services.iter().map(|service| {
            let state = format!("{} {}", service.role.name, if service.job.is_some() { "runs" } else { "is down" });
            service.output.after(&state).lines().next().unwrap_or_default().to_owned()
        });
        Some([[requests].into_iter().chain(processes).collect::<Vec<_>>().join(", ") + &self.clues(), self.stacks()])
    }
}
