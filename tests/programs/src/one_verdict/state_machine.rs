//! The Raft behind `sim::raft`.

use std::collections::VecDeque;
use std::time::Duration;

use sim::raft::{self, Input, Log, Meaning, Node, NodeId, Outputs, Reply, RequestId, Role, Rules, Start};
use sim::{Nemesis, Scenario};

use super::raft::{Command, Durable, Message, Raft, SERVERS, TIMEOUTS, Variant};

pub(super) fn scenario(variant: Variant) -> Scenario<Node<Server>> {
    raft::scenario(Nemesis { nodes: vec![(SERVERS, 1)], ..Nemesis::raft() }, variant)
}

pub(super) struct Server {
    id: NodeId,
    raft: Raft<RequestId>,
    random: sim::Choice,
    /// The state of the latest write, and the numbers of the writes that have begun and ended.
    saved: Durable,
    writes: (u64, u64),
    /// Each message waits until so many writes have ended.
    outbox: VecDeque<(u64, u8, (u64, Message))>,
}

impl raft::Disk for Durable {
    type Write = Self;

    fn write(&mut self, state: &Self) {
        self.clone_from(state);
    }
}

impl Log for Durable {
    fn term_and_vote(&self) -> (u64, Option<NodeId>) {
        (self.term, self.voted_for.map(NodeId))
    }

    fn last_index(&self) -> u64 {
        self.log.len() as u64
    }

    fn entry(&self, index: u64) -> raft::Entry {
        match self.log[index as usize - 1] {
            (term, Some(Command { value: Some(value), .. })) => raft::Entry::put(term, value),
            (term, _) => raft::Entry::other(term),
        }
    }
}

impl Server {
    fn flush(&mut self, out: &mut Outputs<Self>) {
        loop {
            if self.raft.state != self.saved {
                (self.saved, self.writes.0) = (self.raft.state.clone(), self.writes.0 + 1);
                out.write(self.saved.clone());
            }
            self.outbox.extend(self.raft.outbox.drain(..).map(|(to, message)| (self.writes.0, to, message)));
            match self.outbox.pop_front_if(|(writes, ..)| *writes <= self.writes.1) {
                Some((_, to, message)) if to == self.id.0 => self.raft.receive(to, message),
                Some((_, to, message)) => out.send(NodeId(to), message),
                None => break,
            }
        }
        for (id, outcome) in self.raft.replies.drain(..) {
            let reply = |(command, found): (Command, _)| command.value.map_or(Reply::Value(found), |_| Reply::Stored);
            out.reply(id, outcome.map_or(Reply::Unknown, reply));
        }
    }
}

impl raft::Raft for Server {
    type Settings = Variant;
    type Message = (u64, Message);
    type Disk = Durable;

    const NAME: &'static str = "small-raft";
    const RULES: Rules = Rules::new(TIMEOUTS.0, TIMEOUTS.1);

    fn start(mut start: Start<'_, Variant>, disk: &Durable) -> Self {
        let deadline = start.now + start.random.duration(TIMEOUTS.0, TIMEOUTS.1);
        let raft = Raft::new(*start.settings, start.id.0, disk.clone(), deadline);
        Self { id: start.id, raft, random: start.random, saved: disk.clone(), writes: (0, 0), outbox: VecDeque::new() }
    }

    fn step(&mut self, now: Duration, input: Input<(u64, Message)>, out: &mut Outputs<Self>) {
        let raft = &mut self.raft;
        (raft.now, raft.timeout) = (now, self.random.duration(TIMEOUTS.0, TIMEOUTS.1));
        match input {
            Input::Message(from, message) => raft.receive(from.0, message),
            Input::Put(id, ..) | Input::Get(id, _) if raft.role != Role::Leader => {
                out.reply(id, Reply::NotLeader(raft.leader.map(NodeId)));
            }
            Input::Put(id, key, value) => raft.propose(Some(Command { key: key.into(), value: Some(value) }), Some(id)),
            Input::Get(id, key) => raft.propose(Some(Command { key: key.into(), value: None }), Some(id)),
            Input::Written => self.writes.1 += 1,
            Input::Deadline => raft.reach_deadline(),
            _ => {}
        }
        self.flush(out);
    }

    fn deadline(&self) -> Option<Duration> {
        Some(self.raft.deadline)
    }

    fn meaning((term, message): &(u64, Message)) -> (u64, Meaning) {
        let meaning = match *message {
            Message::RequestVote { last } => Meaning::AsksVote(last.0, last.1),
            Message::Vote => Meaning::GrantsVote,
            Message::Append { prev, .. } => Meaning::Appends(prev.1),
            Message::Accepted { index } => Meaning::Acknowledges(index),
            Message::Rejected { .. } => Meaning::Follows,
            Message::TimeoutNow => unreachable!("only services take turns"),
        };
        (*term, meaning)
    }

    fn log(&self) -> &impl Log {
        &self.raft.state
    }

    fn status(&self) -> (Role, u64, u64) {
        (self.raft.role, self.raft.commit, self.raft.commit)
    }

    fn value(&self, key: u8) -> Option<u64> {
        self.raft.values.get(&key.into()).copied()
    }
}
