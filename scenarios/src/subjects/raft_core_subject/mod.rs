//! The subject `raft-core`: the Raft of this project, with the key-value map as its state machine.

mod audit;
mod disk;
mod disk_handovers;
mod driver;
mod expectations;
mod explored;
mod features;
mod habits;
mod ids;
mod late_answers;
mod leftovers;
mod limits;
mod members;
mod messages;
mod open_proposals;
mod open_reads;
mod own_settings;
mod plans;
mod refusals;
mod settings;
mod shadow;
mod shared_id;
mod snapshot;
mod snapshot_faults;
mod snapshot_rate;

use std::collections::VecDeque;
use std::sync::Arc;

use raft_core::{
    Config, ConfigError, Effect, Input as CoreInput, LogIndex, LogPosition, Message, Payload, Raft, ReadMode, Restored,
    RoleName, Sequence, SnapshotId, Time,
};
use sim::checkers::About;
use sim::linearizability::{Access, Outcome};
use sim::subject::{AppliedDigest, Claim, LeadershipMessage, Membership, Observation, Silence};
use sim::{Choice, Input, LogEntry, NodeId, NodeSet, Options, Outputs, RequestId, Setup, Subject};

use self::audit::Audit;
use self::disk::identify;
pub use self::disk::{RaftDisk, Write};
use self::features::Feature;
use self::habits::Habits;
use self::messages::{follows_leader_of, over_limit};
pub use self::settings::Settings;
use self::snapshot::{SnapshotStore, TakenSnapshot};
use self::snapshot_faults::checks_snapshots;
// The subject `kvstore` and the command line use these too.
pub(crate) use self::{
    disk::term_and_vote,
    explored::explored_settings,
    ids::{core_id, sim_id, sim_role},
    leftovers::work_in_progress,
    members::membership,
    messages::{binding_term, claim_in, describe_message, message_bytes, says_of_leader},
};
#[cfg(feature = "full")]
pub(crate) use self::{
    disk::writes_log_as, leftovers::WORK_IN_PROGRESS, members::changes_between, plans::snapshot_catch_up_ns,
};
use crate::kv::{Answer, Command, Map, ReadPath, Value, Verb};

/// The bytes that a server keeps behind its snapshot if its settings allow any number of entries.
const TRAILING_BYTES: u64 = 4_000;

/// A simulated server: the core, and the map that its log builds.
#[derive(Clone, Debug)]
pub struct RaftCore {
    raft: Raft<Command, Choice>,
    map: Map,
    applied: AppliedDigest,
    /// The map had the entries up to here at the start, and skips them.
    remembered: LogIndex,
    /// The answers to the commands that were applied last. The first answers the entry at `answers_from`.
    answers: Vec<Answer>,
    answers_from: LogIndex,
    /// The reads that the core has not finished, with their keys.
    reads: Vec<(RequestId, i64)>,
    /// The bytes of the snapshots that this node has.
    snapshots: SnapshotStore,
    /// What has arrived so far of a snapshot from the leader, and which one that is.
    staged: Vec<u8>,
    staged_id: Option<SnapshotId>,
    /// For encoding snapshots. Empty between steps.
    buffer: Vec<u8>,
    /// A snapshot is taken after this many entries. `None`: never.
    snapshot_every: Option<u64>,
    /// Its snapshots have [padding](snapshot::PADDING).
    pads_snapshots: bool,
    /// So many entries stay in the log then.
    trailing_entries: u64,
    /// The core has compacted its log since the start. Before, the log has the base that the disk had.
    has_compacted: bool,
    /// The base of the log before the last compaction.
    earlier_base: LogPosition,
    /// It may ignore vote requests.
    is_sticky: bool,
    /// It has called `hears_term` since its start.
    has_heard_term: bool,
    /// A snapshot that this node took, until the core has recorded it.
    new_snapshot: Option<Arc<TakenSnapshot>>,
    /// While the disk writes `new_snapshot`: the last write of the core before it.
    write_before_snapshot: Option<Sequence>,
    /// The last write that the core requested.
    last_asked: Sequence,
    /// The last write of the core that is durable. Writes complete in order.
    last_durable: Sequence,
    /// The last write that the core knows to be durable.
    last_reported: Sequence,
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
    /// The lines that a real server would have printed, once a test has [asked](Self::take_facts) for them.
    facts: Option<Vec<String>>,
    /// The effects of the current step. Empty between steps.
    effects: Vec<Effect<Command>>,
    /// Inputs that result from carrying out effects. The core gets them within the same step.
    inputs: VecDeque<CoreInput<Command>>,
}

