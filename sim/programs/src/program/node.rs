//! The handle by which a program reaches its node: clock, network, disk, clients and checkers.

use std::borrow::Cow;
use std::cell::{Cell, RefCell};
use std::fmt;
use std::future::poll_fn;
use std::ops::Range;
use std::rc::Rc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use super::calls::{Call, CallError, CallPromise, Packet, Replies, Says};
use super::executor::{Elapsed, Executor, NodeRng, Sleep, Task};
use super::inbox::{Client, Inbox, Incoming, Operator, OperatorRequest, Received, Reply, Request};
use super::io::Io;
use super::local::Local;
use super::state::{NodeState, WriteResult};
use super::view::Decided;
use super::waits::DISK;
use super::{IoAsk, IoSetup, Program};
use sim_engine::base::{NO_BACKOFF, NodeId, NodeSet};
use sim_engine::model::plan::WriteError;
use sim_engine::simulator::subject::segments::DATA;
use sim_engine::simulator::subject::{Disk, LogEntry, RequestId, Response, Setup};

/// One running node, as its [program](Program) sees it. A clone is the same node, so that each task can have one.
///
/// # Panics
/// Most functions panic when they are used outside the tasks of this node, for example by another node that has got the
/// handle through a static variable. The run then fails, and names the node.
pub struct Node<P: Program>(Local<Shared<P>>);

/// What all handles of a node share with the simulator.
struct Shared<P: Program> {
    id: NodeId,
    nodes: u8,
    members: NodeSet,
    settings: P::Settings,
    disk: P::Disk,
    state: NodeState,
    /// What the program has asked for since the step began, in order.
    asked: Rc<RefCell<Vec<Ask<P>>>>,
    messages: Inbox<(NodeId, Option<u64>, P::Message)>,
    requests: Inbox<(RequestId, P::Command)>,
    /// The number of commands that the node has decided.
    decided: Cell<u64>,
}

/// What a program asks the simulator for.
pub(super) enum Ask<P: Program> {
    Send(NodeId, Packet<P::Message>),
    Write(<P::Disk as Disk>::Write),
    Respond(RequestId, Response<P::Answer>),
    GiveUp(RequestId),
    EndOperation,
    GiveUpOperation,
    HearsTerm(u64),
    Exercised(u8),
    Refuse(String),
    Stop(String),
    Violate(&'static str, String),
    Show(Change<P>),
    /// Everything later waits until a blocking sync is complete.
    Block,
}

/// Changes what the checkers see.
type Change<P> = Box<dyn FnOnce(&mut <P as Program>::View)>;

/// The kind of a UDP packet. It follows the kinds of TCP segments.
const DATAGRAM: u8 = 5;

/// The largest number of things that a program may ask for in one step. Correct programs stay far below it.
const MAX_ASKED: usize = 100_000;

impl<P: Program> Node<P> {
    // ---- The node and its disk ----

    /// The id of this node.
    #[must_use]
    pub fn id(&self) -> NodeId {
        self.0.id
    }

    /// The number of nodes in the cluster, without [client hosts](Program::CLIENT_HOSTS).
    #[must_use]
    pub fn nodes(&self) -> u8 {
        self.0.nodes
    }

    /// All other nodes of the cluster, without client hosts.
    pub fn peers(&self) -> impl Iterator<Item = NodeId> + use<P> {
        let id = self.0.id;
        NodeId::all(self.0.nodes).filter(move |node| *node != id)
    }

    /// The voters at the start of the run. The disk may hold a newer configuration.
    #[must_use]
    pub fn members(&self) -> NodeSet {
        self.0.members
    }

    /// The configuration that the operator has set.
    #[must_use]
    pub fn settings(&self) -> &P::Settings {
        &self.0.settings
    }

    /// What the disk held when the node started.
    #[must_use]
    pub fn disk(&self) -> &P::Disk {
        &self.0.disk
    }

