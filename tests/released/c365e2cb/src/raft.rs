//! The Raft of Figure 2 on `sim::raft`. Its setting switches on a bug: it counts votes of earlier terms.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use sim::raft::{
    ChangeOutcome, Disk, Entry, Input, Log, Meaning, Membership, NodeId, NodeSet, Outputs, Raft, Reply, RequestId,
    Role, Rules, Start,
};

pub const SHORTEST: Duration = Duration::from_millis(150);
pub const LONGEST: Duration = Duration::from_millis(300);
pub const HEARTBEAT: Duration = Duration::from_millis(50);

#[derive(Clone, Copy, Debug)]
pub enum Command {
    Nothing,
    Put(u8, u64),
    Get(u8),
}

/// The term and the index of an entry.
type Position = (u64, u64);
type Out = Outputs<Server>;

#[derive(Clone, Debug)]
pub enum Message {
    RequestVote { last: Position },
    Vote,
    Append { prev: Position, entries: Vec<(u64, Command)>, commit: u64 },
    Accepted { index: u64 },
    Rejected { commit: u64 },
}

#[derive(Clone, Default, Debug)]
pub struct Durable {
    term: u64,
    voted_for: Option<NodeId>,
    log: Vec<(u64, Command)>,
}

#[derive(Clone, Debug)]
pub enum Record {
    Term(u64, Option<NodeId>),
    /// Replaces the log after this index.
    Entries(u64, Vec<(u64, Command)>),
}

impl Durable {
    fn position(&self, index: u64) -> Position {
        (index.checked_sub(1).map_or(0, |place| self.log[place as usize].0), index)
    }

    fn has(&self, position: Position) -> bool {
        position.1 <= self.last_index() && self.position(position.1) == position
    }
}

impl Disk for Durable {
    type Write = Record;

