//! A program that is no map from keys to values is judged by its own model.

use std::panic::{AssertUnwindSafe, catch_unwind};

use sim::linearizability::{Model, Op, Verdict, WORK, check};
use sim::program::{Node, Process, Program};
use sim::run::Failure;
use sim::{Campaign, Choice, Nemesis, Scenario};

/// Answers each request with the next number. Its checker may take so many steps.
struct Counter<const STEPS: u64 = WORK>;

impl<const STEPS: u64> Model for Counter<STEPS> {
    type Input = String;
    type Output = String;
    type State = usize;

    fn initial(&self) -> usize {
        0
    }

    fn step(&self, state: &usize, _: &String, output: Option<&String>) -> Option<usize> {
        output.is_none_or(|output| *output == state.to_string()).then_some(state + 1)
    }
}

impl<const STEPS: u64> Program for Counter<STEPS> {
    /// True if the count survives a crash.
    type Settings = bool;
    type Message = ();
    type Command = (u16, u32);
    type Answer = usize;
    type Disk = Vec<()>;
    type View = ();

    const NAME: &'static str = "counter";

    async fn run(node: Node<Self>) -> Result<(), String> {
        let mut count = node.disk().len();
        loop {
            let request = node.recv_request().await;
            if *node.settings() {
                node.write(()).await;
            }
            request.client.answer(count);
            count += 1;
        }
    }

    fn draw_command(_: &bool, client: u16, number: u32, _: &mut Choice) -> (u16, u32) {
        (client, number)
    }

    fn model_input(_: &(u16, u32)) -> Option<String> {
        Some("next".to_owned())
    }

    fn model_output(count: &usize) -> Option<String> {
        Some(count.to_string())
    }

    fn check_model(history: &[Op<String, String>]) -> Verdict {
        check(&Self, history, STEPS)
    }
}

fn first_failure(is_durable: bool) -> Option<Failure> {
    let nemesis = Nemesis { nodes: vec![(1, 1)], clients: (1, 1), ..Nemesis::crashes() };
    let scenario =
        Scenario::<Process<Counter>>::from_nemesis("crashes", nemesis, is_durable, (100_000_000, 200_000_000));
    let mut report = Campaign { seeds: 0..10, jobs: 1, fail_fast: true }.run(&scenario, |_| true).expect("plans");
    assert!(report.totals.operations > 0, "the requests for a model count as operations");
    report.failures.pop().map(|(_, failure)| failure)
}

#[test]
fn only_a_counter_that_forgets_its_count_violates_its_model() {
    assert_eq!(first_failure(true), None);
    let detail = first_failure(false).expect("a failure").detail;
    assert!(detail.contains("is not linearizable in the subject's model"), "{detail}");
}

#[test]
fn a_test_whose_histories_are_too_costly_is_inconclusive() {
    let nemesis = Nemesis { nodes: vec![(1, 1)], clients: (3, 3), ..Nemesis::plain(&[]) };
    let scenario = Scenario::<Process<Counter<0>>>::from_nemesis("calm", nemesis, true, (100_000_000, 200_000_000));
    if crate::Environment::read().unwrap().seed.is_none() {
        let panic = catch_unwind(AssertUnwindSafe(|| sim::check(&scenario, 5))).expect_err("nothing was checked");
        let text = panic.downcast_ref::<String>().expect("a text");
        assert!(text.contains("keys were too costly"), "{text}");
        sim::check(&scenario.without(&["linearizability"]), 5);
    }
}
