//! Services without `access` that serve some requests, and refuse or ignore others.

use std::process::Command;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use sim::program::{Node, Process, Program, Request};
use sim::{Choice, FaultClass, Nemesis, NodeId, Options, Scenario};

use super::{TIMEOUTS_NS, fails_with, passes, shrunk};

#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
enum Habit {
    Sells,
    HasSilentNode,
    // These recover.
    RefusesForTenSecondsAfterLoss,
    IgnoresHalfForTenSecondsAfterLoss,
    // These need no fault.
    SellsOut,
    AlwaysIgnoresHalf,
    RefusesOneInTwenty,
    // These break for good when a call to the backup fails.
    RefusesSalesAfterLoss,
    IgnoresHalfAfterLoss,
    GivesUpOneItemAfterLoss,
}

/// The last number makes each order unique.
#[derive(Clone, Copy, Debug)]
enum Order {
    Look(u64),
    Buy(u64, u64),
}

struct Shop<const MAY_FAIL: bool = false>;

impl<const MAY_FAIL: bool> Program for Shop<MAY_FAIL> {
    type Settings = Habit;
    type Message = ();
    type Command = Order;
    type Answer = ();
    type Disk = ();
    type View = ();

    const NAME: &'static str = "shop";
    const OPTIONS: Options = if MAY_FAIL { Options::new().without(&["rounds"]) } else { Options::new() };

    async fn run(node: Node<Self>) -> Result<(), String> {
        let (habit, backup) = (*node.settings(), node.clone());
        node.spawn(async move {
            loop {
                backup.recv().await.reply.send(());
            }
        });
        let (mut requests, mut sold, mut lost_at) = (0, 0, None);
        loop {
            let Request { command, client } = node.recv_request().await;
            requests += 1;
            let is_recent = lost_at.is_some_and(|at| node.now() < at + Duration::from_secs(10));
            match (habit, command) {
                (Habit::HasSilentNode, _) if node.id() == NodeId(1) => std::mem::forget(client),
                _ if node.id() != NodeId(0) => client.redirect(Some(NodeId(0))),
                (Habit::AlwaysIgnoresHalf, _) if requests % 2 == 0 => std::mem::forget(client),
                (Habit::IgnoresHalfForTenSecondsAfterLoss, _) if is_recent && requests % 2 == 0 => {
                    std::mem::forget(client);
                }
                (Habit::IgnoresHalfAfterLoss, _) if lost_at.is_some() && requests % 2 == 0 => std::mem::forget(client),
                (Habit::RefusesOneInTwenty, _) if requests % 20 == 0 => client.refuse(),
                (_, Order::Look(_)) => client.answer(()),
                (Habit::SellsOut, _) if sold >= 10 => client.refuse(),
                (Habit::RefusesForTenSecondsAfterLoss, _) if is_recent => client.refuse(),
                (Habit::RefusesSalesAfterLoss, _) if lost_at.is_some() => client.refuse(),
                (Habit::GivesUpOneItemAfterLoss, Order::Buy(item, _)) if lost_at.is_some() && item % 4 == 3 => {
                    drop(client);
                }
                (_, Order::Buy(..)) => {
                    if node.call(NodeId(1), (), Duration::from_millis(200)).await.is_err() {
                        lost_at = Some(node.now());
                    }
                    sold += 1;
                    client.answer(());
                }
            }
        }
    }

    fn draw_command(_: &Habit, client: u16, number: u32, choice: &mut Choice) -> Order {
        let unique = u64::from(client) << 32 | u64::from(number);
        let orders = [Order::Look(unique), Order::Buy(choice.below(400), unique)];
        *choice.pick(&orders)
    }

    fn command_digest((Order::Look(unique) | Order::Buy(_, unique)): &Order) -> u64 {
        unique + 1
    }
}

fn of_shop<const MAY_FAIL: bool>(habit: Habit) -> Scenario<Process<Shop<MAY_FAIL>>> {
    let nemesis = Nemesis { nodes: vec![(3, 1)], ..Nemesis::plain(&[FaultClass::Loss, FaultClass::Partition]) };
    Scenario::standard("shop", nemesis, habit, TIMEOUTS_NS)
}

fn scenario(habit: Habit) -> Scenario<Process<Shop>> {
    of_shop(habit)
}