    /// Starts a write at once. Completes when it is durable; other tasks go on meanwhile.
    ///
    /// If the write fails, the node stops, which is no failure of the run. It starts again from its disk when writes
    /// succeed again. The returned future then never completes. Use [`try_write`](Self::try_write) for a program that can
    /// go on.
    pub fn write(&self, record: <P::Disk as Disk>::Write) -> impl Future<Output = ()> + Unpin + use<P> {
        let result = self.start_write(record, false);
        poll_fn(move |context| result.poll_for(DISK, context).map(drop))
    }

    /// Like [`write`](Self::write), but a failed write returns its error, and the node keeps running. All writes that
    /// were started after it fail too, and none of them reaches the disk. If one of those was started with `write`, the
    /// node stops.
    pub fn try_write(
        &self,
        record: <P::Disk as Disk>::Write,
    ) -> impl Future<Output = Result<(), WriteError>> + Unpin + use<P> {
        let result = self.start_write(record, true);
        poll_fn(move |context| result.poll_for(DISK, context))
    }

    fn start_write(&self, record: <P::Disk as Disk>::Write, may_fail: bool) -> WriteResult {
        let file = P::file(&record);
        assert!(file < P::FILES, "Program::file returns {file}, but Program::FILES is {}", P::FILES);
        self.state().add_write(self.ask("writes to its disk", Ask::Write(record)), may_fail)
    }

    // ---- Time, randomness and tasks ----

    /// The executor of this node, for code that does not know the type of the program.
    #[must_use]
    pub fn executor(&self) -> &Executor {
        &self.0.state.executor
    }

    /// The time on the node's clock. It never runs back: where a fault sets the clock back, the time stands still until
    /// the clock has caught up.
    #[must_use]
    pub fn now(&self) -> Duration {
        self.executor().now()
    }

    /// Completes after `duration` on the node's clock.
    pub fn sleep(&self, duration: Duration) -> Sleep {
        self.executor().sleep(duration)
    }

    /// Completes when the node's clock shows `time`, as [`now`](Self::now) returns it.
    pub fn sleep_until(&self, time: Duration) -> Sleep {
        self.executor().sleep_until(time)
    }

    /// Waits for `future` for at most `duration` on the node's clock. On a timeout, the future is dropped.
    ///
    /// # Errors
    /// If `duration` passes before the future completes.
    pub fn timeout<F: Future>(
        &self,
        duration: Duration,
        future: F,
    ) -> impl Future<Output = Result<F::Output, Elapsed>> + use<P, F> {
        self.executor().timeout(duration, future)
    }

    /// A random number in `range`, which must not be empty. All are equally likely.
    #[must_use]
    pub fn random(&self, range: Range<u64>) -> u64 {
        self.executor().random(range)
    }

    /// The node's random numbers for a library that takes a generator of the crate `rand`.
    #[must_use]
    pub fn rng(&self) -> NodeRng {
        self.executor().rng()
    }

    /// Starts a task. Dropping the returned handle does not cancel it. It ends at the latest when the node goes down.
    /// If it panics, the run fails.
    #[track_caller]
    pub fn spawn<F: Future<Output: 'static> + 'static>(&self, future: F) -> Task<F::Output> {
        self.executor().spawn(future)
    }

    /// Starts a task that calls `work`, which may use `sim::fs::blocking`. The task ends when the syncs of `work` are durable.
    ///
    /// `work` need not be `Send`, so it gets no thread. It runs without a break, the whole node waits for its syncs, and it must not
    /// wait for a lock or a channel. `sim::fs::spawn_blocking` has none of these limits.
    #[track_caller]
    pub fn spawn_blocking<T: 'static>(&self, work: impl FnOnce() -> T + 'static) -> Task<T> {
        self.executor().spawn_blocking(work)
    }

    // ---- Other nodes ----

    /// Sends `message` to `to`. The network may lose it.
    pub fn send(&self, to: NodeId, message: P::Message) {
        self.send_packet(to, P::message_kind(&message), Says::Plain(message));
    }

    /// Sends `request` to `to` at once, and completes with the [reply](Reply::send).
    ///
    /// The call times out after `within`. After half of that time, this node asks `to` whether it is still handling the
    /// call. If `to` has restarted meanwhile, it does not know the call, which then ends as
    /// [broken](CallError::Broken).
    ///
    /// # Errors
    /// If no reply arrives. The request may have been handled anyway.
    pub fn call(&self, to: NodeId, request: P::Message, within: Duration) -> Call<P> {
        Call::new(self, to, request, within)
    }

