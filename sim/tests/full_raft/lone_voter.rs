//! The only voter of its cluster. It waits for its writes, and appends, commits and compacts each put in one step.

use std::process::Command;
use std::time::Duration;

use sim::Nemesis;
use sim::raft::{Disk, Entry, Input, Log, Meaning, Node, NodeId, Outputs, Raft, Reply, Role, Rules, Start, scenario};
use sim::subject::Synchronous;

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

pub(crate) struct Lone {
    state: State,
    /// `None` once it leads.
    campaigns_at: Option<Duration>,
}

impl Lone {
    fn commit(&mut self, put: Option<(u8, u64)>, out: &mut Outputs<Self>) {
        let state = &mut self.state;
        state.log.push((state.term, put));
        out.write(state.clone());
        state.snapshot = (state.term, state.last_index());
        for (key, value) in state.log.drain(..).filter_map(|(_, put)| put) {
            state.values[usize::from(key)] = Some(value);
        }
        out.write(state.clone());
    }
}

impl Raft for Lone {
    type Settings = ();
    type Message = ();
    type Disk = State;

    const RULES: Rules = Rules::new(TIMEOUT, TIMEOUT.saturating_mul(2)).snapshots();

    fn start(start: Start<'_, ()>, disk: &State) -> Self {
        Self { state: disk.clone(), campaigns_at: Some(start.now + TIMEOUT) }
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
            Input::Get(id, key) => out.reply(id, Reply::Value(self.value(key))),
            Input::Put(id, key, value) => {
                self.commit(Some((key, value)), out);
                out.reply(id, Reply::Stored);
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

#[test]
fn a_lone_voter_may_compact_an_entry_in_the_step_that_appends_it() {
    let nemesis = Nemesis { nodes: vec![(1, 1)], ..Nemesis::crashes() };
    let report = sim::check(&scenario::<Synchronous<Node<Lone>>>(nemesis, ()), 20);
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