    fn write(&mut self, record: &Record) {
        match record {
            Record::Term(term, voted_for) => (self.term, self.voted_for) = (*term, *voted_for),
            Record::Entries(after, entries) => {
                self.log.truncate(*after as usize);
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
        (0, 0)
    }

    fn last_index(&self) -> u64 {
        self.log.len() as u64
    }

    fn entry(&self, index: u64) -> Entry {
        match self.log[index as usize - 1] {
            (term, Command::Put(_, value)) => Entry::put(term, value),
            (term, _) => Entry::other(term),
        }
    }
}

pub struct Server {
    id: NodeId,
    voters: NodeSet,
    counts_old_votes: bool,
    random: sim::Choice,
    now: Duration,
    deadline: Duration,
    /// What the disk will hold when all writes are done.
    state: Durable,
    role: Role,
    leader: Option<NodeId>,
    votes: NodeSet,
    commit: u64,
    values: BTreeMap<u64, u64>,
    next: [u64; 7],
    matched: [u64; 7],
    /// The index of each entry for which a client waits, and its request.
    clients: VecDeque<(u64, RequestId)>,
    writes_started: u64,
    writes_done: u64,
    /// Each message waits until so many writes are done.
    outbox: VecDeque<(u64, NodeId, (u64, Message))>,
}

impl Server {
    fn save(&mut self, record: Record, out: &mut Out) {
        self.state.write(&record);
        self.writes_started += 1;
        out.write(record);
    }

    fn send(&mut self, to: NodeId, message: Message) {
        self.outbox.push_back((self.writes_started, to, (self.state.term, message)));
    }

    fn reset_election_timer(&mut self) {
        self.deadline = self.now + self.random.duration(SHORTEST, LONGEST);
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

    fn vote(&mut self, candidate: NodeId, last: Position, out: &mut Out) {
        if self.state.voted_for.is_none() && last >= self.state.position(self.state.last_index()) {
            self.save(Record::Term(self.state.term, Some(candidate)), out);
            self.reset_election_timer();
            self.send(candidate, Message::Vote);
        }
    }

    fn count_vote(&mut self, voter: NodeId, out: &mut Out) {
        self.votes = self.votes.with(voter);
        if self.is_majority(|voter| self.votes.contains(voter)) {
            (self.role, self.leader) = (Role::Leader, Some(self.id));
            (self.next, self.matched) = ([self.state.last_index() + 1; 7], [0; 7]);
            self.propose(None, Command::Nothing, out);
        }
    }

    fn step_down(&mut self, term: u64, out: &mut Out) {
        self.save(Record::Term(term, None), out);
        if self.role == Role::Leader {
            self.reset_election_timer();
        }
        (self.role, self.leader) = (Role::Follower, None);
        self.clients.drain(..).for_each(|(_, id)| out.reply(id, Reply::Unknown));
    }

    fn propose(&mut self, id: Option<RequestId>, command: Command, out: &mut Out) {
        self.save(Record::Entries(self.state.last_index(), vec![(self.state.term, command)]), out);
        self.clients.extend(id.map(|id| (self.state.last_index(), id)));
        self.replicate();
    }

    fn replicate(&mut self) {
        for to in self.voters.without(self.id).iter() {
            let prev = self.state.position(self.next[usize::from(to.0)] - 1);
            let entries = self.state.log[prev.1 as usize..].iter().take(100).copied().collect();
            self.send(to, Message::Append { prev, entries, commit: self.commit });
        }
        self.send(self.id, Message::Accepted { index: self.state.last_index() });
        self.deadline = self.now + HEARTBEAT;
    }

    fn append(&mut self, leader: NodeId, prev: Position, entries: &[(u64, Command)], commit: u64, out: &mut Out) {
        (self.role, self.leader) = (Role::Follower, Some(leader));
        self.reset_election_timer();
        if !self.state.has(prev) {
            return self.send(leader, Message::Rejected { commit: self.commit });
        }
        let same = entries.iter().zip(&self.state.log[prev.1 as usize..]).take_while(|(a, b)| a.0 == b.0).count();
        if same < entries.len() {
            self.save(Record::Entries(prev.1 + same as u64, entries[same..].to_vec()), out);
        }
        let index = prev.1 + entries.len() as u64;
        self.commit_up_to(commit.min(index), out);
        self.send(leader, Message::Accepted { index });
    }

    fn count_replica(&mut self, server: NodeId, index: u64, out: &mut Out) {
        let place = usize::from(server.0);
        self.matched[place] = index.max(self.matched[place]);
        self.next[place] = self.matched[place] + 1;
        let is_stored = self.is_majority(|voter| self.matched[usize::from(voter.0)] >= index);
        if is_stored && self.state.has((self.state.term, index)) {
            self.commit_up_to(index, out);
        }
    }

    fn commit_up_to(&mut self, index: u64, out: &mut Out) {
        while self.commit < index {
            let reply = match self.state.log[self.commit as usize].1 {
                Command::Put(key, value) => {
                    self.values.insert(key.into(), value);
                    Reply::Stored
                }
                Command::Get(key) => Reply::Value(self.value(key)),
                Command::Nothing => Reply::Unknown,
            };
            self.commit += 1;
            if let Some((_, id)) = self.clients.pop_front_if(|(index, _)| *index == self.commit) {
                out.reply(id, reply);
            }
        }
    }

    fn receive(&mut self, from: NodeId, (term, message): (u64, Message), out: &mut Out) {
        use Message::*;
        if term > self.state.term {
            self.step_down(term, out);
        }
        let is_current = term == self.state.term;
        match (message, self.role) {
            (RequestVote { last }, _) if is_current => self.vote(from, last, out),
            (Vote, Role::Candidate) if is_current || self.counts_old_votes => self.count_vote(from, out),
            (Append { prev, entries, commit }, _) if is_current => self.append(from, prev, &entries, commit, out),
            (Append { .. }, _) => self.send(from, Rejected { commit: self.commit }),
            (Accepted { index }, Role::Leader) if is_current => self.count_replica(from, index, out),
            (Rejected { commit }, Role::Leader) if is_current => self.next[usize::from(from.0)] = commit + 1,
            _ => {}
        }
    }
}

impl Raft for Server {
    type Settings = bool;
    type Message = (u64, Message);
    type Disk = Durable;

    const NAME: &'static str = "frozen-raft";
    const RULES: Rules = Rules::new(SHORTEST, LONGEST);

    fn start(start: Start<'_, bool>, disk: &Durable) -> Self {
        let mut server = Self {
            id: start.id,
            voters: start.voters,
            counts_old_votes: *start.settings,
            random: start.random,
            now: start.now,
            deadline: start.now,
            state: disk.clone(),
            role: Role::Follower,
            leader: None,
            votes: NodeSet::default(),
            commit: 0,
            values: BTreeMap::new(),
            next: [1; 7],
            matched: [0; 7],
            clients: VecDeque::new(),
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
            Input::Put(id, key, value) => self.propose(Some(id), Command::Put(key, value), out),
            Input::Get(id, key) => self.propose(Some(id), Command::Get(key), out),
            Input::Written => self.writes_done += 1,
            Input::Deadline if leads => self.replicate(),
            Input::Deadline => self.campaign(out),
            Input::ChangeMembers(Membership { .. }) => out.end_change(ChangeOutcome::Refused),
            Input::Transfer(NodeId(_)) => panic!("the rules declare no transfers"),
            _ => {}
        }
        while let Some((_, to, message)) = self.outbox.pop_front_if(|(writes, ..)| *writes <= self.writes_done) {
            if to == self.id { self.receive(to, message, out) } else { out.send(to, message) }
        }
    }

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

    fn status(&self) -> (Role, u64, u64) {
        (self.role, self.commit, self.commit)
    }

    fn value(&self, key: u8) -> Option<u64> {
        self.values.get(&key.into()).copied()
    }

    fn members(&self) -> Option<Membership> {
        None
    }

    fn match_indexes(&self) -> impl Iterator<Item = (NodeId, u64)> {
        self.voters.without(self.id).iter().map(|follower| (follower, self.matched[usize::from(follower.0)]))
    }

    fn write_failed(&mut self, _: Duration, _: &mut Out) -> bool {
        false
    }
}
