//! A cluster for tests, whose wall clocks and disk sizes can be set. Messages and writes take no time.

use std::collections::VecDeque;
use std::sync::Arc;

use raft_core::{Config, Message, NodeId, RoleName, SnapshotId, Time};
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;

use super::{Clock, Input, Notice, Outcome, Output, Replica, SnapshotPolicy, Task};
use crate::bytes::Bytes;
use crate::storage::{FileName, FileOperation, MemoryFiles, recover};
use crate::transaction::{Call, Reply, Transaction};
use crate::{Level, checksum};

pub const MIB: u64 = 1 << 20;
const STEP_MS: u64 = 50;

pub struct Server {
    pub replica: Replica<MemoryFiles, ChaCha8Rng>,
    /// How far its wall clock is ahead.
    pub error_ms: i64,
    /// A write beyond this size fails the test.
    pub disk_bytes: Option<u64>,
    pub is_up: bool,
    /// Like a server of the version before: it takes its clock as it is, and knows no reports.
    is_old: bool,
    started_ms: u64,
}

pub struct Cluster {
    pub servers: Vec<Server>,
    /// The right time, since 1970.
    pub now_ms: u64,
    /// So many further first parts of snapshots arrive with a flipped bit.
    pub damaged_parts: u64,
    /// The reasons for which servers have refused something.
    pub refusals: Vec<String>,
    /// The level that a leader raises the log to.
    pub level: Level,
    /// The first reply of each transaction so far.
    pub answers: Vec<String>,
    inputs: VecDeque<(usize, Input)>,
    next_request: u64,
    answer: Option<String>,
}

fn id(place: usize) -> NodeId {
    NodeId(place as u64 + 1)
}

fn replica(place: usize, count: usize, files: MemoryFiles, is_old: bool) -> Replica<MemoryFiles, ChaCha8Rng> {
    let recovered = recover(&files, id(place).0, MIB).expect("its own files");
    let policy = SnapshotPolicy { entries: Some(100_000), growth_percent: 100 };
    let config = Config { trailing_entries: 10_000, ..Config::new(id(place), (0..count).map(id).collect()) };
    let rng = ChaCha8Rng::seed_from_u64(id(place).0);
    let mut replica = Replica::new(&config, policy, recovered, files, Time(0), rng).expect("a start");
    if !is_old {
        replica.compare_clocks();
    }
    replica
}

impl Server {
    pub fn used_bytes(&self) -> u64 {
        self.replica.files.iter().map(|(_, bytes)| bytes.len() as u64).sum()
    }

    fn carry_out(&mut self, operation: &FileOperation) {
        self.replica.files.carry_out(operation);
        assert!(self.disk_bytes.is_none_or(|size| self.used_bytes() <= size), "the disk overflows");
    }
}

impl Cluster {
    /// A server for each error of a clock. Returns when one leads.
    pub fn start(errors_ms: &[i64], is_old: bool) -> Self {
        Self::start_at(errors_ms, is_old, Level::AbsoluteDeadlines)
    }

    pub fn start_at(errors_ms: &[i64], is_old: bool, level: Level) -> Self {
        let now_ms = 1_700_000_000_000;
        let server = |(place, error_ms): (usize, &i64)| {
            let replica = replica(place, errors_ms.len(), MemoryFiles::default(), is_old);
            Server { replica, error_ms: *error_ms, disk_bytes: None, is_up: true, is_old, started_ms: now_ms }
        };
        let servers = errors_ms.iter().enumerate().map(server).collect();
        let (refusals, answers, inputs) = Default::default();
        let mut cluster =
            Self { servers, now_ms, damaged_parts: 0, refusals, answers, level, inputs, next_request: 0, answer: None };
        cluster.leader();
        cluster
    }

    /// Starts a server again, in the current version.
    pub fn restart(&mut self, place: usize) {
        let (count, server) = (self.servers.len(), &mut self.servers[place]);
        server.replica = replica(place, count, server.replica.files.clone(), false);
        (server.is_up, server.is_old, server.started_ms) = (true, false, self.now_ms);
    }

    /// Stops all servers, and starts them again after this time.
    pub fn restart_all(&mut self, after_ms: u64) {
        self.now_ms += after_ms;
        (0..self.servers.len()).for_each(|place| self.restart(place));
        self.leader();
    }

    /// Waits for a leader.
    pub fn leader(&mut self) -> usize {
        for _ in 0..1_000 {
            let leads = |server: &Server| server.is_up && server.replica.raft.role() == RoleName::Leader;
            if let Some(leader) = self.servers.iter().position(leads) {
                return leader;
            }
            self.pass_ms(STEP_MS);
        }
        panic!("nobody leads");
    }

    pub fn begin_transfer(&mut self, place: usize) {
        let leader = self.leader();
        self.inputs.push_back((leader, Input::TransferLeadership { to: id(place) }));
        self.pass_ms(STEP_MS);
    }

    pub fn give(&mut self, place: usize, input: Input) {
        self.inputs.push_back((place, input));
        self.settle();
    }

    pub fn make_leader(&mut self, place: usize) {
        self.pass_ms(1_000);
        self.begin_transfer(place);
        assert_eq!(self.leader(), place);
    }

    pub fn pass_ms(&mut self, ms: u64) {
        for _ in 0..ms / STEP_MS {
            self.now_ms += STEP_MS;
            if self.now_ms.is_multiple_of(250) {
                let count = self.servers.len();
                (0..count * count).for_each(|pair| self.report(pair / count, pair % count));
            }
            self.inputs.extend((0..self.servers.len()).map(|place| (place, Input::DeadlineReached)));
            self.settle();
        }
    }

