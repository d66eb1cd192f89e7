//! One server without clock, network or disk: `raft-core`, the state machine, and the log that makes both durable.
//!
//! A driver tells it what happened and carries out what it asks for, as for [`Raft`]:
//!
//! ```text
//! replica.step(clock, input, &mut outputs)      any number of times, while inputs are there
//! replica.flush(clock, &mut outputs)            then once: commands that wait are proposed, and all that waits for the disk
//!                                               becomes one batch
//! for each output, in order:
//!     Write           carry out the batch; when it is durable: step(Written). There is at most one under way
//!     StoreSnapshot   put the state's bytes in a file; when that is durable: step(SnapshotStored)
//!     Send            put it on the wire
//!     Answer          tell whoever asked
//!     Stop            stop: nothing more will come
//! wait for a message, a request, the disk, or next_deadline()
//! ```
//!
//! Transactions and forwarding have entry points of their own: see [`Replica::submit`].

mod answering;
mod applying;
mod boundary;
mod checking;
mod claims;
#[cfg(test)]
mod clock_tests;
mod clocks;
mod facts;
mod forwarding;
mod remembering;
mod repeating;
mod reports;
mod request;
#[cfg(test)]
mod slow_follower;
mod space;
#[cfg(test)]
mod space_tests;
mod storing;
mod task;
#[cfg(any(test, feature = "test-cluster"))]
#[doc(hidden)]
pub mod test_cluster;
mod ticking;
mod timekeeping;
mod transfers;
mod work_in_progress;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use raft_core::{
    Config, Effect, FatalError, Input as CoreInput, LogIndex, Membership, Persist, ProposalId, Raft, ReadId, RoleName,
    Sequence, SnapshotWrite, Time,
};
use rand_chacha::rand_core::Rng;

use self::answering::Results;
#[doc(hidden)]
pub use self::applying::AppliedEntry;
use self::applying::{Applying, Step};
pub use self::boundary::{Clock, Input, Output};
use self::checking::Checking;
#[doc(hidden)]
pub use self::checking::check_snapshot;
use self::claims::Claims;
use self::forwarding::{Inbox, Outbox};
use self::remembering::UnderWay;
use self::repeating::Repeat;
use self::reports::Echoes;
pub use self::request::{Outcome, Query, QueryAnswer, Request};
use self::space::Space;
#[doc(hidden)]
pub use self::space::{DISK_IS_FULL, growth_of};
pub use self::storing::SnapshotPolicy;
#[doc(hidden)]
pub use self::task::Completion;
use self::task::Read;
pub use self::task::{Notice, Task};
use self::ticking::Ticks;
use self::timekeeping::Timekeeping;
use self::transfers::Transfers;
use crate::bytes::Bytes;
use crate::cluster_name::ClusterName;
use crate::limit_kind::Tally;
use crate::limits::Limit;
use crate::machine::StateMachine;
use crate::registry::ClusterId;
use crate::storage::{Files, Log, Recovered, StorageError};

/// One server.
#[derive(Clone, Debug)]
pub struct Replica<F, R> {
    raft: Raft<Bytes, R>,
    machine: StateMachine,
    log: Log,
    files: F,
    policy: SnapshotPolicy,
    /// Commands that wait for the batch under way: they make up the next one, in one append to each follower.
    proposals: Vec<(ProposalId, Bytes)>,
    proposed_bytes: usize,
    under_way: UnderWay,
    /// What waits for the disk.
    waiting: Vec<Persist<Bytes>>,
    writing: Option<Writing>,
    /// The batch that must be durable before all others.
    repeat: Repeat,
    /// A snapshot was due, and had to wait.
    owes_snapshot: bool,
    transfers: Transfers,
    checking: Checking,
    /// The last entry that the state machine was given. A step of the core may be further already.
    applied: LogIndex,
    /// How many bytes of commands were applied since the last snapshot was begun.
    applied_bytes: u64,
    /// How many bytes the state machine had when the last snapshot was begun.
    snapshot_state_bytes: u64,
    /// How many bytes the log had written then.
    written_at_snapshot: u64,
    /// The bytes of the entries that stay in the log for followers, although the snapshot covers them.
    trailing_bytes: u64,
    /// `None` if the driver does not measure the disk.
    space: Option<Space>,
    /// `None` if the wall clock is taken as it is. Boxed, because every input takes it out and puts it back.
    timekeeping: Option<Box<Timekeeping>>,
    echoes: Echoes,
    applying: Applying,
    results: Results,
    /// The reads under way, by request id.
    reads: BTreeMap<u64, Read>,
    /// The tasks that this server has forwarded. `None` if it forwards none.
    outbox: Option<Outbox>,
    inbox: Inbox,
    claims: Claims,
    ticks: Ticks,
    notices: Vec<Notice>,
    /// The limits for which requests were put off since the driver last asked.
    reached: Tally,
    /// The time of the current input, with the wall time that this server trusts.
    clock: Clock,
    /// The changes of the members that were applied since somebody last asked.
    applied_members: Vec<(LogIndex, Arc<Membership>)>,
    /// Where the log has changed since somebody last asked.
    log_changed_from: Option<LogIndex>,
    fact_printer: Option<fn(&str)>,
    /// Frees what may be as large as all data.
    discard: fn(Box<dyn Send>),
    is_stopped: bool,
    has_lost_log: bool,
    effects: Vec<Effect<Bytes>>,
    inputs: VecDeque<CoreInput<Bytes>>,
}

