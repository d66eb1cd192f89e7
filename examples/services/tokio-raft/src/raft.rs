//! The rules of Raft. Section numbers are those of the paper.
//!
//! One task handles one event at a time. It stores a change, then prints the fact, and then tells others. A fact that
//! was printed before its sync could be undone by a crash, and would contradict a later one.

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::time::Duration;

use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep_until};
use tracing::info;

use crate::machine::random_range;
use crate::messages::{AppendEntries, Command, Entry, Outcome, Reply, Request, RequestVote};
use crate::network::{Event, Outbox};
use crate::storage::{Record, Storage};

const ELECTION_TIMEOUT_MS: Range<u64> = 150..300;
const HEARTBEAT: Duration = Duration::from_millis(50);
const MOST_ENTRIES_IN_MESSAGE: usize = 32;

#[derive(Clone, Copy, PartialEq)]
enum Role {
    Follower,
    Candidate,
    Leader,
}

struct Peer {
    outbox: Outbox,
    has_voted: bool,
    next_index: usize,
    match_index: usize,
}

pub struct Raft {
    name: String,
    storage: Storage,
    peers: Vec<Peer>,
    role: Role,
    /// When a leader sends heartbeats, and any other server starts an election.
    deadline: Instant,
    /// Entries are applied as soon as they are committed.
    commit_index: usize,
    values: BTreeMap<String, String>,
    /// The clients that wait for this leader, by the index of their entry.
    clients: BTreeMap<usize, oneshot::Sender<Reply>>,
}

fn election_deadline() -> Instant {
    Instant::now() + Duration::from_millis(random_range(ELECTION_TIMEOUT_MS))
}

impl Raft {
    pub fn new(name: String, members: &[&str], storage: Storage, outboxes: Vec<Outbox>) -> Self {
        let (term, vote, last) = (storage.term(), storage.vote(), storage.last_entry());
        info!("raft-fact: started server={name} term={term} vote={vote:?} {last} :end");
        info!("raft-fact: members voters={members:?} :end");
        let peer = |outbox| Peer { outbox, has_voted: false, next_index: 1, match_index: 0 };
        Self {
            name,
            storage,
            peers: outboxes.into_iter().map(peer).collect(),
            role: Role::Follower,
            deadline: election_deadline(),
            commit_index: 0,
            values: BTreeMap::new(),
            clients: BTreeMap::new(),
        }
    }

    // ---- Events ----

    pub async fn run(mut self, mut inbox: mpsc::Receiver<Event>) -> io::Result<()> {
        self.become_follower();
        loop {
            tokio::select! {
                Some(event) = inbox.recv() => match event {
                    Event::Request(request, caller) => self.on_request(request, caller).await?,
                    Event::Reply { peer, reply } => self.on_reply(peer, reply).await?,
                },
                () = sleep_until(self.deadline) => match self.role {
                    Role::Leader => self.replicate(),
                    Role::Follower | Role::Candidate => self.start_election().await?,
                },
            }
        }
    }

    async fn on_request(&mut self, request: Request, caller: oneshot::Sender<Reply>) -> io::Result<()> {
        let outcome = match request {
            Request::Vote(request) => self.on_request_vote(request).await?,
            Request::Append(request) => self.on_append_entries(request).await?,
            // Gets go through the log too, since a leader may not know that it has been replaced (§8).
            Request::Command(command) if self.role == Role::Leader && !caller.is_closed() => {
                self.clients.insert(self.storage.last_index() + 1, caller);
                return self.propose(command).await;
            }
            Request::Command(_) => Outcome::Refused,
        };
        let _ = caller.send(Reply { term: self.storage.term(), outcome });
        Ok(())
    }

