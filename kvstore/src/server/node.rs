//! The replica's own thread: one input after the other, and what it asks for carried out.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use raft_core::{Entry, LogIndex, LogPosition, Message, NodeId, ReadMode, RoleName, Time, TransferOutcome};
use rand_chacha::ChaCha8Rng;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinSet;
use tracing::{error, info, warn};

use super::disk::{Disk, Done};
use super::greeting::Met;
use super::health::{Health, send_with_report};
use super::link::{Links, Outgoing};
use super::registry_file::Keeper;
use super::rescue::{self, rescue};
use super::status::{Status, role_name};
use super::subscribers::Subscriber;
use super::upgrading::Upgrading;
use crate::Bytes;
use crate::StateMachine;
use crate::replica::{AppliedEntry, Clock, Completion, Input, Notice, Outcome, Output, Query, Replica, Request, Task};
use crate::storage::{Backup, DirectoryReader};
use kvstore_core::gate::{Connection, Effect, Gate, Greeting, Stop};

/// The most inputs that are taken at once.
const AT_ONCE: usize = 512;

/// What happens to a server.
#[derive(Debug)]
pub(super) enum Event {
    /// `connection` is the number of the connection that it has come on.
    Received {
        from: NodeId,
        connection: u64,
        message: Message<Bytes>,
    },
    Forwarded {
        from: NodeId,
        connection: u64,
        message: Bytes,
    },
    Unreachable(NodeId),
    /// More bytes of a long message of this peer have arrived.
    IncomingData {
        from: NodeId,
        connection: u64,
    },
    Submitted {
        task: Task,
        answer: oneshot::Sender<Completion>,
    },
    Asked {
        request: Request,
        answer: oneshot::Sender<Outcome>,
    },
    Transfer {
        to: NodeId,
        answer: oneshot::Sender<TransferOutcome>,
    },
    TakeSnapshot,
    /// A peer has sent its greeting.
    Met {
        connection: Connection,
        greeting: Arc<Greeting>,
        answer: oneshot::Sender<Met>,
    },
    /// A link needs this server's greeting.
    Greet(oneshot::Sender<Greeting>),
    /// The accepted connection with this number has ended.
    Parted(u64),
    /// The registry is durable, or could not be written.
    Stored(bool),
    /// An operator founds the cluster without the founders that are missing. The answer is a line for that operator.
    Found(oneshot::Sender<Result<&'static str, String>>),
    Look(oneshot::Sender<Status>),
    /// The time since 1970 that this server trusts.
    TellTime(oneshot::Sender<Duration>),
    CopyState(oneshot::Sender<StateMachine>),
    Backup(oneshot::Sender<Backup>),
    CopyLog(oneshot::Sender<Vec<Entry<Bytes>>>),
    Subscribe(Subscriber),
    /// Hand over leadership where there is any.
    HandOver,
    /// Stop, after handing over leadership where there is any.
    Stop,
}

/// Who leads, as this server knows it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Leadership {
    pub(super) is_leader: bool,
    pub(super) leader: Option<NodeId>,
}

/// The replica, and all that it works with.
pub(super) struct Node {
    replica: Replica<DirectoryReader, ChaCha8Rng>,
    gate: Gate,
    origin: Instant,
    disk: Disk,
    keeper: Keeper,
    links: Links,
    leadership: watch::Sender<Leadership>,
    /// Who waits for an answer, and since when.
    waiting: BTreeMap<u64, (Caller, Instant)>,
    last_request: u64,
    transfers: Vec<(NodeId, oneshot::Sender<TransferOutcome>)>,
    subscribers: Vec<Subscriber>,
    upgrading: Upgrading,
    health: Health,
    /// The shortest election timeout.
    election: Duration,
    end: Option<End>,
    /// The end of its log when it was told to stop, and how long it waits to hear that this is committed.
    unconfirmed: Option<(LogIndex, Instant)>,
}

/// Where the answer to a request or a task goes.
enum Caller {
    OfRequest(oneshot::Sender<Outcome>),
    OfTask(oneshot::Sender<Completion>),
}

