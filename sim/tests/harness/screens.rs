//! The report of a failing test fits one screen, and has what explains the failure.

use std::panic::{AssertUnwindSafe, catch_unwind};

use sim::{Clients, Network, Plan, Scenario};

use super::MS;
use super::pings::{Bug, Pings};
use super::remembered::plan;

fn scenario(bug: Bug) -> Scenario<Pings> {
    Scenario::new("screen", "", &[], move |_| {
        let clients = Clients::Closed { count: 0, think_ns: (MS, MS), timeout_ns: MS };
        Plan { clients, network: Network { duplication_ppm: 100_000, ..plan(bug).network }, ..plan(bug) }
    })
}

fn report(bug: Bug) -> String {
    sim::do_not_remember();
    let panic = catch_unwind(AssertUnwindSafe(|| sim::check(&scenario(bug), 20))).expect_err("the bug is there");
    let text = panic.downcast_ref::<String>().expect("a text").clone();
    assert!(text.lines().count() <= 57 || matches!(bug, Bug::Late), "{text}");
    text
}

#[test]
fn a_long_run_shows_its_end_and_keeps_all_rows_of_the_users_table() {
    let text = report(Bug::Late);
    let row = format!("a line |{} 7", " cell |".repeat(15));
    assert!(text.lines().filter(|line| line.trim() == row).count() == 50 && text.contains("the end at "), "{text}");
    assert!(!text.contains("the nodes start") && text.contains("\n*") && text.contains("\nreplay: "), "{text}");
}

#[test]
fn a_long_message_shows_its_first_fields_and_a_duplicate_is_marked() {
    let text = report(Bug::OnDuplicate);
    assert!(text.contains("Ping { number: ") && !text.contains("7] }"), "{text}");
    let words = text.split_whitespace().collect::<Vec<_>>().join(" ");
    assert_eq!(words.matches("(duplicate of event ").count(), 1, "{text}");
}

#[test]
fn one_panic_is_one_row_whose_signature_accepts_all_its_messages() {
    let text = report(Bug::Wordy);
    let rows: Vec<&str> =
        text.lines().filter_map(|line| Some(&line[line.find(" crash/panics: panic: ")? + 1..])).collect();
    assert!(rows.len() == 1 && rows[0].contains("the colour [...] is wrong at "), "{text}");
    let accepting = scenario(Bug::Wordy).with_known_failures(&rows);
    let result = catch_unwind(AssertUnwindSafe(|| sim::check(&accepting, 20)));
    assert!(result.err().is_none_or(|panic| !panic.downcast_ref::<String>().expect("a text").contains("fails with")));
}

#[test]
fn a_mistake_that_fails_every_run_is_named_with_the_rule() {
    let text = report(Bug::KeepsDeadline).split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(text.contains("Rule: ") && text.contains("A step that handles it must move it"), "{text}");
    assert!(!report(Bug::Wordy).contains("Hint: "));
}
