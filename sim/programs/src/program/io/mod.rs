//! Sockets and files for programs, on the models of [`os`](crate::os).
//!
//! The public types in `net/` and `fs/` are plain handles, so they are `Send` and `Sync`. Each call finds the `Io` of
//! the node whose task is running.

mod dials;
pub mod drive;
pub mod fs;
pub mod net;
mod sockets;

use std::any::Any;
use std::cell::{RefCell, RefMut};
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

pub use self::drive::Drive;
use self::drive::Files;
use self::sockets::Sockets;
use super::executor::Executor;
use super::origin::Census;
use super::{IoAsk, IoSetup, tokio};
use crate::os::is_shared;
use sim_engine::base::{Choices, HostSet, IS_HERMETIC, NodeId};
use sim_engine::model::plan::WriteError;
use sim_engine::simulator::context::RunContext;

pub(super) use crate::os::Packet as Segment;

/// The sockets and the files of one node, from its start to its crash.
pub(super) struct Io {
    /// Tells this node from other nodes, and from its own earlier starts.
    process: u64,
    /// `None` unless the program [uses TCP](super::Program::USES_TCP).
    sockets: Option<RefCell<Sockets>>,
    /// `None` unless the program's disk is a [`Drive`].
    files: Option<Files>,
    /// The sockets and files that are open.
    census: RefCell<Census>,
    nodes: u8,
    node_of_host: fn(&str) -> Option<NodeId>,
    ask: Box<dyn Fn(IoAsk)>,
}

impl Io {
    pub(super) fn new(setup: IoSetup<'_>) -> Self {
        let IoSetup { node, nodes, uses_tcp, disk, seed, node_of_host, ask } = setup;
        let choice = |salt| Choices::new(seed).rerolled(salt).plan();
        let sockets = uses_tcp.then(|| RefCell::new(Sockets::new(node, choice(1), choice(2))));
        let files = disk.downcast_ref::<Drive>().map(|drive| drive.mount(choice(3)));
        Self { process: seed, sockets, files, census: RefCell::default(), nodes, node_of_host, ask }
    }

    // ---- What the simulator does ----

    /// Takes a segment from the network.
    pub(super) fn receive(&self, segment: Segment, now_ns: u64) {
        self.sockets().receive(segment, now_ns);
    }

    /// Called before the tasks run. Returns true if a socket has woken one.
    pub(super) fn begin_step(&self, now_ns: u64) -> bool {
        self.files.iter().for_each(|files| files.begin_step(now_ns));
        let Some(sockets) = &self.sockets else { return false };
        if sockets.borrow().is_timer_due(now_ns) {
            self.transmit(now_ns);
        }
        sockets.borrow_mut().take_woken()
    }

    /// Called after the tasks have run.
    pub(super) fn end_step(&self) {
        if IS_HERMETIC && let Some(files) = &self.files {
            sim_system::peek_paths().into_iter().for_each(|path| files.note_real_use(path));
        }
    }

    /// Sends what the tasks have written to sockets, and handles the timers of TCP.
    pub(super) fn transmit(&self, now_ns: u64) {
        let Some(sockets) = &self.sockets else { return };
        for segment in sockets.borrow_mut().transmit(now_ns) {
            // Segments for other addresses are lost.
            if is_shared(*segment.to.ip()) {
                let others = NodeId::all(self.nodes).filter(|to| sockets::address_of(*to) != *segment.from.ip());
                others.for_each(|to| (self.ask)(IoAsk::Send(to, segment.clone())));
            } else if let Some(to) = sockets::node_at(*segment.to.ip()).filter(|to| to.0 < self.nodes) {
                (self.ask)(IoAsk::Send(to, segment));
            }
        }
    }

    /// The process has ended, and its machine runs on.
    pub(super) fn close_sockets(&self) {
        self.sockets.iter().for_each(|sockets| sockets.borrow_mut().close_all());
    }

    /// The network breaks the connections with `peers`.
    pub(super) fn reset_connections(&self, peers: HostSet) {
        self.sockets.iter().for_each(|sockets| sockets.borrow_mut().reset_connections(peers));
    }

    /// When the node must be stepped for its sockets, in ns on its clock.
    pub(super) fn deadline_ns(&self) -> Option<u64> {
        self.sockets.as_ref()?.borrow().deadline_ns()
    }

    /// The sync at `place` among the unfinished ones is durable. Returns true if it was a blocking one.
    pub(super) fn synced(&self, place: usize) -> bool {
        self.files.as_ref().is_some_and(|files| files.synced(place))
    }

