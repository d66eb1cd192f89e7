//! The subject `tikv-raft`: the `raft` crate 0.7 of TiKV, with the key-value map as its state machine.
//!
//! The crate measures time in ticks, so a node's deadline is its next tick. What the crate has ready is written to the
//! simulator's disk by its asynchronous protocol: a leader's messages leave at once, those of all others when the write
//! is durable, and `on_persist_ready` is called for writes in their order.
//!
//! The crate draws election timeouts from the random generator of the thread. The adapter replaces them by timeouts
//! from the seed, after every step that changes the term or the role.

mod command;
mod driver;
#[cfg(test)]
mod evidence;
mod plans;
mod settings;
mod store;

use std::collections::VecDeque;
use std::sync::Arc;

use raft::eraftpb::{ConfState, Entry, Message, MessageType};
use raft::{RawNode, StateRole};
use sim::checkers::{About, LATER_TERMS, LEADER_DUTIES, MEMBERS_SERVE, SPLIT_VOTES, STRANDED_REQUESTS};
use sim::linearizability::{Access, Outcome};
use sim::plan::Operation;
use sim::subject::{AppliedDigest, Claim, Membership, Observation, Promise, Role, TermAndVote};
use sim::{Choice, Input, LogEntry, NodeId, NodeSet, Options, Outputs, RequestId, Setup, Subject};

pub use self::settings::Settings;
use self::store::Image;
pub use self::store::{Store, Write};
use crate::kv::{Answer, Command, Map, ReadPath, Value, Verb};

const MS: u64 = 1_000_000;
/// The names of the sizes, which must be 0 in an idle cluster.
const WORK_IN_PROGRESS: [&str; 3] =
    ["leadership transfers", "pending reads", "appends in flight to followers that have all"];

/// A simulated server: the crate's node, and the map that its log builds.
pub struct TikvRaft {
    node: RawNode<Store>,
    settings: Settings,
    jitter: Choice,
    next_tick_ns: u64,
    /// The current election timeout, in ticks.
    election_ticks: usize,
    /// The term and role for which it was drawn.
    drawn_for: (u64, StateRole),
    map: Map,
    applied: AppliedDigest,
    applied_index: u64,
    /// The requests that this node took as a leader and has not answered.
    proposals: Vec<RequestId>,
    /// The reads whose index the crate has not given yet, with their keys.
    reads: Vec<(RequestId, i64)>,
    /// How often the crate was asked for a read index.
    reads_asked: u32,
    /// Ticks since the crate was last asked again.
    reads_waited: usize,
    /// The reads that wait until their index is applied, with their keys and indexes.
    ready_reads: Vec<(RequestId, i64, u64)>,
    /// The writes that the disk has not completed, oldest first.
    writes: VecDeque<Durable>,
    /// The followers to which a snapshot is on its way, and for how many ticks.
    sending: Vec<(u64, usize)>,
    /// The first index at which the log has changed since the simulator last looked.
    log_changed_from: Option<u64>,
    /// The term of each log entry that the simulator knows.
    terms: Vec<u64>,
    /// Whether the disk is writing a snapshot that this node took.
    is_image_under_way: bool,
}

/// What to do when a write is durable.
#[derive(Debug, Default)]
struct Durable {
    /// The number of the last `Ready` that is durable then. 0 if the write is a snapshot that the application took.
    number: u64,
    /// The messages to send.
    messages: Vec<Message>,
    /// The snapshot that the crate may use from then on.
    image: Option<Arc<Image>>,
    /// True if the write has a snapshot from the leader.
    has_received_snapshot: bool,
}

/// The features. The driver counts each by its place here.
const DEFINITIONS: &[(&str, &str)] = &[
    ("pre_votes", "a server sends a PreVote request"),
    ("transfers", "a leader sends TimeoutNow to transfer its leadership"),
    ("membership_changes", "a leader applies a configuration that is not joint"),
    ("joint_configurations", "a leader applies a joint configuration"),
    ("snapshots_taken", "a server takes a snapshot"),
    ("snapshots_sent", "a leader sends a snapshot"),
    ("snapshots_installed", "a follower installs a snapshot from its leader"),
    ("read_index_reads", "a server answers a read once it has applied the read index (ReadIndex)"),
];

