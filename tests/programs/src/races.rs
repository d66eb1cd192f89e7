//! Races between the tasks of a node are found, and programs without one pass.

use std::cell::RefCell;
use std::future::{poll_fn, ready};
use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use sim::faults::Effect;
use sim::linearizability::{Access, Outcome};
use sim::program::{Node, Process, Program, Request};
use sim::run::{run_seed, run_tape};
use sim::shrink::{Shrinking, shrink_seed};
use sim::{Campaign, Choice, FaultClass, Nemesis, NodeId, Options, Scenario};
use tokio::sync::{Mutex, Notify, mpsc};
use tokio::time::timeout;

use crate::case::{Case, Command, digest, fails_with};
use crate::service::first_failure;

const MS: u64 = 1_000_000;
const SEEDS: u64 = 60;

const THREADS: u8 = 0;
const ONE_THREAD: u8 = 1;
const NEVER_HELD: u8 = 2;

/// A register in memory, on one node. Each request has a task.
struct Register<const MODE: u8>;

/// What the task of a request does.
#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
enum Handler {
    OneLock,
    /// It reads under one lock, and writes the value back under the next.
    TwoLocks,
    TwoLocksAndYield,
    /// It looks at a flag, and only then waits for the notification that comes with the flag.
    WaitsLate,
    WaitsEarly,
    /// It is a task of `Node::spawn`, and keeps a `RefCell` borrowed while it takes a free lock.
    OwnTask,
    /// It relies on a message that is there being received at once.
    BiasedSelect,
    Timeout,
    NowOrNever,
    UnconstrainedNowOrNever,
    NowOrNeverInBlockingWork,
    /// It relies on a lock being fair.
    Queues,
    /// It spawns two tasks, and expects the first one to get a lock first.
    SpawnOrder,
    /// Like `OwnTask`, in the future that runs a `LocalSet`.
    LocalSet,
    /// Like `TwoLocks`, in a program that promises when it sends heartbeats.
    PromisesHeartbeats,
}

impl<const MODE: u8> Program for Register<MODE> {
    type Settings = Handler;
    type Message = ();
    type Command = Command;
    type Answer = Outcome;
    type Disk = ();
    type View = ();

    const NAME: &'static str = "racy-register";
    const USES_TOKIO: bool = true;
    const OPTIONS: Options = (match MODE {
        THREADS => Options::new(),
        ONE_THREAD => Options::new().on_one_thread(),
        _ => Options::new().without_held_tasks(),
    })
    .ends_requests();

    async fn run(node: Node<Self>) -> Result<(), String> {
        let (handler, value, cell) = (*node.settings(), Arc::new(Mutex::new(None)), Rc::new(RefCell::new(())));
        loop {
            let Request { command, client } = node.recv_request().await;
            let answer = handle(handler, Arc::clone(&value), command);
            if handler == Handler::OwnTask {
                let cell = Rc::clone(&cell);
                #[expect(clippy::await_holding_refcell_ref, reason = "no other task of its kind may run meanwhile")]
                node.spawn(async move {
                    let _borrowed = cell.borrow_mut();
                    client.answer(answer.await);
                });
            } else if handler == Handler::LocalSet {
                run_a_local_set().await;
                client.answer(answer.await);
            } else {
                tokio::spawn(async move { client.answer(answer.await) });
            }
        }
    }

    fn draw_command(_: &Handler, client: u16, number: u32, choice: &mut Choice) -> Command {
        Case::<true>::draw_command(&"register".to_owned(), client, number, choice)
    }

    fn access(command: &Command) -> Option<Access> {
        Case::<true>::access(command)
    }

    fn outcome(answer: &Outcome) -> Option<Outcome> {
        Some(*answer)
    }

    fn heartbeat_ns(handler: &Handler, _: NodeId) -> Option<u64> {
        (*handler == Handler::PromisesHeartbeats).then_some(50 * MS)
    }
}

