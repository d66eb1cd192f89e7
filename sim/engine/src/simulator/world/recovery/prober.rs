//! The prober: all clients and requests of the recovery phase.
//!
//! A stage names a node and a filter for the command, and gets the [replies](Reply). If it only needs a write to
//! succeed, it starts the *writer*, which retries and follows redirects by itself.

use std::collections::VecDeque;

use crate::base::{HostSet, NodeId};
use crate::model::plan::Network;
use crate::simulator::subject::{AnyAdapter, Command, Handle, RequestId, Response};
use crate::simulator::trace::Source;
use crate::simulator::trace::history::Progress;
use crate::simulator::world::{AnswerText, Client, Event, Simulator};

/// The maximum number of commands to draw in search of a read or a write. A subject may have no such command.
pub(super) const MAX_DRAWS: u32 = 100;
/// An attempt lasts this many longest timeouts.
pub(super) const TIMEOUTS_OF_AN_ATTEMPT: u64 = 2;
/// The shortest pause between two attempts is the longest timeout divided by this number.
pub(super) const PAUSES_IN_TIMEOUT: u64 = 8;

/// Says whether a drawn command will do.
pub(super) type Filter<'a> = &'a dyn Fn(&dyn AnyAdapter, &Command) -> bool;

#[derive(Clone, Debug, Default)]
pub(super) struct Prober {
    /// The replies that wait to be delivered to the stage.
    pub(super) replies: VecDeque<Reply>,
    writer: Option<Writer>,
}

/// The client that sends one write after the other.
#[derive(Clone, Copy, Debug)]
struct Writer {
    client: u16,
    state: Writing,
    /// True until one of its confirmed reads is answered. Until then, it only reads.
    reads_first: bool,
    /// The last node that it has asked without a hint about the leader.
    last_asked: NodeId,
    /// The number of hints that it has followed since.
    hints_followed: usize,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Writing {
    Stopped,
    Trying,
    /// A write was answered, and has this index in the log of the healthy quorum.
    Answered(u64),
}

/// What a node has done with a request.
#[derive(Clone, Debug)]
pub(crate) struct Reply {
    pub(crate) node: NodeId,
    pub(crate) id: RequestId,
    /// `None` if the node has given the request up.
    pub(crate) response: Option<Response<()>>,
    pub(crate) kind: ResponseKind,
    /// What it means for the final reads of a workload.
    pub(crate) progress: Progress,
}

/// What a reply means for liveness.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum ResponseKind {
    Done,
    /// An answer without an outcome, although earlier ones had one: an error, for example.
    Unclear,
    NotLeader,
    NoEffect,
    GivenUp,
}

/// The nodes that have responded to clients, at any time of the run.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Responders {
    pub(super) any: HostSet,
    /// Those that have refused a request, and so do not simply ignore the requests that they cannot serve.
    pub(super) refusing: HostSet,
    /// Whether an answer to a write has had an outcome, and whether an answer to a read has.
    has_had_outcome: [bool; 2],
}

impl Responders {
    /// Classifies `response`, and remembers whether answers to reads, or to writes, have outcomes in this run.
    #[inline]
    pub(crate) fn kind_of(&mut self, response: &Response<Handle>, has_outcome: bool, is_read: bool) -> ResponseKind {
        let has_had_outcome = &mut self.has_had_outcome[usize::from(is_read)];
        match response {
            Response::Done { .. } if has_outcome => {
                *has_had_outcome = true;
                ResponseKind::Done
            }
            Response::Done { .. } if *has_had_outcome => ResponseKind::Unclear,
            Response::Done { .. } => ResponseKind::Done,
            Response::NotLeader { .. } => ResponseKind::NotLeader,
            Response::NoEffect => ResponseKind::NoEffect,
        }
    }
}

impl Simulator {
    // ---- Single requests ----

    /// The network between clients and nodes. Nothing goes wrong in it once the faults are over.
    pub(crate) fn client_network(&self) -> Network {
        if self.are_faults_over { self.cluster.plan.network.calm() } else { self.cluster.plan.network }
    }

