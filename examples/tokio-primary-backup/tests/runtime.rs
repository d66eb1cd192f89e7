//! What tokio does on a simulated node: timers, tasks, random choices, logs, and what is refused.

use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use sim::program::{Node, Process, Program};
use sim::tape::{Decisions, Tape};
use sim::{Choice, Clients, DiskPlan, FailureKind, Network, Plan, RunReport, run_plan, run_tape, spell_out};
use tokio::sync::{Notify, mpsc};
use tokio::time::{Instant, interval, sleep, timeout};

const MS: Duration = Duration::from_millis(1);

/// A program that does one of the things below.
struct Sample;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
enum Does {
    Waits,
    Selects,
    MixesTasks,
    SleepsAgainAndAgain,
    Logs,
    PanicsInATask,
    NeverRests,
    UsesAThread,
    EndsWithATask,
    EndsWithoutOne,
}

impl Program for Sample {
    type Settings = Does;
    type Message = u64;
    type Command = u64;
    type Answer = ();
    type Disk = Vec<u64>;
    type View = ();

    const NAME: &'static str = "sample";
    const USES_TOKIO: bool = true;
    const FEATURES: &'static [&'static str] = &["reached the end"];

    async fn run(node: Node<Self>) -> Result<(), String> {
        match node.settings() {
            Does::Waits => waits(&node).await,
            Does::Selects => selects(&node).await,
            Does::MixesTasks => mixes_tasks(&node).await,
            Does::SleepsAgainAndAgain => {
                for _ in 0..20 {
                    sleep(20 * MS).await;
                }
                node.stop("it has slept enough");
            }
            Does::Logs => tracing::info!("{} logs", node.id()),
            Does::PanicsInATask => drop(tokio::spawn(async { panic!("a task has a bug") })),
            Does::NeverRests => drop(tokio::spawn(async {
                loop {
                    tokio::task::yield_now().await;
                }
            })),
            Does::UsesAThread => drop(tokio::task::spawn_blocking(|| ())),
            Does::EndsWithATask => {
                tokio::spawn(std::future::pending::<()>());
                return Ok(());
            }
            Does::EndsWithoutOne => return Ok(()),
        }
        std::future::pending().await
    }

    fn draw_command(_: &Does, client: u16, number: u32, _: &mut Choice) -> u64 {
        u64::from(client) << 32 | u64::from(number)
    }
}

/// Waits in all ways that tokio has, and checks the time on both clocks.
async fn waits(node: &Node<Sample>) {
    let (began, node_began) = (Instant::now(), node.now());
    let check = |after: Duration| {
        assert_eq!(began.elapsed().as_millis(), after.as_millis());
        assert_eq!((node.now() - node_began).as_millis(), after.as_millis());
    };
    sleep(7 * MS).await;
    check(7 * MS);
    let mut interval = interval(100 * MS);
    for tick in 0..4 {
        interval.tick().await;
        check((7 + 100 * tick) * MS);
    }
    assert!(timeout(5 * MS, std::future::pending::<()>()).await.is_err());
    check(312 * MS);
    node.sleep(5 * MS).await;
    check(317 * MS);
    node.exercised(0);
}

/// Sends the branch that `select!` polls first, twenty times as a bit.
async fn selects(node: &Node<Sample>) {
    let mut chosen = 0;
    for _ in 0..20 {
        tokio::select! {
            () = std::future::ready(()) => chosen <<= 1,
            () = std::future::ready(()) => chosen = chosen << 1 | 1,
        }
    }
    node.peers().for_each(|peer| node.send(peer, chosen));
}

/// A number goes from a task of tokio to one of the node, and back.
async fn mixes_tasks(node: &Node<Sample>) {
    let (sender, mut receiver) = mpsc::channel(1);
    let done = Rc::new(Notify::new());
    let (there, here) = (node.clone(), Rc::clone(&done));
    tokio::spawn(async move {
        // The handle of the node works in a task that must be `Send`.
        there.write(5).await;
        sleep(MS).await;
        sender.send(there.random(0..10)).await.expect("the task below waits");
    });
    node.spawn(async move {
        assert!(receiver.recv().await.expect("the task above sends") < 10);
        tokio::task::spawn_local(async move { here.notify_one() });
    });
    done.notified().await;
    node.exercised(0);
}

