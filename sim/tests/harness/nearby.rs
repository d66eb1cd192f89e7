//! A tape does not pass by accident: after a small change of a program, it still finds the bug.

use std::cell::Cell;
use std::panic::catch_unwind;
use std::process::Command;
use std::time::Duration;

use sim::linearizability::{Access, Outcome, Value, Verb};
use sim::program::{Node, Process, Program, Request};
use sim::shrink::Shrinking;
use sim::tape::{CLEAN, Decision, Tape};
use sim::{Choice, Nemesis, NodeId, Scenario};

const MS: Duration = Duration::from_millis(1);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Change {
    Nothing,
    SleepsFirst(u32),
    GreetsFirst,
    AwaitsGreeting,
    WritesFirst(u32),
    SleepsAtRandom,
    SleepsBeforeEachRequest,
    WritesBeforeEachRequest,
    Ticks,
    TicksAndSleeps,
    /// A read panics. That is another bug.
    Panics,
}

const CHANGES: [Change; 12] = [
    Change::SleepsFirst(1),
    Change::SleepsFirst(30),
    Change::SleepsFirst(2_000),
    Change::GreetsFirst,
    Change::AwaitsGreeting,
    Change::WritesFirst(1),
    Change::WritesFirst(3),
    Change::SleepsAtRandom,
    Change::SleepsBeforeEachRequest,
    Change::WritesBeforeEachRequest,
    Change::Ticks,
    Change::TicksAndSleeps,
];

thread_local! {
    /// The version of the program for the tests of this thread: its change, and whether the bug is fixed.
    static VERSION: Cell<(Change, bool)> = const { Cell::new((Change::Nothing, false)) };
}

/// A register on the first node. With the bug, it answers before its write is durable.
struct Register;

impl Program for Register {
    type Settings = ();
    type Message = bool;
    /// The value to write. `None` reads.
    type Command = Option<u64>;
    type Answer = Outcome;
    type Disk = Vec<Option<u64>>;
    type View = ();

    const NAME: &'static str = "register";

    async fn run(node: Node<Self>) -> Result<(), String> {
        let (change, is_fixed) = VERSION.get();
        let mut value = node.disk().last().copied().flatten();
        begin(&node, change, value).await;
        loop {
            let Request { command, client } = node.recv_request().await;
            match change {
                Change::SleepsBeforeEachRequest => node.sleep(30 * MS).await,
                Change::WritesBeforeEachRequest => node.write(value).await,
                _ => {}
            }
            match command {
                _ if node.id() != NodeId(0) => client.redirect(Some(NodeId(0))),
                Some(_) => {
                    value = command;
                    let write = node.write(value);
                    if is_fixed {
                        write.await;
                    }
                    client.answer(Outcome::Done);
                }
                None if change == Change::Panics => panic!("another bug"),
                None => client.answer(Outcome::Found(value.map(digest))),
            }
        }
    }

    fn draw_command((): &(), client: u16, number: u32, choice: &mut Choice) -> Option<u64> {
        choice.chance_ppm(500_000).then_some(u64::from(client) << 32 | u64::from(number))
    }

    fn access(command: &Option<u64>) -> Option<Access> {
        Some(Access { key: 0, verb: command.map_or(Verb::Get, |value| Verb::Put(digest(value))) })
    }

    fn outcome(answer: &Outcome) -> Option<Outcome> {
        Some(*answer)
    }
}

fn digest(value: u64) -> Value {
    Value::of(&value.to_le_bytes())
}

/// What a node does before it serves clients.
async fn begin(node: &Node<Register>, change: Change, value: Option<u64>) {
    if matches!(change, Change::Ticks | Change::TicksAndSleeps) {
        let node = node.clone();
        drop(node.clone().spawn(async move {
            loop {
                node.sleep(10 * MS).await;
            }
        }));
    }
    match change {
        Change::SleepsFirst(ms) => node.sleep(ms * MS).await,
        Change::TicksAndSleeps => node.sleep(100 * MS).await,
        Change::SleepsAtRandom => node.sleep(node.random(1..300) as u32 * MS).await,
        Change::GreetsFirst => node.peers().for_each(|peer| node.send(peer, true)),
        Change::AwaitsGreeting if node.id() == NodeId(0) => {
            node.peers().for_each(|peer| node.send(peer, true));
            node.recv().await;
        }
        Change::AwaitsGreeting => loop {
            node.recv().await;
            node.send(NodeId(0), false);
        },
        Change::WritesFirst(count) => {
            for _ in 0..count {
                node.write(value).await;
            }
        }
        Change::Panics => node.sleep(30 * MS).await,
        _ => {}
    }
}

type Subject = Process<Register>;

/// The shrunk tapes of the first failing seeds.
fn tapes(count: usize) -> Vec<Tape<()>> {
    let scenario = Scenario::<Subject>::from_nemesis("register", Nemesis::crashes(), (), (100_000_000, 200_000_000));
    // These tests are about the crash after an answer. A failed write would stop the node too.
    let scenario = scenario.without(&["io_error", "disk_full"]);
    let shrunk = |seed| sim::shrink::shrink_seed(&scenario, seed, &Shrinking::usual()).expect("a plan");
    (0..).filter_map(shrunk).map(|shrunk| shrunk.tape).take(count).collect()
}

