//! A bug of the crate: a follower that has called `request_snapshot` installs an older snapshot, and drops entries
//! that it has acknowledged. `docs/findings/raft-rs.md` explains it. These tests fail once the crate has fixed it.

use raft::eraftpb::{Message, MessageType};
use raft::storage::MemStorage;
use raft::{Config, RawNode, SnapshotStatus, StateRole};
use sim::Nemesis;
use sim::raft::Node;

use crate::server::Server;

#[test]
fn seeds_find_that_a_requested_snapshot_drops_an_entry() {
    let scenario = sim::raft::scenario::<Node<Server>>(Nemesis::raft(), true);
    let mut failures = (0..1_000).filter_map(|seed| sim::run_seed(&scenario, seed).expect("a valid plan").failure);
    assert!(failures.any(|failure| failure.checker == "durability"));
}

/// Three nodes of the crate, without the simulator.
struct Cluster([RawNode<MemStorage>; 3]);

impl Cluster {
    fn new() -> Self {
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        let store = || MemStorage::new_with_conf_state((vec![1, 2, 3], vec![]));
        Self([1, 2, 3].map(|id| RawNode::new(&Config::new(id), store(), &logger).expect("a valid configuration")))
    }

    fn node(&mut self, id: u64) -> &mut RawNode<MemStorage> {
        &mut self.0[id as usize - 1]
    }

    /// Tells the leader that its snapshot for node 2 is sent, and lets it go on with entries.
    fn end_snapshot(&mut self) {
        self.node(1).report_snapshot(2, SnapshotStatus::Finish);
        self.node(1).ping();
        self.run(|_| true);
    }

    /// Lets the nodes work until none has a message. Only the messages that `passes` accepts arrive.
    fn run(&mut self, mut passes: impl FnMut(&Message) -> bool) {
        loop {
            let messages = Vec::from_iter(self.0.iter_mut().flat_map(store_and_send));
            if messages.is_empty() {
                return;
            }
            for message in messages.into_iter().filter(&mut passes) {
                self.node(message.to).step(message).expect("a message of a member");
            }
        }
    }
}

fn store_and_send(node: &mut RawNode<MemStorage>) -> Vec<Message> {
    let mut ready = node.ready();
    let store = node.store().clone();
    if !ready.snapshot().is_empty() {
        store.wl().apply_snapshot(ready.snapshot().clone()).expect("a snapshot that covers the store's own");
    }
    store.wl().append(ready.entries()).expect("entries that fit");
    if let Some(state) = ready.hs() {
        store.wl().set_hardstate(state.clone());
    }
    let mut messages = [ready.take_messages(), ready.take_persisted_messages()].concat();
    messages.extend(node.advance(ready).take_messages());
    store.wl().mut_hard_state().commit = node.raft.raft_log.committed;
    messages
}

#[test]
fn without_the_simulator_a_late_snapshot_loses_a_committed_entry() {
    let mut cluster = Cluster::new();
    cluster.node(1).campaign().expect("a voter");
    cluster.run(|_| true);
    cluster.node(1).propose(Vec::new(), b"first".to_vec()).expect("a leader");
    cluster.run(|_| true);

    // Node 2 asks for a snapshot, and gets one. The network keeps a copy of the request.
    let mut request = None;
    cluster.node(2).request_snapshot().expect("a follower");
    cluster.run(|message| {
        request.get_or_insert_with(|| message.clone());
        true
    });
    cluster.end_snapshot();
    cluster.node(1).propose(Vec::new(), b"second".to_vec()).expect("a leader");
    cluster.run(|message| message.to != 2);

    // The copy arrives, and the leader sends another snapshot. That one is delayed, and node 2 gets entries instead.
    let mut late = None;
    cluster.node(1).step(request.expect("a request")).expect("a message of a member");
    cluster.run(|message| message.msg_type != MessageType::MsgSnapshot || late.replace(message.clone()).is_some());
    cluster.end_snapshot();

    // Nodes 1 and 2 commit an entry. Node 2 does not hear that, and node 3 hears nothing.
    cluster.node(1).propose(Vec::new(), b"third".to_vec()).expect("a leader");
    let index = cluster.node(1).raft.raft_log.last_index();
    cluster.run(|message| message.to != 3 && message.commit < index);
    assert_eq!(cluster.node(1).raft.raft_log.committed, index);

    // Node 2 asks again, and the delayed snapshot arrives.
    cluster.node(2).request_snapshot().expect("a follower");
    cluster.node(2).step(late.expect("a snapshot")).expect("a message of a member");
    let is_without_leader = |message: &Message| message.to != 1 && message.from != 1;
    cluster.run(is_without_leader);
    assert_eq!(cluster.node(2).raft.raft_log.last_index(), index - 1);

    // The next leader puts another entry at the committed index.
    cluster.node(3).campaign().expect("a voter");
    cluster.run(is_without_leader);
    assert_eq!(cluster.node(3).raft.state, StateRole::Leader);
    let [old, new] = [1, 3].map(|id| {
        let log = &cluster.node(id).raft.raft_log;
        (log.committed >= index).then(|| log.term(index).expect("an entry"))
    });
    assert_eq!((old, new), (Some(1), Some(2)));
}
