//! The replica's own thread: one input after the other, and what it asks for carried out.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant, SystemTime};

use raft_core::{Entry, LogIndex, LogPosition, Membership, Message, NodeId, RoleName, Time, TransferOutcome};
use rand_chacha::ChaCha8Rng;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinSet;
use tracing::{error, info, warn};

use super::disk::{Disk, Done};
use super::founding::Founding;
use super::health::{Health, send_with_report};
use super::link::{Links, Outgoing};
use super::objections::out_of_date;
use super::refusal_note;
use super::rescue::{self, rescue};
use super::status::{Status, role_name};
use super::subscribers::Subscriber;
use super::upgrading::Upgrading;
use crate::Bytes;
use crate::StateMachine;
use crate::replica::{AppliedEntry, Clock, Completion, Input, Notice, Outcome, Output, Replica, Request, Task};
use crate::storage::{Backup, DirectoryReader};

/// The most inputs that are taken at once.
const AT_ONCE: usize = 512;
/// How often a server looks whether it has met all founders.
const FOUNDING_LOOK: Duration = Duration::from_millis(10);
/// After an earlier start on an empty directory was refused, a server looks for a leader for this long, and its
/// patience.
const AFTER_REFUSAL: Duration = Duration::from_secs(2);
/// A removed server goes on for so long, for the others to hear of it too.
const LINGER: Duration = Duration::from_secs(1);

/// What happens to a server.
#[derive(Debug)]
pub(super) enum Event {
    Received {
        from: NodeId,
        message: Message<Bytes>,
    },
    Forwarded {
        from: NodeId,
        message: Bytes,
    },
    Unreachable(NodeId),
    /// More bytes of a long message of this peer have arrived.
    IncomingData(NodeId),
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
    /// A peer refuses this server, for a reason that makes it stop unless it finds a leader soon.
    Refused(String),
    /// This peer has proved that the cluster has seen a later state of this server.
    OutOfDate {
        peer: NodeId,
    },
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
    origin: Instant,
    disk: Disk,
    links: Links,
    leadership: watch::Sender<Leadership>,
    /// Who waits for an answer, and since when.
    waiting: BTreeMap<u64, (Caller, Instant)>,
    last_request: u64,
    transfers: Vec<(NodeId, oneshot::Sender<TransferOutcome>)>,
    subscribers: Vec<Subscriber>,
    membership_index: LogIndex,
    was_member: bool,
    /// Why a peer refuses this server, and when this server stops for that unless it has a leader by then.
    refusal: Option<(String, Instant)>,
    patience: Duration,
    /// The server has started on an empty directory.
    began_empty: bool,
    founding: Option<Founding>,
    /// The entries up to here have been searched for addresses.
    addresses_index: u64,
    upgrading: Upgrading,
    health: Health,
    end: Option<End>,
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
    /// It was removed, and stops at this time unless it is added again.
    Removed(Instant),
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

fn ids_of(membership: &Membership) -> BTreeSet<u64> {
    membership.members().iter().map(|member| member.id.0).collect()
}

impl Node {
    /// A node whose replica's clock began at `origin`. A server that a peer refuses looks for a leader for as long as `patience`.
    /// `election` is the shortest election timeout.
    pub(super) fn new(
        mut replica: Replica<DirectoryReader, ChaCha8Rng>,
        origin: Instant,
        disk: Disk,
        links: Links,
        leadership: watch::Sender<Leadership>,
        patience: Duration,
        election: Duration,
    ) -> Self {
        replica.compare_clocks();
        let (began_empty, founders) = (!links.book.has_data(), links.book.founders());
        let founding = Founding::at_start(&links.book);
        let noted = refusal_note::load(links.book.directory()).filter(|_| began_empty && !founders.is_empty());
        Self {
            upgrading: Upgrading::new(&replica),
            health: Health::new(election),
            replica,
            origin,
            disk,
            links,
            leadership,
            waiting: BTreeMap::new(),
            last_request: 0,
            transfers: Vec::new(),
            subscribers: Vec::new(),
            membership_index: LogIndex(0),
            was_member: false,
            refusal: noted.map(|reason| (reason, now() + AFTER_REFUSAL + patience)),
            patience,
            began_empty,
            founding,
            addresses_index: 0,
            end: None,
        }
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
        let Some(loss) = self.disk.find_loss().filter(|_| !self.is_removed()) else { return result };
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
        self.look_at_members();
        let raft = self.replica.raft();
        let others = raft.membership().members().iter().map(|member| member.id).filter(|id| *id != raft.id());
        others.for_each(|id| self.links.connect_to(id));
        if self.links.book.is_restored() {
            self.links.book.others_in_file().into_iter().for_each(|id| self.links.connect_to(id));
        }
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
            self.look_for_founders();
            if let Some(End::Failed(problem)) = &self.end {
                return Err(problem.clone());
            }
            let time = clock(self.origin);
            if self.founding.is_none() && self.replica.next_deadline().is_some_and(|deadline| deadline <= time.now) {
                self.replica.step(time, Input::DeadlineReached, &mut outputs);
            }
            self.upgrading.pursue(&mut self.replica, &self.links.book, time);
            self.upgrading.mark_directory(&mut self.replica, time, &mut outputs);
            self.replica.flush(clock(self.origin), &mut outputs);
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
            self.follow_log();
            if long_entry.is_empty()
                && let Some(entry) = self.replica.long_entry()
            {
                long_entry.spawn_blocking(|| entry.apply());
            }
            if long_entry.is_empty() {
                self.subscribers.retain_mut(|it| it.feed(self.replica.raft(), self.replica.machine()));
            }
            self.health.check(&mut self.replica, &mut self.links, || clock(self.origin));
            match (self.is_removed(), &self.end) {
                (true, None) => self.end = Some(End::Removed(now() + LINGER)),
                // An operator has added it again.
                (false, Some(End::Removed(_))) => self.end = None,
                _ => {}
            }
            self.note_leader();
            if self.links.book.has_had_leader() && self.refusal.take().is_some() {
                refusal_note::remove(self.links.book.directory());
            }
            match (&self.end, &self.refusal) {
                (Some(End::Failed(problem)), _) => return Err(problem.clone()),
                (Some(End::At(at)), _) if *at <= now() => return Ok(()),
                (Some(End::Removed(at)), _) if *at <= now() => {
                    info!("removed from the cluster: this server stops, and its directory is no longer needed");
                    self.links.book.set_removed();
                    return Ok(());
                }
                (None, Some((reason, at))) if *at <= now() => {
                    if !self.links.book.has_data() {
                        refusal_note::store(self.links.book.directory(), reason);
                    }
                    return Err(reason.clone());
                }
                _ => {}
            }
        }
    }

