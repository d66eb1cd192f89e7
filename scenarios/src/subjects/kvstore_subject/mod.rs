//! The subject `kvstore`: the whole replica of the server, as it runs in a real process. Messages are encoded, and
//! files lie on a simulated disk of sectors.

mod addresses;
mod checkers;
mod command;
mod disk;
mod drill;
mod drill_model;
mod driver;
mod envelope;
mod eval;
mod free_space;
mod leftovers;
mod limits;
mod mixed;
mod mode;
mod operation_model;
mod plans;
mod request;
mod restore_test;
mod script;
mod script_model;
mod script_time;
mod session_audit;
mod session_trials;
mod settings;
mod short_reads;
mod threads;
mod time_audit;
mod wall_clock;

use std::hash::{Hash, Hasher};
use std::sync::Arc;
use std::time::Duration;

use kvstore_core::registry::ClusterId;
use kvstore_core::replica::{Clock, Input as ReplicaInput, Output, Replica, SnapshotPolicy};
use kvstore_core::storage::{FileName, FileOperation, MemoryFiles, recover};
use kvstore_core::{Answer, Bytes, Operation as Verb, StateMachine, decode_message};
use raft_core::{LogIndex, Message, Payload, RoleName, Time};
use sim::checkers::About;
use sim::engine::Fingerprint;
use sim::linearizability::{self, Access, Op, Verdict};
use sim::subject::{AppliedDigest, Claim, Membership, Observation};
use sim::{Choice, Input, LogEntry, NodeId, NodeSet, Options, Outputs, RequestId, Setup, Subject};

use self::addresses::KnownAddresses;
pub use self::command::{Asked, Place, Wish};
use self::disk::identify;
pub use self::disk::{ByteDisk, Write};
use self::envelope::Envelope;
use self::free_space::FreeSpace;
pub use self::mode::{Commands, Mode, WrongClocks};
pub use self::request::ClientRequest;
use self::script::Scripts;
use self::session_audit::SessionAudit;
pub use self::settings::ServerSettings;
use self::short_reads::ShortReads;
use self::threads::Threads;
use self::time_audit::{Moment, TimeAudit};
use self::wall_clock::WallClock;
use crate::subjects::raft_core_subject::{
    Settings, WORK_IN_PROGRESS, binding_term, claim_in, describe_message, membership, message_bytes, sim_id, sim_role,
    term_and_vote, work_in_progress,
};

/// The size of a log segment. It holds a few dozen batches, so runs often begin and drop segments.
const SEGMENT_BYTES: u64 = 16 << 10;
/// The numbers of batches and segments of a new log begin just below one of these, or as usual.
const FILE_LIMITS: [u64; 5] = [0, 1 << 8, 1 << 16, 1 << 32, 10_000_000_000];
/// The id of requests that come from an operator. No client waits for their answer.
const OPERATION: u64 = 1 << 62;
/// The first byte of a forwarded task or its result. Smaller ones are the kinds of Raft's messages.
const FORWARDED: u8 = Message::<Bytes>::KINDS.len() as u8;
/// Plans aim faults at kinds of messages. So another kind changes the trace hash of almost every run.
const MESSAGE_KINDS: [&str; FORWARDED as usize + 1] = joined(Message::<Bytes>::KINDS, &["Forwarded"]);
/// The sizes that must be 0 in an idle cluster: those of the core, and of [`Replica::sizes_of_work`].
const EMPTY_WHEN_IDLE: [&str; WORK_IN_PROGRESS.len() + 11] = joined(
    &WORK_IN_PROGRESS,
    &[
        "bytes of held commands",
        "reserved bytes",
        "forwarded bytes in flight",
        "claims",
        "open reads",
        "bytes reserved on the disk",
        "reservations on the disk",
        "open proposals",
        "tasks forwarded to a leader",
        "tasks taken from followers",
        "ticks or corrections of the time",
    ],
);

/// The items of `first`, and then those of `second`. They are `COUNT` together.
const fn joined<T: Copy, const COUNT: usize>(first: &[T], second: &[T]) -> [T; COUNT] {
    let mut all = [first[0]; COUNT];
    let (start, end) = all.split_at_mut(first.len());
    start.copy_from_slice(first);
    end.copy_from_slice(second);
    all
}