#[test]
fn a_stall_names_the_faults_before_it_and_their_opt_out_passes() {
    use FaultClass::{Clog, Crash, Isolation, Loss, OneWayPartition, Partition, Pause};
    for class in [Loss, Clog, Partition, OneWayPartition, Isolation, Crash, Pause] {
        let nemesis = Nemesis { nodes: vec![(3, 1)], ..Nemesis::plain(&[class]) };
        let scenario = Scenario::<Process<Shop>>::standard("shop", nemesis, Habit::RefusesSalesAfterLoss, TIMEOUTS_NS);
        let (_, failure) = fails_with(&scenario, &[]);
        let (_, names) = failure.detail.rsplit_once("without(&").expect("an opt-out");
        let names: Vec<&str> = serde_json::from_str(names.trim_end_matches(')')).expect("a list");
        assert!(names.contains(&class.name()), "{}", failure.detail);
        passes(&scenario.without(&names));
    }
}

#[test]
fn a_kind_of_command_that_is_refused_for_good_fails() {
    for habit in [Habit::RefusesSalesAfterLoss, Habit::SellsOut] {
        fails_with(&scenario(habit), &["refuse one kind", "n1 refuses Buy(", r#"without(&["rounds"])"#]);
    }
}

#[test]
fn requests_that_keep_hanging_fail() {
    for habit in [Habit::AlwaysIgnoresHalf, Habit::IgnoresHalfAfterLoss, Habit::GivesUpOneItemAfterLoss] {
        fails_with(&scenario(habit), &["n1 leaves some new requests without a response"]);
    }
}

#[test]
fn rare_refusals_fail() {
    fails_with(&scenario(Habit::RefusesOneInTwenty), &["requests keep failing", "4 of the last 61 rounds"]);
}

#[test]
fn the_shrunk_tape_of_a_refusal_keeps_a_fault_and_passes_with_the_fix() {
    let scenario = scenario(Habit::RefusesSalesAfterLoss);
    let mut tape = shrunk(&scenario, fails_with(&scenario, &[]).0).tape;
    assert!(!tape.plan.steps.is_empty() || tape.plan.network.loss_ppm > 0);
    let failure = sim::run::run_tape::<Process<Shop>>(&tape).expect("a plan").failure;
    assert_eq!(sim::run::record_tape::<Process<Shop>>(&tape).expect("a plan").1.failure, failure);
    assert_eq!(failure.expect("a failure").signature, tape.expects);
    tape.plan.settings = Habit::Sells;
    assert_eq!(sim::run::run_tape::<Process<Shop>>(&tape).expect("a plan").failure, None);
}

#[test]
fn a_service_that_opts_out_may_fail_requests() {
    for habit in [Habit::SellsOut, Habit::AlwaysIgnoresHalf, Habit::RefusesOneInTwenty] {
        passes(&of_shop::<true>(habit));
    }
}

#[test]
fn a_service_may_refuse_or_ignore_requests_for_a_while() {
    passes(&scenario(Habit::RefusesForTenSecondsAfterLoss));
    passes(&scenario(Habit::IgnoresHalfForTenSecondsAfterLoss));
}

#[test]
fn a_node_may_stay_silent() {
    sim::check(&scenario(Habit::HasSilentNode).without(&["linearizability"]), 5);
}

#[test]
fn a_service_that_serves_everything_passes() {
    sim::check(&scenario(Habit::Sells).without(&["linearizability"]), 20);
}

#[test]
#[should_panic(expected = "no checker reads the answers to clients")]
fn a_test_that_reads_no_answer_must_say_that_it_checks_only_progress() {
    sim::check(&scenario(Habit::Sells), 2);
}

/// The two tests above run in a process of their own, which captures their output as `cargo test` does.
#[test]
fn a_passing_test_shows_its_warnings() {
    let shown = |test: &str| {
        let mut tests = Command::new(std::env::current_exe().expect("this program"));
        let output =
            tests.args(["--exact", &format!("recovery::errors::{test}")]).env_remove("RUST_TEST_NOCAPTURE").output();
        String::from_utf8(output.expect("it starts").stderr).expect("text").replace('\n', " ")
    };
    let text = shown("a_node_may_stay_silent");
    assert!(text.contains("{n2} never responded") && text.contains("`Options::ends_requests`"), "{text}");
    assert_eq!(shown("a_service_that_serves_everything_passes"), "");
}
