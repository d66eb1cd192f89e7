//! A machine that is up: its kernel, its processes, and the requests that have reached it.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::ops::Range;

use sim::__private::MachineFact;
use sim::faults::{CallTrigger, Calls, Effect, Fault, WriteError};
use sim::subject::{MachineEvent, sometimes_named};
use sim::{Choice, Input, NodeId, Outputs, Response};

use super::assertions::{self, ASSERTIONS};
use super::clients::Clients;
use super::commands::Commands;
use super::coverage::{CONTACT, Coverage};
use super::drive::{Drive, Sync, given_files};
use super::equal_values::Speaker;
use super::leader::LeaderProbe;
use super::milestones::{self, Fact};
use super::operations::Operations;
use super::output::Output;
use super::profile::{self, Profile};
use super::raft_lines::{LOGGED, RaftLines, log_file_of};
use super::reports::Reports;
use super::service::{Change, Service};
use super::storms::{Storms, add_demand};
use super::tasks::Tasks;
use super::{Feature, Message, Server};
use crate::cluster::{Cluster, Machine, Protocol, Role, Start};
use crate::kernel::{Holds, Id, JobEnd, Kernel, Limit, Notice};
use crate::workload::{Maelstrom, Printed};

/// How often a machine whose address may change tells the others, as a name server with this time to live would.
const ANNOUNCE_NS: u64 = 1_000_000_000;

/// In a first start, servers wait this long for the plan to begin. Faults can then aim at their very first calls.
const FIRST_START_NS: u64 = 1_000;

/// Why a run ends.
pub(super) enum Stop {
    Limit(Limit),
    /// A fault of the user's programs.
    Failure(String),
}

impl From<Limit> for Stop {
    fn from(limit: Limit) -> Self {
        Self::Limit(limit)
    }
}

/// What a machine knows of its cluster.
pub(super) struct Place {
    pub(super) cluster: Cluster,
    pub(super) node: NodeId,
    pub(super) addresses: Vec<Ipv4Addr>,
}

impl Place {
    pub(super) fn machine(&self) -> Machine<'_> {
        Machine { cluster: &self.cluster.0, node: self.node, addresses: &self.addresses, role: None, server: self.node }
    }

    /// Those of this machine.
    pub(super) fn roles(&self) -> Vec<Role> {
        let mut roles = self.cluster.0.roles();
        roles.retain(|role| role.has(self.node) && !self.cluster.0.is_client(self.node));
        roles
    }

    pub(super) fn name(&self) -> String {
        self.cluster.0.name(self.node)
    }
}

/// How far a machine is in its run.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Phase {
    /// The cluster is not ready.
    Starting,
    Running,
    /// At the end of the set-up, its processes must end before this time.
    Stopping(u64),
    Stopped,
}

/// Times are on the kernel's monotonic clock.
pub(super) struct Host {
    pub(super) place: Place,
    pub(super) kernel: Kernel,
    pub(super) phase: Phase,
    pub(super) drive: Drive,
    pub(super) commands: Commands,
    pub(super) operations: Operations,
    leader: LeaderProbe,
    tasks: Tasks,
    raft_lines: RaftLines,
    /// Decides when the operations run.
    seed: u64,
    pub(super) services: Vec<Service>,
    pub(super) clients: Clients,
    /// The faults that make writes fail.
    disk_faults: Vec<Fault>,
    pub(super) client_output: Output,
    /// By job: those of commands, operations and checks.
    pub(super) reports_of_commands: BTreeMap<Id, Reports>,
    announce_at_ns: Option<u64>,
    pub(super) coverage: Coverage,
    pub(super) profile: Profile,
    pub(super) storms: Storms,
}