    fn deadline(&self) -> Instant {
        let of_replica = match self.founding {
            Some(_) => Some(now() + FOUNDING_LOOK),
            None => self.replica.next_deadline().map(|at| self.origin + Duration::from_nanos(at.0)),
        };
        let of_end = match self.end {
            Some(End::At(at) | End::Removed(at)) => Some(at),
            _ => None,
        };
        let of_refusal = self.refusal.as_ref().map(|(_, at)| *at);
        [of_replica, of_end, of_refusal].into_iter().flatten().fold(self.health.due, Instant::min)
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
                self.links.book.set_batches(self.replica.batches());
                // Not earlier: if a power failure took the first term back, peers would refuse this server for its empty directory.
                if self.replica.raft().term().0 > 0 {
                    self.links.book.set_has_data();
                }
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
            _ if matches!(self.end, Some(End::Failed(_))) => return,
            // Its votes may have been given before, on a directory that it does not have now.
            Event::Received { message: Message::PreVote(_) | Message::RequestVote(_), .. }
                if self.refusal.is_some() || self.founding.is_some() =>
            {
                return;
            }
            Event::Received { from, message } => Input::Receive { from, message },
            Event::Unreachable(peer) => Input::PeerUnreachable { peer },
            Event::IncomingData(from) => return self.replica.note_incoming_data(clock(self.origin).now, from, outputs),
            Event::Asked { request, answer } => {
                Input::Request { id: self.register(Caller::OfRequest(answer)), request }
            }
            Event::Submitted { task, answer } => {
                let id = self.register(Caller::OfTask(answer));
                return self.replica.submit(clock(self.origin), id, 0, task, outputs);
            }
            Event::Forwarded { from, message } => {
                return self.replica.receive_forwarded(clock(self.origin), from, &message, outputs);
            }
            Event::Transfer { to, answer } => {
                self.transfers.push((to, answer));
                Input::TransferLeadership { to }
            }
            Event::TakeSnapshot => Input::TakeSnapshot,
            Event::Refused(reason) => {
                // A server that leads itself finds no other leader, and must not answer clients any more.
                let book = &self.links.book;
                let has_founded = self.began_empty && book.founders() == [self.replica.raft().id().0];
                let patience = if has_founded || book.is_restored() { Duration::ZERO } else { self.patience };
                if self.refusal.as_ref().is_none_or(|(_, at)| now() + patience < *at) {
                    self.refusal = Some((reason, now() + patience));
                }
                return;
            }
            Event::OutOfDate { peer } => return self.end_as_out_of_date(&format!("server {peer}")),
            Event::Found(answer) => return drop(answer.send(self.found())),
            Event::Look(answer) => {
                let (book, founding) = (&self.links.book, self.founding.as_ref());
                let awaited = founding.map_or_else(Vec::new, |founding| founding.awaited(book));
                // The caller may have gone.
                let _ = answer.send(Status::of(&self.replica, book, awaited));
                return;
            }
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
                self.end.get_or_insert(End::At(now() + self.time_to_hand_over()));
                match self.successor() {
                    Some(to) => Input::TransferLeadership { to },
                    None => return,
                }
            }
        };
        self.replica.step(clock(self.origin), input, outputs);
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
                self.membership_index = index;
                self.look_at_members();
            }
            Output::FollowerLostLog { follower } => {
                error!(
                    peer = follower.0,
                    "a follower has lost what it had acknowledged: give it its current directory, or replace it"
                );
            }
            Output::Restored { last } => {
                info!(index = last.index.0, "restored from the leader's snapshot");
                let text = |address: &Bytes| String::from_utf8_lossy(address).into_owned();
                let addresses = self.replica.machine().addresses();
                let addresses = addresses.iter().map(|(server, address)| (*server, text(address))).collect();
                self.links.book.introduce_all(last.index.0, addresses);
                self.links.book.follow_members(last.index.0, ids_of(self.replica.raft().membership()));
            }
            Output::Refused { from, reason } => warn!(peer = from.map(|id| id.0), reason, "refused"),
            Output::Stop(reason) if self.replica.has_lost_log() => {
                self.end_as_out_of_date(&format!("the leader ({reason})"));
            }
            Output::Stop(reason) => {
                let advice =
                    "; remove this server from the cluster, empty its directory, and let it join under a new id";
                self.end = Some(End::Failed(format!("{reason}{advice}")));
            }
        }
    }

    /// `witness` has proved that the cluster has seen a later state of this server.
    fn end_as_out_of_date(&mut self, witness: &str) {
        let book = &self.links.book;
        book.set_out_of_date();
        self.end = Some(End::Failed(out_of_date(book.own(), book.directory(), witness)));
    }

    /// Lets the first election of a new cluster begin, once its time has come.
    fn look_for_founders(&mut self) {
        if let Some(problem) = self.links.book.find_other_founders() {
            self.end = Some(End::Failed(problem));
        }
        self.founding.take_if(|founding| self.refusal.is_none() && founding.is_over(&self.links.book));
    }

    fn found(&mut self) -> Result<&'static str, String> {
        if let Some((reason, _)) = &self.refusal {
            return Err(reason.clone());
        }
        match self.founding.take_if(|founding| matches!(founding, Founding::WaitsForFounders)) {
            Some(_) => Ok("it no longer waits for the other founders"),
            None => Ok("it waits for no founder"),
        }
    }

    /// Notes whether this server has worked with a leader. On an empty directory, its own leadership counts only once the cluster has
    /// other members: it may have lost the data of a cluster that goes on without it. On a restored directory, it does not count
    /// until the new cluster is in use.
    fn note_leader(&self) {
        let (raft, book) = (self.replica.raft(), &self.links.book);
        if book.has_had_leader() || raft.leader().is_none() || book.is_restored() {
            return;
        }
        if self.began_empty && raft.membership().members().len() == 1 {
            book.set_has_founded_alone();
        } else {
            book.set_has_had_leader();
        }
    }

    fn look_at_members(&mut self) {
        let raft = self.replica.raft();
        self.was_member |= raft.membership().role_of(raft.id()).is_some();
    }

    fn is_removed(&self) -> bool {
        let raft = self.replica.raft();
        self.was_member
            && raft.membership().role_of(raft.id()).is_none()
            && self.replica.applied() >= self.membership_index
            && raft.role() != RoleName::Leader
    }

    /// Takes over from the applied log what must be known apart from it: the cluster's identity, addresses and members.
    fn follow_log(&mut self) {
        let (machine, book) = (self.replica.machine(), &self.links.book);
        if let Some(cluster) = machine.cluster()
            && book.cluster() != Some(cluster)
        {
            book.set_cluster(cluster);
            info!(%cluster, "the cluster's identity");
        }
        book.raise_level(machine.level());
        if machine.last_introduction() > self.addresses_index {
            let mut news: Vec<_> =
                machine.introductions().filter(|(index, ..)| *index > self.addresses_index).collect();
            news.sort_unstable();
            for (index, server, address) in news {
                book.introduce(index, server, &String::from_utf8_lossy(address));
            }
            self.addresses_index = machine.last_introduction();
        }
        for (index, members) in self.replica.take_applied_members() {
            self.links.book.follow_members(index.0, ids_of(&members));
        }
    }
}
