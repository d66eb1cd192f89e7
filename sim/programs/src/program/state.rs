//! The part of a node that does not depend on the program's types, and is therefore compiled once.

use std::any::Any;
use std::borrow::Cow;
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::error::Error;
use std::rc::Rc;
use std::task::{Context, Poll};

use rand::TryRng;

use super::executor::Executor;
use super::exit::GO_ON;
use super::inbox::Inbox;
use super::io::Io;
use super::local::Local;
use super::promise::Promise;
use sim_engine::base::{Choice, NodeId, one_line};
use sim_engine::model::plan::{Operation, WriteError};
use sim_engine::simulator::context::{RemarkKind, RunContext, Signal};
use sim_engine::simulator::subject::{Layout, Options, RequestId};

/// The largest number of writes that may complete at one instant. Correct programs stay far below it.
const MAX_WRITES_AT_ONCE: u32 = 100_000;

/// Reports show so many characters of a client's error.
const LONGEST_ERROR: usize = 300;

pub(super) struct NodeState {
    pub(super) executor: Executor,
    /// The number of messages, requests and operations that have arrived.
    arrivals: Cell<u64>,
    operations: Inbox<Operation>,
    /// By number, the calls that wait for a reply. Each is a [`CallPromise`](super::calls::CallPromise).
    calls: RefCell<BTreeMap<u64, Rc<dyn Any>>>,
    next_call: Cell<u64>,
    /// The calls of other nodes that this one has received and not replied to.
    handled: RefCell<Vec<(NodeId, u64)>>,
    /// The unfinished writes, the oldest first.
    writes: RefCell<VecDeque<Write>>,
    /// The time in ns and the number of arrivals at the last write that completed, and how many have completed at both.
    writes_at_once: Cell<((u64, u64), u32)>,
    status: RefCell<Cow<'static, str>>,
    /// Why a command of a client host has failed last.
    last_error: RefCell<Option<String>>,
}

/// An unfinished write.
struct Write {
    result: WriteResult,
    /// True if the program goes on when the write fails.
    may_fail: bool,
}

pub(super) type WriteResult = Local<Promise<Result<(), WriteError>>>;

impl NodeState {
    pub(super) fn new(node: NodeId, now_ns: u64, mut random: Choice, options: Options, settings: &dyn Any) -> Self {
        let options = Layout::of(settings).map_or(options, |layout| layout.subject.options);
        // A late reply to an earlier process of this node must not match a call of this one.
        let Ok(first_call) = random.try_next_u64();
        Self {
            executor: Executor::new(node, now_ns, random, options),
            arrivals: Cell::new(0),
            operations: Inbox::new(),
            calls: RefCell::default(),
            next_call: Cell::new(first_call),
            handled: RefCell::default(),
            writes: RefCell::default(),
            writes_at_once: Cell::default(),
            status: RefCell::default(),
            last_error: RefCell::default(),
        }
    }

    #[inline]
    pub(super) fn next_arrival(&self) -> u64 {
        self.arrivals.replace(self.arrivals.get() + 1)
    }

    pub(super) fn receive_operation(&self, operation: Operation) {
        self.operations.push(self.next_arrival(), operation);
    }

    pub(super) fn first_operation(&self) -> Option<u64> {
        self.operations.first()
    }

    pub(super) fn poll_operation(&self, context: &Context<'_>) -> Poll<Operation> {
        self.operations.poll(&self.executor, context)
    }

    /// Returns the number of the new call.
    pub(super) fn add_call(&self, reply: Rc<dyn Any>) -> u64 {
        let number = self.next_call.replace(self.next_call.get().wrapping_add(1));
        self.calls.borrow_mut().insert(number, reply);
        number
    }

    /// `None` if the caller waits no longer, or had a reply before.
    pub(super) fn take_call(&self, number: u64) -> Option<Rc<dyn Any>> {
        self.calls.borrow_mut().remove(&number)
    }

    pub(super) fn begin_handling(&self, caller: NodeId, call: u64) {
        self.handled.borrow_mut().push((caller, call));
    }

    pub(super) fn handles(&self, caller: NodeId, call: u64) -> bool {
        self.handled.borrow().contains(&(caller, call))
    }

    pub(super) fn end_handling(&self, caller: NodeId, call: u64) {
        let mut handled = self.handled.borrow_mut();
        if let Some(place) = handled.iter().position(|known| *known == (caller, call)) {
            handled.swap_remove(place);
        }
    }

