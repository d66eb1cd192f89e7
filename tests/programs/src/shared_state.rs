//! Values that the hosts of a `Test` share for one run.

use std::io;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
use std::time::Duration;

use sim::script::{Error, PerRun};
use sim::{Nemesis, Test};
use tokio::sync::{Mutex, Notify};
use tokio::time::{Instant, sleep};

use crate::store::{failure_of, get, serve};

const MS: Duration = Duration::from_millis(1);

#[test]
fn a_restart_starts_the_host_once_more() {
    let starts = PerRun::new(|| AtomicU64::new(0));
    Test::new()
        .host("db", async move || {
            starts.get().fetch_add(1, SeqCst);
            serve(true).await
        })
        .client("app", async |faults| {
            faults.restart("db").await;
            Ok(())
        })
        .after(move || {
            assert_eq!(starts.get().load(SeqCst), 2);
            Ok(())
        })
        .check(200);
}

#[test]
fn an_error_or_a_panic_after_the_run_fails_it() {
    let with_script = Test::new().client("app", async |_| Ok(()));
    let words = ["at the end of the run: a job is left, at", "shared_state.rs:"];
    failure_of(&with_script.after(|| Err("a job is left")?), 1, &words);
    let with_condition = Test::new().eventually("monitor", async || Ok(())).faults(Nemesis::crashes());
    failure_of(&with_condition.after(|| panic!("a job is left")), 1, &["at the end of the run: panic: a job is left"]);
}

#[test]
#[should_panic(expected = "has a value only in a run")]
fn there_is_no_value_outside_a_run() {
    let _ = PerRun::new(|| 1).get();
}

#[test]
#[should_panic(expected = "is expected to fail, but all 3 seeds pass")]
fn a_failure_that_is_expected_must_happen() {
    Test::new().client("app", async |_| Ok(())).expect_failure(3);
}

#[test]
fn hosts_wake_each_other_any_number_of_times() {
    let (ping, pong) = (PerRun::new(Notify::new), PerRun::new(Notify::new));
    let answer = move || async move {
        loop {
            ping.get().notified().await;
            pong.get().notify_one();
        }
    };
    let host = Test::new().host("db", move || tokio::spawn(answer()));
    for (rounds, seeds) in [(3, 100), (2_500, 1)] {
        let test = host.clone().client("app", async move |_| {
            for _ in 0..rounds {
                ping.get().notify_one();
                pong.get().notified().await;
            }
            Ok(())
        });
        test.check(seeds);
    }
}

#[test]
fn a_crash_frees_a_shared_lock_and_a_paused_host_takes_it_only_when_it_resumes() {
    let (lock, is_taken) = (PerRun::new(|| Mutex::new(())), PerRun::new(Notify::new));
    let holder = async move |_| -> io::Result<()> {
        let _guard = lock.get().lock_owned().await;
        is_taken.get().notify_waiters();
        std::future::pending().await
    };
    let test = Test::new().hosts("db", 3, holder).client("app", async move |faults| {
        let is_taken = is_taken.get();
        faults.crash("db-1");
        is_taken.notified().await;
        faults.pause("db-3");
        faults.crash("db-2");
        let (began, taken) = (Instant::now(), is_taken.notified());
        tokio::spawn(async move {
            sleep(100 * MS).await;
            faults.resume("db-3");
        });
        taken.await;
        assert!((100 * MS..150 * MS).contains(&began.elapsed()));
        Ok(())
    });
    test.check(50);
}

#[test]
fn a_divergence_names_hosts_and_suspects_captured_state_first() {
    let runs = AtomicU64::new(0);
    let test = Test::new().host("db", || serve(true)).client("app", async move |_| -> Result<(), Error> {
        sleep(Duration::from_millis(runs.fetch_add(1, SeqCst) + 1)).await;
        Ok(get("db", "a").await.map(drop)?)
    });
    let text = failure_of(&test, 1, &["two runs of one seed differ", "captured state", "PerRun", "HashMap"]);
    assert!(text.find("PerRun") < text.find("HashMap") && !text.contains("n1") && !text.contains("n2"), "{text}");
}
