//! One replay, on a thread of its own. It halts in the middle of an event, and so the whole cluster stands still.
//!
//! The life of the debugged process is a sequence of *scenes*, which is the same in each replay. A scene is a turn of
//! one of its threads, or a moment at which none of them runs, such as the start of an event.

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::{Builder, JoinHandle};

use sim::command_line::stepping::{Unstarted, current_event, next_ns};
use sim::run::World;

use super::survey::result_of;
use crate::Server;
use crate::host::Stop;
use crate::host::debugging::{Debuggee, Reached, Trap};
use crate::kernel::inspection::ServerProcess;
use crate::kernel::observer::{Observer, Sight};
use crate::kernel::{Id, Kernel, Limit};
use crate::tools::{kernels, observed};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Turn,
    BeforeEvent,
    /// A handler is about to get this fault, which has happened at this stack pointer.
    Fault(i32, u64),
    Crash(i32),
    Limit,
    ProcessEnds,
    RunEnds,
}

#[derive(Clone, Copy)]
pub(super) struct Scene {
    /// Counted from 1.
    pub(super) number: u64,
    pub(super) kind: Kind,
    pub(super) event: u64,
    pub(super) at_ns: u64,
    pub(super) process: Id,
    pub(super) thread: Id,
}

/// A replay halts at the first scene that is there, or is past it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Until {
    Scene(u64),
    Event(u64),
    Time(u64),
    /// The crash or the end of the process in this event.
    EndIn(u64),
    /// The fault in this event at this stack pointer.
    Fault(u64, u64),
    Crash,
}

impl Until {
    pub(super) fn is_reached(self, scene: &Scene) -> bool {
        let is_crash = matches!(scene.kind, Kind::Crash(_) | Kind::Limit);
        match self {
            Self::Scene(number) => scene.number >= number,
            Self::Event(event) => scene.event >= event,
            Self::Time(at_ns) => scene.at_ns >= at_ns,
            Self::EndIn(event) => scene.event >= event && (is_crash || scene.kind == Kind::ProcessEnds),
            Self::Fault(event, pointer) => {
                scene.event >= event && matches!(scene.kind, Kind::Fault(_, at) if at == pointer)
            }
            Self::Crash => is_crash,
        }
    }
}

/// Where a replay halts next.
pub(super) struct Order {
    pub(super) until: Until,
    pub(super) traps: Vec<Trap>,
    /// This thread also halts after each instruction.
    pub(super) stepped: Option<Id>,
    /// If this is set, the traps apply to no other thread.
    pub(super) only: Option<Id>,
    /// If this becomes true, it halts at the next scene.
    pub(super) interrupt: Option<Arc<AtomicBool>>,
}

impl Order {
    pub(super) fn until(until: Until) -> Self {
        Self { until, traps: Vec::new(), stepped: None, only: None, interrupt: None }
    }

    fn halts_at(&self, scene: &Scene) -> bool {
        let is_interrupted = self.interrupt.as_ref().is_some_and(|flag| flag.load(Ordering::Relaxed));
        self.until.is_reached(scene) || scene.kind == Kind::RunEnds || is_interrupted
    }

    fn traps_of(&self, thread: Id) -> Vec<Trap> {
        let mut traps = if self.only.is_none_or(|only| only == thread) { self.traps.clone() } else { Vec::new() };
        traps.extend((self.stepped == Some(thread)).then_some(Trap::Step));
        traps.sort_unstable();
        traps.dedup();
        traps
    }
}

#[derive(Clone)]
pub(super) struct Halt {
    pub(super) scene: Scene,
    /// False before the first instruction of a turn. If it is true, there are `hits`.
    pub(super) has_run: bool,
    pub(super) hits: Vec<Trap>,
}

enum Request {
    Go(Order),
    Look(Box<dyn FnOnce(&Kernel) + Send>),
    Quit,
}

enum Reply {
    /// A scene has begun. If it is a turn, this is its thread.
    Scene(Option<Id>),
    Halt(Halt),
    Result(String),
}

pub(super) struct Replayer {
    requests: Sender<Request>,
    replies: Receiver<Reply>,
    thread: Option<JoinHandle<()>>,
    /// For each scene so far, the thread whose turn it is.
    pub(super) turns: Vec<Option<Id>>,
    /// How the run has ended, once it has.
    pub(super) result: Option<String>,
}

impl Replayer {
    /// The run begins with the first order.
    pub(super) fn new(run: Unstarted, processes: Vec<ServerProcess>) -> Result<Self, String> {
        let ((requests, inbox), (outbox, replies)) = (channel(), channel());
        let replay = move || {
            let Ok(Request::Go(order)) = inbox.recv() else { return };
            Follower { inbox, outbox, processes, current: None, scenes: 0, order: Some(order) }.follow(run.world());
        };
        let thread = Builder::new().name("replay".to_owned()).stack_size(8 << 20).spawn(replay);
        let thread = thread.map_err(|error| format!("cannot start a thread: {error}"))?;
        Ok(Self { requests, replies, thread: Some(thread), turns: Vec::new(), result: None })
    }

    /// `None` if the run has ended, and its processes are gone.
    pub(super) fn go(&mut self, order: Order) -> Option<Halt> {
        self.requests.send(Request::Go(order)).ok()?;
        loop {
            match self.replies.recv().ok()? {
                Reply::Scene(thread) => self.turns.push(thread),
                Reply::Halt(halt) => return Some(halt),
                Reply::Result(result) => self.result = Some(result),
            }
        }
    }