async fn handle(handler: Handler, value: Arc<Mutex<Option<u64>>>, command: Command) -> Outcome {
    let apply = |value: &mut Option<u64>| match command {
        Command::Write(new) => (*value = Some(new), Outcome::Done).1,
        _ => Outcome::Found(value.map(digest)),
    };
    let (sender, mut inbox) = mpsc::unbounded_channel();
    sender.send(()).unwrap();
    match handler {
        Handler::OneLock | Handler::OwnTask | Handler::LocalSet => {}
        Handler::SpawnOrder => {
            let order = Arc::new(Mutex::new(Vec::new()));
            let add = |number, order: Arc<Mutex<Vec<u8>>>| tokio::spawn(async move { order.lock().await.push(number) });
            for task in [add(0, Arc::clone(&order)), add(1, Arc::clone(&order))] {
                task.await.unwrap();
            }
            assert_eq!(*order.lock().await, [0, 1], "the second task has overtaken");
        }
        Handler::TwoLocks | Handler::TwoLocksAndYield | Handler::PromisesHeartbeats => {
            let mut copy = *value.lock().await;
            let outcome = apply(&mut copy);
            if handler == Handler::TwoLocksAndYield {
                tokio::task::yield_now().await;
            }
            *value.lock().await = copy;
            return outcome;
        }
        Handler::WaitsLate | Handler::WaitsEarly => wait_for_helper(handler == Handler::WaitsEarly).await,
        Handler::BiasedSelect => {
            drop(value.lock().await);
            tokio::select! {
                biased;
                _ = inbox.recv() => {}
                () = ready(()) => panic!("the second branch has won"),
            }
        }
        Handler::Timeout => {
            drop(value.lock().await);
            timeout(Duration::ZERO, inbox.recv()).await.expect("the message is there");
            sender.send(()).unwrap();
            let locks_and_receives = async { (drop(Mutex::new(()).lock().await), inbox.recv().await) };
            timeout(Duration::from_millis(1), locks_and_receives).await.expect("nothing has to wait");
        }
        Handler::NowOrNever => assert!(is_ready(inbox.recv()), "the message is there"),
        Handler::UnconstrainedNowOrNever => assert!(is_ready(tokio::task::unconstrained(inbox.recv()))),
        Handler::NowOrNeverInBlockingWork => {
            assert!(sim::fs::spawn_blocking(move || is_ready(inbox.recv())).await.unwrap());
        }
        Handler::Queues => queue_at_a_lock().await,
    }
    apply(&mut *value.lock().await)
}

#[expect(clippy::await_holding_refcell_ref, reason = "no task of the set may run meanwhile")]
async fn run_a_local_set() {
    let (set, cell) = (tokio::task::LocalSet::new(), Rc::new(RefCell::new(())));
    let shared = Rc::clone(&cell);
    let task = set.spawn_local(async move { drop(shared.borrow_mut()) });
    let main = async {
        let borrowed = cell.borrow_mut();
        drop(Mutex::new(()).lock().await);
        drop(borrowed);
        task.await.unwrap();
    };
    set.run_until(main).await;
}

fn is_ready(future: impl Future) -> bool {
    pin!(future).poll(&mut Context::from_waker(Waker::noop())).is_ready()
}

async fn wait_for_helper(registers_first: bool) {
    let signal = Arc::new((AtomicBool::new(false), Notify::new()));
    let helper = Arc::clone(&signal);
    tokio::spawn(async move {
        helper.0.store(true, SeqCst);
        helper.1.notify_waiters();
    });
    let early = registers_first.then(|| signal.1.notified());
    if !signal.0.load(SeqCst) {
        drop(Mutex::new(()).lock().await);
        let woken = early.unwrap_or_else(|| signal.1.notified());
        timeout(Duration::from_secs(1), woken).await.expect("the wake-up is lost");
    }
}

/// Three tasks join the queue of a lock, one after the other. They must get it in that order.
async fn queue_at_a_lock() {
    let order = Arc::new(Mutex::new(Vec::new()));
    let (guard, mut tasks) = (order.lock().await, Vec::new());
    for number in 0..3 {
        let mut locked = Box::pin(Arc::clone(&order).lock_owned());
        let joins = poll_fn(|context| Poll::Ready(locked.as_mut().poll(context).is_pending()));
        assert!(tokio::task::unconstrained(joins).await);
        tasks.push(tokio::spawn(async move { locked.await.push(number) }));
    }
    drop(guard);
    for task in tasks {
        task.await.unwrap();
    }
    assert_eq!(*order.lock().await, [0, 1, 2]);
}

fn under<const MODE: u8>(faults: &[FaultClass], handler: Handler) -> Scenario<Process<Register<MODE>>> {
    let nemesis = Nemesis { nodes: vec![(1, 1)], clients: (2, 4), ..Nemesis::plain(faults) };
    Scenario::standard("races", nemesis, handler, (100 * MS, 200 * MS))
}

fn register<const MODE: u8>(handler: Handler) -> Scenario<Process<Register<MODE>>> {
    under(&[], handler)
}

fn holds_tasks<const MODE: u8>(scenario: &Scenario<Process<Register<MODE>>>) -> bool {
    (0..SEEDS)
        .flat_map(|seed| scenario.plan(seed).steps)
        .any(|timed| timed.has(|effect| matches!(effect, Effect::HoldTasks { .. })))
}

#[test]
fn an_update_that_is_lost_between_two_locks_is_found_and_the_report_names_the_held_task() {
    let words = ["linearizability", "HELD for", "ms: the task spawned at", "races.rs:", "on_one_thread"];
    fails_with(&register::<THREADS>(Handler::TwoLocks), SEEDS, &words);
    assert_eq!(first_failure(&register::<THREADS>(Handler::OneLock), SEEDS), None);
}

#[test]
fn a_race_is_found_in_many_runs_although_the_network_is_bad() {
    let scenario = under::<THREADS>(&Nemesis::network().faults, Handler::TwoLocks);
    let report = Campaign { seeds: 0..100, jobs: 1, fail_fast: false }.run(&scenario, |_| true).unwrap();
    assert!(report.failures.len() >= 5, "{}", report.failures.len());
}

