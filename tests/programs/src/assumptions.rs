//! What `sim` assumes about the internals of tokio and of the standard library. If a new release breaks other tests,
//! look here first. Each comment names the code that relies on the assumption.

use std::backtrace::Backtrace;
use std::cell::Cell;
use std::fmt::{Debug, Write};
use std::future::{pending, poll_fn};
use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use sim::Test;
use tokio::runtime::{Builder, EnterGuard, Handle, LocalRuntime};
use tokio::sync::{Semaphore, oneshot};
use tokio::task::coop;
use tokio::time::sleep;
use tracing::field::Field;
use tracing::span::{Attributes, Id, Record};
use tracing::{Event, Metadata, Subscriber};

fn runtime() -> LocalRuntime {
    Builder::new_current_thread().enable_time().start_paused(true).build_local(Default::default()).unwrap()
}

fn is_ready(future: impl Future) -> bool {
    pin!(future).poll(&mut Context::from_waker(Waker::noop())).is_ready()
}

/// Passes each span and event on as one line.
struct Lines<F>(F);

impl<F: Fn(String) + 'static> Subscriber for Lines<F> {
    fn enabled(&self, _: &Metadata<'_>) -> bool {
        true
    }

    fn new_span(&self, span: &Attributes<'_>) -> Id {
        let mut line = format!("{} {} ", span.metadata().target(), span.metadata().name());
        span.record(&mut |field: &Field, value: &dyn Debug| write!(line, "{field}={value:?} ").unwrap());
        self.0(line);
        Id::from_u64(1)
    }

    fn event(&self, event: &Event<'_>) {
        let mut line = format!("{} ", event.metadata().target());
        event.record(&mut |field: &Field, value: &dyn Debug| write!(line, "{field}={value:?} ").unwrap());
        self.0(line);
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}
    fn record_follows_from(&self, _: &Id, _: &Id) {}
    fn enter(&self, _: &Id) {}
    fn exit(&self, _: &Id) {}
}

fn watch(each: impl Fn(String) + Send + Sync + 'static, work: impl Future) {
    // While only one subscriber exists, another thread can switch its events off.
    let _second = tracing::Dispatch::new(Lines(drop::<String>));
    tracing::subscriber::with_default(Lines(each), || drop(runtime().block_on(work)));
}

#[track_caller]
fn assert_reports(wanted: &str, work: impl Future) {
    let lines = Arc::new(Mutex::new(Vec::new()));
    let kept = Arc::clone(&lines);
    watch(move |line| kept.lock().unwrap().push(line), work);
    let lines = lines.lock().unwrap().join("\n");
    assert!(lines.contains(wanted), "tokio no longer reports `{wanted}`, but:\n{lines}");
}

// ---- program/tokio/watcher.rs and wakers.rs ----

#[test]
fn tokio_reports_when_a_timer_is_due() {
    assert_reports("runtime::resource::state_update duration=5 ", async { sleep(Duration::from_millis(5)).await });
}

#[test]
fn tokio_reports_the_kind_of_a_new_task() {
    assert_reports("tokio::task runtime.spawn kind=task ", async { drop(tokio::spawn(async {})) });
    assert_reports("tokio::task runtime.spawn kind=local ", async {
        drop(tokio::task::LocalSet::new().spawn_local(async {}))
    });
}

#[test]
fn tokio_reports_that_a_task_is_about_to_take_a_lock() {
    assert_reports(" runtime.resource.async_op ", async { drop(tokio::sync::Mutex::new(()).lock().await) });
}

#[test]
fn tokio_reports_pending_timers_locks_and_oneshot_channels() {
    let pending = |operation| format!("runtime::resource::poll_op op_name=\"{operation}\" is_ready=false");
    assert_reports(&pending("poll_elapsed"), async { is_ready(sleep(Duration::from_secs(1))) });
    assert_reports(&pending("poll_acquire"), async { is_ready(Semaphore::new(0).acquire()) });
    assert_reports(&pending("poll_recv"), async { is_ready(&mut oneshot::channel::<()>().1) });
}

