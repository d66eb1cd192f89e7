//! A small Raft without I/O, in which a [`Variant`] plants a bug.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use log::info;
use serde::{Deserialize, Serialize};
use sim::raft::Role;

pub(super) const SERVERS: u8 = 3;
pub(super) const TIMEOUTS: (Duration, Duration) = (Duration::from_millis(150), Duration::from_millis(300));
const HEARTBEAT: Duration = Duration::from_millis(50);

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) enum Variant {
    Correct,
    /// A follower that knows a leader never starts an election.
    NoFailover,
    /// A commit needs every server.
    AllAcks,
    /// Heartbeats do not reset the election timer.
    EndlessElections,
    /// A leader that has had no request for a while steps down, and nobody campaigns once there has been a leader.
    Abdicates,
    /// Heartbeats depend on a counter that all runs share.
    GlobalState,
    /// Correct: each leader hands over after a few timeouts, and states that if the field is true.
    TakesTurns(bool),
}

/// A put has a value, and a get has none.
#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
pub(super) struct Command {
    pub(super) key: u64,
    pub(super) value: Option<u64>,
}

pub(super) type Entry = (u64, Option<Command>);

/// Each travels with its sender's term. A position is a term and an index.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum Message {
    RequestVote { last: (u64, u64) },
    Vote,
    Append { prev: (u64, u64), entries: Vec<Entry>, commit: u64 },
    Accepted { index: u64 },
    Rejected { commit: u64 },
    TimeoutNow,
}

#[derive(Clone, Default, PartialEq, Debug)]
pub(super) struct Durable {
    pub(super) term: u64,
    pub(super) voted_for: Option<u8>,
    pub(super) log: Vec<Entry>,
}

pub(super) struct Raft<Client> {
    variant: Variant,
    id: u8,
    pub(super) state: Durable,
    pub(super) role: Role,
    pub(super) leader: Option<u8>,
    pub(super) commit: u64,
    pub(super) values: BTreeMap<u64, u64>,
    /// The election timeout of a follower or a candidate, and the next heartbeat of a leader.
    pub(super) deadline: Duration,
    /// The host sets both before each call: the time, and a new random election timeout.
    pub(super) now: Duration,
    pub(super) timeout: Duration,
    elected: Duration,
    proposed: Duration,
    /// For a candidate, its voters. For a leader, the last index that each server has accepted.
    matched: BTreeMap<u8, u64>,
    next: BTreeMap<u8, u64>,
    clients: BTreeMap<u64, Client>,
    /// The host sends these once `state` is durable. That holds for the messages to the server itself too.
    pub(super) outbox: Vec<(u8, (u64, Message))>,
    /// `None` if the outcome is unknown.
    pub(super) replies: Vec<(Client, Option<Outcome>)>,
}

/// A command that has been carried out, and the value of its key.
type Outcome = (Command, Option<u64>);

impl<Client> Raft<Client> {
    pub(super) fn new(variant: Variant, id: u8, state: Durable, deadline: Duration) -> Self {
        let (role, leader, commit) = (Role::Follower, None, 0);
        let (values, now, timeout, elected, matched, next, clients, outbox, replies) = Default::default();
        Self {
            variant,
            id,
            state,
            role,
            leader,
            commit,
            values,
            deadline,
            now,
            timeout,
            elected,
            proposed: Duration::ZERO,
            matched,
            next,
            clients,
            outbox,
            replies,
        }
    }

    fn position(&self, index: u64) -> (u64, u64) {
        (index.checked_sub(1).and_then(|place| self.state.log.get(place as usize)).map_or(0, |entry| entry.0), index)
    }

    fn last(&self) -> (u64, u64) {
        self.position(self.state.log.len() as u64)
    }

    fn send(&mut self, to: u8, message: Message) {
        self.outbox.push((to, (self.state.term, message)));
    }

    fn reset_timer(&mut self) {
        self.deadline = self.now + self.timeout;
    }

    pub(super) fn reach_deadline(&mut self) {
        match (self.role, self.variant) {
            (Role::Leader, Variant::TakesTurns(says_so)) if self.now > self.elected + 4 * TIMEOUTS.1 => {
                if says_so {
                    info!("raft-fact: handover term={} :end", self.state.term);
                }
                self.replicate();
                self.send((self.id + 1) % SERVERS, Message::TimeoutNow);
            }
            (Role::Leader, Variant::Abdicates) if self.now > self.proposed + 8 * TIMEOUTS.1 => {
                info!("raft-fact: follower term={} :end", self.state.term);
                self.role = Role::Follower;
            }
            (Role::Leader, _) => self.replicate(),
            (_, Variant::NoFailover | Variant::Abdicates) if self.leader.is_some() => self.reset_timer(),
            _ => self.campaign(),
        }
    }