/// The batch under way.
#[derive(Clone, Copy, Debug)]
enum Writing {
    /// It has the core's writes up to this one.
    UpTo(Sequence),
    /// It only removes files.
    Cleanup,
}

/// Commands that wait for the disk are proposed all the same once they have so many bytes.
const MAX_HELD_BYTES: Limit = Limit::new("limit_of_held_bytes", 1 << 20, 60);
/// A batch ends with the write that reaches this many bytes. The log makes a larger segment for a larger batch.
const MAX_BATCH_BYTES: Limit = Limit::new("limit_of_batch_bytes", 2 << 20, 1);
/// Membership changes are proposals too, and have no answer of the state machine.
const CHANGE: u64 = 1 << 63;
/// The proposal of the cluster's identity: nobody waits for its outcome.
const NAMING: ProposalId = ProposalId(CHANGE - 1);
/// The proposal of an empty transaction (`ticking.rs`).
const TICK: ProposalId = ProposalId(CHANGE - 2);
/// The id of reads that only make the leader send a heartbeat.
const HEARTBEAT: u64 = CHANGE - 3;
/// The proposal of a correction of the log's time (`timekeeping.rs`).
const CORRECTION: ProposalId = ProposalId(CHANGE - 12);
/// The ids of tasks that followers have forwarded have this bit.
const FORWARDED: u64 = 1 << 61;

impl<F: Files, R: Rng> Replica<F, R> {
    /// A server that starts with what its disk holds. `files` reads that disk; what is written is to be seen in it at once.
    ///
    /// # Errors
    /// Where the configuration or the disk makes no sense.
    pub fn new(
        config: &Config,
        policy: SnapshotPolicy,
        recovered: Recovered,
        files: F,
        now: Time,
        rng: R,
    ) -> Result<Self, StorageError> {
        let Recovered { restored, machine, mut log, .. } = recovered;
        let mut raft = Raft::new(config, restored, now, rng).map_err(StorageError::Contradiction)?;
        raft.limit_trailing_bytes(storing::LEAST_TRAILING_BYTES.get());
        raft.check_received_snapshots();
        let applied = raft.last_applied();
        Ok(Self {
            trailing_bytes: storing::trailing_bytes(&raft),
            raft,
            snapshot_state_bytes: machine.size_bytes(),
            machine,
            repeat: Repeat::of(log.take_unproven(), now),
            log,
            files,
            policy,
            proposals: Vec::new(),
            proposed_bytes: 0,
            under_way: UnderWay::default(),
            waiting: Vec::new(),
            writing: None,
            owes_snapshot: false,
            transfers: Transfers::default(),
            checking: Checking::default(),
            applied,
            applied_bytes: 0,
            written_at_snapshot: 0,
            space: None,
            timekeeping: None,
            echoes: Echoes::new(),
            applying: Applying::default(),
            results: Results::default(),
            outbox: None,
            inbox: Inbox::default(),
            claims: Claims::default(),
            ticks: Ticks::default(),
            notices: Vec::new(),
            reached: Tally::default(),
            clock: Clock { now, wall_ms: 0 },
            reads: BTreeMap::new(),
            applied_members: Vec::new(),
            log_changed_from: None,
            fact_printer: None,
            discard: drop,
            is_stopped: false,
            has_lost_log: false,
            effects: Vec::new(),
            inputs: VecDeque::new(),
        })
    }

