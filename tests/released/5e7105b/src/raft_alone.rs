//! `raft-core` without the simulator: three servers in one thread.

use std::collections::VecDeque;

use raft_core::{
    Config, Effect, Entries, Entry, Flow, FlowStatus, FollowerStatus, Input, LogIndex, LogPosition, Member,
    MemberChange, MemberRole, Membership, NodeId, Payload, ProposalId, ProposalOutcome, Raft, ReadId, ReadMode,
    ReadOutcome, Restored, RoleName, Status, Term, TermAndVote, Time, TransferOutcome,
};
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;

type Server = Raft<String>;

struct Cluster {
    servers: Vec<Server>,
    now: Time,
    inputs: VecDeque<(NodeId, Input<String>)>,
    outcomes: Vec<String>,
}

impl Cluster {
    fn new() -> Self {
        let ids = [NodeId(1), NodeId(2), NodeId(3)];
        let start = |id: NodeId| {
            let rng = ChaCha8Rng::seed_from_u64(id.0);
            Raft::new(&Config::new(id, ids.to_vec()), Restored::default(), Time(0), rng).expect("usual settings")
        };
        Self { servers: ids.map(start).into(), now: Time(0), inputs: VecDeque::new(), outcomes: Vec::new() }
    }

    fn server(&mut self, id: NodeId) -> &mut Server {
        &mut self.servers[id.0 as usize - 1]
    }

    /// Takes all inputs that wait, then moves the clock to the next deadline.
    fn turn(&mut self) {
        while let Some((id, input)) = self.inputs.pop_front() {
            let (now, mut effects) = (self.now, Vec::new());
            let name = name_of(&input);
            self.server(id).step(now, input, &mut effects).unwrap_or_else(|error| panic!("{name}: {error}"));
            effects.into_iter().for_each(|effect| self.carry_out(id, effect));
        }
        let deadline = |server: &Server| Some((server.next_deadline()?, server.id()));
        let (at, id) = self.servers.iter().filter_map(deadline).min().expect("somebody waits");
        self.now = at;
        self.inputs.push_back((id, Input::DeadlineReached));
    }

    fn carry_out(&mut self, id: NodeId, effect: Effect<String>) {
        match effect {
            Effect::Persist(write) => self.inputs.push_back((id, Input::Persisted { sequence: write.sequence })),
            Effect::Send { to, message } => self.inputs.push_back((to, Input::Receive { from: id, message })),
            Effect::ProposalOutcome { id, outcome: ProposalOutcome::Committed { .. } } => {
                self.outcomes.push(format!("committed {}", id.0));
            }
            Effect::ReadOutcome { id, outcome: ReadOutcome::Ready { .. } } => {
                self.outcomes.push(format!("read {}", id.0));
            }
            Effect::TransferOutcome { to, outcome: TransferOutcome::SteppedDown } => {
                self.outcomes.push(format!("{to} may lead"));
            }
            other @ (Effect::ProposalOutcome { .. }
            | Effect::ReadOutcome { .. }
            | Effect::TransferOutcome { .. }
            | Effect::RestoreSnapshot(_)
            | Effect::LoadSnapshotChunk { .. }
            | Effect::FollowerLostLog { .. }
            | Effect::Fatal(_)) => panic!("{other:?}"),
            Effect::Apply { .. } | Effect::RoleChanged { .. } | Effect::MembershipChanged { .. } => {}
        }
    }

    fn leader(&mut self) -> NodeId {
        loop {
            self.turn();
            if let Some(leader) = self.servers.iter().find(|server| server.role() == RoleName::Leader) {
                return leader.id();
            }
        }
    }

    fn ask(&mut self, id: NodeId, input: Input<String>, outcome: &str) {
        self.inputs.push_back((id, input));
        for _ in 0..100 {
            if self.outcomes.iter().any(|known| known == outcome) {
                return;
            }
            self.turn();
        }
        panic!("never {outcome}: {:?}", self.outcomes);
    }
}

fn name_of<P>(input: &Input<P>) -> &'static str {
    match input {
        Input::Receive { from: _, message: _ } => "receive",
        Input::Propose { id: _, command: _ } => "propose",
        Input::ProposeAll { proposals: _ } => "propose all",
        Input::Read { id: _, mode: _ } => "read",
        Input::ChangeMembership { id: _, changes: _ } => "change",
        Input::TransferLeadership { to: _ } => "transfer",
        Input::Persisted { sequence: _ } => "persisted",
        Input::SnapshotTaken { last_index: _, size: _, checksum: _ } => "snapshot taken",
        Input::SnapshotChunkLoaded { to: _, snapshot: _, offset: _, data: _ } => "part loaded",
        Input::PeerUnreachable { peer: _ } => "unreachable",
        Input::DeadlineReached => "deadline",
    }
}

