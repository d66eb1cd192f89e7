//! The Raft of the tutorial with all features of `docs/raft.md`, and with leases. It logs every fact.
//!
//! Each message waits until all earlier writes are durable. A server also sends its own vote and its own
//! acknowledgement to itself, so that they wait in the same way.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::{Bug, Command, Durable, Entry, Id, Position, Record, Snapshot, Voters};

pub const SHORTEST_TIMEOUT: Duration = Duration::from_millis(150);
pub const LONGEST_TIMEOUT: Duration = Duration::from_millis(300);
pub const HEARTBEAT: Duration = Duration::from_millis(50);
/// Short enough for clocks that are each off by a twentieth.
const LEASE: Duration = Duration::from_millis(130);
const MOST_ENTRIES_IN_MESSAGE: usize = 4;
const SNAPSHOT_INTERVAL: u64 = 16;

#[derive(Clone, Copy, Debug, Default)]
pub struct Settings {
    pub bug: Option<Bug>,
    pub has_leases: bool,
    pub logs_facts: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Message {
    RequestVote {
        last: Position,
    },
    /// With the end of the voter's log, for its fact.
    Vote {
        last: Position,
    },
    Append {
        prev: Position,
        entries: Vec<Entry>,
        commit: u64,
    },
    Accepted {
        last: Position,
    },
    Install(Snapshot),
    Rejected {
        commit: u64,
    },
    /// A round is the time of its question.
    Ping {
        round: Duration,
    },
    Pong {
        round: Duration,
    },
}

/// `Client` stands for one who waits for an answer.
pub enum Input<Client> {
    /// With the sender and its term.
    Message(Id, u64, Message),
    Deadline,
    Written,
    Put(Client, String, String),
    Get(Client, String),
    Change(Client, Voters),
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Answer {
    Done,
    Value(Option<String>),
    /// The request has had no effect. With the leader, if that is known.
    Refused(Option<Id>),
    Unknown,
}

pub enum Output<Client> {
    /// With the receiver and the term.
    Send(Id, u64, Message),
    Write(Record),
    Answer(Client, Answer),
    Fact(String),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Role {
    Follower,
    Candidate,
    Leader,
}

/// What only a leader has.
struct Office<Client> {
    next: BTreeMap<Id, u64>,
    matched: BTreeMap<Id, u64>,
    /// The client that waits for each entry.
    clients: BTreeMap<u64, Client>,
    round: Duration,
    confirmed: BTreeMap<Id, Duration>,
    reads: VecDeque<(Duration, Client, String)>,
}

impl<Client> Default for Office<Client> {
    fn default() -> Self {
        let (next, matched, clients, round, confirmed, reads) = Default::default();
        Self { next, matched, clients, round, confirmed, reads }
    }
}

pub struct Raft<Client> {
    id: Id,
    settings: Settings,
    /// Draws an election timeout.
    timeout: Box<dyn FnMut() -> Duration + Send>,
    first_voters: Voters,
    /// With the index of their entry.
    pub voters: (Voters, u64),
    now: Duration,
    pub deadline: Duration,
    /// When it last heard from a leader.
    heard: Option<Duration>,
    /// What the disk will hold when all writes are done.
    pub state: Durable,
    pub role: Role,
    leader: Option<Id>,
    votes: Vec<Id>,
    pub commit: u64,
    pub values: BTreeMap<String, String>,
    office: Office<Client>,
    writes_started: u64,
    writes_done: u64,
    /// Each message waits until so many writes are done.
    outbox: VecDeque<(u64, Id, u64, Message)>,
    /// The caller takes them after each step.
    pub outputs: Vec<Output<Client>>,
}

macro_rules! fact {
    ($raft:ident, $($words:tt)*) => {
        if $raft.settings.logs_facts {
            $raft.outputs.push(Output::Fact(format!("raft-fact: {} :end", format_args!($($words)*))));
        }
    };
}

fn last_entry((term, index): Position) -> String {
    format!("last_index={index} last_term={term}")
}

fn digest(command: &Command) -> u32 {
    crc32fast::hash(format!("{command:?}").as_bytes())
}

// ---- Steps and writes ----

impl<Client> Raft<Client> {
    /// `timeout` draws an election timeout.
    pub fn start(
        (id, first_voters): (Id, Voters),
        settings: Settings,
        mut state: Durable,
        now: Duration,
        timeout: Box<dyn FnMut() -> Duration + Send>,
    ) -> Self {
        let (snapshot_term, commit) = state.snapshot.last;
        match settings.bug {
            Some(Bug::RestartsInTermOfLog) => (state.term, state.vote) = (state.last().0, None),
            Some(Bug::RestartsInTermOfSnapshot) if commit > 0 => state.term = snapshot_term,
            _ => {}
        }
        let known = if settings.bug == Some(Bug::RestartsWithOldMembers) { commit } else { state.last().1 };
        let mut raft = Self {
            id,
            settings,
            timeout,
            voters: state.voters_at(known).unwrap_or((first_voters.clone(), 0)),
            first_voters,
            now,
            deadline: now,
            heard: (settings.bug != Some(Bug::VotesAfterRestart)).then_some(now),
            role: Role::Follower,
            leader: None,
            votes: Vec::new(),
            commit,
            values: state.snapshot.values.clone(),
            state,
            office: Office::default(),
            writes_started: 0,
            writes_done: 0,
            outbox: VecDeque::new(),
            outputs: Vec::new(),
        };
        let (term, vote, last) = (raft.state.term, raft.state.vote, last_entry(raft.state.last()));
        fact!(raft, "started server={id} term={term} vote={vote:?} {last}");
        fact!(raft, "members voters={:?} index={}", raft.voters.0, raft.voters.1);
        fact!(raft, "snapshot index={commit} term={snapshot_term}");
        raft.reset_election_timer();
        raft
    }