    async fn on_reply(&mut self, peer: usize, Reply { term, outcome }: Reply) -> io::Result<()> {
        self.learn_term(term).await?;
        match (self.role, outcome) {
            _ if term < self.storage.term() => {}
            (Role::Candidate, Outcome::Voted) => {
                self.peers[peer].has_voted = true;
                self.count_votes().await?;
            }
            (Role::Leader, Outcome::Matched(index)) => {
                self.peers[peer].match_index = self.peers[peer].match_index.max(index);
                self.commit_replicated_entries();
                self.continue_from(peer, index + 1);
            }
            (Role::Leader, Outcome::RetryFrom(index)) => self.continue_from(peer, index),
            _ => {}
        }
        Ok(())
    }

    // ---- Terms and elections (§5.1, §5.2) ----

    async fn learn_term(&mut self, term: u64) -> io::Result<()> {
        if term > self.storage.term() {
            self.storage.store(vec![Record::Term(term)]).await?;
            self.become_follower();
        }
        Ok(())
    }

    fn become_follower(&mut self) {
        if self.role == Role::Leader {
            self.deadline = election_deadline();
            // The next leader may put other entries at their indexes.
            self.clients.clear();
        }
        self.role = Role::Follower;
        info!("raft-fact: follower term={} :end", self.storage.term());
    }

    async fn start_election(&mut self) -> io::Result<()> {
        let (term, candidate) = (self.storage.term() + 1, self.name.clone());
        self.storage.store(vec![Record::Term(term), Record::Vote(candidate.clone())]).await?;
        (self.role, self.deadline) = (Role::Candidate, election_deadline());
        info!("raft-fact: candidate term={term} :end");
        info!("raft-fact: voted term={term} for={candidate} {} :end", self.storage.last_entry());

        let (last_index, last_term) = (self.storage.last_index(), self.storage.last_term());
        let request = Request::Vote(RequestVote { term, candidate, last_index, last_term });
        for peer in &mut self.peers {
            peer.has_voted = false;
            peer.outbox.send_replace(Some(request.clone()));
        }
        self.count_votes().await
    }

    async fn on_request_vote(&mut self, request: RequestVote) -> io::Result<Outcome> {
        let RequestVote { term, candidate, last_index, last_term } = request;
        self.learn_term(term).await?;
        let is_free = self.storage.vote().is_none_or(|vote| vote == candidate);
        let is_up_to_date = (last_term, last_index) >= (self.storage.last_term(), self.storage.last_index()); // §5.4.1
        if term < self.storage.term() || !is_free || !is_up_to_date {
            return Ok(Outcome::Refused);
        }
        self.storage.store(vec![Record::Vote(candidate.clone())]).await?;
        info!("raft-fact: voted term={term} for={candidate} {} :end", self.storage.last_entry());
        self.deadline = election_deadline();
        Ok(Outcome::Voted)
    }

    fn quorum(&self) -> usize {
        let members = self.peers.len() + 1;
        members / 2 + 1
    }

    async fn count_votes(&mut self) -> io::Result<()> {
        if 1 + self.peers.iter().filter(|peer| peer.has_voted).count() < self.quorum() {
            return Ok(());
        }
        let (term, last_index) = (self.storage.term(), self.storage.last_index());
        self.role = Role::Leader;
        info!("raft-fact: leader term={term} {} :end", self.storage.last_entry());
        for peer in &mut self.peers {
            (peer.next_index, peer.match_index) = (last_index + 1, 0);
        }
        // This commits the entries of earlier terms (§8).
        self.propose(Command::Noop).await
    }

    // ---- Replication (§5.3) ----

    async fn propose(&mut self, command: Command) -> io::Result<()> {
        self.append(self.storage.last_index() + 1, vec![Entry { term: self.storage.term(), command }]).await?;
        self.commit_replicated_entries();
        self.replicate();
        Ok(())
    }

