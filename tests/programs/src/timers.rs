//! Timers fire on time whatever subscribers a program has, and those that stand for "never" do not fire.

use std::future::pending;
use std::time::Duration;

use sim::program::Process;
use sim::{Nemesis, Scenario};
use tokio::time::{Instant, interval_at, sleep, timeout};
use tracing::Dispatch;
use tracing::instrument::WithSubscriber;
use tracing::subscriber::NoSubscriber;

use crate::case::{Case, End, Plain, Tokio, case, case_under, fails_with, in_child};

const MS: Duration = Duration::from_millis(1);
const DAY: Duration = Duration::from_secs(86_400);

fn calm() -> Nemesis {
    Nemesis { nodes: vec![(1, 1)], duration: (5, 5), clients: (1, 1), ..Nemesis::plain(&[]) }
}

fn failure(scenario: &Scenario<Process<Case<true>>>) -> String {
    sim::run_seed(scenario, 1).unwrap().failure.expect("a failure").detail
}

/// Fails with `on time`, if it is.
async fn sleeps() -> End {
    for ms in [3, 70, 130] {
        let began = Instant::now();
        sleep(ms * MS).await;
        assert!(began.elapsed() <= (ms + 1) * MS, "{ms} ms took {:?}", began.elapsed());
    }
    Err("on time".to_owned())
}

#[test]
fn timers_for_never_do_not_fire_under_random_priorities() {
    let on_tokio = case("never-on-tokio", |_: Tokio| async {
        let mut yearly = interval_at(Instant::now() + 365 * DAY, 365 * DAY);
        tokio::select! {
            () = sleep(Duration::MAX) => Err("sleep".to_owned()),
            () = sleep(DAY) => Err("a day".to_owned()),
            _ = timeout(Duration::from_millis(u32::MAX.into()), pending::<()>()) => Err("timeout".to_owned()),
            _ = yearly.tick() => Err("interval".to_owned()),
        }
    });
    sim::check(&on_tokio, 6);
    let plain = case("never", |node: Plain| async move {
        node.sleep(3 * 365 * DAY).await;
        Err("three years".to_owned())
    });
    sim::check(&plain, 6);
}

#[test]
fn a_timer_of_an_hour_fires_under_random_priorities() {
    let scenario = case_under(calm(), "hourly", |node: Plain| async move {
        node.sleep(DAY / 24).await;
        Err("the bug in the hourly job".to_owned())
    });
    fails_with(&scenario, 6, &["the bug in the hourly job", "under PCT"]);
}

#[test]
fn timers_fire_in_a_task_with_its_own_subscriber() {
    let scenario = case_under(calm(), "with-subscriber", |_: Tokio| async {
        tokio::spawn(sleeps().with_subscriber(tracing_subscriber::registry())).await.unwrap()
    });
    assert_eq!(failure(&scenario), "n1 stops: on time");
}

#[test]
fn timers_fire_under_a_default_subscriber_that_a_task_sets() {
    let dispatch = Dispatch::new(NoSubscriber::new());
    let scenario = case_under(calm(), "set-default", move |_: Tokio| {
        let dispatch = dispatch.clone();
        async move {
            let _default = tracing::dispatcher::set_default(&dispatch);
            sleeps().await
        }
    });
    assert_eq!(failure(&scenario), "n1 stops: on time");
}

#[test]
fn timers_fire_in_a_task_that_uses_its_node_under_a_subscriber_from_outside() {
    let scenario = case_under(calm(), "outside-subscriber", |node: Tokio| {
        let task = async move {
            node.send(node.id(), 0);
            sleeps().await
        };
        task.with_subscriber(Dispatch::none())
    });
    assert_eq!(failure(&scenario), "n1 stops: on time");
}

#[test]
fn a_timer_that_was_missed_fails_the_run_with_the_cause() {
    let scenario = case_under(calm(), "missed", |_: Tokio| sleeps().with_subscriber(Dispatch::none()));
    assert!(failure(&scenario).contains("started under another subscriber"));
    let scenario = case_under(calm(), "missed-in-a-task", |_: Tokio| async {
        tokio::spawn(sleeps().with_subscriber(Dispatch::none())).await.unwrap()
    });
    assert!(failure(&scenario).contains("started under another subscriber"));
}

#[test]
fn a_node_may_install_the_global_subscriber() {
    let scenario = case_under(calm(), "installs", |_: Tokio| async {
        let _ = tracing_subscriber::fmt().try_init();
        sleeps().await
    });
    let (code, _) = in_child(60, || assert_eq!(failure(&scenario), "n1 stops: on time"));
    assert_eq!(code, Some(77));
}

/// Of use with `--features tracing/max_level_info`, which removes tokio's events about timers.
#[test]
fn timers_fire_whatever_levels_are_compiled_in() {
    assert_eq!(failure(&case_under(calm(), "any-level", |_: Tokio| sleeps())), "n1 stops: on time");
}
