//! Which panics fail a run, and what the report says of them.

use std::future::pending;
use std::panic::{catch_unwind, resume_unwind};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use sim::program::Node;
use sim::run::{World, run_seed};
use sim::{Scenario, Subject};
use tokio::time::sleep;

use crate::case::{Case, End, Plain, Tokio, case, fails_with, in_child};
use crate::scripted::{Bomb, Script, Scripted, scripted};

const MS: Duration = Duration::from_millis(1);

/// The detail of the failure of seed 1.
#[track_caller]
fn detail<S: Subject>(scenario: &Scenario<S>) -> String {
    run_seed(scenario, 1).unwrap().failure.expect("a failure").detail
}

#[track_caller]
fn reports_only<S: Subject>(scenario: &Scenario<S>, text: &str) {
    let detail = detail(scenario);
    let sources = crate::this_file().replace("panics.rs", "");
    assert!(detail.starts_with(&format!("panic: {text} at {sources}")) && detail.lines().count() == 1, "{detail}");
}

fn catch_one() {
    catch_unwind(|| panic!("harmless")).unwrap_err();
}

fn spawn<const TOKIO: bool>(node: &Node<Case<TOKIO>>, task: impl Future<Output = ()> + Send + 'static) {
    if TOKIO { drop(tokio::spawn(task)) } else { drop(node.spawn(task)) }
}

#[test]
fn a_panic_that_the_program_catches_is_no_failure() {
    async fn catches<const TOKIO: bool>(node: Node<Case<TOKIO>>) -> End {
        catch_one();
        spawn(&node, async { catch_one() });
        pending().await
    }
    sim::check(&case("catches-plain", catches::<false>), 3);
    sim::check(&case("catches-tokio", catches::<true>), 3);
}

/// Some tasks hold bombs. Another one catches a panic, and then panics itself.
async fn panics_among_bombs<const TOKIO: bool>(node: Node<Case<TOKIO>>) -> End {
    for _ in 0..3 {
        let bomb = Bomb;
        spawn(&node, async move { (pending::<()>().await, bomb).0 });
    }
    node.sleep(MS).await;
    spawn(&node, async {
        catch_one();
        panic!("the cause");
    });
    pending().await
}

#[test]
fn the_panic_that_ends_a_task_is_reported_and_no_other() {
    reports_only(&case("among-plain", panics_among_bombs::<false>), "the cause");
    reports_only(&case("among-tokio", panics_among_bombs::<true>), "the cause");
    reports_only(&scripted(Script::BombAndPanic), "the first panic");
}

#[test]
fn a_panic_that_is_resumed_keeps_its_place() {
    let scenario = case("resumed", |_: Plain| async {
        let payload = catch_unwind(|| panic!("the cause")).unwrap_err();
        catch_one();
        resume_unwind(payload)
    });
    reports_only(&scenario, "the cause");
}

#[test]
fn a_poisoned_lock_names_the_panic_that_was_caught() {
    let scenario = case("poisoned", |_: Plain| async {
        let lock = Arc::new(Mutex::new(()));
        let poisons = || {
            let _held = lock.lock();
            panic!("the cause");
        };
        catch_unwind(poisons).unwrap_err();
        drop(lock.lock().unwrap());
        pending().await
    });
    assert!(detail(&scenario).contains(&format!("may be the cause: the cause at {}", crate::this_file())));
}

#[test]
fn a_destructor_that_panics_because_the_program_aborts_its_task_is_a_failure() {
    let scenario = case("aborted", |_: Tokio| async {
        let task = tokio::spawn(async { (Bomb, pending::<()>().await).1 });
        sleep(MS).await;
        task.abort();
        pending().await
    });
    reports_only(&scenario, "dropped without commit");
}

#[test]
fn a_panic_in_a_local_set_is_a_failure() {
    let scenario = case("local-set", |_: Tokio| async {
        let tasks = tokio::task::LocalSet::new();
        tasks.spawn_local(async { catch_one() });
        tasks.spawn_local(async { panic!("the cause") });
        tasks.run_until(pending()).await
    });
    reports_only(&scenario, "the cause");
}

#[test]
fn destructors_that_panic_at_a_crash_are_no_failure() {
    async fn holds_bombs<const TOKIO: bool>(node: Node<Case<TOKIO>>) -> End {
        for _ in 0..3 {
            let bomb = Bomb;
            spawn(&node, async move { (pending::<()>().await, bomb).0 });
        }
        (Bomb, pending().await).1
    }
    sim::check(&case("bombs-plain", holds_bombs::<false>), 5);
    sim::check(&case("bombs-tokio", holds_bombs::<true>), 5);
    sim::check(&scripted(Script::Bomb), 5);
    World::<Scripted>::new(scripted(Script::Bomb).plan(0), 0).unwrap().run();
}

#[test]
fn a_backtrace_shows_the_callers_once() {
    #[inline(never)]
    fn the_caller_at_fault() -> String {
        Vec::<String>::new().remove(0)
    }
    let scenario = case("backtrace", |_: Plain| async { Err(the_caller_at_fault()) });
    let (_, text) = in_child(120, || drop(sim::check(&scenario, 1)));
    assert_eq!(text.matches("the_caller_at_fault").count(), 1);
    assert!(text.contains("crash (crash)"), "the runs do not differ");
}

#[test]
fn a_task_on_the_handle_of_an_earlier_run_is_reported_as_cancelled() {
    static HANDLE: OnceLock<tokio::runtime::Handle> = OnceLock::new();
    let scenario = case("handle", |_: Tokio| async {
        HANDLE
            .get_or_init(tokio::runtime::Handle::current)
            .spawn(sleep(MS))
            .await
            .map_err(|error| error.to_string())?;
        pending().await
    });
    fails_with(&scenario, 5, &["task # was cancelled"]);
}

#[test]
fn a_socket_of_tokio_fails_with_what_to_use_instead() {
    let scenario = case("tokio-socket", |_: Tokio| async {
        tokio::net::TcpListener::bind("127.0.0.1:0").await.map_err(|error| error.to_string())?;
        pending().await
    });
    assert!(detail(&scenario).contains("node.send"));
}

#[test]
fn a_panic_is_reported_although_the_destructors_of_other_tasks_wake_tasks() {
    let scenario = crate::case::case("wakes in drop", async |_: crate::case::Tokio| {
        for _ in 0..20 {
            let ((one, first), (other, second)) =
                (tokio::sync::oneshot::channel::<()>(), tokio::sync::oneshot::channel::<()>());
            tokio::spawn(async move {
                let _senders = (one, other);
                std::future::pending::<()>().await;
            });
            drop((tokio::spawn(first), tokio::spawn(second)));
        }
        tokio::spawn(async {
            tokio::time::sleep(std::time::Duration::from_millis(5)).await;
            panic!("the assertion of the user");
        });
        Ok(())
    });
    crate::service::assert_fails(&scenario, 1, &["the assertion of the user"]);
}