impl Host {
    pub(super) fn new(place: Place, mut kernel: Kernel, drive: Drive, (choice, seed): (Choice, u64)) -> Self {
        let (machine, roles, boots) = (place.machine(), place.roles(), drive.0.borrow().boots);
        kernel.set_hosts(machine.hosts());
        kernel.log_file = log_file_of(machine);
        let phase = if boots == 1 && machine.cluster.start != Start::Timed { Phase::Starting } else { Phase::Running };
        let has_commands = phase == Phase::Starting && !roles.is_empty();
        let commands = if has_commands { Commands::of(machine, &roles) } else { Commands::default() };
        let is_replaced = drive.0.borrow().is_replaced;
        let service = |mut role: Role| {
            if let Some(rejoin) = role.rejoin.clone().filter(|_| is_replaced) {
                (role.command, role.upgrade) = (rejoin, None);
            }
            let bootstraps = boots == 1 && machine.with_role(Some(&role)).servers().next() == Some(place.node);
            Service::new(role, bootstraps)
        };
        let mut host = Self {
            services: roles.into_iter().map(service).collect(),
            clients: Clients::new(Maelstrom::new(place.node, boots), choice),
            operations: Operations::of(machine),
            leader: LeaderProbe::default(),
            tasks: Tasks::default(),
            raft_lines: RaftLines::default(),
            seed,
            announce_at_ns: place.cluster.0.moves.then_some(0),
            coverage: Coverage::new(machine.cluster, boots),
            profile: Profile::default(),
            storms: Storms::default(),
            place,
            kernel,
            phase,
            drive,
            commands,
            disk_faults: Vec::new(),
            client_output: Output::default(),
            reports_of_commands: BTreeMap::new(),
        };
        host.follow_commands();
        if phase == Phase::Running {
            host.begin_faults();
        }
        host
    }

    /// Begins what lasts as long as the faults do.
    fn begin_faults(&mut self) {
        self.operations.begin(self.seed, self.kernel.now_ns());
        self.kernel.sites.read_ns = self.place.cluster.0.read_time.map(|time| time.0);
    }

    pub(super) fn is_in_first_start(&self) -> bool {
        self.phase == Phase::Starting && self.place.cluster.0.start == Start::First
    }

    /// Begins what has waited for the commands so far.
    fn follow_commands(&mut self) {
        if !self.commands.prepares_machine() {
            let at_ns = if self.is_in_first_start() { self.kernel.now_ns() + FIRST_START_NS } else { 0 };
            self.services.iter_mut().for_each(|service| _ = service.start_at_ns.get_or_insert(at_ns));
        }
        if self.commands.are_done() && self.phase == Phase::Starting && self.place.cluster.0.start != Start::First {
            self.clients.begin_probes(self.place.machine(), "it has not replied");
        }
    }

    // ---- What the simulator tells ----

    /// Called when the cluster is ready.
    pub(super) fn begin(&mut self) -> Result<(), Limit> {
        (self.phase, self.clients.probe) = (Phase::Running, None);
        if self.place.cluster.0.start != Start::SetUp {
            self.begin_faults();
        }
        let cluster = &self.place.cluster.0;
        if cluster.workload.machines() > 0 || cluster.start == Start::SetUp {
            self.clients.disconnect(&mut self.kernel)?;
        }
        if cluster.start == Start::SetUp && self.place.node.0 + 1 == cluster.nodes { self.stop() } else { Ok(()) }
    }

    /// Shuts the processes down, so that the disk can be saved.
    fn stop(&mut self) -> Result<(), Limit> {
        self.phase = Phase::Stopping(self.kernel.now_ns() + self.place.cluster.0.ready_within_ns());
        self.services.iter_mut().try_for_each(|service| {
            service.start_at_ns = None;
            service.stop(&mut self.kernel)
        })
    }

