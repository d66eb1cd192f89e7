//! The subject `raft-core`: the Raft of this project, with the key-value map as its state machine.

mod audit;
mod disk;
mod disk_handovers;
mod expectations;
mod explored;
mod features;
mod habits;
mod ids;
mod leftovers;
mod limits;
mod members;
mod messages;
mod open_proposals;
mod plans;
mod refusals;
mod settings;
mod shadow;
mod snapshot;
mod snapshot_rate;

use std::collections::VecDeque;
use std::sync::Arc;

use raft_core::{
    Effect, FatalError, Input as CoreInput, LogIndex, Message, Payload, Persist, ProposalOutcome, Raft, ReadMode,
    ReadOutcome, RejectReason, RoleName, Sequence, Snapshot, SnapshotWrite, Time,
};
use sim::checkers::About;
use sim::linearizability::{Access, Outcome};
use sim::{
    AppliedDigest, Choice, Claim, Input, LeadershipMessage, LogEntry, Membership, NodeId, NodeSet, Observation,
    Operation, Options, Outputs, RequestId, Response, Setup, Silence, Subject,
};

use self::audit::Audit;
use self::disk::identify;
pub use self::disk::{RaftDisk, Write};
use self::features::Feature;
use self::habits::Habits;
use self::ids::{OPERATION, proposal_id, read_id, request_id};
use self::messages::{follows_leader_of, over_limit};
pub use self::settings::Settings;
use self::snapshot::{SnapshotStore, TakenSnapshot, restore};
// The crate `scenarios` needs these for `explore` and for the subject `kvstore`.
#[doc(hidden)]
pub use self::{
    disk::term_and_vote,
    explored::explored_settings,
    ids::{core_id, sim_id, sim_role},
    leftovers::{WORK_IN_PROGRESS, work_in_progress},
    members::{changes_between, membership},
    messages::{binding_term, claim_in, describe_message, says_of_leader},
    plans::snapshot_catch_up_ns,
};
use crate::kv::{Answer, Command, Map, ReadPath, Value, Verb};

/// A simulated server: the core, and the map that its log builds.
#[derive(Clone, Debug)]
pub struct RaftCore {
    raft: Raft<Command, Choice>,
    map: Map,
    applied: AppliedDigest,
    /// The answers to the commands that were applied last. The first answers the entry at `answers_from`.
    answers: Vec<Answer>,
    answers_from: LogIndex,
    /// The reads that the core has not finished, with their keys.
    reads: Vec<(RequestId, i64)>,
    /// The bytes of the snapshots that this node has.
    snapshots: SnapshotStore,
    /// What has arrived so far of a snapshot from the leader.
    staged: Vec<u8>,
    /// For encoding snapshots. Empty between steps.
    buffer: Vec<u8>,
    /// A snapshot is taken after this many entries. `None`: never.
    snapshot_every: Option<u64>,
    /// So many entries stay in the log then.
    trailing_entries: u64,
    /// It may ignore vote requests.
    is_sticky: bool,
    /// A snapshot that this node took, until the core has recorded it.
    new_snapshot: Option<Arc<TakenSnapshot>>,
    /// While the disk writes `new_snapshot`: the last write of the core before it.
    write_before_snapshot: Option<Sequence>,
    /// The last write that the core requested.
    last_asked: Sequence,
    /// The last write of the core that is durable. Writes complete in order.
    last_durable: Sequence,
    /// New voters join as learners, and are promoted once they have caught up.
    promotes: bool,
    /// The disk has lost durable entries. Then the core is right to stop when the leader notices.
    has_lost_entries: bool,
    /// The core has stopped for that reason, and this node does nothing any more.
    has_stopped: bool,
    /// The first index at which the log has changed since the simulator last looked.
    log_changed_from: Option<LogIndex>,
    /// The core's membership, in the simulator's type.
    membership: Membership,
    features: features::FeatureTracker,
    habits: Habits,
    /// The invalid settings that the core has accepted at its start, until they are reported.
    wrong_start: Option<String>,
    audit: Option<Box<Audit>>,
    /// Effects of the current step that are still to be carried out, the next one last.
    effects: Vec<Effect<Command>>,
    /// Inputs that result from carrying out effects. The core gets them within the same step.
    inputs: VecDeque<CoreInput<Command>>,
}

impl raft_core::Command for Command {
    fn size_bytes(&self) -> usize {
        size_of::<Self>()
    }
}

