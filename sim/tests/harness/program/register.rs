//! Registers on a quorum of nodes (Attiya, Bar-Noy and Dolev, 1995). Any node serves any client, with calls, tasks and
//! writes that overlap.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use sim::linearizability::{Outcome, Value};
use sim::program::{Client, Node, Process, Received, Request};
use sim::trace::{Length, Slice, timeline};
use sim::{Campaign, Nemesis, Scenario};

use super::{Command, Message, Record, Sample, Settings, value};

/// What nodes do.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) enum Habit {
    Sound,
    /// A node says that it has stored a value before the value is durable.
    Hasty,
    /// A reader returns what it has found, and does not make sure that later readers find it too.
    ReadsOnly,
}

/// Of two values, the one with the higher version is newer.
#[derive(Clone, Copy, Default, Debug)]
pub(crate) struct Versioned {
    version: (u64, u64),
    value: Option<Value>,
}

#[derive(Clone)]
struct Server {
    node: Node<Sample>,
    habit: Habit,
    values: Rc<RefCell<BTreeMap<u64, Versioned>>>,
}

/// How long a node waits for a quorum.
const TIMEOUT: Duration = Duration::from_millis(100);

pub(super) async fn run(node: Node<Sample>, habit: Habit) -> Result<(), String> {
    let server = Server { node: node.clone(), habit, values: Rc::default() };
    for record in node.disk() {
        let Record::Value { key, new } = record else { return Err(format!("who wrote {record:?}?")) };
        server.remember(*key, *new);
    }
    node.spawn(server.clone().serve_clients());
    loop {
        let Received { message, reply, .. } = node.recv().await;
        match message {
            Message::Read { key } => reply.send(Message::Found { found: server.newest(key) }),
            Message::Store { key, new } => {
                let server = server.clone();
                node.spawn(async move {
                    server.store(key, new).await;
                    reply.send(Message::Stored);
                });
            }
            other => return Err(format!("{other:?} is no request")),
        }
    }
}

impl Server {
    fn newest(&self, key: u64) -> Versioned {
        self.values.borrow().get(&key).copied().unwrap_or_default()
    }

    fn remember(&self, key: u64, new: Versioned) {
        let mut values = self.values.borrow_mut();
        let held = values.entry(key).or_default();
        if new.version > held.version {
            *held = new;
        }
    }

    async fn store(&self, key: u64, new: Versioned) {
        self.remember(key, new);
        let written = self.node.write(Record::Value { key, new });
        if self.habit != Habit::Hasty {
            written.await;
        }
    }

    async fn serve_clients(self) {
        loop {
            let Request { command, client } = self.node.recv_request().await;
            self.node.spawn(self.clone().serve(command, client));
        }
    }

    /// Answers a client, or gives its request up if there is no quorum.
    async fn serve(self, command: Command, client: Client<Sample>) {
        let Command { key, number, is_read } = command;
        let majority = self.node.nodes() / 2 + 1;
        let mut newest = self.newest(key);
        let (mut replies, mut heard) = (self.node.call_all(&Message::Read { key }, TIMEOUT), 1);
        while heard < majority {
            let Some((_, reply)) = replies.next().await else { return };
            if let Ok(Message::Found { found }) = reply {
                heard += 1;
                newest = if found.version > newest.version { found } else { newest };
            }
        }
        if !is_read {
            newest = Versioned { version: (newest.version.0 + 1, number), value: Some(value(number)) };
        }
        if !is_read || self.habit != Habit::ReadsOnly {
            let (mut replies, mut stored) = (self.node.call_all(&Message::Store { key, new: newest }, TIMEOUT), 1);
            self.store(key, newest).await;
            while stored < majority {
                let Some((_, reply)) = replies.next().await else { return };
                stored += u8::from(reply.is_ok());
            }
        }
        client.answer(if is_read { Outcome::Found(newest.value) } else { Outcome::Done });
    }
}

pub(crate) fn scenario(habit: Habit, nemesis: Nemesis) -> Scenario<Process<Sample>> {
    Scenario::from_nemesis("registers", nemesis, Settings::Register(habit), (100_000_000, 200_000_000))
}

#[test]
fn registers_on_a_quorum_survive_what_every_protocol_must_survive() {
    let report = sim::check(&scenario(Habit::Sound, Nemesis::crashes()), 60);
    assert!(report.totals.operations > 5_000, "{}", report.totals.operations);
}

#[test]
fn a_reader_that_does_not_store_what_it_returns_is_found_out() {
    let campaign = Campaign { seeds: 0..100, jobs: 1, fail_fast: true };
    let report = campaign.run(&scenario(Habit::ReadsOnly, Nemesis::crashes()), |_| true).expect("plans");
    let checker = report.failures.first().map(|(_, failure)| failure.checker.as_str());
    assert_eq!(checker, Some("linearizability"));
}

#[test]
fn the_slice_of_a_stale_read_has_the_operations_that_it_conflicts_with() {
    let scenario = scenario(Habit::ReadsOnly, Nemesis::crashes());
    let report = Campaign { seeds: 0..100, jobs: 1, fail_fast: true }.run(&scenario, |_| true).expect("plans");
    let (seed, failure) = report.failures.first().expect("a failure");
    let (world, _) = sim::run::record_seed(&scenario, *seed).expect("a plan");
    let slice = Slice::of(world.records(), failure);
    let mut named = 0;
    for op in world.history().ops().iter() {
        let (client, number) = (op.client + 1, op.number + 1);
        let names = [format!("client {client} #{number} "), format!("<{client}-{number}>")];
        if names.iter().any(|name| failure.detail.contains(name)) {
            named += 1;
            assert!(slice.contains(op.called.expect("it has arrived").event), "{op:?} of {}", failure.detail);
        }
    }
    let lines = timeline(world.plan().nodes, world.records(), &slice, Length::Full);
    assert!(lines.contains("=> n1 starts a write"), "{lines}");
    assert!(named > 1 && slice.events().last() == Some(failure.event), "{}", failure.detail);
}
