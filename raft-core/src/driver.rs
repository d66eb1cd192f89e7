//! An optional boundary between an application and its I/O.
//!
//! A [`Driver`] owns a [`Raft`] and a state machine, and does no I/O. Its *host* owns the clock, the sockets and the
//! [`Storage`]. In production the host is your event loop. In tests it is the crate `sim-raft-core`, which runs the
//! same driver under faults. `docs/adapters.md` is the guide.
//!
//! # The host
//!
//! | When | The host |
//! |---|---|
//! | the process starts | calls `start` with the storage and a new random seed |
//! | a message arrives, `deadline` passes, or an operator asks | passes `Event::Input` |
//! | a client asks | passes `Event::Request`, with a new id |
//! | it gets `Action::Send` or `Action::Reply` | sends the message or the reply |
//! | it gets `Action::Write` | calls `Storage::write`, in order. Once that is durable, it passes `Event::Written` |
//! | a call returns an error | stops the server |
//!
//! Sync all waiting writes together. With one sync for each, a leader under load can fall behind and be deposed.
//!
//! In the storage, `Restored::apply` updates the term, the vote and the log. If the write has a chunk of a snapshot
//! from the leader, `stage` collects it, and returns all bytes with the last chunk.
//!
//! # Snapshots
//!
//! The application decides when to take a snapshot. The driver writes the bytes first, and then tells the core, which
//! compacts its log. The same write deletes older snapshots, except the core's current one and its `snapshots_in_use`.
//!
//! When a follower needs a snapshot, the leader's core asks its driver for the bytes with `LoadSnapshotChunk`. If the
//! stored snapshot is damaged, the driver answers `None`, and takes a new one once `is_snapshot_unreadable` is true.
//!
//! A driver should call `check_received_snapshots` at its start. The follower's core then keeps its old log until the
//! driver has checked the received bytes, and has called `accept_snapshot` rather than `refuse_snapshot`. The core then
//! tells it to load the snapshot, with `RestoreSnapshot`.
//!
//! # Membership changes
//!
//! A new server starts with `Config::joining` and an empty storage. An operator then sends `Input::ChangeMembership` to
//! the leader. The members are in the log and in `Restored::snapshot`, so the driver stores nothing else. The core
//! reports the result of a change with `ProposalOutcome`, as for a command. `outcome.reply` turns it into the reply to
//! the caller.

use alloc::borrow::Cow;
use alloc::boxed::Box;
use alloc::vec::Vec;

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;

use crate::settings::Settings;
use crate::{
    Command, Config, ConfigError, Input, LogIndex, Message, NodeId, ProposalOutcome, Raft, ReadOutcome, RejectReason,
    Restored, Time,
};

/// Why a server cannot go on. Its host stops it.
pub type Error = Box<dyn core::error::Error + Send + Sync>;

/// One server of an application.
pub trait Driver: Sized {
    /// What clients put into the log.
    type Command: Command;
    /// What clients ask without a log entry.
    type Query;
    /// The result of a command or a query.
    type Answer;
    /// What survives a crash.
    type Storage: Storage<Self::Command>;

    /// Makes a server from its storage. The host gives each start a new `seed`, for [`Raft::with_seed`].
    ///
    /// # Errors
    /// If `config` or `storage` is invalid.
    fn start(config: &Config, storage: &Self::Storage, now: Time, seed: u64) -> Result<Self, Error>;

    /// Handles one event, and appends what the host must do to `actions`. `storage` has all writes that have been
    /// [reported](Event::Written), including by this event.
    ///
    /// # Errors
    /// If the server must stop, for example at [`Effect::Fatal`](crate::Effect::Fatal).
    fn handle(
        &mut self,
        now: Time,
        event: Event<Self>,
        storage: &Self::Storage,
        actions: &mut Vec<Action<Self>>,
    ) -> Result<(), Error>;

    /// Its core, with any generator of random numbers.
    fn raft(&self) -> &Raft<Self::Command, impl Sized>;

    /// When the host gives it [`Input::DeadlineReached`]. A driver with timers of its own returns the earliest of all.
    fn deadline(&self) -> Option<Time> {
        self.raft().next_deadline()
    }
}

/// The durable state of a server whose log has commands of the type `P`.
pub trait Storage<P: Clone> {
    /// One write. After a crash, the storage has all of it or nothing.
    type Write;

    /// Applies `write`. The host calls it for each [`Action::Write`], in order, and reports the write once it is
    /// durable. Writes that wait should share a sync: a leader steps down if one of them takes an election timeout.
    ///
    /// # Errors
    /// If the write fails, or does not fit the stored state.
    fn write(&mut self, write: &Self::Write) -> Result<(), Error>;

