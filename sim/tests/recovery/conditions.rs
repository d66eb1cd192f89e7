//! Conditions that must hold eventually, and at the end of a run.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use sim::subject::{ClusterState, Condition, NodeSet, Synchronous};
use sim::{FailureKind, FaultClass, Input, Nemesis, NoClients, NodeId, Outputs, Scenario, Setup, Subject};

use super::{MS, TIMEOUTS_NS, fails_with, passes, shrunk};

#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
enum Habit {
    /// Greets all nodes again and again.
    Gossips,
    /// Greets all nodes when it starts, and replies to their greetings. That is enough if no message is lost.
    GreetsOnce,
    /// Like `GreetsOnce`, but replies only to nodes that it does not know yet. So it ignores a node that has restarted.
    RepliesOnlyToStrangers,
    /// Like `Gossips`, but forgets the others every three seconds.
    Flaps,
    /// Like `Gossips`, but forgets the others for good after twenty seconds.
    ForgetsLate,
}

/// Membership: every node must come to know all others.
struct Member<const IS_AT_END: bool> {
    habit: Habit,
    me: NodeId,
    nodes: u8,
    known: NodeSet,
    deadline_ns: Option<u64>,
}

#[derive(Clone, Debug)]
enum Message {
    Greeting,
    Reply,
}

impl<const IS_AT_END: bool> Member<IS_AT_END> {
    fn know_each_other(cluster: &ClusterState<'_, Self, Habit, Vec<u8>>) -> Result<(), String> {
        assert!(cluster.now >= Duration::from_millis(1) && cluster.running().count() == cluster.nodes.len());
        assert!(cluster.running().all(|(_, member)| member.habit == *cluster.settings));
        match cluster.running().find(|(_, member)| member.known != NodeSet::all(member.nodes)) {
            Some((id, member)) => Err(format!("{id} knows only {}", member.known)),
            None => Ok(()),
        }
    }
}

impl<const IS_AT_END: bool> Subject for Member<IS_AT_END> {
    type Settings = Habit;
    type Message = Message;
    type Command = NoClients;
    type Answer = NoClients;
    type Disk = Vec<u8>;

    const NAME: &'static str = "member";
    const MESSAGE_KINDS: &'static [&'static str] = &["Greeting", "Reply"];
    const EVENTUALLY: Option<Condition<Self>> = if IS_AT_END { None } else { Some(Self::know_each_other) };
    const AT_END: Option<Condition<Self>> = if IS_AT_END { Some(Self::know_each_other) } else { None };

    fn start(setup: Setup<'_, Habit>, _: &Vec<u8>) -> Result<Self, String> {
        let (me, nodes, known) = (setup.node, setup.nodes, NodeSet::default().with(setup.node));
        Ok(Self { habit: *setup.settings, me, nodes, known, deadline_ns: Some(setup.now_ns) })
    }

    fn step(&mut self, now_ns: u64, input: Input<Self>, out: &mut impl Outputs<Self>) {
        match input {
            Input::Receive { from, message } => {
                let replies = match self.habit {
                    Habit::GreetsOnce => true,
                    habit => habit == Habit::RepliesOnlyToStrangers && !self.known.contains(from),
                };
                if replies && matches!(message, Message::Greeting) {
                    out.send(from, Message::Reply);
                }
                self.known = self.known.with(from);
            }
            Input::DeadlineReached => {
                let is_last = matches!(self.habit, Habit::GreetsOnce | Habit::RepliesOnlyToStrangers);
                self.deadline_ns = (!is_last).then_some(now_ns + 200 * MS);
                NodeId::all(self.nodes).filter(|to| *to != self.me).for_each(|to| out.send(to, Message::Greeting));
                out.write(0);
            }
            _ => {}
        }
        let ms = now_ns / MS;
        if self.habit == Habit::Flaps && ms % 3_000 < 300 || self.habit == Habit::ForgetsLate && ms > 20_000 {
            self.known = NodeSet::default().with(self.me);
        }
    }

    fn deadline_ns(&self) -> Option<u64> {
        self.deadline_ns
    }
}

/// The condition switches the check on.
fn scenario<S: Subject<Settings = Habit>>(nemesis: Nemesis, habit: Habit) -> Scenario<S> {
    Scenario::from_nemesis("members", nemesis, habit, TIMEOUTS_NS)
}

/// No message between running nodes is lost.
fn only_crashes() -> Nemesis {
    Nemesis::plain(&[FaultClass::Crash])
}

