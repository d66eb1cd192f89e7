//! Three servers, one of which has a slow disk, while a client writes all the time.

use std::collections::VecDeque;
use std::sync::Arc;

use raft_core::{Config, Message, NodeId, RoleName, SnapshotId, Time};
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;

use super::storing::tests::put;
use super::{Clock, Input, Output, Replica, Request, SnapshotPolicy};
use crate::bytes::Bytes;
use crate::checksum;
use crate::storage::{FileName, FileOperation, MemoryFiles, recover};

const MS: u64 = 1_000_000;
const MIB: u64 = 1 << 20;

struct Server {
    replica: Replica<MemoryFiles, ChaCha8Rng>,
    disk_ms: u64,
    /// What the disk has under way, and when it is done.
    disk: VecDeque<(u64, Input)>,
    snapshots_received: usize,
}

struct Cluster {
    servers: Vec<Server>,
    now_ms: u64,
    messages: VecDeque<(NodeId, NodeId, Message<Bytes>)>,
    /// This server gets no messages.
    cut_off: Option<NodeId>,
    next_request: u64,
}

impl Cluster {
    fn start() -> Self {
        let ids = [1, 2, 3].map(NodeId);
        let server = |id: NodeId| {
            let files = MemoryFiles::default();
            let recovered = recover(&files, id.0, MIB).expect("an empty disk");
            let policy = SnapshotPolicy { entries: Some(100_000), growth_percent: 100 };
            let config =
                Config { trailing_entries: 10_000, max_bytes_in_flight: 8 << 20, ..Config::new(id, ids.to_vec()) };
            let rng = ChaCha8Rng::seed_from_u64(id.0);
            let replica = Replica::new(&config, policy, recovered, files, Time(0), rng).expect("a first start");
            Server { replica, disk_ms: 0, disk: VecDeque::new(), snapshots_received: 0 }
        };
        let servers = ids.map(server).into();
        let mut cluster = Self { servers, now_ms: 0, messages: VecDeque::new(), cut_off: None, next_request: 0 };
        while cluster.leader().is_none() {
            cluster.pass_ms(1);
        }
        cluster
    }

    fn leader(&self) -> Option<usize> {
        self.servers.iter().position(|server| server.replica.raft().role() == RoleName::Leader)
    }

    fn step(&mut self, place: usize, input: Input) {
        let clock = Clock { now: Time(self.now_ms * MS), wall_ms: self.now_ms };
        let server = &mut self.servers[place];
        let mut outputs = Vec::new();
        server.replica.step(clock, input, &mut outputs);
        server.replica.flush(clock, &mut outputs);
        let done_ms = self.now_ms + server.disk_ms;
        for output in outputs {
            match output {
                Output::Write(batch) => {
                    server.replica.files_mut().carry_out_all(&batch);
                    server.disk.push_back((done_ms, Input::Written));
                }
                Output::StoreSnapshot { last, machine } => {
                    let data: Arc<[u8]> = machine.snapshot().into();
                    let (size, checksum) = (data.len() as u64, checksum(&data));
                    let file = FileName::of_snapshot(SnapshotId { last, size, checksum });
                    server.replica.files_mut().carry_out(&FileOperation::Write { file, offset: 0, data });
                    server.disk.push_back((done_ms, Input::SnapshotStored { last, size, checksum }));
                }
                Output::Send { to, message } => self.messages.push_back((NodeId(place as u64 + 1), to, message)),
                Output::Restored { .. } => server.snapshots_received += 1,
                Output::Stop(reason) => panic!("{reason}"),
                _ => {}
            }
        }
    }

    /// Carries out all that can happen now.
    fn settle(&mut self) {
        loop {
            if let Some((from, to, message)) = self.messages.pop_front() {
                if self.cut_off != Some(from) && self.cut_off != Some(to) {
                    self.step(to.0 as usize - 1, Input::Receive { from, message });
                }
                continue;
            }
            let now_ms = self.now_ms;
            let is_done = |server: &Server| server.disk.front().is_some_and(|(done_ms, _)| *done_ms <= now_ms);
            let Some(place) = self.servers.iter().position(is_done) else { return };
            if let Some((_, done)) = self.servers[place].disk.pop_front() {
                self.step(place, done);
            }
        }
    }

