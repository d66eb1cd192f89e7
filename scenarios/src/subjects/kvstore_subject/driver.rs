//! Drives the replica: passes on the inputs of the simulator, and carries out the outputs of the replica.

use kvstore_core::replica::{Clock, Input as ReplicaInput, Notice, Outcome, Output, Query, QueryAnswer, Request, Task};
use kvstore_core::storage::{Batch, FileName, FileOperation, Files};
use kvstore_core::{Answer, Operation as Verb, Stamp, decode_message, encode_message};
use raft_core::{LogPosition, SnapshotId};
use sim::plan::Operation;
use sim::{Input, NodeId, Outputs, RequestId, Response};

use super::command::{self, Asked, Place, Wish};
use super::disk::Write;
use super::envelope::Envelope;
use super::request::ClientRequest;
use super::script::{self, Next};
use super::session_audit::SessionAudit;
use super::threads::Begun;
use super::{FORWARDED, Feature, KvstoreServer, OPERATION, checkers, is_snapshot, limits, script_time};
use crate::subjects::raft_core_subject::{changes_between, core_id, membership, read_mode, sim_id};

/// The number of answers that a client confirms together.
const CONFIRMED_TOGETHER: u64 = 2;

/// Marks the id of a request that only opens a session. No client waits for its answer.
const OPENING: u64 = 1 << 59;

/// After so many requests, a client no longer adds to the state of sessions for good. If it has a session, it opens only short
/// ones. And it sends no command in a session whose answers it never confirms.
const EARLY_REQUESTS: u64 = 60;
const SHORT_SESSION_MS: u64 = 2_000;

/// The replica's id for a client's request. A retry may arrive while the first attempt is under way, so the id also has the last
/// bits of the number of `arrivals` at this server.
fn number(id: RequestId, arrivals: u64) -> u64 {
    (arrivals % (1 << 11)) << 48 | u64::from(id.client) << 32 | u64::from(id.number)
}

/// The reverse of [`number`].
fn request_id(number: u64) -> RequestId {
    RequestId { client: (number >> 32) as u16, number: number as u32 }
}

impl KvstoreServer {
    /// Translates an input of the simulator to one of the replica. `None` if the replica need not know of it, or has got it in
    /// another way.
    pub(super) fn replica_input(
        &mut self,
        clock: Clock,
        input: Input<Self>,
        out: &mut impl Outputs<Self>,
    ) -> Option<ReplicaInput> {
        Some(match input {
            Input::Receive { from, message } => return self.receive(clock, from, &Envelope::open(&message), out),
            Input::Request { id, command } => {
                self.arrivals += 1;
                return self.take_request(clock, number(id, self.arrivals), command, out);
            }
            Input::Operate { operation: Operation::TransferLeadership { to } } => {
                self.asked_transfers += 1;
                ReplicaInput::TransferLeadership { to: core_id(to) }
            }
            Input::Operate { operation: Operation::ChangeMembership { voters, learners } } => {
                let changes = changes_between(self.replica.raft().membership(), voters, learners, self.promotes);
                ReplicaInput::Request { id: OPERATION, request: Request::ChangeMembership(changes) }
            }
            Input::Written => {
                let [first, second] = self.threads.complete();
                if let Some(ReplicaInput::SnapshotStored { last, size, checksum }) = first {
                    self.check_snapshot(FileName::of_snapshot(SnapshotId { last, size, checksum }), last, out);
                }
                let Some(second) = second else { return first };
                self.replica.step(clock, first?, &mut self.outputs);
                second
            }
            Input::DeadlineReached => ReplicaInput::DeadlineReached,
        })
    }

    /// Passes on a report and a forwarded task. Returns a message of Raft as an input.
    fn receive(
        &mut self,
        clock: Clock,
        from: NodeId,
        envelope: &Envelope<'_>,
        out: &mut impl Outputs<Self>,
    ) -> Option<ReplicaInput> {
        if !envelope.report.is_empty() {
            self.replica.receive_forwarded(clock, core_id(from), envelope.report, &mut self.outputs);
            if envelope.is_clock_wrong {
                self.time_audit.note_wrong_clock(from);
            }
        }
        if let [FORWARDED, message @ ..] = envelope.message {
            self.replica.receive_forwarded(clock, core_id(from), message, &mut self.outputs);
            return None;
        }
        let message = decode_message(envelope.message);
        let message = message.inspect_err(|problem| out.refuse(format!("a frame of {from}: {problem}"))).ok()?;
        Some(ReplicaInput::Receive { from: core_id(from), message })
    }

