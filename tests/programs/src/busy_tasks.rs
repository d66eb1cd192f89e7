//! Tasks that do not come to rest: a wait that something ends passes, and a loop without end fails.

use std::cell::{Cell, RefCell};
use std::future::{pending, poll_fn};
use std::rc::Rc;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use sim::linearizability::Outcome;
use sim::program::Process;
use sim::{Nemesis, NodeId, Scenario};
use tokio::sync::{Notify, mpsc};
use tokio::task::yield_now;
use tokio::time::{Instant, sleep};

use crate::case::{Case, End, Plain, Tokio, case_under, fails_with};

const MS: Duration = Duration::from_millis(1);

/// A run of one second without faults.
fn calm(nodes: u8) -> Nemesis {
    Nemesis { nodes: vec![(nodes, 1)], duration: (5, 5), clients: (1, 1), ..Nemesis::plain(&[]) }
}

/// The failure of a run in order of time.
fn failure<const TOKIO: bool>(scenario: &Scenario<Process<Case<TOKIO>>>) -> String {
    sim::run_seed(scenario, 1).unwrap().failure.expect("a failure").detail
}

#[track_caller]
fn never_rests<const TOKIO: bool>(scenario: &Scenario<Process<Case<TOKIO>>>, tasks: &str) {
    let failure = failure(scenario);
    assert!(failure.contains(&format!("the tasks of n1 never come to rest: {tasks}")), "{failure}");
}

/// The program must get to its end, where it returns this error.
#[track_caller]
fn ends<const TOKIO: bool>(scenario: &Scenario<Process<Case<TOKIO>>>) {
    let failure = failure(scenario);
    assert!(failure.ends_with("done"), "{failure}");
}

fn done() -> End {
    Err("done".to_owned())
}

