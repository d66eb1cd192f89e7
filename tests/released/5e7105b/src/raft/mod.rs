//! `raft-core` under the simulator: a driver that carries out every effect, and a `Subject` with nearly all methods of
//! the trait. [`Sequencer`](crate::sequencer::Sequencer) has the others.

mod disk;
mod machine;
mod messages;
mod settings;

use std::collections::VecDeque;
use std::sync::Arc;

use raft_core::{
    Effect, FatalError, Input as CoreInput, LogIndex, MemberChange, MemberRole, Message, Payload, Persist, ProposalId,
    ProposalOutcome, Raft, ReadId, ReadMode, ReadOutcome, RejectReason, RoleName, Sequence, Snapshot, SnapshotId,
    SnapshotWrite, Time,
};
use sim::linearizability::{Access, Outcome};
use sim::{
    Choice, Claim, Input, LogEntry, Membership, NodeId, NodeSet, Observation, OfLeader, Operation, Outputs, RequestId,
    Response, Role, Setup, Silence, Subject, TermAndVote, WriteError,
};

pub(crate) use self::disk::{RaftDisk, Write};
pub(crate) use self::machine::{Answer, Command, Verb};
use self::machine::{Machine, checksum};
pub(crate) use self::settings::Settings;

/// Indexes into [`Subject::FEATURES`].
const LEADS: u8 = 0;
const SNAPSHOT_SENT: u8 = 1;
const MEMBERS_CHANGED: u8 = 2;
const READ: u8 = 3;
const LOST_LOG_FOUND: u8 = 4;

/// The id of all changes of membership. No client waits for their outcome.
const CHANGE: ProposalId = ProposalId(u64::MAX);

/// A write under way, with what the core must be told when it is durable.
#[derive(Clone, Copy, Debug)]
enum UnderWay {
    Core(Sequence),
    Snapshot { last_index: LogIndex, size: u64, checksum: u64 },
}

/// One running server.
#[derive(Clone, Debug)]
pub(crate) struct Server {
    raft: Raft<Command, Choice>,
    machine: Machine,
    /// The answers to the entries that were applied last; the first is that to the entry at `answers_from`.
    answers: Vec<Answer>,
    answers_from: LogIndex,
    /// The reads that the core has not confirmed yet, and their keys.
    reads: Vec<(RequestId, u8)>,
    writes: VecDeque<UnderWay>,
    snapshot_every: Option<u64>,
    /// The bytes of the snapshot that is being written.
    taken: Option<Arc<[u8]>>,
    /// The latest snapshot, and those that followers are being sent.
    snapshots: Vec<(SnapshotId, Arc<[u8]>)>,
    staged: Vec<u8>,
    log_changed_from: Option<LogIndex>,
    has_lost_log: bool,
    is_retired: bool,
}

pub(crate) fn core_id(node: NodeId) -> raft_core::NodeId {
    raft_core::NodeId(u64::from(node.0) + 1)
}

pub(crate) fn sim_id(node: raft_core::NodeId) -> NodeId {
    NodeId((node.0 - 1) as u8)
}

impl Subject for Server {
    type Settings = Settings;
    type Message = Message<Command>;
    type Command = Command;
    type Answer = Answer;
    type Disk = RaftDisk;