#[test]
fn tokio_reports_the_clone_of_a_waker() {
    let clones = poll_fn(|context| Poll::Ready(context.waker().clone()));
    assert_reports("tokio::task::waker op=\"waker.clone\"", async { tokio::spawn(clones).await });
}

// ---- program/tokio/holds.rs and writes.rs ----

fn spend_budget() -> usize {
    (0..1_000).take_while(|_| is_ready(coop::consume_budget())).count()
}

#[test]
fn a_budget_has_128_operations_and_an_unused_one_restores_all_later_ones() {
    runtime().block_on(async {
        let first = coop::poll_proceed(&mut Context::from_waker(Waker::noop()));
        assert_eq!(spend_budget(), 127);
        drop(first);
        assert_eq!(spend_budget(), 128);
    });
}

#[test]
fn the_hook_before_a_poll_can_spend_the_budget_of_the_task() {
    let runtime = Builder::new_current_thread().on_before_task_poll(|_| _ = spend_budget()).build().unwrap();
    assert!(!runtime.block_on(runtime.spawn(async { coop::has_budget_remaining() })).unwrap());
}

#[test]
fn a_task_without_a_budget_takes_a_free_permit_and_then_yields() {
    runtime().block_on(async {
        let semaphore = Semaphore::new(1);
        let mut acquire = pin!(semaphore.acquire());
        spend_budget();
        assert_eq!((is_ready(&mut acquire), semaphore.available_permits()), (false, 0));
    });
}

#[cfg(feature = "hermetic")]
#[test]
fn a_task_dump_makes_futures_pending_before_they_do_anything() {
    runtime().block_on(async {
        let (semaphore, (sender, mut inbox)) = (Semaphore::new(1), tokio::sync::mpsc::unbounded_channel());
        let (mut acquire, ()) = (pin!(semaphore.acquire()), sender.send(()).unwrap());
        let poll = || [is_ready(&mut acquire), is_ready(inbox.recv()), is_ready(sleep(Duration::ZERO))];
        assert_eq!((tokio::runtime::dump::trace_with(poll, |_| {}), semaphore.available_permits()), ([false; 3], 1));
    });
}

// ---- program/tokio/workers.rs ----