    /// Takes one input and appends what is to be done. Nothing is written, and commands are not proposed, before
    /// [`flush`](Self::flush).
    pub fn step(&mut self, clock: Clock, input: Input, outputs: &mut Vec<Output>) {
        if self.is_stopped || self.withholds(&input) {
            return;
        }
        self.set_clock(clock);
        if self.lacks_room_for(&input) {
            return;
        }
        if let Some(input) = self.core_input(input, outputs) {
            self.step_all(clock.now, input, outputs);
        }
    }

    /// From now on, `discard` gets the keys that a command has flushed, and a state that a snapshot has replaced.
    /// Freeing them takes long, so a server does that on another thread.
    pub fn discard_with(&mut self, discard: fn(Box<dyn Send>)) {
        self.discard = discard;
    }

    /// Takes the news that a long message of a peer is arriving: see [`Raft::note_incoming_data`].
    #[doc(hidden)]
    pub fn note_incoming_data(&mut self, now: Time, from: raft_core::NodeId, outputs: &mut Vec<Output>) {
        let mut effects = Vec::new();
        self.raft.note_incoming_data(now, from, &mut effects);
        effects.into_iter().for_each(|effect| self.carry_out(effect, outputs));
    }

    /// See [`Raft::abstain`].
    pub(crate) fn abstain(&mut self, now: Time, abstains: bool, outputs: &mut Vec<Output>) {
        let mut effects = Vec::new();
        self.raft.abstain(now, abstains, &mut effects);
        effects.into_iter().for_each(|effect| self.carry_out(effect, outputs));
    }

    /// Steps the core with `input`, and then with the inputs that its effects cause.
    fn step_all(&mut self, now: Time, input: CoreInput<Bytes>, outputs: &mut Vec<Output>) {
        let mut next = Some(input);
        while let Some(input) = next {
            self.step_core(now, input, outputs);
            next = self.inputs.pop_front();
        }
        self.forget_results();
    }

    /// Proposes an identity for the cluster, for a leader whose cluster has none. All members must run a version that knows
    /// such an entry. Nothing tells how it ended: ask again if [`StateMachine::cluster`] stays empty.
    pub fn name_cluster(&mut self, cluster: ClusterId) {
        if !self.is_stopped && self.machine.cluster().is_none() {
            self.proposals.push((NAMING, ClusterName(cluster).encode()));
        }
    }

    /// Begins a batch of all that waits for the disk, and of the commands that came meanwhile, unless one is under way.
    pub fn flush(&mut self, clock: Clock, outputs: &mut Vec<Output>) {
        self.set_clock(clock);
        self.tick_if_due(clock);
        self.resume_unclaimed(outputs);
        let is_full = MAX_HELD_BYTES.is_reached_by(self.proposed_bytes as u64);
        // No command is applied before the current batch is durable, so holding it costs no time. A follower refuses at once.
        // Commands wait only for a write of the core, which hands over its leadership if that write hangs.
        let is_core_writing = matches!(self.writing, Some(Writing::UpTo(_)));
        if !is_core_writing || is_full || self.raft.role() != RoleName::Leader {
            self.propose(clock.now, outputs);
        }
        self.hand_over_if_full(outputs);
        self.flush_outbox(outputs);
        if self.is_stopped || self.repeat_last_batch(outputs) {
            return;
        }
        self.take_owed_snapshot(outputs);
        self.take_snapshot_if_large(outputs);
        if self.writing.is_some() {
            return;
        }
        let count = count_up_to(&MAX_BATCH_BYTES, self.waiting.iter().map(storing::data_bytes));
        let Some(last) = self.waiting[..count].last() else { return self.remove_unused_snapshots(outputs) };
        self.writing = Some(Writing::UpTo(last.sequence));
        let sent = self.sent_snapshots();
        let batch = self.log.batch(&self.waiting[..count], |id| sent.contains(&id));
        self.waiting.drain(..count);
        match batch {
            Ok(batch) => outputs.push(Output::Write(batch)),
            Err(problem) => self.stop(format!("the snapshot that the leader sent: {problem}"), outputs),
        }
    }

