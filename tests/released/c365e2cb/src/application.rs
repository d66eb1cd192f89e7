//! One register on `raft_core::driver`, under `sim-raft-core`.

use std::borrow::Cow;
use std::collections::VecDeque;

use raft_core::driver::{Action, Driver, Error, Event, Storage};
use raft_core::{
    Config, Effect, Input, LogIndex, Payload, Persist, ProposalId, Raft, ReadId, ReadMode, Restored, Time,
};
use sim::linearizability::{Op, Verdict};
use sim::tape::{CLEAN, Decisions, Tape};
use sim_raft_core::{Access, Application, Choice, Node, Outcome, Request, Settings, Verb, digest};

use crate::{store, stored};

#[derive(Clone, Hash, Debug)]
pub struct Put(u64);

impl raft_core::Command for Put {
    fn size_bytes(&self) -> usize {
        8
    }
}

#[derive(Clone, Debug)]
pub enum Write {
    Raft(Persist<Put>),
    /// Stores the value at `last`, and deletes the snapshots before `oldest`.
    Snapshot {
        last: LogIndex,
        value: u64,
        oldest: LogIndex,
    },
}

#[derive(Clone, Default, Debug)]
pub struct Store {
    raft: Restored<Put>,
    /// The last index and the value of each.
    snapshots: Vec<(LogIndex, u64)>,
    staged: Vec<u8>,
}

impl Store {
    fn snapshot(&self, last: LogIndex) -> Result<u64, Error> {
        Ok(self.snapshots.iter().find(|(index, _)| *index == last).ok_or("the snapshot is missing")?.1)
    }
}

impl Storage<Put> for Store {
    type Write = Write;

    fn write(&mut self, write: &Write) -> Result<(), Error> {
        match write {
            Write::Raft(persist) => {
                self.raft.apply(persist).map_err(|error: raft_core::PersistError| error.to_string())?;
                if let Some(bytes) = persist.snapshot.as_ref().and_then(|chunk| chunk.stage(&mut self.staged)) {
                    self.snapshots.push((self.raft.base.index, u64::from_le_bytes(bytes[..].try_into()?)));
                }
            }
            Write::Snapshot { last, value, oldest } => {
                self.snapshots.push((*last, *value));
                self.snapshots.retain(|(index, _)| index >= oldest);
            }
        }
        Ok(())
    }

    fn restored(&self) -> Result<Cow<'_, Restored<Put>>, Error> {
        Ok(Cow::Borrowed(&self.raft))
    }
}

type Actions = Vec<Action<Server>>;

pub struct Server {
    raft: Raft<Put>,
    /// The value of the last put plus one, or 0.
    value: u64,
    /// For each unfinished write: what the core is told when it is durable.
    reports: VecDeque<Input<Put>>,
    /// What the core has yet to get in this event.
    inputs: VecDeque<Input<Put>>,
    snapshot_begun: LogIndex,
}

impl Driver for Server {
    type Command = Put;
    type Query = ();
    /// The value that a read has found. `None` for a put.
    type Answer = Option<u64>;
    type Storage = Store;

    fn start(config: &Config, store: &Store, now: Time, seed: u64) -> Result<Self, Error> {
        let raft = Raft::with_seed(config, store.restored()?.into_owned(), now, seed)?;
        assert!(raft.has_config(config) && raft.snapshot_index() <= store.raft.last_index());
        let value = if raft.snapshot().is_some() { store.snapshot(raft.snapshot_index())? } else { 0 };
        Ok(Self { raft, value, reports: VecDeque::new(), inputs: VecDeque::new(), snapshot_begun: LogIndex(0) })
    }

    fn handle(&mut self, now: Time, event: Event<Self>, store: &Store, actions: &mut Actions) -> Result<(), Error> {
        let (mut next, mut effects) = (self.input(event), Vec::new());
        while let Some(input) = next {
            self.raft.step(now, input, &mut effects)?;
            effects.drain(..).try_for_each(|effect| self.carry_out(effect, store, actions))?;
            next = self.inputs.pop_front();
        }
        let (last, value) = (self.raft.last_applied(), self.value);
        if last.0 >= self.snapshot_begun.max(self.raft.snapshot_index()).0 + 10 {
            self.reports.push_back(Input::SnapshotTaken { last_index: last, size: 8, checksum: value });
            actions.push(Action::Write(Write::Snapshot { last, value, oldest: self.raft.oldest_needed_snapshot() }));
            self.snapshot_begun = last;
        }
        Ok(())
    }

    fn raft(&self) -> &Raft<Put, impl Sized> {
        &self.raft
    }

    fn deadline(&self) -> Option<Time> {
        self.raft.next_deadline()
    }
}