    /// [Calls](Self::call) all other nodes at the same time.
    pub fn call_all(&self, request: &P::Message, within: Duration) -> Replies<P> {
        Replies(self.peers().map(|to| self.call(to, request.clone(), within)).collect())
    }

    /// Waits for the next message from another node. Replies to calls are not among them.
    pub async fn recv(&self) -> Received<P> {
        poll_fn(|context| self.poll_message(context)).await
    }

    fn poll_message(&self, context: &Context<'_>) -> Poll<Received<P>> {
        let Shared { messages, state, .. } = &*self.0;
        let (from, call, message) = ready!(messages.poll(&state.executor, context));
        Poll::Ready(Received { from, message, reply: Reply { node: self.clone(), to: from, call } })
    }

    // ---- Clients and operators ----

    /// Waits for the next request of a client.
    pub async fn recv_request(&self) -> Request<P> {
        poll_fn(|context| self.poll_request(context)).await
    }

    fn poll_request(&self, context: &Context<'_>) -> Poll<Request<P>> {
        let Shared { requests, state, .. } = &*self.0;
        let (id, command) = ready!(requests.poll(&state.executor, context));
        Poll::Ready(Request { command, client: Client { node: self.clone(), id, is_answered: false } })
    }

    /// Waits until an operator asks for something.
    pub async fn recv_operation(&self) -> OperatorRequest<P> {
        poll_fn(|context| self.poll_operation(context)).await
    }

    fn poll_operation(&self, context: &Context<'_>) -> Poll<OperatorRequest<P>> {
        let operation = ready!(self.state().poll_operation(context));
        Poll::Ready(OperatorRequest { operation, operator: Operator { node: self.clone(), is_given_up: false } })
    }

    /// Waits for the next message, request or operation, in the order in which they arrive.
    pub async fn recv_any(&self) -> Incoming<P> {
        poll_fn(|context| {
            let Shared { messages, requests, state, .. } = &*self.0;
            let firsts = [messages.first(), requests.first(), state.first_operation()];
            let next = earliest(firsts);
            // If nothing is there, the task waits for all three.
            if (next.is_none() || next == firsts[0])
                && let Poll::Ready(received) = self.poll_message(context)
            {
                return Poll::Ready(Incoming::Message(received));
            }
            if (next.is_none() || next == firsts[1])
                && let Poll::Ready(request) = self.poll_request(context)
            {
                return Poll::Ready(Incoming::Request(request));
            }
            self.poll_operation(context).map(Incoming::Operation)
        })
        .await
    }

    // ---- Checkers and reports ----

    /// Applies `change` to the view that the checkers have of this node. They check each message against the view at
    /// the time of sending, so call this as soon as the state changes.
    pub fn show(&self, change: impl FnOnce(&mut P::View) + 'static) {
        self.ask("shows its state", Ask::Show(Box::new(change)));
    }

    /// What the node is doing, in a few words, such as `waits for n2`. Timelines show it each time it changes.
    pub fn show_status(&self, text: impl Into<Cow<'static, str>>) {
        self.state().set_status(text.into());
    }

    /// For a Raft: says that the node handles a message with this `term`. See
    /// [`Outputs::hears_term`](sim_engine::Outputs::hears_term).
    pub fn hears_term(&self, term: u64) {
        self.ask("hears a term", Ask::HearsTerm(term));
    }

    /// Counts one use of a feature. `feature` is its index in [`Program::FEATURES`].
    pub fn exercised(&self, feature: u8) {
        self.ask("exercises a feature", Ask::Exercised(feature));
    }

    /// Reports a message from another node as invalid. No simulated node sends wrong messages on purpose, so the run
    /// fails.
    pub fn refuse(&self, reason: impl Into<String>) {
        self.ask("refuses a message", Ask::Refuse(reason.into()));
    }