impl Subject for RaftCore {
    type Settings = Settings;
    type Message = Message<Command>;
    type Command = Command;
    type Answer = Answer;
    type Disk = RaftDisk;

    const NAME: &'static str = "raft-core";
    const MESSAGE_KINDS: &'static [&'static str] = Message::<Command>::KINDS;
    const FEATURES: &'static [&'static str] = Feature::NAMES;
    const MARKS: &'static [&'static str] = Feature::MARKS;
    const APPLIES_ONLY_DURABLE: bool = true;
    const ONLY_MEMBERS_CAMPAIGN: bool = true;
    const ENDS_REQUESTS: bool = true;
    const PACED: bool = true;
    const READS_WHEN_IDLE: bool = true;
    const PROGRESSES_UNDER_LOAD: bool = true;
    const HAS_LIMITS: bool = true;
    const CHECKERS: &'static [About] = audit::CHECKERS;
    const OPTIONS: Options = Options::new().empty_when_idle(&WORK_IN_PROGRESS);

    fn start(setup: Setup<'_, Settings>, disk: &RaftDisk) -> Result<Self, String> {
        super::check_timeouts(setup.settings.election_timeout_ms, setup.settings.heartbeat_ms)?;
        disk.check()?;
        let config = setup.settings.config(&setup);
        let mut restored = disk.restored();
        let mut habits = Habits::draw(&setup, &mut restored);
        let wrong_start = habits.errs().then(|| refusals::check_start(&config, &restored, &setup.jitter)).flatten();
        let audit = Audit::draw(&setup, &config, &restored);
        let raft = Raft::new(&config, restored, Time(setup.now_ns), setup.jitter).map_err(|error| error.to_string())?;
        let mut snapshots = SnapshotStore::default();
        let (mut map, mut applied) = Default::default();
        if let Some((snapshot, bytes)) = disk.snapshot() {
            (map, applied) = restore(snapshot, bytes)?;
            snapshots.put(snapshot.id(), bytes.clone());
        }
        Ok(Self {
            membership: membership(raft.membership()),
            features: features::FeatureTracker::new(&config, &raft),
            raft,
            map,
            applied,
            answers: Vec::new(),
            answers_from: LogIndex(0),
            reads: Vec::new(),
            snapshots,
            staged: disk.staged_bytes().to_vec(),
            buffer: Vec::new(),
            snapshot_every: setup.settings.snapshot_every(setup.node),
            trailing_entries: config.trailing_entries,
            is_sticky: config.check_quorum,
            new_snapshot: None,
            write_before_snapshot: None,
            last_asked: Sequence(0),
            last_durable: Sequence(0),
            promotes: setup.settings.promotes,
            has_lost_entries: disk.has_lost_entries(),
            has_stopped: false,
            log_changed_from: None,
            habits,
            wrong_start,
            audit: Some(audit?),
            effects: Vec::new(),
            inputs: VecDeque::new(),
        })
    }

    fn after_start(&mut self, _: u64, out: &mut impl Outputs<Self>) {
        self.audit.take_if(|_| !Audit::is_needed(out));
        if let Some(problem) = self.wrong_start.take() {
            out.violate(refusals::REFUSALS.name, problem);
        }
    }

    #[inline(always)]
    fn step(&mut self, now_ns: u64, input: Input<Self>, out: &mut impl Outputs<Self>) {
        if self.has_stopped {
            return;
        }
        // Not in the step that applied the last entry: the checkers must see an entry before compaction removes it.
        if !matches!(input, Input::Written) && self.is_snapshot_due() && self.new_snapshot.is_none() {
            self.take_snapshot(out);
        }
        // Most inputs are messages. The `Option` of `core_input` would make the compiler copy them field by field.
        if let Input::Receive { from, message } = input {
            binding_term(&message, self.is_sticky).inspect(|term| out.hears_term(*term));
            self.step_core(Time(now_ns), CoreInput::Receive { from: core_id(from), message }, out);
            return;
        }
        if matches!(input, Input::Written | Input::DeadlineReached)
            && let Some(batch) = self.habits.take_batch()
        {
            self.inputs.push_back(batch);
        }
        if matches!(input, Input::DeadlineReached) {
            self.habits.hint(&self.raft, self.last_durable, &mut self.inputs);
            if self.habits.errs() {
                refusals::check(&mut self.raft, Time(now_ns), self.last_asked, out);
            }
        }
        match self.core_input(input) {
            Some(input) => self.step_core(Time(now_ns), input, out),
            None => self.step_again(Time(now_ns), out),
        }
    }

    fn simpler_settings(settings: &Settings) -> Vec<Settings> {
        settings.simpler()
    }

    fn upgraded(settings: &Settings, node: NodeId, choice: &mut Choice) -> Option<Settings> {
        Some(settings.upgraded(node, choice))
    }

    /// Leases rest on clocks that drift little.
    fn trusts_clocks(settings: &Settings) -> bool {
        settings.lease_clock_drift_ppm.is_some()
    }

    #[inline]
    fn deadline_ns(&self) -> Option<u64> {
        self.raft.next_deadline().map(|deadline| deadline.0)
    }

    fn message_kind(message: &Self::Message) -> u8 {
        message.kind()
    }

    fn draw_command(settings: &Settings, client: u16, number: u32, choice: &mut Choice) -> Command {
        let key = choice.below(settings.keys) as i64;
        let request = RequestId { client, number };
        let verb = match choice.below(8) {
            0..=2 => Verb::Insert(Value::of_request(request)),
            3 => Verb::Update(Value::of_request(request)),
            4 => Verb::Delete,
            5 | 6 if settings.reads => Verb::Read(ReadPath::ReadIndex),
            7 if settings.reads => Verb::Read(ReadPath::Lease),
            _ => Verb::View,
        };
        let command = Command { request, key, verb, is_in_session: false };
        if settings.sessions { in_session(command, choice) } else { command }
    }

    fn command_digest(command: &Command) -> u64 {
        command.digest()
    }

    fn access(command: &Command) -> Option<Access> {
        Some(command.access())
    }

    fn outcome(answer: &Answer) -> Option<Outcome> {
        answer.outcome()
    }

    fn takes_effect_once(command: &Command) -> bool {
        command.is_in_session
    }

    fn describe(message: &Self::Message) -> String {
        describe_message(message)
    }

    #[inline]
    fn claim(from: NodeId, to: NodeId, message: &Self::Message) -> Option<Claim> {
        claim_in(from, to, message)
    }

    fn silence(settings: &Settings, node: NodeId) -> Option<Silence> {
        settings.check_quorum.contains(node).then(|| Silence {
            for_ns: settings.election_timeout_ms.0 * 1_000_000,
            outlives_restart: settings.lease_clock_drift_ppm.is_some(),
        })
    }

    fn asks_first(settings: &Settings, node: NodeId) -> bool {
        settings.pre_vote.contains(node)
    }

    fn patience_ns(settings: &Settings, node: NodeId) -> Option<u64> {
        settings.check_quorum_timeout_ns(node)
    }

    fn election_timeout_ns(settings: &Settings, _: NodeId) -> Option<(u64, u64)> {
        let (shortest_ms, longest_ms) = settings.election_timeout_ms;
        Some((shortest_ms * 1_000_000, longest_ms * 1_000_000))
    }

    fn heartbeat_ns(settings: &Settings, _: NodeId) -> Option<u64> {
        Some(settings.heartbeat_ms * 1_000_000)
    }

    fn is_bounded(settings: &Settings) -> bool {
        settings.snapshots.is_some()
    }

    fn sizes(&self) -> Vec<(&'static str, u64)> {
        work_in_progress(&self.raft, self.trailing_entries)
    }

    #[inline]
    fn says_of_leader(message: &Self::Message) -> Option<LeadershipMessage> {
        says_of_leader(message)
    }

    #[inline]
    fn follows_leader_of(message: &Self::Message) -> Option<u64> {
        follows_leader_of(message)
    }

    #[inline]
    fn over_limit(settings: &Settings, message: &Self::Message) -> Option<String> {
        over_limit(settings.append, message)
    }

    fn is_confirmed_read(command: &Command) -> bool {
        command.verb == Verb::Read(ReadPath::ReadIndex)
    }

    fn state_digest(&self) -> Option<u64> {
        self.digest_at_snapshot()
    }

    #[inline]
    fn observe(&mut self) -> Option<Observation> {
        Some(Observation {
            term_and_vote: term_and_vote(self.raft.term(), self.raft.voted_for()),
            role: sim_role(self.raft.role()),
            commit_index: self.raft.commit_index().0,
            applied_index: self.raft.last_applied().0,
            applied: Some(self.applied),
            last_index: self.raft.log().last_index().0,
            log_changed_from: self.log_changed_from.take().map(|index| index.0),
            snapshot_index: self.raft.log().base().index.0,
            membership: Some(self.membership),
        })
    }

    #[inline]
    fn log_entry(&self, index: u64) -> Option<LogEntry> {
        self.raft.log().entry(LogIndex(index)).map(identify)
    }

    fn log_membership(&self, index: u64) -> Option<Membership> {
        match &self.raft.log().entry(LogIndex(index))?.payload {
            Payload::Membership(members) => Some(membership(members)),
            Payload::Noop | Payload::Command(_) => None,
        }
    }

    fn snapshot_term(&self) -> Option<u64> {
        Some(self.raft.log().base().term.0)
    }

    fn lease_vouchers(&self, now_ns: u64) -> NodeSet {
        self.raft.lease_vouchers(Time(now_ns)).into_iter().map(sim_id).fold(NodeSet::default(), NodeSet::with)
    }

    fn observe_progress(&self) -> impl Iterator<Item = (NodeId, u64, u64)> {
        self.raft.progress().map(|(id, progress)| (sim_id(id), progress.match_index().0, progress.next_index().0))
    }
}