    pub fn step(&mut self, now: Duration, input: Input<Client>) {
        self.now = now;
        let leads = self.role == Role::Leader;
        match input {
            Input::Message(from, term, message) => self.receive(from, term, message),
            Input::Put(client, ..) | Input::Get(client, _) | Input::Change(client, _) if !leads => {
                self.answer(client, Answer::Refused(self.leader));
            }
            Input::Put(client, key, value) => self.request(client, Command::Put(key, value)),
            Input::Get(client, key) => self.read(client, key),
            Input::Change(client, voters) => self.change(client, voters),
            Input::Written => self.writes_done += 1,
            Input::Deadline if leads => self.replicate(),
            Input::Deadline if self.may_lead() => self.campaign(),
            Input::Deadline => self.reset_election_timer(),
        }
        while let Some((_, to, term, message)) = self.outbox.pop_front_if(|(writes, ..)| *writes <= self.writes_done) {
            self.deliver(to, term, message);
        }
        if self.role == Role::Leader && !self.may_lead() {
            self.step_down();
        }
        self.compact();
    }

    fn has(&self, bug: Bug) -> bool {
        self.settings.bug == Some(bug)
    }

    fn answer(&mut self, client: Client, answer: Answer) {
        self.outputs.push(Output::Answer(client, answer));
    }

    fn save(&mut self, record: Record) {
        if self.has(Bug::RewritesTerm) && matches!(record, Record::Term(1.., _)) {
            self.writes_started += 1;
            self.outputs.push(Output::Write(Record::Term(0, None)));
        }
        self.state.write(&record);
        self.writes_started += 1;
        if let Record::Entries(after, entries) = &record {
            for (index, (term, command)) in (after + 1..).zip(entries) {
                let (previous, digest) = (self.state.position(index - 1).0, digest(command));
                fact!(self, "appended index={index} term={term} previous_term={previous} digest={digest:x}");
            }
        }
        let voters = self.state.voters_at(self.state.last().1).unwrap_or((self.first_voters.clone(), 0));
        if voters != self.voters && !matches!(record, Record::Term(..)) {
            fact!(self, "members voters={:?} index={}", voters.0, voters.1);
            self.voters = voters;
        }
        self.outputs.push(Output::Write(record));
    }

    fn send(&mut self, to: Id, message: Message) {
        let is_early = match message {
            Message::Vote { .. } => to != self.id && self.has(Bug::VotesEarly),
            Message::Accepted { .. } if to == self.id => self.has(Bug::CountsItselfEarly),
            Message::Accepted { .. } => self.has(Bug::AcknowledgesEarly),
            // A leader's term is durable, so it may send entries while it writes them (dissertation §10.2.1).
            Message::Append { .. } => true,
            _ => false,
        };
        if is_early {
            self.deliver(to, self.state.term, message);
        } else {
            self.outbox.push_back((self.writes_started, to, self.state.term, message));
        }
    }

