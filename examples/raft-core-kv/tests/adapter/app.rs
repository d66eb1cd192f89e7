//! A second application, with mistakes that can be switched on. It applies writes and makes replies by itself.

use std::borrow::Cow;
use std::collections::{BTreeMap, VecDeque};

use raft_core::driver::{Action, Driver, Error, Event, Reply, Request, Storage};
use raft_core::{
    Config, Effect, Input, LogIndex, Payload, Persist, ProposalId, ProposalOutcome, Raft, ReadId, ReadOutcome,
    Restored, SnapshotWrite, Time,
};
use raft_core_kv::Put;
use sim::linearizability::{Op, Verdict};
use sim_raft_core::{Access, Application, Choice, Outcome, Verb, digest};

use crate::{CASE, model};

#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Mistake {
    ReportsWritesEarly,
    IgnoresReceivedSnapshots,
    HasConstantSeed,
    StoresNoVote,
    CallsUnknownNoEffect,
    CallsUnknownDone,
    ReadsLocally,
    HidesApplied,
    DropsChanges,
    ReportsChangesEarly,
    ClaimsSessions,
    ChangesConfig,
    HasLargeSnapshots,
    RefusesChunks,
}

fn makes(mistake: Mistake) -> bool {
    CASE.get().mistake == Some(mistake)
}

#[derive(Clone, Debug)]
pub enum Write {
    Raft(Persist<Put>),
    File(u64, Vec<u8>),
}

#[derive(Clone, Debug, Default)]
pub struct Files {
    raft: Restored<Put>,
    /// Snapshots by their last index. None is ever removed.
    files: BTreeMap<u64, Vec<u8>>,
    /// The core is not told of these bytes after a restart.
    staged: Vec<u8>,
}

impl Storage<Put> for Files {
    type Write = Write;

    fn write(&mut self, write: &Write) -> Result<(), Error> {
        let persist = match write {
            Write::File(index, bytes) => {
                self.files.insert(*index, bytes.clone());
                return Ok(());
            }
            Write::Raft(persist) => persist,
        };
        let raft = &mut self.raft;
        raft.term_and_vote = persist.term_and_vote.unwrap_or(raft.term_and_vote);
        match persist.snapshot.as_deref() {
            Some(SnapshotWrite::Taken { snapshot, base }) => {
                raft.entries.drain(..(base.index.0 - raft.base.index.0) as usize);
                (raft.snapshot, raft.base) = (Some(snapshot.clone()), *base);
            }
            Some(_) if makes(Mistake::RefusesChunks) => return Err("no chunks".into()),
            Some(SnapshotWrite::Chunk { snapshot, offset, data, is_complete }) => {
                self.staged.truncate(*offset as usize);
                self.staged.extend_from_slice(data);
                if *is_complete {
                    self.files.insert(snapshot.last.index.0, std::mem::take(&mut self.staged));
                    (raft.snapshot, raft.base, raft.entries) = (Some(snapshot.clone()), snapshot.last, Vec::new());
                }
            }
            None => {}
        }
        if let Some(log) = &persist.log {
            raft.entries.truncate((log.first.0 - raft.base.index.0 - 1) as usize);
            raft.entries.extend(log.entries.iter().cloned());
        }
        Ok(())
    }

    fn restored(&self) -> Result<Cow<'_, Restored<Put>>, Error> {
        Ok(Cow::Borrowed(&self.raft))
    }
}

impl Files {
    fn load(&self, index: u64) -> Vec<u64> {
        self.files[&index].as_chunks().0.iter().copied().map(u64::from_le_bytes).collect()
    }
}

type Actions = Vec<Action<App>>;

pub struct App {
    raft: Raft<Put>,
    open: VecDeque<Write>,
    inputs: VecDeque<Input<Put>>,
    values: Vec<u64>,
    /// The last entry in `values`.
    applied: u64,
    reads: BTreeMap<u64, u64>,
    snapshot_begun: u64,
}

impl App {
    fn write(&mut self, write: Write, actions: &mut Actions) {
        self.open.push_back(write.clone());
        actions.push(Action::Write(write));
    }

