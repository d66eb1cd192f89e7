//! A violation in the middle of a step ends the run, whatever the node shows afterwards.

use sim::subject::{LogEntry, Membership, Observation, Role, TermAndVote};
use sim::{Choice, Input, NodeId, NodeSet, Outputs, Plan, Setup, Subject, run_plan};

use crate::harness::healed::plan;

/// A leader that replaces all voters at once, shows that, and steps down in the same step.
struct Hasty(Observation);

impl Subject for Hasty {
    type Settings = ();
    type Message = ();
    type Command = u32;
    type Answer = ();
    type Disk = ();

    const NAME: &'static str = "hasty";

    fn start(_: Setup<'_, ()>, (): &()) -> Result<Self, String> {
        Ok(Self(Observation { membership: Some(Membership::of_all(1)), ..Observation::default() }))
    }

    fn step(&mut self, _: u64, _: Input<Self>, out: &mut impl Outputs<Self>) {
        (self.0.term_and_vote, self.0.role) = (TermAndVote { term: 1, voted_for: Some(NodeId(0)) }, Role::Leader);
        self.0.last_index = 1;
        out.show(self);
        self.0.role = Role::Follower;
        out.show(self);
    }

    fn deadline_ns(&self) -> Option<u64> {
        (self.0.last_index == 0).then_some(1)
    }

    fn draw_command((): &(), _: u16, number: u32, _: &mut Choice) -> u32 {
        number
    }

    fn observe(&mut self) -> Option<Observation> {
        Some(self.0)
    }

    fn log_entry(&self, _: u64) -> Option<LogEntry> {
        Some(LogEntry { term: 1, digest: LogEntry::NO_COMMAND })
    }

    fn log_membership(&self, index: u64) -> Option<Membership> {
        (index == 1).then(|| Membership { voters: NodeSet(0b110), ..Membership::default() })
    }
}

#[test]
fn a_later_state_of_the_same_step_hides_no_violation() {
    let failure = run_plan::<Hasty>(&Plan { recovery: None, ..plan(1, (), &[]) }, 0).expect("a plan").failure;
    assert_eq!(failure.map(|failure| (failure.checker, failure.event)), Some(("membership".to_owned(), 1)));
}