    pub(super) fn take_event(&mut self, event: MachineEvent) -> Result<(), Limit> {
        match event {
            MachineEvent::Begins(Fault { effect: Effect::StepClock { by_ns }, .. }) => {
                self.kernel.step_wall_clock(by_ns);
                self.drive.0.borrow_mut().clock_error_ns += by_ns;
            }
            MachineEvent::Begins(fault @ Fault { effect: Effect::FailWrites { .. }, .. }) => {
                self.disk_faults.push(fault);
            }
            MachineEvent::CountCalls(CallTrigger { calls, nth, .. }) => {
                if !self.aims_operations_at(calls) {
                    self.operations.hasten(self.kernel.now_ns(), self.place.cluster.0.timeout.0);
                }
                self.leader.await_call((calls, nth), self.place.machine(), &mut self.tasks, &mut self.kernel)?;
            }
            MachineEvent::Begins(Fault { effect: Effect::HoldThreads { one_in, longest_ns }, .. }) => {
                self.kernel.sites.holds = Some(Holds::new(one_in, longest_ns));
            }
            MachineEvent::Ends(Fault { effect: Effect::HoldThreads { .. }, .. }) => self.kernel.sites.holds = None,
            MachineEvent::Begins(Fault { effect: Effect::HoldCaller, .. }) => self.kernel.hold_caller(),
            MachineEvent::Ends(Fault { effect: Effect::HoldCaller, .. }) => self.kernel.release_caller(),
            MachineEvent::Begins(fault @ Fault { role: Some(role), .. }) => {
                let services = self.services_with(role);
                self.services[services]
                    .iter_mut()
                    .try_for_each(|service| service.begin_fault(fault, &mut self.kernel))?;
            }
            MachineEvent::Ends(fault @ Fault { role: Some(role), .. }) => {
                let services = self.services_with(role);
                self.services[services].iter_mut().for_each(|service| end_one(&mut service.faults, fault));
            }
            MachineEvent::Begins(fault) => {
                self.drive.0.borrow_mut().is_upgraded |= matches!(fault.effect, Effect::Upgrade);
                self.services.iter_mut().try_for_each(|service| service.begin_fault(fault, &mut self.kernel))?;
                if let Effect::ReorderingPause { .. } = fault.effect {
                    self.kernel.begin_backlog();
                } else if let Effect::BitRot = fault.effect {
                    self.drive.0.borrow_mut().is_damaged = true;
                    self.kernel.damage_file(&given_files(&self.place).into_keys().collect::<Vec<_>>())?;
                }
            }
            MachineEvent::Ends(fault) => {
                self.faults().for_each(|faults| end_one(faults, fault));
                if let Effect::ReorderingPause { apart_ns } = fault.effect {
                    self.kernel.end_backlog(apart_ns);
                }
            }
            MachineEvent::Recovered => {
                self.clients.last_error.clear();
                self.commands = Commands::checks(self.place.machine());
            }
            _ => {
                self.faults().for_each(Vec::clear);
                self.kernel.release_threads();
                self.kernel.end_backlog(0);
                self.leader.stop(&mut self.tasks, &mut self.kernel)?;
                self.operations.end();
                self.clients.is_healed = true;
                if !matches!(event, MachineEvent::Quiet) {
                    self.clients.begin_probes(self.place.machine(), "it has not replied");
                }
            }
        }
        self.kernel.disk.set_full(self.has_failing_writes(WriteError::Full));
        Ok(())
    }

    /// The places of the services that a fault for this `role` hits: all of them, unless one has the role.
    fn services_with(&self, role: u8) -> Range<usize> {
        let name = self.place.cluster.0.role.get(usize::from(role)).map(|role| &role.name);
        let place = self.services.iter().position(|service| Some(&service.role.name) == name);
        place.map_or(0..self.services.len(), |place| place..place + 1)
    }

    /// The faults in force: those of each service, and those of the disk.
    fn faults(&mut self) -> impl Iterator<Item = &mut Vec<Fault>> {
        self.services.iter_mut().map(|service| &mut service.faults).chain([&mut self.disk_faults])
    }

    fn has_failing_writes(&self, wanted: WriteError) -> bool {
        self.disk_faults.iter().any(|fault| matches!(fault.effect, Effect::FailWrites { error, .. } if error == wanted))
    }

    pub(super) fn end_sync(&mut self, place: usize) {
        let fails = self.has_failing_writes(WriteError::Io);
        self.drive.0.borrow_mut().has_failed_sync |= fails;
        self.kernel.end_sync(place, fails);
    }

