//! The Raft of docs/tutorial.md. It has one bug, which the tutorial finds. § refers to the Raft paper.
//!
//! The patches beside this file add the features of docs/raft.md to the corrected Raft: first reads, then snapshots,
//! then changes of members.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use sim::raft::{self, Input, Log, Meaning, NodeId, NodeSet, Outputs, Reply, RequestId, Role, Rules, Start};

const SHORTEST_TIMEOUT: Duration = Duration::from_millis(150);
const LONGEST_TIMEOUT: Duration = Duration::from_millis(300);
const HEARTBEAT: Duration = Duration::from_millis(50);

#[derive(Clone, Copy, Debug)]
pub enum Command {
    Nothing,
    Put(u8, u64),
    Get(u8),
}

/// A term and a command.
type Entry = (u64, Command);
/// The term and the index of an entry.
type Position = (u64, u64);
type Out = Outputs<Server>;

/// Each message travels in a pair with its sender's term.
#[derive(Clone, Debug)]
pub enum Message {
    RequestVote { last: Position },
    Vote,
    Append { prev: Position, entries: Vec<Entry>, commit: u64 },
    Accepted { index: u64 },
    Rejected { commit: u64 },
}

pub struct Server {
    id: NodeId,
    voters: NodeSet,
    random: sim::Choice,
    now: Duration,
    deadline: Duration,
    /// What the disk will hold when all writes are done.
    state: Durable,
    role: Role,
    leader: Option<NodeId>,
    votes: NodeSet,
    commit: u64,
    values: BTreeMap<u8, u64>,
    office: Office,
    writes_started: u64,
    writes_done: u64,
    /// Each message waits until so many writes are done.
    outbox: VecDeque<(u64, NodeId, (u64, Message))>,
}

/// What only a leader has.
#[derive(Default)]
struct Office {
    next: BTreeMap<NodeId, u64>,
    matched: BTreeMap<NodeId, u64>,
    /// The client that waits for each entry.
    clients: BTreeMap<u64, RequestId>,
}

/// What survives a crash. The log begins after a snapshot, which stays empty until the Raft compacts its log.
#[derive(Clone, Default, Debug)]
pub struct Durable {
    term: u64,
    voted_for: Option<NodeId>,
    snapshot: Snapshot,
    log: Vec<Entry>,
}

#[derive(Clone, Default, Debug)]
pub struct Snapshot {
    last: Position,
    values: BTreeMap<u8, u64>,
}

#[derive(Clone, Debug)]
pub enum Record {
    Term(u64, Option<NodeId>),
    /// Replaces the log after this index.
    Entries(u64, Vec<Entry>),
}

impl Durable {
    fn after(&self, index: u64) -> &[Entry] {
        &self.log[(index - self.snapshot.last.1) as usize..]
    }

    fn position(&self, index: u64) -> Position {
        if index == self.snapshot.last.1 { self.snapshot.last } else { (self.after(index - 1)[0].0, index) }
    }

    fn has(&self, position: Position) -> bool {
        position.1 <= self.last_index() && self.position(position.1) == position
    }
}

impl raft::Disk for Durable {
    type Write = Record;

    fn write(&mut self, record: &Record) {
        match record {
            Record::Term(term, voted_for) => (self.term, self.voted_for) = (*term, *voted_for),
            Record::Entries(after, entries) => {
                self.log.truncate((after - self.snapshot.last.1) as usize);
                self.log.extend(entries);
            }
        }
    }
}

impl Log for Durable {
    fn term_and_vote(&self) -> (u64, Option<NodeId>) {
        (self.term, self.voted_for)
    }

    fn snapshot(&self) -> Position {
        self.snapshot.last
    }

    fn last_index(&self) -> u64 {
        self.snapshot.last.1 + self.log.len() as u64
    }

    fn entry(&self, index: u64) -> raft::Entry {
        match self.after(index - 1)[0] {
            (term, Command::Put(_, value)) => raft::Entry::put(term, value),
            (term, _) => raft::Entry::other(term),
        }
    }
}

// Writes. Every message waits in the outbox until all earlier writes are durable. A server also sends its own vote and
// its own acknowledgement to itself, so that they wait in the same way.
impl Server {
    fn save(&mut self, record: Record, out: &mut Out) {
        raft::Disk::write(&mut self.state, &record);
        self.writes_started += 1;
        out.write(record);
    }

    fn send(&mut self, to: NodeId, message: Message) {
        self.outbox.push_back((self.writes_started, to, (self.state.term, message)));
    }