#[test]
fn gossip_converges_after_all_faults() {
    passes(&scenario::<Member<false>>(Nemesis::raft(), Habit::Gossips));
    passes(&scenario::<Member<true>>(Nemesis::raft(), Habit::Gossips));
}

#[test]
fn a_condition_never_sees_a_node_in_the_middle_of_its_step() {
    passes(&scenario::<Synchronous<Member<false>>>(Nemesis::crashes(), Habit::Gossips));
    passes(&scenario::<Synchronous<Member<true>>>(Nemesis::crashes(), Habit::Gossips));
    fails_with(&scenario::<Synchronous<Member<false>>>(Nemesis::network(), Habit::GreetsOnce), &["knows only"]);
}

#[test]
fn a_cluster_that_does_not_converge_fails_with_the_text_of_the_condition() {
    let (_, failure) = fails_with(&scenario::<Member<false>>(Nemesis::network(), Habit::GreetsOnce), &["knows only"]);
    assert_eq!((failure.kind, &failure.checker[..]), (FailureKind::Liveness, "liveness"));
    let (_, failure) = fails_with(&scenario::<Member<true>>(Nemesis::network(), Habit::GreetsOnce), &["at the end"]);
    assert_eq!(failure.checker, "invariant");
}

#[test]
fn the_condition_must_stay_true() {
    for habit in [Habit::Flaps, Habit::ForgetsLate] {
        fails_with(&scenario::<Member<false>>(Nemesis::network(), habit), &["knows only"]);
    }
}

#[test]
fn a_condition_switches_the_check_on_for_plans_that_the_user_draws() {
    let draw = |choice: &mut sim::Choice| only_crashes().draw(choice, 3, Habit::RepliesOnlyToStrangers, TIMEOUTS_NS);
    fails_with(&Scenario::<Member<false>>::new("own", "", &[], draw), &["knows only"]);
}

fn shrunk_run_passes_after_the_fix<const IS_AT_END: bool>() {
    passes(&scenario::<Member<IS_AT_END>>(only_crashes(), Habit::GreetsOnce));
    let broken = scenario::<Member<IS_AT_END>>(only_crashes(), Habit::RepliesOnlyToStrangers);
    let mut tape = shrunk(&broken, fails_with(&broken, &["knows only"]).0).tape;
    assert_eq!(tape.plan.steps.len(), 1, "{:#?}", tape.plan);
    let failure = |tape: &sim::tape::Tape<Habit>| {
        sim::replay_tape::<Member<IS_AT_END>>(&tape.write::<Member<IS_AT_END>>()).expect("a tape").failure
    };
    assert!(failure(&tape).is_some());
    tape.plan.settings = Habit::GreetsOnce;
    assert_eq!(failure(&tape), None);
}

#[test]
fn a_shrunk_run_loses_no_message_that_the_scenario_would_deliver() {
    shrunk_run_passes_after_the_fix::<false>();
    shrunk_run_passes_after_the_fix::<true>();
}

#[test]
fn a_protocol_without_clients_passes_a_whole_test() {
    let scenario = Scenario::<Member<false>>::standard("members", Nemesis::crashes(), Habit::Gossips, TIMEOUTS_NS);
    assert_eq!(sim::check(&scenario, 10).totals.operations, 0);
}

#[test]
fn a_nemesis_may_draw_no_clients() {
    let nemesis = Nemesis { clients: (0, 0), open_ppm: 1_000_000, ..Nemesis::network() };
    let plan = nemesis.draw(&mut sim::choices::Choices::new(0).plan(), 3, (), TIMEOUTS_NS);
    assert!(matches!(plan.clients, sim::plan::Clients::Closed { count: 0, .. }) && plan.validate().is_ok());
}

#[test]
fn a_timeline_says_that_the_condition_is_true_and_not_that_the_cluster_has_recovered() {
    fn remarks<S: Subject<Settings = Habit>>(habit: Habit) -> String {
        let scenario = scenario::<S>(Nemesis::network(), habit);
        let (world, _) = sim::run::record_seed(&scenario, fails_with(&scenario, &[]).0).expect("a plan");
        world.records().iter().flat_map(|record| &record.changes).map(|change| format!("{change}\n")).collect()
    }
    let relapse = remarks::<Member<false>>(Habit::ForgetsLate);
    assert!(relapse.contains("CONDITION true\n") && relapse.contains("CONDITION false: n"), "{relapse}");
    let at_end = remarks::<Member<true>>(Habit::GreetsOnce);
    assert!(!at_end.contains("RECOVERED") && !at_end.contains("CONDITION"), "{at_end}");
}
