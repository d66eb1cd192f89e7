//! Protocols that do more than one thing in a step: they show their state in the middle of it, and act as soon as they start.

use sim::shrink::{Shrinking, shrink_seed};
use sim::subject::{Observation, Role, TermAndVote};
use sim::{Choice, Disk, Input, NodeId, Outputs, Plan, Scenario, Setup, Subject, replay_tape, run_plan};

use crate::harness::{Habit, plan};

/// A node that greets the others when it starts. When it is greeted, it leads term 1 for a moment and steps down in the same step.
#[derive(Clone, Debug)]
struct Impulsive {
    node: NodeId,
    nodes: u8,
    /// Whether it shows that it leads. The settings say so.
    is_frank: bool,
    role: Role,
}

#[derive(Clone, Debug, Default)]
struct Nothing;

impl Disk for Nothing {
    type Write = ();

    fn write(&mut self, (): &()) {}
}

impl Subject for Impulsive {
    type Settings = u8;
    type Message = ();
    type Command = ();
    type Answer = ();
    type Disk = Nothing;

    const NAME: &'static str = "impulsive";
    const MESSAGE_KINDS: &'static [&'static str] = &["greeting"];

    fn start(setup: Setup<'_, u8>, _: &Nothing) -> Result<Self, String> {
        let Setup { node, nodes, settings, .. } = setup;
        Ok(Self { node, nodes, is_frank: *settings == 1, role: Role::Follower })
    }

    fn after_start(&mut self, _: u64, out: &mut impl Outputs<Self>) {
        NodeId::all(self.nodes).filter(|node| *node != self.node).for_each(|node| out.send(node, ()));
    }

    fn step(&mut self, _: u64, input: Input<Self>, out: &mut impl Outputs<Self>) {
        if let Input::Receive { .. } = input {
            self.role = Role::Leader;
            if self.is_frank {
                out.show(self);
            }
            self.role = Role::Follower;
        }
    }

    fn deadline_ns(&self) -> Option<u64> {
        assert_eq!(self.role, Role::Follower, "a deadline is only valid between steps");
        None
    }

    fn message_kind((): &()) -> u8 {
        0
    }

    fn draw_command(_: &u8, _: u16, _: u32, _: &mut Choice) {}

    fn command_digest((): &()) -> u64 {
        1
    }

    fn observe(&mut self) -> Option<Observation> {
        let term_and_vote = TermAndVote { term: 1, voted_for: None };
        Some(Observation { term_and_vote, role: self.role, ..Observation::default() })
    }
}

fn impulsive(is_frank: bool) -> Plan<u8> {
    Plan { settings: is_frank.into(), ..plan(Habit::Chats) }
}

#[test]
fn a_state_in_the_middle_of_a_step_is_judged_where_it_is_shown() {
    let hidden = run_plan::<Impulsive>(&impulsive(false), 1).expect("a plan");
    assert_eq!(hidden.failure, None);
    assert!(hidden.totals.deliveries >= 4, "the greetings arrive");
    let shown = run_plan::<Impulsive>(&impulsive(true), 1).expect("a plan");
    assert_eq!(shown.failure.expect("two nodes lead one term").checker, "election_safety");
}

#[test]
fn a_run_that_fails_by_what_nodes_do_at_their_start_becomes_a_tape_that_fails_alike() {
    let scenario = Scenario::<Impulsive>::new("greetings", "nodes act when they start", &[], |_| impulsive(true));
    let shrunk = shrink_seed(&scenario, 1, &Shrinking::usual()).expect("a plan").expect("it fails");
    assert_eq!(shrunk.failure.checker, "election_safety");
    assert!(shrunk.is_done, "nothing is left to the seed");
    assert_eq!(shrunk.steps.1, 2, "two nodes are greeted");
    let replayed = replay_tape::<Impulsive>(&shrunk.tape.write::<Impulsive>()).expect("a tape");
    assert_eq!(replayed.failure.expect("the tape fails too").signature, shrunk.failure.signature);
}
