//! Damaged snapshots and dead followers, with a host that delivers and writes everything at once.

use std::collections::VecDeque;
use std::sync::Arc;

use raft_core::driver::{Action, Driver, Event, Request, Storage};
use raft_core::{Config, Input, NodeId, Persist, RoleName, SnapshotId, SnapshotWrite, Time};
use raft_core_kv::{Put, Server, Store, Write};

struct Host {
    now: Time,
    servers: Vec<(Server, Store)>,
    /// The server that gets no events.
    down: Option<usize>,
    /// Whether the next chunk of a snapshot is stored with a flipped bit.
    damages_chunk: bool,
    warnings: Vec<String>,
}

impl Host {
    /// Returns a leader whose follower has been down for 200 writes, and that follower.
    fn with_dead_follower() -> (Self, usize, usize) {
        let start = |id| {
            let config = Config { trailing_entries: 5, ..Config::new(NodeId(id), (0..3).map(NodeId).collect()) };
            (Server::start(&config, &Store::default(), Time(0), id).unwrap(), Store::default())
        };
        let servers = (0..3).map(start).collect();
        let mut host = Self { now: Time(0), servers, down: None, damages_chunk: false, warnings: Vec::new() };
        host.pass_ms(1_000);
        let leader = host.servers.iter().position(|(server, _)| server.raft().role() == RoleName::Leader).unwrap();
        host.down = Some((leader + 1) % 3);
        for value in 0..200 {
            host.settle(leader, Event::Request(value, Request::Command(Put { key: value % 3, value })));
            host.pass_ms(1);
        }
        (host, leader, (leader + 1) % 3)
    }

    fn pass_ms(&mut self, ms: u64) {
        for _ in 0..ms {
            self.now.0 += 1_000_000;
            (0..3).for_each(|place| self.settle(place, Event::Input(Input::DeadlineReached)));
        }
    }

    fn settle(&mut self, place: usize, event: Event<Server>) {
        let mut events = VecDeque::from([(place, event, None)]);
        while let Some((place, event, write)) = events.pop_front() {
            if self.down == Some(place) {
                continue;
            }
            let ((server, store), mut actions) = (&mut self.servers[place], Vec::new());
            write.inspect(|write| store.write(write).unwrap());
            server.handle(self.now, event, store, &mut actions).unwrap();
            self.warnings.extend(server.take_warning());
            for action in actions {
                match action {
                    Action::Send(to, message) => {
                        let input = Input::Receive { from: NodeId(place as u64), message };
                        events.push_back((to.0 as usize, Event::Input(input), None));
                    }
                    Action::Write(write) => events.push_back((place, Event::Written, Some(self.as_stored(write)))),
                    _ => {}
                }
            }
        }
    }

    fn as_stored(&mut self, mut write: Write) -> Write {
        if let Write::Raft(Persist { snapshot: Some(part), .. }) = &mut write
            && let SnapshotWrite::Chunk { data, .. } = &mut **part
            && std::mem::take(&mut self.damages_chunk)
        {
            Arc::make_mut(data)[0] ^= 1;
        }
        write
    }

    fn latest_snapshot(&self, place: usize) -> SnapshotId {
        self.servers[place].0.raft().snapshot().unwrap().id()
    }

    fn assert_catches_up(&mut self, follower: usize, leader: usize, warning: &str) {
        self.down = None;
        self.pass_ms(1_000);
        assert_eq!(self.servers[follower].0.map().encode(), self.servers[leader].0.map().encode());
        assert!(matches!(&self.warnings[..], [only] if only.contains(warning)), "{:?}", self.warnings);
    }
}

#[test]
fn a_follower_gets_a_snapshot_again_that_it_has_stored_damaged() {
    let (mut host, leader, follower) = Host::with_dead_follower();
    host.damages_chunk = true;
    host.assert_catches_up(follower, leader, "is fetched again");
}

#[test]
fn a_leader_replaces_its_damaged_snapshot_without_any_new_entry() {
    let (mut host, leader, follower) = Host::with_dead_follower();
    let id = host.latest_snapshot(leader);
    let damaged = Write::Snapshot { last: id.last.index, bytes: vec![0; id.size as usize], keep: Vec::new() };
    host.servers[leader].1.write(&damaged).unwrap();
    host.assert_catches_up(follower, leader, "is taken again");
    assert!(host.servers[leader].1.snapshot(host.latest_snapshot(leader)).is_ok());
}

#[test]
fn a_dead_follower_keeps_no_snapshot_at_the_leader() {
    let (mut host, leader, _) = Host::with_dead_follower();
    let mut taken = Vec::<SnapshotId>::new();
    for value in 200..400 {
        host.settle(leader, Event::Request(value, Request::Command(Put { key: 0, value })));
        host.pass_ms(10);
        taken.extend(Some(host.latest_snapshot(leader)).filter(|id| !taken.contains(id)));
    }
    let kept = taken.iter().filter(|id| host.servers[leader].1.snapshot(**id).is_ok()).count();
    assert!(taken.len() > 2 && kept == 2, "{kept} of {} are kept", taken.len());
}