    /// Whether the last message of a peer may have been dropped, as if it were lost: at the start, or on a full disk.
    #[doc(hidden)]
    pub fn may_have_dropped(&self) -> bool {
        !matches!(self.repeat, Repeat::Done) || self.has_refused_for_room()
    }

    /// Proposes all commands that wait.
    fn propose(&mut self, now: Time, outputs: &mut Vec<Output>) {
        self.proposed_bytes = 0;
        // Many large commands become several writes, which need not go into one batch.
        while !self.is_stopped && !self.proposals.is_empty() {
            let count = count_up_to(&MAX_HELD_BYTES, self.proposals.iter().map(|(_, command)| command.len()));
            let rest = self.proposals.split_off(count);
            let proposals = std::mem::replace(&mut self.proposals, rest);
            self.results.note_proposed(self.raft.term(), proposals.len());
            self.step_all(now, CoreInput::ProposeAll { proposals }, outputs);
        }
    }

    /// Translates an input for the core. `None` if the core need not know of it.
    fn core_input(&mut self, input: Input, outputs: &mut Vec<Output>) -> Option<CoreInput<Bytes>> {
        Some(match input {
            Input::Receive { from, message } => CoreInput::Receive { from, message },
            Input::Request { id, request: Request::Command { stamp, trace, operation } } => {
                self.hold_proposal(id, trace, Task::Command(stamp, operation), outputs);
                return None;
            }
            Input::Request { id, request: Request::Read { query, mode } } => {
                self.reads.insert(id, Read::Query(query));
                CoreInput::Read { id: ReadId(id), mode }
            }
            Input::Request { id, request: Request::ChangeMembership(changes) } => {
                CoreInput::ChangeMembership { id: ProposalId(id | CHANGE), changes }
            }
            Input::TransferLeadership { to } => CoreInput::TransferLeadership { to },
            Input::TakeSnapshot => {
                self.take_snapshot(outputs);
                return None;
            }
            Input::Written => match self.writing.take()? {
                Writing::UpTo(sequence) => CoreInput::Persisted { sequence },
                Writing::Cleanup => return None,
            },
            Input::SnapshotStored { last, size, checksum } => return self.snapshot_stored(last, size, checksum),
            Input::PeerUnreachable { peer } => {
                self.outbox.iter_mut().for_each(|outbox| outbox.note_unreachable(self.clock.now, peer));
                self.space.iter_mut().for_each(|space| space.forget(peer));
                CoreInput::PeerUnreachable { peer }
            }
            Input::DeadlineReached => CoreInput::DeadlineReached,
        })
    }

    fn step_core(&mut self, now: Time, input: CoreInput<Bytes>, outputs: &mut Vec<Output>) {
        let from = match &input {
            CoreInput::Receive { from, .. } => Some(*from),
            _ => None,
        };
        let mut effects = std::mem::take(&mut self.effects);
        if let Err(error) = self.raft.step(now, input, &mut effects) {
            outputs.push(Output::Refused { from, reason: error.to_string() });
        }
        for effect in effects.drain(..) {
            self.carry_out(effect, outputs);
        }
        self.effects = effects;
        self.check_received_snapshot(now, outputs);
    }

