//! The requests that a machine carries to servers: those of the simulator's clients, and its own probes.

use sim::subject::RequestId;
use sim::workload::{self, Action, Call, Event};
use sim::{Choice, Outputs, Response};

use super::host::Stop;
use super::milestones::{self, Fact};
use super::routing::{Ending, Routing};
use super::trial::Reach;
use super::{Feature, Server, coverage};
use crate::cluster::{Machine, Protocol, ServedBy};
use crate::kernel::{Id, Kernel, Limit};
use crate::workload::{Answer, Asked, Connections, Ended, Maelstrom, Programs, Reply, Request, races};

/// A request is given up after this many timeouts. The simulator's clients wait for at most four.
const PATIENCE_IN_TIMEOUTS: u64 = 8;
/// After the faults, each server must answer a read of each key, up to this number.
const MAX_PROBED_KEYS: u16 = 32;

/// Reads that find out whether the server of this machine works. They are in no history.
pub(super) struct Probe {
    /// When the next one is due. `None` while one is under way, and once no more are needed.
    next_at_ns: Option<u64>,
    /// The key that it reads.
    pub(super) key: u16,
    /// How the last one has ended.
    pub(super) last: String,
    /// True if one has had a reply, perhaps an error.
    pub(super) has_replied: bool,
    pub(super) has_served: bool,
}

/// Times are on the machine's monotonic clock.
pub(super) struct Clients {
    connections: Connections,
    pub(super) maelstrom: Maelstrom,
    pub(super) programs: Programs,
    pub(super) ended: Ended,
    /// `None` while faults strike, and on a machine whose server gets no requests.
    pub(super) probe: Option<Probe>,
    /// True once the faults are over.
    pub(super) is_healed: bool,
    /// True once a client machine has closed the idle connections from the time of the faults.
    has_reconnected: bool,
    /// Why a request has last failed.
    pub(super) last_error: String,
    routing: Routing,
    pub(super) reach: Reach,
}

impl Clients {
    pub(super) fn new(maelstrom: Maelstrom, choice: Choice) -> Self {
        let (connections, programs, ended, last_error, reach) = Default::default();
        Self {
            connections,
            maelstrom,
            programs,
            ended,
            probe: None,
            is_healed: false,
            has_reconnected: false,
            last_error,
            routing: Routing::new(choice),
            reach,
        }
    }

    /// Begins to probe the server of this machine, if clients ask that.
    pub(super) fn begin_probes(&mut self, machine: Machine<'_>, why: &str) {
        let probe = Probe { next_at_ns: Some(0), key: 0, last: why.to_owned(), has_replied: false, has_served: false };
        let has_clients = machine.cluster.workload.protocol != Protocol::None;
        self.probe = (has_clients && machine.cluster.asked().contains(&machine.node)).then_some(probe);
    }

    /// Ends the probes, and closes the connections that they have left. No other request may be under way.
    pub(super) fn disconnect(&mut self, kernel: &mut Kernel) -> Result<(), Limit> {
        self.connections.close_idle(&mut kernel.network);
        self.programs.kill_all(kernel)
    }

    pub(super) fn deadline_ns(&self) -> Option<u64> {
        let probe_at_ns = self.probe.as_ref().and_then(|probe| probe.next_at_ns);
        [self.connections.deadline_ns(), self.maelstrom.deadline_ns(), self.programs.deadline_ns(), probe_at_ns]
            .into_iter()
            .flatten()
            .min()
    }

