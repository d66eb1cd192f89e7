//! Connects the server to `sim::raft`: its inputs, its effects, and its state.

mod log;

use std::time::Duration;

use noraft::Message;
use noraft_kv::{self as kv, ELECTION_TIMEOUT, Effect, Puts, Server};
use sim::raft::{Input, Log, Meaning, NodeId, Outputs, Raft, Reply, RequestId, Role, Rules, Start};

pub struct Kv {
    server: Server,
    timer: Option<Duration>,
    random: sim::Choice,
}

impl Raft for Kv {
    type Settings = ();
    type Message = (Message, Puts);
    type Disk = log::Saved;

    const NAME: &'static str = "noraft-kv";
    const RULES: Rules = Rules::new(ELECTION_TIMEOUT.0, ELECTION_TIMEOUT.1);

    fn start(mut start: Start<'_, ()>, disk: &log::Saved) -> Self {
        let server = Server::new(server_id(start.id), start.voters.iter().map(server_id).collect(), disk.0.clone());
        let timer = Some(start.now + start.random.duration(ELECTION_TIMEOUT.0, ELECTION_TIMEOUT.1));
        Self { server, timer, random: start.random }
    }

    fn step(&mut self, now: Duration, input: Input<Self::Message>, out: &mut Outputs<Self>) {
        let input = match input {
            Input::Deadline => {
                self.timer = None;
                kv::Input::Timeout
            }
            Input::Message(_, (message, puts)) => kv::Input::Message(message, puts),
            Input::Put(id, key, value) => kv::Input::Put { id: pack(id), key: key.into(), value },
            Input::Get(id, key) => kv::Input::Get { id: pack(id), key: key.into() },
            _ => return,
        };
        for effect in self.server.step(input) {
            match effect {
                Effect::SetTimer(shortest, longest) => self.timer = Some(now + self.random.duration(shortest, longest)),
                Effect::Send(to, message, puts) => out.send(node(to), (message, puts)),
                Effect::Save(write) => out.write(write),
                Effect::Reply(id, kv::Reply::Stored) => out.reply(unpack(id), Reply::Stored),
                Effect::Reply(id, kv::Reply::Value(value)) => out.reply(unpack(id), Reply::Value(value)),
                Effect::Reply(id, kv::Reply::NotLeader) => out.reply(unpack(id), Reply::NotLeader(None)),
                Effect::Reply(id, kv::Reply::Unknown) => out.reply(unpack(id), Reply::Unknown),
            }
        }
    }

    fn deadline(&self) -> Option<Duration> {
        self.timer
    }

    fn meaning((message, _): &Self::Message) -> (u64, Meaning) {
        let meaning = match message {
            Message::RequestVoteCall { last_position: at, .. } => Meaning::AsksVote(at.term.get(), at.index.get()),
            Message::RequestVoteReply { vote_granted: true, .. } => Meaning::GrantsVote,
            Message::RequestVoteReply { .. } => Meaning::Refuses,
            Message::AppendEntriesCall { entries, .. } => Meaning::Appends(entries.prev_position().index.get()),
            Message::AppendEntriesReply { last_position: at, .. } => Meaning::EndsAt(at.term.get(), at.index.get()),
        };
        (message.term().get(), meaning)
    }

    fn log(&self) -> &impl Log {
        self
    }

    fn status(&self) -> (Role, u64, u64) {
        let role = match self.server.node().role() {
            noraft::Role::Follower => Role::Follower,
            noraft::Role::Candidate => Role::Candidate,
            noraft::Role::Leader => Role::Leader,
        };
        (role, self.server.node().commit_index().get(), self.server.applied())
    }

    fn value(&self, key: u8) -> Option<u64> {
        self.server.value(key.into())
    }

    fn match_indexes(&self) -> impl Iterator<Item = (NodeId, u64)> {
        let leader = self.server.node();
        leader.peers().filter_map(|id| Some((node(id), leader.follower_match_index(id)?.get())))
    }
}

/// Reports count servers from 1, so the messages do too.
fn server_id(node: NodeId) -> noraft::NodeId {
    noraft::NodeId::new(u64::from(node.0) + 1)
}

fn node(server_id: noraft::NodeId) -> NodeId {
    NodeId(server_id.get() as u8 - 1)
}

fn pack(id: RequestId) -> u64 {
    u64::from(id.client) << 32 | u64::from(id.number)
}

fn unpack(id: u64) -> RequestId {
    RequestId { client: (id >> 32) as u16, number: id as u32 }
}
