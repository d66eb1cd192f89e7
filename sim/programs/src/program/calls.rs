//! Calls: a request to another node, and the wait for its reply.

use std::fmt;
use std::future::poll_fn;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll};
use std::time::Duration;

use super::Program;
use super::busy::Turn;
use super::executor::Sleep;
use super::io::Segment;
use super::local::Local;
use super::node::Node;
use super::promise::Promise;
use sim_engine::base::NodeId;

/// A message between two nodes of a program, as the simulator carries it.
#[derive(Clone, Debug)]
pub struct Packet<M> {
    /// The type of the message. For what has no message, the type of the request that it is about.
    pub(super) kind: u8,
    pub(super) says: Says<M>,
}

#[derive(Clone, Debug)]
pub(super) enum Says<M> {
    Plain(M),
    /// The request of the call with this number.
    Call(u64, M),
    /// The reply to the call with this number.
    Reply(u64, M),
    /// The caller asks whether the receiver still handles the call with this number.
    Probe(u64),
    /// The sender handles no call with this number. It has replied to it, dropped it or restarted since, or the request
    /// was lost.
    Reset(u64),
    /// A part of a TCP connection.
    Segment(Segment),
}

impl<M> Packet<M> {
    pub(super) fn message(&self) -> Option<&M> {
        match &self.says {
            Says::Plain(message) | Says::Call(_, message) | Says::Reply(_, message) => Some(message),
            Says::Probe(_) | Says::Reset(_) | Says::Segment(_) => None,
        }
    }
}

/// Why a call got no reply. In both cases, the request may or may not have been handled.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CallError {
    /// There was no reply in time.
    Timeout,
    /// The connection is broken: the other node no longer knows of the call. It has restarted or dropped the request,
    /// or the network has lost the request or the reply.
    Broken,
}

impl fmt::Display for CallError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Timeout => "there was no reply in time",
            Self::Broken => "the connection is broken",
        })
    }
}

impl std::error::Error for CallError {}

/// What [`Node::call`] returns: completes with the reply, or with the reason why there is none. Dropping it forgets the
/// call, and a late reply is ignored.
#[must_use = "a reply that nobody waits for is ignored; use `Node::send` for messages without one"]
pub struct Call<P: Program> {
    node: Node<P>,
    to: NodeId,
    number: u64,
    kind: u8,
    reply: Local<CallPromise<P>>,
    ends_ns: u64,
    /// Until the caller asks whether the call is still handled, and then until the end.
    timer: Sleep,
}

pub(super) type CallPromise<P> = Promise<Result<<P as Program>::Message, CallError>>;

impl<P: Program> Call<P> {
    pub(super) fn new(node: &Node<P>, to: NodeId, request: P::Message, within: Duration) -> Self {
        let (executor, kind) = (node.executor(), P::message_kind(&request));
        let now_ns = executor.now_ns();
        let within_ns = u64::try_from(within.as_nanos()).unwrap_or(u64::MAX);
        let ends_ns = now_ns.saturating_add(within_ns);
        // Once is enough: more probes would be most of the messages to a node that does not answer.
        let timer = executor.sleep_until_ns(now_ns.midpoint(ends_ns));
        let reply = Rc::new(CallPromise::<P>::new());
        let number = node.state().add_call(reply.clone());
        node.send_packet(to, kind, Says::Call(number, request));
        #[cfg(feature = "tokio")]
        let reply = Local::from(reply);
        Self { node: node.clone(), to, number, kind, reply, ends_ns, timer }
    }
}

impl<P: Program> Future for Call<P> {
    type Output = Result<P::Message, CallError>;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let call = self.get_mut();
        if let Poll::Ready(reply) = call.reply.poll(context) {
            return Poll::Ready(reply);
        }
        while Pin::new(&mut call.timer).poll(context).is_ready() {
            if call.node.executor().now_ns() >= call.ends_ns {
                return Poll::Ready(Err(CallError::Timeout));
            }
            call.node.send_packet(call.to, call.kind, Says::Probe(call.number));
            call.timer = call.node.executor().sleep_until_ns(call.ends_ns);
        }
        Poll::Pending
    }
}

impl<P: Program> Drop for Call<P> {
    fn drop(&mut self) {
        self.node.state().take_call(self.number);
    }
}

impl<P: Program> fmt::Debug for Call<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Call").field("to", &self.to).finish_non_exhaustive()
    }
}

/// The calls that [`Node::call_all`] has made. Dropping this forgets those that are still under way.
#[derive(Debug)]
#[must_use = "replies that nobody waits for are ignored"]
pub struct Replies<P: Program>(pub(super) Vec<Call<P>>);

impl<P: Program> Replies<P> {
    /// Waits until the next call completes, and returns the called node and its result. `None` once all have completed.
    pub async fn next(&mut self) -> Option<(NodeId, Result<P::Message, CallError>)> {
        let mut turn = Turn::default();
        poll_fn(|context| {
            for place in 0..self.0.len() {
                if let Poll::Ready(reply) = Pin::new(&mut self.0[place]).poll(context) {
                    return Poll::Ready(Some((self.0.remove(place).to, reply)));
                }
            }
            if self.0.is_empty() { turn.poll(context).map(|()| None) } else { Poll::Pending }
        })
        .await
    }
}