    fn send(&mut self, to: raft_core::NodeId, message: Vec<u8>, out: &mut impl Outputs<Self>) {
        let report = self.is_upgraded.then(|| self.replica.report_for(self.clock, to));
        let report = report.as_deref().unwrap_or_default();
        out.send(sim_id(to), Envelope::seal(message, report, self.is_clock_wrong));
    }

    /// Submits a client's request as a task, or returns it as an input.
    fn take_request(
        &mut self,
        clock: Clock,
        id: u64,
        request: ClientRequest,
        out: &mut impl Outputs<Self>,
    ) -> Option<ReplicaInput> {
        let asked = match request {
            ClientRequest::Plain(asked) => asked,
            ClientRequest::Script { request, script } => {
                let applied = self.replica.raft().last_applied().0;
                let next = self.scripts.begin(id, command::digest(request), &script, applied);
                self.pursue_script(clock, id, next, out);
                return None;
            }
        };
        let needs_session = asked.takes_effect_once();
        match self.request(asked, out) {
            // A follower that does not know the session yet only redirects.
            Some(Request::Command { stamp, trace, operation })
                if self.is_upgraded && (stamp.is_some() || !needs_session) =>
            {
                self.replica.submit(clock, id, trace, Task::Command(stamp, operation), &mut self.outputs);
            }
            Some(request) => return Some(ReplicaInput::Request { id, request }),
            None => {
                out.respond(request_id(id), Response::NoEffect);
                // As a client library would, once it hears that.
                let operation = command::open_lasting(request_id(id).client);
                let request = Request::Command { stamp: None, trace: 0, operation };
                return Some(ReplicaInput::Request { id: id | OPENING, request });
            }
        }
        None
    }

    fn pursue_script(&mut self, clock: Clock, id: u64, next: Next, out: &mut impl Outputs<Self>) {
        match next {
            Next::Submit(trace, task) => self.replica.submit(clock, id, trace, task, &mut self.outputs),
            Next::NoEffect => out.respond(request_id(id), Response::NoEffect),
            Next::LostWithoutCause => {
                let problem = "the commit of a script has failed, although none of its keys was written or has expired";
                out.violate(checkers::SCRIPT_PROGRESS.name, problem.to_owned());
                out.respond(request_id(id), Response::NoEffect);
            }
            Next::Time(time, begun) => {
                let text = time + &script_time::explain(begun, self.replica.raft());
                self.pursue_script(clock, id, Next::Answer(text), out);
            }
            Next::Answer(text) => {
                out.exercised(
                    if text == script::CONFLICT { Feature::WatchConflict } else { Feature::Transaction } as u8
                );
                out.respond(
                    request_id(id),
                    Response::Done { answer: Answer::Value(text.as_str().into()), index: None },
                );
            }
        }
    }

    /// Called in each step. A real server checks on another thread, so the result may come many steps later.
    pub(super) fn check_received_snapshot(&mut self, clock: Clock) {
        if let Some(id) = self.replica.begin_snapshot_check() {
            self.checked = Some(Box::new(kvstore_core::replica::check_snapshot(self.replica.files_mut(), id)));
        }
        if let Some(state) = self.checked.take_if(|_| !sim::__private::is_snapshot_check_slow()) {
            self.replica.end_snapshot_check(clock, *state, &mut self.outputs);
        }
    }