    fn pass_ms(&mut self, ms: u64) {
        for _ in 0..ms {
            self.now_ms += 1;
            for place in 0..self.servers.len() {
                let deadline = self.servers[place].replica.next_deadline();
                if deadline.is_some_and(|deadline| deadline <= Time(self.now_ms * MS)) {
                    self.step(place, Input::DeadlineReached);
                }
            }
            self.settle();
        }
    }

    /// Writes 1 MiB to the same key, 100 times a second.
    fn write(&mut self, leader: usize, times: u64) {
        for _ in 0..times {
            self.next_request += 1;
            let request = Request::Command { stamp: None, trace: 0, operation: put(1, MIB) };
            self.step(leader, Input::Request { id: self.next_request, request });
            self.pass_ms(10);
        }
    }

    fn applied(&self, place: usize) -> u64 {
        self.servers[place].replica.raft().last_applied().0
    }

    fn log_entries(&self, place: usize) -> u64 {
        let log = self.servers[place].replica.raft().log();
        log.last_index().0 - log.base().index.0
    }
}

#[test]
fn a_follower_with_a_slow_disk_catches_up_while_clients_write() {
    let mut cluster = Cluster::start();
    let leader = cluster.leader().expect("a leader");
    let slow = (leader + 1) % 3;
    cluster.cut_off = Some(NodeId(slow as u64 + 1));
    cluster.write(leader, 200);
    assert!(
        cluster.log_entries(leader) < 10,
        "a follower that does not answer keeps no log: {}",
        cluster.log_entries(leader)
    );

    cluster.cut_off = None;
    cluster.servers[slow].disk_ms = 15;
    cluster.write(leader, 300);
    let behind = cluster.applied(leader) - cluster.applied(slow);
    let received = cluster.servers[slow].snapshots_received;
    assert!(behind < 10 && received <= 2, "{behind} entries behind, after {received} snapshots");
    assert!(cluster.log_entries(leader) < 16, "{}", cluster.log_entries(leader));
}

#[test]
fn up_to_16_mib_of_log_stay_for_a_follower_that_then_gets_a_snapshot() {
    let mut cluster = Cluster::start();
    cluster.pass_ms(10);
    let leader = cluster.leader().expect("a leader");
    let slow = (leader + 1) % 3;
    cluster.servers[slow].disk_ms = 15;
    // No time passes, so the follower stays reachable and stores nothing.
    let write_and_compact = |id| {
        let request = Request::Command { stamp: None, trace: 0, operation: put(1, MIB - 100) };
        for input in [Input::Request { id, request }, Input::TakeSnapshot] {
            cluster.step(leader, input);
            cluster.settle();
        }
        cluster.log_entries(leader)
    };
    let kept: Vec<u64> = (1..=18).map(write_and_compact).collect();
    assert_eq!(kept[15..], [16, 2, 2], "{kept:?}");
    cluster.pass_ms(1_000);
    assert_eq!((cluster.applied(slow), cluster.servers[slow].snapshots_received), (cluster.applied(leader), 1));
}

#[test]
fn a_follower_that_is_cut_off_in_the_middle_of_a_snapshot_goes_on_with_that_one() {
    let mut cluster = Cluster::start();
    let leader = cluster.leader().expect("a leader");
    let slow = (leader + 1) % 3;
    let away = Some(NodeId(slow as u64 + 1));
    let write_and_compact = |cluster: &mut Cluster, keys: std::ops::Range<u64>| {
        for id in keys {
            let request = Request::Command { stamp: None, trace: 0, operation: put(id, MIB) };
            cluster.step(leader, Input::Request { id, request });
            cluster.settle();
        }
        cluster.step(leader, Input::TakeSnapshot);
        cluster.pass_ms(500);
    };
    let snapshot_of = |cluster: &Cluster, place: usize| cluster.servers[place].replica.raft().snapshot_index();
    cluster.cut_off = away;
    cluster.pass_ms(500);
    write_and_compact(&mut cluster, 1..6);
    let begun = snapshot_of(&cluster, leader);
    (cluster.cut_off, cluster.servers[slow].disk_ms) = (None, 100);
    cluster.pass_ms(400);
    cluster.cut_off = away;
    cluster.pass_ms(4_000);
    // More than stays for a follower that has not begun.
    write_and_compact(&mut cluster, 6..9);
    assert_eq!(cluster.servers[slow].snapshots_received, 0);
    (cluster.cut_off, cluster.servers[slow].disk_ms) = (None, 0);
    cluster.pass_ms(1_000);
    assert_eq!((snapshot_of(&cluster, slow), cluster.applied(slow)), (begun, cluster.applied(leader)));
}