#[test]
fn three_servers_do_what_they_are_asked_for() {
    let mut cluster = Cluster::new();
    let leader = cluster.leader();
    let other = NodeId(leader.0 % 3 + 1);
    cluster.ask(leader, Input::Propose { id: ProposalId(1), command: "one".to_owned() }, "committed 1");
    let proposals = vec![(ProposalId(2), "two".to_owned()), (ProposalId(3), "three".to_owned())];
    cluster.ask(leader, Input::ProposeAll { proposals }, "committed 3");
    cluster.ask(leader, Input::Read { id: ReadId(4), mode: ReadMode::Lease }, "read 4");
    cluster.ask(other, Input::Read { id: ReadId(5), mode: ReadMode::ReadIndex }, "read 5");
    cluster.inputs.push_back((leader, Input::PeerUnreachable { peer: other }));
    let changes = vec![MemberChange::Remove(other), MemberChange::AddLearner(other)];
    assert!(changes.iter().all(|change| change.node() == other));
    cluster.ask(leader, Input::ChangeMembership { id: ProposalId(6), changes: vec![changes[1]] }, "committed 6");

    let server = cluster.server(leader);
    let commands = server.log().slice(LogIndex(1)..=server.commit_index()).iter().filter_map(|entry| match entry {
        Entry { term: _, payload: Payload::Command(command) } => Some(command.as_str()),
        Entry { term: _, payload: Payload::Noop | Payload::Membership(_) } => None,
    });
    assert_eq!(commands.collect::<Vec<_>>(), ["one", "two", "three"]);
    assert_eq!(server.log().term_at(server.durable_index()), Some(server.term()));
    assert!(server.log().contains(server.log().last_position()) && server.voted_for() == Some(leader));
    assert!(server.membership_index() > LogIndex(0) && server.snapshot().is_none());
    for (_, progress) in server.progress() {
        let is_steady = match progress.flow() {
            Flow::Replicate(in_flight) => in_flight.appends() < 100 && in_flight.bytes() < 10_000,
            Flow::Probe { is_outstanding: _ } | Flow::Snapshot(_) | Flow::Lost => false,
        };
        assert!(is_steady && progress.match_index() < progress.next_index());
    }

    let voter = cluster.server(leader).membership().voters().find(|id| *id != leader).expect("two voters are left");
    cluster.ask(leader, Input::TransferLeadership { to: voter }, &format!("{voter} may lead"));
    while cluster.server(voter).role() != RoleName::Leader {
        cluster.turn();
    }
}

#[test]
fn a_status_says_all_and_has_json() {
    let mut cluster = Cluster::new();
    let leader = cluster.leader();
    cluster.ask(leader, Input::Propose { id: ProposalId(1), command: "one".to_owned() }, "committed 1");
    let status = cluster.server(leader).status();
    let json = serde_json::to_value(&status).expect("plain data");
    let Status {
        id,
        term,
        voted_for,
        role,
        leader: known,
        compacted,
        applied,
        committed,
        durable,
        last,
        membership,
        transfer_to,
        followers,
    } = status;
    assert_eq!((id, voted_for, known, role, transfer_to), (leader, Some(leader), Some(leader), RoleName::Leader, None));
    assert!(compacted == LogIndex(0) && applied <= committed && committed <= last && durable <= last && term > Term(0));
    assert_eq!((membership.members().len(), followers.len()), (3, 2));
    for FollowerStatus { id: _, match_index, next_index, flow } in followers {
        assert!(match_index < next_index);
        match flow {
            FlowStatus::Replicate { appends_in_flight: _, bytes_in_flight: _ } | FlowStatus::Probe => {}
            FlowStatus::Snapshot { last_index: _, acknowledged: _, size: _ } | FlowStatus::Lost => panic!("{flow:?}"),
        }
    }
    for field in [
        "id",
        "term",
        "voted_for",
        "role",
        "leader",
        "compacted",
        "applied",
        "committed",
        "durable",
        "last",
        "membership",
        "transfer_to",
        "followers",
    ] {
        assert!(json.get(field).is_some(), "a status has no field {field}: {json}");
    }
}

#[test]
fn members_and_logs_can_be_built_by_hand() {
    let ids = [NodeId(1), NodeId(2), NodeId(3)];
    let membership = Membership::new(ids, []).expect("three voters");
    let changed = membership.changed(&[MemberChange::AddVoterOnceCaughtUp(NodeId(4))]).expect("one more");
    let roles = changed.members().iter().map(|Member { id, role }| match role {
        MemberRole::Voter => (id.0, "votes"),
        MemberRole::Incoming => (id.0, "will vote"),
        MemberRole::Outgoing { becomes_learner: _ } => (id.0, "voted"),
        MemberRole::Learner { is_promoted: true } => (id.0, "learns, and will vote"),
        MemberRole::Learner { is_promoted: false } => (id.0, "learns"),
    });
    assert_eq!(roles.last(), Some((4, "learns, and will vote")));
    assert!(!changed.is_joint() && changed.outgoing().count() == 0 && changed.learners().count() == 1);
    assert!(Membership::new([NodeId(1), NodeId(1)], []).is_err());

    let entries: Entries<u64> =
        (1..=3).map(|number| Entry { term: Term(1), payload: Payload::Command(number) }).collect();
    let restored = Restored {
        term_and_vote: TermAndVote { term: Term(1), voted_for: None },
        snapshot: None,
        base: LogPosition::ORIGIN,
        entries: entries.slice(0..2).to_vec(),
        staged: None,
    };
    let rng = ChaCha8Rng::seed_from_u64(1);
    let raft = Raft::new(&Config::joining(NodeId(9)), restored, Time(0), rng).expect("a log that fits together");
    assert_eq!(raft.log().last_position(), LogPosition { index: LogIndex(2), term: Term(1) });
}