    /// Flushes the replica and carries out what it asks for, until no script goes on any more.
    pub(super) fn flush(&mut self, clock: Clock, out: &mut impl Outputs<Self>) {
        loop {
            self.replica.flush(clock, &mut self.outputs);
            if !self.outputs.is_empty() {
                let mut outputs = std::mem::take(&mut self.outputs);
                outputs.drain(..).for_each(|output| self.carry_out(output, out));
                self.outputs = outputs;
            }
            let notices = self.replica.take_notices();
            if notices.is_empty() {
                return;
            }
            for notice in notices {
                match notice {
                    Notice::Send { to, message } => {
                        out.exercised(Feature::Forwarded as u8);
                        self.send(to, [&[FORWARDED], &*message].concat(), out);
                    }
                    Notice::Replied { id, replies } => {
                        let next = self.scripts.go_on(id, replies);
                        self.pursue_script(clock, id, next, out);
                    }
                }
            }
        }
    }

    /// The request to the replica. `None` if the command needs a session, the client has none, and this server leads.
    /// (Another server gets the request all the same, since it only replies that it does not lead.)
    fn request(&self, asked: Asked, out: &mut impl Outputs<Self>) -> Option<Request> {
        let trace = command::digest(asked.request);
        let (client, sequence) = (asked.request.client, u64::from(asked.request.number) + 1);
        Some(match asked.wish {
            Wish::Read { key, path } => {
                let (key, other) = (command::name(key), command::name(key + 1));
                let query = if sequence.is_multiple_of(4) { Query::Values(vec![other, key]) } else { Query::Get(key) };
                Request::Read { query, mode: read_mode(path) }
            }
            Wish::Operate { mut operation, place } => {
                // Long sessions would pile up in a long run.
                if let Verb::OpenSession { client: name, expires_after_ms } = &mut operation
                    && sequence > EARLY_REQUESTS
                    && self.replica.machine().session_of(*name).is_some()
                {
                    (*name, *expires_after_ms) = (client.into(), SHORT_SESSION_MS.min(*expires_after_ms));
                }
                let is_followed = matches!(operation, Verb::Insert { .. });
                let is_lasting = is_followed || place == Place::Inside;
                let name = if is_lasting { command::lasting(client) } else { client.into() };
                // A client sends one command at a time, so it has the answers to all earlier ones or has given up on
                // them. But if it says so, the server skips an earlier command that arrives late. The checkers do not
                // expect that of a command that they follow, unless they know that the client may retry it.
                let never_confirms = is_followed && place == Place::IfOpen;
                // Unconfirmed answers would pile up too.
                let is_outside = place == Place::Outside || never_confirms && sequence > EARLY_REQUESTS;
                let mut session = (!is_outside).then(|| self.replica.machine().session_of(name)).flatten();
                // Only this limit ends a lasting session. In the client's next one, a retry would take effect again.
                if place == Place::Inside && limits::is_small("limit_of_sessions") {
                    session = sim::__private::session_of_request(asked.request, session);
                }
                match session {
                    Some(_) => out.exercised(Feature::SessionUsed as u8),
                    None if place == Place::Inside && self.replica.raft().role() == raft_core::RoleName::Leader => {
                        return None;
                    }
                    None => {}
                }
                let unanswered_from = match never_confirms {
                    true => 1,
                    // Like a client with several requests under way, it confirms several answers at a time.
                    false => ((sequence - 1) / CONFIRMED_TOGETHER * CONFIRMED_TOGETHER).max(1),
                };
                let stamp = session.map(|session| Stamp { session, sequence, unanswered_from });
                Request::Command { stamp, trace, operation }
            }
        })
    }