    // ---- Steps ----

    /// Handles an input, and lets the processes run. `now_ns` is the simulator's time.
    pub(super) fn step(
        &mut self,
        now_ns: u64,
        input: Input<Server>,
        out: &mut dyn Outputs<Server>,
    ) -> Result<(), Stop> {
        if let Input::Receive { from, message } = &input {
            self.watch_for_storm([*from, self.place.node], message, out);
        }
        self.take_input(input, out)?;
        self.do_what_is_due(out)?;
        let (limit, job) = (self.run_processes(now_ns).err(), self.kernel.current_job());
        self.tasks.advance(&mut self.kernel);
        for notice in std::mem::take(&mut self.kernel.notices) {
            self.note_coverage(&notice);
            self.take_notice(notice, out)?;
        }
        if let Some(Limit(text)) = limit {
            let lines = job.and_then(|job| self.output_of(job)).map(|output| output.for_limit());
            return Err(Limit(text + &lines.unwrap_or_default()).into());
        }
        self.raft_lines.note_ends(&self.services);
        self.note_work_of_commands();
        for service in &mut self.services {
            service.check_unfinished_lines(&self.kernel, &self.place.cluster.0)?;
            service.check_for_report(self.kernel.now_ns())?;
        }
        if self.other_reports_due_ns().is_some_and(|at_ns| at_ns <= self.kernel.now_ns()) {
            self.report().map_or(Ok(()), |report| Err(Stop::Failure(report)))?;
        }
        self.clients.advance(self.place.machine(), self.first_job(), &mut self.kernel)?;
        profile::note_replies(&self.clients.ended);
        self.clients.respond(self.place.machine(), self.kernel.now_ns(), out)?;
        for packet in self.kernel.take_packets() {
            // Packets for other addresses are lost.
            if packet.is_broadcast() {
                let own = self.place.node;
                let others = (0..self.place.addresses.len() as u8).map(NodeId).filter(|node| *node != own);
                others.for_each(|node| self.send(node, Message::Packet(packet.clone()), out));
            } else if let [10, 0, _, id @ 1..=255] = packet.to.ip().octets()
                && usize::from(id) <= self.place.addresses.len()
            {
                self.send(NodeId(id - 1), Message::Packet(packet), out);
            }
        }
        self.follow_shutdown(out)
    }

    /// True if operations wait for such a call, as the faults of its round do.
    fn aims_operations_at(&self, calls: Calls) -> bool {
        matches!(calls, Calls::Rare(_))
    }

    fn run_processes(&mut self, now_ns: u64) -> Result<(), Limit> {
        let (cluster, awaited) = (&self.place.cluster.0, self.kernel.sites.awaited);
        self.kernel.run(now_ns)?;
        if self.kernel.sites.made.is_some() && awaited.is_some_and(|(calls, _)| self.aims_operations_at(calls)) {
            self.operations.hasten(self.kernel.now_ns(), cluster.timeout.0);
        }
        if std::mem::take(&mut self.kernel.sites.has_tidied) {
            milestones::note(Fact::Tidies, self.place.machine());
        }
        Ok(())
    }

    fn take_input(&mut self, input: Input<Server>, out: &mut dyn Outputs<Server>) -> Result<(), Limit> {
        let (cluster, node) = (&self.place.cluster.0, self.place.node);
        match input {
            Input::Receive { message: Message::Packet(packet), .. } => {
                self.kernel.network.deliver(packet, self.kernel.now_ns());
            }
            Input::Receive { message: Message::Line(line), .. } => {
                if let Printed::ForNode(_) =
                    self.clients.maelstrom.take(&line, self.place.machine(), &mut self.clients.ended)
                {
                    self.feed_server(&line);
                }
            }
            Input::Receive { from, message: Message::Address(address) } => {
                let known = &mut self.place.addresses[usize::from(from.0)];
                *known = address.max(*known);
                self.kernel.set_hosts(self.place.machine().hosts());
            }
            Input::Receive { message: Message::Stopped, .. } => self.stop()?,
            Input::Request { id, .. } if !cluster.is_client(node) && !cluster.asked().contains(&node) => {
                let asked = cluster.asked();
                out.respond(id, Response::NotLeader { leader: (asked.len() == 1).then_some(asked[0]) });
            }
            Input::Request { id, command } => {
                add_demand();
                profile::note_request();
                self.clients.begin((Some(id), command), self.place.machine(), self.first_job(), &mut self.kernel)?;
            }
            Input::Written => self.end_sync(0),
            _ => {}
        }
        Ok(())
    }