/// The text with which the test of `tape` fails for a version of the program. Its file has counts of variations.
fn verdict(tape: &Tape<()>, change: Change, is_fixed: bool) -> Option<String> {
    let counts = r#""variations": {"tried": 10, "failed": 10}, "expects""#;
    verdict_of_file(&tape.write::<Subject>().replacen(r#""expects""#, counts, 1), change, is_fixed)
}

fn verdict_of_file(json: &str, change: Change, is_fixed: bool) -> Option<String> {
    VERSION.set((change, is_fixed));
    let panic = catch_unwind(|| sim::check_tape::<Subject>(json)).err()?;
    Some(panic.downcast_ref::<String>().expect("a text").clone())
}

#[track_caller]
fn assert_inconclusive(verdict: Option<String>, reason: &str) {
    let text = verdict.expect("the test fails").split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(text.contains("is inconclusive") && text.contains(reason), "{text}");
}

#[test]
fn the_first_try_cuts_a_run_at_the_violation_of_its_history() {
    let scenario = Scenario::<Subject>::from_nemesis("register", Nemesis::crashes(), (), (100_000_000, 200_000_000));
    let failing = (0..).filter_map(|seed| Some((seed, sim::run_seed(&scenario, seed).ok()?.failure?)));
    for (seed, failure) in failing.take(3) {
        let (plan, decisions) = (scenario.plan(seed), sim::tape::Decisions::default());
        let latest_ns = (failure.virtual_ms + 1) * 1_000_000 + plan.network.latency_ns.1;
        let tape = Tape { scenario: "register".to_owned(), seed, expects: String::new(), plan, decisions };
        let shrunk = sim::shrink::shrink_tape::<Subject>(tape, &Shrinking { most_events: 1, ..Shrinking::usual() });
        let duration_ns = shrunk.expect("a plan").expect("it fails").tape.plan.duration_ns;
        assert!(duration_ns <= latest_ns, "seed {seed}: {duration_ns} ns, {failure:?}");
    }
}

#[test]
fn a_bug_that_has_moved_still_fails_its_tape() {
    for tape in tapes(3) {
        let missed: Vec<_> = CHANGES.into_iter().filter(|change| verdict(&tape, *change, false).is_none()).collect();
        assert!(missed.is_empty(), "{missed:?} in {}", tape.write::<Subject>());
    }
}

#[test]
fn the_report_of_a_nearby_run_has_its_timeline_and_is_always_the_same() {
    let tape = &tapes(1)[0];
    let text = verdict(tape, Change::SleepsFirst(30), false).expect("the bug is there");
    assert!(["a nearby run fails", "linearizability", "what happened"].iter().all(|it| text.contains(it)), "{text}");
    assert_eq!(verdict(tape, Change::SleepsFirst(30), false), Some(text));
}

#[test]
fn a_fixed_program_passes_after_any_change() {
    let tape = &tapes(1)[0];
    for change in [Change::Nothing].into_iter().chain(CHANGES) {
        assert_eq!(verdict(tape, change, true), None, "{change:?}");
    }
}

#[test]
fn only_the_failure_that_the_tape_expects_counts_in_a_nearby_run() {
    let tape = tapes(1).remove(0);
    assert_eq!(verdict(&tape, Change::Panics, true), None);
    assert_eq!(verdict(&Tape { expects: CLEAN.to_owned(), ..tape }, Change::SleepsFirst(30), false), None);
}

#[test]
fn a_tape_that_fits_passes() {
    assert_eq!(verdict(&tapes(1)[0], Change::Nothing, true), None);
}

#[test]
fn a_tape_of_which_nothing_happens_is_inconclusive() {
    let mut tape = Tape { expects: CLEAN.to_owned(), ..tapes(1).remove(0) };
    tape.decisions.values = [(Decision::Timer { node: NodeId(0), number: 7 }, 1)].into();
    assert_inconclusive(verdict(&tape, Change::Nothing, true), "no longer fits");
}

#[test]
fn a_tape_without_counts_shows_no_fix() {
    assert_inconclusive(verdict_of_file(&tapes(1)[0].write::<Subject>(), Change::Nothing, true), "to \"clean\"");
}

/// What `test` prints in a process of its own.
fn warnings(test: &str) -> String {
    let mut tests = Command::new(std::env::current_exe().expect("this program"));
    let output = tests.args(["--exact", &format!("harness::nearby::{test}")]).output().expect("it starts");
    assert!(output.status.success());
    String::from_utf8(output.stderr).expect("text").replace('\n', " ")
}

#[test]
fn a_tape_that_fits_gets_no_warning() {
    assert_eq!(warnings("a_tape_that_fits_passes"), "");
}

#[test]
fn the_expected_failure_in_other_words_shows_no_fix() {
    let tape = Tape { expects: "linearizability: older words".to_owned(), ..tapes(1).remove(0) };
    assert_inconclusive(verdict(&tape, Change::SleepsFirst(30), false), "may be the same bug");
}

#[test]
fn tapes_with_a_misspelled_expectation_are_inconclusive() {
    let tape = tapes(1).remove(0);
    let expecting = |expects: String| Tape { expects, ..tape.clone() };
    for expects in ["claen".to_owned(), tape.expects.replacen("line", "lin", 1)] {
        assert_inconclusive(verdict(&expecting(expects), Change::Nothing, true), "no known checker");
    }
    let misspelled = expecting(tape.expects.replacen("order", "odrer", 1));
    assert_inconclusive(verdict(&misspelled, Change::SleepsFirst(30), false), "may be the same bug");
}

#[test]
fn a_misspelled_expectation_is_named() {
    let text = warnings("tapes_with_a_misspelled_expectation_are_inconclusive");
    for words in
        ["\"claen\"", "is `clean`", "is `linearizability`", "odrer", "almost the same: \"linearizability/no_order"]
    {
        assert!(text.contains(words), "{words} is not in {text}");
    }
}