    /// Stops the node because it has found itself in an impossible state. The run fails, as if [`run`](Program::run) had
    /// returned this error.
    pub fn stop(&self, reason: impl Into<String>) {
        self.ask("stops", Ask::Stop(reason.into()));
    }

    /// Reports that the rule of one of the program's own [`CHECKERS`](Program::CHECKERS) is broken. The run fails, unless that
    /// checker is switched off.
    pub fn violate(&self, checker: &'static str, detail: impl Into<String>) {
        self.ask("reports a violation", Ask::Violate(checker, detail.into()));
    }

    // ---- Inside this module ----

    pub(super) fn is_client_host(&self) -> bool {
        P::CLIENT_HOSTS > 0 && self.id().0 >= self.nodes()
    }

    pub(super) fn state(&self) -> &NodeState {
        &self.0.state
    }

    /// Asks the simulator for something. Returns false if the node has crashed, so that nothing happens. `does` says in
    /// words what the program does.
    pub(super) fn ask(&self, does: &str, ask: Ask<P>) -> bool {
        let is_running = self.executor().check_use(does);
        if is_running {
            self.add(ask);
        }
        is_running
    }

    fn add(&self, ask: Ask<P>) {
        add(&self.0.asked, self.0.id, ask);
    }

    /// `None` unless the program uses TCP or files.
    #[inline]
    pub(super) fn io(&self) -> Option<&Io> {
        if const { P::USES_TCP || P::Disk::HAS_FILES } { self.executor().io() } else { None }
    }

    pub(super) fn send_packet(&self, to: NodeId, kind: u8, says: Says<P::Message>) {
        self.ask("sends a message", Ask::Send(to, Packet { kind, says }));
    }

    pub(super) fn send_reply(&self, to: NodeId, call: Option<u64>, message: P::Message) {
        let kind = P::message_kind(&message);
        let says = match call {
            Some(call) => Says::Reply(call, message),
            None => Says::Plain(message),
        };
        self.send_packet(to, kind, says);
    }
}

impl<P: Program<View = Decided>> Node<P> {
    /// Tells the checkers that the node has decided `command`, as the next one in its sequence. Returns the position of
    /// the command, counted from 1.
    ///
    /// A node that restarts begins at position 1 again, with what it finds on its disk or learns from other nodes.
    pub fn decide(&self, command: &P::Command) -> u64 {
        self.decide_digest(P::command_digest(command))
    }

    /// Like [`decide`](Self::decide), for a position without a client's command.
    pub fn decide_nothing(&self) -> u64 {
        self.decide_digest(LogEntry::NO_COMMAND)
    }

    fn decide_digest(&self, digest: u64) -> u64 {
        self.show(move |decided| decided.push(digest));
        self.0.decided.set(self.0.decided.get() + 1);
        self.0.decided.get()
    }
}

/// What the simulator does with a node.
impl<P: Program> Node<P> {
    pub(super) fn new(setup: Setup<'_, P::Settings>, disk: &P::Disk) -> Self {
        let Setup { node, nodes, members, now_ns, settings, jitter } = setup;
        // This takes none of the program's random numbers.
        let seed = const { P::USES_TCP || P::Disk::HAS_FILES }.then(|| jitter.clone().below(u64::MAX));
        let made = Self(Local::new(Shared {
            id: node,
            nodes: nodes.saturating_sub(P::CLIENT_HOSTS),
            members,
            settings: settings.clone(),
            disk: disk.clone(),
            state: NodeState::new(
                node,
                now_ns,
                jitter,
                <super::Process<P> as sim_engine::simulator::subject::Subject>::OPTIONS,
                settings,
            ),
            asked: Rc::default(),
            messages: Inbox::new(),
            requests: Inbox::new(),
            decided: Cell::new(0),
        }));
        if const { P::USES_TCP || P::Disk::HAS_FILES }
            && let Some(seed) = seed
        {
            let asked = Rc::clone(&made.0.asked);
            let ask = Box::new(move |ask| add(&asked, node, Ask::from_io(ask)));
            let (uses_tcp, node_of_host) = (P::USES_TCP, P::node_of_host);
            made.executor().start_io(IoSetup { node, nodes, uses_tcp, disk, seed, node_of_host, ask });
        }
        made
    }