    /// All unfinished syncs have failed.
    pub(super) fn syncs_failed(&self, error: WriteError) {
        self.files.iter().for_each(|files| files.syncs_failed(error));
    }

    /// Ready once no blocking sync is unfinished.
    pub(super) fn poll_unblocked(&self, context: &Context<'_>) -> Poll<()> {
        self.files.as_ref().map_or(Poll::Ready(()), |files| files.poll_unblocked(context))
    }

    /// True if a task waits for a socket or a sync.
    pub(super) fn is_awaited(&self) -> bool {
        self.sockets.as_ref().is_some_and(|sockets| sockets.borrow().is_awaited())
            || self.files.as_ref().is_some_and(Files::is_syncing)
    }

    pub(super) fn census(&self) -> RefMut<'_, Census> {
        self.census.borrow_mut()
    }

    // ---- What handles use ----

    fn sockets(&self) -> RefMut<'_, Sockets> {
        self.sockets.as_ref().expect(NEEDS_TCP).borrow_mut()
    }

    fn files(&self) -> &Files {
        self.files.as_ref().expect(NEEDS_DRIVE)
    }

    /// Asks the simulator for a write to the disk.
    fn write(&self, write: impl Any) {
        (self.ask)(IoAsk::Write(Box::new(write)));
    }
}

/// The call that has opened a socket or a file.
type Place = &'static std::panic::Location<'static>;

const NEEDS_TCP: &str = "`sim::net` needs `const USES_TCP: bool = true;` in your `impl Program`";
const NEEDS_DRIVE: &str = "`sim::fs` needs `type Disk = sim::fs::Drive;` in your `impl Program`";

/// The node whose task is running.
struct Running(Executor);

impl Running {
    /// `needs` is the panic's message if the program has neither sockets nor files.
    ///
    /// # Errors
    /// If the node has crashed, and this is a destructor of one of its tasks. A real crash would not run it.
    fn node(needs: &str) -> io::Result<Self> {
        let executor =
            Executor::try_current().expect("`sim::net` and `sim::fs` work only in the tasks of a simulated node");
        assert!(executor.io().is_some(), "{needs}");
        match executor.check_use("uses a socket or a file") {
            true => Ok(Self(executor)),
            false => {
                tokio::unwind_thread();
                Err(io::Error::other("the node has crashed"))
            }
        }
    }

    /// Like [`node`](Self::node), for a socket or a file that was opened by this [process](Io::process).
    fn owner(process: u64) -> io::Result<Self> {
        const FOREIGN: &str = "a node uses a socket or a file that another node has opened, or that was open before a crash. \
                               Is it in a `static`?";
        let running = Self::node(FOREIGN)?;
        assert!(running.io().process == process, "{FOREIGN}");
        Ok(running)
    }

    /// Like [`owner`](Self::owner), for destructors. `None` if there is nothing to close.
    fn closing(process: u64) -> Option<Self> {
        let executor = Executor::try_current()?;
        (executor.io()?.process == process && executor.check_use("closes a socket or a file")).then_some(Self(executor))
    }

    /// The time that the next operation on files takes, if it takes any.
    fn next_delay(&self) -> Option<Duration> {
        let (operations, each_ns) = RunContext::process(self.0.node()).file_delay?;
        let is_delayed = operations & self.io().files().next_operation() != 0 && !self.0.exit().may_panic.get();
        (is_delayed && !self.0.exit().has_happened.get()).then(|| Duration::from_nanos(each_ns))
    }

    /// Called before a blocking operation on files. On a thread of its own, it may take time.
    ///
    /// # Errors
    /// If the node crashes meanwhile.
    fn after_delay(self) -> io::Result<Self> {
        let Some(delay) = tokio::is_on_thread().then(|| self.next_delay()).flatten() else { return Ok(self) };
        let mut sleep = self.0.sleep(delay);
        tokio::wait_for_file(&mut |context| Pin::new(&mut sleep).poll(context));
        Self::node(NEEDS_DRIVE)
    }

    /// Called when the program learns that a fault has failed a write or a sync. It may panic in this step, so nothing in it is put
    /// off to a later one.
    fn note_disk_error(&self) {
        self.0.exit().note_disk_error();
        tokio::release_all();
    }

    fn io(&self) -> &Io {
        self.0.io().expect("it was there when this value was made")
    }
}