    fn deliver(&mut self, to: Id, term: u64, message: Message) {
        match message {
            Message::Vote { last } => fact!(self, "voted term={term} for={to} {}", last_entry(last)),
            // If the term has risen meanwhile, the log may be that of another leader.
            Message::Accepted { last: (entry_term, index) } if to != self.id => {
                let now = (term == self.state.term).then_some(self.state.last().1);
                let last = now.map_or(String::new(), |last| format!(" last_index={last}"));
                fact!(self, "acknowledged index={index} term={entry_term} in_term={term}{last}");
            }
            _ => {}
        }
        if to == self.id { self.receive(to, term, message) } else { self.outputs.push(Output::Send(to, term, message)) }
    }

    fn peers(&self) -> Voters {
        self.voters.0.iter().copied().filter(|voter| *voter != self.id).collect()
    }

    fn is_majority(&self, agrees: impl Fn(Id) -> bool) -> bool {
        self.is_enough(self.voters.0.iter().filter(|voter| agrees(**voter)).count())
    }

    fn is_enough(&self, count: usize) -> bool {
        2 * count + usize::from(self.has(Bug::HalfIsQuorum)) > self.voters.0.len()
    }

    fn receive(&mut self, from: Id, term: u64, message: Message) {
        use Message::{Accepted, Append, Install, Ping, Pong, Rejected, RequestVote, Vote};
        let sticks = self.role == Role::Leader || self.heard.is_some_and(|heard| self.now < heard + SHORTEST_TIMEOUT);
        // A removed server must not disrupt the others (dissertation §4.2.3).
        let may_ignore = self.settings.has_leases || !self.voters.0.contains(&from);
        if may_ignore && sticks && matches!(message, RequestVote { .. }) {
            return;
        }
        if term > self.state.term {
            self.save(Record::Term(term, None));
            self.step_down();
        }
        let is_current = term == self.state.term;
        match (message, self.role) {
            (RequestVote { last }, _) if is_current => self.vote(from, last),
            (Vote { .. }, Role::Candidate) if is_current || self.has(Bug::CountsOldVotes) => self.count_vote(from),
            (Append { prev, entries, commit }, _) if is_current => self.append(from, prev, &entries, commit),
            (Install(snapshot), _) if is_current => self.install(from, snapshot),
            (Accepted { last }, Role::Leader) if is_current => self.count_replica(from, last.1),
            (Ping { round }, _) if is_current => {
                self.follow(from);
                self.send(from, Pong { round });
            }
            (Pong { round }, Role::Leader) if is_current => self.confirm(from, round),
            // The logs match at least up to the follower's commit index.
            (Rejected { commit }, Role::Leader) if is_current => _ = self.office.next.insert(from, commit + 1),
            // A sender in an earlier term must learn of this one (§5.1).
            _ if !is_current && from != self.id => self.send(from, Rejected { commit: self.commit }),
            _ => {}
        }
    }
}

// ---- Elections ----

impl<Client> Raft<Client> {
    fn reset_election_timer(&mut self) {
        self.deadline = self.now + (self.timeout)();
    }

    fn campaign(&mut self) {
        self.save(Record::Term(self.state.term + 1, Some(self.id)));
        (self.role, self.leader, self.votes) = (Role::Candidate, None, Vec::new());
        fact!(self, "candidate term={}", self.state.term);
        self.reset_election_timer();
        let last = self.state.last();
        self.send(self.id, Message::Vote { last });
        self.peers().into_iter().for_each(|to| self.send(to, Message::RequestVote { last }));
    }

    fn vote(&mut self, candidate: Id, last: Position) {
        let own = self.state.last();
        let is_up_to_date = match self.settings.bug {
            Some(Bug::ComparesTerms) => last.0 >= own.0,
            Some(Bug::ComparesLengths) => last.1 >= own.1,
            Some(Bug::ForgetsTermOfSnapshot) if own == self.state.snapshot.last => last >= (0, own.1),
            _ => last >= own,
        };
        if self.state.vote.is_none_or(|vote| vote == candidate) && is_up_to_date {
            self.save(Record::Term(self.state.term, Some(candidate)));
            self.reset_election_timer();
            self.send(candidate, Message::Vote { last: own });
        }
    }

    fn count_vote(&mut self, voter: Id) {
        if self.voters.0.contains(&voter) && (!self.votes.contains(&voter) || self.has(Bug::CountsReplies)) {
            self.votes.push(voter);
        }
        if self.is_enough(self.votes.len()) {
            (self.role, self.leader) = (Role::Leader, Some(self.id));
            fact!(self, "leader term={} {}", self.state.term, last_entry(self.state.last()));
            self.propose(Command::Nothing);
        }
    }

