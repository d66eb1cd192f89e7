//! The calls of clients and the replies to them.

use std::fmt;

/// The value of a [`Put`](Action::Put) that removes the value of its key. Only imported histories have it.
pub const NIL: u64 = u64::MAX;

/// A request of a client. No two writes of a run have the same value.
#[derive(Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Call {
    /// The number of the client, from 0.
    pub client: u16,
    /// The number of the call among those of its client, from 0.
    pub number: u32,
    /// What the client asks for.
    pub action: Action,
    /// True for the calls that follow the faults: the final reads, which must see all acknowledged writes, and the
    /// final releases of a lock.
    pub is_final: bool,
}

/// What a client asks for. Each workload uses only its own variants.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
#[expect(missing_docs, reason = "the text of each variant names its fields")]
pub enum Action {
    /// Reads the register `key`. The reply is [`Reply::Value`].
    Get { key: u64 },
    /// Sets the register `key` to `value`. The reply is [`Reply::Done`].
    Put { key: u64, value: u64 },
    /// Sets the register `key` to `value` if it holds `expected`. It occurs only in imported histories.
    #[doc(hidden)]
    CompareAndSet { key: u64, expected: u64, value: u64 },
    /// Adds `value` to the set. The reply is [`Reply::Done`].
    Add { value: u64 },
    /// Reads the whole set. The reply is [`Reply::Values`].
    Read,
    /// Appends `value` to the log. The reply is [`Reply::Position`], or [`Reply::Done`] if the server returns no
    /// position.
    Append { value: u64 },
    /// Reads any number of entries of the log, beginning with the first at or after the position `from`. The reply is
    /// [`Reply::Events`]. Positions grow, but need not be consecutive, and 0 is the beginning.
    Poll { from: u64 },
    /// Adds the message `value` to the queue. The reply is [`Reply::Done`].
    Enqueue { value: u64 },
    /// Removes a message from the queue. The reply is [`Reply::Value`].
    Dequeue,
    /// Carries out these steps in one transaction. The reply is [`Reply::Lists`], or [`Reply::Failed`] if it was aborted.
    Transaction(Vec<Step>),
    /// Tries to take the lock for `owner`, a number that is new for each attempt. On success, the reply is
    /// [`Reply::Token`], or [`Reply::Done`] without fencing tokens. Otherwise it is [`Reply::Busy`].
    Acquire { owner: u64 },
    /// Frees the lock, if `owner` has it. The reply is [`Reply::Done`] in either case. Other clients may repeat the
    /// release, at the same time or later.
    Release { owner: u64 },
}

/// A part of a [transaction](Action::Transaction).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
#[expect(missing_docs, reason = "the text of each variant names its fields")]
pub enum Step {
    /// Reads the list `key`, which is empty at first.
    Read { key: u64 },
    /// Adds `value` to the end of the list `key`.
    Append { key: u64, value: u64 },
}

/// The result of a [`Call`]. If you do not know whether the call has taken effect, give no reply.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Reply {
    /// The call has taken effect.
    Done,
    /// The call has had no effect, and never will.
    Failed,
    /// Another owner has the lock.
    Busy,
    /// The value of a register, or the dequeued message. `None` if the register is unset or the queue is empty.
    Value(Option<u64>),
    /// The elements of the set, in any order.
    Values(Vec<u64>),
    /// Where the log has stored the value.
    Position(u64),
    /// What a reader of the log has received, in order.
    Events(Vec<Event>),
    /// The transaction is committed. This has a list for each [`Step::Read`], in order.
    Lists(Vec<Vec<u64>>),
    /// The lock is granted, with this fencing token.
    Token(u64),
}

/// What a reader of a log receives.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
#[expect(missing_docs, reason = "the text of each variant names its fields")]
pub enum Event {
    /// The log has `value` at `position`.
    Entry { position: u64, value: u64 },
    /// The reader has received all entries up to and including `position`.
    Progress { position: u64 },
    /// The entries before the position `first` were removed.
    Truncated { first: u64 },
}