    /// Carries out an output of the replica.
    fn carry_out(&mut self, output: Output, out: &mut impl Outputs<Self>) {
        match output {
            Output::Send { to, message } => self.send(to, encode_message(&message), out),
            Output::Write(batch) => self.write(batch, out),
            Output::StoreSnapshot { .. } if sim::buggify("snapshot does not fit") => {
                self.free_space.fill(self.clock.now.0);
                self.replica.abandon_snapshot();
                self.replica.note_free_bytes(0);
            }
            Output::StoreSnapshot { last, machine } => self.threads.store_later(last, machine),
            Output::Answer { id: OPERATION, outcome } => {
                if outcome == Outcome::Changed {
                    out.exercised(Feature::MembershipChange as u8);
                }
                out.end_operation();
            }
            Output::Answer { id, .. } if id & OPENING != 0 => {}
            Output::Answer { id, outcome } => {
                if let Some(answer) = self.scripts.end(id) {
                    return self.pursue_script(self.clock, id, answer, out);
                }
                if matches!(&outcome, Outcome::Done { answer: Answer::SessionExpired, .. }) {
                    out.exercised(Feature::SessionExpired as u8);
                }
                if matches!(&outcome, Outcome::Refused(reason) if reason.contains("disk is full")) {
                    out.exercised(Feature::FullDisk as u8);
                }
                match response(outcome) {
                    Some(response) => out.respond(request_id(id), response),
                    None => out.give_up(request_id(id)),
                }
            }
            Output::MembershipChanged { membership: members, .. } => self.membership = membership(&members),
            Output::Restored { last } => {
                self.addresses.restored(last.index.0, self.replica.machine());
                self.session_audit = SessionAudit::default();
                out.exercised(Feature::SnapshotInstalled as u8);
            }
            Output::Refused { reason, .. } => out.refuse(reason),
            Output::Stop(_) if self.has_lost_entries => {
                out.exercised(Feature::LostLog as u8);
                self.has_stopped = true;
            }
            Output::Stop(reason) => out.stop(reason),
            Output::TransferEnded { .. } if self.asked_transfers > 0 => {
                self.asked_transfers -= 1;
                out.end_operation();
            }
            Output::TransferEnded { .. } | Output::RoleChanged { .. } | Output::FollowerLostLog { .. } => {}
        }
    }

    fn write(&mut self, batch: Batch, out: &mut impl Outputs<Self>) {
        // The server can read a snapshot at once, before it is durable.
        for operation in batch.files.iter().chain(&batch.cleanup) {
            match operation {
                FileOperation::Create { file, .. }
                | FileOperation::Write { file, .. }
                | FileOperation::Remove { file }
                    if is_snapshot(*file) =>
                {
                    self.replica.files_mut().files_mut().carry_out(operation);
                }
                _ => {}
            }
        }
        self.threads.begin_batch(&batch);
        out.write(Write::of_batch(self.replica.raft().id().0, batch));
    }

    /// Writes the snapshot that the replica wants stored, if there is one.
    pub(super) fn store_snapshot(&mut self, out: &mut impl Outputs<Self>) {
        let Some(Begun { write, operations }) = self.threads.begin_snapshot() else { return };
        out.exercised(Feature::SnapshotTaken as u8);
        operations.iter().for_each(|operation| self.replica.files_mut().files_mut().carry_out(operation));
        out.write(write);
    }

    /// A snapshot that the log is about to name must be there. Otherwise only a restart before the next snapshot would notice.
    fn check_snapshot(&mut self, file: FileName, last: LogPosition, out: &mut impl Outputs<Self>) {
        let is_new = self.replica.raft().snapshot().is_none_or(|latest| latest.last.index < last.index);
        if is_new && self.replica.files_mut().size(file).is_err() {
            let problem = format!("it has removed its new snapshot of entry {}", last.index);
            out.violate(checkers::SNAPSHOT_FILES.name, problem);
        }
    }
}

/// The reply to a client. `None` if the server does not know what became of the request.
fn response(outcome: Outcome) -> Option<Response<Answer>> {
    Some(match outcome {
        Outcome::Done { answer, index } => Response::Done { answer, index: Some(index.0) },
        Outcome::Found(QueryAnswer::Value(value)) => {
            Response::Done { answer: value.map_or(Answer::NotFound, Answer::Value), index: None }
        }
        Outcome::Found(QueryAnswer::Values(values)) => {
            let value = values.get(1).cloned().unwrap_or_else(|| Some("too few values".into()));
            return response(Outcome::Found(QueryAnswer::Value(value)));
        }
        Outcome::NotLeader { leader } => Response::NotLeader { leader: leader.map(sim_id) },
        Outcome::Found(_) | Outcome::Changed | Outcome::Again(_) | Outcome::Refused(_) => Response::NoEffect,
        Outcome::Unknown => return None,
    })
}