/// A cluster of three nodes, for a second without any fault.
fn plan(does: Does) -> Plan<Does> {
    Plan {
        duration_ns: 1_000_000_000,
        network: Network { latency_ns: (1_000_000, 2_000_000), ..Network::default() },
        disk: DiskPlan { write_ns: (1_000_000, 2_000_000), ..DiskPlan::default() },
        clients: Clients::Open { every_ns: 10_000_000_000 },
        ..Plan::new(3, does)
    }
}

fn run(does: Does, seed: u64) -> RunReport {
    run_plan::<Process<Sample>>(&plan(does), seed).expect("a plan that makes sense")
}

fn failure(does: Does) -> String {
    let failure = run(does, 1).failure.expect("a failure");
    assert_eq!(failure.kind, FailureKind::Crash);
    failure.detail
}

#[test]
fn timers_fire_on_time_and_nodes_are_woken_for_nothing_else() {
    let report = run(Does::Waits, 1);
    assert_eq!((report.failure, report.totals.features.of(0)), (None, 3));
    // Each node waits for six timers.
    assert_eq!(report.totals.events, 3 * 6);
}

/// Shrinking gives each step its own time, some nanoseconds later than before.
#[test]
fn steps_that_move_by_nanoseconds_do_not_delay_the_timers_after_them() {
    let tape = Tape {
        scenario: "sleeps".to_owned(),
        seed: 1,
        expects: String::new(),
        plan: plan(Does::SleepsAgainAndAgain),
        decisions: Decisions::default(),
    };
    let ends_ms = |tape| run_tape::<Process<Sample>>(tape).expect("a plan").failure.expect("a failure").virtual_ms;
    assert_eq!(ends_ms(&tape), 400);
    assert_eq!(ends_ms(&spell_out::<Process<Sample>>(&tape).expect("a plan")), 400);
}

#[test]
fn tasks_of_tokio_and_of_the_node_wake_each_other() {
    let report = run(Does::MixesTasks, 1);
    assert_eq!((report.failure, report.totals.features.of(0)), (None, 3));
}

#[test]
fn the_seed_decides_what_select_chooses() {
    let hash = |seed| run(Does::Selects, seed).trace_hash;
    assert_eq!(hash(1), hash(1));
    assert_ne!(hash(1), hash(2));
}

#[test]
fn a_panic_in_any_task_fails_the_run() {
    let failure = failure(Does::PanicsInATask);
    assert!(failure.contains(concat!("a task has a bug at ", file!())), "{failure}");
}

#[test]
fn tasks_without_rest_are_ended() {
    let failure = failure(Does::NeverRests);
    assert!(failure.contains("the tasks of n1 never come to rest"), "{failure}");
}

#[test]
fn real_threads_are_refused() {
    let failure = failure(Does::UsesAThread);
    assert!(failure.contains("spawn_blocking") && failure.contains(" at sim/programs/src/"), "{failure}");
}

#[test]
fn a_node_goes_on_while_it_has_a_task() {
    assert_eq!(run(Does::EndsWithATask, 1).failure, None);
    let failure = failure(Does::EndsWithoutOne);
    assert!(failure.contains("no task is left"), "{failure}");
}

/// Counts the log lines of this file.
struct Log(Arc<AtomicU32>);

impl tracing::Subscriber for Log {
    fn enabled(&self, metadata: &tracing::Metadata<'_>) -> bool {
        metadata.target() == "runtime"
    }

    fn event(&self, _: &tracing::Event<'_>) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }

    fn new_span(&self, _: &tracing::span::Attributes<'_>) -> tracing::span::Id {
        tracing::span::Id::from_u64(1)
    }

    fn record(&self, _: &tracing::span::Id, _: &tracing::span::Record<'_>) {}
    fn record_follows_from(&self, _: &tracing::span::Id, _: &tracing::span::Id) {}
    fn enter(&self, _: &tracing::span::Id) {}
    fn exit(&self, _: &tracing::span::Id) {}
}

#[test]
fn log_lines_reach_the_subscriber_of_the_test() {
    // The first run must not keep later log lines from being noticed.
    assert_eq!(run(Does::Logs, 1).failure, None);
    let lines = Arc::new(AtomicU32::new(0));
    tracing::subscriber::with_default(Log(Arc::clone(&lines)), || {
        assert_eq!(run(Does::Logs, 1).failure, None);
    });
    assert_eq!(lines.load(Ordering::Relaxed), 3);
}
