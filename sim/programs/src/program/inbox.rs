//! What arrives at a node: messages, clients' requests and what operators ask for.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::fmt;
use std::task::{Context, Poll, Waker};

use super::Program;
use super::executor::Executor;
use super::node::{Ask, Node};
use sim_engine::base::NodeId;
use sim_engine::model::plan::Operation;
use sim_engine::simulator::subject::{RequestId, Response};

/// What [`Node::recv_any`] returns.
#[derive(Debug)]
pub enum Incoming<P: Program> {
    /// A message from another node.
    Message(Received<P>),
    /// A client's request.
    Request(Request<P>),
    /// An operator asks for something.
    Operation(OperatorRequest<P>),
}

/// A message from another node.
pub struct Received<P: Program> {
    /// The node that sent it.
    pub from: NodeId,
    /// The message.
    pub message: P::Message,
    /// The handle for replying to the sender.
    pub reply: Reply<P>,
}

/// Answers the node that sent a message.
///
/// If the message came with a [call](Node::call), the caller waits for the reply. If this is dropped without one, the
/// call ends as [broken](super::CallError::Broken).
pub struct Reply<P: Program> {
    pub(super) node: Node<P>,
    pub(super) to: NodeId,
    /// The number of the call. `None` for a message that was only sent.
    pub(super) call: Option<u64>,
}

impl<P: Program> Reply<P> {
    /// Sends `message` back. If the sender used `Node::call`, this completes that call. Otherwise the sender receives
    /// an ordinary message.
    pub fn send(self, message: P::Message) {
        self.node.send_reply(self.to, self.call, message);
    }
}

impl<P: Program> Drop for Reply<P> {
    fn drop(&mut self) {
        if let Some(call) = self.call {
            self.node.state().end_handling(self.to, call);
        }
    }
}

/// A client's request.
pub struct Request<P: Program> {
    /// What the client asks for.
    pub command: P::Command,
    /// The handle for answering the client.
    pub client: Client<P>,
}

/// A client that waits for the answer to its request. If this is dropped without an answer, the client never learns
/// whether its command took effect.
pub struct Client<P: Program> {
    pub(super) node: Node<P>,
    pub(super) id: RequestId,
    pub(super) is_answered: bool,
}

impl<P: Program> Client<P> {
    /// The id of the request. It stays the same when the client repeats the request.
    #[must_use]
    pub fn id(&self) -> RequestId {
        self.id
    }

    /// Tells the client that its command has taken effect.
    pub fn answer(self, answer: P::Answer) {
        self.respond(Response::Done { answer, index: None });
    }

    /// Like `answer`, and also tells the checkers the position of the command: its `index` in the log, or in the
    /// sequence that the nodes [decide](Node::decide).
    pub fn answer_at(self, index: u64, answer: P::Answer) {
        self.respond(Response::Done { answer, index: Some(index) });
    }

    /// Tells the client to ask the leader instead. The command must not take effect.
    pub fn redirect(self, leader: Option<NodeId>) {
        self.respond(Response::NotLeader { leader });
    }

    /// Tells the client that its command has no effect and never will.
    pub fn refuse(self) {
        self.respond(Response::NoEffect);
    }

    fn respond(mut self, response: Response<P::Answer>) {
        self.is_answered = true;
        self.node.ask("answers a client", Ask::Respond(self.id, response));
    }
}

impl<P: Program> Drop for Client<P> {
    fn drop(&mut self) {
        if !self.is_answered {
            self.node.ask("drops a client's request", Ask::GiveUp(self.id));
        }
    }
}

/// A request of an operator, such as a membership change. A node that does not support it just drops this value.
pub struct OperatorRequest<P: Program> {
    /// What the operator asks for.
    pub operation: Operation,
    /// The operator waits until this is dropped.
    pub operator: Operator<P>,
}

/// The operator who sent a request. Dropping this handle ends the request, whether or not it succeeded.
pub struct Operator<P: Program> {
    pub(super) node: Node<P>,
    pub(super) is_given_up: bool,
}

impl<P: Program> Operator<P> {
    /// Ends a membership change that the node leaves unfinished. See
    /// [`Outputs::give_up_operation`](sim_engine::Outputs::give_up_operation).
    pub fn give_up(mut self) {
        self.is_given_up = true;
    }
}

impl<P: Program> Drop for Operator<P> {
    fn drop(&mut self) {
        self.node.ask("ends an operation", if self.is_given_up { Ask::GiveUpOperation } else { Ask::EndOperation });
    }
}

/// What has arrived and no task has taken yet, and the tasks that wait for more.
pub(super) struct Inbox<T> {
    /// Each with its number among everything that has arrived at the node.
    queue: RefCell<VecDeque<(u64, T)>>,
    waiting: Waiting,
}

impl<T> Inbox<T> {
    pub(super) fn new() -> Self {
        Self { queue: RefCell::default(), waiting: Waiting::default() }
    }

    /// Adds an item, and wakes all tasks that wait for one.
    pub(super) fn push(&self, number: u64, item: T) {
        self.queue.borrow_mut().push_back((number, item));
        self.waiting.wake_all();
    }

    /// The number of the first item.
    pub(super) fn first(&self) -> Option<u64> {
        self.queue.borrow().front().map(|(number, _)| *number)
    }

    /// True if a task has waited for an item since the last one arrived.
    pub(super) fn is_awaited(&self) -> bool {
        !self.waiting.0.borrow().is_empty()
    }

    /// Takes the first item. If there is none, the task is woken when the next one arrives.
    pub(super) fn poll(&self, executor: &Executor, context: &Context<'_>) -> Poll<T> {
        executor.check_use("receives");
        super::tokio::operation(context, || {
            let Some((_, item)) = self.queue.borrow_mut().pop_front() else {
                self.waiting.add(context);
                super::waits::note(&|| "a message or a request".to_owned());
                return Poll::Pending;
            };
            Poll::Ready(item)
        })
    }
}

/// The tasks that wait for an [`Inbox`], each of them once.
#[derive(Default)]
struct Waiting(RefCell<Vec<Waker>>);

impl Waiting {
    fn wake_all(&self) {
        self.0.borrow_mut().drain(..).for_each(Waker::wake);
    }

    fn add(&self, context: &Context<'_>) {
        let mut waiting = self.0.borrow_mut();
        if !waiting.iter().any(|waker| waker.will_wake(context.waker())) {
            waiting.push(context.waker().clone());
        }
    }
}

impl<P: Program> fmt::Debug for Received<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {:?}", self.from, self.message)
    }
}

impl<P: Program> fmt::Debug for Request<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}: {:?}", self.client.id, self.command)
    }
}

impl<P: Program> fmt::Debug for OperatorRequest<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.operation)
    }
}

impl<P: Program> fmt::Debug for Reply<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Reply").field(&self.to).finish()
    }
}

impl<P: Program> fmt::Debug for Client<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Client").field(&self.id).finish()
    }
}

impl<P: Program> fmt::Debug for Operator<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Operator")
    }
}