impl RaftCore {
    /// Translates an input of the simulator to one of the core. `None` if the core need not know of it.
    #[inline(always)]
    fn core_input(&mut self, input: Input<Self>) -> Option<CoreInput<Command>> {
        Some(match input {
            Input::Receive { from, message } => CoreInput::Receive { from: core_id(from), message },
            Input::Request { id, command } => match command.verb {
                Verb::Read(path) => {
                    self.reads.push((id, command.key));
                    CoreInput::Read { id: read_id(id), mode: read_mode(path) }
                }
                _ => return self.habits.propose(proposal_id(id), command, self.last_durable < self.last_asked),
            },
            Input::Operate { operation: Operation::TransferLeadership { to } } => {
                CoreInput::TransferLeadership { to: core_id(to) }
            }
            Input::Operate { operation: Operation::ChangeMembership { voters, learners } } => {
                CoreInput::ChangeMembership {
                    id: OPERATION,
                    changes: changes_between(self.raft.membership(), voters, learners, self.promotes),
                }
            }
            Input::Written => return self.written(),
            Input::DeadlineReached => CoreInput::DeadlineReached,
        })
    }

    /// The oldest write is durable. Returns the input that tells the core so.
    fn written(&mut self) -> Option<CoreInput<Command>> {
        if self.write_before_snapshot.take_if(|before| *before == self.last_durable).is_none() {
            self.last_durable.0 += 1;
            return Some(CoreInput::Persisted { sequence: self.last_durable });
        }
        // A snapshot from the leader may have replaced it in the meantime.
        let latest = self.raft.snapshot().map(|latest| latest.last.index);
        self.new_snapshot.take_if(|taken| latest.is_some_and(|latest| latest >= taken.last_index));
        let taken = self.new_snapshot.as_ref()?;
        let (size, checksum) = (taken.bytes.len() as u64, snapshot::checksum(&taken.bytes));
        Some(CoreInput::SnapshotTaken { last_index: taken.last_index, size, checksum })
    }

