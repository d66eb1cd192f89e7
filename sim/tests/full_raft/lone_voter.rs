//! The only voter of its cluster. It appends, commits and compacts each put in one step.

use std::collections::VecDeque;
use std::process::Command;
use std::time::Duration;

use sim::raft::{
    Disk, Entry, Input, Log, Meaning, Node, NodeId, Outputs, Raft, Reply, RequestId, Role, Rules, Start, scenario,
};
use sim::run::{record_seed, run_seed};
use sim::subject::Synchronous;
use sim::{Clients, Nemesis, run_plan};

use crate::harness::healed::{MS, plan};

const TIMEOUT: Duration = Duration::from_millis(100);

/// Each write replaces all of it.
#[derive(Clone, Default, Debug)]
pub(crate) struct State {
    term: u64,
    snapshot: (u64, u64),
    values: [Option<u64>; 3],
    /// Each entry has a term, and perhaps a key and a value.
    log: Vec<(u64, Option<(u8, u64)>)>,
}

impl Log for State {
    fn term_and_vote(&self) -> (u64, Option<NodeId>) {
        (self.term, (self.term > 0).then_some(NodeId(0)))
    }

    fn snapshot(&self) -> (u64, u64) {
        self.snapshot
    }

    fn last_index(&self) -> u64 {
        self.snapshot.1 + self.log.len() as u64
    }

    fn entry(&self, index: u64) -> Entry {
        let (term, put) = self.log[(index - self.snapshot.1 - 1) as usize];
        put.map_or(Entry::other(term), |(_, value)| Entry::put(term, value))
    }
}

impl Disk for State {
    type Write = Self;

    fn write(&mut self, state: &Self) {
        self.clone_from(state);
    }
}

/// Its answers to puts and to gets wait for all earlier writes, or leave that to [`Synchronous`].
pub(crate) struct Lone<const HOLDS_PUTS: bool = false, const HOLDS_GETS: bool = false> {
    /// For each unfinished write, the answers that wait for it.
    held: VecDeque<Vec<(RequestId, Reply)>>,
    state: State,
    /// `None` once it leads.
    campaigns_at: Option<Duration>,
}

impl<const HOLDS_PUTS: bool, const HOLDS_GETS: bool> Lone<HOLDS_PUTS, HOLDS_GETS> {
    fn reply(&mut self, holds: bool, id: RequestId, reply: Reply, out: &mut Outputs<Self>) {
        match self.held.back_mut().filter(|_| holds) {
            Some(held) => held.push((id, reply)),
            None => out.reply(id, reply),
        }
    }

    fn commit(&mut self, put: Option<(u8, u64)>, out: &mut Outputs<Self>) {
        let state = &mut self.state;
        state.log.push((state.term, put));
        out.write(state.clone());
        state.snapshot = (state.term, state.last_index());
        for (key, value) in state.log.drain(..).filter_map(|(_, put)| put) {
            state.values[usize::from(key)] = Some(value);
        }
        out.write(state.clone());
        if HOLDS_PUTS || HOLDS_GETS {
            self.held.extend([Vec::new(), Vec::new()]);
        }
    }
}

impl<const HOLDS_PUTS: bool, const HOLDS_GETS: bool> Raft for Lone<HOLDS_PUTS, HOLDS_GETS> {
    type Settings = ();
    type Message = ();
    type Disk = State;

    const RULES: Rules = Rules::new(TIMEOUT, TIMEOUT.saturating_mul(2)).snapshots();

    fn start(start: Start<'_, ()>, disk: &State) -> Self {
        Self { held: VecDeque::new(), state: disk.clone(), campaigns_at: Some(start.now + TIMEOUT) }
    }

    fn step(&mut self, _: Duration, input: Input<()>, out: &mut Outputs<Self>) {
        match input {
            Input::Deadline => {
                (self.campaigns_at, self.state.term) = (None, self.state.term + 1);
                self.commit(None, out);
            }
            Input::Put(id, ..) | Input::Get(id, _) if self.campaigns_at.is_some() => {
                out.reply(id, Reply::NotLeader(None));
            }
            Input::Get(id, key) => self.reply(HOLDS_GETS, id, Reply::Value(self.value(key)), out),
            Input::Written => self.held.pop_front().into_iter().flatten().for_each(|(id, reply)| out.reply(id, reply)),
            Input::Put(id, key, value) => {
                self.commit(Some((key, value)), out);
                self.reply(HOLDS_PUTS, id, Reply::Stored, out);
            }
            _ => {}
        }
    }

    fn deadline(&self) -> Option<Duration> {
        self.campaigns_at
    }

    fn meaning((): &()) -> (u64, Meaning) {
        (0, Meaning::Other)
    }

    fn log(&self) -> &impl Log {
        &self.state
    }

    fn status(&self) -> (Role, u64, u64) {
        let role = if self.campaigns_at.is_some() { Role::Follower } else { Role::Leader };
        (role, self.state.snapshot.1, self.state.snapshot.1)
    }

    fn value(&self, key: u8) -> Option<u64> {
        self.state.values[usize::from(key)]
    }
}

fn alone() -> Nemesis {
    Nemesis { nodes: vec![(1, 1)], ..Nemesis::crashes() }
}

#[test]
fn a_lone_voter_may_commit_ahead_of_its_writes_and_lose_that_in_a_crash() {
    let loses_commits = |seed: &u64| {
        let (world, report) = record_seed(&scenario::<Node<Lone<true, true>>>(alone(), ()), *seed).expect("a plan");
        assert_eq!(report.failure, None, "seed {seed}");
        world.records().iter().any(|record| record.changes_in_words().contains("were only in its memory"))
    };
    assert!((0..40).filter(loses_commits).count() >= 5);
}

#[test]
fn no_answer_to_a_put_or_a_get_may_show_such_a_commit() {
    fn first_failure<R: Raft<Settings = ()> + 'static>() -> String {
        let scenario = scenario::<Node<R>>(alone(), ());
        (0..20).find_map(|seed| run_seed(&scenario, seed).expect("a plan").failure).expect("a failure").checker
    }
    assert_eq!([first_failure::<Lone<false, true>>(), first_failure::<Lone<true, false>>()], ["durability"; 2]);
}

#[test]
fn a_lone_voter_may_compact_an_entry_in_the_step_that_appends_it() {
    let report = sim::check(&scenario::<Synchronous<Node<Lone>>>(alone(), ()), 20);
    assert!(report.totals.commits > 100, "{}", report.totals.commits);
}

/// The test above runs in a process of its own, to see what it prints.
#[test]
fn a_test_that_passes_names_a_declared_feature_that_never_happened() {
    let name = "full_raft::lone_voter::a_lone_voter_may_compact_an_entry_in_the_step_that_appends_it";
    let output = Command::new(std::env::current_exe().expect("this program")).args(["--exact", name]).output();
    let text = String::from_utf8(output.expect("it starts").stderr).expect("text");
    let words = text.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(words.contains("in 20 runs it never happened that a snapshot is sent"), "{text}");
}

#[test]
fn a_server_that_waits_for_its_writes_gets_the_time_for_all_inputs_from_the_faults() {
    let mut plan = plan(1, (), &[]);
    // The requests of 3 s take it over 10 s, and a healthy quorum has 4 s to settle.
    (plan.clients, plan.disk.write_ns) = (Clients::Open { every_ns: 5 * MS }, (20 * MS, 20 * MS));
    for seed in 0..6 {
        assert_eq!(run_plan::<Synchronous<Node<Lone>>>(&plan, seed).expect("a plan").failure, None, "seed {seed}");
    }
}