    fn campaign(&mut self) {
        (self.state.term, self.state.voted_for) = (self.state.term + 1, Some(self.id));
        (self.role, self.leader, self.matched) = (Role::Candidate, None, BTreeMap::new());
        self.reset_timer();
        for to in 0..SERVERS {
            self.send(to, if to == self.id { Message::Vote } else { Message::RequestVote { last: self.last() } });
        }
    }

    /// Only for a leader.
    pub(super) fn propose(&mut self, command: Option<Command>, client: Option<Client>) {
        self.proposed = self.now;
        self.state.log.push((self.state.term, command));
        self.clients.extend(client.map(|client| (self.state.log.len() as u64, client)));
        self.replicate();
    }

    fn replicate(&mut self) {
        let (index, id) = (self.last().1, self.id);
        for to in (0..SERVERS).filter(|to| *to != id) {
            let prev = *self.next.entry(to).or_insert(index) - 1;
            let entries = self.state.log[prev as usize..].iter().take(100).copied().collect();
            self.send(to, Message::Append { prev: self.position(prev), entries, commit: self.commit });
        }
        self.send(id, Message::Accepted { index });
        self.deadline = self.now + HEARTBEAT;
        if self.variant == Variant::GlobalState {
            static BEATS: AtomicU64 = AtomicU64::new(0);
            self.deadline += Duration::from_nanos(BEATS.fetch_add(1, Ordering::Relaxed));
        }
    }

    pub(super) fn receive(&mut self, from: u8, (term, message): (u64, Message)) {
        if term > self.state.term {
            if self.role == Role::Leader {
                self.reset_timer();
            }
            (self.state.term, self.state.voted_for, self.role, self.leader) = (term, None, Role::Follower, None);
            self.replies.extend(std::mem::take(&mut self.clients).into_values().map(|client| (client, None)));
        }
        match (message, self.role) {
            (Message::Append { .. }, _) if term < self.state.term => self.send(from, Message::Rejected { commit: 0 }),
            _ if term < self.state.term => {}
            (Message::RequestVote { last }, _) if self.state.voted_for.is_none() && last >= self.last() => {
                self.state.voted_for = Some(from);
                self.reset_timer();
                self.send(from, Message::Vote);
            }
            (Message::Vote, Role::Candidate) => self.count_vote(from),
            (Message::Append { prev, entries, commit }, _) => self.append(from, prev, &entries, commit),
            (Message::Accepted { index }, Role::Leader) => self.count_replica(from, index),
            (Message::Rejected { commit }, Role::Leader) => _ = self.next.insert(from, commit + 1),
            (Message::TimeoutNow, _) => self.campaign(),
            _ => {}
        }
    }

    fn count_vote(&mut self, voter: u8) {
        self.matched.insert(voter, 0);
        if self.matched.len() >= 2 && self.matched.contains_key(&self.id) {
            info!("raft-fact: leader term={} :end", self.state.term);
            (self.role, self.leader, self.next, self.elected) =
                (Role::Leader, Some(self.id), BTreeMap::new(), self.now);
            self.propose(None, None);
        }
    }

    fn append(&mut self, leader: u8, prev: (u64, u64), entries: &[Entry], commit: u64) {
        (self.role, self.leader) = (Role::Follower, Some(leader));
        if self.variant != Variant::EndlessElections {
            self.reset_timer();
        }
        if prev.1 > self.last().1 || self.position(prev.1) != prev {
            return self.send(leader, Message::Rejected { commit: self.commit });
        }
        let same =
            entries.iter().zip(&self.state.log[prev.1 as usize..]).take_while(|(new, old)| new.0 == old.0).count();
        if same < entries.len() {
            self.state.log.truncate(prev.1 as usize + same);
            self.state.log.extend(&entries[same..]);
        }
        let index = prev.1 + entries.len() as u64;
        self.commit_up_to(commit.min(index));
        self.send(leader, Message::Accepted { index });
    }

    fn count_replica(&mut self, server: u8, index: u64) {
        let matched = self.matched.entry(server).or_default();
        *matched = index.max(*matched);
        self.next.insert(server, *matched + 1);
        let needed = if self.variant == Variant::AllAcks { SERVERS.into() } else { 2 };
        let is_stored = self.matched.values().filter(|matched| **matched >= index).count() >= needed;
        if is_stored && self.position(index).0 == self.state.term {
            self.commit_up_to(index);
        }
    }

    fn commit_up_to(&mut self, index: u64) {
        while self.commit < index {
            let (term, command) = self.state.log[self.commit as usize];
            self.commit += 1;
            info!("raft-fact: applied index={} term={term} :end", self.commit);
            let Some(command) = command else { continue };
            self.values.extend(command.value.map(|value| (command.key, value)));
            let outcome = Some((command, self.values.get(&command.key).copied()));
            self.replies.extend(self.clients.remove(&self.commit).map(|client| (client, outcome)));
        }
    }
}