    /// Begins a request, or a probe if there is no `id`. `job` is the server's process, if that runs.
    pub(super) fn begin(
        &mut self,
        (id, asked): (Option<RequestId>, Asked),
        machine: Machine<'_>,
        job: Option<Id>,
        kernel: &mut Kernel,
    ) -> Result<(), Limit> {
        let (cluster, now_ns) = (machine.cluster, kernel.now_ns());
        // A crashed server resets each old connection at its next use. That is no failure of the recovered cluster.
        if cluster.is_client(machine.node)
            && Routing::avoids_failures(cluster, self.is_healed)
            && !std::mem::replace(&mut self.has_reconnected, true)
        {
            self.connections.close_idle(&mut kernel.network);
        }
        let server = match id.filter(|_| cluster.is_client(machine.node)) {
            Some(id) => {
                // A watch stays with its server while the writes of its client fail over.
                let call = asked.call().filter(|_| !self.is_healed);
                let watched = call.and_then(|call| self.programs.watched_server(call));
                let server = watched.unwrap_or_else(|| self.routing.choose(cluster, (id, &asked), self.is_healed));
                log::info!(target: "client", "asks {}", cluster.name(server));
                sim::subject::servers::note_asked(server);
                server
            }
            None => machine.node,
        };
        id.inspect(|id| milestones::note(Fact::Asked { id: *id, server }, machine));
        let until_ns = now_ns + PATIENCE_IN_TIMEOUTS * cluster.timeout.0;
        let request = Request { id, asked, server, until_ns, note: None };
        let why = match cluster.workload.protocol {
            Protocol::Redis | Protocol::Http => {
                self.connections.begin(request, machine, &mut kernel.network, now_ns);
                return Ok(());
            }
            Protocol::Program => return self.programs.begin(request, machine, kernel, &mut self.ended),
            Protocol::None => "the cluster file has no workload",
            Protocol::Maelstrom => {
                match job.and_then(|job| Some((job, self.maelstrom.begin(request.clone(), machine)?))) {
                    Some((job, line)) => {
                        kernel.feed(job, &line);
                        return Ok(());
                    }
                    None => "the node has not answered init",
                }
            }
        };
        self.ended.push((request, Reply::Silence { why, was_sent: false }));
        Ok(())
    }

    /// Begins a probe if one is due, and lets all requests go on.
    pub(super) fn advance(&mut self, machine: Machine<'_>, job: Option<Id>, kernel: &mut Kernel) -> Result<(), Limit> {
        let now_ns = kernel.now_ns();
        if let Some(probe) = &mut self.probe
            && probe.next_at_ns.take_if(|at_ns| *at_ns <= now_ns).is_some()
        {
            let asked = Asked::probe(&machine.cluster.workload, probe.key);
            self.begin((None, asked), machine, job, kernel)?;
        }
        kernel.network.deliver_locally(now_ns);
        self.connections.advance(machine, &mut kernel.network, now_ns, &mut self.ended);
        self.maelstrom.advance(now_ns, &mut self.ended);
        self.programs.advance(machine, kernel, &mut self.ended)
    }