#[test]
fn a_race_shrinks_to_a_few_steps_and_its_tape_needs_the_holds() {
    let scenario = register::<THREADS>(Handler::TwoLocks);
    let report = Campaign { seeds: 0..SEEDS, jobs: 1, fail_fast: true }.run(&scenario, |_| true).unwrap();
    let seed = report.failures[0].0;
    assert_eq!(run_seed(&scenario, seed).unwrap().trace_hash, run_seed(&scenario, seed).unwrap().trace_hash);
    let shrunk = shrink_seed(&scenario, seed, &Shrinking::usual()).unwrap().unwrap();
    assert!(shrunk.steps.1 <= 10, "{:?}", shrunk.steps);
    let mut tape = shrunk.tape;
    assert!(tape.plan.steps.iter().all(|timed| timed.has(|effect| matches!(effect, Effect::HoldTasks { .. }))));
    assert_eq!(run_tape::<Process<Register<THREADS>>>(&tape).unwrap().failure, Some(shrunk.failure));
    tape.plan.steps.clear();
    assert_eq!(run_tape::<Process<Register<THREADS>>>(&tape).unwrap().failure, None);
}

#[test]
fn a_lost_wake_up_is_found() {
    let failure = first_failure(&register::<THREADS>(Handler::WaitsLate), SEEDS).expect("it passes");
    assert!(failure.detail.contains("the wake-up is lost"), "{failure:?}");
    assert_eq!(first_failure(&register::<THREADS>(Handler::WaitsEarly), SEEDS), None);
}

#[cfg(feature = "hermetic")]
#[test]
fn a_later_task_may_get_a_lock_first() {
    let failure = first_failure(&register::<THREADS>(Handler::SpawnOrder), SEEDS).expect("it passes");
    assert!(failure.detail.contains("has overtaken"), "{failure:?}");
}

#[test]
fn the_tasks_of_a_local_set_do_not_overtake_the_future_that_runs_it() {
    assert_eq!(first_failure(&register::<THREADS>(Handler::LocalSet), SEEDS), None);
}

#[test]
fn on_one_thread_tasks_meet_only_where_they_yield() {
    assert_eq!(first_failure(&register::<ONE_THREAD>(Handler::TwoLocks), SEEDS), None);
    assert_eq!(first_failure(&register::<ONE_THREAD>(Handler::NowOrNever), SEEDS), None);
    fails_with(&register::<ONE_THREAD>(Handler::TwoLocksAndYield), SEEDS, &["linearizability", "ms: all tasks"]);
}

#[test]
fn what_tokio_guarantees_stays_true() {
    use Handler::{BiasedSelect, NowOrNeverInBlockingWork, OwnTask, Queues, Timeout, UnconstrainedNowOrNever};
    for handler in [OwnTask, BiasedSelect, Timeout, UnconstrainedNowOrNever, NowOrNeverInBlockingWork, Queues] {
        assert_eq!(first_failure(&register::<THREADS>(handler), SEEDS), None, "{handler:?}");
    }
}

#[test]
fn a_future_that_must_be_ready_without_a_budget_fails_with_advice() {
    fails_with(&register::<THREADS>(Handler::NowOrNever), SEEDS, &["the message is there", "unconstrained"]);
}

#[test]
fn held_tasks_go_on_whatever_happens_to_the_clock() {
    use FaultClass::{ClockBackward, ClockForward, ClockFreeze, Pause};
    let faults = [ClockBackward, ClockForward, ClockFreeze, Pause];
    assert_eq!(first_failure(&under::<THREADS>(&faults, Handler::OneLock), SEEDS), None);
    assert_eq!(first_failure(&under::<ONE_THREAD>(&faults, Handler::OneLock), SEEDS), None);
}

#[test]
fn no_task_is_held_if_the_program_says_so_or_promises_when_it_acts() {
    assert!(holds_tasks(&register::<THREADS>(Handler::TwoLocks)));
    assert!(!holds_tasks(&register::<NEVER_HELD>(Handler::TwoLocks)));
    assert!(!holds_tasks(&register::<THREADS>(Handler::PromisesHeartbeats)));
}

#[test]
fn a_scenario_from_a_nemesis_holds_tasks_only_with_fault_points() {
    let scenario = Scenario::from_nemesis("plain", Nemesis::crashes(), Handler::OneLock, (100 * MS, 200 * MS));
    assert!(!holds_tasks::<THREADS>(&scenario) && holds_tasks(&scenario.with_buggify()));
}

#[test]
fn latencies_fit_the_shortest_timeout() {
    let nemesis = Nemesis { nodes: vec![(1, 1)], ..Nemesis::crashes() };
    let scenario =
        Scenario::<Process<Register<THREADS>>>::standard("apart", nemesis, Handler::OneLock, (100 * MS, 30_000 * MS));
    let longest_ns = |seed| Some(scenario.plan(seed)).map(|plan| plan.network.latency_ns.1.max(plan.disk.write_ns.1));
    let longest_ns = (0..SEEDS).filter_map(longest_ns).max().unwrap();
    assert!((5 * MS..25 * MS).contains(&longest_ns), "{longest_ns}");
}