    fn do_what_is_due(&mut self, out: &mut dyn Outputs<Server>) -> Result<(), Limit> {
        let (machine, now_ns, is_upgraded) =
            (self.place.machine(), self.kernel.now_ns(), self.drive.0.borrow().is_upgraded);
        for service in &mut self.services {
            match (service.advance(machine, is_upgraded, &mut self.kernel)?, service.job) {
                (Change::Killed, _) => out.exercised(Feature::ForcedKill as u8),
                (Change::Started, Some(job)) => {
                    self.drive.0.borrow_mut().note_start(&service.role.name);
                    let is_restart = self.coverage.note_start(&service.role.name, now_ns);
                    self.profile.note_start(machine.node, now_ns, is_restart);
                    if machine.cluster.workload.protocol == Protocol::Maelstrom {
                        self.kernel.feed(job, &self.clients.maelstrom.init(machine));
                    }
                }
                _ => {}
            }
        }
        self.commands.advance(machine, &mut self.tasks, &mut self.kernel)?;
        self.operations.advance(machine, &mut self.tasks, &mut self.kernel)?;
        self.tasks.advance(&mut self.kernel);
        if self.announce_at_ns.take_if(|at_ns| *at_ns <= now_ns).is_some() {
            self.announce_at_ns = Some(now_ns + ANNOUNCE_NS);
            let others = (0..machine.addresses.len() as u8).map(NodeId).filter(|node| *node != machine.node);
            others.for_each(|node| out.send(node, Message::Address(machine.address_of(machine.node))));
        }
        self.clients.advance(machine, self.first_job(), &mut self.kernel)
    }

    /// At the end of the set-up, lets the previous machine shut down once this one has.
    fn follow_shutdown(&mut self, out: &mut dyn Outputs<Server>) -> Result<(), Stop> {
        let Phase::Stopping(until_ns) = self.phase else { return Ok(()) };
        match self.services.iter().find(|service| service.job.is_some()) {
            Some(_) if self.kernel.now_ns() < until_ns => {}
            Some(service) => {
                return Err(Stop::Failure(
                    service.problem(&self.place.name()).unwrap_or_default() + &self.clues() + &self.stacks(),
                ));
            }
            None => {
                self.phase = Phase::Stopped;
                self.place.node.0.checked_sub(1).inspect(|previous| out.send(NodeId(*previous), Message::Stopped));
            }
        }
        Ok(())
    }

    pub(super) fn deadline_ns(&self) -> Option<u64> {
        let stop_ns = if let Phase::Stopping(until_ns) = self.phase { Some(until_ns) } else { None };
        let own = [
            self.kernel.deadline_ns(),
            self.clients.deadline_ns(),
            self.commands.deadline_ns(),
            self.operations.deadline_ns(),
            self.tasks.deadline_ns(),
            self.announce_at_ns,
            stop_ns,
            self.services.iter().filter_map(Service::report_due_ns).min(),
            self.other_reports_due_ns(),
            // The simulator asks whether the cluster is ready only after an event.
            (self.is_in_first_start() && self.kernel.now_ns() == self.kernel.booted_ns)
                .then_some(self.kernel.booted_ns + 1),
        ];
        self.services.iter().map(Service::deadline_ns).chain(own).flatten().min()
    }