    /// Gives an input to the core, and carries out all effects.
    #[inline(always)]
    fn step_core(&mut self, now: Time, input: CoreInput<Command>, out: &mut impl Outputs<Self>) {
        self.features.on_input(&self.raft, &input);
        let stepped = match &mut self.audit {
            None => self.raft.step(now, input, &mut self.effects),
            Some(audit) => audit.step(&mut self.raft, now, input, &mut self.effects, out),
        };
        if let Err(error) = stepped {
            out.refuse(error.to_string());
        }
        if !self.effects.is_empty() || !self.inputs.is_empty() {
            self.carry_out_effects(now, out);
        }
    }

    /// Carries out the effects of a step in order, and gives the core the inputs that result from them.
    #[inline(never)]
    fn carry_out_effects(&mut self, now: Time, out: &mut impl Outputs<Self>) {
        // Effects are popped from the end. That is faster than `drain` for the one or two effects of most steps.
        self.effects.reverse();
        while let Some(effect) = self.effects.last() {
            // Before the effect is popped: a reference to the popped effect would cost a copy.
            if !self.features.is_common(effect) {
                self.features.on_rare_effect(&self.raft, effect, self.last_durable < self.last_asked, out);
            }
            match self.effects.pop() {
                Some(Effect::Send { to, message }) => out.send(sim_id(to), message),
                Some(Effect::Persist(write)) => self.persist(write, out),
                Some(Effect::Apply { first, last }) => self.apply(first, last),
                Some(effect) => self.carry_out_rare_effect(effect, out),
                None => {}
            }
        }
        if !self.inputs.is_empty() {
            self.step_again(now, out);
        }
    }