macro_rules! features {
    ($($feature:ident $name:literal $about:literal,)*) => {
        #[derive(Clone, Copy)]
        enum Feature {
            $($feature,)*
        }

        impl Feature {
            const DEFINITIONS: &'static [(&'static str, &'static str)] = &[$(($name, $about)),*];
        }
    };
}

features! {
    SnapshotTaken "snapshots_taken" "a server takes a snapshot",
    SnapshotInstalled "snapshots_installed" "a follower installs a snapshot from its leader",
    TornTail "torn_tails" "a server starts from a log whose last write is torn",
    ManySegments "segments_of_the_past" "a server starts from a log of more than one segment file",
    SessionUsed "commands_in_sessions" "a client sends a command in a session, so that a retry takes effect only once",
    SessionExpired "sessions_expired" "a client is told that its session has expired",
    MembershipChange "membership_changes" "a membership change that an operator has asked for succeeds",
    LostLog "lost_logs" "a server learns that it has lost entries that it acknowledged, and stops",
    ClusterNamed "clusters_named" "a server learns the id of its cluster from the log",
    AddressChanged "addresses_changed" "a server applies a change to the addresses of the members",
    Restore "restores" "a backup of a server's disk is restored to a new cluster, with the same data",
    Forwarded "forwarded_messages"
        "a server sends a message that forwards requests to the leader, or that answers them",
    Transaction "transactions" "a client's Redis commands, such as a transaction or a Lua script, are answered",
    WatchConflict "watch_conflicts" "a transaction is aborted because a key that it watches has changed",
    KeyExpired "keys_expired" "a key reaches the end of its time to live",
    WrongClock "steps_with_wrong_clocks" "a server handles an event while its wall clock is wrong",
    TimeSetBack "times_set_back" "the replicated time, by which keys and sessions expire, is set back",
    FullDisk "writes_refused_for_space" "a write is refused because a disk is full",
}

/// The features, and then the limits.
const DEFINITIONS: [(&str, &str); Feature::DEFINITIONS.len() + limits::DEFINITIONS.len()] =
    joined(Feature::DEFINITIONS, limits::DEFINITIONS);

/// A simulated server.
#[derive(Clone, Debug)]
pub struct KvstoreServer {
    replica: Replica<ShortReads<MemoryFiles>, Choice>,
    threads: Threads,
    free_space: FreeSpace,
    /// The transfers that operators wait for. A server with a full disk also begins some by itself.
    asked_transfers: u32,
    /// The number of requests that have arrived.
    arrivals: u64,
    /// New voters join as learners, and are promoted once they have caught up.
    promotes: bool,
    /// So many entries stay in the log behind a snapshot.
    trailing_entries: u64,
    /// It may ignore vote requests.
    is_sticky: bool,
    /// The disk has lost durable entries. Then the server is right to stop when the leader notices.
    has_lost_entries: bool,
    /// The server has stopped for that reason, and this node does nothing any more.
    has_stopped: bool,
    /// When it started, the server found a batch at the end of its log that was written in part.
    torn_tail: bool,
    /// The number of log segments that the server found when it started.
    segments: usize,
    membership: Membership,
    addresses: KnownAddresses,
    /// The result of backing up the server's disk and restoring it to a new cluster, if that was tested at its start.
    restore: Option<Result<(), String>>,
    /// The cluster has an identity in the part of the log that this node has applied.
    is_named: bool,
    /// The last index that this node had applied when it last proposed an identity.
    named_at: Option<LogIndex>,
    /// See [`Mode::is_upgraded`].
    is_upgraded: bool,
    scripts: Scripts,
    wall_clock: WallClock,
    /// The clocks at the current step, and whether the wall clock is far off.
    clock: Clock,
    is_clock_wrong: bool,
    /// The result of the check of a received snapshot, until the replica is told.
    checked: Option<Box<Result<StateMachine, String>>>,
    time_audit: TimeAudit,
    session_audit: SessionAudit,
    /// Empty between steps. Kept so that its memory is used again.
    outputs: Vec<Output>,
}

impl Subject for KvstoreServer {
    type Settings = ServerSettings;
    type Message = Arc<[u8]>;
    type Command = ClientRequest;
    type Answer = Answer;
    type Disk = ByteDisk;

