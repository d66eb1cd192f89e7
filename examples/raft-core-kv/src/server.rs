//! The driver: it gives the core its inputs, and carries out its effects.

use std::collections::{BTreeMap, VecDeque};

use raft_core::driver::{Action, Driver, Error, Event, Request, Storage};
use raft_core::{Config, Effect, Input, Payload, ProposalId, Raft, ReadId, ReadMode, Time};

use crate::storage::checksum;
use crate::{Answer, Map, Put, Store, Write};

/// A snapshot is taken after so many entries, or after as many as the map has keys. Runs are short, so a test needs a
/// small number.
const SNAPSHOT_EVERY: u64 = 10;

type Actions = Vec<Action<Server>>;

pub struct Server {
    raft: Raft<Put>,
    map: Map,
    /// The key of each open read.
    reads: BTreeMap<u64, u64>,
    /// For each unfinished write: what the core is told when it is durable.
    reports: VecDeque<Input<Put>>,
    /// What the core has yet to get in this event.
    inputs: VecDeque<Input<Put>>,
    is_writing_snapshot: bool,
    /// The latest thing that an operator should know.
    warning: Option<String>,
    fact_printer: Option<fn(String)>,
}

impl Driver for Server {
    type Command = Put;
    type Query = u64;
    type Answer = Answer;
    type Storage = Store;

    fn start(config: &Config, store: &Store, now: Time, seed: u64) -> Result<Self, Error> {
        let mut raft = Raft::with_seed(config, store.restored()?.into_owned(), now, seed)?;
        raft.check_received_snapshots();
        let map = match raft.snapshot() {
            Some(snapshot) => Map::decode(store.snapshot(snapshot.id())?),
            None => Map::default(),
        };
        let (reads, reports, inputs) = Default::default();
        Ok(Self { raft, map, reads, reports, inputs, is_writing_snapshot: false, warning: None, fact_printer: None })
    }

    fn handle(&mut self, now: Time, event: Event<Self>, store: &Store, actions: &mut Actions) -> Result<(), Error> {
        let mut next = self.input(event);
        while let Some(input) = next {
            for effect in self.step(now, input)? {
                self.carry_out(effect, store, actions)?;
            }
            next = self.inputs.pop_front();
        }
        for effect in self.check_received_snapshot(now, store) {
            self.carry_out(effect, store, actions)?;
        }
        let is_due = self.raft.last_applied().0 >= self.raft.snapshot_index().0 + self.map.count().max(SNAPSHOT_EVERY);
        if !self.is_writing_snapshot && (is_due || self.raft.is_snapshot_unreadable()) {
            self.take_snapshot(actions);
        }
        Ok(())
    }

    fn raft(&self) -> &Raft<Put, impl Sized> {
        &self.raft
    }
}

impl Server {
    pub fn map(&self) -> &Map {
        &self.map
    }

    /// The host logs this after each event.
    pub fn take_warning(&mut self) -> Option<String> {
        self.warning.take()
    }

    /// The host may call this before the first event. `print` then gets the lines from which raft-sim checks Raft's
    /// rules on real processes.
    pub fn print_facts_with(&mut self, print: fn(String)) {
        print(self.raft.facts_at_start());
        self.fact_printer = Some(print);
    }

    fn input(&mut self, event: Event<Self>) -> Option<Input<Put>> {
        match event {
            Event::Input(input) => Some(input),
            Event::Request(id, Request::Command(command)) => Some(Input::Propose { id: ProposalId(id), command }),
            Event::Request(id, Request::Query(key)) => {
                self.reads.insert(id, key);
                // Without a lease, the core asks a quorum.
                Some(Input::Read { id: ReadId(id), mode: ReadMode::Lease })
            }
            Event::Written => match self.reports.pop_front()? {
                report @ Input::SnapshotTaken { last_index, .. } => {
                    self.is_writing_snapshot = false;
                    // A later snapshot may have come from the leader meanwhile.
                    let latest = self.raft.snapshot_index();
                    (last_index > latest || last_index == latest && self.raft.is_snapshot_unreadable())
                        .then_some(report)
                }
                report => Some(report),
            },
            _ => None,
        }
    }