    fn flush(&mut self, out: &mut Out) {
        while let Some((_, to, message)) = self.outbox.pop_front_if(|(writes, ..)| *writes <= self.writes_done) {
            if to == self.id { self.receive(to, message, out) } else { out.send(to, message) }
        }
    }
}

// Elections. The deadline is the election timeout of a follower or a candidate, and the next heartbeat of a leader.
impl Server {
    fn reset_election_timer(&mut self) {
        self.deadline = self.now + self.random.duration(SHORTEST_TIMEOUT, LONGEST_TIMEOUT);
    }

    fn is_majority(&self, agrees: impl Fn(NodeId) -> bool) -> bool {
        self.voters.iter().filter(|voter| agrees(*voter)).count() > self.voters.len() / 2
    }

    fn campaign(&mut self, out: &mut Out) {
        self.save(Record::Term(self.state.term + 1, Some(self.id)), out);
        (self.role, self.leader, self.votes) = (Role::Candidate, None, NodeSet::default());
        self.reset_election_timer();
        let last = self.state.position(self.state.last_index());
        self.voters.without(self.id).iter().for_each(|to| self.send(to, Message::RequestVote { last }));
        self.send(self.id, Message::Vote);
    }

    /// One vote in each term (§5.2), and only for a log that is at least as up-to-date (§5.4.1).
    fn vote(&mut self, candidate: NodeId, last: Position, out: &mut Out) {
        if self.state.voted_for.is_none() && last >= self.state.position(self.state.last_index()) {
            self.save(Record::Term(self.state.term, Some(candidate)), out);
            self.reset_election_timer();
            self.send(candidate, Message::Vote);
        }
    }

    /// A leader begins its term with an entry of its own (§8).
    fn count_vote(&mut self, voter: NodeId, out: &mut Out) {
        self.votes = self.votes.with(voter);
        if self.is_majority(|voter| self.votes.contains(voter)) {
            (self.role, self.leader) = (Role::Leader, Some(self.id));
            self.propose(Command::Nothing, out);
        }
    }

    fn follow(&mut self, leader: NodeId) {
        (self.role, self.leader) = (Role::Follower, Some(leader));
        self.reset_election_timer();
    }

    fn step_down(&mut self, out: &mut Out) {
        if self.role == Role::Leader {
            self.reset_election_timer();
        }
        (self.role, self.leader) = (Role::Follower, None);
        let office = std::mem::take(&mut self.office);
        office.clients.into_values().for_each(|id| out.reply(id, Reply::Unknown));
    }
}

// Replication. The network loses, delays, duplicates and reorders messages. So each heartbeat carries the entries that
// the follower has not accepted yet.
impl Server {
    fn propose(&mut self, command: Command, out: &mut Out) {
        self.save(Record::Entries(self.state.last_index(), vec![(self.state.term, command)]), out);
        self.replicate();
    }

    fn replicate(&mut self) {
        let index = self.state.last_index();
        for to in self.voters.without(self.id).iter() {
            let prev = *self.office.next.entry(to).or_insert(index) - 1;
            let entries = self.state.after(prev).iter().take(100).copied().collect();
            self.send(to, Message::Append { prev: self.state.position(prev), entries, commit: self.commit });
        }
        self.send(self.id, Message::Accepted { index });
        self.deadline = self.now + HEARTBEAT;
    }

    /// A follower keeps the entries that match the leader's, and replaces the rest (§5.3).
    fn append(&mut self, leader: NodeId, prev: Position, entries: &[Entry], commit: u64, out: &mut Out) {
        self.follow(leader);
        if prev.1 < self.state.snapshot.last.1 || !self.state.has(prev) {
            return self.send(leader, Message::Rejected { commit: self.commit });
        }
        let same = entries.iter().zip(self.state.after(prev.1)).take_while(|(new, old)| new.0 == old.0).count();
        if same < entries.len() {
            self.save(Record::Entries(prev.1 + same as u64, entries[same..].to_vec()), out);
        }
        let index = prev.1 + entries.len() as u64;
        self.commit_up_to(commit.min(index), out);
        self.send(leader, Message::Accepted { index });
    }

    /// A leader commits an entry of its own term once a majority has it (§5.4.2).
    fn count_replica(&mut self, server: NodeId, index: u64, out: &mut Out) {
        let matched = self.office.matched.entry(server).or_default();
        *matched = index.max(*matched);
        self.office.next.insert(server, *matched + 1);
        let is_stored = self.is_majority(|voter| self.office.matched.get(&voter) >= Some(&index));
        if is_stored && index > self.commit && self.state.has((self.state.term, index)) {
            self.commit_up_to(index, out);
        }
    }

