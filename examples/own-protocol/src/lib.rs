//! A replicated log with a fixed leader, as an example of a protocol that is no Raft.
//!
//! The first node is always the leader. It writes each command to its disk and then sends it to the followers. A command is
//! decided once a majority of the nodes, with the leader, has it on disk. Followers accept whatever the leader sends. While
//! the leader is down, clients wait.

use std::collections::VecDeque;

use sim::subject::Condition;
use sim::{Choice, Disk, Input, LogEntry, Nemesis, NodeId, Outputs, RequestId, Response, Scenario, Setup, Subject};

/// The node that leads.
pub const LEADER: NodeId = NodeId(0);
/// The leader sends unacknowledged commands again after this time.
pub const RESEND_NS: u64 = 50_000_000;

/// What may happen to the log: everything that a protocol with a disk must survive.
pub fn scenario<const SENDS_AT_ONCE: bool>() -> Scenario<Node<SENDS_AT_ONCE>> {
    Scenario::standard("log", Nemesis::crashes(), (), (2 * RESEND_NS, 4 * RESEND_NS))
}

/// The messages between the leader and its followers.
#[derive(Clone, Debug)]
pub enum Message {
    /// The commands of the leader's log from the position `first` on, and the number of decided commands.
    Append { first: u64, commands: Vec<u64>, decided: u64 },
    /// The number of commands on the follower's disk.
    Stored { count: u64 },
}

/// The log on a node's disk. Its first command has the position 1.
#[derive(Clone, Default, Debug)]
pub struct Log(Vec<u64>);

impl Disk for Log {
    type Write = u64;

    fn write(&mut self, command: &u64) {
        self.0.push(*command);
    }
}

/// One running node. With `SENDS_AT_ONCE`, the protocol has a mistake: the leader sends a command before the command is on
/// its own disk.
#[derive(Clone, Debug)]
pub struct Node<const SENDS_AT_ONCE: bool> {
    node: NodeId,
    nodes: u8,
    log: Vec<u64>,
    /// The number of commands on its own disk.
    durable: u64,
    decided: u64,
    /// For the leader: the number of commands on the disk of each node.
    stored: Vec<u64>,
    /// For the leader: the requests that wait for an answer, with the positions of their commands.
    waiting: VecDeque<(u64, RequestId)>,
    deadline_ns: u64,
}

impl<const SENDS_AT_ONCE: bool> Node<SENDS_AT_ONCE> {
    fn append(&mut self, command: u64, out: &mut impl Outputs<Self>) {
        self.log.push(command);
        out.write(command);
    }

    /// Sends each follower the commands that it has not acknowledged.
    fn replicate(&self, out: &mut impl Outputs<Self>) {
        let sendable = if SENDS_AT_ONCE { self.log.len() } else { self.durable as usize };
        for to in NodeId::all(self.nodes).filter(|to| *to != self.node) {
            let known = self.stored[usize::from(to.0)] as usize;
            let commands = self.log.get(known..sendable).unwrap_or_default().to_vec();
            out.send(to, Message::Append { first: known as u64 + 1, commands, decided: self.decided });
        }
    }

    /// Decides the commands that a majority has, and answers their clients.
    fn decide(&mut self, out: &mut impl Outputs<Self>) {
        let mut stored = self.stored.clone();
        stored.sort_unstable();
        let of_majority = stored[(stored.len() - 1) / 2].min(self.log.len() as u64);
        self.decided = self.decided.max(of_majority);
        while let Some((index, id)) = self.waiting.pop_front_if(|(index, _)| *index <= self.decided) {
            out.respond(id, Response::Done { answer: (), index: Some(index) });
        }
    }

    fn receive(&mut self, from: NodeId, message: Message, out: &mut impl Outputs<Self>) {
        match message {
            Message::Append { first, commands, decided } => {
                for (index, command) in (first..).zip(commands) {
                    if index == self.log.len() as u64 + 1 {
                        self.append(command, out);
                    }
                }
                self.decided = self.decided.max(decided.min(self.durable));
                out.send(from, Message::Stored { count: self.durable });
            }
            Message::Stored { count } => {
                // A reply that arrives late has a lower number than an earlier one.
                let stored = &mut self.stored[usize::from(from.0)];
                *stored = count.max(*stored);
                self.decide(out);
            }
        }
    }
}

impl<const SENDS_AT_ONCE: bool> Subject for Node<SENDS_AT_ONCE> {
    type Settings = ();
    type Message = Message;
    type Command = u64;
    type Answer = ();
    type Disk = Log;

    const NAME: &'static str = "fixed-leader";
    const MESSAGE_KINDS: &'static [&'static str] = &["Append", "Stored"];
    const OPTIONS: sim::Options = sim::Options::new().shows_decided();

    /// After the faults, every follower learns all that the leader has decided.
    const EVENTUALLY: Option<Condition<Self>> = Some(|cluster| {
        let most = cluster.running().map(|(_, node)| node.decided).max().unwrap_or(0);
        match cluster.running().find(|(_, node)| node.decided < most) {
            Some((id, node)) => Err(format!("{id} has decided {} of {most} commands", node.decided)),
            None => Ok(()),
        }
    });

    fn start(setup: Setup<'_, ()>, disk: &Log) -> Result<Self, String> {
        let Setup { node, nodes, now_ns, .. } = setup;
        let durable = disk.0.len() as u64;
        let mut stored = vec![0; usize::from(nodes)];
        stored[usize::from(node.0)] = durable;
        let (log, waiting, deadline_ns) = (disk.0.clone(), VecDeque::new(), now_ns + RESEND_NS);
        Ok(Self { node, nodes, log, durable, decided: 0, stored, waiting, deadline_ns })
    }

    fn step(&mut self, now_ns: u64, input: Input<Self>, out: &mut impl Outputs<Self>) {
        match input {
            Input::Receive { from, message } => self.receive(from, message, out),
            Input::Request { id, command } if self.node == LEADER => {
                self.append(command, out);
                self.waiting.push_back((self.log.len() as u64, id));
                if SENDS_AT_ONCE {
                    self.replicate(out);
                }
            }
            Input::Request { id, .. } => out.respond(id, Response::NotLeader { leader: Some(LEADER) }),
            Input::Written => {
                self.durable += 1;
                if self.node == LEADER {
                    self.stored[0] = self.durable;
                    self.decide(out);
                    self.replicate(out);
                } else {
                    out.send(LEADER, Message::Stored { count: self.durable });
                }
            }
            Input::DeadlineReached => {
                self.deadline_ns = now_ns + RESEND_NS;
                if self.node == LEADER {
                    self.replicate(out);
                }
            }
            Input::Operate { .. } => {}
        }
    }

    fn deadline_ns(&self) -> Option<u64> {
        Some(self.deadline_ns)
    }

    /// Each command of a run has a number of its own, which is not [`LogEntry::NO_COMMAND`].
    fn draw_command((): &(), client: u16, number: u32, _: &mut Choice) -> u64 {
        LogEntry::NO_COMMAND + 1 + (u64::from(client) << 32 | u64::from(number))
    }

    fn command_digest(command: &u64) -> u64 {
        *command
    }

    fn decided(&self, from: u64) -> impl Iterator<Item = u64> {
        let end = self.decided.min(self.log.len() as u64) as usize;
        self.log[..end].iter().copied().skip(from as usize - 1)
    }
}
