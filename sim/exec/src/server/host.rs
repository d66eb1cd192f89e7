//! A machine that is up: its kernel, its server, and the requests that have reached it.

use std::net::Ipv4Addr;

use sim::faults::{Fault, WriteError};
use sim::subject::{MachineEvent, RequestId};
use sim::{Input, NodeId, Outputs, Response};

use super::drive::{Drive, Sync};
use super::service::Service;
use super::{Message, Server};
use crate::cluster::{Cluster, Machine, Operation, Protocol, ServedBy};
use crate::kernel::{Id, Kernel, Limit, Notice};
use crate::workload::{Answer, Command, Connections, Ended, Maelstrom, Printed, Programs, Reply, Request};

/// A request is given up after this many timeouts. The simulator's clients wait for at most four.
const PATIENCE_IN_TIMEOUTS: u64 = 8;
/// How often a machine whose address may change tells the others, as a name server with this time to live would.
const ANNOUNCE_NS: u64 = 1_000_000_000;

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

/// Whether the server has shown that it works since the faults ended.
enum Health {
    /// The faults are not over.
    Unknown,
    /// The next probe is due at this time. `None` while one is under way. The text says how the last one has ended.
    Probing(Option<u64>, String),
    Good,
}

/// What a machine knows of its cluster.
pub(super) struct Place {
    pub(super) cluster: Cluster,
    pub(super) node: NodeId,
    pub(super) addresses: Vec<Ipv4Addr>,
}

impl Place {
    pub(super) fn machine(&self) -> Machine<'_> {
        Machine { cluster: &self.cluster.0, node: self.node, addresses: &self.addresses }
    }

    pub(super) fn address(&self) -> Ipv4Addr {
        self.addresses[usize::from(self.node.0)]
    }

    fn gets_requests(&self) -> bool {
        self.cluster.0.workload.served_by != ServedBy::First || self.node.0 == 0
    }
}

/// Times are on the kernel's monotonic clock.
pub(super) struct Host {
    place: Place,
    pub(super) kernel: Kernel,
    drive: Drive,
    service: Service,
    connections: Connections,
    maelstrom: Maelstrom,
    programs: Programs,
    ended: Ended,
    health: Health,
    /// Why a request has last failed.
    last_error: String,
    last_client_line: String,
    announce_at_ns: Option<u64>,
}

impl Host {
    pub(super) fn new(place: Place, mut kernel: Kernel, drive: Drive) -> Self {
        kernel.set_hosts(place.machine().hosts());
        let maelstrom = Maelstrom::new(place.node, drive.0.borrow().boots);
        let (service, connections, programs, ended) = Default::default();
        let announce_at_ns = place.cluster.0.moves.then_some(0);
        Self {
            place,
            kernel,
            drive,
            service,
            connections,
            maelstrom,
            programs,
            ended,
            health: Health::Unknown,
            last_error: String::new(),
            last_client_line: String::new(),
            announce_at_ns,
        }
    }

    pub(super) fn take_event(&mut self, event: MachineEvent) -> Result<(), Limit> {
        match event {
            MachineEvent::Begins(Fault::StepClock { by_ns, .. }) => {
                self.kernel.step_wall_clock(by_ns);
                self.drive.0.borrow_mut().clock_error_ns += by_ns;
            }
            MachineEvent::Begins(fault) => {
                self.drive.0.borrow_mut().is_upgraded |= matches!(fault, Fault::Upgrade { .. });
                self.service.begin_fault(fault, &mut self.kernel, self.place.cluster.0.timeout.0)?;
            }
            MachineEvent::Ends(fault) => self.service.faults.retain(|other| *other != fault),
            _ => {
                self.service.faults.clear();
                self.health = Health::Probing(Some(0), "it has not replied".to_owned());
            }
        }
        self.kernel.is_paused = self.service.faults.iter().any(|fault| matches!(fault, Fault::Pause { .. }));
        self.kernel.disk.set_full(self.service.has_failing_writes(WriteError::Full));
        Ok(())
    }

    /// Handles an input, and lets the processes run. `now_ns` is the simulator's time.
    pub(super) fn step(
        &mut self,
        now_ns: u64,
        input: Input<Server>,
        out: &mut dyn Outputs<Server>,
    ) -> Result<(), Stop> {
        match input {
            Input::Receive { message: Message::Packet(packet), .. } => {
                self.kernel.network.deliver(packet, self.kernel.now_ns());
            }
            Input::Receive { message: Message::Line(line), .. } => self.take_line(&line),
            Input::Receive { from, message: Message::Address(address) } => {
                let known = &mut self.place.addresses[usize::from(from.0)];
                *known = address.max(*known);
                self.kernel.set_hosts(self.place.machine().hosts());
            }
            Input::Request { id, .. } if !self.place.gets_requests() => {
                out.respond(id, Response::NotLeader { leader: Some(NodeId(0)) });
            }
            Input::Request { id, command } => self.begin(Some(id), command)?,
            Input::Written => self.end_sync(0),
            _ => {}
        }
        self.do_what_is_due(out)?;
        self.kernel.run(now_ns)?;
        for notice in std::mem::take(&mut self.kernel.notices) {
            self.take_notice(notice, out)?;
        }
        self.advance_requests()?;
        for (request, reply) in std::mem::take(&mut self.ended) {
            self.respond(request, reply, out)?;
        }
        for packet in self.kernel.network.take_packets(self.kernel.now_ns()) {
            // Packets for other addresses are lost.
            if let [10, 0, _, id @ 1..=255] = packet.to.ip().octets()
                && usize::from(id) <= self.place.addresses.len()
            {
                out.send(NodeId(id - 1), Message::Packet(packet));
            }
        }
        Ok(())
    }