    /// Replaces the log from the index `first` on.
    async fn append(&mut self, first: usize, entries: Vec<Entry>) -> io::Result<()> {
        self.storage.store(vec![Record::Entries(first, entries)]).await?;
        let log = self.storage.log();
        for index in first..log.len() {
            let (term, previous_term, digest) = (log[index].term, log[index - 1].term, log[index].digest());
            info!("raft-fact: appended index={index} term={term} previous_term={previous_term} digest={digest:x} :end");
        }
        Ok(())
    }

    fn replicate(&mut self) {
        self.deadline = Instant::now() + HEARTBEAT;
        self.peers.iter().for_each(|peer| self.send_entries(peer));
    }

    fn continue_from(&mut self, peer: usize, index: usize) {
        self.peers[peer].next_index = index;
        if index <= self.storage.last_index() {
            self.send_entries(&self.peers[peer]);
        }
    }

    fn send_entries(&self, peer: &Peer) {
        let log = self.storage.log();
        peer.outbox.send_replace(Some(Request::Append(AppendEntries {
            term: self.storage.term(),
            previous_index: peer.next_index - 1,
            previous_term: log[peer.next_index - 1].term,
            entries: log[peer.next_index..].iter().take(MOST_ENTRIES_IN_MESSAGE).cloned().collect(),
            commit_index: self.commit_index,
        })));
    }

    async fn on_append_entries(&mut self, request: AppendEntries) -> io::Result<Outcome> {
        let AppendEntries { term, previous_index, previous_term, mut entries, commit_index } = request;
        self.learn_term(term).await?;
        if term < self.storage.term() {
            return Ok(Outcome::Refused);
        }
        if self.role != Role::Follower {
            self.become_follower();
        }
        self.deadline = election_deadline();

        let log = self.storage.log();
        let Some(previous) = log.get(previous_index) else { return Ok(Outcome::RetryFrom(log.len())) };
        if previous.term != previous_term {
            return Ok(Outcome::RetryFrom(log.partition_point(|entry| entry.term < previous.term)));
        }
        // Only a conflict truncates the log: a late request must not remove newer entries.
        let known =
            entries.iter().zip(&log[previous_index + 1..]).take_while(|(new, old)| new.term == old.term).count();
        let match_index = previous_index + entries.len();
        if known < entries.len() {
            self.append(previous_index + 1 + known, entries.split_off(known)).await?;
        }
        self.commit_up_to(commit_index.min(match_index));
        let (entry_term, last) = (self.storage.log()[match_index].term, self.storage.last_index());
        info!("raft-fact: acknowledged index={match_index} term={entry_term} in_term={term} last_index={last} :end");
        Ok(Outcome::Matched(match_index))
    }

    // ---- Commits ----

    fn commit_replicated_entries(&mut self) {
        let mut matched: Vec<usize> = self.peers.iter().map(|peer| peer.match_index).collect();
        matched.push(self.storage.last_index());
        matched.sort_unstable();
        let index = matched[matched.len() - self.quorum()];
        // An entry of an earlier term can be replaced even though a majority has it (§5.4.2).
        if self.storage.log()[index].term == self.storage.term() {
            self.commit_up_to(index);
        }
    }

    fn commit_up_to(&mut self, index: usize) {
        if index > self.commit_index {
            let (term, in_term) = (self.storage.log()[index].term, self.storage.term());
            info!("raft-fact: committed index={index} term={term} in_term={in_term} :end");
            (self.commit_index + 1..=index).for_each(|index| self.apply(index));
            self.commit_index = index;
        }
    }

    fn apply(&mut self, index: usize) {
        let entry = &self.storage.log()[index];
        let found = match &entry.command {
            Command::Noop => None,
            Command::Get { key } => self.values.get(key).cloned(),
            Command::Put { key, value } => {
                self.values.insert(key.clone(), value.clone());
                None
            }
        };
        info!("raft-fact: applied index={index} term={} digest={:x} :end", entry.term, entry.digest());
        if let Some(client) = self.clients.remove(&index) {
            let _ = client.send(Reply { term: self.storage.term(), outcome: Outcome::Applied(found) });
        }
    }
}