    const NAME: &'static str = "users-raft";
    const MESSAGE_KINDS: &'static [&'static str] = Message::<Command>::KINDS;
    const FEATURES: &'static [&'static str] = &["leads", "snapshot_sent", "members_changed", "read", "lost_log_found"];
    const MARKS: &'static [&'static str] = &["lost_log_found"];
    const HAS_INVARIANT: bool = true;
    const SHOWS_DECIDED: bool = false;
    const APPLIES_ONLY_DURABLE: bool = true;
    const ONLY_MEMBERS_CAMPAIGN: bool = true;
    const LEADS_ONLY_BY_DURABLE_VOTES: bool = true;
    const ENDS_REQUESTS: bool = true;
    const WRITES_MAY_OVERTAKE: bool = false;

    fn simpler_settings(settings: &Settings) -> Vec<Settings> {
        vec![
            Settings { pre_vote: false, ..settings.clone() },
            Settings { has_leases: false, ..settings.clone() },
            Settings { snapshot_every: None, ..settings.clone() },
        ]
    }

    fn start(setup: Setup<'_, Settings>, disk: &RaftDisk) -> Result<Self, String> {
        if disk.is_rotten {
            return Err("a checksum does not match".to_owned());
        }
        let config = setup.settings.config(&setup);
        let Setup { node: _, nodes: _, members: _, now_ns, settings, jitter } = setup;
        let raft = Raft::new(&config, disk.restored(), Time(now_ns), jitter).map_err(|error| error.to_string())?;
        let mut server = Self {
            raft,
            machine: Machine::default(),
            answers: Vec::new(),
            answers_from: LogIndex(0),
            reads: Vec::new(),
            writes: VecDeque::new(),
            snapshot_every: settings.snapshot_every,
            taken: None,
            snapshots: Vec::new(),
            staged: disk.staged_bytes(),
            log_changed_from: None,
            has_lost_log: disk.has_lost_log,
            is_retired: false,
        };
        if let Some((snapshot, bytes)) = disk.snapshot() {
            server.machine = Machine::restore(snapshot, bytes)?;
            server.snapshots.push((snapshot.id(), bytes.clone()));
        }
        Ok(server)
    }

    fn step(&mut self, now_ns: u64, input: Input<Self>, out: &mut impl Outputs<Self>) {
        if self.is_retired {
            return;
        }
        let input = match input {
            Input::Receive { from, message } => CoreInput::Receive { from: core_id(from), message },
            Input::Request { id, command } => self.request(id, command),
            Input::Operate { operation } => self.operation(operation),
            Input::Written => match self.writes.pop_front() {
                Some(UnderWay::Core(sequence)) => CoreInput::Persisted { sequence },
                Some(UnderWay::Snapshot { last_index, size, checksum }) => {
                    // The leader may have sent a later one meanwhile.
                    if self.raft.snapshot().is_some_and(|latest| latest.last.index >= last_index) {
                        self.taken = None;
                        return;
                    }
                    CoreInput::SnapshotTaken { last_index, size, checksum }
                }
                None => return out.stop("no write was under way".to_owned()),
            },
            Input::DeadlineReached => {
                // Not in the step that applies an entry: the checkers must see the entry before it is compacted.
                self.take_snapshot_if_due(out);
                CoreInput::DeadlineReached
            }
        };
        self.step_core(Time(now_ns), input, out);
    }

    fn write_failed(&mut self, _: u64, error: WriteError, _: &mut impl Outputs<Self>) -> bool {
        // In both cases the server does not know what the disk holds, so it stops.
        match error {
            WriteError::Io | WriteError::Full => false,
        }
    }

    fn upgraded(settings: &Settings, node: NodeId, _: &mut Choice) -> Option<Settings> {
        Some(Settings { preferred: settings.preferred.with(node), ..settings.clone() })
    }

    fn trusts_clocks(settings: &Settings) -> bool {
        settings.has_leases
    }

    fn deadline_ns(&self) -> Option<u64> {
        self.raft.next_deadline().map(|Time(at_ns)| at_ns)
    }

    fn message_kind(message: &Self::Message) -> u8 {
        message.kind()
    }

    fn draw_command(_: &Settings, client: u16, number: u32, choice: &mut Choice) -> Command {
        let verbs = [Verb::Put, Verb::Put, Verb::Get, Verb::Read { by_lease: true }, Verb::Read { by_lease: false }];
        Command { id: RequestId { client, number }, key: choice.below(4) as u8, verb: *choice.pick(&verbs) }
    }

    fn command_digest(command: &Command) -> u64 {
        command.digest()
    }

    fn access(command: &Command) -> Option<Access> {
        Some(command.access())
    }

    fn outcome(answer: &Answer) -> Option<Outcome> {
        Some(answer.outcome())
    }

    fn takes_effect_once(_: &Command) -> bool {
        false
    }

    fn describe(message: &Self::Message) -> String {
        messages::describe(message)
    }

    fn claim(from: NodeId, to: NodeId, message: &Self::Message) -> Option<Claim> {
        messages::claim(from, to, message)
    }

    fn silence(settings: &Settings, _: NodeId) -> Option<Silence> {
        Some(Silence { for_ns: settings.election_timeout_ns().0, outlives_restart: settings.has_leases })
    }

    fn asks_first(settings: &Settings, _: NodeId) -> bool {
        settings.pre_vote
    }

    fn patience_ns(settings: &Settings, _: NodeId) -> Option<u64> {
        Some(settings.election_timeout_ns().1 + settings.heartbeat_ms * 1_000_000)
    }

    fn election_timeout_ns(settings: &Settings, _: NodeId) -> Option<(u64, u64)> {
        Some(settings.election_timeout_ns())
    }

    fn says_of_leader(message: &Self::Message) -> Option<OfLeader> {
        messages::says_of_leader(message)
    }

    /// No two servers lead in one term at the same time.
    fn invariant(nodes: &[Option<&Self>], disks: &[RaftDisk]) -> Result<(), String> {
        assert_eq!(nodes.len(), disks.len());
        let leads = |node: &&Self| node.raft.role() == RoleName::Leader;
        let mut terms: Vec<_> = nodes.iter().copied().flatten().filter(leads).map(|node| node.raft.term()).collect();
        terms.sort_unstable();
        match terms.windows(2).find(|terms| terms[0] == terms[1]) {
            Some(terms) => Err(format!("two servers lead term {}", terms[0])),
            None => Ok(()),
        }
    }

    fn is_confirmed_read(command: &Command) -> bool {
        command.verb == Verb::Read { by_lease: false }
    }

    fn state_digest(&self) -> Option<u64> {
        Some(checksum(&self.machine.snapshot()))
    }

    fn observe(&mut self) -> Option<Observation> {
        Some(Observation {
            term_and_vote: TermAndVote { term: self.raft.term().0, voted_for: self.raft.voted_for().map(sim_id) },
            role: match self.raft.role() {
                RoleName::Follower => Role::Follower,
                RoleName::PreCandidate => Role::PreCandidate,
                RoleName::Candidate => Role::Candidate,
                RoleName::Leader => Role::Leader,
            },
            commit_index: self.raft.commit_index().0,
            applied_index: self.raft.last_applied().0,
            applied: Some(self.machine.applied()),
            last_index: self.raft.log().last_index().0,
            log_changed_from: self.log_changed_from.take().map(|index| index.0),
            snapshot_index: self.raft.log().base().index.0,
            membership: Some(membership(self.raft.membership())),
        })
    }

    fn log_entry(&self, index: u64) -> Option<LogEntry> {
        self.raft.log().entry(LogIndex(index)).map(disk::log_entry)
    }

    fn log_membership(&self, index: u64) -> Option<Membership> {
        match &self.raft.log().entry(LogIndex(index))?.payload {
            Payload::Membership(members) => Some(membership(members)),
            Payload::Noop | Payload::Command(_) => None,
        }
    }

    /// None: the core goes by a change as soon as the change is in its log.
    fn coming_memberships(&self) -> impl Iterator<Item = Membership> {
        std::iter::empty()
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

impl Server {
    fn request(&mut self, id: RequestId, command: Command) -> CoreInput<Command> {
        let number = u64::from(id.client) << 32 | u64::from(id.number);
        let Verb::Read { by_lease } = command.verb else {
            return CoreInput::Propose { id: ProposalId(number), command };
        };
        self.reads.push((id, command.key));
        let mode = if by_lease { ReadMode::Lease } else { ReadMode::ReadIndex };
        CoreInput::Read { id: ReadId(number), mode }
    }

    fn operation(&self, operation: Operation) -> CoreInput<Command> {
        match operation {
            Operation::TransferLeadership { to } => CoreInput::TransferLeadership { to: core_id(to) },
            Operation::ChangeMembership { voters, learners } => {
                CoreInput::ChangeMembership { id: CHANGE, changes: changes(self.raft.membership(), voters, learners) }
            }
        }
    }

    fn step_core(&mut self, now: Time, input: CoreInput<Command>, out: &mut impl Outputs<Self>) {
        let mut effects = Vec::new();
        if let Err(error) = self.raft.step(now, input, &mut effects) {
            out.refuse(error.to_string());
        }
        let mut follow_ups = Vec::new();
        for effect in effects {
            follow_ups.extend(self.carry_out(effect, out));
        }
        for input in follow_ups {
            self.step_core(now, input, out);
        }
    }

    /// Returns the input that follows from the effect, if there is one.
    fn carry_out(&mut self, effect: Effect<Command>, out: &mut impl Outputs<Self>) -> Option<CoreInput<Command>> {
        match effect {
            Effect::Persist(write) => self.persist(write, out),
            Effect::Send { to, message } => {
                if matches!(message, Message::InstallSnapshot(_)) {
                    out.exercised(SNAPSHOT_SENT);
                }
                out.send(sim_id(to), message);
            }
            Effect::Apply { first, last } => self.apply(first, last),
            Effect::RestoreSnapshot(snapshot) => match self.restore(&snapshot) {
                Ok(machine) => {
                    self.machine = machine;
                    self.answers.clear();
                }
                Err(problem) => out.stop(problem),
            },
            Effect::LoadSnapshotChunk { to, snapshot, offset, length } => {
                let bytes = self.snapshot_bytes(snapshot);
                let data = bytes.and_then(|bytes| bytes.get(offset as usize..(offset + length) as usize));
                let data = data.map(Arc::from);
                return Some(CoreInput::SnapshotChunkLoaded { to, snapshot, offset, data });
            }
            Effect::ProposalOutcome { id: CHANGE, outcome } => {
                if matches!(outcome, ProposalOutcome::Committed { .. }) {
                    out.exercised(MEMBERS_CHANGED);
                }
                out.end_operation();
            }
            Effect::ProposalOutcome { id, outcome } => match self.response(outcome) {
                Some(response) => out.respond(request_id(id.0), response),
                None => out.give_up(request_id(id.0)),
            },
            Effect::ReadOutcome { id, outcome } => self.end_read(request_id(id.0), outcome, out),
            Effect::TransferOutcome { to: _, outcome: _ } => out.end_operation(),
            Effect::RoleChanged { term: _, role, leader: _ } => {
                if role == RoleName::Leader {
                    out.exercised(LEADS);
                }
            }
            Effect::MembershipChanged { index: _, membership: _ } => {}
            Effect::FollowerLostLog { follower: _, acknowledged: _ } => out.exercised(LOST_LOG_FOUND),
            Effect::Fatal(FatalError::LogLost { .. }) if self.has_lost_log => self.is_retired = true,
            Effect::Fatal(error) => out.stop(error.to_string()),
        }
        None
    }

    fn persist(&mut self, write: Persist<Command>, out: &mut impl Outputs<Self>) {
        let mut changed_from = write.log.as_ref().map(|log| log.first);
        match write.snapshot.as_deref() {
            None => {}
            Some(SnapshotWrite::Taken { snapshot, base: _ }) => {
                let bytes = self.taken.take().expect("the core was told of it");
                self.keep_snapshot(snapshot, bytes);
            }
            Some(SnapshotWrite::Chunk { snapshot, offset, data, is_complete }) => {
                self.staged.truncate(*offset as usize);
                self.staged.extend_from_slice(data);
                if *is_complete {
                    let bytes = std::mem::take(&mut self.staged);
                    self.keep_snapshot(snapshot, bytes.into());
                    changed_from = Some(snapshot.last.index.next());
                }
            }
        }
        self.log_changed_from = self.log_changed_from.into_iter().chain(changed_from).min();
        self.writes.push_back(UnderWay::Core(write.sequence));
        out.write(Write::Core(write));
    }

    fn keep_snapshot(&mut self, snapshot: &Snapshot, bytes: Arc<[u8]>) {
        let in_use: Vec<SnapshotId> = self.raft.snapshots_in_use().collect();
        self.snapshots.retain(|(id, _)| in_use.contains(id));
        self.snapshots.push((snapshot.id(), bytes));
    }

    fn snapshot_bytes(&self, wanted: SnapshotId) -> Option<&Arc<[u8]>> {
        self.snapshots.iter().find(|(id, _)| *id == wanted).map(|(_, bytes)| bytes)
    }

    fn take_snapshot_if_due(&mut self, out: &mut impl Outputs<Self>) {
        let last_index = self.raft.last_applied();
        let previous = self.raft.snapshot().map_or(0, |snapshot| snapshot.last.index.0);
        let is_due = self.snapshot_every.is_some_and(|every| last_index.0 >= previous + every);
        if is_due && self.taken.is_none() {
            let bytes: Arc<[u8]> = self.machine.snapshot().into();
            let (size, checksum) = (bytes.len() as u64, checksum(&bytes));
            self.taken = Some(bytes.clone());
            self.writes.push_back(UnderWay::Snapshot { last_index, size, checksum });
            out.write(Write::Snapshot(bytes));
        }
    }

    fn restore(&self, snapshot: &Snapshot) -> Result<Machine, String> {
        let bytes = self.snapshot_bytes(snapshot.id()).ok_or("its bytes are gone")?;
        Machine::restore(snapshot, bytes)
    }

    fn apply(&mut self, first: LogIndex, last: LogIndex) {
        self.answers.clear();
        self.answers_from = first;
        for entry in self.raft.log().slice(first..=last) {
            self.machine.count(disk::log_entry(entry).digest);
            self.answers.push(match &entry.payload {
                Payload::Command(command) => self.machine.apply(command),
                Payload::Noop | Payload::Membership(_) => Answer::Done,
            });
        }
    }

    /// The answer to a client; `None` if the outcome is not known.
    fn response(&self, outcome: ProposalOutcome) -> Option<Response<Answer>> {
        Some(match outcome {
            ProposalOutcome::Committed { index, term: _ } => {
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

    fn end_read(&mut self, id: RequestId, outcome: ReadOutcome, out: &mut impl Outputs<Self>) {
        let Some(place) = self.reads.iter().position(|(read, _)| *read == id) else { return };
        let (_, key) = self.reads.remove(place);
        let response = match outcome {
            ReadOutcome::Ready { index: _ } => {
                out.exercised(READ);
                Response::Done { answer: self.machine.look_up(key), index: None }
            }
            ReadOutcome::NotLeader { leader } => Response::NotLeader { leader: leader.map(sim_id) },
            _ => Response::NoEffect,
        };
        out.respond(id, response);
    }
}

fn request_id(number: u64) -> RequestId {
    RequestId { client: (number >> 32) as u16, number: number as u32 }
}

fn membership(members: &raft_core::Membership) -> Membership {
    let set = |ids: Vec<raft_core::NodeId>| ids.into_iter().map(sim_id).fold(NodeSet::default(), NodeSet::with);
    Membership {
        voters: set(members.voters().collect()),
        outgoing: set(members.outgoing().collect()),
        learners: set(members.learners().collect()),
    }
}

/// The changes that make `voters` and `learners` the members.
fn changes(now: &raft_core::Membership, voters: NodeSet, learners: NodeSet) -> Vec<MemberChange> {
    let change = |node: NodeId| match now.role_of(core_id(node)) {
        Some(MemberRole::Voter) if voters.contains(node) => None,
        Some(MemberRole::Learner { is_promoted: false }) if learners.contains(node) => None,
        _ if voters.contains(node) => Some(MemberChange::AddVoter(core_id(node))),
        _ if learners.contains(node) => Some(MemberChange::AddLearner(core_id(node))),
        Some(_) => Some(MemberChange::Remove(core_id(node))),
        None => None,
    };
    NodeId::all(sim::MAX_NODES as u8).filter_map(change).collect()
}