    /// Gives the leader a command. What it then writes is not durable before the cluster's next step.
    pub fn submit(&mut self, line: &str) {
        let mut words = line.split(' ');
        let call = Call::new(words.next().expect("a name").as_bytes(), words.map(Bytes::from).collect());
        let task = Task::Transaction(Transaction::new(Vec::new(), vec![call.expect("a command")]).into());
        let (leader, mut outputs) = (self.leader(), Vec::new());
        let clock = self.clock(leader);
        self.next_request += 1;
        self.servers[leader].replica.submit(clock, self.next_request, 0, task, &mut outputs);
        self.flush(leader, outputs);
    }

    /// Sends a command to the leader, and returns its reply.
    pub fn ask(&mut self, line: &str) -> String {
        for _ in 0..100 {
            self.submit(line);
            self.settle();
            match self.answer.take() {
                Some(answer) => return answer,
                None => self.pass_ms(STEP_MS),
            }
        }
        panic!("no answer to {line}");
    }

    pub fn end_long_entry(&mut self, place: usize, done: super::AppliedEntry) {
        let (clock, mut outputs) = (self.clock(place), Vec::new());
        self.servers[place].replica.end_long_entry(clock, done, &mut outputs);
        self.flush(place, outputs);
        self.settle();
    }

    fn clock(&self, place: usize) -> Clock {
        let server = &self.servers[place];
        let now = Time((self.now_ms - server.started_ms) * 1_000_000);
        Clock { now, wall_ms: self.now_ms.saturating_add_signed(server.error_ms) }
    }

    fn report(&mut self, from: usize, to: usize) {
        if from != to && [from, to].iter().all(|place| self.servers[*place].is_up && !self.servers[*place].is_old) {
            let (report, clock) = (self.servers[from].replica.report_for(self.clock(from), id(to)), self.clock(to));
            self.servers[to].replica.receive_forwarded(clock, id(from), &report, &mut Vec::new());
        }
    }

    fn settle(&mut self) {
        while let Some((place, input)) = self.inputs.pop_front() {
            if self.servers[place].is_up {
                let (clock, mut outputs) = (self.clock(place), Vec::new());
                self.servers[place].replica.step(clock, input, &mut outputs);
                self.flush(place, outputs);
            }
        }
    }

    fn flush(&mut self, place: usize, mut outputs: Vec<Output>) {
        let (clock, has_old) = (self.clock(place), self.servers.iter().any(|server| server.is_old));
        let server = &mut self.servers[place];
        if let Some(size) = server.disk_bytes {
            server.replica.note_free_bytes(size - server.used_bytes());
        }
        server.replica.raise_level(clock, if has_old { Level::Transactions } else { self.level });
        server.replica.flush(clock, &mut outputs);
        for notice in server.replica.take_notices() {
            if let Notice::Replied { replies: Some(replies), .. } = notice {
                self.answer = Some(match &replies[0] {
                    Reply::Bulk(value) => value.display().to_string(),
                    Reply::Integer(number) => number.to_string(),
                    Reply::Status(text) => text.to_string(),
                    other => format!("{other:?}"),
                });
                self.answers.extend(self.answer.clone());
            }
        }
        outputs.into_iter().for_each(|output| self.carry_out(place, output));
    }

    fn carry_out(&mut self, place: usize, output: Output) {
        let server = &mut self.servers[place];
        match output {
            Output::Write(batch) => {
                batch.files.iter().chain(&batch.log).chain(&batch.cleanup).for_each(|step| server.carry_out(step));
                self.inputs.push_back((place, Input::Written));
            }
            Output::StoreSnapshot { last, machine } => {
                let data: Arc<[u8]> = machine.snapshot().into();
                let (size, checksum) = (data.len() as u64, checksum(&data));
                let file = FileName::of_snapshot(SnapshotId { last, size, checksum });
                server.carry_out(&FileOperation::Write { file, offset: 0, data });
                self.inputs.push_back((place, Input::SnapshotStored { last, size, checksum }));
            }
            Output::Send { to, mut message } => {
                if let Message::InstallSnapshot(part) = &mut message
                    && part.offset == 0
                    && self.damaged_parts > 0
                    && self.servers[to.0 as usize - 1].is_up
                {
                    self.damaged_parts -= 1;
                    Arc::make_mut(&mut part.data)[0] ^= 1;
                }
                let peer = to.0 as usize - 1;
                self.report(place, peer);
                self.inputs.push_back((peer, Input::Receive { from: id(place), message }));
            }
            Output::Answer { outcome: Outcome::Refused(why), .. } => self.answer = Some(why),
            Output::Refused { reason, .. } => self.refusals.push(reason),
            Output::Stop(reason) => panic!("{reason}"),
            _ => {}
        }
    }
}

/// A leader with a snapshot of three parts, and a follower that is down and needs it.
pub fn behind() -> (Cluster, usize, usize) {
    let mut cluster = Cluster::start(&[0; 3], false);
    let leader = cluster.leader();
    let away = (leader + 1) % 3;
    cluster.servers[away].is_up = false;
    cluster.pass_ms(1_000);
    (0..15).for_each(|key| _ = cluster.ask(&format!("SET k{} {}", key % 3, "v".repeat(200_000))));
    cluster.give(leader, Input::TakeSnapshot);
    (cluster, leader, away)
}
