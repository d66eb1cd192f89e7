//! One server: it passes inputs to the crate, and runs the ready loop.

use std::collections::BTreeMap;
use std::time::Duration;

use protobuf::Message as _;
use raft::eraftpb::{ConfChange, Entry, EntryType, Message, MessageType, Snapshot};
use raft::{Config, INVALID_ID, Raft, RawNode, Result, SnapshotStatus, StateRole};

use crate::codec::{decode_pairs, encode};
use crate::requests::Requests;
use crate::{Effect, Input, Reply, Store, Write};

/// The time between two [`Input::Tick`]s.
pub const TICK: Duration = Duration::from_millis(20);
/// The shortest election timeout. The longest is twice as long.
pub const ELECTION_TICKS: u32 = 10;

/// A member of the cluster, or a server that waits to become one.
pub struct Server {
    node: RawNode<Store>,
    /// The state machine.
    values: BTreeMap<u64, u64>,
    requests: Requests,
    snapshot_interval: u64,
    /// True if the latest snapshot has an old configuration, and so cannot serve a new member.
    has_new_members: bool,
}

impl Server {
    /// Starts the server `id` from what it has saved. `first_voters` are those that the cluster began with. It takes a
    /// snapshot after each `snapshot_interval` entries.
    ///
    /// # Errors
    /// If the crate refuses the id or the configuration. Ids count from 1.
    pub fn new(id: u64, first_voters: Vec<u64>, snapshot_interval: u64, mut store: Store) -> Result<Self> {
        if store.snapshot.is_empty() {
            store.snapshot.mut_metadata().mut_conf_state().voters = first_voters;
        }
        let config = Config {
            election_tick: ELECTION_TICKS as usize,
            heartbeat_tick: 3,
            applied: store.snapshot_index(),
            max_size_per_msg: 2_000,
            pre_vote: true,
            check_quorum: true,
            ..Config::new(id)
        };
        let values = decode_pairs(&store.snapshot.data).collect();
        let node = RawNode::new(&config, store, &slog::Logger::root(slog::Discard, slog::o!()))?;
        Ok(Self { node, values, requests: Requests::default(), snapshot_interval, has_new_members: false })
    }

    /// The state of the protocol, with the store.
    pub fn raft(&self) -> &Raft<Store> {
        &self.node.raft
    }

    /// Replaces the election timeout that the crate has drawn, until it draws the next one. Tests call this so that
    /// their runs can be repeated. Production does not need it.
    ///
    /// # Panics
    /// If `ticks` is not in `ELECTION_TICKS..2 * ELECTION_TICKS`.
    pub fn set_election_timeout(&mut self, ticks: usize) {
        self.node.raft.set_randomized_election_timeout(ticks);
    }

    /// The local value of `key`, which may be stale. Clients use [`Input::Get`].
    pub fn value(&self, key: u64) -> Option<u64> {
        self.values.get(&key).copied()
    }

    /// Handles one input, and returns what the caller must do.
    ///
    /// # Errors
    /// If the log is damaged. The server must then stop.
    pub fn step(&mut self, input: Input) -> Result<Vec<Effect>> {
        let mut out = Vec::new();
        self.handle_input(input, &mut out);
        loop {
            if self.leads() {
                self.requests.start_reads(&mut self.node);
            } else {
                self.requests.abandon(&mut out);
            }
            if !self.node.has_ready() {
                return Ok(out);
            }
            self.handle_ready(&mut out)?;
            self.requests.answer(self.node.raft.raft_log.applied, &self.values, &mut out);
            self.compact_if_due(&mut out)?;
            // The crate lets a removed leader go on, and even serve reads alone.
            if self.leads() && !self.raft().promotable() {
                self.node.raft.become_follower(self.raft().term, INVALID_ID);
            }
        }
    }

    fn leads(&self) -> bool {
        self.raft().state == StateRole::Leader
    }

