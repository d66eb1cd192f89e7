//! Connects the server to `sim::raft`: its inputs, its effects, and its state.

mod log;
mod messages;
mod timeout;

use std::time::Duration;

use raft::StateRole;
use raft::eraftpb::Message;
use raft_rs_kv::{self as kv, ELECTION_TICKS, Effect, Server, TICK};
use sim::Choice;
use sim::raft::{
    ChangeOutcome, Input, Log, Meaning, Membership, NodeId, Outputs, Raft, Reply, RequestId, Role, Rules, Start,
};

use self::timeout::ElectionTimeout;

const TIMEOUT: Duration = TICK.saturating_mul(ELECTION_TICKS);
/// The request id of each change of members. No request of a client has it.
const CHANGE: u64 = u64::MAX;

pub struct Kv {
    server: Server,
    next_tick: Duration,
    timeout: ElectionTimeout,
    random: Choice,
}

impl Raft for Kv {
    type Settings = ();
    type Message = Message;
    type Disk = log::Saved;

    const NAME: &'static str = "raft-rs-kv";
    const RULES: Rules = Rules::new(TIMEOUT, TIMEOUT.saturating_mul(2))
        .reports_ticks(TICK)
        .check_quorum(TIMEOUT)
        .sticky_leaders()
        .leader_hints()
        .snapshots()
        .changes_one_member()
        .members_when_applied()
        .transfers_leadership();

    fn start(start: Start<'_, ()>, disk: &log::Saved) -> Self {
        let voters = start.voters.iter().map(server_id).collect();
        let snapshot_interval = sim::knob("snapshot interval", 10_000, 10);
        let server = Server::new(server_id(start.id), voters, snapshot_interval, disk.0.clone());
        Self {
            server: server.expect("a valid configuration"),
            next_tick: start.now + TICK,
            timeout: ElectionTimeout::default(),
            random: start.random,
        }
    }

    fn step(&mut self, now: Duration, input: Input<Message>, out: &mut Outputs<Self>) {
        let ticks = self.timeout.ticks(self.server.raft(), &mut self.random);
        self.server.set_election_timeout(ticks);
        let input = match input {
            Input::Deadline => {
                self.next_tick = now + TICK;
                out.tick();
                kv::Input::Tick
            }
            Input::Message(_, message) => kv::Input::Message(message),
            Input::Put(id, key, value) => kv::Input::Put { id: pack(id), key: key.into(), value },
            Input::Get(id, key) => kv::Input::Get { id: pack(id), key: key.into() },
            Input::ChangeMembers(goal) => {
                kv::Input::ChangeVoters { id: CHANGE, voters: goal.voters.iter().map(server_id).collect() }
            }
            Input::Transfer(to) => kv::Input::Transfer(server_id(to)),
            _ => return,
        };
        for effect in self.server.step(input).expect("an intact log") {
            match effect {
                Effect::Send(message) => out.send(node(message.to), message),
                Effect::Save(write) => out.write(write),
                Effect::Reply(CHANGE, kv::Reply::Done) => out.end_change(ChangeOutcome::Done),
                Effect::Reply(CHANGE, kv::Reply::Refused(_)) => out.end_change(ChangeOutcome::Refused),
                Effect::Reply(CHANGE, _) => out.end_change(ChangeOutcome::Unknown),
                Effect::Reply(id, kv::Reply::Done) => out.reply(unpack(id), Reply::Stored),
                Effect::Reply(id, kv::Reply::Value(value)) => out.reply(unpack(id), Reply::Value(value)),
                Effect::Reply(id, kv::Reply::Refused(hint)) => out.reply(unpack(id), Reply::NotLeader(hint.map(node))),
                Effect::Reply(id, kv::Reply::Unknown) => out.reply(unpack(id), Reply::Unknown),
            }
        }
    }

    fn deadline(&self) -> Option<Duration> {
        Some(self.next_tick)
    }

    fn meaning(message: &Message) -> (u64, Meaning) {
        (message.term, messages::meaning(message))
    }

    fn log(&self) -> &impl Log {
        self
    }

    fn status(&self) -> (Role, u64, u64) {
        let raft = self.server.raft();
        let role = match raft.state {
            StateRole::Follower => Role::Follower,
            StateRole::PreCandidate => Role::PreCandidate,
            StateRole::Candidate => Role::Candidate,
            StateRole::Leader => Role::Leader,
        };
        (role, raft.raft_log.committed, raft.raft_log.applied)
    }

    fn value(&self, key: u8) -> Option<u64> {
        self.server.value(key.into())
    }

    fn members(&self) -> Option<Membership> {
        Some(membership(self.server.raft().prs().conf().voters().ids().iter()))
    }

    fn match_indexes(&self) -> impl Iterator<Item = (NodeId, u64)> {
        let raft = self.server.raft();
        raft.prs().iter().filter(|(id, _)| **id != raft.id).map(|(id, progress)| (node(*id), progress.matched))
    }

    fn next_indexes(&self) -> impl Iterator<Item = (NodeId, u64)> {
        self.server.raft().prs().iter().map(|(id, progress)| (node(*id), progress.next_idx))
    }
}

/// The simulator counts servers from 0, and the crate from 1.
fn server_id(node: NodeId) -> u64 {
    u64::from(node.0) + 1
}

fn node(server_id: u64) -> NodeId {
    NodeId(server_id as u8 - 1)
}

fn membership(voters: impl Iterator<Item = u64>) -> Membership {
    Membership { voters: voters.map(node).collect(), ..Membership::default() }
}

fn pack(id: RequestId) -> u64 {
    u64::from(id.client) << 32 | u64::from(id.number)
}

fn unpack(id: u64) -> RequestId {
    RequestId { client: (id >> 32) as u16, number: id as u32 }
}
