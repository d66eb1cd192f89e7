//! One server: it passes inputs to the crate, and turns the crate's actions into effects.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use noraft::{Action, ClusterConfig, Log, LogEntries, LogIndex, LogPosition, Message, Node, NodeId};

use crate::{Effect, Input, Puts, Reply, Store, Write};

/// The shortest and the longest election timeout.
pub const ELECTION_TIMEOUT: (Duration, Duration) = (Duration::from_millis(150), Duration::from_millis(300));
const HEARTBEAT: Duration = Duration::from_millis(50);
const ENTRIES_PER_MESSAGE: usize = 100;

/// A member of the cluster.
pub struct Server {
    node: Node,
    puts: Puts,
    /// The state machine.
    values: BTreeMap<u64, u64>,
    applied: u64,
    /// The id of each open request, and the key of a get.
    requests: BTreeMap<LogPosition, (u64, Option<u64>)>,
}

impl Server {
    /// Starts the server `id` from what it has saved.
    pub fn new(id: NodeId, voters: BTreeSet<NodeId>, store: Store) -> Self {
        let log = Log::new(ClusterConfig { voters, ..ClusterConfig::new() }, store.entries);
        let node = Node::restart(id, store.term, store.vote, log);
        Self { node, puts: store.puts, values: BTreeMap::new(), applied: 0, requests: BTreeMap::new() }
    }

    /// The state of the protocol.
    pub fn node(&self) -> &Node {
        &self.node
    }

    /// The contents of the entries.
    pub fn puts(&self) -> &Puts {
        &self.puts
    }

    /// The index of the last entry that the state machine has applied.
    pub fn applied(&self) -> u64 {
        self.applied
    }

    /// The local value of `key`, which may be stale. Clients use [`Input::Get`].
    pub fn value(&self, key: u64) -> Option<u64> {
        self.values.get(&key).copied()
    }

    /// Handles one input, and returns what the caller must do.
    pub fn step(&mut self, input: Input) -> Vec<Effect> {
        let mut out = Vec::new();
        match input {
            Input::Timeout => self.node.handle_election_timeout(),
            Input::Message(message, puts) => {
                if self.node.handle_message(&message).is_ok() {
                    self.puts.extend(puts);
                }
            }
            Input::Put { id, .. } | Input::Get { id, .. } if !self.node.role().is_leader() => {
                out.push(Effect::Reply(id, Reply::NotLeader));
            }
            Input::Put { id, key, value } => {
                let position = self.node.propose_command();
                self.puts.insert(position, (key, value));
                self.requests.insert(position, (id, None));
            }
            Input::Get { id, key } => _ = self.requests.insert(self.node.propose_command(), (id, Some(key))),
        }
        while let Some(action) = self.node.actions_mut().next() {
            self.handle_action(action, &mut out);
        }
        self.apply_committed(&mut out);
        if !self.node.role().is_leader() {
            let open = std::mem::take(&mut self.requests);
            out.extend(open.into_values().map(|(id, _)| Effect::Reply(id, Reply::Unknown)));
        }
        out
    }

    fn handle_action(&self, action: Action, out: &mut Vec<Effect>) {
        match action {
            Action::SetElectionTimeout if self.node.role().is_leader() => {
                out.push(Effect::SetTimer(HEARTBEAT, HEARTBEAT))
            }
            Action::SetElectionTimeout => out.push(Effect::SetTimer(ELECTION_TIMEOUT.0, ELECTION_TIMEOUT.1)),
            Action::SaveCurrentTerm => out.push(Effect::Save(Write::Term(self.node.current_term()))),
            Action::SaveVotedFor => out.push(Effect::Save(Write::Vote(self.node.voted_for()))),
            Action::AppendLogEntries(entries) => {
                let puts = self.puts_of(&entries);
                out.push(Effect::Save(Write::Entries(entries, puts)));
            }
            Action::BroadcastMessage(message) => self.node.peers().for_each(|to| self.send(to, message.clone(), out)),
            Action::SendMessage(to, message) => self.send(to, message, out),
            Action::InstallSnapshot(_) => unreachable!("no server compacts its log"),
        }
    }

    fn send(&self, to: NodeId, mut message: Message, out: &mut Vec<Effect>) {
        let mut puts = Puts::new();
        if let Message::AppendEntriesCall { entries, .. } = &mut message {
            entries.truncate(ENTRIES_PER_MESSAGE);
            puts = self.puts_of(entries);
        }
        out.push(Effect::Send(to, message, puts));
    }

    fn puts_of(&self, entries: &LogEntries) -> Puts {
        entries.iter_with_positions().filter_map(|(position, _)| Some((position, *self.puts.get(&position)?))).collect()
    }

    fn apply_committed(&mut self, out: &mut Vec<Effect>) {
        while self.applied < self.node.commit_index().get() {
            self.applied += 1;
            let index = LogIndex::new(self.applied);
            let term = self.node.log().entries().get_term(index).expect("the log has each committed entry");
            let position = LogPosition::new(term, index);
            self.values.extend(self.puts.get(&position).copied());
            if let Some((id, key)) = self.requests.remove(&position) {
                out.push(Effect::Reply(id, key.map_or(Reply::Stored, |key| Reply::Value(self.value(key)))));
            }
        }
    }
}