    fn receive(&mut self, from: NodeId, (term, message): (u64, Message), out: &mut Out) {
        use Message::*;
        // A message of a later term makes its receiver a follower (§5.1).
        if term > self.state.term {
            self.save(Record::Term(term, None), out);
            self.step_down(out);
        }
        let is_current = term == self.state.term;
        match (message, self.role) {
            (RequestVote { last }, _) if is_current => self.vote(from, last, out),
            (Vote, Role::Candidate) => self.count_vote(from, out),
            (Append { prev, entries, commit }, _) if is_current => self.append(from, prev, &entries, commit, out),
            (Accepted { index }, Role::Leader) if is_current => self.count_replica(from, index, out),
            // The logs match at least up to the follower's commit index.
            (Rejected { commit }, Role::Leader) if is_current => _ = self.office.next.insert(from, commit + 1),
            // A sender in an earlier term must learn of this one (§5.1).
            _ if !is_current => self.send(from, Rejected { commit: self.commit }),
            _ => {}
        }
    }
}

// Clients. The state machine maps keys to values.
impl Server {
    fn request(&mut self, id: RequestId, command: Command, out: &mut Out) {
        self.office.clients.insert(self.state.last_index() + 1, id);
        self.propose(command, out);
    }

    /// Applies each new entry, and answers its client.
    fn commit_up_to(&mut self, index: u64, out: &mut Out) {
        while self.commit < index {
            let reply = match self.state.after(self.commit)[0].1 {
                Command::Put(key, value) => {
                    self.values.insert(key, value);
                    Reply::Stored
                }
                Command::Get(key) => Reply::Value(self.values.get(&key).copied()),
                _ => Reply::Unknown,
            };
            self.commit += 1;
            if let Some(id) = self.office.clients.remove(&self.commit) {
                out.reply(id, reply);
            }
        }
    }
}

// The connection to the simulator.
impl raft::Raft for Server {
    type Settings = ();
    type Message = (u64, Message);
    type Disk = Durable;

    const NAME: &'static str = "my-raft";
    const RULES: Rules = Rules::new(SHORTEST_TIMEOUT, LONGEST_TIMEOUT);

    /// Called at the start of a run, and after each crash.
    fn start(start: Start<'_, ()>, disk: &Durable) -> Self {
        let mut server = Self {
            id: start.id,
            voters: start.voters,
            random: start.random,
            now: start.now,
            deadline: start.now,
            state: disk.clone(),
            role: Role::Follower,
            leader: None,
            votes: NodeSet::default(),
            commit: disk.snapshot.last.1,
            values: disk.snapshot.values.clone(),
            office: Office::default(),
            writes_started: 0,
            writes_done: 0,
            outbox: VecDeque::new(),
        };
        server.reset_election_timer();
        server
    }

    fn step(&mut self, now: Duration, input: Input<(u64, Message)>, out: &mut Out) {
        self.now = now;
        let leads = self.role == Role::Leader;
        match input {
            Input::Message(from, message) => self.receive(from, message, out),
            Input::Put(id, ..) | Input::Get(id, _) if !leads => out.reply(id, Reply::NotLeader(self.leader)),
            Input::Put(id, key, value) => self.request(id, Command::Put(key, value), out),
            Input::Get(id, key) => self.request(id, Command::Get(key), out),
            Input::Written => self.writes_done += 1,
            Input::Deadline if leads => self.replicate(),
            Input::Deadline => self.campaign(out),
            _ => {}
        }
        self.flush(out);
    }

    /// A step that handles the deadline must move it.
    fn deadline(&self) -> Option<Duration> {
        Some(self.deadline)
    }

    fn meaning((term, message): &(u64, Message)) -> (u64, Meaning) {
        let meaning = match *message {
            Message::RequestVote { last } => Meaning::AsksVote(last.0, last.1),
            Message::Vote => Meaning::GrantsVote,
            Message::Append { prev, .. } => Meaning::Appends(prev.1),
            Message::Accepted { index } => Meaning::Acknowledges(index),
            Message::Rejected { .. } => Meaning::Follows,
        };
        (*term, meaning)
    }

    fn log(&self) -> &impl Log {
        &self.state
    }

    /// The role, the commit index, and the last index that is applied.
    fn status(&self) -> (Role, u64, u64) {
        (self.role, self.commit, self.commit)
    }

    fn value(&self, key: u8) -> Option<u64> {
        self.values.get(&key).copied()
    }
}
