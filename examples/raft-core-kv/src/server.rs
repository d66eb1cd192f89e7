//! The driver: it gives the core its inputs, and carries out its effects.

use std::collections::{BTreeMap, VecDeque};

use raft_core::driver::{Action, Driver, Error, Event, Request, Storage};
use raft_core::{Config, Effect, Input, LogIndex, Payload, ProposalId, Raft, ReadId, ReadMode, Time};

use crate::storage::checksum;
use crate::{Answer, Map, Put, Store, Write};

/// A snapshot is taken after so many entries. Runs are short, so a test needs a small number.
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
    /// The last index of the latest snapshot that this server has begun to write.
    snapshot_begun: LogIndex,
}

impl Driver for Server {
    type Command = Put;
    type Query = u64;
    type Answer = Answer;
    type Storage = Store;

    fn start(config: &Config, store: &Store, now: Time, seed: u64) -> Result<Self, Error> {
        let raft = Raft::with_seed(config, store.restored()?.into_owned(), now, seed)?;
        let map = match raft.snapshot() {
            Some(snapshot) => Map::decode(store.snapshot(snapshot.id())?),
            None => Map::default(),
        };
        let (reads, reports, inputs) = Default::default();
        Ok(Self { raft, map, reads, reports, inputs, snapshot_begun: LogIndex(0) })
    }

    fn handle(&mut self, now: Time, event: Event<Self>, store: &Store, actions: &mut Actions) -> Result<(), Error> {
        let (mut next, mut effects) = (self.input(event), Vec::new());
        while let Some(input) = next {
            self.raft.step(now, input, &mut effects)?;
            for effect in effects.drain(..) {
                self.carry_out(effect, store, actions)?;
            }
            next = self.inputs.pop_front();
        }
        if self.raft.last_applied().0 >= self.snapshot_begun.max(self.raft.snapshot_index()).0 + SNAPSHOT_EVERY {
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
                    if let Payload::Command(put) = &entry.payload {
                        self.map.apply(put);
                    }
                }
            }
            Effect::RestoreSnapshot(snapshot) => self.map = Map::decode(store.snapshot(snapshot.id())?),
            Effect::LoadSnapshotChunk { to, snapshot, offset, length } => {
                let data =
                    store.snapshot(snapshot).ok().map(|bytes| bytes[offset as usize..][..length as usize].into());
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
        let (last, bytes) = (self.raft.last_applied(), self.map.encode());
        let (size, checksum) = (bytes.len() as u64, checksum(&bytes));
        self.reports.push_back(Input::SnapshotTaken { last_index: last, size, checksum });
        actions.push(Action::Write(Write::Snapshot { last, bytes, oldest: self.raft.oldest_needed_snapshot() }));
        self.snapshot_begun = last;
    }
}
