//! A protocol other than Raft: the first node puts the commands in order and replicates them. It shows the checkers
//! only what it has decided.
//!
//! `Sequencer<true>` has a bug: the first node replicates a command before its own disk has it. Seeds must find that.

use std::collections::{BTreeMap, VecDeque};
use std::hash::Hash;

use sim::engine::Fingerprint;
use sim::{
    Choice, Disk, Explorable, FaultClass, Input, LogEntry, Nemesis, NodeId, Outputs, RequestId, Response, Scenario,
    Setup, Subject,
};

const FIRST: NodeId = NodeId(0);
const RESEND_NS: u64 = 50_000_000;

#[derive(Clone, Copy, Hash, Debug)]
pub(crate) enum Message {
    /// From the first node: the command at `position`, and the last position that is decided.
    Order { position: u64, command: u64, decided: u64 },
    /// To the first node: the sender has all commands up to this position on its disk.
    Stored { up_to: u64 },
}

/// Commands by position, from 1. Writes complete in any order, so a crash may leave gaps.
#[derive(Clone, Debug, Default)]
pub(crate) struct Positions(BTreeMap<u64, u64>);

impl Disk for Positions {
    type Write = (u64, u64);

    fn write(&mut self, &(position, command): &(u64, u64)) {
        self.0.insert(position, command);
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Sequencer<const HASTY: bool> {
    node: NodeId,
    log: Vec<u64>,
    /// The positions of the writes under way, the oldest first.
    writes: VecDeque<u64>,
    /// For each node, the last position that is on its disk without a gap before it.
    stored: Vec<u64>,
    decided: u64,
    waiting: Vec<(u64, RequestId)>,
    deadline_ns: u64,
}

impl<const HASTY: bool> Sequencer<HASTY> {
    fn append(&mut self, command: u64, out: &mut impl Outputs<Self>) {
        self.log.push(command);
        let position = self.log.len() as u64;
        self.writes.push_back(position);
        out.write((position, command));
    }

    /// The last position that is on this node's disk without a gap before it.
    fn durable(&self) -> u64 {
        self.writes.iter().min().map_or(self.log.len() as u64, |first| first - 1)
    }

    fn send_missing(&self, out: &mut impl Outputs<Self>) {
        let sendable = if HASTY { self.log.len() as u64 } else { self.durable() };
        for to in (0..self.stored.len() as u8).map(NodeId).filter(|to| *to != FIRST) {
            for position in self.stored[usize::from(to.0)] + 1..=sendable {
                let command = self.log[position as usize - 1];
                out.send(to, Message::Order { position, command, decided: self.decided });
            }
        }
    }

    fn went_to_disk(&mut self, out: &mut impl Outputs<Self>) {
        if self.node == FIRST {
            self.stored[0] = self.durable();
            self.decide(out);
            self.send_missing(out);
        } else {
            out.send(FIRST, Message::Stored { up_to: self.durable() });
        }
    }

    fn decide(&mut self, out: &mut impl Outputs<Self>) {
        let mut stored = self.stored.clone();
        stored.sort_unstable();
        self.decided = self.decided.max(stored[(stored.len() - 1) / 2]);
        for (position, id) in self.waiting.extract_if(.., |(position, _)| *position <= self.decided) {
            out.respond(id, Response::Done { answer: position, index: Some(position) });
        }
    }
}

impl<const HASTY: bool> Subject for Sequencer<HASTY> {
    type Settings = ();
    type Message = Message;
    type Command = u64;
    type Answer = u64;
    type Disk = Positions;

    const NAME: &'static str = if HASTY { "users-hasty-sequencer" } else { "users-sequencer" };
    const MESSAGE_KINDS: &'static [&'static str] = &["Order", "Stored"];
    const SHOWS_DECIDED: bool = true;
    const WRITES_MAY_OVERTAKE: bool = true;

    fn start(setup: Setup<'_, ()>, disk: &Positions) -> Result<Self, String> {
        let log: Vec<u64> = (1..).map_while(|position| disk.0.get(&position).copied()).collect();
        let mut stored = vec![0; setup.nodes.into()];
        stored[usize::from(setup.node.0)] = log.len() as u64;
        let (writes, waiting, deadline_ns) = (VecDeque::new(), Vec::new(), setup.now_ns + RESEND_NS);
        Ok(Self { node: setup.node, log, writes, stored, decided: 0, waiting, deadline_ns })
    }

    fn step(&mut self, now_ns: u64, input: Input<Self>, out: &mut impl Outputs<Self>) {
        match input {
            Input::Receive { from: _, message: Message::Order { position, command, decided } } => {
                if position == self.log.len() as u64 + 1 {
                    self.append(command, out);
                }
                self.decided = self.decided.max(decided.min(self.durable()));
                out.send(FIRST, Message::Stored { up_to: self.durable() });
            }
            Input::Receive { from, message: Message::Stored { up_to } } => {
                let stored = &mut self.stored[usize::from(from.0)];
                *stored = up_to.max(*stored);
                self.decide(out);
            }
            Input::Request { id, command } if self.node == FIRST => {
                self.append(command, out);
                self.waiting.push((self.log.len() as u64, id));
                if HASTY {
                    self.send_missing(out);
                }
            }
            Input::Request { id, command: _ } => out.respond(id, Response::NotLeader { leader: Some(FIRST) }),
            Input::Written => {
                self.writes.pop_front();
                self.went_to_disk(out);
            }
            Input::DeadlineReached => {
                self.deadline_ns = now_ns + RESEND_NS;
                if self.node == FIRST {
                    self.send_missing(out);
                }
            }
            Input::Operate { operation: _ } => {}
        }
    }

    fn overtaken(&mut self, _: u64, place: usize, out: &mut impl Outputs<Self>) {
        self.writes.remove(place);
        self.went_to_disk(out);
    }

    fn deadline_ns(&self) -> Option<u64> {
        Some(self.deadline_ns)
    }

    fn message_kind(message: &Message) -> u8 {
        match message {
            Message::Order { .. } => 0,
            Message::Stored { .. } => 1,
        }
    }

    fn draw_command((): &(), client: u16, number: u32, _: &mut Choice) -> u64 {
        LogEntry::NO_COMMAND + 1 + (u64::from(client) << 32 | u64::from(number))
    }

    fn command_digest(command: &u64) -> u64 {
        *command
    }

    fn decided(&self, from: u64) -> impl Iterator<Item = u64> {
        let decided = self.decided.min(self.log.len() as u64) as usize;
        self.log[..decided].iter().copied().skip(from as usize - 1)
    }
}

impl<const HASTY: bool> Explorable for Sequencer<HASTY> {
    fn fingerprint(&self, into: &mut Fingerprint) {
        (self.node, &self.log, &self.writes, &self.stored, self.decided, &self.waiting).hash(into);
    }
}

/// Faults that the protocol survives: the first node never loses its disk.
pub(crate) fn scenario<const HASTY: bool>() -> Scenario<Sequencer<HASTY>> {
    let faults = [
        FaultClass::Loss,
        FaultClass::Duplication,
        FaultClass::Reordering,
        FaultClass::Partition,
        FaultClass::Crash,
        FaultClass::LostWrite,
        FaultClass::SlowDisk,
    ];
    let nemesis = Nemesis { duration: (5, 20), ..Nemesis::plain(&faults) };
    Scenario::new("sequence", "commands in one order", &faults, move |choice| {
        let nodes = nemesis.draw_nodes(choice);
        let mut plan = nemesis.draw(choice, nodes, (), (2 * RESEND_NS, 4 * RESEND_NS));
        plan.disk.overtakes = true;
        plan
    })
}