    fn persist(&mut self, mut persist: Persist<Put>, actions: &mut Actions) {
        // With a snapshot, this mistake would simply crash.
        let has_snapshot = |write: &Write| matches!(write, Write::Raft(open) if open.snapshot.is_some());
        if makes(Mistake::ReportsWritesEarly) && persist.snapshot.is_none() && !self.open.iter().any(has_snapshot) {
            self.inputs.push_back(Input::Persisted { sequence: persist.sequence });
        }
        if let Some(stored) = persist.term_and_vote.as_mut().filter(|_| makes(Mistake::StoresNoVote)) {
            stored.voted_for = None;
        }
        self.write(Write::Raft(persist), actions);
    }

    fn carry_out(&mut self, effect: Effect<Put>, files: &Files, actions: &mut Actions) -> Result<(), Error> {
        match effect {
            Effect::Persist(persist) => self.persist(persist, actions),
            Effect::Send { to, message } => actions.push(Action::Send(to, message)),
            Effect::Apply { first, last } => {
                for entry in self.raft.log().slice(first..=last).iter().skip((self.applied + 1 - first.0) as usize) {
                    if let Payload::Command(put) = &entry.payload {
                        self.values[put.key as usize] = put.value;
                    }
                }
                self.applied = self.applied.max(last.0);
            }
            Effect::RestoreSnapshot(snapshot) if makes(Mistake::IgnoresReceivedSnapshots) => {
                self.applied = snapshot.last.index.0;
            }
            Effect::RestoreSnapshot(snapshot) => {
                (self.values, self.applied) = (files.load(snapshot.last.index.0), snapshot.last.index.0);
            }
            Effect::LoadSnapshotChunk { to, snapshot, offset, length } => {
                let file = files.files.get(&snapshot.last.index.0);
                let data = file.map(|file| file[offset as usize..][..length as usize].into());
                self.inputs.push_back(Input::SnapshotChunkLoaded { to, snapshot, offset, data });
            }
            Effect::ProposalOutcome { id, outcome } => {
                let reply = match outcome {
                    ProposalOutcome::Committed { .. } => Reply::Done(Outcome::Done),
                    ProposalOutcome::Unknown if makes(Mistake::CallsUnknownDone) => Reply::Done(Outcome::Done),
                    ProposalOutcome::Unknown if !makes(Mistake::CallsUnknownNoEffect) => Reply::Unknown,
                    _ => Reply::NotLeader(self.raft.leader()),
                };
                actions.push(Action::Reply(id.0, reply));
            }
            Effect::ReadOutcome { id, outcome } => {
                let value = self.values[self.reads.remove(&id.0).unwrap() as usize];
                let reply = match outcome {
                    ReadOutcome::Ready { .. } => Reply::Done(Outcome::Found((value != 0).then(|| digest(value)))),
                    _ => Reply::NotLeader(self.raft.leader()),
                };
                actions.push(Action::Reply(id.0, reply));
            }
            Effect::Fatal(error) => return Err(error.into()),
            Effect::FollowerLostLog { .. } => return Err("a follower lost its log".into()),
            _ => {}
        }
        Ok(())
    }

    fn input(&mut self, event: Event<Self>, actions: &mut Actions) -> Option<Input<Put>> {
        Some(match event {
            Event::Input(Input::ChangeMembership { .. }) if makes(Mistake::DropsChanges) => return None,
            Event::Input(Input::ChangeMembership { id, .. }) if makes(Mistake::ReportsChangesEarly) => {
                actions.push(Action::Reply(id.0, Reply::Done(Outcome::Done)));
                return None;
            }
            Event::Input(input) => input,
            Event::Request(id, Request::Command(command)) => Input::Propose { id: ProposalId(id), command },
            Event::Request(id, Request::Query(_)) if makes(Mistake::ReadsLocally) => {
                actions.push(Action::Reply(id, Reply::Done(Outcome::Done)));
                return None;
            }
            Event::Request(id, Request::Query(key)) => {
                self.reads.insert(id, key);
                Input::Read { id: ReadId(id), mode: CASE.get().read_mode }
            }
            Event::Written => match self.open.pop_front()? {
                Write::Raft(persist) => Input::Persisted { sequence: persist.sequence },
                Write::File(index, _) if self.raft.snapshot_index().0 >= index => return None,
                Write::File(index, bytes) => {
                    let checksum = bytes.iter().fold(0, |sum: u64, byte| sum.wrapping_mul(131) ^ u64::from(*byte));
                    Input::SnapshotTaken { last_index: LogIndex(index), size: bytes.len() as u64, checksum }
                }
            },
            _ => return None,
        })
    }
}