    const NAME: &'static str = "kvstore";
    const MESSAGE_KINDS: &'static [&'static str] = &MESSAGE_KINDS;
    const FEATURES: &'static [&'static str] = &super::names::<{ DEFINITIONS.len() }>(&DEFINITIONS);
    const MARKS: &'static [&'static str] = &super::names::<{ limits::DEFINITIONS.len() }>(limits::DEFINITIONS);
    const OPTIONS: Options = Options::new()
        .empty_when_idle(&EMPTY_WHEN_IDLE)
        .keeps_next_above_match()
        .defining(&DEFINITIONS)
        .leads_only_by_durable_votes()
        .ends_requests()
        .paced()
        .applies_only_durable()
        .only_members_campaign();
    const CHECKERS: &'static [About] = checkers::ALL;

    fn start(mut setup: Setup<'_, ServerSettings>, disk: &ByteDisk) -> Result<Self, String> {
        let ServerSettings { cluster, mode } = setup.settings;
        mode.check()?;
        super::check_timeouts(cluster.election_timeout_ms, cluster.heartbeat_ms)?;
        limits::install();
        sim::__private::ask_for_obstacles(100_000);
        let Setup { node, nodes, members, now_ns, .. } = setup;
        let jitter = setup.jitter.clone();
        let config = cluster.config(&Setup { node, nodes, members, now_ns, settings: cluster, jitter });
        let mut recovered =
            recover(&ShortReads::of(disk.found()), config.id.0, SEGMENT_BYTES).map_err(|error| error.to_string())?;
        let (torn_tail, segments) = (recovered.report.torn.is_some(), recovered.report.segments);
        // Backups are tested only in some starts, because that takes longer than the start itself.
        let restore =
            (recovered.report.batches % 8 == 1).then(|| restore_test::test_restore(disk.found(), config.id.0));
        let snapshots = cluster.snapshots;
        if snapshots.is_some() && recovered.report.batches % 4 == 2 {
            let files = leftovers::added_to(disk.found(), recovered);
            recovered = recover(&files, config.id.0, SEGMENT_BYTES).map_err(|error| error.to_string())?;
        }
        // A run is too short to count so far.
        if let Some(limit) = FILE_LIMITS.get(setup.jitter.clone().below(u64::MAX) as usize % 8) {
            recovered.log.begin_numbers_at(
                limit.saturating_sub(1 + config.id.0 * 9).max(1),
                limit.saturating_sub(config.id.0).max(1),
            );
        }
        let policy = SnapshotPolicy { entries: cluster.snapshot_every(setup.node), growth_percent: 0 };
        // What the running server can read. It reads snapshots again, but not the log.
        let mut cache = MemoryFiles::default();
        for (file, bytes) in disk.found().iter().filter(|(file, _)| is_snapshot(*file)) {
            cache.carry_out(&FileOperation::Write { file, offset: 0, data: bytes.into() });
        }
        let run = mode.is_upgraded().then(|| setup.jitter.below(1 << 62));
        let wall_clock = WallClock::draw(&mut setup.jitter, run.is_some(), mode.wrong_clocks);
        let mut replica =
            Replica::new(&config, policy, recovered, ShortReads::of(cache), Time(setup.now_ns), setup.jitter)
                .map_err(|error| error.to_string())?;
        replica.compare_clocks();
        if let Some(run) = run {
            replica.forward_tasks(
                run,
                config.heartbeat_interval,
                Duration::from_millis(2 * cluster.election_timeout_ms.1),
            );
        }
        Ok(Self {
            is_upgraded: run.is_some(),
            scripts: Scripts::default(),
            wall_clock,
            clock: Clock { now: Time(setup.now_ns), wall_ms: 0 },
            is_clock_wrong: false,
            checked: None,
            time_audit: TimeAudit::default(),
            session_audit: SessionAudit::default(),
            membership: membership(replica.raft().membership()),
            addresses: KnownAddresses::of(replica.raft().last_applied().0, replica.machine()),
            restore,
            is_named: false,
            named_at: None,
            replica,
            threads: Threads::default(),
            asked_transfers: 0,
            arrivals: 0,
            free_space: FreeSpace::new(cluster.election_timeout_ms.0 * 1_000_000),
            promotes: cluster.promotes,
            trailing_entries: config.trailing_entries,
            is_sticky: config.check_quorum,
            has_lost_entries: disk.has_lost_entries(),
            has_stopped: false,
            torn_tail,
            segments,
            outputs: Vec::new(),
        })
    }

    fn upgraded(settings: &ServerSettings, node: NodeId, choice: &mut Choice) -> Option<ServerSettings> {
        let mut cluster = settings.cluster.upgraded(node, choice);
        cluster.snapshot_bytes = settings.cluster.snapshot_bytes;
        Some(ServerSettings { cluster, mode: settings.mode })
    }

    fn asks_first(settings: &ServerSettings, node: NodeId) -> bool {
        settings.cluster.pre_vote.contains(node)
    }

    fn patience_ns(settings: &ServerSettings, node: NodeId) -> Option<u64> {
        settings.cluster.check_quorum_timeout_ns(node)
    }

    fn heartbeat_ns(settings: &ServerSettings, _: NodeId) -> Option<u64> {
        Some(settings.cluster.heartbeat_ms * 1_000_000)
    }

    fn is_bounded(settings: &ServerSettings) -> bool {
        settings.cluster.snapshots.is_some()
    }

    fn sizes(&self) -> Vec<(&'static str, u64)> {
        let machine = self.machine();
        let kept =
            [("sessions", machine.open_sessions()), ("kept answers", machine.kept_answers()), ("keys", machine.len())];
        let mut sizes = work_in_progress(self.replica.raft(), self.trailing_entries);
        sizes.extend(self.replica.sizes_of_work());
        sizes.extend(kept.map(|(name, size)| (name, size as u64)));
        sizes
    }

    fn trusts_clocks(settings: &ServerSettings) -> bool {
        settings.cluster.lease_clock_drift_ppm.is_some()
    }

    fn step(&mut self, now_ns: u64, input: Input<Self>, out: &mut impl Outputs<Self>) {
        if self.has_stopped {
            return;
        }
        if std::mem::take(&mut self.torn_tail) {
            out.exercised(Feature::TornTail as u8);
        }
        if std::mem::take(&mut self.segments) > 1 {
            out.exercised(Feature::ManySegments as u8);
        }
        match self.restore.take() {
            Some(Ok(())) => out.exercised(Feature::Restore as u8),
            Some(Err(problem)) => out.violate(checkers::BACKUPS.name, problem),
            None => {}
        }
        let has_written = matches!(input, Input::Written);
        if let Some(bytes) = self.free_space.measure(now_ns, has_written, self.replica.batches() / 8) {
            self.replica.note_free_bytes(bytes);
        }
        // Not in the step that applied the last entry: the checkers must see an entry before compaction removes it.
        if !has_written {
            self.store_snapshot(out);
        }
        let (wall_ms, right_ms) = self.wall_clock.read(now_ns, self.replica.raft().role() == RoleName::Leader);
        let clock = Clock { now: Time(now_ns), wall_ms };
        (self.clock, self.is_clock_wrong) = (clock, wall_ms != right_ms);
        let (next_expiry_ms, log_time_ms) = (self.machine().next_expiry_ms(), self.machine().now_ms());
        // Before the input, so that clients cannot take all room for uncommitted entries.
        if self.is_upgraded {
            self.replica.raise_level(clock, kvstore_core::Level::AbsoluteDeadlines);
        }
        if let Some(input) = self.replica_input(clock, input, out) {
            let term = match &input {
                ReplicaInput::Receive { message, .. } => binding_term(message, self.is_sticky),
                _ => None,
            };
            self.replica.step(clock, input, &mut self.outputs);
            term.filter(|_| !self.replica.may_have_dropped()).inspect(|term| out.hears_term(*term));
            self.name_cluster();
        }
        self.check_received_snapshot(clock);
        self.flush(clock, out);
        if self.threads.races_with_removal() {
            self.store_snapshot(out);
        }
        if next_expiry_ms.is_some_and(|deadline| deadline <= self.machine().now_ms()) {
            out.exercised(Feature::KeyExpired as u8);
        }
        if self.machine().now_ms() < log_time_ms {
            out.exercised(Feature::TimeSetBack as u8);
        }
        self.audit_time(right_ms, out);
        self.follow_cluster(out);
        let raft = self.replica.raft();
        let log = |index| raft.log().entry(LogIndex(index)).map(|entry| &entry.payload);
        if let Err(problem) = self.session_audit.follow(&log, raft.last_applied().0, self.replica.machine()) {
            out.violate(checkers::SESSIONS.name, problem);
        }
    }

    fn deadline_ns(&self) -> Option<u64> {
        self.replica.next_deadline().map(|deadline| deadline.0)
    }

    fn message_kind(message: &Self::Message) -> u8 {
        message.first().copied().unwrap_or_default()
    }

    fn message_bytes(message: &Self::Message) -> u64 {
        // Without headers. With those, `calm` would take a small snapshot in many parts for larger than the log.
        decode_message(Envelope::open(message).message).map_or(0, |message| message_bytes(&message))
    }

    fn draw_command(settings: &ServerSettings, client: u16, number: u32, choice: &mut Choice) -> ClientRequest {
        ClientRequest::draw(settings, RequestId { client, number }, choice)
    }

    fn command_digest(command: &ClientRequest) -> u64 {
        command.digest()
    }

    fn access(command: &ClientRequest) -> Option<Access> {
        command.access()
    }

    fn outcome(answer: &Answer) -> Option<linearizability::Outcome> {
        command::outcome(answer)
    }

    fn model_input(command: &ClientRequest) -> Option<String> {
        command.model_input()
    }

    fn model_output(answer: &Answer) -> Option<String> {
        Some(operation_model::output(answer))
    }

    fn check_model(history: &[Op<String, String>]) -> Verdict {
        if history.first().is_some_and(|op| drill::is_drill(&op.input)) {
            return drill_model::check_drills(history);
        }
        if history.first().is_some_and(|op| op.input.starts_with(mixed::MIXED)) {
            return mixed::check_mixed(history);
        }
        let is_operation = |input: &str| input.starts_with(operation_model::PREFIX);
        let is_time = |input: &str| input == script_time::TIME;
        let verdicts = [
            check_part(history, |input| !is_operation(input) && !is_time(input), script_model::check_scripts),
            check_part(history, is_operation, operation_model::check_operations),
            check_part(history, is_time, script_time::check_times),
        ];
        let worst = verdicts.into_iter().min_by_key(|it| (!matches!(it, Verdict::Violated(_)), it.is_linearizable()));
        worst.unwrap_or(Verdict::Linearizable)
    }

    fn takes_effect_once(command: &ClientRequest) -> bool {
        command.takes_effect_once()
    }

    fn describe(message: &Self::Message) -> String {
        let (kind, message) = (Self::message_kind(message), Envelope::open(message).message);
        match decode_message(message) {
            Ok(message) => describe_message(&message),
            Err(_) if kind == FORWARDED => format!("Forwarded, {} bytes", message.len()),
            Err(problem) => format!("{} bytes: {problem}", message.len()),
        }
    }

    fn claim(from: NodeId, to: NodeId, message: &Self::Message) -> Option<Claim> {
        // Other messages bind their sender to nothing, and need not be decoded.
        match Self::MESSAGE_KINDS.get(usize::from(Self::message_kind(message))) {
            Some(&("PreVoteReply" | "TimeoutNow" | "RequestVote" | "RequestVoteReply" | "AppendEntriesReply")) => {}
            _ => return None,
        }
        claim_in(from, to, &decode_message(Envelope::open(message).message).ok()?)
    }

    fn state_digest(&self) -> Option<u64> {
        let mut digest = Fingerprint::default();
        self.replica.machine().hash(&mut digest);
        Some(digest.finish())
    }

    fn observe(&mut self) -> Option<Observation> {
        let log_changed_from = self.replica.take_log_change().map(|index| index.0);
        let raft = self.replica.raft();
        Some(Observation {
            term_and_vote: term_and_vote(raft.term(), raft.voted_for()),
            role: sim_role(raft.role()),
            commit_index: raft.commit_index().0,
            applied_index: raft.last_applied().0,
            applied: Some(AppliedDigest::from_bits(self.replica.machine().history())),
            last_index: raft.log().last_index().0,
            log_changed_from,
            snapshot_index: raft.log().base().index.0,
            membership: Some(self.membership),
        })
    }

    fn log_entry(&self, index: u64) -> Option<LogEntry> {
        self.replica.raft().log().entry(LogIndex(index)).map(identify)
    }

    fn log_membership(&self, index: u64) -> Option<Membership> {
        match &self.replica.raft().log().entry(LogIndex(index))?.payload {
            Payload::Membership(members) => Some(membership(members)),
            Payload::Noop | Payload::Command(_) => None,
        }
    }

    fn snapshot_term(&self) -> Option<u64> {
        Some(self.replica.raft().log().base().term.0)
    }

    fn lease_vouchers(&self, now_ns: u64) -> NodeSet {
        let vouchers = self.replica.raft().lease_vouchers(Time(now_ns));
        vouchers.into_iter().map(sim_id).fold(NodeSet::default(), NodeSet::with)
    }

    fn observe_progress(&self) -> impl Iterator<Item = (NodeId, u64, u64)> {
        let progress = self.replica.raft().progress();
        progress.map(|(id, progress)| (sim_id(id), progress.match_index().0, progress.next_index().0))
    }
}

