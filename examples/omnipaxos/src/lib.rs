//! [OmniPaxos](https://omnipaxos.com) under the simulator: a replicated log that is no Raft, as its crate comes from the registry.
//!
//! What stands here is what any program has that uses the crate: a disk behind its `Storage`, a loop that ticks it and carries
//! its messages, and clients who wait until what they asked for is decided.

mod storage;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use omnipaxos::messages::Message;
use omnipaxos::util::LogEntry as Entry;
use omnipaxos::{ClusterConfig, OmniPaxos, ServerConfig};
use sim::{Choice, Input, LogEntry, NodeId, Outputs, RequestId, Response, Setup, Subject};

pub use storage::Command;
use storage::{Log, Shared};

/// How often the core is ticked.
pub const TICK_NS: u64 = 10_000_000;
/// After so many ticks it looks whether its leader is still there.
pub const ELECTION_TICKS: u64 = 10;

/// One running node.
pub struct Node {
    core: OmniPaxos<Command, Shared>,
    /// What the core has written, and has not been carried to the disk yet.
    disk: Shared,
    /// Who is to be told that his command is decided.
    waiting: BTreeMap<Command, RequestId>,
    /// So much of the log has been looked through for them.
    answered: usize,
    outgoing: Vec<Message<Command>>,
    next_tick_ns: u64,
}

/// The crate counts its servers from 1.
fn pid(node: NodeId) -> u64 {
    u64::from(node.0) + 1
}

impl Node {
    /// Carries out what the core has asked for in this step.
    fn carry_out(&mut self, out: &mut impl Outputs<Self>) {
        for write in self.disk.borrow_mut().writes.drain(..) {
            out.write(write);
        }
        self.core.take_outgoing_messages(&mut self.outgoing);
        for message in self.outgoing.drain(..) {
            out.send(NodeId(message.get_receiver() as u8 - 1), message);
        }
        for command in self.decided_after(self.answered) {
            self.answered += 1;
            if let Some(id) = self.waiting.remove(&command) {
                out.respond(id, Response::Done { answer: (), index: Some(self.answered as u64) });
            }
        }
    }

    fn decided_after(&self, count: usize) -> Vec<Command> {
        let entries = self.core.read_decided_suffix(count).unwrap_or_default();
        entries
            .into_iter()
            .filter_map(|entry| if let Entry::Decided(command) = entry { Some(command) } else { None })
            .collect()
    }
}

impl Subject for Node {
    type Settings = ();
    type Message = Message<Command>;
    type Command = Command;
    type Answer = ();
    type Disk = Log;

    const NAME: &'static str = "omnipaxos";
    const MESSAGE_KINDS: &'static [&'static str] = &["Heartbeat", "Paxos"];
    const OPTIONS: sim::Options = sim::Options::new().shows_decided();

    fn start(setup: Setup<'_, ()>, disk: &Log) -> Result<Self, String> {
        let nodes = NodeId::all(setup.nodes).map(pid).collect();
        let cluster = ClusterConfig { configuration_id: 1, nodes, flexible_quorum: None };
        let server = ServerConfig {
            pid: pid(setup.node),
            election_tick_timeout: ELECTION_TICKS,
            resend_message_tick_timeout: 2 * ELECTION_TICKS,
            ..ServerConfig::default()
        };
        let disk = Shared(Rc::new(RefCell::new(storage::Open { log: disk.clone(), writes: Vec::new() })));
        let core = cluster.build_for_server(server, disk.clone()).map_err(|error| error.to_string())?;
        Ok(Self {
            core,
            disk,
            waiting: BTreeMap::new(),
            answered: 0,
            outgoing: Vec::new(),
            next_tick_ns: setup.now_ns + TICK_NS,
        })
    }

    fn step(&mut self, now_ns: u64, input: Input<Self>, out: &mut impl Outputs<Self>) {
        match input {
            Input::Receive { message, .. } => self.core.handle_incoming(message),
            // Whoever does not lead passes it on.
            Input::Request { id, command } => match self.core.append(command) {
                Ok(()) => drop(self.waiting.insert(command, id)),
                Err(_) => out.respond(id, Response::NoEffect),
            },
            Input::DeadlineReached => {
                self.next_tick_ns = now_ns + TICK_NS;
                self.core.tick();
            }
            // The core goes on when a write returns.
            Input::Written | Input::Operate { .. } => return,
        }
        self.carry_out(out);
    }

    fn deadline_ns(&self) -> Option<u64> {
        Some(self.next_tick_ns)
    }

    fn message_kind(message: &Self::Message) -> u8 {
        u8::from(matches!(message, Message::SequencePaxos(_)))
    }

    fn describe(message: &Self::Message) -> String {
        match message {
            Message::SequencePaxos(paxos) => format!("{:?}", paxos.msg),
            Message::BLE(heartbeat) => format!("{:?}", heartbeat.msg),
        }
    }

    /// Unlike any other, and not [`LogEntry::NO_COMMAND`].
    fn draw_command((): &(), client: u16, number: u32, _: &mut Choice) -> Command {
        Command(LogEntry::NO_COMMAND + 1 + (u64::from(client) << 32 | u64::from(number)))
    }

    fn command_digest(command: &Command) -> u64 {
        command.0
    }

    fn decided(&self, from: u64) -> impl Iterator<Item = u64> {
        self.decided_after(from as usize - 1).into_iter().map(|command| command.0)
    }
}