    /// The process that takes Maelstrom's messages, if it runs.
    fn first_job(&self) -> Option<Id> {
        self.services.first()?.job
    }

    fn feed_server(&mut self, line: &str) {
        self.first_job().inspect(|job| self.kernel.feed(*job, line));
    }

    // ---- What processes do ----

    /// Where the lines of a job are kept. `None` for one that was killed.
    fn output_of(&mut self, job: Id) -> Option<&mut Output> {
        match self.services.iter_mut().find(|service| service.job == Some(job)) {
            Some(service) => Some(&mut service.output),
            None if self.commands.job == Some(job) => Some(&mut self.commands.output),
            None => self.clients.programs.has(job).then_some(&mut self.client_output),
        }
    }

    fn take_notice(&mut self, notice: Notice, out: &mut dyn Outputs<Server>) -> Result<(), Stop> {
        let role_of = |job| {
            self.services.iter().find(|service| service.job == Some(job)).map(|service| service.role.name.clone())
        };
        match notice {
            Notice::Sync { path } => {
                log::debug!(target: "machine", "syncs {path}");
                milestones::note(Fact::Syncs, self.place.machine());
                sim::__private::note_sync();
                out.write(Sync(path));
            }
            Notice::Line { job, is_error, text, is_cut } => {
                let prefix = role_of(job).filter(|_| self.services.len() > 1).map_or(String::new(), |name| name + ": ");
                if is_error || !self.take_output(job, &text, out)? {
                    let text = self.kernel.moved().shown(text);
                    let fact = if is_error { MachineFact::Stderr } else { MachineFact::Stdout };
                    fact.log(&(prefix + &text));
                    let now_ns = self.kernel.now_ns();
                    self.output_of(job).into_iter().for_each(|output| output.add_line(&text, is_error, now_ns));
                    if let Some(service) = self.services.iter_mut().find(|service| service.job == Some(job)) {
                        if !text.is_empty() {
                            service.output.count_trace();
                        }
                        service.check_line(&text, &self.place.cluster.0)?;
                    }
                    self.raft_lines.take(job, text, is_cut, &self.services);
                }
            }
            Notice::Logged { job, text, is_cut } => {
                sometimes_named(true, LOGGED);
                let service = self.services.iter().find(|service| service.job == Some(job));
                service.map_or(Ok(()), |service| service.check_line(&text, &self.place.cluster.0))?;
                self.raft_lines.take(job, text, is_cut, &self.services);
            }
            Notice::Text { job, sink, text } => {
                let (text, now_ns) = (self.kernel.moved().shown(text), self.kernel.now_ns());
                if self.commands.job == Some(job) || self.operations.has(job) || self.leader.has(job) {
                    self.reports_of_commands.entry(job).or_default().add(sink, &text, now_ns);
                } else if let Some(output) = self.output_of(job) {
                    output.reports.add(sink, &text, now_ns);
                }
            }
            Notice::Assertion { job, line } => {
                let cluster = &self.place.cluster.0;
                let is_client = self.clients.programs.has(job);
                let has_peers = cluster.nodes > 1 && (role_of(job).is_some() || !is_client && !cluster.has_lone_task());
                assertions::take(&line, Speaker { host: &self.place.name(), has_peers })
                    .unwrap_or_else(|problem| out.violate(ASSERTIONS.name, problem));
            }
            Notice::DataName { .. } => {}
            Notice::Contact { job } if self.clients.programs.has(job) => sometimes_named(true, CONTACT),
            Notice::WriteOfClient { job } if self.clients.programs.has(job) => self.clients.reach.uses_disk = true,
            Notice::Contact { .. } | Notice::WriteOfClient { .. } => {}
            Notice::Refused { job, what } => {
                role_of(job).inspect(|role| self.drive.0.borrow_mut().note_refusal(role, &what));
                self.output_of(job).into_iter().for_each(|output| output.add_refusal(what.clone()));
            }
            Notice::Ended { job, end } => {
                let service = self.services.iter().position(|service| service.job == Some(job));
                self.take_end(job, end).map_err(|stop| match stop {
                    Stop::Failure(text) => Stop::Failure(text + &self.kernel.stacks_of(job)),
                    Stop::Limit(_) => stop,
                })?;
                let crash = self.kernel.crashes.remove(&job);
                service.inspect(|place| self.services[*place].crash = crash);
            }
        }
        Ok(())
    }