    fn handle_input(&mut self, input: Input, out: &mut Vec<Effect>) {
        match input {
            Input::Tick => _ = self.node.tick(),
            // An error means that the crate ignores the message, such as a reply of a removed server.
            Input::Message(message) => _ = self.node.step(message),
            Input::Put { id, .. } | Input::Get { id, .. } | Input::ChangeVoters { id, .. } if !self.leads() => {
                let leader = Some(self.raft().leader_id).filter(|leader| *leader != INVALID_ID);
                out.push(Effect::Reply(id, Reply::Refused(leader)));
            }
            Input::Put { id, key, value } => self.requests.put(&mut self.node, id, key, value, out),
            Input::Get { id, key } => self.requests.get(id, key),
            Input::ChangeVoters { id, voters } => self.requests.change(&mut self.node, id, voters, out),
            Input::Transfer(to) if self.leads() => self.node.transfer_leader(to),
            Input::Transfer(_) => {}
        }
    }

    /// The numbers are those of "Processing the `Ready` State" in the crate's documentation.
    fn handle_ready(&mut self, out: &mut Vec<Effect>) -> Result<()> {
        let mut ready = self.node.ready();
        // 1. A leader sends before it writes (dissertation §10.2.1).
        self.send(ready.take_messages(), out);
        // 2. The leader's snapshot replaces the state machine.
        let snapshot = (!ready.snapshot().is_empty()).then(|| ready.snapshot().clone());
        if let Some(snapshot) = &snapshot {
            self.values = decode_pairs(&snapshot.data).collect();
        }
        // 3. These entries are durable already.
        self.apply(ready.take_committed_entries())?;
        // 4 and 5. With one write, no crash can separate the log from its term and its commit index.
        let (entries, hard_state) = (ready.take_entries(), ready.hs().cloned());
        if snapshot.is_some() || !entries.is_empty() || hard_state.is_some() {
            self.save(Write::Ready { snapshot, entries, hard_state }, out);
        }
        // 6. Votes and acknowledgements leave only after the write.
        self.send(ready.take_persisted_messages(), out);
        ready.read_states().iter().for_each(|state| self.requests.confirm_read(state));
        // 7. The write may have committed more.
        let mut light = self.node.advance(ready);
        self.send(light.take_messages(), out);
        self.apply(light.take_committed_entries())?;
        self.node.advance_apply();
        Ok(())
    }

    fn send(&mut self, messages: Vec<Message>, out: &mut Vec<Effect>) {
        for message in messages {
            // Until this report or a reply, the follower gets only heartbeats. So a lost snapshot would stall it.
            if message.msg_type == MessageType::MsgSnapshot {
                self.node.report_snapshot(message.to, SnapshotStatus::Finish);
            }
            out.push(Effect::Send(message));
        }
    }

    fn save(&mut self, write: Write, out: &mut Vec<Effect>) {
        self.node.mut_store().apply(&write);
        out.push(Effect::Save(write));
    }

    fn apply(&mut self, entries: Vec<Entry>) -> Result<()> {
        for entry in entries {
            if entry.entry_type == EntryType::EntryConfChange {
                self.node.apply_conf_change(&ConfChange::parse_from_bytes(&entry.data)?)?;
                self.has_new_members = true;
            } else {
                self.values.extend(decode_pairs(&entry.data));
            }
        }
        Ok(())
    }

    fn compact_if_due(&mut self, out: &mut Vec<Effect>) -> Result<()> {
        let applied = self.raft().raft_log.applied;
        let is_due = applied - self.node.store().snapshot_index() >= self.snapshot_interval.max(1);
        if std::mem::take(&mut self.has_new_members) || is_due {
            let data = encode(self.values.iter().flat_map(|(key, value)| [*key, *value]));
            let mut snapshot = Snapshot { data: data.into(), ..Snapshot::new() };
            let metadata = snapshot.mut_metadata();
            (metadata.index, metadata.term) = (applied, self.raft().raft_log.term(applied)?);
            metadata.set_conf_state(self.raft().prs().conf().to_conf_state());
            self.save(Write::Compact(snapshot), out);
        }
        Ok(())
    }
}