    fn follow(&mut self, leader: Id) {
        if self.leader != Some(leader) {
            fact!(self, "follower term={} leader={leader}", self.state.term);
        }
        (self.role, self.leader, self.heard) = (Role::Follower, Some(leader), Some(self.now));
        self.reset_election_timer();
    }

    fn step_down(&mut self) {
        if self.role == Role::Leader {
            self.reset_election_timer();
        }
        (self.role, self.leader) = (Role::Follower, None);
        fact!(self, "follower term={}", self.state.term);
        let office = std::mem::take(&mut self.office);
        office.reads.into_iter().for_each(|(_, client, _)| self.answer(client, Answer::Refused(None)));
        office.clients.into_values().for_each(|client| self.answer(client, Answer::Unknown));
    }
}

// ---- Replication ----

impl<Client> Raft<Client> {
    fn request(&mut self, client: Client, command: Command) {
        self.office.clients.insert(self.state.last().1 + 1, client);
        self.propose(command);
    }

    fn propose(&mut self, command: Command) {
        self.save(Record::Entries(self.state.last().1, vec![(self.state.term, command)]));
        self.replicate();
    }

    fn replicate(&mut self) {
        self.deadline = self.now + HEARTBEAT;
        self.peers().into_iter().for_each(|to| self.send_entries(to));
        self.send(self.id, Message::Accepted { last: self.state.last() });
        self.ping();
    }

    fn send_entries(&mut self, to: Id) {
        let prev = (*self.office.next.entry(to).or_insert(self.state.last().1) - 1).min(self.state.last().1);
        if prev < self.state.snapshot.last.1 {
            return self.send(to, Message::Install(self.state.snapshot.clone()));
        }
        let entries = self.state.after(prev).iter().take(MOST_ENTRIES_IN_MESSAGE).cloned().collect();
        self.send(to, Message::Append { prev: self.state.position(prev), entries, commit: self.commit });
    }

    fn append(&mut self, leader: Id, prev: Position, entries: &[Entry], commit: u64) {
        self.follow(leader);
        if self.has(Bug::AppendClearsVote) && self.state.vote.is_some() {
            self.save(Record::Term(self.state.term, None));
        }
        if !self.state.has(prev) {
            if self.has(Bug::CommitsBeforeChecks) {
                self.commit_up_to(commit.min(self.state.last().1));
            }
            return self.send(leader, Message::Rejected { commit: self.commit });
        }
        let same = entries.iter().zip(self.state.after(prev.1)).take_while(|(new, old)| new.0 == old.0).count();
        let index = prev.1 + entries.len() as u64;
        let cuts = self.has(Bug::TruncatesAfterAppend) && (self.commit..self.state.last().1).contains(&index);
        if same < entries.len() || cuts {
            self.save(Record::Entries(prev.1 + same as u64, entries[same..].to_vec()));
        }
        self.commit_up_to(commit.min(if self.has(Bug::CommitsUnmatched) { self.state.last().1 } else { index }));
        self.send(leader, Message::Accepted { last: self.state.position(index) });
    }

    fn count_replica(&mut self, server: Id, index: u64) {
        let before = self.office.matched.get(&server).copied().unwrap_or(0);
        self.office.matched.insert(server, index.max(before));
        self.office.next.insert(server, index.max(before) + 1);
        let has_it = |voter: &Id| self.office.matched.get(voter) >= Some(&index);
        let is_removed = !self.voters.0.contains(&self.id) && self.has(Bug::RemovedLeaderCounts);
        let count = self.voters.0.iter().chain(is_removed.then_some(&self.id)).filter(|voter| has_it(voter)).count();
        if self.is_enough(count) && (self.state.has((self.state.term, index)) || self.has(Bug::CommitsEarlierTerms)) {
            self.commit_up_to(index);
        }
        let lags = index + MOST_ENTRIES_IN_MESSAGE as u64 / 2 < self.state.last().1;
        if index > before && lags && server != self.id {
            self.send_entries(server);
        }
    }