    /// Calls `action` with the machine of the process. Only the thread of the replay may use ptrace on it.
    pub(super) fn look<T: Send + 'static>(
        &self,
        action: impl FnOnce(&Kernel) -> Option<T> + Send + 'static,
    ) -> Option<T> {
        let (sender, answer) = channel::<Box<dyn std::any::Any + Send>>();
        self.requests.send(Request::Look(Box::new(move |kernel| _ = sender.send(Box::new(action(kernel)))))).ok()?;
        *answer.recv().ok()?.downcast().ok()?
    }
}

impl Drop for Replayer {
    /// Waits until all processes of the run are killed and collected.
    fn drop(&mut self) {
        let _ = self.requests.send(Request::Quit);
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

/// The side of a [`Replayer`] that is inside the run.
struct Follower {
    inbox: Receiver<Request>,
    outbox: Sender<Reply>,
    processes: Vec<ServerProcess>,
    /// The last of them that has had a turn.
    current: Option<ServerProcess>,
    scenes: u64,
    /// `None` once the run is abandoned.
    order: Option<Order>,
}

impl Follower {
    fn follow(self, mut world: World<Server>) {
        let follower = Rc::new(RefCell::new(self));
        observed(follower.clone(), || {
            while follower.borrow().order.is_some() && world.step() {
                follower.borrow_mut().between_events(&world, Kind::BeforeEvent, (world.events() + 1, next_ns(&world)));
            }
        });
        let mut follower = follower.borrow_mut();
        let _ = follower.outbox.send(Reply::Result(result_of(&world)));
        follower.between_events(&world, Kind::RunEnds, (world.events(), world.now_ns()));
    }

    fn between_events(&mut self, world: &World<Server>, kind: Kind, when: (u64, u64)) {
        if let Some(process) = &self.current
            && let Some(kernel) = kernels(world).find(|kernel| kernel.host_name() == process.host)
            && let Some(thread) = kernel.main_actor(process.id)
        {
            self.pass(kernel, thread, kind, when);
        }
    }

    /// `None` if the thread is not one of the debugged process.
    fn begin_scene(&mut self, kernel: &Kernel, thread: Id, kind: Kind, (event, at_ns): (u64, u64)) -> Option<Scene> {
        let process = kernel.server_of(thread).filter(|process| self.processes.contains(process))?;
        self.scenes += 1;
        let _ = self.outbox.send(Reply::Scene((kind == Kind::Turn).then_some(thread)));
        Some(Scene { number: self.scenes, kind, event, at_ns, process: self.current.insert(process).id, thread })
    }

    /// Goes through a scene that is no turn.
    fn pass(&mut self, kernel: &Kernel, thread: Id, kind: Kind, when: (u64, u64)) {
        if let Some(scene) = self.begin_scene(kernel, thread, kind, when)
            && self.order.as_ref().is_some_and(|order| order.halts_at(&scene))
        {
            self.halt(kernel, Halt { scene, has_run: false, hits: Vec::new() });
        }
    }

    /// Waits for the next order.
    fn halt(&mut self, kernel: &Kernel, halt: Halt) {
        let _ = self.outbox.send(Reply::Halt(halt));
        self.order = loop {
            match self.inbox.recv() {
                Ok(Request::Look(action)) => action(kernel),
                Ok(Request::Go(order)) => break Some(order),
                Ok(Request::Quit) | Err(_) => break None,
            }
        };
    }

    fn take_turn(&mut self, kernel: &Kernel, scene: Scene, signal: i32) -> Result<Option<Stop>, Limit> {
        let thread = scene.thread;
        let debuggee = Debuggee { tracee: kernel.tracee_of(thread), run: &|| kernel.run_thread(thread, 0) };
        let mut has_run = false;
        while let Some(order) = &self.order {
            let (traps, halts) = (order.traps_of(thread), !has_run && order.halts_at(&scene));
            let reached = match has_run {
                true => debuggee.advance(&traps)?,
                false if halts || !traps.is_empty() => debuggee.begin_turn(signal, &traps)?,
                false => return run_freely(kernel, thread, signal),
            };
            match reached {
                Reached::Traps(hits) if halts || !hits.is_empty() => self.halt(kernel, Halt { scene, has_run, hits }),
                Reached::Traps(_) => {}
                Reached::EndOfTurn(stop) => return Ok(stop),
            }
            has_run = true;
        }
        Ok(ABANDONED)
    }
}

/// The end of a turn that ends the run at once, since the kernel takes its process for killed.
const ABANDONED: Option<Stop> = Some(Stop::Ended(libc::SIGKILL));

/// A look for a spin may leave a `SIGSTOP` behind. That depends on real time, so it must not begin a scene.
fn run_freely(kernel: &Kernel, thread: Id, signal: i32) -> Result<Option<Stop>, Limit> {
    match kernel.run_thread(thread, signal)? {
        Some(Stop::Signal(libc::SIGSTOP)) => run_freely(kernel, thread, 0),
        stop => Ok(stop),
    }
}

impl Observer for Follower {
    fn run(&mut self, kernel: &Kernel, thread: Id, signal: i32) -> Result<Option<Stop>, Limit> {
        match self.begin_scene(kernel, thread, Kind::Turn, current_event()) {
            Some(scene) => self.take_turn(kernel, scene, signal),
            None if self.order.is_none() => Ok(ABANDONED),
            None => kernel.run_thread(thread, signal),
        }
    }

    fn see(&mut self, kernel: &Kernel, thread: Id, sight: Sight) {
        let kind = match sight {
            Sight::Fault(signal, pointer) => Kind::Fault(signal, pointer),
            Sight::Crash(signal) => Kind::Crash(signal),
            Sight::Limit => Kind::Limit,
            Sight::End => Kind::ProcessEnds,
            _ => return,
        };
        self.pass(kernel, thread, kind, current_event());
    }
}