    /// Starts the program. It runs when the executor does.
    pub(super) fn start_program(&self) {
        let node = self.clone();
        self.executor().add(
            None,
            Box::pin(async move {
                let result = match node.is_client_host() {
                    true => P::run_client(node.clone()).await,
                    false => P::run(node.clone()).await,
                };
                if let Some(reason) = node.state().end_program(result) {
                    node.add(Ask::Stop(reason));
                }
            }),
        );
    }

    /// See [`Executor::run_ahead`]. Stops the node if its tasks never come to rest.
    pub(super) fn run_ahead(&self) {
        let Shared { messages, requests, state, .. } = &*self.0;
        let awaits_input = || messages.is_awaited() || requests.is_awaited() || state.awaits_input();
        if let Err(reason) = state.executor.run_ahead(&awaits_input) {
            self.add(Ask::Stop(reason));
        }
    }

    pub(super) fn receive(&self, from: NodeId, Packet { kind, says }: Packet<P::Message>) {
        let Shared { messages, state, .. } = &*self.0;
        match says {
            Says::Plain(message) => messages.push(state.next_arrival(), (from, None, message)),
            Says::Call(call, message) => {
                state.begin_handling(from, call);
                messages.push(state.next_arrival(), (from, Some(call), message));
            }
            Says::Reply(call, message) => self.end_call(call, Ok(message)),
            Says::Segment(segment) => self.io().expect("all nodes use TCP").receive(segment, state.executor.now_ns()),
            Says::Reset(call) => self.end_call(call, Err(CallError::Broken)),
            Says::Probe(call) if state.handles(from, call) => {}
            Says::Probe(call) => self.add(Ask::Send(from, Packet { kind, says: Says::Reset(call) })),
        }
    }

    fn end_call(&self, call: u64, result: Result<P::Message, CallError>) {
        if let Some(reply) = self.state().take_call(call) {
            reply.downcast_ref::<CallPromise<P>>().expect("all calls of a node have one type").keep(result);
        }
    }

    pub(super) fn receive_request(&self, id: RequestId, command: P::Command) {
        self.0.requests.push(self.state().next_arrival(), (id, command));
    }

    /// Exchanges what the program has asked for with an empty list.
    pub(super) fn take_asked(&self, empty: &mut Vec<Ask<P>>) {
        std::mem::swap(&mut *self.0.asked.borrow_mut(), empty);
    }

    /// True if the program has asked to be stopped, and that is not carried out yet.
    pub(super) fn asks_to_stop(&self) -> bool {
        self.0.asked.borrow().iter().any(|ask| matches!(ask, Ask::Stop(_)))
    }
}

fn add<P: Program>(asked: &RefCell<Vec<Ask<P>>>, node: NodeId, ask: Ask<P>) {
    let mut asked = asked.borrow_mut();
    assert!(asked.len() < MAX_ASKED, "{node} sends, writes or shows without end in one step");
    asked.push(ask);
}

impl<P: Program> Ask<P> {
    fn from_io(ask: IoAsk) -> Self {
        match ask {
            IoAsk::Send(to, segment) => {
                // A datagram counts as data. One more type of message would change the faults of every seed.
                let kind =
                    P::MESSAGE_KINDS.len() as u8 + if segment.kind() == DATAGRAM { DATA } else { segment.kind() };
                Self::Send(to, Packet { kind, says: Says::Segment(segment) })
            }
            IoAsk::Write(write) => Self::Write(*write.downcast().expect("only a program with a drive has files")),
            IoAsk::Storm(detail) => Self::Violate(NO_BACKOFF, detail),
            IoAsk::Block => Self::Block,
        }
    }
}

/// The lowest of these numbers of arrival.
fn earliest(arrivals: [Option<u64>; 3]) -> Option<u64> {
    arrivals.into_iter().flatten().min()
}

impl<P: Program> Clone for Node<P> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<P: Program> fmt::Debug for Node<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Node").field(&self.0.id).finish()
    }
}