    fn take_end(&mut self, job: Id, end: JobEnd) -> Result<(), Stop> {
        if let Some(report) = self.reports_of_commands.remove(&job).and_then(|reports| reports.text("a command")) {
            return Err(Stop::Failure(report));
        }
        let (timeout_ns, crash) = (self.place.cluster.0.timeout.0, self.kernel.crashes.get(&job));
        if let Some(service) = self.services.iter_mut().find(|service| service.job == Some(job)) {
            let kept = self.drive.0.borrow();
            // It is right to refuse damaged files.
            service.role.may_exit = service.role.may_exit.max((kept.is_damaged || kept.is_replaced).then_some(true));
            service.ended(
                end,
                crash,
                (self.kernel.now_ns(), &self.place.cluster.0),
                kept.harmless_refusals(&service.role.name),
            )?;
            if self.clients.probe.as_ref().is_some_and(|probe| probe.is_good(self.place.machine())) {
                self.clients.begin_probes(self.place.machine(), "it has ended");
            }
        } else if self.commands.job == Some(job) {
            self.commands.ended(end.ending, timeout_ns, &mut self.kernel)?;
            self.follow_commands();
        } else if self.clients.programs.has(job) {
            self.client_output.note_end(end.ending);
            let text = format!("the client program has ended {}", end.ending);
            return Err(Stop::Failure(self.client_output.after_end(&text, end.ending, crash)));
        } else {
            self.operations.ended(job, end.ending, self.kernel.now_ns());
            self.leader.ended(job, end.ending, &mut self.kernel);
        }
        Ok(())
    }

    /// Takes a line of a job's standard output. Returns false if it is only text.
    fn take_output(&mut self, job: Id, line: &str, out: &mut dyn Outputs<Server>) -> Result<bool, Stop> {
        let (machine, Clients { maelstrom, programs, ended, .. }) = (self.place.machine(), &mut self.clients);
        if machine.cluster.workload.protocol != Protocol::Maelstrom
            || self.commands.job == Some(job)
            || self.operations.has(job)
            || self.leader.has(job)
        {
            return programs.take(job, line, &machine.cluster.workload, ended).map_err(Stop::Failure);
        }
        match maelstrom.take(line, machine, ended) {
            Printed::Handled => {}
            Printed::ForNode(node) if node == self.place.node => self.feed_server(line),
            Printed::ForNode(node) => self.send(node, Message::Line(line.to_owned()), out),
            Printed::ForService(name) if name.strip_prefix('n').is_some_and(|number| number.parse::<u8>().is_ok()) => {
                let known: Vec<String> = machine.servers().map(|node| machine.cluster.name(node)).collect();
                return Err(Stop::Failure(format!(
                    "a message goes to {name}, but the nodes are {}\nIf the program expects other names, set names = [\"n0\", ...].",
                    known.join(", ")
                )));
            }
            Printed::ForService(name) => {
                return Err(
                    Limit(format!("a message goes to {name:?}, and Maelstrom's services are not simulated")).into()
                );
            }
            // A process that is killed may leave half a line.
            Printed::NoMessage if self.first_job() != Some(job) => {}
            Printed::NoMessage => {
                return Err(Stop::Failure(format!(
                    "the server prints a line that is no Maelstrom message: {line:.200}"
                )));
            }
        }
        Ok(true)
    }
}

/// An equal fault may have begun later. It goes on.
fn end_one(faults: &mut Vec<Fault>, ended: Fault) {
    if let Some(place) = faults.iter().position(|fault| *fault == ended) {
        faults.remove(place);
    }
}
