//! Whole runs of nodes that show nothing but their decisions.

use std::cell::{Cell, RefCell};

use sim::faults::{Effect, Fault, Step};
use sim::run::Failure;
use sim::{
    Choice, Clients, Disk, Input, Network, NodeId, NodeSet, Outputs, Plan, RequestId, Response, Setup, Subject,
    run_plan,
};

use crate::checkers::nodes::{N1, N2, N3};
use crate::checkers::sides::assert_sides;

const NAME: &str = "decided";

/// What a puppet does at its next moment.
#[derive(Clone)]
enum Act {
    /// It shows this as decided.
    Shows(&'static [u64]),
    /// It tells the client that its first command is at this index.
    Answers(u64),
    /// It tells the client that its first command never takes effect.
    Refuses,
    Crashes,
}

use Act::{Answers, Crashes, Refuses, Shows};

thread_local! {
    static SCRIPT: RefCell<Vec<(NodeId, Act)>> = const { RefCell::new(Vec::new()) };
    /// The node that got the client's first request.
    static FIRST_ASKED: Cell<Option<NodeId>> = const { Cell::new(None) };
}

/// The time between two acts.
const ACT_NS: u64 = 1_000_000;

#[derive(Clone, Default, Debug)]
struct NoDisk;

impl Disk for NoDisk {
    type Write = ();

    fn write(&mut self, (): &()) {}
}

/// Shows the decisions of its script. Its own invariant is that at most two of them are at position 3.
struct Decider {
    node: NodeId,
    decided: &'static [u64],
    next_act: Option<usize>,
}

impl Decider {
    fn next_act(node: NodeId, now_ns: u64) -> Option<usize> {
        SCRIPT.with_borrow(|script| {
            let is_next = |at: &usize| script[*at].0 == node && (*at as u64 + 1) * ACT_NS > now_ns;
            (0..script.len()).find(is_next)
        })
    }
}

impl Subject for Decider {
    type Settings = ();
    type Message = ();
    type Command = u64;
    type Answer = ();
    type Disk = NoDisk;

    const NAME: &'static str = "decider";
    const MESSAGE_KINDS: &'static [&'static str] = &["word"];
    const OPTIONS: sim::Options = sim::Options::new().with_invariant().shows_decided();

    fn start(setup: Setup<'_, ()>, _: &NoDisk) -> Result<Self, String> {
        Ok(Self { node: setup.node, decided: &[], next_act: Self::next_act(setup.node, setup.now_ns) })
    }

    fn step(&mut self, now_ns: u64, input: Input<Self>, out: &mut impl Outputs<Self>) {
        let id = RequestId { client: 0, number: 0 };
        if matches!(input, Input::Request { id: asked, .. } if asked == id) {
            FIRST_ASKED.set(Some(self.node));
        }
        let (Input::DeadlineReached, Some(act)) = (input, self.next_act) else { return };
        match SCRIPT.with_borrow(|script| script[act].1.clone()) {
            Shows(decided) => self.decided = decided,
            Answers(index) => out.respond(id, Response::Done { answer: (), index: Some(index) }),
            Refuses => out.respond(id, Response::NoEffect),
            Crashes => {}
        }
        self.next_act = Self::next_act(self.node, now_ns);
    }

    fn deadline_ns(&self) -> Option<u64> {
        self.next_act.map(|act| (act as u64 + 1) * ACT_NS)
    }

    fn message_kind((): &()) -> u8 {
        0
    }

    fn draw_command((): &(), _: u16, number: u32, _: &mut Choice) -> u64 {
        u64::from(number) + 1
    }

    fn command_digest(command: &u64) -> u64 {
        *command
    }

    fn decided(&self, from: u64) -> impl Iterator<Item = u64> {
        self.decided.iter().copied().skip(from as usize - 1)
    }

    fn invariant(nodes: &[Option<&Self>], disks: &[NoDisk]) -> Result<(), String> {
        let far: Vec<NodeId> =
            nodes.iter().flatten().filter(|node| node.decided.len() > 2).map(|node| node.node).collect();
        if far.len() > 2 { Err(format!("{far:?} of {} are too far", disks.len())) } else { Ok(()) }
    }
}

/// A run of three nodes that does this, act by act, and then ends. The client asks one of them for commands 1 to 9 before.
fn play(script: &[(NodeId, Act)]) -> Option<Failure> {
    let plan = plan_of(script);
    // The first seed of which the first request goes to n1.
    let mut runs = (0..100).map(|seed| run_plan::<Decider>(&plan, seed).expect("the plan makes sense"));
    runs.find(|_| FIRST_ASKED.take() == Some(N1)).expect("one seed in three").failure
}

