//! Ready-made clients with their checkers: sets, logs, queues, transactions, locks, and registers with stale reads.
//!
//! A [`Workload`] says what clients do, and what your system [promises](Guarantee). The simulator draws each [`Call`], your code
//! returns a [`Reply`], and the history is checked at the end of the run. After the faults, clients read everything once more.
//! `docs/workloads.md` helps to choose a workload, and shows its reports.
//!
//! This store loses transactions in a crash, since it has no disk:
//!
//! ```should_panic
//! use std::collections::BTreeMap;
//! use sim::program::{Node, Process, Request};
//! use sim::workload::{Action, Call, Guarantee, Reply, Step, Workload};
//! use sim::{Nemesis, Program, Scenario};
//!
//! struct Store;
//!
//! impl Program for Store {
//!     type Command = Call;
//!     type Answer = Reply;
//!     const WORKLOAD: Option<Workload> = Some(Workload::list_append().promises(Guarantee::Serializable));
//!
//!     async fn run(node: Node<Self>) -> Result<(), String> {
//!         let mut lists: BTreeMap<u64, Vec<u64>> = BTreeMap::new();
//!         loop {
//!             let Request { command, client } = node.recv_request().await;
//!             let Action::Transaction(steps) = command.action else { unreachable!() };
//!             let mut reads = Vec::new();
//!             for step in steps {
//!                 match step {
//!                     Step::Append { key, value } => lists.entry(key).or_default().push(value),
//!                     Step::Read { key } => reads.push(lists.get(&key).cloned().unwrap_or_default()),
//!                     _ => unreachable!(),
//!                 }
//!             }
//!             client.answer(Reply::Lists(reads));
//!         }
//!     }
//!     // ...
//! #   type Settings = ();
//! #   type Message = ();
//! #   type Disk = ();
//! #   type View = ();
//! #   const NAME: &'static str = "store";
//! }
//!
//! let nemesis = Nemesis { nodes: vec![(1, 1)], ..Nemesis::crashes() };
//! sim::check(&Scenario::<Process<Store>>::standard("store", nemesis, (), (100_000_000, 200_000_000)), 20);
//! ```
//!
//! A [`Subject`](crate::Subject::WORKLOAD) names its workload in the same way.

mod calls;
mod guarantees;
#[doc(hidden)]
pub mod names;

use std::fmt;

#[doc(hidden)]
pub use self::calls::NIL;
pub use self::calls::{Action, Call, Event, Reply, Step};
pub use self::guarantees::Guarantee;
#[doc(hidden)]
pub use self::guarantees::{Kind, Rules};

pub(crate) use self::guarantees::CHECKER;

/// What clients do, and what the system guarantees them. Unless you call [`promises`](Self::promises), the first
/// [`Guarantee`] that applies to the workload is checked.
///
/// The type parameters are the commands and answers of the subject. Leave them as they are.
#[non_exhaustive]
pub struct Workload<Command = Call, Answer = Reply> {
    #[doc(hidden)]
    pub rules: Rules,
    pub(crate) command_of: fn(Call) -> Command,
    pub(crate) call_of: fn(&Command) -> Option<&Call>,
    pub(crate) reply_of: fn(&Answer) -> Option<Reply>,
}

impl Workload {
    pub(crate) const fn of(rules: Rules) -> Self {
        Self { rules, command_of: |call| call, call_of: |call| Some(call), reply_of: |reply| Some(reply.clone()) }
    }

    /// Clients [put](Action::Put) and [get](Action::Get) values by key.
    #[must_use]
    pub const fn register() -> Self {
        Self::of(Rules::new(Kind::Register))
    }

    /// Clients [add](Action::Add) elements to one set, and [read](Action::Read) all of it.
    #[must_use]
    pub const fn set() -> Self {
        Self::of(Rules::new(Kind::Set))
    }

    /// Clients [append](Action::Append) to one log, and [poll](Action::Poll) it from a position. It suits streams and watches.
    ///
    /// Only a history with final reads can show that an entry is `lost`. With `truncation`, a missing entry is not `lost`
    /// if its position is unknown and may lie in the removed part.
    ///
    /// `at-least-once` has only one rule of order: a new append gets a higher position than every entry that was already
    /// acknowledged or read.
    #[must_use]
    pub const fn log() -> Self {
        Self::of(Rules::new(Kind::Log))
    }

    /// Clients [enqueue](Action::Enqueue) and [dequeue](Action::Dequeue) messages. Their order is not checked.
    #[must_use]
    pub const fn queue() -> Self {
        Self::of(Rules::new(Kind::Queue))
    }

    /// Clients run [transactions](Action::Transaction) that read lists and append to them, as in Elle.
    #[must_use]
    pub const fn list_append() -> Self {
        Self::of(Rules::new(Kind::ListAppend))
    }

    /// Clients [acquire](Action::Acquire) and [release](Action::Release) one lock.
    ///
    /// A client still holds the lock after a release that definitely fails. In a simulated run, it stops holding the lock
    /// when its session ends. If you promise both mutual exclusion and fencing, each holder must have a higher token than
    /// the holder before it, even if it asked first.
    ///
    /// After the faults, clients release the lock for each owner that may still have it. The checker does not test that
    /// the lock is then free. The verdict is unknown for a reentrant lock, and if a delayed release could explain two
    /// holders.
    #[must_use]
    pub const fn lock() -> Self {
        Self::of(Rules::new(Kind::Lock))
    }

    /// Checks `guarantee` instead of the default. Call it again for each further guarantee.
    ///
    /// # Panics
    /// If the guarantee is for another workload, or contradicts an earlier one.
    #[must_use]
    #[track_caller]
    pub const fn promises(self, guarantee: Guarantee) -> Self {
        assert!(guarantee.applies_to(self.rules.kind), "this guarantee is for another workload");
        assert!(!self.rules.contradicts(guarantee), "a workload has only one level of guarantees");
        Self::of(self.rules.with(guarantee))
    }

    /// Sets the number of registers, or of lists that are in use at a time. The default is 3. Fewer keys mean more
    /// conflicts.
    ///
    /// # Panics
    /// If `keys` is 0.
    #[must_use]
    #[track_caller]
    pub const fn keys(self, keys: u16) -> Self {
        assert!(keys > 0, "a workload needs a key");
        Self::of(Rules { keys, ..self.rules })
    }

    /// Looks up a workload and its guarantees by name, ignoring case. The error for an unknown name lists the valid
    /// ones.
    #[doc(hidden)]
    pub fn named(name: &str, guarantees: &[String]) -> Result<Self, String> {
        Rules::named(name, guarantees).map(Self::of)
    }

    /// True if each client should stay with one server.
    #[doc(hidden)]
    #[must_use]
    pub fn has_sessions(&self) -> bool {
        self.rules.has_sessions()
    }

    /// Embeds the workload in a subject that has its own command and answer types. The three functions convert between
    /// those types and `Call` and `Reply`.
    #[doc(hidden)]
    #[must_use]
    pub const fn within<Command, Answer>(
        self,
        command_of: fn(Call) -> Command,
        call_of: fn(&Command) -> Option<&Call>,
        reply_of: fn(&Answer) -> Option<Reply>,
    ) -> Workload<Command, Answer> {
        Workload { rules: self.rules, command_of, call_of, reply_of }
    }
}

impl<Command, Answer> Clone for Workload<Command, Answer> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<Command, Answer> Copy for Workload<Command, Answer> {}

impl<Command, Answer> fmt::Debug for Workload<Command, Answer> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.rules, f)
    }
}