    /// What the core would restart from now.
    ///
    /// # Errors
    /// If the stored state cannot be read.
    fn restored(&self) -> Result<Cow<'_, Restored<P>>, Error>;
}

/// What a host tells its driver.
#[non_exhaustive]
pub enum Event<D: Driver> {
    /// A message, a deadline, a change of members or a transfer of leadership. Give it to the core at once. A change
    /// ends in one [`Action::Reply`] with its id, as a command does.
    Input(Input<D::Command>),
    /// A client's request, which ends in one [`Action::Reply`]. No other open request or change has this id.
    Request(u64, Request<D::Command, D::Query>),
    /// The oldest unfinished [`Action::Write`] is durable.
    Written,
}

/// What a client asks for.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Request<P, Q> {
    /// To be [proposed](Input::Propose).
    Command(P),
    /// To be answered after a [read](Input::Read).
    Query(Q),
}

/// What a driver asks of its host.
#[non_exhaustive]
pub enum Action<D: Driver> {
    /// Send a message to this server.
    Send(NodeId, Message<D::Command>),
    /// Start a write. A crash before its [`Event::Written`] can lose it.
    Write(<D::Storage as Storage<D::Command>>::Write),
    /// End the request or the change of members that has this id.
    Reply(u64, Reply<D::Answer>),
}

/// What a client or an operator may be told.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Reply<A> {
    /// The request has taken effect, with this answer.
    Done(A),
    /// It will never take effect. Ask the leader, which is named if it is known.
    NotLeader(Option<NodeId>),
    /// It will never take effect, so a retry is safe.
    NoEffect,
    /// It may take effect, even later. A retry may apply it twice.
    Unknown,
}

impl ProposalOutcome {
    /// The reply to the proposal. If it is committed, `answer` is called with the index of its entry.
    pub fn reply<A>(self, answer: impl FnOnce(LogIndex) -> A) -> Reply<A> {
        match self {
            Self::Committed { index, .. } => Reply::Done(answer(index)),
            Self::Rejected(RejectReason::NotLeader { leader }) => Reply::NotLeader(leader),
            Self::Rejected(_) | Self::Superseded => Reply::NoEffect,
            Self::Unknown => Reply::Unknown,
        }
    }
}

impl ReadOutcome {
    /// The reply to the read. `answer` is called if the state machine may answer it.
    pub fn reply<A>(self, answer: impl FnOnce() -> A) -> Reply<A> {
        match self {
            Self::Ready { .. } => Reply::Done(answer()),
            Self::NotLeader { leader } => Reply::NotLeader(leader),
            Self::Lost => Reply::NoEffect,
        }
    }
}

impl<P: Command> Raft<P> {
    /// Like [`new`](Self::new), with the default generator. **Every start of every server needs a new `seed`.**
    ///
    /// # Errors
    /// If `config` or `restored` contradicts itself.
    pub fn with_seed(config: &Config, restored: Restored<P>, now: Time, seed: u64) -> Result<Self, ConfigError> {
        Self::new(config, restored, now, ChaCha8Rng::seed_from_u64(seed))
    }
}

impl<P, R> Raft<P, R> {
    /// True if this server was started with `config`. The first members are not compared.
    #[must_use]
    pub fn has_config(&self, config: &Config) -> bool {
        let Settings { trailing_bytes, checks_snapshots, .. } = self.config;
        self.config == Settings { trailing_bytes, checks_snapshots, ..config.into() }
    }

    /// The last index of the [latest snapshot](Self::snapshot), or 0. Only a later one may be reported with
    /// [`Input::SnapshotTaken`], unless the latest is [unreadable](Self::is_snapshot_unreadable).
    #[must_use]
    pub fn snapshot_index(&self) -> LogIndex {
        self.snapshot().map_or(LogIndex(0), |snapshot| snapshot.last.index)
    }

    /// Snapshots that end before this index may be deleted. This suits a storage that can only delete its oldest ones.
    ///
    /// Such a storage also keeps every snapshot after one that is being sent. So a transfer no longer counts once the
    /// leader has taken four snapshots while it stood still. If the storage then deletes its snapshot, it starts again
    /// with the latest one. With [`snapshots_in_use`](Self::snapshots_in_use), transfers survive longer outages.
    #[must_use]
    pub fn oldest_needed_snapshot(&self) -> LogIndex {
        let sent = self.kept_transfers().filter(|transfer| !transfer.is_idle()).map(|transfer| transfer.snapshot.id());
        sent.chain(self.snapshots_for_restart()).map(|id| id.last.index).fold(self.snapshot_index(), Ord::min)
    }
}