    /// The result never comes unless the write `is_started`.
    pub(super) fn add_write(&self, is_started: bool, may_fail: bool) -> WriteResult {
        let result = Local::new(Promise::new());
        if is_started {
            self.writes.borrow_mut().push_back(Write { result: result.clone(), may_fail });
        }
        result
    }

    /// The write at `place` among the unfinished ones is durable.
    pub(super) fn written(&self, place: usize) {
        self.count_write();
        if let Some(write) = self.writes.borrow_mut().remove(place) {
            write.result.keep(Ok(()));
        }
    }

    /// Ends a loop around a write. If writes take no time, it would never let another event happen.
    fn count_write(&self) {
        let (instant, (last, count)) = ((self.executor.now_ns(), self.arrivals.get()), self.writes_at_once.get());
        assert!(
            instant != last || count < MAX_WRITES_AT_ONCE,
            "{} writes without end, on a disk whose writes take no time. Its tasks are: {}",
            self.executor.node(),
            self.executor.waiting_tasks().join(", ")
        );
        self.writes_at_once.set((instant, if instant == last { count + 1 } else { 0 }));
    }

    /// True if a task waits for an operation, a reply or a write.
    pub(super) fn awaits_input(&self) -> bool {
        self.executor.io().is_some_and(Io::is_awaited)
            || self.operations.is_awaited()
            || !self.calls.borrow().is_empty()
            || !self.writes.borrow().is_empty()
    }

    /// All unfinished writes have failed. Returns false if the program cannot go on.
    pub(super) fn writes_failed(&self, error: WriteError) -> bool {
        let writes = self.writes.take();
        let goes_on = writes.iter().all(|write| write.may_fail);
        if goes_on {
            writes.iter().for_each(|write| write.result.keep(Err(error)));
        }
        goes_on
    }

    /// Called when [`Program::run`](super::Program::run) returns. Returns the error for which the run fails.
    pub(super) fn end_program(&self, result: Result<(), String>) -> Option<String> {
        let (exit, node) = (self.executor.exit(), self.executor.node());
        if !exit.is_allowed() || result.is_err() && !exit.may_fail.get() {
            return result.err().as_deref().map(sim_engine::base::panics::without_task_ids);
        }
        exit.is_due.set(true);
        RunContext::remark(RemarkKind::Other, &|| {
            result
                .as_ref()
                .map_or_else(|error| format!("{node} exits: {}", one_line(error)), |()| format!("{node} exits"))
        });
        None
    }

    /// Called before a step for a deadline, which is how a signal arrives. Without tokio, SIGTERM is left to the
    /// simulator.
    pub(super) fn take_signal(&self, uses_tokio: bool) -> bool {
        let (exit, node) = (self.executor.exit(), self.executor.node());
        if !uses_tokio && RunContext::process(node).signal == Some(Signal::Terminate) {
            return false;
        }
        match RunContext::take_signal(node) {
            None => return false,
            Some(Signal::Terminate) => exit.signal(),
            Some(Signal::Kill) => exit.has_happened.set(true),
            Some(Signal::GoOn) => exit.notify(GO_ON),
            Some(Signal::Reset(peers)) => _ = self.executor.io().inspect(|io| io.reset_connections(peers)),
        }
        if exit.has_happened.get() && RunContext::process(node).is_stopped {
            self.executor.io().inspect(|io| io.close_sockets());
        }
        true
    }

    pub(super) fn set_status(&self, text: Cow<'static, str>) {
        self.status.replace(text);
    }

    /// A client host gives up the request `id`.
    pub(super) fn note_failed_command(&self, id: RequestId, error: &dyn Error) {
        let causes: Vec<String> =
            std::iter::successors(Some(error), |error| (*error).source()).map(<_>::to_string).collect();
        let text = format!("{:.LONGEST_ERROR$}", causes.join(": ").replace(char::is_control, " "));
        self.set_status(format!("{} fails: {text}", id.name()).into());
        self.last_error.replace(Some(text));
    }

    /// The tasks of the node, for the report of a stalled cluster. On a client host, also the last error.
    ///
    /// What they wait for goes to the notes of the run, because a failure must be the same whether or not its run is recorded.
    pub(super) fn waiting_tasks(&self) -> Vec<String> {
        self.executor.waits().report(self.executor.node());
        let mut tasks = self.executor.waiting_tasks();
        if let (Some(last), Some(error)) = (tasks.last_mut(), &*self.last_error.borrow()) {
            *last = format!("{last}. Its last command that failed has the error: {error}");
        }
        tasks
    }

    pub(super) fn status(&self) -> Option<String> {
        Some(self.status.borrow().to_string()).filter(|text| !text.is_empty())
    }
}