impl Subject for TikvRaft {
    type Settings = Settings;
    type Message = Message;
    type Command = Command;
    type Answer = Answer;
    type Disk = Store;

    const NAME: &'static str = "tikv-raft";
    const MESSAGE_KINDS: &'static [&'static str] = &[
        "Append",
        "AppendResponse",
        "RequestVote",
        "RequestVoteResponse",
        "Snapshot",
        "Heartbeat",
        "HeartbeatResponse",
        "TransferLeader",
        "TimeoutNow",
        "ReadIndex",
        "ReadIndexResp",
        "RequestPreVote",
        "RequestPreVoteResponse",
        "other",
    ];
    const CHECKERS: &'static [About] = &[LEADER_DUTIES, STRANDED_REQUESTS, LATER_TERMS, MEMBERS_SERVE, SPLIT_VOTES];
    const OPTIONS: Options =
        Options::new().empty_when_idle(&WORK_IN_PROGRESS).keeps_next_above_match().defining(DEFINITIONS);
    const FEATURES: &'static [&'static str] = &super::names::<{ DEFINITIONS.len() }>(DEFINITIONS);

    fn start(mut setup: Setup<'_, Settings>, disk: &Store) -> Result<Self, String> {
        let Settings { tick_ms, election_ticks: (shortest, longest), heartbeat_ticks, .. } = *setup.settings;
        let ms = |ticks: usize| tick_ms.saturating_mul(ticks as u64);
        super::check_timeouts((ms(shortest), ms(longest)), ms(heartbeat_ticks))?;
        let mut store = disk.clone();
        let (mut map, mut applied, mut applied_index) = Default::default();
        match disk.image.as_deref() {
            Some(Image { snapshot, .. }) => {
                (map, applied) = decode_image(&snapshot.data)?;
                applied_index = snapshot.get_metadata().index;
                store.conf_state = snapshot.get_metadata().get_conf_state().clone();
            }
            None => store.conf_state = ConfState::from((ids(setup.members), Vec::new())),
        }
        // A snapshot can be durable before the commit index that it implies.
        store.hard_state.commit = store.hard_state.commit.max(applied_index);
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        let mut terms = vec![0; store.base().0 as usize];
        terms.extend(store.entries.iter().map(|entry| entry.term));
        let config = setup.settings.config(id(setup.node), applied_index);
        let node = RawNode::new(&config, store, &logger).map_err(|error| error.to_string())?;
        let tick_ns = setup.settings.tick_ms * MS;
        let mut server = Self {
            next_tick_ns: setup.now_ns + setup.jitter.within((1, tick_ns)),
            drawn_for: (node.raft.term, node.raft.state),
            node,
            settings: setup.settings.clone(),
            jitter: setup.jitter,
            election_ticks: 0,
            map,
            applied,
            applied_index,
            proposals: Vec::new(),
            reads: Vec::new(),
            reads_asked: 0,
            reads_waited: 0,
            ready_reads: Vec::new(),
            writes: VecDeque::new(),
            sending: Vec::new(),
            log_changed_from: None,
            terms,
            is_image_under_way: false,
        };
        server.draw_timeout();
        Ok(server)
    }

    fn step(&mut self, now_ns: u64, input: Input<Self>, out: &mut impl Outputs<Self>) {
        let mut must_drain = false;
        // Not in the step that applied the last entry: the checkers must see an entry before compaction removes it.
        if !matches!(input, Input::Written) {
            self.take_snapshot_if_due(out);
        }
        match input {
            Input::Receive { message, .. } => {
                // The crate refuses some messages, such as those of removed nodes. That is no failure.
                let term = self.binding_term(&message);
                if let (Ok(()), Some(term)) = (self.node.step(message), term) {
                    out.hears_term(term);
                }
            }
            Input::Request { id, command } => self.request(id, &command, out),
            Input::Operate { operation: Operation::TransferLeadership { to } } => self.node.transfer_leader(id(to)),
            Input::Operate { operation: Operation::ChangeMembership { voters, learners } } => {
                self.change_membership(voters, learners);
            }
            Input::Written => {
                self.written(out);
                must_drain = true;
            }
            Input::DeadlineReached => {
                if now_ns < self.next_tick_ns {
                    return;
                }
                // Missed ticks are not made up for.
                self.next_tick_ns = now_ns + self.settings.tick_ms * MS;
                // A tick may start a campaign. The crate would then read entries that the snapshot has replaced.
                if !self.writes.iter().any(|write| write.has_received_snapshot) {
                    self.node.tick();
                }
                self.give_up_snapshots();
                self.ask_again_for_reads();
                must_drain = true;
            }
        }
        self.redraw_timeout();
        self.note_changes();
        let waits = self.settings.drains_late_ppm > 0 && self.jitter.chance_ppm(self.settings.drains_late_ppm);
        if must_drain || !waits || self.node.snap().is_some() {
            self.drain(out);
        }
    }

    fn deadline_ns(&self) -> Option<u64> {
        Some(self.next_tick_ns)
    }

    fn message_kind(message: &Message) -> u8 {
        match message.get_msg_type() {
            MessageType::MsgAppend => 0,
            MessageType::MsgAppendResponse => 1,
            MessageType::MsgRequestVote => 2,
            MessageType::MsgRequestVoteResponse => 3,
            MessageType::MsgSnapshot => 4,
            MessageType::MsgHeartbeat => 5,
            MessageType::MsgHeartbeatResponse => 6,
            MessageType::MsgTransferLeader => 7,
            MessageType::MsgTimeoutNow => 8,
            MessageType::MsgReadIndex => 9,
            MessageType::MsgReadIndexResp => 10,
            MessageType::MsgRequestPreVote => 11,
            MessageType::MsgRequestPreVoteResponse => 12,
            _ => 13,
        }
    }

    fn draw_command(settings: &Settings, client: u16, number: u32, choice: &mut Choice) -> Command {
        let key = choice.below(settings.keys) as i64;
        let request = RequestId { client, number };
        let verb = match choice.below(8) {
            0..=2 => Verb::Insert(Value::of_request(request)),
            3 => Verb::Update(Value::of_request(request)),
            4 => Verb::Delete,
            6 | 7 if settings.reads => Verb::Read(ReadPath::ReadIndex),
            _ => Verb::View,
        };
        Command { request, key, verb, is_in_session: false }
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

    fn describe(message: &Message) -> String {
        let Message { term, index, log_term, commit, reject, .. } = message;
        let kind = Self::MESSAGE_KINDS[usize::from(Self::message_kind(message))];
        let entries = message.entries.len();
        let refused = if *reject { " refused" } else { "" };
        // The id of a read is in the entry of its request, and in the context of the heartbeats that confirm it.
        let read =
            message.entries.first().filter(|_| kind == "ReadIndex").map_or(&message.context, |asked| &asked.data);
        let read = command::read_of(read).map_or(String::new(), |(request, attempt)| {
            format!(" read c{} #{} ask {attempt}", u32::from(request.client) + 1, u64::from(request.number) + 1)
        });
        if message.get_msg_type() == MessageType::MsgSnapshot {
            let metadata = message.get_snapshot().get_metadata();
            return format!(
                "{kind} t{term} to {}/t{} for {}",
                metadata.index,
                metadata.term,
                membership(metadata.get_conf_state())
            );
        }
        format!("{kind} t{term} {index}/t{log_term} +{entries} commit {commit}{refused}{read}")
    }

    fn claim(from: NodeId, to: NodeId, message: &Message) -> Option<Claim> {
        let term = message.term;
        let promise = match message.get_msg_type() {
            MessageType::MsgRequestVote => Promise::Vote { term, candidate: from },
            MessageType::MsgRequestVoteResponse if !message.reject => Promise::Vote { term, candidate: to },
            MessageType::MsgAppendResponse if !message.reject => Promise::Log { term, index: message.index },
            _ => return None,
        };
        Some(Claim::Promises(promise))
    }

    fn heartbeat_ns(settings: &Settings, _: NodeId) -> Option<u64> {
        Some(settings.tick_ms * MS * settings.heartbeat_ticks as u64)
    }

    fn sizes(&self) -> Vec<(&'static str, u64)> {
        let raft = &self.node.raft;
        let complete = raft.prs().iter().filter(|(_, progress)| progress.matched == raft.raft_log.last_index());
        let in_flight = complete.map(|(_, progress)| progress.ins.count()).sum();
        let sizes = [usize::from(raft.lead_transferee.is_some()), raft.pending_read_count(), in_flight];
        WORK_IN_PROGRESS.into_iter().zip(sizes.map(|size| size as u64)).collect()
    }

    fn observe(&mut self) -> Option<Observation> {
        let raft = &self.node.raft;
        let state = raft.prs().conf().to_conf_state();
        Some(Observation {
            term_and_vote: term_and_vote(raft.term, raft.vote),
            role: match raft.state {
                StateRole::Follower | StateRole::PreCandidate => Role::Follower,
                StateRole::Candidate => Role::Candidate,
                StateRole::Leader => Role::Leader,
            },
            commit_index: raft.raft_log.committed,
            applied_index: self.applied_index,
            applied: Some(self.applied),
            last_index: raft.raft_log.last_index(),
            log_changed_from: self.log_changed_from.take(),
            snapshot_index: self.node.store().base().0,
            membership: Some(membership(&state)),
        })
    }

    fn log_entry(&self, index: u64) -> Option<LogEntry> {
        self.entry(index).map(command::identify)
    }

    fn coming_memberships(&self) -> impl Iterator<Item = Membership> {
        let now = membership(&self.node.raft.prs().conf().to_conf_state());
        // A node that leaves a joint configuration keeps the new half.
        let settled = now.is_joint().then_some(Membership { outgoing: NodeSet::default(), ..now });
        let not_applied = self.applied_index + 1..=self.node.raft.raft_log.last_index();
        settled.into_iter().chain(not_applied.filter_map(|index| command::new_membership(self.entry(index)?)))
    }

    fn snapshot_term(&self) -> Option<u64> {
        Some(self.node.store().base().1)
    }

    /// Sorted by node, because the crate keeps its followers in a hash map.
    fn observe_progress(&self) -> impl Iterator<Item = (NodeId, u64, u64)> {
        let own = self.node.raft.id;
        let followers = self.node.raft.prs().iter().filter(|(id, _)| **id != own);
        let mut progress: Vec<_> =
            followers.map(|(id, progress)| (node(*id), progress.matched, progress.next_idx)).collect();
        progress.sort_unstable();
        progress.into_iter()
    }
}