    pub(super) fn end_sync(&mut self, place: usize) {
        self.kernel.end_sync(place, self.service.has_failing_writes(WriteError::Io));
    }

    /// For the report of a cluster that serves no requests.
    pub(super) fn last_news(&self) -> String {
        let state = match self.last_error.as_str() {
            "" => "no request has failed".to_owned(),
            error => format!("a request has failed ({:.300})", error.escape_debug().to_string()),
        };
        let server = if self.service.job.is_some() { "runs" } else { "is down" };
        let news = self.service.with_last_lines(&format!("{state}; the server {server}"));
        self.with_refused_calls(news.lines().next().unwrap_or_default().to_owned())
    }

    /// Adds the optional calls to the text of a failure, since their absence may be its cause.
    pub(super) fn with_refused_calls(&self, text: String) -> String {
        let calls: Vec<&str> = self.kernel.refused.keys().copied().collect();
        if calls.is_empty() {
            text
        } else {
            format!("{text}\nthe simulator has refused some uses of these calls: {}", calls.join(", "))
        }
    }

    fn do_what_is_due(&mut self, out: &mut dyn Outputs<Server>) -> Result<(), Limit> {
        let (now_ns, is_upgraded, nodes) =
            (self.kernel.now_ns(), self.drive.0.borrow().is_upgraded, self.place.addresses.len() as u8);
        if self.service.advance(self.place.machine(), is_upgraded, &mut self.kernel)? && self.is_maelstrom() {
            let line = self.maelstrom.init(self.place.node, nodes);
            self.feed_server(&line);
        }
        if self.announce_at_ns.take_if(|at_ns| *at_ns <= now_ns).is_some() {
            self.announce_at_ns = Some(now_ns + ANNOUNCE_NS);
            (0..nodes)
                .map(NodeId)
                .filter(|node| *node != self.place.node)
                .for_each(|node| out.send(node, Message::Address(self.place.address())));
        }
        if let Health::Probing(at_ns, _) = &mut self.health
            && at_ns.take_if(|at_ns| *at_ns <= now_ns).is_some()
            && self.place.gets_requests()
        {
            self.begin(None, Command::PROBE)?;
        }
        self.advance_requests()
    }

    pub(super) fn deadline_ns(&self) -> Option<u64> {
        let probe_at_ns = if let Health::Probing(at_ns, _) = self.health { at_ns } else { None };
        let requests =
            [self.connections.deadline_ns(), self.maelstrom.deadline_ns(), self.programs.deadline_ns(), probe_at_ns];
        requests
            .into_iter()
            .chain([self.kernel.deadline_ns(), self.service.deadline_ns(), self.announce_at_ns])
            .flatten()
            .min()
    }

    fn is_maelstrom(&self) -> bool {
        self.place.cluster.0.workload.protocol == Protocol::Maelstrom
    }

    fn feed_server(&mut self, line: &str) {
        self.service.job.inspect(|job| self.kernel.feed(*job, line));
    }

    /// Takes a Maelstrom message from another machine.
    fn take_line(&mut self, line: &str) {
        if let Printed::ForNode(_) = self.maelstrom.take(line, self.place.addresses.len() as u8, &mut self.ended) {
            self.feed_server(line);
        }
    }

    fn take_notice(&mut self, notice: Notice, out: &mut dyn Outputs<Server>) -> Result<(), Stop> {
        match notice {
            Notice::Sync { path } => {
                log::debug!(target: "machine", "syncs {path}");
                out.write(Sync(path));
            }
            Notice::Line { job, is_error, text } => {
                if is_error || !self.take_output(job, &text, out)? {
                    log::info!(target: if is_error { "stderr" } else { "stdout" }, "{text}");
                    if self.programs.has(job) { self.last_client_line = text } else { self.service.remember(text) }
                }
            }
            Notice::Ended { job, ending } if self.service.job == Some(job) => {
                self.service.ended(ending, self.place.machine(), &self.kernel)?;
                if let Health::Good = self.health {
                    self.health = Health::Probing(Some(0), "it has ended".to_owned());
                }
            }
            Notice::Ended { job, ending } if self.programs.has(job) => {
                let line = self.last_client_line.replace(char::is_control, " ");
                return Err(Stop::Failure(format!("the client program has ended {ending}: {line:.300}")));
            }
            Notice::Ended { .. } => {}
        }
        Ok(())
    }