/// Checks the requests whose input `is_part`. The verdict names them by their places in the whole `history`.
fn check_part(
    history: &[Op<String, String>],
    is_part: impl Fn(&str) -> bool,
    check: fn(&[Op<String, String>]) -> Verdict,
) -> Verdict {
    let (places, part): (Vec<usize>, Vec<_>) =
        history.iter().cloned().enumerate().filter(|(_, op)| is_part(&op.input)).unzip();
    let mut verdict = check(&part);
    if let Verdict::Violated(stuck) = &mut verdict {
        stuck.linearized.iter_mut().chain([&mut stuck.unplaced]).for_each(|place| *place = places[*place]);
    }
    verdict
}

fn is_snapshot(file: FileName) -> bool {
    matches!(file, FileName::Snapshot { .. })
}

impl KvstoreServer {
    /// As the leader of a cluster without an identity, proposes one.
    fn name_cluster(&mut self) {
        let raft = self.replica.raft();
        let (id, term, applied) = (raft.id().0, raft.term().0, raft.last_applied());
        if !self.is_named && raft.role() == RoleName::Leader && self.named_at != Some(applied) {
            self.named_at = Some(applied);
            self.replica.name_cluster(ClusterId(term << 8 | id));
        }
    }

    fn audit_time(&mut self, right_ms: u64, out: &mut impl Outputs<Self>) {
        let (raft, machine, time_ms) = (self.replica.raft(), self.replica.machine(), self.replica.time_ms());
        if self.is_clock_wrong {
            out.exercised(Feature::WrongClock as u8);
            self.time_audit.note_wrong_clock(sim_id(raft.id()));
        }
        let (was_wrong_at_start, may_correct) = (self.wall_clock.is_wrong_at_start(), self.is_upgraded);
        if let Err(problem) =
            self.time_audit.follow(&Moment { raft, machine, time_ms, right_ms, was_wrong_at_start, may_correct })
        {
            out.violate(checkers::WALL_CLOCKS.name, problem);
        }
    }

    /// Called after each step. Updates what the server keeps outside its log from the entries that have been applied:
    /// that the cluster has an identity, and the addresses of its servers.
    fn follow_cluster(&mut self, out: &mut impl Outputs<Self>) {
        if !self.is_named && self.replica.machine().cluster().is_some() {
            self.is_named = true;
            out.exercised(Feature::ClusterNamed as u8);
        }
        match self.addresses.follow(self.replica.machine()) {
            Ok(true) => out.exercised(Feature::AddressChanged as u8),
            Ok(false) => {}
            Err(problem) => out.violate(checkers::REGISTRY.name, problem),
        }
    }

    /// The state machine, with all entries that this node has applied.
    #[must_use]
    pub fn machine(&self) -> &StateMachine {
        self.replica.machine()
    }
}

/// The approximate largest size of a snapshot with these settings, in bytes.
fn largest_snapshot(settings: &Settings) -> u64 {
    let operation = Verb::Insert { key: Bytes::new(), value: Bytes::new() };
    // For each key its value, and that of its unchecked neighbour, which may grow; then a dozen sessions with their
    // answers.
    64 + settings.keys * (operation.size_bytes() as u64 + 400) + 12 * 600
}