impl raft_core::Command for Command {
    /// Most commands are as large as they are in memory. Others claim to be empty, or larger than some limits.
    #[inline]
    fn size_bytes(&self) -> usize {
        const USUAL: usize = size_of::<Command>();
        static SIZES: [usize; 8] = [USUAL, USUAL, 0, USUAL, 150, USUAL, 7, 600];
        SIZES[self.request.number as usize % 8]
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
    const CHECKERS: &'static [About] = audit::CHECKERS;
    const OPTIONS: Options = Options::new()
        .empty_when_idle(leftovers::EMPTY_WHEN_IDLE)
        .outpaces_stale_voters()
        .keeps_next_above_match()
        .defining(Feature::DEFINITIONS)
        .applies_only_durable()
        .only_members_campaign()
        .ends_requests()
        .paced()
        .reads_when_idle()
        .progresses_under_load()
        .promotes_by_rounds()
        .with_limits()
        .leads_only_by_durable_votes();

    fn start(setup: Setup<'_, Settings>, disk: &RaftDisk) -> Result<Self, String> {
        super::check_timeouts(setup.settings.election_timeout_ms, setup.settings.heartbeat_ms)?;
        disk.check()?;
        sim::__private::ask_for_obstacles(setup.settings.obstacles_ppm());
        let (mut config, mut restored) = (setup.settings.config(&setup), disk.restored());
        let mut habits = Habits::draw(&setup, &mut config, &mut restored);
        let now = Time(setup.now_ns - habits.origin_ns);
        let wrong_start = habits.errs().then(|| refusals::check_start(&config, &restored, &setup.jitter)).flatten();
        let audit = Audit::draw(&setup, &config, &restored, now);
        // The core fetches a snapshot again if all of it is staged.
        let resumed = restored.staged.as_ref().filter(|(snapshot, length)| *length < snapshot.size);
        let (staged_id, staged_length) = resumed.map(|(snapshot, length)| (snapshot.id(), *length)).unzip();
        let raft = start_core(&config, restored, now, setup.jitter).map_err(|error| error.to_string())?;
        let mut snapshots = SnapshotStore::default();
        let (mut map, mut applied, mut remembered) = Default::default();
        if let Some((snapshot, bytes)) = disk.snapshot() {
            (map, applied) = bytes.restore(snapshot)?;
            snapshots.put(snapshot.id(), bytes.clone(), Sequence(0));
        }
        if let Some(later) = disk.later_state().filter(|_| habits.remembers_state) {
            (map, remembered) = (later.map().ok_or("the stored state machine is damaged")?, later.last_index);
            Feature::RememberedState.count_if(true);
        }
        Feature::BareTruncation.count_if(disk.was_only_truncated());
        Ok(Self {
            membership: membership(raft.membership()),
            features: features::FeatureTracker::new(&config, &raft),
            raft,
            map,
            applied,
            remembered,
            answers: Vec::new(),
            answers_from: LogIndex(0),
            reads: Vec::new(),
            snapshots,
            staged: disk.staged_bytes()[..staged_length.unwrap_or(0) as usize].to_vec(),
            staged_id,
            buffer: Vec::new(),
            snapshot_every: setup.settings.snapshot_every(setup.node),
            pads_snapshots: setup.settings.may_pad_snapshots() && sim::knob("size of snapshots", true, false),
            trailing_entries: config.trailing_entries,
            has_compacted: false,
            earlier_base: LogPosition::ORIGIN,
            is_sticky: config.check_quorum,
            has_heard_term: false,
            new_snapshot: None,
            write_before_snapshot: None,
            last_asked: Sequence(0),
            last_durable: Sequence(0),
            last_reported: Sequence(0),
            promotes: setup.settings.promotes,
            has_lost_entries: disk.has_lost_entries(),
            has_stopped: false,
            log_changed_from: None,
            habits,
            wrong_start,
            audit: Some(audit?),
            facts: None,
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
        let now = self.core_time(now_ns);
        match input {
            Input::Receive { from, message } => self.receive(now, core_id(from), message, out),
            Input::Request { id, command } => {
                self.take_due_snapshot(out);
                self.request(now, id, command, out);
            }
            Input::Operate { operation } => {
                self.take_due_snapshot(out);
                self.operate(now, operation, out);
            }
            Input::Written => self.written(now, out),
            Input::DeadlineReached => {
                self.take_due_snapshot(out);
                self.deadline_reached(now, out);
            }
        }
    }

    fn simpler_settings(settings: &Settings) -> Vec<Settings> {
        settings.simpler()
    }

    fn upgraded(settings: &Settings, node: NodeId, choice: &mut Choice) -> Option<Settings> {
        Some(own_settings::draw(settings, node, choice))
    }

    /// Leases rest on clocks that drift little.
    fn trusts_clocks(settings: &Settings) -> bool {
        settings.lease_clock_drift_ppm.is_some()
    }

    #[inline(always)]
    fn deadline_ns(&self) -> Option<u64> {
        let mut deadline = self.raft.next_deadline();
        if let Some(late) = self.habits.late.as_ref().filter(|_| !self.has_stopped) {
            deadline = late.next_due_or(deadline);
        }
        deadline.map(|deadline| deadline.0.saturating_add(self.habits.origin_ns))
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

    #[inline(always)]
    fn claim(from: NodeId, to: NodeId, message: &Self::Message) -> Option<Claim> {
        claim_in(from, to, message)
    }

    fn silence(settings: &Settings, node: NodeId) -> Option<Silence> {
        let for_ns = settings.election_timeout_ms.0 * 1_000_000;
        settings.check_quorum.contains(node).then_some(Silence { for_ns, outlives_restart: true })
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
        let mut sizes = work_in_progress(&self.raft, if self.has_compacted { self.trailing_entries } else { u64::MAX });
        sizes.push((leftovers::EARLY_PARTS, self.raft.early_snapshot_parts() as u64));
        sizes.push((leftovers::EARLIER_SNAPSHOTS, leftovers::needless_snapshots(&self.raft)));
        sizes
    }

    #[inline]
    fn says_of_leader(message: &Self::Message) -> Option<LeadershipMessage> {
        says_of_leader(message)
    }

    #[inline]
    fn follows_leader_of(message: &Self::Message) -> Option<u64> {
        follows_leader_of(message)
    }

    #[inline(always)]
    fn over_limit(settings: &Settings, message: &Self::Message) -> Option<String> {
        over_limit(settings.append, message)
    }

    fn message_bytes(message: &Self::Message) -> u64 {
        message_bytes(message)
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
        self.raft.lease_vouchers(self.core_time(now_ns)).into_iter().map(sim_id).fold(NodeSet::default(), NodeSet::with)
    }

    fn observe_progress(&self) -> impl Iterator<Item = (NodeId, u64, u64)> {
        self.raft.progress().map(|(id, progress)| (sim_id(id), progress.match_index().0, progress.next_index().0))
    }
}

/// Starts a core, with the settings that its `Config` has no field for.
fn start_core(
    config: &Config,
    restored: Restored<Command>,
    now: Time,
    jitter: Choice,
) -> Result<Raft<Command, Choice>, ConfigError> {
    let mut raft = Raft::new(config, restored, now, jitter)?;
    if config.trailing_entries == u64::MAX {
        raft.limit_trailing_bytes(TRAILING_BYTES);
    }
    if checks_snapshots() {
        raft.check_received_snapshots();
    }
    Ok(raft)
}

impl RaftCore {
    /// Called at the start of each step, except those for writes. The step that applied the last entry must not take
    /// the snapshot: the checkers must see an entry before compaction removes it.
    #[inline(always)]
    fn take_due_snapshot(&mut self, out: &mut impl Outputs<Self>) {
        if self.is_snapshot_due() && self.new_snapshot.is_none() {
            self.take_snapshot(out);
        }
    }

    #[inline(always)]
    fn receive(&mut self, now: Time, from: raft_core::NodeId, message: Message<Command>, out: &mut impl Outputs<Self>) {
        self.take_due_snapshot(out);
        // Only a later term binds the node. The first call also tells the simulator that it reports terms.
        if (message.term() > self.raft.term() || !self.has_heard_term)
            && let Some(term) = binding_term(&message, self.is_sticky)
        {
            self.has_heard_term = true;
            out.hears_term(term);
        }
        self.features.on_message(&self.raft, from, &message);
        self.step_core(now, CoreInput::Receive { from, message }, out);
    }

    /// What the core's clock shows when the machine's shows `now_ns`.
    #[inline]
    fn core_time(&self, now_ns: u64) -> Time {
        Time(now_ns.saturating_sub(self.habits.origin_ns))
    }

    /// Whether the node believes that it leads.
    #[must_use]
    pub fn is_leader(&self) -> bool {
        self.raft.role() == RoleName::Leader
    }

    /// The texts of [`Raft::facts_of`] since the last call. The first call gives [`Raft::facts_at_start`] instead.
    pub fn take_facts(&mut self) -> Vec<String> {
        self.facts.replace(Vec::new()).unwrap_or_else(|| vec![self.raft.facts_at_start()])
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
pub(crate) fn read_mode(path: ReadPath) -> ReadMode {
    match path {
        ReadPath::ReadIndex => ReadMode::ReadIndex,
        ReadPath::Lease => ReadMode::Lease,
    }
}
