//! A follower of `raft-core` checks the snapshots that it receives.

use std::sync::Arc;

use raft_core::{
    Config, Effect, Input, InstallSnapshot, LogIndex, LogPosition, Message, NodeId, Raft, Restored, Round, Snapshot,
    Term, Time,
};

struct Follower {
    raft: Raft<u64>,
    stored: Restored<u64>,
}

impl Follower {
    fn step(&mut self, input: Input<u64>) {
        let mut effects = Vec::new();
        self.raft.step(Time(0), input, &mut effects).expect("a valid input");
        self.store(effects);
    }

    fn store(&mut self, effects: Vec<Effect<u64>>) {
        for effect in effects {
            if let Effect::Persist(write) = effect {
                self.stored.apply(&write).expect("a write that fits");
                self.step(Input::Persisted { sequence: write.sequence });
            }
        }
    }

    fn receive(&mut self, snapshot: &Arc<Snapshot>) {
        let part =
            InstallSnapshot { term: Term(1), snapshot: snapshot.clone(), offset: 0, data: [7].into(), round: Round(1) };
        self.step(Input::Receive { from: NodeId(2), message: Message::InstallSnapshot(part) });
        assert_eq!(self.raft.snapshot_to_check(), Some(snapshot));
    }
}

#[test]
fn only_an_accepted_snapshot_is_installed_and_stored() {
    let config = Config::new(NodeId(1), vec![NodeId(1), NodeId(2)]);
    let mut raft = Raft::with_seed(&config, Restored::default(), Time(0), 1).expect("a valid start");
    raft.check_received_snapshots();
    let (last, membership) = (LogPosition { index: LogIndex(9), term: Term(1) }, raft.membership().clone());
    let [damaged, intact] =
        [1, 2].map(|checksum| Arc::new(Snapshot { last, membership: membership.clone(), size: 1, checksum }));
    let mut follower = Follower { raft, stored: Restored::default() };

    follower.receive(&damaged);
    follower.raft.refuse_snapshot(damaged.id());
    assert_eq!(follower.raft.snapshot(), None);

    follower.receive(&intact);
    let mut effects = Vec::new();
    follower.raft.accept_snapshot(Time(0), intact.id(), &mut effects);
    follower.store(effects);
    assert!(follower.raft.last_applied() == last.index && !follower.raft.is_snapshot_unreadable());

    let json = serde_json::to_string(&follower.stored).expect("plain data");
    assert_eq!(serde_json::from_str::<Restored<u64>>(&json).expect("its own JSON").snapshot, Some(intact));
}