fn plan_of(script: &[(NodeId, Act)]) -> Plan<()> {
    const CLIENT_NS: u64 = ACT_NS / 20;
    let crash = |(act, (node, _)): (usize, &(NodeId, Act))| {
        let fault = Fault::new(NodeSet::default().with(*node), Effect::Crash, ACT_NS / 2);
        Step::at((act as u64 + 1) * ACT_NS, fault)
    };
    let plan = Plan {
        duration_ns: (script.len() as u64 + 2) * ACT_NS,
        network: Network { latency_ns: (1, 1), ..Network::default() },
        clients: Clients::Closed { count: 1, think_ns: (1, 1), timeout_ns: CLIENT_NS },
        steps: script.iter().enumerate().filter(|(_, (_, act))| matches!(act, Crashes)).map(crash).collect(),
        ..Plan::new(3, ())
    };
    SCRIPT.set(script.to_vec());
    plan
}

#[track_caller]
fn assert_refused(script: &[(NodeId, Act)], checker: &str, words: &[&str]) {
    let failure = play(script).expect("a failure");
    assert_eq!(failure.checker, checker, "{}", failure.detail);
    for word in words {
        assert!(failure.detail.contains(word), "\"{word}\" is not in \"{}\"", failure.detail);
    }
}

#[test]
fn a_lawful_run_of_deciders_is_refused_by_nobody() {
    let script = [
        (N1, Shows(&[1])),
        (N1, Answers(1)),
        (N2, Shows(&[1, 2])),
        (N1, Shows(&[1, 2, 0])),
        (N1, Crashes),
        (N1, Shows(&[1])),
        (N2, Shows(&[1, 2, 0, 3])),
    ];
    assert_eq!(play(&script), None);
}

#[test]
fn a_run_in_which_two_nodes_disagree_is_refused() {
    assert_refused(&[(N1, Shows(&[1, 2])), (N2, Shows(&[2]))], NAME, &["n2", "digest 2 at position 1", "n1"]);
}

#[test]
fn a_report_has_the_decisions_of_both_nodes() {
    let plan = plan_of(&[(N1, Shows(&[0])), (N2, Shows(&[2]))]);
    let scenario = sim::Scenario::<Decider>::new("script", "nodes that decide", &[], move |_| plan.clone());
    assert_sides(&scenario, 1, ["n1 decides position 1: no command", "n2 decides position 1"]);
}

#[test]
fn a_run_in_which_a_crash_undoes_a_decision_is_refused() {
    assert_refused(&[(N2, Shows(&[1])), (N2, Crashes), (N2, Shows(&[3]))], NAME, &["n2", "digest 3 at position 1"]);
}

#[test]
fn a_run_in_which_a_decision_is_taken_back_is_refused() {
    assert_refused(&[(N2, Shows(&[1, 2])), (N2, Shows(&[1]))], NAME, &["n2", "up to 1"]);
}

#[test]
fn an_earlier_decision_that_changes_unseen_is_found_when_the_node_goes_down_or_the_run_ends() {
    assert_refused(&[(N2, Shows(&[1, 2])), (N2, Shows(&[3, 2]))], NAME, &["n2", "digest 3 at position 1"]);
    assert_refused(
        &[(N2, Shows(&[1, 2])), (N2, Shows(&[3, 2])), (N2, Crashes)],
        NAME,
        &["n2", "digest 3 at position 1"],
    );
}

#[test]
fn a_client_that_is_told_of_an_index_where_nothing_is_decided_is_noticed() {
    assert_refused(&[(N1, Answers(1))], "acknowledged", &["client 1", "committed at index 1"]);
    assert_refused(&[(N1, Shows(&[2, 1])), (N1, Answers(1))], "acknowledged", &["client 1", "committed at index 1"]);
}

#[test]
fn a_client_that_is_refused_what_is_decided_is_noticed() {
    assert_refused(&[(N2, Shows(&[1])), (N1, Refuses)], "acknowledged", &["client 1", "no effect"]);
    assert_refused(&[(N1, Refuses), (N2, Shows(&[1]))], "acknowledged", &["client 1", "no effect"]);
}

#[test]
fn an_invariant_that_does_not_hold_ends_the_run() {
    let script = [(N1, Shows(&[1, 2, 3])), (N2, Shows(&[1, 2, 3])), (N3, Shows(&[1, 2, 3]))];
    assert_refused(&script, "invariant", &["[n1, n2, n3] of 3"]);
}

#[test]
fn an_invariant_does_not_see_nodes_that_are_down() {
    let script = [(N1, Shows(&[1, 2, 3])), (N2, Shows(&[1, 2, 3])), (N2, Crashes), (N3, Shows(&[1, 2, 3]))];
    assert_eq!(play(&script), None);
}