/// The server is about to stop.
enum End {
    /// At this time, or when it leads no more and nobody waits.
    At(Instant),
    Removed,
    Failed(String),
}

fn clock(origin: Instant) -> Clock {
    Clock { now: Time(now().duration_since(origin).as_nanos() as u64), wall_ms: since_1970().as_millis() as u64 }
}

#[expect(clippy::disallowed_methods, reason = "a real server")]
pub(super) fn since_1970() -> Duration {
    SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default()
}

#[expect(clippy::disallowed_methods, reason = "a real server")]
pub(super) fn now() -> Instant {
    Instant::now()
}

impl Node {
    /// A node whose replica's clock began at `origin`. `election` is the shortest election timeout.
    pub(super) fn new(
        (mut replica, gate): (Replica<DirectoryReader, ChaCha8Rng>, Gate),
        origin: Instant,
        (disk, keeper): (Disk, Keeper),
        links: Links,
        leadership: watch::Sender<Leadership>,
        election: Duration,
    ) -> Self {
        replica.compare_clocks();
        Self {
            upgrading: Upgrading::new(&replica),
            health: Health::new(election),
            election,
            replica,
            gate,
            origin,
            disk,
            keeper,
            links,
            leadership,
            waiting: BTreeMap::new(),
            last_request: 0,
            transfers: Vec::new(),
            subscribers: Vec::new(),
            end: None,
            unconfirmed: None,
        }
    }

    /// Stores what the server knows at its end.
    pub(super) fn close(mut self) {
        self.note_proofs();
        self.keeper.close(self.gate.registry().clone());
    }

    /// A peer proves the password right before its greeting.
    fn note_proofs(&mut self) {
        self.links.book.proved().into_iter().for_each(|peer| self.gate.demand_password_of(peer));
    }

    /// Goes on until it is told to stop, or has to.
    pub(super) fn run(
        &mut self,
        inbox: mpsc::Receiver<Event>,
        done: mpsc::UnboundedReceiver<Done>,
    ) -> Result<(), String> {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_time()
            .build()
            .map_err(|error| format!("cannot start a runtime: {error}"))?;
        let result = runtime.block_on(self.serve(inbox, done));
        // A removed server's files are no longer needed.
        let Some(loss) = self.disk.find_loss().filter(|_| !matches!(self.end, Some(End::Removed))) else {
            return result;
        };
        // An operator who stops a server and deletes its directory wants it gone.
        if matches!(self.end, Some(End::At(_))) && rescue::is_gone(self.links.book.directory()) {
            return Ok(());
        }
        let (raft, mut backup) = (self.replica.raft(), self.backup());
        // The leader may have acknowledged entries that this server has not applied.
        backup.apply(raft.log().slice(backup.last.index.next()..=raft.log().last_index()));
        Err(rescue(raft.id(), self.links.book.directory(), &backup, &loss))
    }

    /// The state as far as the log is applied.
    fn backup(&self) -> Backup {
        let raft = self.replica.raft();
        let index = self.replica.applied();
        let last = LogPosition { index, term: raft.log().term_at(index).unwrap_or_default() };
        Backup { last, machine: self.replica.machine().clone() }
    }