    fn carry_out(&mut self, effect: Effect<Bytes>, outputs: &mut Vec<Output>) {
        self.print_facts_of(&effect);
        match effect {
            Effect::Persist(write) => {
                self.note_log_change(&write);
                if write.snapshot.is_some() {
                    self.trailing_bytes = storing::trailing_bytes(&self.raft);
                }
                self.checking.is_outdated |= matches!(write.snapshot.as_deref(), Some(SnapshotWrite::Chunk { .. }));
                self.waiting.push(write);
            }
            Effect::Send { to, message } => outputs.push(Output::Send { to, message }),
            Effect::Apply { first, last } => self.apply(first, last, outputs),
            Effect::RestoreSnapshot(snapshot) => {
                self.apply_all_now(outputs);
                self.restore(&snapshot, outputs);
            }
            Effect::LoadSnapshotChunk { to, snapshot, offset, length } => {
                let data = self.load(to, snapshot, offset, length);
                self.inputs.push_back(CoreInput::SnapshotChunkLoaded { to, snapshot, offset, data });
            }
            Effect::ProposalOutcome { id, outcome } => self.take_step(Step::EndProposal(id, outcome), outputs),
            Effect::ReadOutcome { id, outcome } => self.take_step(Step::EndRead(id.0, outcome), outputs),
            Effect::TransferOutcome { to, outcome } => outputs.push(Output::TransferEnded { to, outcome }),
            Effect::RoleChanged { term, role, leader } => outputs.push(Output::RoleChanged { term, role, leader }),
            Effect::MembershipChanged { index, membership } => {
                outputs.push(Output::MembershipChanged { index, membership });
            }
            Effect::FollowerLostLog { follower, .. } => outputs.push(Output::FollowerLostLog { follower }),
            Effect::Fatal(error) => {
                self.has_lost_log |= matches!(error, FatalError::LogLost { .. });
                self.stop(error.to_string(), outputs);
            }
        }
    }

    fn note_log_change(&mut self, write: &Persist<Bytes>) {
        let installed = match write.snapshot.as_deref() {
            Some(SnapshotWrite::Chunk { snapshot, is_complete: true, .. }) => Some(snapshot.last.index.next()),
            _ => None,
        };
        let changed = write.log.as_ref().map(|log| log.first);
        self.log_changed_from = earlier(self.log_changed_from, earlier(installed, changed));
    }

    fn stop(&mut self, reason: String, outputs: &mut Vec<Output>) {
        self.is_stopped = true;
        outputs.push(Output::Stop(reason));
    }

    /// When to step with [`Input::DeadlineReached`] if nothing happens first.
    pub fn next_deadline(&self) -> Option<Time> {
        match self.repeat {
            Repeat::Due { since, .. } => Some(since),
            Repeat::UnderWay => None,
            Repeat::Done if self.is_stopped => self.raft.next_deadline(),
            Repeat::Done => {
                let of_outbox = self.outbox.as_ref().and_then(Outbox::next_deadline);
                let of_tasks = earlier(of_outbox, self.claims.next_deadline());
                earlier(earlier(self.raft.next_deadline(), self.ticks.due), of_tasks)
            }
        }
    }

    /// True if this server has stopped because a leader has its acknowledgement of entries that its disk lacks.
    pub fn has_lost_log(&self) -> bool {
        self.has_lost_log
    }

    /// The core.
    pub fn raft(&self) -> &Raft<Bytes, R> {
        &self.raft
    }

    /// How many batches its log has had, the one under way included.
    pub fn batches(&self) -> u64 {
        self.log.batches()
    }

    /// The state machine, as far as the log has been applied.
    pub fn machine(&self) -> &StateMachine {
        &self.machine
    }

    /// The changes of the members that were applied since this was asked before, each with the index of its entry. Several that are
    /// applied together are all there, while [`Output::MembershipChanged`] tells the last.
    pub fn take_applied_members(&mut self) -> Vec<(LogIndex, Arc<Membership>)> {
        std::mem::take(&mut self.applied_members)
    }

    /// The lowest index at which the log has changed since this was asked before.
    pub fn take_log_change(&mut self) -> Option<LogIndex> {
        self.log_changed_from.take()
    }

    /// The files that it reads.
    pub fn files_mut(&mut self) -> &mut F {
        &mut self.files
    }

    /// Whether anything waits for the disk, or is under way to it.
    pub fn is_writing(&self) -> bool {
        !matches!(self.repeat, Repeat::Done) || self.writing.is_some() || !self.waiting.is_empty()
    }
}

/// The lower of two values, or the only one.
fn earlier<T: Ord>(a: Option<T>, b: Option<T>) -> Option<T> {
    match (a, b) {
        (Some(a), Some(b)) => Some(a.min(b)),
        (a, b) => a.or(b),
    }
}

/// How many of the first items it takes to reach `bytes`, or all of them.
fn count_up_to(bytes: &Limit, sizes: impl Iterator<Item = usize>) -> usize {
    let mut sum = 0;
    let is_needed = |size: &usize| {
        let is_needed = !bytes.is_reached_by(sum as u64);
        sum += size;
        is_needed
    };
    sizes.take_while(is_needed).count()
}