    /// An invalid message must not stop the server. Any other input that the core refuses is a bug of this driver.
    fn step(&mut self, now: Time, input: Input<Put>) -> Result<Vec<Effect<Put>>, Error> {
        let (is_message, mut effects) = (matches!(input, Input::Receive { .. }), Vec::new());
        match self.raft.step(now, input, &mut effects) {
            Err(error) if is_message => self.warning = Some(format!("a message is dropped: {error}")),
            result => result?,
        }
        Ok(effects)
    }

    fn check_received_snapshot(&mut self, now: Time, store: &Store) -> Vec<Effect<Put>> {
        let mut effects = Vec::new();
        match self.raft.snapshot_to_check().map(|snapshot| snapshot.id()) {
            Some(id) if store.has_staged(id) => self.raft.accept_snapshot(now, id, &mut effects),
            Some(id) => {
                self.raft.refuse_snapshot(id);
                self.warning = Some("the leader's snapshot is damaged, and is fetched again".to_owned());
            }
            None => {}
        }
        effects
    }

    fn carry_out(&mut self, effect: Effect<Put>, store: &Store, actions: &mut Actions) -> Result<(), Error> {
        if let Some(print) = self.fact_printer
            && let Some(facts) = self.raft.facts_of(&effect)
        {
            print(facts);
        }
        match effect {
            Effect::Persist(persist) => {
                self.reports.push_back(Input::Persisted { sequence: persist.sequence });
                actions.push(Action::Write(Write::Raft(persist)));
            }
            Effect::Send { to, message } => actions.push(Action::Send(to, message)),
            Effect::Apply { first, last } => {
                for entry in self.raft.log().slice(first..=last) {
                    if let Payload::Command(put) = &entry.payload {
                        self.map.apply(put);
                    }
                }
            }
            Effect::RestoreSnapshot(snapshot) => self.map = Map::decode(store.snapshot(snapshot.id())?),
            Effect::LoadSnapshotChunk { to, snapshot, offset, length } => {
                let data = store.part(snapshot, offset, length).map(Into::into);
                self.inputs.push_back(Input::SnapshotChunkLoaded { to, snapshot, offset, data });
            }
            // The end of a put, or of a change of members.
            Effect::ProposalOutcome { id, outcome } => {
                actions.push(Action::Reply(id.0, outcome.reply(|_| Answer::Done)));
            }
            Effect::ReadOutcome { id, outcome } => {
                let key = self.reads.remove(&id.0).expect("each read ends once");
                actions.push(Action::Reply(id.0, outcome.reply(|| self.map.get(key))));
            }
            Effect::Fatal(error) => return Err(error.into()),
            // A real server logs these. The follower that has lost its log stops by itself.
            Effect::FollowerLostLog { .. }
            | Effect::MembershipChanged { .. }
            | Effect::RoleChanged { .. }
            | Effect::TransferOutcome { .. } => {}
        }
        Ok(())
    }

    fn take_snapshot(&mut self, actions: &mut Actions) {
        if self.raft.is_snapshot_unreadable() {
            self.warning = Some("the latest snapshot is damaged, and is taken again".to_owned());
        }
        let (last, bytes) = (self.raft.last_applied(), self.map.encode());
        let (size, checksum) = (bytes.len() as u64, checksum(&bytes));
        let keep = self.raft.snapshots_in_use().map(|id| id.last.index).chain([self.raft.snapshot_index()]).collect();
        self.reports.push_back(Input::SnapshotTaken { last_index: last, size, checksum });
        actions.push(Action::Write(Write::Snapshot { last, bytes, keep }));
        self.is_writing_snapshot = true;
    }
}