impl TikvRaft {
    /// The term that this node must adopt from `message`, if it is later than its own.
    fn binding_term(&self, message: &Message) -> Option<u64> {
        match message.get_msg_type() {
            MessageType::MsgRequestPreVote => None,
            MessageType::MsgRequestPreVoteResponse if !message.reject => None,
            MessageType::MsgRequestVote if self.settings.check_quorum => None,
            _ => Some(message.term),
        }
    }

    /// The entry at `index`, durable or not.
    fn entry(&self, index: u64) -> Option<&Entry> {
        let unstable = self.node.raft.raft_log.unstable_entries();
        match unstable.first().and_then(|first| index.checked_sub(first.index)) {
            Some(place) => unstable.get(place as usize),
            None => self.node.store().get(index),
        }
    }
}

/// Decodes the state machine in a snapshot.
///
/// # Errors
/// If the bytes are damaged.
fn decode_image(bytes: &[u8]) -> Result<(Map, AppliedDigest), String> {
    let state = bytes.split_first_chunk().and_then(|(applied, map)| Some((*applied, Map::decode(map)?)));
    let (applied, map) = state.ok_or("a snapshot is damaged")?;
    Ok((map, AppliedDigest::from_bits(u64::from_le_bytes(applied))))
}

/// The simulator counts nodes from 0, and the crate from 1.
fn id(node: NodeId) -> u64 {
    u64::from(node.0) + 1
}

fn node(id: u64) -> NodeId {
    NodeId((id - 1) as u8)
}

fn ids(nodes: NodeSet) -> Vec<u64> {
    NodeId::all(sim::subject::MAX_NODES as u8).filter(|node| nodes.contains(*node)).map(id).collect()
}

fn term_and_vote(term: u64, vote: u64) -> TermAndVote {
    TermAndVote { term, voted_for: Some(vote).filter(|vote| *vote != raft::INVALID_ID).map(node) }
}

fn membership(state: &ConfState) -> Membership {
    let set = |ids: &[u64]| ids.iter().fold(NodeSet::default(), |set, id| set.with(node(*id)));
    Membership {
        voters: set(&state.voters),
        outgoing: set(&state.voters_outgoing),
        learners: set(&state.learners).union(set(&state.learners_next)),
    }
}