    /// Applies each new entry, and answers its client.
    fn commit_up_to(&mut self, last: u64) {
        if last > self.commit {
            fact!(self, "committed index={last} term={} in_term={}", self.state.position(last).0, self.state.term);
        }
        for index in self.commit + 1..=last {
            let (term, command) = self.state.after(self.commit)[0].clone();
            fact!(self, "applied index={index} term={term} digest={:x}", digest(&command));
            if let Command::Put(key, value) = command {
                self.values.insert(key, value);
            }
            self.commit = index;
            if let Some(client) = self.office.clients.remove(&index) {
                self.answer(client, Answer::Done);
            }
        }
    }

    fn has_own_commit(&self) -> bool {
        self.state.has((self.state.term, self.commit))
    }
}

// ---- Reads (dissertation §6.4) ----

impl<Client> Raft<Client> {
    fn read(&mut self, client: Client, key: String) {
        let is_alone = self.has(Bug::ReadsAlone) && self.has_own_commit();
        if is_alone || !self.lease_vouchers(self.now).is_empty() {
            return self.answer(client, Answer::Value(self.values.get(&key).cloned()));
        }
        let round = self.next_round();
        self.office.reads.push_back((round, client, key));
        self.ping();
    }

    fn next_round(&mut self) -> Duration {
        self.office.round = self.now.max(self.office.round + Duration::from_nanos(1));
        self.office.round
    }

    fn ping(&mut self) {
        if self.settings.has_leases || !self.office.reads.is_empty() {
            let round = self.next_round();
            self.peers().into_iter().for_each(|to| self.send(to, Message::Ping { round }));
            self.send(self.id, Message::Pong { round });
        }
    }

    fn confirm(&mut self, server: Id, round: Duration) {
        let round = if self.has(Bug::LeaseFromAnswer) { self.now } else { round };
        let confirmed = self.office.confirmed.entry(server).or_default();
        *confirmed = round.max(*confirmed);
        while let Some((round, ..)) = self.office.reads.front()
            && (self.has_own_commit() || self.has(Bug::ReadsBeforeCommit))
            && self.is_majority(|voter| self.office.confirmed.get(&voter) >= Some(round))
            && let Some((_, client, key)) = self.office.reads.pop_front()
        {
            self.answer(client, Answer::Value(self.values.get(&key).cloned()));
        }
    }

    /// The followers on which its lease rests at the time `now`. Empty without a lease.
    pub fn lease_vouchers(&self, now: Duration) -> Voters {
        if !self.settings.has_leases || self.role != Role::Leader || !self.has_own_commit() {
            return Vec::new();
        }
        let lease = if self.has(Bug::LeaseIgnoresDrift) { SHORTEST_TIMEOUT } else { LEASE };
        let vouches = |voter: &Id| self.office.confirmed.get(voter).is_some_and(|round| now < *round + lease);
        let has_lease = self.is_majority(|voter| voter == self.id || vouches(&voter));
        self.peers().into_iter().filter(|voter| has_lease && vouches(voter)).collect()
    }
}

// ---- Snapshots (§7) and members (dissertation §4.1) ----

impl<Client> Raft<Client> {
    fn compact(&mut self) {
        if self.commit - self.state.snapshot.last.1 >= SNAPSHOT_INTERVAL {
            let (last, voters) = (self.state.position(self.commit), self.state.voters_at(self.commit));
            self.save(Record::Snapshot(Snapshot { last, voters, values: self.values.clone() }, true));
        }
    }

    fn install(&mut self, leader: Id, snapshot: Snapshot) {
        self.follow(leader);
        let (term, index) = snapshot.last;
        if index > self.commit || self.has(Bug::InstallsOldSnapshot) {
            let keeps_tail = index > self.commit && !self.has(Bug::SnapshotDropsTail);
            (self.commit, self.values) = (index, snapshot.values.clone());
            self.save(Record::Snapshot(snapshot, keeps_tail));
            fact!(self, "snapshot index={index} term={term}");
        }
        self.send(leader, Message::Accepted { last: self.state.position(self.commit) });
    }

    /// One change at a time, and only after a commit in this term.
    fn change(&mut self, client: Client, voters: Voters) {
        let is_open = self.voters.1 > self.commit && !self.has(Bug::ChangesDuringChange);
        if is_open || !self.has_own_commit() {
            return self.answer(client, Answer::Refused(None));
        }
        self.request(client, Command::Voters(voters));
    }

    /// Until it knows that its removal is committed, the cluster may need this server as its leader.
    fn may_lead(&self) -> bool {
        self.voters.0.contains(&self.id) || self.voters.1 > self.commit
    }
}
