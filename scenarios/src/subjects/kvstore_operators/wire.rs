//! The connections between servers. As with TCP, one that has lost a packet is broken.

use std::fmt;
use std::sync::Arc;

use kvstore_core::Bytes;
use kvstore_core::gate::Greeting;
use raft_core::Message;
use sim::{NodeId, Outputs};

use super::promises::{Truth, Writes};
use super::{MS, OperatedServer, node_of};
use crate::subjects::raft_core_subject::describe_message;

/// A link gives up a handshake after this time.
const HANDSHAKE_NS: u64 = 600 * MS;
/// It dials again at the first tick after this time.
const BACKOFF_NS: u64 = 150 * MS;
/// A server closes an accepted connection that has been silent for so long.
pub(super) const SILENCE_NS: u64 = 2_500 * MS;

/// A greeting, and what the checkers know of its sender.
#[derive(Debug)]
pub struct Hello {
    pub(super) greeting: Arc<Greeting>,
    pub(super) truth: Truth,
    pub(super) recorded: Writes,
}

/// What a dialer sends once it is welcome.
#[derive(Clone, Debug)]
pub enum Frame {
    /// The first frame, and any later one.
    Greeting(Arc<Hello>),
    /// A message of Raft.
    Raft(Message<Bytes>),
}

/// What machines send each other. The first number is that of a connection.
#[derive(Clone, Debug)]
pub enum Packet {
    /// Opens it, to this address.
    Dial(u64, String),
    /// A server listens there.
    Welcome(u64),
    /// The frame with this number.
    Frame(u64, u64, Frame),
    /// The answer to the first frame.
    Answer(u64, Arc<Hello>),
    /// Closes it.
    Reset(u64),
}

impl Packet {
    pub(super) const KINDS: &'static [&'static str] = &["Dial", "Welcome", "Greeting", "Raft", "Answer", "Reset"];

    pub(super) fn kind(&self) -> u8 {
        match self {
            Self::Dial(..) => 0,
            Self::Welcome(_) => 1,
            Self::Frame(_, _, Frame::Greeting(_)) => 2,
            Self::Frame(_, _, Frame::Raft(_)) => 3,
            Self::Answer(..) => 4,
            Self::Reset(_) => 5,
        }
    }

    fn connection(&self) -> u64 {
        let (Self::Dial(number, _)
        | Self::Welcome(number)
        | Self::Frame(number, ..)
        | Self::Answer(number, _)
        | Self::Reset(number)) = self;
        *number
    }

    /// Nobody has its connection.
    pub(super) fn bounce(&self, from: NodeId, out: &mut impl Outputs<OperatedServer>) {
        if !matches!(self, Self::Reset(_)) {
            out.send(from, Self::Reset(self.connection()));
        }
    }
}

impl fmt::Display for Packet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "#{} ", self.connection())?;
        match self {
            Self::Dial(_, address) => write!(f, "Dial {address}"),
            Self::Frame(_, _, Frame::Raft(message)) => f.write_str(&describe_message(message)),
            Self::Frame(_, _, Frame::Greeting(hello)) | Self::Answer(_, hello) => {
                let committed = hello.greeting.committed.map_or(0, |mark| mark.index);
                write!(f, "{}, commit {committed}", Self::KINDS[usize::from(self.kind())])
            }
            Self::Welcome(_) | Self::Reset(_) => f.write_str(Self::KINDS[usize::from(self.kind())]),
        }
    }
}

/// The connection that a server opens to one peer, and opens again whenever it breaks.
#[derive(Debug, Default)]
pub(super) struct Link {
    /// 0 between two attempts.
    pub(super) connection: u64,
    pub(super) is_open: bool,
    sent: u64,
    /// When the attempt or the pause ends.
    until_ns: u64,
    pub(super) attempts: usize,
    /// A greeting that was made during the handshake.
    pub(super) unsent: Option<Arc<Hello>>,
}

impl Link {
    pub(super) fn is_due(&self, now_ns: u64) -> bool {
        !self.is_open && self.until_ns <= now_ns
    }

    pub(super) fn dial(&mut self, connection: u64, now_ns: u64) {
        *self = Self { connection, until_ns: now_ns + HANDSHAKE_NS, attempts: self.attempts + 1, ..Self::default() };
    }

    pub(super) fn close(&mut self, now_ns: u64) {
        *self = Self { until_ns: now_ns + BACKOFF_NS, attempts: self.attempts, ..Self::default() };
    }

    pub(super) fn send(&mut self, to: u64, frame: Frame, out: &mut impl Outputs<OperatedServer>) {
        out.send(node_of(to), Packet::Frame(self.connection, self.sent, frame));
        self.sent += 1;
    }
}

/// A connection that a peer has opened.
#[derive(Debug)]
pub(super) struct Inbound {
    pub(super) from: u64,
    pub(super) received: u64,
    pub(super) heard_ns: u64,
    /// What the peer's last greeting has had.
    pub(super) cluster: Option<usize>,
}