impl Event {
    /// The position from which a reader continues after this event, if it was reading from `from`.
    #[doc(hidden)]
    #[must_use]
    pub fn resumes_at(self, from: u64) -> u64 {
        from.max(match self {
            Self::Entry { position, .. } | Self::Progress { position } => position.saturating_add(1),
            Self::Truncated { first } => first,
        })
    }
}

impl Step {
    #[doc(hidden)]
    pub fn key(self) -> u64 {
        let (Self::Read { key } | Self::Append { key, .. }) = self;
        key
    }

    #[doc(hidden)]
    pub fn is_read(self) -> bool {
        matches!(self, Self::Read { .. })
    }
}

impl Action {
    /// The name of the operation, as client programs and summaries have it.
    #[doc(hidden)]
    pub fn name(&self) -> &'static str {
        match self {
            Self::Get { .. } => "get",
            Self::Put { .. } => "put",
            Self::CompareAndSet { .. } => "cas",
            Self::Add { .. } => "add",
            Self::Read => "read",
            Self::Append { .. } => "append",
            Self::Poll { .. } => "poll",
            Self::Enqueue { .. } => "enqueue",
            Self::Dequeue => "dequeue",
            Self::Transaction(_) => "txn",
            Self::Acquire { .. } => "acquire",
            Self::Release { .. } => "release",
        }
    }

    /// True if the action changes nothing.
    #[must_use]
    pub fn is_read(&self) -> bool {
        match self {
            Self::Transaction(steps) => steps.iter().all(|step| step.is_read()),
            _ => matches!(self, Self::Get { .. } | Self::Read | Self::Poll { .. }),
        }
    }

    /// True if `reply` is of a kind that this action can have.
    #[doc(hidden)]
    pub fn fits(&self, reply: &Reply) -> bool {
        match (self, reply) {
            (Self::Transaction(steps), Reply::Lists(lists)) => {
                steps.iter().filter(|step| step.is_read()).count() == lists.len()
            }
            (Self::Get { .. } | Self::Read | Self::Poll { .. } | Self::Dequeue | Self::Transaction(_), Reply::Done) => {
                false
            }
            (_, Reply::Done | Reply::Failed)
            | (Self::Get { .. } | Self::Dequeue, Reply::Value(_))
            | (Self::Read | Self::Dequeue, Reply::Values(_))
            | (Self::Append { .. }, Reply::Position(_))
            | (Self::Poll { .. }, Reply::Events(_))
            | (Self::Acquire { .. }, Reply::Token(_) | Reply::Busy) => true,
            _ => false,
        }
    }
}

impl Reply {
    /// False if the call has had no effect.
    #[doc(hidden)]
    pub fn is_ok(&self) -> bool {
        !matches!(self, Self::Failed | Self::Busy)
    }
}

impl Call {
    #[doc(hidden)]
    pub fn new(client: u16, number: u32, action: Action, is_final: bool) -> Self {
        Self { client, number, action, is_final }
    }

    /// A call that belongs to no client, and is not recorded in the history.
    #[doc(hidden)]
    #[must_use]
    pub fn probe(action: Action) -> Self {
        Self { client: u16::MAX, number: 0, action, is_final: false }
    }

    /// A non-zero id that is unique within the run: `client + 1` in the high 32 bits, and `number` in the low ones.
    #[doc(hidden)]
    #[must_use]
    pub fn digest(&self) -> u64 {
        (u64::from(self.client) + 1) << 32 | u64::from(self.number)
    }
}

/// The text of a call in timelines. The liveness checker groups calls by the first word of this text, so a read-only
/// transaction is printed as `Query`.
impl fmt::Debug for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Action::Transaction(steps) = &self.action else { return self.action.fmt(f) };
        f.write_str(if self.action.is_read() { "Query" } else { "Transaction" })?;
        steps.iter().enumerate().try_for_each(|(place, step)| {
            f.write_str(if place == 0 { " " } else { ", " })?;
            match step {
                Step::Read { key } => write!(f, "read k{key}"),
                Step::Append { key, value } => write!(f, "append {value} to k{key}"),
            }
        })
    }
}