    async fn serve(
        &mut self,
        mut inbox: mpsc::Receiver<Event>,
        mut done: mpsc::UnboundedReceiver<Done>,
    ) -> Result<(), String> {
        let mut events = Vec::new();
        let mut outputs = Vec::new();
        let mut long_entry = JoinSet::<AppliedEntry>::new();
        self.gate.first_peers(&self.replica).into_iter().for_each(|id| self.links.connect_to(NodeId(id)));
        loop {
            let deadline = self.deadline();
            let mut finished = None;
            tokio::select! {
                biased;
                said = done.recv() => finished = said,
                Some(applied) = long_entry.join_next() => {
                    let applied = applied.map_err(|error| format!("an entry cannot be applied: {error}"))?;
                    self.replica.end_long_entry(clock(self.origin), applied, &mut outputs);
                }
                _ = inbox.recv_many(&mut events, AT_ONCE) => {}
                () = tokio::time::sleep_until(deadline.into()) => {}
            }
            while let Some(said) = finished.take() {
                if let Some(input) = self.disk_input(said, &mut outputs)? {
                    self.replica.step(clock(self.origin), input, &mut outputs);
                }
                finished = done.try_recv().ok();
            }
            for event in events.drain(..) {
                self.take(event, &mut outputs);
            }
            let time = clock(self.origin);
            if self.replica.next_deadline().is_some_and(|deadline| deadline <= time.now) {
                self.replica.step(time, Input::DeadlineReached, &mut outputs);
            }
            Upgrading::pursue(&mut self.replica, &self.links.book, time);
            self.upgrading.mark_directory(&mut self.replica, time, &mut outputs);
            self.gate.flush(&mut self.replica, clock(self.origin), &mut outputs);
            self.carry_out_effects();
            for output in outputs.drain(..) {
                self.carry_out(output);
            }
            for notice in self.replica.take_typed_notices() {
                match notice {
                    Notice::Replied { id, replies } => self.answer(id, Completion::Replied(replies)),
                    Notice::Send { to, message } => self.links.send(to, Outgoing::Forwarded(message)),
                }
            }
            if let Some(id) = self.replica.begin_snapshot_check() {
                self.disk.check_snapshot(id);
            }
            if long_entry.is_empty()
                && let Some(entry) = self.replica.long_entry()
            {
                long_entry.spawn_blocking(|| entry.apply());
            }
            if long_entry.is_empty() {
                self.subscribers.retain_mut(|it| it.feed(self.replica.raft(), self.replica.machine()));
            }
            self.health.check(&mut self.replica, &mut self.links, || clock(self.origin));
            self.unconfirmed.take_if(|(last, until)| *last <= self.replica.applied() || *until <= now());
            match &self.end {
                Some(End::Failed(problem)) => return Err(problem.clone()),
                Some(End::Removed) => return Ok(()),
                Some(End::At(at)) if *at <= now() && self.unconfirmed.is_none() => return Ok(()),
                _ => {}
            }
        }
    }

    fn deadline(&self) -> Instant {
        let of_core = self.replica.next_deadline().into_iter().fold(self.gate.next_deadline(), Time::min);
        let deadline = self.health.due.min(self.origin + Duration::from_nanos(of_core.0));
        match (&self.end, self.unconfirmed) {
            (Some(End::At(at)), Some((_, until))) if *at <= now() => deadline.min(until),
            (Some(End::At(at)), _) => deadline.min(*at),
            _ => deadline,
        }
    }

    /// Does what the gate asks for.
    fn carry_out_effects(&mut self) {
        let book = &self.links.book;
        while let Some(effect) = self.gate.next_effect() {
            match effect {
                Effect::Record(mark) => self.keeper.record(mark),
                Effect::Store(registry) => self.keeper.store(registry),
                Effect::Greet(greeting) => {
                    if let Some(cluster) = greeting.cluster.filter(|_| book.cluster().is_none()) {
                        info!(%cluster, "the cluster's identity");
                    }
                    book.publish(self.gate.registry(), greeting);
                }
                Effect::Waits(wait) => {
                    wait.iter().filter(|wait| wait.is_alarm()).for_each(|wait| error!("{wait}"));
                    book.set_wait(wait);
                }
                Effect::Stop(stop) => {
                    let text = stop.text(book.own().0, &book.directory().display());
                    self.end = Some(if stop == Stop::Leaves {
                        info!("{text}");
                        End::Removed
                    } else {
                        End::Failed(text)
                    });
                }
            }
        }
    }

