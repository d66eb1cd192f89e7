//! Distinguishes a panic that ends a tokio task from one that the task catches itself.
//!
//! tokio catches the first kind, and reports it only to the `JoinHandle`. Its option to shut down instead is of no use:
//! it drops the other tasks while its queue is borrowed, so a destructor that wakes a task can abort the process.

use std::backtrace::Backtrace;
use std::cell::Cell;
use std::panic;

use tokio::task::{Id, try_id};

use sim_engine::base::panics::{ORIGIN, PANICS, Panic};
use sim_engine::base::pulse::Scope;

thread_local! {
    /// True if a task has ended in the current poll.
    static HAS_ENDED: Cell<bool> = const { Cell::new(false) };
    /// Whether the thread was unwinding when it last left the span of a task. `None` if it has left none in the current poll.
    static WAS_UNWINDING: Cell<Option<bool>> = const { Cell::new(None) };
}

/// Where in the runtime a panic has begun.
struct Task {
    id: Option<Id>,
    /// `None` outside of tasks, and after `frames_of_catcher` has taken it.
    backtrace: Option<Backtrace>,
}

impl Task {
    fn of(panic: &mut Panic) -> Option<&mut Self> {
        panic.origin.as_mut()?.downcast_mut()
    }

    /// True if tokio has caught the panic, and goes on. It does so in the destructors of a task that is aborted, and in
    /// the tasks of a `LocalSet`. Only the backtrace shows that.
    fn is_swallowed(&mut self) -> bool {
        self.frames_of_catcher().is_some_and(|in_tokio| {
            let is_dropped = in_tokio.starts_with("core::Stage") || in_tokio.contains("harness::cancel_task");
            is_dropped || in_tokio.contains("tokio::task::local::LocalSet")
        })
    }

    /// The frames of tokio in the backtrace. `None` if the task catches the panic itself.
    fn frames_of_catcher(&mut self) -> Option<String> {
        let backtrace = self.backtrace.take()?;
        let _outside = Scope::outside();
        let frames = backtrace.to_string();
        let (in_task, in_tokio) = frames.split_once("tokio::runtime::task::")?;
        (!in_task.contains("catch_unwind")).then(|| in_tokio.to_owned())
    }
}

/// From now on, each panic is kept with its task. Called before a runtime is built.
pub(super) fn note_tasks_of_panics() {
    ORIGIN.get_or_init(|| {
        || {
            let id = try_id();
            Box::new(Task { id, backtrace: id.map(|_| Backtrace::force_capture()) })
        }
    });
}

/// Called before tokio polls a task.
pub(super) fn begin_poll() {
    HAS_ENDED.set(false);
    WAS_UNWINDING.set(None);
}

/// Called when the thread leaves the span that tokio puts around the future of a task.
pub(super) fn leave_span_of_task() {
    WAS_UNWINDING.set(Some(std::thread::panicking()));
}

pub(super) fn note_end_of_task() {
    HAS_ENDED.set(true);
}

/// True if a task has ended in the current poll.
pub(super) fn has_task_ended() -> bool {
    HAS_ENDED.get()
}

/// Called after tokio has polled `task`. If a panic has ended the task, this panics with the same message.
pub(super) fn end_poll(task: Id) {
    if !HAS_ENDED.get() || WAS_UNWINDING.get() == Some(false) {
        return;
    }
    let text = PANICS.with_borrow_mut(|panics| {
        let last = panics.iter_mut().rposition(|panic| Task::of(panic).is_some_and(|origin| origin.id == Some(task)));
        // Without spans, only the backtrace tells. In an optimised build it may lack a `catch_unwind` of the task.
        let has_escaped = |place: &usize| {
            WAS_UNWINDING.get().is_some() || Task::of(&mut panics[*place]).and_then(Task::frames_of_catcher).is_some()
        };
        keep_until(last.filter(has_escaped), panics)
    });
    // If the user has set another hook, no panic is known.
    if let Some(text) = text.or_else(|| WAS_UNWINDING.get().map(|_| "a spawned task panicked".to_owned())) {
        panic::resume_unwind(Box::new(text));
    }
}

/// Called after the tasks of tokio have run. If tokio has [swallowed](Task::is_swallowed) a panic, this panics with the same message.
pub(super) fn repeat_swallowed_panic() {
    let swallowed =
        |panics: &mut [Panic]| panics.iter_mut().position(|panic| Task::of(panic).is_some_and(Task::is_swallowed));
    if let Some(text) = PANICS.with_borrow_mut(|panics| keep_until(swallowed(panics), panics)) {
        panic::resume_unwind(Box::new(text));
    }
}

/// Forgets the panics after the one at `place`, and returns its text.
fn keep_until(place: Option<usize>, panics: &mut Vec<Panic>) -> Option<String> {
    panics.truncate(place? + 1);
    Some(panics.last()?.text.clone())
}
