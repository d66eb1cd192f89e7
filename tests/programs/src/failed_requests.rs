//! Errors that a client host returns.

use std::cell::Cell;
use std::time::Duration;

use sim::NodeId;
use sim::linearizability::Outcome;
use sim::program::Process;

use crate::service::{Service, assert_fails, first_failure, standard, under};

/// `fails` gets the number of a call, the time since the one before, and the number of other calls that are under way.
fn client(name: &str, fails: fn(u64, Duration, u32) -> bool) -> sim::Scenario<Process<Service<1>>> {
    let scenario = standard::<1, _>(under(&[]), name, move |node| async move {
        if node.id() == NodeId(0) {
            return Ok(());
        }
        let (calls, last, open, own) = (Cell::new(0), Cell::new(Duration::ZERO), Cell::new(0), node.clone());
        let call = async move |_| {
            let idle = own.now() - last.replace(own.now());
            let fails = fails(calls.replace(calls.get() + 1), idle, open.replace(open.get() + 1));
            own.sleep(Duration::from_millis(5)).await;
            open.set(open.get() - 1);
            if fails { Err("internal error".into()) } else { Ok(Outcome::Done) }
        };
        Ok(node.for_each_command(call).await?)
    });
    scenario.without(&["linearizability"])
}

#[test]
fn errors_that_go_on_fail_the_run_and_are_shown() {
    let words = ["liveness", "requests keep failing", "fails: internal error", r#"without(&["rounds"])"#];
    assert_fails(&client("four in five", |number, _, _| number % 5 > 0), 1, &words);
    assert_fails(&client("one in fifty", |number, _, _| number % 50 == 0), 20, &words);
    assert_fails(&client("busy", |_, _, others| others > 0), 1, &words);
}

#[test]
fn errors_at_the_start_and_stale_connections_are_no_failure() {
    assert_eq!(first_failure(&client("start", |number, _, _| number < 10), 10), None);
    assert_eq!(first_failure(&client("stale", |_, idle, _| idle > Duration::from_millis(150)), 10), None);
}