    /// Gives the core an input that resulted from carrying out an effect.
    #[cold]
    fn step_again(&mut self, now: Time, out: &mut impl Outputs<Self>) {
        let Some(input) = self.inputs.pop_front().filter(|_| !self.has_stopped) else { return };
        self.step_core(now, input, out);
    }

    /// Carries out the effects that occur seldom. They are apart to keep `carry_out_effects` fast.
    #[inline(never)]
    fn carry_out_rare_effect(&mut self, effect: Effect<Command>, out: &mut impl Outputs<Self>) {
        match effect {
            Effect::Send { .. } | Effect::Persist(_) | Effect::Apply { .. } => {}
            Effect::RestoreSnapshot(snapshot) => self.restore(&snapshot, out),
            Effect::LoadSnapshotChunk { to, snapshot, offset, length } => {
                let data = self
                    .snapshots
                    .read(snapshot, offset, length)
                    .filter(|_| !self.habits.has_lost(&self.raft, snapshot));
                let loaded = CoreInput::SnapshotChunkLoaded { to, snapshot, offset, data };
                self.inputs.extend(self.habits.load(to, snapshot, loaded).into_iter().flatten());
            }
            Effect::ProposalOutcome { id: OPERATION, .. } | Effect::TransferOutcome { .. } => out.end_operation(),
            Effect::ProposalOutcome { id, outcome } => match self.response(outcome) {
                Some(response) => out.respond(request_id(id.0), response),
                None => out.give_up(request_id(id.0)),
            },
            Effect::ReadOutcome { id, outcome } => self.end_read(request_id(id.0), outcome, out),
            // The follower will stop. If its disk has not lost entries, that is reported as a crash.
            Effect::FollowerLostLog { .. } => {}
            Effect::Fatal(FatalError::LogLost { .. }) if self.has_lost_entries => self.has_stopped = true,
            Effect::Fatal(error) => out.stop(error.to_string()),
            Effect::MembershipChanged { membership: members, .. } => self.membership = membership(&members),
            Effect::RoleChanged { .. } => {}
        }
    }

    #[inline]
    fn persist(&mut self, write: Persist<Command>, out: &mut impl Outputs<Self>) {
        let mut changed_from = write.log.as_ref().map(|log| log.first);
        if let Some(snapshot) = &write.snapshot {
            changed_from = self.persist_snapshot(snapshot).or(changed_from);
        }
        if let Some(first) = changed_from {
            self.log_changed_from = Some(self.log_changed_from.map_or(first, |from| from.min(first)));
        }
        self.last_asked = write.sequence;
        out.write(Write::Persist(write));
    }

    /// Keeps the bytes of a snapshot that the core records. Returns the first log index after it, if it replaces the
    /// log.
    #[cold]
    fn persist_snapshot(&mut self, write: &SnapshotWrite) -> Option<LogIndex> {
        match write {
            SnapshotWrite::Taken { snapshot, .. } => {
                if let Some(taken) = self.new_snapshot.take() {
                    self.keep_snapshot(snapshot, taken.bytes.clone());
                }
                None
            }
            SnapshotWrite::Chunk { snapshot, offset, data, is_complete } => {
                self.staged.truncate(*offset as usize);
                self.staged.extend_from_slice(data);
                is_complete.then(|| {
                    let bytes = std::mem::take(&mut self.staged);
                    self.keep_snapshot(snapshot, bytes.into());
                    snapshot.last.index.next()
                })
            }
        }
    }

    fn keep_snapshot(&mut self, snapshot: &Snapshot, bytes: Arc<[u8]>) {
        self.snapshots.put(snapshot.id(), bytes);
        self.snapshots.drop_unneeded(|id| self.raft.snapshots_in_use().any(|used| used == id));
    }

    /// Applies committed entries to the map, and keeps the answers for [`response`](Self::response).
    #[inline]
    fn apply(&mut self, first: LogIndex, last: LogIndex) {
        self.answers.clear();
        self.answers_from = first;
        for entry in self.raft.log().slice(first..=last) {
            self.applied.give(identify(entry).digest);
            self.answers.push(match &entry.payload {
                Payload::Command(command) => self.map.apply(command),
                Payload::Noop | Payload::Membership(_) => Answer::Done,
            });
        }
    }