    fn disk_input(&mut self, said: Done, outputs: &mut Vec<Output>) -> Result<Option<Input>, String> {
        match said {
            Done::Free(bytes) => {
                self.replica.note_free_bytes(bytes);
                Ok(None)
            }
            Done::SnapshotAbandoned => {
                self.replica.abandon_snapshot();
                self.replica.note_free_bytes(0);
                Ok(None)
            }
            Done::Written { took } => {
                self.health.end_write(took, &self.links.metrics);
                // The next batch is made when this one is durable.
                self.gate.note_batches(self.replica.batches());
                Ok(Some(Input::Written))
            }
            Done::SnapshotStored { last, size, checksum } => {
                info!(index = last.index.0, size, "snapshot taken");
                self.links.metrics.snapshots.inc();
                self.disk.note_new_files();
                Ok(Some(Input::SnapshotStored { last, size, checksum }))
            }
            Done::SnapshotChecked(state) => {
                self.replica.end_snapshot_check(clock(self.origin), *state, outputs);
                Ok(None)
            }
            Done::FilesLost => Err("files of the data directory were deleted or changed".to_owned()),
            // Nobody knows what is on the disk now: an fsync that failed once must not be believed later.
            Done::Failed(error) => Err(format!("the disk fails: {error}")),
        }
    }

    fn take(&mut self, event: Event, outputs: &mut Vec<Output>) {
        let input = match event {
            Event::Received { connection, message, .. }
                if !self.gate.admits(&self.replica, connection, Some(&message)) =>
            {
                return;
            }
            Event::Forwarded { connection, .. } | Event::IncomingData { connection, .. }
                if !self.gate.admits(&self.replica, connection, None) =>
            {
                return;
            }
            Event::Received { from, message, .. } => Input::Receive { from, message },
            Event::Unreachable(peer) => Input::PeerUnreachable { peer },
            Event::IncomingData { from, .. } => {
                return self.replica.note_incoming_data(clock(self.origin).now, from, outputs);
            }
            Event::Asked { request, answer } => {
                Input::Request { id: self.register(Caller::OfRequest(answer)), request }
            }
            Event::Submitted { task, answer } => {
                let id = self.register(Caller::OfTask(answer));
                return self.replica.submit(clock(self.origin), id, 0, task, outputs);
            }
            Event::Forwarded { from, message, .. } => {
                return self.replica.receive_forwarded(clock(self.origin), from, &message, outputs);
            }
            Event::Transfer { to, answer } => {
                self.transfers.push((to, answer));
                Input::TransferLeadership { to }
            }
            Event::TakeSnapshot => Input::TakeSnapshot,
            Event::Met { connection, greeting, answer } => {
                self.note_proofs();
                let met = self.gate.meet(&mut self.replica, clock(self.origin), (connection, greeting), outputs);
                return drop(answer.send((met, self.gate.greeting(&self.replica))));
            }
            Event::Greet(answer) => return drop(answer.send(self.gate.greeting(&self.replica))),
            Event::Parted(connection) => return self.gate.part(connection),
            Event::Stored(is_durable) => return self.gate.stored(clock(self.origin).now, is_durable),
            Event::Found(answer) => return drop(answer.send(self.gate.found().map_err(|wait| wait.to_string()))),
            // The caller may have gone.
            Event::Look(answer) => return drop(answer.send(Status::of(&self.replica, &self.gate, &self.links.book))),
            Event::TellTime(answer) => {
                // The wall clock has microseconds, so it is preferred while it is right.
                let corrected_ms = self.replica.corrected_time_ms(clock(self.origin));
                let _ = answer.send(corrected_ms.map_or_else(since_1970, Duration::from_millis));
                return;
            }
            Event::CopyState(answer) => {
                let _ = answer.send(self.replica.machine().clone());
                return;
            }
            Event::Backup(answer) => {
                let _ = answer.send(self.backup());
                return;
            }
            Event::CopyLog(answer) => {
                let log = self.replica.raft().log();
                let _ = answer.send(log.slice(LogIndex(0)..=log.last_index()).to_vec());
                return;
            }
            Event::Subscribe(subscriber) => return self.subscribers.push(subscriber),
            Event::HandOver => match self.successor() {
                Some(to) => Input::TransferLeadership { to },
                None => return,
            },
            Event::Stop => {
                self.begin_to_stop(outputs);
                match self.successor() {
                    Some(to) => Input::TransferLeadership { to },
                    None => return,
                }
            }
        };
        self.replica.step(clock(self.origin), input, outputs);
    }