/// Yields as the crate `futures` does, without tokio.
async fn wake_self() {
    let mut has_yielded = false;
    poll_fn(|context| {
        if std::mem::replace(&mut has_yielded, true) {
            return Poll::Ready(());
        }
        context.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}

#[test]
fn a_loop_that_only_yields_fails_and_names_its_task() {
    let scenario = case_under(calm(1), "yields", |_: Tokio| async {
        tokio::spawn(pending::<()>());
        tokio::spawn(async {
            loop {
                yield_now().await;
            }
        });
        sleep(Duration::MAX).await;
        Ok(())
    });
    never_rests(&scenario, &format!("the task spawned at {}:", crate::this_file()));
}

#[test]
fn a_loop_around_a_sleep_of_no_time_fails() {
    let plain = case_under(calm(1), "sleeps-0", |node: Plain| async move {
        loop {
            node.sleep(Duration::ZERO).await;
        }
    });
    fails_with(&plain, 1, &["the tasks of n1 never come to rest: Program::run"]);
    let on_tokio = case_under(calm(1), "sleeps-0-on-tokio", |_: Tokio| async {
        loop {
            sleep(Duration::ZERO).await;
        }
    });
    never_rests(&on_tokio, "Program::run");
}

#[test]
fn loops_over_futures_that_are_always_ready_fail() {
    let timeouts = case_under(calm(1), "ready-timeouts", |node: Plain| async move {
        while node.timeout(MS, async {}).await.is_ok() {}
        Ok(())
    });
    never_rests(&timeouts, "Program::run");
    let replies = case_under(calm(1), "no-replies", |node: Plain| async move {
        let mut replies = node.call_all(&0, MS);
        while replies.next().await.is_none() {}
        Ok(())
    });
    never_rests(&replies, "Program::run");
    let closed = case_under(calm(1), "closed-channel", |_: Tokio| async {
        let (_, mut receiver) = mpsc::unbounded_channel::<()>();
        while receiver.recv().await.is_none() {}
        Ok(())
    });
    never_rests(&closed, "Program::run");
}

#[test]
fn a_loop_over_writes_that_take_no_time_fails() {
    let scenario = case_under(calm(1), "writes-at-once", |node: Plain| async move {
        node.sleep(MS).await;
        loop {
            node.write(1).await;
        }
    });
    let mut plan = scenario.plan(1);
    plan.disk.write_ns = (0, 0);
    let failure = sim::run_plan::<Process<Case<false>>>(&plan, 1).unwrap().failure.expect("a failure");
    assert!(failure.detail.contains("n1 writes without end"), "{failure:?}");
}

#[test]
fn tasks_that_wake_each_other_fail() {
    let scenario = case_under(calm(1), "wake-each-other", |_: Tokio| async {
        let bells = Arc::new([Notify::new(), Notify::new()]);
        for own in 0..2 {
            let bells = Arc::clone(&bells);
            tokio::spawn(async move {
                loop {
                    bells[1 - own].notify_one();
                    bells[own].notified().await;
                }
            });
        }
        pending().await
    });
    never_rests(&scenario, &format!("the task spawned at {}:", crate::this_file()));
}

#[test]
fn a_busy_wait_ends_when_a_timer_fires() {
    for (name, waits_on_tokio, sets_on_tokio) in
        [("wait-nn", false, false), ("wait-nt", false, true), ("wait-tn", true, false), ("wait-tt", true, true)]
    {
        ends(&case_under(calm(1), name, move |node: Tokio| async move {
            let flag = Rc::new(Cell::new(false));
            let (set, began) = (Rc::clone(&flag), node.now());
            let sets = async move {
                sleep(20 * MS).await;
                set.set(true);
            };
            let waits = async move {
                while !flag.get() {
                    yield_now().await;
                }
            };
            if sets_on_tokio {
                drop(tokio::task::spawn_local(sets))
            } else {
                drop(node.spawn(sets))
            }
            if waits_on_tokio {
                tokio::task::spawn_local(waits).await.unwrap()
            } else {
                waits.await
            }
            assert!(node.now() - began < 22 * MS, "it took {:?}", node.now() - began);
            done()
        }));
    }
}

#[test]
fn a_busy_wait_ends_when_a_late_message_arrives() {
    ends(&case_under(calm(2), "wait-for-message", |node: Plain| async move {
        if node.id() == NodeId(1) {
            node.sleep(700 * MS).await;
            node.send(NodeId(0), 1);
            return pending().await;
        }
        let flag = Rc::new(Cell::new(false));
        let (set, inner) = (Rc::clone(&flag), node.clone());
        node.spawn(async move { set.set(inner.recv().await.message == 1) });
        while !flag.get() {
            wake_self().await;
        }
        done()
    }));
}

#[test]
fn a_busy_wait_for_the_clock_ends() {
    let scenario = case_under(calm(1), "wait-for-clock", |_: Tokio| async {
        let until = Instant::now() + 400 * MS;
        while Instant::now() < until {
            yield_now().await;
        }
        done()
    });
    let failure = sim::run_seed(&scenario, 1).unwrap().failure.expect("a failure");
    assert!(failure.detail.ends_with("done") && (400..=450).contains(&failure.virtual_ms), "{failure:?}");
}

#[test]
fn long_loops_that_end_are_no_failure() {
    ends(&case_under(calm(1), "long-yields", |node: Plain| async move {
        for _ in 0..90_000 {
            wake_self().await;
        }
        assert!(node.timeout(Duration::ZERO, pending::<()>()).await.is_err());
        done()
    }));
    ends(&case_under(calm(1), "long-channel", |node: Tokio| async move {
        let ((sender, mut receiver), began) = (mpsc::unbounded_channel(), node.now());
        (0..100_000).for_each(|number| sender.send(number).unwrap());
        drop(sender);
        while receiver.recv().await.is_some() {}
        assert_eq!(node.now(), began);
        done()
    }));
}

/// Answers all requests, beside a task that calls `spin`.
fn serving_beside<F: Future<Output = ()> + 'static>(
    name: &'static str,
    spin: fn(Tokio) -> F,
) -> Scenario<Process<Case<true>>> {
    let serve = move |node: Tokio| async move {
        tokio::task::spawn_local(spin(node.clone()));
        loop {
            node.recv_request().await.client.answer(Outcome::Done);
        }
    };
    case_under(calm(1), name, serve).with_liveness()
}

#[test]
fn an_endless_loop_beside_a_waiting_task_fails_after_the_faults() {
    let sleeps = serving_beside("serves-and-sleeps-0", |_| async {
        loop {
            sleep(Duration::ZERO).await;
        }
    });
    let closed = serving_beside("serves-and-reads-closed", |_| async {
        let (_, mut receiver) = mpsc::unbounded_channel::<()>();
        while receiver.recv().await.is_none() {}
    });
    for scenario in [sleeps, closed] {
        let failure = failure(&scenario);
        assert!(failure.starts_with("after the faults, the tasks of n1 never come to rest"), "{failure}");
        assert!(failure.contains(&format!("the task spawned at {}:", crate::this_file())), "{failure}");
        assert!(failure.contains("1000000 polls"), "{failure}");
    }
}

#[test]
fn a_long_job_beside_a_waiting_task_may_end_after_the_faults() {
    let plain = serving_beside("serves-and-works", |_| async {
        for _ in 0..900_000 {
            wake_self().await;
        }
    });
    let tokio = serving_beside("serves-and-yields", |_| async {
        for _ in 0..300_000 {
            yield_now().await;
        }
    });
    for scenario in [plain, tokio] {
        assert_eq!(sim::run_seed(&scenario, 1).unwrap().failure, None);
    }
}

#[test]
fn a_busy_wait_may_outlast_the_bound_of_the_healed_phase() {
    let scenario = serving_beside("serves-and-polls", |node| async move {
        let flag = Rc::new(Cell::new(false));
        let set = Rc::clone(&flag);
        node.spawn(async move {
            sleep(Duration::from_secs(45)).await;
            set.set(true);
        });
        while !flag.get() {
            wake_self().await;
        }
    });
    assert_eq!(sim::run_seed(&scenario, 1).unwrap().failure, None);
}

#[test]
fn busy_waits_with_rests_between_them_may_go_on_for_ever() {
    let scenario = serving_beside("serves-and-polls-often", |node| async move {
        loop {
            let until = node.now() + 300 * MS;
            while node.now() < until {
                wake_self().await;
            }
            sleep(5 * MS).await;
        }
    });
    assert_eq!(sim::run_seed(&scenario, 1).unwrap().failure, None);
}

#[test]
fn a_task_that_rests_after_each_request_may_poll_for_the_next_one() {
    let scenario = case_under(calm(1), "polls-for-requests", |node: Plain| async move {
        let queue = Rc::new(RefCell::new(Vec::new()));
        let (filled, inner) = (Rc::clone(&queue), node.clone());
        node.spawn(async move {
            loop {
                let request = inner.recv_request().await;
                filled.borrow_mut().push(request.client);
            }
        });
        loop {
            while queue.borrow().is_empty() {
                wake_self().await;
            }
            node.sleep(5 * MS).await;
            queue.take().into_iter().for_each(|client| client.answer(Outcome::Done));
        }
    });
    assert_eq!(sim::run_seed(&scenario.with_liveness(), 1).unwrap().failure, None);
}
