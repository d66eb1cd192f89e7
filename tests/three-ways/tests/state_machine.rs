//! The Raft under `sim::raft`.

use std::time::Duration;

use sim::raft::{
    self, ChangeOutcome, Input, Meaning, Membership, Node, NodeId, NodeSet, Outputs, Reply, RequestId, Rules,
};
use sim::{Campaign, Nemesis, Scenario};
use three_ways::{Answer, Bug, Command, Durable, Id, LONGEST_TIMEOUT, Message, Output, Raft, Record, Role};
use three_ways::{SHORTEST_TIMEOUT, Settings};

/// The operator is the client `None`.
struct Server<const HAS_LEASES: bool>(Raft<Option<RequestId>>);

#[derive(Clone, Default, Debug)]
struct Disk(Durable);

fn node(id: Id) -> NodeId {
    NodeId(id - 1)
}

fn nodes(ids: &[Id]) -> NodeSet {
    ids.iter().copied().map(node).collect()
}

fn ids(nodes: NodeSet) -> Vec<Id> {
    nodes.iter().map(|node| node.0 + 1).collect()
}

fn number(value: &str) -> u64 {
    value.parse().expect("clients put numbers")
}

impl raft::Disk for Disk {
    type Write = Record;

    fn write(&mut self, record: &Record) {
        self.0.write(record);
    }
}

macro_rules! log {
    ($([$($generics:tt)*] $type:ty: $($field:tt).*;)*) => {$(
        impl<$($generics)*> raft::Log for $type {
            fn term_and_vote(&self) -> (u64, Option<NodeId>) {
                (self.$($field).*.term, self.$($field).*.vote.map(node))
            }

            fn snapshot(&self) -> (u64, u64) {
                self.$($field).*.snapshot.last
            }

            fn last_index(&self) -> u64 {
                self.$($field).*.last().1
            }

            fn entry(&self, index: u64) -> raft::Entry {
                match &self.$($field).*.after(index - 1)[0] {
                    (term, Command::Put(_, value)) => raft::Entry::put(*term, number(value)),
                    (term, Command::Voters(voters)) => raft::Entry::members(*term, members(voters)),
                    (term, Command::Nothing) => raft::Entry::other(*term),
                }
            }
        }
    )*};
}

log! {
    [] Disk: 0;
    [const HAS_LEASES: bool] Server<HAS_LEASES>: 0.state;
}

fn members(voters: &[Id]) -> Membership {
    Membership { voters: nodes(voters), ..Membership::default() }
}

impl<const HAS_LEASES: bool> raft::Raft for Server<HAS_LEASES> {
    type Settings = Option<Bug>;
    type Message = (u64, Message);
    type Disk = Disk;

    const RULES: Rules = {
        let rules = Rules::new(SHORTEST_TIMEOUT, LONGEST_TIMEOUT).snapshots();
        if HAS_LEASES { rules.leases(50_000) } else { rules.changes_one_member() }
    };

    fn start(start: raft::Start<'_, Option<Bug>>, disk: &Disk) -> Self {
        let settings = Settings { bug: *start.settings, has_leases: HAS_LEASES, logs_facts: false };
        let mut random = start.random;
        let timeout = Box::new(move || random.duration(SHORTEST_TIMEOUT, LONGEST_TIMEOUT));
        Self(Raft::start((start.id.0 + 1, ids(start.voters)), settings, disk.0.clone(), start.now, timeout))
    }