    /// Adds a client, and returns its number. A session may forget a request when a later one comes, so requests that
    /// are open at once need a client each.
    pub(super) fn add_client(&mut self) -> u16 {
        let number = self.clients.len() as u16;
        self.clients.push(Client::new(self.choices, number));
        number
    }

    /// Returns the id of the next request of `client`.
    pub(super) fn begin_probe(&mut self, client: u16) -> RequestId {
        self.clients[usize::from(client)].begin()
    }

    /// Draws commands until one passes `filter`. `None` if none of `max_draws` does.
    pub(super) fn draw_probe(
        &mut self,
        adapter: &mut dyn AnyAdapter,
        id: RequestId,
        max_draws: u32,
        filter: Filter<'_>,
    ) -> Option<Command> {
        for _ in 0..max_draws {
            let command = self.draw_command(adapter, id);
            if filter(adapter, &command) {
                return Some(command);
            }
            adapter.drop_command(command);
        }
        None
    }

    /// Returns `command` if it may change something. Otherwise draws a write instead, or any command if no write comes
    /// up. A read proves less: a cluster that can commit nothing may still answer it.
    pub(super) fn or_write(&mut self, adapter: &mut dyn AnyAdapter, id: RequestId, command: Command) -> Command {
        if !command.changes_nothing {
            return command;
        }
        adapter.drop_command(command);
        self.draw_probe(adapter, id, MAX_DRAWS - 1, &|_, command| !command.changes_nothing)
            .unwrap_or_else(|| self.draw_command(adapter, id))
    }

    /// Sends one request after `after_ns`, without retries.
    pub(super) fn send_probe(
        &mut self,
        adapter: &dyn AnyAdapter,
        (id, command): (RequestId, Command),
        to: NodeId,
        after_ns: u64,
    ) {
        assert!(self.are_faults_over, "a probe must not be lost");
        let request = self.make_request(adapter, id, command, false);
        let network = self.client_network();
        let delay_ns = self.clients[usize::from(id.client)].delay_ns(&network).unwrap_or_default();
        self.trace_request(adapter, to, &request, false);
        let arrives = Event::Request { to, attempt: 0, request: Box::new(request) };
        self.queue.push(self.cluster.now_ns + after_ns + delay_ns, arrives);
    }

    /// The next request of `client`, with any command.
    pub(super) fn any_probe(&mut self, adapter: &mut dyn AnyAdapter, client: u16) -> (RequestId, Command) {
        let id = self.begin_probe(client);
        (id, self.draw_command(adapter, id))
    }

    /// The next request of `client`, with a [write](Self::or_write).
    pub(super) fn write_probe(&mut self, adapter: &mut dyn AnyAdapter, client: u16) -> (RequestId, Command) {
        let (id, command) = self.any_probe(adapter, client);
        (id, self.or_write(adapter, id, command))
    }

    /// Wakes `client` after `pause_ns`. That calls the stage's `client_wakes`, unless `client` is the writer.
    pub(super) fn wake_client(&mut self, client: u16, pause_ns: u64) {
        self.queue.push(self.cluster.now_ns + pause_ns, Event::ClientWakes { client });
    }

    /// Called when a node answers a request or gives it up, at any time of the run.
    #[inline]
    pub(crate) fn note_reply(&mut self, reply: Reply) {
        self.responders.any = self.responders.any.with(reply.node);
        if matches!(reply.kind, ResponseKind::NotLeader | ResponseKind::NoEffect) {
            self.responders.refusing = self.responders.refusing.with(reply.node);
        }
        if self.are_faults_over {
            self.recovery.prober.replies.push_back(reply);
        } else if let Some(earlier) = &mut self.earlier_requests {
            earlier.note_response(reply.id, reply.kind);
        }
    }

    // ---- The writer ----

    /// Adds a stopped writer, which replaces any earlier one.
    pub(super) fn add_writer(&mut self, reads_first: bool) {
        let client = self.add_client();
        self.recovery.prober.writer =
            Some(Writer { client, state: Writing::Stopped, reads_first, last_asked: NodeId(0), hints_followed: 0 });
    }

