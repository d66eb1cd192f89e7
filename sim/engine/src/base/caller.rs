//! The test or command that started the runs of a thread. If a run ends the process, the report takes its exit code and
//! its replay command from this caller.

use std::cell::RefCell;
use std::sync::{Arc, Mutex, PoisonError};

/// A report names at most this many earlier failures.
const MAX_FOUND: usize = 10;

/// Returns the command that repeats the run of a seed. The watchdog calls it on its own thread.
type Replay = Box<dyn Fn(u64) -> String + Send + Sync>;

/// Called once the run of this thread is known to end the process. Returns further lines for its report.
type BeforeExit = Box<dyn Fn() -> String + Send>;

/// What kind of program makes the runs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Host {
    Test,
    CommandLine,
}

/// A test or a command. All threads that work for it share it.
pub struct Caller {
    pub(super) host: Host,
    pub(super) replay: Replay,
    /// True if the caller replays a run that another process has made.
    pub is_replay: bool,
    /// For each signature of a failure: the first seed that had it, the signature, and the text of the failure.
    found: Mutex<Vec<(u64, String, String)>>,
    /// The source locations of the panics whose backtraces were printed.
    traced: Mutex<Vec<String>>,
    before_exit: Mutex<Option<BeforeExit>>,
}

thread_local! {
    static CURRENT: RefCell<Option<Arc<Caller>>> = const { RefCell::new(None) };
}

impl Caller {
    pub fn new(host: Host, is_replay: bool, replay: Replay) -> Arc<Self> {
        let (found, traced, before_exit) = Default::default();
        Arc::new(Self { host, replay, is_replay, found, traced, before_exit })
    }

    /// The caller of this thread. If none was [entered](Self::enter), it is a test or program that makes its own runs.
    pub fn current() -> Arc<Self> {
        let unnamed = || {
            let replay = match test_name() {
                Some(test) => format!("cargo test {test}"),
                None => "start the program again in the same way".to_owned(),
            };
            Self::new(Host::Test, false, Box::new(move |_| replay.clone()))
        };
        // `CURRENT` is gone if another thread-local variable drops a `World` while the thread ends.
        let current = CURRENT.try_with(|current| Arc::clone(current.borrow_mut().get_or_insert_with(unnamed)));
        current.unwrap_or_else(|_| Self::new(Host::Test, false, Box::new(|_| String::new())))
    }

    /// Makes this the caller of this thread, until the result is dropped.
    pub fn enter(self: &Arc<Self>) -> Called {
        Called(CURRENT.replace(Some(Arc::clone(self))))
    }

    /// Keeps a failure, so that it is reported even if a later run ends the process.
    pub fn keep(&self, seed: u64, signature: &str, text: String) {
        let mut found = self.found.lock().unwrap_or_else(PoisonError::into_inner);
        if found.len() < MAX_FOUND && found.iter().all(|(_, known, _)| known != signature) {
            found.push((seed, signature.to_owned(), text));
        }
    }

    /// Until the result is dropped, a run that ends the process calls `action`, maybe on another thread.
    pub fn before_exit(self: Arc<Self>, action: BeforeExit) -> ExitAction {
        *self.before_exit.lock().unwrap_or_else(PoisonError::into_inner) = Some(action);
        ExitAction(self)
    }

    pub(super) fn take_exit_action(&self) -> Option<BeforeExit> {
        self.before_exit.lock().unwrap_or_else(PoisonError::into_inner).take()
    }

    pub(super) fn found(&self) -> Vec<(u64, String, String)> {
        self.found.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Calls `visit` with the seed and the text of each kept failure. It neither allocates nor waits for a lock.
    pub(super) fn try_each_found(&self, visit: &mut dyn FnMut(u64, &str)) {
        if let Ok(found) = self.found.try_lock() {
            found.iter().for_each(|(seed, _, text)| visit(*seed, text));
        }
    }

    /// True on the first call with the source location `place`. Shrinking repeats a panic thousands of times.
    pub(super) fn wants_backtrace(&self, place: &str) -> bool {
        let mut traced = self.traced.lock().unwrap_or_else(PoisonError::into_inner);
        let is_new = !traced.iter().any(|known| known == place);
        traced.extend(is_new.then(|| place.to_owned()));
        is_new
    }
}

/// Restores the previous caller of the thread when it is dropped.
#[must_use = "the caller is left when this is dropped"]
pub struct Called(Option<Arc<Caller>>);

impl Drop for Called {
    fn drop(&mut self) {
        CURRENT.set(self.0.take());
    }
}

/// Takes back the action of [`Caller::before_exit`] when it is dropped.
#[must_use = "the action is taken back when this is dropped"]
pub struct ExitAction(Arc<Caller>);

impl Drop for ExitAction {
    fn drop(&mut self) {
        self.0.take_exit_action();
    }
}

/// The name of the test that calls this, as `cargo test` takes it. `None` if no test does.
pub fn test_name() -> Option<String> {
    // The test harness names the thread of a test after the test.
    std::thread::current().name().filter(|name| *name != "main").map(str::to_owned)
}