    /// Tells the simulator of the requests that have ended.
    pub(super) fn respond(
        &mut self,
        machine: Machine<'_>,
        now_ns: u64,
        out: &mut dyn Outputs<Server>,
    ) -> Result<(), Stop> {
        let workload = &machine.cluster.workload;
        for (request, reply) in std::mem::take(&mut self.ended) {
            let has_replied = !matches!(reply, Reply::Silence { .. } | Reply::MayBeCutOff);
            let result = match reply {
                Reply::Done(answer) => Ok(answer),
                Reply::Invalid(problem) => {
                    let command = request.asked;
                    return Err(Stop::Failure(format!("a reply of the server {problem}\nthe request: {command:?}")));
                }
                Reply::Error { text, is_definite } => Err((text, is_definite)),
                Reply::Silence { why, was_sent } => Err((why.to_owned(), !was_sent)),
                Reply::MayBeCutOff => {
                    sim::count_feature(true, coverage::EMPTY_WITHOUT_LENGTH);
                    Err(("an empty reply without Content-Length, which may be cut off".to_owned(), false))
                }
            };
            if let Err((text, _)) = &result {
                log::info!(target: "client", "{:?}: {text}", request.asked);
                self.last_error.clone_from(text);
            }
            let Some(id) = request.id else {
                self.end_probe(machine, (result.is_ok(), has_replied), now_ns);
                continue;
            };
            if let Asked::Register(command) = request.asked {
                races::note_end(command, result.as_ref().ok());
            }
            coverage::note_request(&request.asked, result.as_ref().ok(), workload);
            if let Some(note) = &request.note {
                log::info!(target: "client", "note of c{} #{}: {note}", u32::from(id.client) + 1, id.number + 1);
                sim::subject::note_on_request(id, note);
            }
            // The final reads go to each server in turn. A reader of a log waits until its server has delivered something.
            let is_waiting =
                matches!(&result, Ok(Answer::Reply(workload::Reply::Events(events))) if events.iter().all(is_progress));
            let is_final = request.asked.call().is_some_and(|call| call.is_final);
            let moves_on = is_final && !is_waiting && workload.served_by != ServedBy::Leader;
            let ending = if result.is_err() { Ending::Failed } else { Ending::Served { moves_on } };
            self.routing.note_end(machine.cluster, (id, &request), ending, self.is_healed);
            match result {
                Ok(answer) => {
                    self.reach.servers = self.reach.servers.with(request.server);
                    self.reach.has_read |= request.asked.is_read();
                    let has_written = has_written(&request.asked, &answer);
                    milestones::note(Fact::Served { id, server: request.server, has_written }, machine);
                    if has_written && !self.is_healed {
                        out.exercised(Feature::Write as u8);
                    }
                    out.respond(id, Response::Done { answer, index: None });
                }
                // A refusal would end the session of the client.
                Err((_, true)) if keeps_session(machine) && request.asked.call().is_some() => {
                    out.respond(id, Response::Done { answer: Answer::Reply(workload::Reply::Failed), index: None });
                }
                Err((_, is_definite)) if is_definite || request.asked.is_read() => {
                    out.respond(id, Response::NoEffect);
                }
                Err(_) => out.give_up(id),
            }
        }
        Ok(())
    }

    fn end_probe(&mut self, machine: Machine<'_>, (has_served, has_replied): (bool, bool), now_ns: u64) {
        let Some(probe) = &mut self.probe else { return };
        let workload = &machine.cluster.workload;
        let reads_more = self.is_healed && workload.served_by != ServedBy::Leader && workload.kind() == "register";
        if has_served && reads_more && probe.key + 1 < workload.keys.min(MAX_PROBED_KEYS) {
            (probe.key, probe.next_at_ns) = (probe.key + 1, Some(now_ns));
            return;
        }
        (probe.has_served, probe.has_replied) = (has_served, has_replied);
        probe.last.clone_from(&self.last_error);
        // After the faults, the simulator's own requests show that some server leads.
        let is_enough = has_served || self.is_healed && probe.is_good(machine);
        probe.next_at_ns = (!is_enough).then_some(now_ns + machine.cluster.timeout.0 / 2);
    }
}

/// True if a client on this machine uses the same connection after a call has failed.
fn keeps_session(machine: Machine<'_>) -> bool {
    let cluster = machine.cluster;
    !cluster.is_client(machine.node) || !cluster.workload.names_server() || cluster.asked().len() == 1
}

fn is_progress(event: &Event) -> bool {
    matches!(event, Event::Progress { .. })
}

/// True if the server has stored a value, or has granted the lock.
fn has_written(asked: &Asked, answer: &Answer) -> bool {
    match (asked, answer) {
        (_, Answer::Reply(workload::Reply::Busy)) => false,
        (Asked::Call(Call { action, .. }), Answer::Reply(_)) => {
            !action.is_read() && !matches!(action, Action::Dequeue | Action::Release { .. })
        }
        _ => matches!(answer, Answer::Written),
    }
}

impl Probe {
    /// True if the server has done what each must.
    pub(super) fn is_good(&self, machine: Machine<'_>) -> bool {
        self.has_served || self.has_replied && machine.cluster.workload.served_by == ServedBy::Leader
    }
}