    fn writer(&mut self) -> &mut Writer {
        self.recovery.prober.writer.as_mut().expect("the stage has added a writer")
    }

    /// The client of the writer. While the writer is stopped, a stage may send its own requests from this client.
    pub(super) fn writing_client(&mut self) -> u16 {
        self.writer().client
    }

    #[inline]
    pub(crate) fn is_writer(&self, client: u16) -> bool {
        self.recovery.prober.writer.is_some_and(|writer| writer.client == client)
    }

    /// True as long as the writer only reads.
    pub(super) fn only_reads(&self) -> bool {
        self.recovery.prober.writer.is_some_and(|writer| writer.reads_first)
    }

    /// The log index of the write that the healthy quorum has answered since the writer was started.
    pub(super) fn answered_write(&self) -> Option<u64> {
        match self.recovery.prober.writer?.state {
            Writing::Answered(index) => Some(index),
            Writing::Stopped | Writing::Trying => None,
        }
    }

    /// From now on, the writer goes on until a write is answered. The caller sends or schedules its first one.
    pub(super) fn start_writer(&mut self) {
        self.writer().state = Writing::Trying;
    }

    pub(super) fn stop_writer(&mut self) {
        if let Some(writer) = &mut self.recovery.prober.writer {
            writer.state = Writing::Stopped;
        }
    }

    /// Sends the writer's next request: to the leader if it was told of one, and otherwise to the next node.
    pub(super) fn send_next_write(&mut self, adapter: &mut dyn AnyAdapter) {
        let Writer { client, state: Writing::Trying, reads_first, last_asked, hints_followed } = *self.writer() else {
            return;
        };
        let (id, command) = self.any_probe(adapter, client);
        let max_read_draws = if reads_first { MAX_DRAWS } else { 0 };
        let read = self.draw_probe(adapter, id, max_read_draws, &|_, command| command.is_confirmed_read);
        self.writer().reads_first = read.is_some();
        let command = match read {
            Some(read) => {
                adapter.drop_command(command);
                read
            }
            None => self.or_write(adapter, id, command),
        };
        // Two nodes may each name the other one as the leader. So the writer follows only as many hints in a row as
        // there are nodes.
        let asked = self.asked_hosts();
        let hung = self.recovery.quorum.hung;
        let is_reachable = |node: &NodeId| asked.union(hung.into()).contains(*node);
        let hint = self.clients[usize::from(client)].leader().filter(is_reachable);
        let hint = hint.filter(|_| hints_followed < asked.len());
        let next = asked.iter().find(|node| *node > last_asked).or(asked.first()).unwrap_or(last_asked);
        self.send_probe(adapter, (id, command), hint.unwrap_or(next), 0);
        let gives_up_ns = self.cluster.now_ns + TIMEOUTS_OF_AN_ATTEMPT * self.timeout_ns();
        self.queue.push(gives_up_ns, Event::RequestTimesOut { id, attempt: 1 });
        let writer = self.writer();
        match hint {
            Some(_) => writer.hints_followed += 1,
            None => {
                writer.last_asked = next;
                writer.hints_followed = 0;
            }
        }
    }

    /// Lets the writer send its next request after a pause, unless it has stopped or has its answer.
    pub(crate) fn schedule_next_write(&mut self) {
        if let Writer { client, state: Writing::Trying, .. } = *self.writer() {
            self.trace.leads_to(Source::Client(client));
            self.wake_client(client, self.timeout_ns() / PAUSES_IN_TIMEOUT);
        }
    }

    /// Called when an answer arrives at the writer.
    pub(crate) fn note_answer_to_writer(&mut self, response: &Response<AnswerText>) {
        let Response::Done { index, .. } = response else { return };
        let was_read = std::mem::take(&mut self.writer().reads_first);
        if !was_read
            && self.writer().state != Writing::Stopped
            && let Some(index) = self.index_of_answered_write(*index)
        {
            self.writer().state = Writing::Answered(index);
        }
    }
}