impl Driver for App {
    type Command = Put;
    type Query = u64;
    type Answer = Outcome;
    type Storage = Files;

    fn start(config: &Config, files: &Files, now: Time, seed: u64) -> Result<Self, Error> {
        let config = Config { pre_vote: config.pre_vote != makes(Mistake::ChangesConfig), ..config.clone() };
        let seed = if makes(Mistake::HasConstantSeed) { config.id.0 } else { seed };
        let raft = Raft::with_seed(&config, files.raft.clone(), now, seed)?;
        let keys = if makes(Mistake::HasLargeSnapshots) { 129 } else { CASE.get().keys };
        let newest = files.files.keys().next_back().filter(|_| CASE.get().is_durable);
        let applied = newest.copied().unwrap_or(raft.snapshot_index().0);
        let values = if applied == 0 { vec![0; keys] } else { files.load(applied) };
        let (open, inputs, reads) = Default::default();
        Ok(Self { raft, open, inputs, values, applied, reads, snapshot_begun: 0 })
    }

    fn handle(&mut self, now: Time, event: Event<Self>, files: &Files, actions: &mut Actions) -> Result<(), Error> {
        let (mut next, mut effects) = (self.input(event, actions), Vec::new());
        while let Some(input) = next {
            self.raft.step(now, input, &mut effects)?;
            for effect in effects.drain(..) {
                self.carry_out(effect, files, actions)?;
            }
            next = self.inputs.pop_front();
        }
        if self.applied == self.raft.last_applied().0 && self.applied - self.snapshot_begun >= CASE.get().snapshot_every
        {
            self.snapshot_begun = self.raft.last_applied().0;
            let bytes = self.values.iter().flat_map(|value| value.to_le_bytes()).collect();
            self.write(Write::File(self.snapshot_begun, bytes), actions);
        }
        Ok(())
    }

    fn raft(&self) -> &Raft<Put, impl Sized> {
        &self.raft
    }
}

impl Application for App {
    type Driver = Self;

    fn request(value: u64, choice: &mut Choice) -> Request<Put, u64> {
        let key = choice.below(3);
        let is_query = choice.chance_ppm(CASE.get().queries_ppm);
        if is_query { Request::Query(key) } else { Request::Command(Put { key, value }) }
    }

    fn state(app: &Self) -> Option<impl std::hash::Hash> {
        Some(&app.values)
    }

    fn access(request: &Request<Put, u64>) -> Option<Access> {
        CASE.get().is_map.then_some(match *request {
            Request::Command(Put { key, value }) => Access { key, verb: Verb::Put(digest(value)) },
            Request::Query(key) => Access { key, verb: Verb::Get },
        })
    }

    fn outcome(answer: &Outcome) -> Option<Outcome> {
        CASE.get().is_map.then_some(*answer)
    }

    fn applied(app: &Self) -> LogIndex {
        if makes(Mistake::HidesApplied) { app.raft.last_applied() } else { LogIndex(app.applied) }
    }

    fn model_input(request: &Request<Put, u64>) -> Option<String> {
        CASE.get().has_model.then(|| model::input(request))
    }

    fn model_output(answer: &Outcome) -> Option<String> {
        Some(model::output(*answer))
    }

    fn check_model(history: &[Op<String, String>]) -> Verdict {
        sim::linearizability::check(&model::Registers, history, 50_000)
    }

    fn takes_effect_once(_: &Put) -> bool {
        makes(Mistake::ClaimsSessions)
    }

    fn config(mut drawn: Config) -> Config {
        (CASE.get().configure)(&mut drawn);
        drawn
    }
}
