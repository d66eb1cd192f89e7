//! Under `Synchronous`, a write can survive a crash although the checkers have never seen its step.

use std::time::Duration;

use sim::faults::{Effect, Fault, Step};
use sim::raft::{Entry, Input, Log, Meaning, Membership, Node, NodeSet, Outputs, Raft, Role, Rules, Start};
use sim::run::World;
use sim::subject::Synchronous;
use sim::trace::Record;

use crate::checkers::nodes::N1;
use crate::checkers::scripted_raft::State;
use crate::harness::healed::{MS, plan};

/// n1 is the only voter. In one step, it wins term 1, appends its first entry, and then adds n2.
struct Lone {
    /// Its commit index. After a restart, it compacts its log up to there at once.
    commits: u64,
    state: State,
    role: Role,
    wakes: bool,
}

impl Raft for Lone {
    type Settings = ();
    type Message = ();
    type Disk = State;

    const RULES: Rules =
        Rules::new(Duration::from_secs(1), Duration::from_secs(2)).without(&["election_timeout"]).changes_members();

    fn start(start: Start<'_, ()>, disk: &State) -> Self {
        let commits = disk.last_index().min(1);
        Self { commits, state: disk.clone(), role: Role::Follower, wakes: start.id == N1 && disk.vote.0 == 0 }
    }

    fn after_start(&mut self, _: Duration, out: &mut Outputs<Self>) {
        if self.commits > 0 {
            self.state.snapshot = (1, self.commits);
            self.state.entries.drain(..self.commits as usize);
            out.write(self.state.clone());
        }
    }

    fn step(&mut self, _: Duration, input: Input<()>, out: &mut Outputs<Self>) {
        if matches!(input, Input::Deadline) && std::mem::take(&mut self.wakes) {
            (self.role, self.state.vote, self.commits) = (Role::Leader, (1, Some(N1)), 1);
            self.state.entries = vec![Entry::other(1), Entry::members(1, Membership::of_all(2))];
            out.write(self.state.clone());
        }
    }

    fn deadline(&self) -> Option<Duration> {
        self.wakes.then_some(Duration::from_millis(10))
    }

    fn meaning((): &()) -> (u64, Meaning) {
        (0, Meaning::Other)
    }

    fn log(&self) -> &impl Log {
        &self.state
    }

    fn status(&self) -> (Role, u64, u64) {
        (self.role, self.commits, self.commits)
    }

    fn value(&self, _: u8) -> Option<u64> {
        None
    }

    fn members(&self) -> Option<Membership> {
        Some(Membership::of_all(if self.state.last_index() > 0 { 2 } else { 1 }))
    }
}

#[test]
fn a_server_may_restart_with_the_commit_of_such_a_step_and_compact_it() {
    let mut plan = plan(2, (), &[]);
    (plan.members, plan.recovery, plan.duration_ns) = (NodeSet::all(1), None, 200 * MS);
    (plan.disk.write_ns, plan.disk.loses) = ((20 * MS, 20 * MS), false);
    plan.steps.push(Step::at(15 * MS, Fault::new(NodeSet::all(1), Effect::Crash, 50 * MS)));
    let mut world = World::<Synchronous<Node<Lone>>>::recording(plan, 0).expect("a plan");
    sim::run::finish(&mut world);
    let changes = Vec::from_iter(world.records().iter().map(Record::changes_in_words)).join("\n");
    assert_eq!(world.failure(), None);
    assert!(changes.contains("commit 1") && changes.contains("snapshot") && !changes.contains("LEADER"), "{changes}");
}