impl Server {
    fn input(&mut self, event: Event<Self>) -> Option<Input<Put>> {
        match event {
            Event::Input(input) => Some(input),
            Event::Request(id, Request::Command(command)) => Some(Input::Propose { id: ProposalId(id), command }),
            Event::Request(id, Request::Query(())) => Some(Input::Read { id: ReadId(id), mode: ReadMode::Lease }),
            Event::Written => match self.reports.pop_front()? {
                // A later snapshot has come from the leader meanwhile.
                Input::SnapshotTaken { last_index, .. } if last_index <= self.raft.snapshot_index() => None,
                report => Some(report),
            },
            _ => None,
        }
    }

    fn carry_out(&mut self, effect: Effect<Put>, store: &Store, actions: &mut Actions) -> Result<(), Error> {
        match effect {
            Effect::Persist(persist) => {
                self.reports.push_back(Input::Persisted { sequence: persist.sequence });
                actions.push(Action::Write(Write::Raft(persist)));
            }
            Effect::Send { to, message } => actions.push(Action::Send(to, message)),
            Effect::Apply { first, last } => {
                for entry in self.raft.log().slice(first..=last) {
                    if let Payload::Command(Put(value)) = entry.payload {
                        self.value = value + 1;
                    }
                }
            }
            Effect::RestoreSnapshot(snapshot) => self.value = store.snapshot(snapshot.last.index)?,
            Effect::LoadSnapshotChunk { to, snapshot, offset, length } => {
                let chunk = |value: u64| value.to_le_bytes()[offset as usize..][..length as usize].into();
                let data = store.snapshot(snapshot.last.index).ok().map(chunk);
                self.inputs.push_back(Input::SnapshotChunkLoaded { to, snapshot, offset, data });
            }
            Effect::ProposalOutcome { id, outcome } => actions.push(Action::Reply(id.0, outcome.reply(|_| None))),
            Effect::ReadOutcome { id, outcome } => {
                actions.push(Action::Reply(id.0, outcome.reply(|| Some(self.value))))
            }
            Effect::Fatal(error) => return Err(error.into()),
            _ => {}
        }
        Ok(())
    }
}

pub struct Register;

/// It also implements each member that has a default.
impl Application for Register {
    type Driver = Server;

    const NAME: &'static str = "frozen-register";
    const SNAPSHOT_BYTES: u64 = 8;

    fn request(number: u64, choice: &mut Choice) -> Request<Put, ()> {
        if choice.chance_ppm(500_000) { Request::Query(()) } else { Request::Command(Put(number)) }
    }

    fn state(server: &Server) -> Option<impl std::hash::Hash> {
        Some(server.value)
    }

    fn applied(server: &Server) -> LogIndex {
        server.raft.last_applied()
    }

    fn access(request: &Request<Put, ()>) -> Option<Access> {
        let verb = match request {
            Request::Command(Put(value)) => Verb::Put(digest(value)),
            Request::Query(()) => Verb::Get,
        };
        Some(Access { key: 0, verb })
    }

    fn outcome(answer: &Option<u64>) -> Option<Outcome> {
        Some(answer.map_or(Outcome::Done, |value| Outcome::Found(value.checked_sub(1).map(digest))))
    }

    fn model_input(_: &Request<Put, ()>) -> Option<String> {
        None
    }

    fn model_output(_: &Option<u64>) -> Option<String> {
        None
    }

    fn check_model(_: &[Op<String, String>]) -> Verdict {
        Verdict::Linearizable
    }

    fn takes_effect_once(_: &Put) -> bool {
        false
    }

    fn config(drawn: Config) -> Config {
        drawn
    }
}

#[test]
fn the_register_survives_faults() {
    assert!(sim_raft_core::check::<Register>(2).failures.is_empty());
}

/// A change of `raft-core` can give a tape another run, so this one expects no failure.
#[test]
fn a_tape_with_drawn_settings_plays() {
    let tape = Tape::read::<Node<Register>>(&stored("register")).expect("a tape");
    assert_ne!(tape.plan.settings, Settings::default());
    let report = sim::run::run_tape::<Node<Register>>(&tape).expect("a valid plan");
    assert_eq!(report.failure, None);
    assert!(report.totals.operations > 0);
}

#[test]
#[ignore = "it shows how the stored tape was made"]
fn the_tape_can_be_written() {
    let (plan, decisions) =
        (sim_raft_core::scenario::<Register>(sim_raft_core::nemesis()).plan(3), Decisions::default());
    let tape = Tape { scenario: "faults".to_owned(), seed: 3, expects: CLEAN.to_owned(), plan, decisions };
    store("register", &tape.write::<Node<Register>>());
}