    /// Takes a line of a job's standard output. Returns false if it is only text.
    fn take_output(&mut self, job: Id, line: &str, out: &mut dyn Outputs<Server>) -> Result<bool, Stop> {
        if !self.is_maelstrom() {
            return self
                .programs
                .take(job, line, &self.place.cluster.0.workload, &mut self.ended)
                .map_err(Stop::Failure);
        }
        match self.maelstrom.take(line, self.place.addresses.len() as u8, &mut self.ended) {
            Printed::Handled => {}
            Printed::ForNode(node) if node == self.place.node => self.feed_server(line),
            Printed::ForNode(node) => out.send(node, Message::Line(line.to_owned())),
            Printed::ForService(name) => {
                return Err(
                    Limit(format!("a message goes to {name:?}, and Maelstrom's services are not simulated")).into()
                );
            }
            // A process that is killed may leave half a line.
            Printed::NoMessage if self.service.job != Some(job) => {}
            Printed::NoMessage => {
                return Err(Stop::Failure(format!(
                    "the server prints a line that is no Maelstrom message: {line:.200}"
                )));
            }
        }
        Ok(true)
    }

    // ---- Requests ----

    fn begin(&mut self, id: Option<RequestId>, command: Command) -> Result<(), Limit> {
        let (cluster, now_ns) = (&self.place.cluster.0, self.kernel.now_ns());
        let request = Request { id, command, until_ns: now_ns + PATIENCE_IN_TIMEOUTS * cluster.timeout.0 };
        let why = match cluster.workload.protocol {
            Protocol::Redis | Protocol::Http => {
                self.connections.begin(
                    request,
                    &cluster.workload,
                    &mut self.kernel.network,
                    (self.place.address(), now_ns),
                );
                return Ok(());
            }
            Protocol::Program if self.programs.begin(request, self.place.machine(), &mut self.kernel)? => return Ok(()),
            Protocol::Program => "all copies of the client program are busy",
            Protocol::Maelstrom => {
                match self.service.job.and_then(|_| self.maelstrom.begin(request, self.place.node)) {
                    Some(line) => {
                        self.feed_server(&line);
                        return Ok(());
                    }
                    None => "the node has not answered init",
                }
            }
        };
        self.ended.push((request, Reply::Silence { why, was_sent: false }));
        Ok(())
    }

    fn advance_requests(&mut self) -> Result<(), Limit> {
        let now_ns = self.kernel.now_ns();
        self.kernel.network.deliver_locally(now_ns);
        self.connections.advance(&self.place.cluster.0.workload, &mut self.kernel.network, now_ns, &mut self.ended);
        self.maelstrom.advance(now_ns, &mut self.ended);
        self.programs.advance(&mut self.kernel, &mut self.ended)
    }

    fn respond(&mut self, request: Request, reply: Reply, out: &mut dyn Outputs<Server>) -> Result<(), Stop> {
        let cluster = &self.place.cluster.0;
        let has_replied = !matches!(reply, Reply::Silence { .. });
        let (text, is_definite) = match (reply, request.id) {
            (Reply::Done(answer), id) => {
                if let (Answer::Written, Health::Unknown) = (&answer, &self.health) {
                    out.exercised(0);
                }
                match id {
                    Some(id) => out.respond(id, Response::Done { answer, index: None }),
                    None => self.health = Health::Good,
                }
                return Ok(());
            }
            (Reply::Invalid(problem), _) => {
                let command = request.command;
                return Err(Stop::Failure(format!("a reply of the server {problem}\nthe request: {command:?}")));
            }
            (Reply::Error { text, is_definite }, _) => (text, is_definite),
            (Reply::Silence { why, was_sent }, _) => (why.to_owned(), !was_sent),
        };
        log::info!(target: "client", "{:?}: {text}", request.command);
        self.last_error.clone_from(&text);
        match request.id {
            Some(id) if is_definite || request.command.operation == Operation::Get => {
                out.respond(id, Response::NoEffect);
            }
            Some(id) => out.give_up(id),
            None if has_replied && cluster.workload.served_by == ServedBy::Leader => self.health = Health::Good,
            None => self.health = Health::Probing(Some(self.kernel.now_ns() + cluster.timeout.0 / 2), text),
        }
        Ok(())
    }

    /// The condition that must hold after the faults.
    pub(super) fn check_health(&self) -> Result<(), String> {
        let node = self.place.node;
        match &self.health {
            _ if self.service.job.is_none() => {
                Err(self.service.with_last_lines(&format!("the server of {node} does not stay up")))
            }
            Health::Probing(_, last) if self.place.gets_requests() => Err(format!(
                "the server of {node} does not answer a read\nthe last try: {:.300}",
                last.escape_debug().to_string()
            )),
            _ => Ok(()),
        }
    }
}