    /// Replaces the state machine by that of a snapshot from the leader.
    fn restore(&mut self, snapshot: &Snapshot, out: &mut impl Outputs<Self>) {
        let id = snapshot.id();
        let bytes = self.snapshots.read(id, 0, id.size);
        let restored = bytes.ok_or_else(|| "its bytes are gone".to_owned()).and_then(|bytes| restore(snapshot, &bytes));
        match restored {
            Ok((map, applied)) => {
                (self.map, self.applied) = (map, applied);
                self.answers.clear();
            }
            Err(problem) => out.stop(problem),
        }
    }

    /// Answers a client's read, now that the core has finished it.
    fn end_read(&mut self, id: RequestId, outcome: ReadOutcome, out: &mut impl Outputs<Self>) {
        let Some(place) = self.reads.iter().position(|(read, _)| *read == id) else { return };
        let (_, key) = self.reads.swap_remove(place);
        let response = match outcome {
            ReadOutcome::Ready { .. } => Response::Done { answer: self.map.look_up(key), index: None },
            ReadOutcome::NotLeader { leader } => Response::NotLeader { leader: leader.map(sim_id) },
            _ => Response::NoEffect,
        };
        out.respond(id, response);
    }

    /// Whether the session has moved on, so that the answer to the command at `index` is no longer known.
    fn has_forgotten(&self, index: LogIndex) -> bool {
        let place = index.0.checked_sub(self.answers_from.0);
        place.and_then(|place| self.answers.get(place as usize)) == Some(&Answer::Forgotten)
    }

    /// The reply to a client. `None` if this node does not know what became of the command.
    fn response(&self, outcome: ProposalOutcome) -> Option<Response<Answer>> {
        Some(match outcome {
            ProposalOutcome::Committed { index, .. } if self.has_forgotten(index) => return None,
            ProposalOutcome::Committed { index, .. } => {
                // The core has the entry applied right before this, so its answer is among the last.
                let place = index.0.checked_sub(self.answers_from.0)?;
                Response::Done { answer: *self.answers.get(place as usize)?, index: Some(index.0) }
            }
            ProposalOutcome::Rejected(RejectReason::NotLeader { leader }) => {
                Response::NotLeader { leader: leader.map(sim_id) }
            }
            ProposalOutcome::Unknown => return None,
            _ => Response::NoEffect,
        })
    }

    /// Whether the node believes that it leads.
    #[must_use]
    pub fn is_leader(&self) -> bool {
        self.raft.role() == RoleName::Leader
    }

    /// The map, with all entries that this node has applied.
    #[must_use]
    pub fn map(&self) -> &Map {
        &self.map
    }
}

/// Turns a drawn command into one for a session. Some become commands that are only useful there, such as appends. Half
/// of all commands use one of two keys, so that clients conflict.
fn in_session(mut command: Command, choice: &mut Choice) -> Command {
    let RequestId { client, number } = command.request;
    if choice.chance_ppm(500_000) {
        command.key %= 2;
    }
    // A recent request of this client. Sometimes the key still has the value that it wrote, and the compare-and-set
    // succeeds.
    let earlier = RequestId { client, number: number.saturating_sub(1 + choice.below(3) as u32) };
    // An append writes this number as two printable characters. They differ between appends that are close in time.
    let mark = u32::from(client) * 31 + number;
    command.verb = match (command.verb, choice.below(4)) {
        // If this took effect twice, the second answer would show it.
        (Verb::Insert(_), 0 | 3) => Verb::SetIfAbsent,
        (Verb::Update(_), 0 | 1) => Verb::Delete,
        (Verb::Insert(_), 1) => Verb::CompareAndSet(Value::of_request(earlier)),
        (Verb::Update(_) | Verb::Insert(_), 2) => {
            Verb::Append([b'!' + (mark / 94 % 94) as u8, b'!' + (mark % 94) as u8])
        }
        (verb, _) => verb,
    };
    command.is_in_session = !matches!(command.verb, Verb::View | Verb::Read(_));
    command
}

/// The core's name for a client's way to read.
#[doc(hidden)]
pub fn read_mode(path: ReadPath) -> ReadMode {
    match path {
        ReadPath::ReadIndex => ReadMode::ReadIndex,
        ReadPath::Lease => ReadMode::Lease,
    }
}
