//! Three servers that follow a script, as [puppets](super::puppets) do, but behind `sim::raft`.

use std::cell::RefCell;
use std::time::Duration;

use sim::raft::{Disk, Entry, Input, Log, Meaning, Membership, Node, NodeId, Outputs, Raft, Role, Rules, Start};
use sim::subject::Synchronous;
use sim::{Clients, Network, Scenario, Subject, run_seed};

use self::Deed::{Appends, Becomes, Sends, Votes, Writes};
use crate::checkers::nodes::{N1, N2};
use crate::harness::healed::{MS, plan};

/// The time between two steps. One write ends before the next step, and two do not.
const STEP_NS: u64 = 10 * MS;
const WRITE_NS: u64 = 6 * MS;

/// A part of a step.
#[derive(Clone, Copy)]
pub(crate) enum Deed {
    Votes(u64, Option<NodeId>),
    Becomes(Role),
    Appends(Entry),
    /// It commits and applies the entries up to this index.
    Commits(u64),
    /// It commits them, and applies nothing more.
    OnlyCommits(u64),
    /// All its keys have this value.
    Holds(u64),
    /// It replaces its log by a snapshot with this last term and index.
    Compacts(u64, u64),
    /// It takes this for the match index of n2.
    Matches(u64),
    Uses(Membership),
    /// It writes its term, vote and log.
    Writes,
    /// It sends a message with its term.
    Sends(NodeId, Meaning),
}

pub(crate) type Step = (NodeId, Vec<Deed>);

thread_local! {
    static SCRIPT: RefCell<Vec<Step>> = const { RefCell::new(Vec::new()) };
}

/// n1 wins `term` with the vote of n2.
pub(crate) fn elected(term: u64) -> Vec<Step> {
    vec![
        (N1, vec![Votes(term, Some(N1)), Writes]),
        (N2, vec![Votes(term, Some(N1)), Writes, Sends(N1, Meaning::GrantsVote)]),
        (N1, vec![Becomes(Role::Leader)]),
    ]
}

/// n1 and n2 store `entry`.
pub(crate) fn replicated(entry: Entry) -> Vec<Step> {
    [N1, N2].map(|node| (node, vec![Appends(entry), Writes])).into()
}

/// The checker that rejects servers which take these steps, and wait for their writes.
pub(crate) fn verdict(parts: &[&[Step]]) -> String {
    verdict_on::<Synchronous<Node<Actor>>>(parts)
}

pub(crate) fn verdict_on<S: Subject<Settings = ()>>(parts: &[&[Step]]) -> String {
    crate::checkers::freedoms::checker(run_seed(&scenario_of::<S>(parts), 1).expect("a plan").failure)
}

/// It is valid on this thread, until the next call.
pub(crate) fn scenario_of<S: Subject<Settings = ()>>(parts: &[&[Step]]) -> Scenario<S> {
    let (script, mut plan) = (parts.concat(), plan(3, (), &[]));
    (plan.duration_ns, plan.recovery) = ((script.len() as u64 + 3) * STEP_NS, None);
    (plan.disk.write_ns, plan.clients) = ((WRITE_NS, WRITE_NS), Clients::Open { every_ns: 2 * plan.duration_ns });
    plan.network = Network { latency_ns: (1, 1), ..Network::default() };
    SCRIPT.set(script);
    Scenario::new("script", "", &[], move |_| plan.clone())
}

#[derive(Clone, Default, Debug)]
pub(crate) struct State {
    pub(crate) vote: (u64, Option<NodeId>),
    pub(crate) snapshot: (u64, u64),
    pub(crate) entries: Vec<Entry>,
}

impl Log for State {
    fn term_and_vote(&self) -> (u64, Option<NodeId>) {
        self.vote
    }

    fn snapshot(&self) -> (u64, u64) {
        self.snapshot
    }

    fn last_index(&self) -> u64 {
        self.snapshot.1 + self.entries.len() as u64
    }

    fn entry(&self, index: u64) -> Entry {
        self.entries[(index - self.snapshot.1 - 1) as usize]
    }
}

impl Disk for State {
    type Write = Self;

    fn write(&mut self, state: &Self) {
        self.clone_from(state);
    }
}

/// Apart from its script, it grants every pre-vote, and notes a vote for every candidate.
#[derive(Default)]
pub(crate) struct Actor<const IS_STRICT: bool = true> {
    /// Its steps and their times, the next one last.
    steps: Vec<(u64, Vec<Deed>)>,
    state: State,
    role: Role,
    commit: u64,
    applied: u64,
    members: Option<Membership>,
    matched: u64,
    value: Option<u64>,
}

impl<const IS_STRICT: bool> Raft for Actor<IS_STRICT> {
    type Settings = ();
    type Message = (u64, Meaning);
    type Disk = State;

    const RULES: Rules = {
        let rules = Rules::new(Duration::from_secs(1), Duration::from_secs(2))
            .without(&["election_timeout"])
            .members_when_applied();
        if IS_STRICT { rules.strict() } else { rules }
    };

    fn start(start: Start<'_, ()>, _: &State) -> Self {
        let own = SCRIPT.with_borrow(Clone::clone).into_iter().enumerate().filter(|(_, (node, _))| *node == start.id);
        let steps = own.rev().map(|(place, (_, deeds))| ((place as u64 + 1) * STEP_NS, deeds)).collect();
        Self { steps, ..Self::default() }
    }

    fn step(&mut self, _: Duration, input: Input<Self::Message>, out: &mut Outputs<Self>) {
        if let Input::Message(from, (_, Meaning::AsksPreVote(..))) = input {
            out.send(from, (self.state.vote.0, Meaning::GrantsPreVoteInOwnTerm));
        }
        if let Input::Message(from, (term, Meaning::AsksVote(..))) = input {
            self.state.vote = (term, Some(from));
        }
        let Some((_, deeds)) = self.steps.pop_if(|_| matches!(input, Input::Deadline)) else { return };
        for deed in deeds {
            match deed {
                Votes(term, candidate) => self.state.vote = (term, candidate),
                Becomes(role) => self.role = role,
                Appends(entry) => self.state.entries.push(entry),
                Deed::Commits(index) => (self.commit, self.applied) = (index, index),
                Deed::OnlyCommits(index) => self.commit = index,
                Deed::Holds(value) => self.value = Some(value),
                Deed::Compacts(term, index) => (self.state.snapshot, self.state.entries) = ((term, index), Vec::new()),
                Deed::Matches(index) => self.matched = index,
                Deed::Uses(members) => self.members = Some(members),
                Writes => out.write(self.state.clone()),
                Sends(to, meaning) => out.send(to, (self.state.vote.0, meaning)),
            }
        }
    }

    fn deadline(&self) -> Option<Duration> {
        self.steps.last().map(|(at_ns, _)| Duration::from_nanos(*at_ns))
    }

    fn meaning(message: &Self::Message) -> (u64, Meaning) {
        *message
    }

    fn log(&self) -> &impl Log {
        &self.state
    }

    fn status(&self) -> (Role, u64, u64) {
        (self.role, self.commit, self.applied)
    }

    fn value(&self, _: u8) -> Option<u64> {
        self.value
    }

    fn match_indexes(&self) -> impl Iterator<Item = (NodeId, u64)> {
        std::iter::once((N2, self.matched))
    }

    fn members(&self) -> Option<Membership> {
        self.members.or(Some(Membership::of_all(3)))
    }
}
