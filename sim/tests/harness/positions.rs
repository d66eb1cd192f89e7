//! An adapter that numbers its decided commands wrongly is told so.

use std::panic::catch_unwind;

use serde::{Deserialize, Serialize};
use sim::{Choice, Input, LogEntry, Nemesis, Outputs, Response, Scenario, Setup, Subject};

#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
enum Mistake {
    IgnoresFrom,
    DecidesFromZero,
    /// Position 0 holds a no-op, which looks like a placeholder.
    DecidesNoOpAtZero,
    /// `decided` is correct, and has a placeholder at position 0.
    AnswersFromZero,
}

/// A single server that decides each command at once.
struct Ledger {
    mistake: Mistake,
    log: Vec<u64>,
}

impl Subject for Ledger {
    type Settings = Mistake;
    type Message = ();
    type Command = u64;
    type Answer = ();
    type Disk = ();

    const NAME: &'static str = "ledger";
    const MESSAGE_KINDS: &'static [&'static str] = &["None"];
    const OPTIONS: sim::Options = sim::Options::new().shows_decided();

    fn start(setup: Setup<'_, Mistake>, (): &()) -> Result<Self, String> {
        let log = match setup.settings {
            Mistake::IgnoresFrom | Mistake::DecidesFromZero => Vec::new(),
            Mistake::DecidesNoOpAtZero | Mistake::AnswersFromZero => vec![LogEntry::NO_COMMAND],
        };
        Ok(Self { mistake: *setup.settings, log })
    }

    fn step(&mut self, _: u64, input: Input<Self>, out: &mut impl Outputs<Self>) {
        let Input::Request { id, command } = input else { return };
        self.log.push(command);
        let index = if self.mistake == Mistake::AnswersFromZero { self.log.len() - 2 } else { self.log.len() };
        out.respond(id, Response::Done { answer: (), index: Some(index as u64) });
    }

    fn deadline_ns(&self) -> Option<u64> {
        None
    }

    fn message_kind((): &()) -> u8 {
        0
    }

    fn draw_command(_: &Mistake, client: u16, number: u32, _: &mut Choice) -> u64 {
        u64::from(client) << 32 | u64::from(number + 1)
    }

    fn command_digest(command: &u64) -> u64 {
        *command
    }

    fn decided(&self, from: u64) -> impl Iterator<Item = u64> {
        self.log.iter().copied().skip(if self.mistake == Mistake::IgnoresFrom { 0 } else { from as usize })
    }
}

fn scenario(mistake: Mistake) -> Scenario<Ledger> {
    let nemesis = Nemesis { nodes: vec![(1, 1)], ..Nemesis::plain(&[]) };
    Scenario::from_nemesis("alone", nemesis, mistake, (150_000_000, 300_000_000))
}

/// The text with which `check` fails.
fn failure(mistake: Mistake) -> String {
    let panic = catch_unwind(|| sim::check(&scenario(mistake), 5)).expect_err("it fails");
    panic.downcast_ref::<String>().expect("a text").clone()
}

#[test]
fn a_decided_that_ignores_from_is_named() {
    sim::do_not_remember();
    let text = failure(Mistake::IgnoresFrom);
    assert!(text.contains("Subject::decided ignores `from`") && !text.contains("from 0"), "{text}");
}

#[test]
fn a_decided_that_counts_from_zero_is_named() {
    sim::do_not_remember();
    let text = failure(Mistake::DecidesFromZero);
    assert!(text.contains("Subject::decided counts from 0"), "{text}");
    let text = failure(Mistake::DecidesNoOpAtZero);
    assert!(text.contains("Check that Subject::decided or log_entry counts from 1"), "{text}");
}

#[test]
fn an_answer_that_counts_from_zero_is_named_and_a_placeholder_is_not() {
    sim::do_not_remember();
    let text = failure(Mistake::AnswersFromZero);
    assert!(
        text.contains("Check that the index in Response::Done counts from 1") && !text.contains("Warning"),
        "{text}"
    );
}

#[test]
fn advice_is_no_part_of_the_signature() {
    let report = sim::run_seed(&scenario(Mistake::AnswersFromZero), 0).expect("a plan");
    let signature = report.failure.expect("a failure").signature;
    assert_eq!(signature, "acknowledged/done_elsewhere");
}

#[test]
fn a_pasted_test_names_the_mistake_too() {
    let shrunk =
        sim::shrink::shrink_seed(&scenario(Mistake::IgnoresFrom), 0, &sim::shrink::Shrinking::usual()).expect("a plan");
    let json = shrunk.expect("a failure").tape.write::<Ledger>();
    let panic = catch_unwind(|| sim::check_tape::<Ledger>(&json)).expect_err("it fails");
    assert!(panic.downcast_ref::<String>().expect("a text").contains("ignores `from`"));
}

#[test]
fn a_property_test_names_the_mistake_too() {
    sim::do_not_remember();
    let error =
        sim::strategies::check_plan::<Ledger>(&scenario(Mistake::IgnoresFrom).plan(0), 0).expect_err("it fails");
    assert!(error.to_string().contains("ignores `from`"), "{error}");
}
