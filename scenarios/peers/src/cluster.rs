//! The nodes of the `raft` crate, with storage that persists at once, and the checks of each step.

use std::collections::BTreeMap;

use raft::eraftpb::{ConfState, Entry, Message};
use raft::storage::MemStorage;
use raft::{Config, RawNode, StateRole};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use crate::workload::{ELECTION_TICKS, HEARTBEAT_TICKS, NODES, index_of};

/// What the cluster did in one run.
pub struct Work {
    /// Messages that reached a node.
    pub deliveries: u64,
    /// Terms that had a leader.
    pub elections: usize,
    /// Entries that at least one node has applied.
    pub commits: usize,
}

/// All nodes of one run. The simulator calls [`tick`](Self::tick), [`deliver`](Self::deliver) and
/// [`propose`](Self::propose), and then sends the messages that they have appended to `outbox`.
///
/// These three panic if a term has two leaders, or if two nodes apply different entries at one index.
pub struct Cluster {
    /// The source of all draws that madsim and turmoil do not make themselves.
    pub rng: ChaCha8Rng,
    nodes: Vec<Node>,
    /// The index of the leader, by term.
    leaders: BTreeMap<u64, usize>,
    /// The term and the command number of each applied entry, in the order of the log.
    applied: Vec<(u64, Option<u64>)>,
    commands: u64,
    deliveries: u64,
}

impl Cluster {
    /// Followers with empty logs.
    pub fn new(seed: u64) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let nodes = (1..=NODES as u64).map(|id| Node::new(id, &mut rng)).collect();
        Self { rng, nodes, leaders: BTreeMap::new(), applied: Vec::new(), commands: 0, deliveries: 0 }
    }

    /// Advances the clock of a node by one tick.
    pub fn tick(&mut self, node: usize, outbox: &mut Vec<Message>) {
        self.nodes[node].raw.tick();
        self.finish_step(node, outbox);
    }

    /// Gives a message to its receiver.
    pub fn deliver(&mut self, message: Message, outbox: &mut Vec<Message>) {
        let node = index_of(message.to);
        self.deliveries += 1;
        self.nodes[node].raw.step(message).expect("members send only messages that a node accepts");
        self.finish_step(node, outbox);
    }

    /// Gives a node a new command of 32 bytes, which starts with its number.
    pub fn propose(&mut self, node: usize, outbox: &mut Vec<Message>) {
        self.commands += 1;
        let mut command = vec![0; 32];
        command[..8].copy_from_slice(&self.commands.to_le_bytes());
        // A node that has just lost its leadership may refuse the command. The client does not retry.
        let _ = self.nodes[node].raw.propose(Vec::new(), command);
        self.finish_step(node, outbox);
    }

    /// The node that the client sends to: the leader with the highest term.
    pub fn leader(&self) -> Option<usize> {
        let raft = |node: usize| &self.nodes[node].raw.raft;
        (0..NODES).filter(|&node| raft(node).state == StateRole::Leader).max_by_key(|&node| raft(node).term)
    }

    /// What the cluster has done so far.
    pub fn work(&self) -> Work {
        Work { deliveries: self.deliveries, elections: self.leaders.len(), commits: self.applied.len() }
    }

    fn finish_step(&mut self, index: usize, outbox: &mut Vec<Message>) {
        let node = &mut self.nodes[index];
        let raft = &mut node.raw.raft;
        let role = (raft.term, raft.state, raft.leader_id);
        if role != node.role {
            node.role = role;
            // The crate has just drawn a timeout from the thread's generator. Replace it, so that a run depends on its
            // seed alone.
            raft.set_randomized_election_timeout(self.rng.random_range(ELECTION_TICKS));
            if raft.state == StateRole::Leader {
                let leader = *self.leaders.entry(raft.term).or_insert(index);
                assert_eq!(leader, index, "term {} has two leaders", raft.term);
            }
        }
        while node.raw.has_ready() {
            node.handle_ready(&mut self.applied, outbox);
        }
    }
}

struct Node {
    raw: RawNode<MemStorage>,
    /// The term, the state and the leader's id after the previous step.
    role: (u64, StateRole, u64),
    last_applied: u64,
}

impl Node {
    fn new(id: u64, rng: &mut ChaCha8Rng) -> Self {
        let config = Config {
            id,
            election_tick: ELECTION_TICKS.start,
            heartbeat_tick: HEARTBEAT_TICKS,
            max_size_per_msg: 1 << 20,
            ..Config::default()
        };
        let storage = MemStorage::new_with_conf_state(ConfState::from((1..=NODES as u64, [])));
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        let mut raw = RawNode::new(&config, storage, &logger).expect("the configuration is valid");
        raw.raft.set_randomized_election_timeout(rng.random_range(ELECTION_TICKS));
        Self { role: (raw.raft.term, raw.raft.state, raw.raft.leader_id), raw, last_applied: 0 }
    }

    /// Handles one `Ready` in the order that the crate's documentation gives. No log is compacted, so there are no
    /// snapshots.
    fn handle_ready(&mut self, applied: &mut Vec<(u64, Option<u64>)>, outbox: &mut Vec<Message>) {
        let mut ready = self.raw.ready();
        outbox.extend(ready.take_messages());
        self.apply(ready.take_committed_entries(), applied);
        if !ready.entries().is_empty() {
            self.raw.store().wl().append(ready.entries()).expect("storage in memory does not fail");
        }
        if let Some(hard_state) = ready.hs() {
            self.raw.store().wl().set_hardstate(hard_state.clone());
        }
        outbox.extend(ready.take_persisted_messages());

        let mut rest = self.raw.advance(ready);
        if let Some(commit_index) = rest.commit_index() {
            self.raw.store().wl().mut_hard_state().commit = commit_index;
        }
        outbox.extend(rest.take_messages());
        self.apply(rest.take_committed_entries(), applied);
        self.raw.advance_apply();
    }

    /// Compares `entries` with those that other nodes have applied, and adds the new ones to `applied`.
    fn apply(&mut self, entries: Vec<Entry>, applied: &mut Vec<(u64, Option<u64>)>) {
        for entry in entries {
            assert_eq!(entry.index, self.last_applied + 1, "entries are applied in order");
            // The first entry of a leader has no command.
            let content = (entry.term, entry.data.first_chunk().copied().map(u64::from_le_bytes));
            match applied.get(self.last_applied as usize) {
                Some(earlier) => assert_eq!(*earlier, content, "nodes differ at index {}", entry.index),
                None => applied.push(content),
            }
            self.last_applied = entry.index;
        }
    }
}
