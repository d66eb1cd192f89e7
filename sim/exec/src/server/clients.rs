//! The requests that a machine carries to servers: those of the simulator's clients, and its own probes.

use std::collections::BTreeMap;

use sim::subject::RequestId;
use sim::subject::servers::{ClientModel, client_model};
use sim::workload::{self, Action, Call, Event};
use sim::{Choice, NodeId, Outputs, Response};

use super::host::Stop;
use super::milestones::{self, Fact};
use super::{Feature, Server, coverage, trial};
use crate::cluster::{Machine, Protocol, ServedBy};
use crate::kernel::{Id, Kernel, Limit};
use crate::workload::{Answer, Asked, Connections, Ended, Maelstrom, Programs, Reply, Request, races};

/// A request is given up after this many timeouts. The simulator's clients wait for at most four.
const PATIENCE_IN_TIMEOUTS: u64 = 8;
/// After the faults, each server must answer a read of each key, up to this number.
const MAX_PROBED_KEYS: u16 = 32;
/// With `served_by = "leader"`, one in so many reads of a client machine goes to any server.
const LEAVES_ONE_IN: u64 = 3;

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
    /// On a client machine, the servers that some clients ask next. The others ask any.
    next_servers: BTreeMap<u16, NodeId>,
    /// On a client machine, the server that has last carried out a write, and a read, unless it has failed one since.
    serving: [Option<NodeId>; 2],
    /// The servers whose last read after the faults has failed. Their own probes decide whether they must serve.
    unreadable: Vec<NodeId>,
    /// For each client of a workload with sessions: the index of its server, and its last request if that has not succeeded. After such
    /// a request, the client turns to the next server.
    sessions: BTreeMap<u16, (usize, Option<u32>)>,
    choice: Choice,
}

impl Clients {
    pub(super) fn new(maelstrom: Maelstrom, choice: Choice) -> Self {
        let (connections, programs, ended, last_error, next_servers, serving, unreadable, sessions) =
            Default::default();
        Self {
            connections,
            maelstrom,
            programs,
            ended,
            probe: None,
            is_healed: false,
            has_reconnected: false,
            last_error,
            next_servers,
            serving,
            unreadable,
            sessions,
            choice,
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
            && self.may_avoid(machine)
            && !std::mem::replace(&mut self.has_reconnected, true)
        {
            self.connections.close_idle(&mut kernel.network);
        }
        let server = match id.filter(|_| cluster.is_client(machine.node)) {
            Some(id) => {
                // A watch stays with its server while the writes of its client fail over.
                let call = asked.call().filter(|_| !self.is_healed);
                let watched = call.and_then(|call| self.programs.watched_server(call));
                // Some reads leave the leader, since another server may answer them with an old value.
                let may_leave = asked.is_read() && !self.is_healed && cluster.workload.served_by == ServedBy::Leader;
                if may_leave && client_model() != ClientModel::Early && self.choice.below(LEAVES_ONE_IN) == 0 {
                    self.next_servers.remove(&id.client);
                }
                let serving = self.serving[usize::from(asked.is_read())].filter(|_| self.stays(machine, &asked));
                let server = watched.or(serving).unwrap_or_else(|| self.choose_server(machine, id));
                let is_avoided = asked.is_read()
                    && self.unreadable.contains(&server)
                    && self.may_avoid(machine)
                    && !asked.call().is_some_and(|call| call.is_final);
                let server = self.serving[1].filter(|_| is_avoided).unwrap_or(server);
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
            if self.is_healed && request.asked.is_read() {
                self.unreadable.retain(|server| *server != request.server);
                self.unreadable.extend(result.is_err().then_some(request.server));
            }
            let serving = &mut self.serving[usize::from(request.asked.is_read())];
            *serving = if result.is_ok() { Some(request.server) } else { serving.filter(|it| *it != request.server) };
            if result.is_err() || !self.stays(machine, &request.asked) {
                self.choose_next_server(machine, (id, request.server), result.is_ok() && !moves_on);
            }
            match result {
                Ok(answer) => {
                    trial::note_success(request.server, request.asked.is_read());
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

    /// True if such a request goes to the server that has last carried out its kind. After the faults, one server is
    /// enough for writes, as it is for clients beside the servers. With `served_by = "leader"`, that holds for reads too.
    fn stays(&self, machine: Machine<'_>, asked: &Asked) -> bool {
        self.may_avoid(machine) && (!asked.is_read() || machine.cluster.workload.served_by == ServedBy::Leader)
    }

    /// True if a request may keep away from a server that has failed its kind.
    fn may_avoid(&self, machine: Machine<'_>) -> bool {
        self.is_healed
            && !machine.cluster.workload.calls().is_some_and(|calls| calls.has_sessions())
            && client_model() != ClientModel::Early
    }

    /// The server that a client on this machine asks.
    fn choose_server(&mut self, machine: Machine<'_>, RequestId { client, number }: RequestId) -> NodeId {
        let asked = machine.cluster.asked();
        if !machine.cluster.workload.calls().is_some_and(|calls| calls.has_sessions()) {
            return self.next_servers.remove(&client).unwrap_or_else(|| *self.choice.pick(&asked));
        }
        let (place, open) =
            self.sessions.entry(client).or_insert_with(|| (self.choice.below(asked.len() as u64) as usize, None));
        *place += usize::from(open.replace(number).is_some());
        asked[*place % asked.len()]
    }

    /// After a failure, a client asks the next server, so that it soon finds one that works. It stays with a leader, and in its session.
    fn choose_next_server(&mut self, machine: Machine<'_>, (id, server): (RequestId, NodeId), is_done: bool) {
        if let Some((_, open)) = self.sessions.get_mut(&id.client) {
            open.take_if(|number| *number == id.number && is_done);
            return;
        }
        let asked = machine.cluster.asked();
        let place = asked.iter().position(|other| *other == server).unwrap_or(0) + usize::from(!is_done);
        if !is_done || machine.cluster.workload.served_by == ServedBy::Leader {
            self.next_servers.insert(id.client, asked[place % asked.len()]);
        }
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