    fn step(&mut self, now: Duration, input: Input<(u64, Message)>, out: &mut Outputs<Self>) {
        let input = match input {
            Input::Message(from, (term, message)) => three_ways::Input::Message(from.0 + 1, term, message),
            Input::Put(id, key, value) => three_ways::Input::Put(Some(id), key.to_string(), value.to_string()),
            Input::Get(id, key) => three_ways::Input::Get(Some(id), key.to_string()),
            Input::ChangeMembers(members) => three_ways::Input::Change(None, ids(members.voters)),
            Input::Written => three_ways::Input::Written,
            Input::Deadline => three_ways::Input::Deadline,
            _ => return,
        };
        self.0.step(now, input);
        for output in self.0.outputs.drain(..) {
            match output {
                Output::Send(to, term, message) => out.send(node(to), (term, message)),
                Output::Write(record) => out.write(record),
                Output::Answer(Some(id), Answer::Done) => out.reply(id, Reply::Stored),
                Output::Answer(Some(id), Answer::Value(value)) => {
                    out.reply(id, Reply::Value(value.as_deref().map(number)))
                }
                Output::Answer(Some(id), Answer::Refused(leader)) => out.reply(id, Reply::NotLeader(leader.map(node))),
                Output::Answer(Some(id), Answer::Unknown) => out.reply(id, Reply::Unknown),
                Output::Answer(None, Answer::Done) => out.end_change(ChangeOutcome::Done),
                Output::Answer(None, Answer::Refused(_)) => out.end_change(ChangeOutcome::Refused),
                Output::Answer(None, _) => out.end_change(ChangeOutcome::Unknown),
                Output::Fact(_) => unreachable!("it logs no facts"),
            }
        }
    }

    fn deadline(&self) -> Option<Duration> {
        Some(self.0.deadline)
    }

    fn meaning((term, message): &(u64, Message)) -> (u64, Meaning) {
        let meaning = match *message {
            Message::RequestVote { last } => Meaning::AsksVote(last.0, last.1),
            Message::Vote { .. } => Meaning::GrantsVote,
            Message::Append { prev, .. } => Meaning::Appends(prev.1),
            Message::Accepted { last } => Meaning::Acknowledges(last.1),
            Message::Rejected { .. } | Message::Pong { .. } => Meaning::Follows,
            Message::Ping { .. } => Meaning::Leads,
            Message::Install(_) => Meaning::SendsSnapshot,
        };
        (*term, meaning)
    }

    fn log(&self) -> &impl raft::Log {
        self
    }

    fn status(&self) -> (raft::Role, u64, u64) {
        let role = match self.0.role {
            Role::Follower => raft::Role::Follower,
            Role::Candidate => raft::Role::Candidate,
            Role::Leader => raft::Role::Leader,
        };
        (role, self.0.commit, self.0.commit)
    }

    fn value(&self, key: u8) -> Option<u64> {
        self.0.values.get(&key.to_string()).map(|value| number(value))
    }

    fn members(&self) -> Option<Membership> {
        (!HAS_LEASES).then(|| members(&self.0.voters.0))
    }

    fn lease_vouchers(&self, now: Duration) -> NodeSet {
        nodes(&self.0.lease_vouchers(now))
    }
}

fn scenario<const HAS_LEASES: bool>(bug: Option<Bug>) -> Scenario<Node<Server<HAS_LEASES>>> {
    raft::scenario(Nemesis::raft(), bug)
}

/// The checker of the first failure.
fn found<const HAS_LEASES: bool>(bug: Bug) -> String {
    let campaign = Campaign { seeds: 0..1_000, jobs: 1, fail_fast: true };
    let report = campaign.run(&scenario::<HAS_LEASES>(Some(bug)), |_| true).expect("the plans are valid");
    report.failures.first().map_or(String::new(), |(_, failure)| failure.checker.clone())
}

#[test]
fn the_correct_raft_passes_with_and_without_leases() {
    sim::check(&scenario::<false>(None), 100);
    sim::check(&scenario::<true>(None), 100);
}

#[test]
fn three_bugs_are_found() {
    let bugs = [Bug::VotesEarly, Bug::ComparesTerms, Bug::CommitsEarlierTerms];
    assert_eq!(bugs.map(found::<false>), ["promises", "election_restriction", "commit_rule"]);
}

#[test]
fn the_bugs_of_leases_are_found() {
    let bugs = [Bug::LeaseIgnoresDrift, Bug::VotesAfterRestart, Bug::LeaseFromAnswer, Bug::ReadsAlone];
    assert_eq!(bugs.map(found::<true>), ["leases", "silence", "leases", "read_confirmation"]);
}

#[test]
#[ignore = "a measurement: see README.md"]
fn measure() {
    sim::do_not_remember();
    sim::check(&scenario::<false>(super::chosen()), 1_000);
}