#[test]
fn spawn_reports_a_task_before_it_looks_for_the_current_runtime() {
    thread_local!(static ENTERED: Cell<Option<EnterGuard<'static>>> = const { Cell::new(None) });
    let other = runtime();
    let handle: &Handle = Box::leak(Box::new(other.handle().clone()));
    let divert = move |line: String| {
        if line.contains("kind=task") {
            ENTERED.set(Some(handle.enter()));
        }
    };
    watch(divert, async { drop((tokio::spawn(async {}), ENTERED.take())) });
    assert_eq!(other.metrics().num_alive_tasks(), 1);
}

#[test]
fn the_text_of_a_guard_tells_how_many_others_there_are() {
    runtime().block_on(async {
        let (handle, text) = (Handle::current(), || format!("{:?}", Handle::current().enter()));
        let before = text();
        tokio::spawn(async {});
        assert_eq!(text(), before);
        let _entered = handle.enter();
        assert_ne!(text(), before);
    });
}

#[test]
fn advance_moves_the_clock_in_its_first_poll() {
    let (runtime, second) = (runtime(), Duration::from_secs(1));
    let (_entered, began) = (runtime.enter(), tokio::time::Instant::now());
    is_ready(tokio::time::advance(second));
    assert_eq!(began.elapsed(), second);
}

#[test]
fn a_task_that_is_woken_from_outside_its_runtime_is_in_the_global_queue() {
    let (runtime, (sender, receiver)) = (runtime(), oneshot::channel());
    runtime.spawn_local(receiver);
    runtime.block_on(tokio::task::yield_now());
    assert_eq!(runtime.metrics().global_queue_depth(), 0);
    sender.send(()).unwrap();
    assert_eq!(runtime.metrics().global_queue_depth(), 1);
}

// ---- base/panics/ and program/frames.rs ----

#[test]
fn the_panics_of_tokio_have_the_texts_that_hints_look_for() {
    let cases: [(fn(), &str); 4] = [
        (|| tokio::task::block_in_place(|| {}), "sim::fs::block_in_place"),
        (|| drop(tokio::sync::Mutex::new(()).blocking_lock()), "can block only in `sim::fs::spawn_blocking`"),
        (|| Handle::current().block_on(async {}), "`block_on` works only in"),
        (|| _ = is_ready(tokio::net::TcpListener::bind("127.0.0.1:0")), "sim::net"),
    ];
    for (mistake, hint) in cases {
        let test = Test::new().client("app", async move |_| {
            mistake();
            Ok(())
        });
        let detail = test.expect_failure(1).detail;
        assert!(detail.contains(hint), "the hint `{hint}` is missing from: {detail}");
    }
}

#[test]
fn the_backtrace_of_an_aborted_task_has_the_frames_of_tokio() {
    struct Traces(std::sync::mpsc::Sender<String>);
    impl Drop for Traces {
        fn drop(&mut self) {
            self.0.send(Backtrace::force_capture().to_string()).unwrap();
        }
    }
    let (runtime, (sender, frames)) = (runtime(), std::sync::mpsc::channel());
    let traces = Traces(sender);
    let task = runtime.spawn_local(async move { (traces, pending::<()>().await) });
    task.abort();
    assert!(runtime.block_on(task).is_err());
    let frames = frames.recv().unwrap();
    assert!(frames.contains("tokio::runtime::task::harness::cancel_task"), "{frames}");
}

#[test]
fn the_text_of_a_backtrace_has_a_line_with_the_place_of_each_frame() {
    let (frames, place) = (format!("{:#}", Backtrace::force_capture()), format!("assumptions.rs:{}:", line!()));
    assert!(frames.lines().any(|line| line.trim_start().starts_with("at ") && line.contains(&place)), "{frames}");
}

// ---- sim/system/src/hermetic/ ----

#[cfg(feature = "hermetic")]
#[test]
fn the_keys_of_a_hash_map_are_a_thread_local_variable_that_can_be_replaced() {
    use std::hash::{BuildHasher, RandomState};
    let hash_after = |maps| {
        let other = async move || {
            (0..maps).for_each(|_| _ = std::hint::black_box(RandomState::new()));
            std::io::Result::Ok(())
        };
        let test = Test::new().host("other", other).client("app", async |_| Err(RandomState::new().hash_one(0))?);
        test.expect_failure(1).detail
    };
    assert_eq!(hash_after(0), hash_after(3), "the maps of one host change the keys of another");
}

#[cfg(feature = "hermetic")]
#[test]
#[allow(clippy::disallowed_methods, reason = "with `hermetic`, the clock of the standard library is virtual")]
fn the_standard_library_reads_clocks_and_waits_through_the_c_library() {
    const SECOND: Duration = Duration::from_secs(1);
    let waits: [(&str, fn()); 3] = [
        ("sleep", || std::thread::sleep(SECOND)),
        ("park", || std::thread::park_timeout(SECOND)),
        ("Condvar", || drop(std::sync::Condvar::new().wait_timeout(Mutex::new(()).lock().unwrap(), SECOND))),
    ];
    let test = Test::new().client("app", async move |_| {
        for (name, wait) in waits {
            let began = (tokio::time::Instant::now(), std::time::Instant::now());
            sim::fs::spawn_blocking(wait).await?;
            assert!(began.0.elapsed() >= SECOND, "{name} does not wait in virtual time");
            assert_eq!(began.0.elapsed(), began.1.elapsed(), "`Instant` does not show virtual time");
        }
        Ok(())
    });
    test.check(1);
}