    /// A follower hears of a commit only with the leader's next message. So that its directory records all commits, it
    /// waits for that, and a leader that stops sends one.
    fn begin_to_stop(&mut self, outputs: &mut Vec<Output>) {
        if self.end.is_some() {
            return;
        }
        self.end = Some(End::At(now() + self.time_to_hand_over()));
        let raft = self.replica.raft();
        self.unconfirmed = raft.leader().map(|_| (raft.log().last_index(), now() + self.election));
        if self.successor().is_some() {
            // Nobody waits for the answer.
            self.last_request += 1;
            let request = Request::Read { query: Query::Size, mode: ReadMode::ReadIndex };
            self.replica.step(clock(self.origin), Input::Request { id: self.last_request, request }, outputs);
        }
    }

    /// Returns the id for a new request.
    fn register(&mut self, caller: Caller) -> u64 {
        self.last_request += 1;
        self.waiting.insert(self.last_request, (caller, now()));
        self.last_request
    }

    fn answer(&mut self, id: u64, completion: Completion) {
        let Some((caller, since)) = self.waiting.remove(&id) else { return };
        self.links.metrics.answers.observe(now() - since);
        // The caller may have gone.
        match (caller, completion) {
            (Caller::OfTask(answer), completion) => drop(answer.send(completion)),
            (Caller::OfRequest(answer), Completion::Other(outcome)) => drop(answer.send(outcome)),
            (Caller::OfRequest(_), Completion::Replied(_)) => {}
        }
    }

    /// The voter that should lead after this server. `None` if this server does not lead, or is alone.
    fn successor(&self) -> Option<NodeId> {
        let raft = self.replica.raft();
        let voters = raft.progress().filter(|(id, _)| raft.membership().is_voter(*id));
        voters.max_by_key(|(_, progress)| progress.match_index()).map(|(id, _)| id)
    }

    fn time_to_hand_over(&self) -> Duration {
        if self.successor().is_some() { Duration::from_millis(300) } else { Duration::ZERO }
    }

    fn carry_out(&mut self, output: Output) {
        match output {
            Output::Write(batch) => {
                self.health.begin_write();
                if !self.disk.write(batch) {
                    self.end = Some(End::Failed("the disk's thread is gone".to_owned()));
                }
            }
            Output::StoreSnapshot { last, machine } => self.disk.store_snapshot(last, machine),
            Output::Send { to, message } => {
                send_with_report(&self.replica, &mut self.links, || clock(self.origin), to, message);
            }
            Output::Answer { id, outcome } => self.answer(id, Completion::Other(outcome)),
            Output::TransferEnded { to, outcome } => {
                if let Some(place) = self.transfers.iter().position(|(target, _)| *target == to) {
                    let _ = self.transfers.remove(place).1.send(outcome);
                }
            }
            Output::RoleChanged { term, role, leader } => {
                info!(term = term.0, role = role_name(role), leader = leader.map(|id| id.0), "role");
                let before = self.leadership.send_replace(Leadership { is_leader: role == RoleName::Leader, leader });
                if before.is_leader {
                    self.links.drop_backlogs();
                }
                if matches!(self.end, Some(End::At(_))) && role != RoleName::Leader {
                    self.end = Some(End::At(now() + Duration::from_millis(20)));
                }
            }
            Output::MembershipChanged { index, membership } => {
                let ids: Vec<u64> = membership.members().iter().map(|member| member.id.0).collect();
                info!(index = index.0, members = ?ids, is_joint = membership.is_joint(), "members");
            }
            Output::FollowerLostLog { follower } => {
                error!(
                    peer = follower.0,
                    "a follower has lost what it had acknowledged: give it its current directory, or replace it"
                );
            }
            Output::Restored { last } => info!(index = last.index.0, "restored from the leader's snapshot"),
            Output::Refused { from, reason } => warn!(peer = from.map(|id| id.0), reason, "refused"),
            // The gate has said why.
            Output::Stop(_) => {}
        }
    }
}
