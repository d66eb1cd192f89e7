//! The kinds of workloads, and what a system can promise for each.

use std::fmt;

use super::names::{self, OTHER_LEVELS, is};
use crate::base::{About, one_line};
use crate::model::plan::ClientModel;

/// A guarantee that a system gives its clients. For each [workload](super::Workload), the first variant that applies to
/// it is the default.
///
/// A session is a sequence of calls by one client. It ends when a call has an unknown outcome, or when the client
/// switches to another node, as it does after a refusal.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Guarantee {
    /// Registers and sets: each call takes effect at one moment between its beginning and its end.
    Linearizable,
    /// Registers and sets: reads may be stale, but catch up after the faults. Writes to a register still take effect in
    /// real-time order. Each of the next four guarantees implies this one.
    Eventual,
    /// Registers: a read returns the last write of its session, or a later one.
    ReadYourWrites,
    /// Registers: a read returns what its session has last read from the key, or something later.
    MonotonicReads,
    /// Registers: a session that has read a write also sees the earlier writes of that write's session, on any key.
    MonotonicWrites,
    /// Registers: a session that has read a write also sees what that write's session had read before it, on any key.
    WritesFollowReads,

    /// Logs and queues: no value is lost or duplicated.
    ExactlyOnce,
    /// Logs and queues: values may be stored and delivered several times.
    AtLeastOnce,
    /// Queues: messages may be lost, but not duplicated.
    AtMostOnce,
    /// Logs: old entries may be removed, if readers are [told](super::Event::Truncated).
    Truncation,

    /// Transactions: serializable, in an order that respects real time.
    StrictSerializable,
    /// Transactions: serializable, in an order that respects the order within each session.
    StrongSessionSerializable,
    /// Transactions: some serial order explains all their reads.
    Serializable,
    /// Transactions: Adya's level, which forbids write skew. For lists, it is the same as serializable. The level of this name in
    /// PostgreSQL is snapshot isolation.
    RepeatableRead,
    /// Transactions: snapshot isolation, and each snapshot has all that was committed before the transaction began.
    StrongSnapshotIsolation,
    /// Transactions: snapshot isolation, and each snapshot has the earlier transactions of its session.
    StrongSessionSnapshotIsolation,
    /// Transactions: each reads from one snapshot, and no two concurrent ones write to the same key.
    SnapshotIsolation,
    /// Transactions: each reads only what is committed, and its own writes.
    ReadCommitted,

    /// Locks: at most one client holds the lock at a time.
    MutualExclusion,
    /// Locks: each grant has a greater [token](super::Reply::Token) than earlier ones.
    Fencing,
}

use Guarantee as G;

const NAMES: [(Guarantee, &str); 20] = [
    (G::Linearizable, "linearizable"),
    (G::Eventual, "eventual"),
    (G::ReadYourWrites, "read-your-writes"),
    (G::MonotonicReads, "monotonic-reads"),
    (G::MonotonicWrites, "monotonic-writes"),
    (G::WritesFollowReads, "writes-follow-reads"),
    (G::ExactlyOnce, "exactly-once"),
    (G::AtLeastOnce, "at-least-once"),
    (G::AtMostOnce, "at-most-once"),
    (G::Truncation, "truncation"),
    (G::StrictSerializable, "strict-serializable"),
    (G::StrongSessionSerializable, "strong-session-serializable"),
    (G::Serializable, "serializable"),
    (G::RepeatableRead, "repeatable-read"),
    (G::StrongSnapshotIsolation, "strong-snapshot-isolation"),
    (G::StrongSessionSnapshotIsolation, "strong-session-snapshot-isolation"),
    (G::SnapshotIsolation, "snapshot-isolation"),
    (G::ReadCommitted, "read-committed"),
    (G::MutualExclusion, "mutual-exclusion"),
    (G::Fencing, "fencing"),
];

const OF_SESSIONS: u32 =
    G::ReadYourWrites.bit() | G::MonotonicReads.bit() | G::MonotonicWrites.bit() | G::WritesFollowReads.bit();
/// A workload has at most one of these.
const LEVELS: u32 = !(OF_SESSIONS | G::Truncation.bit() | G::MutualExclusion.bit() | G::Fencing.bit());

impl Guarantee {
    const fn bit(self) -> u32 {
        1 << self as u32
    }

    pub(super) const fn applies_to(self, kind: Kind) -> bool {
        match self {
            G::Linearizable | G::Eventual => matches!(kind, Kind::Register | Kind::Set),
            G::ExactlyOnce | G::AtLeastOnce => matches!(kind, Kind::Log | Kind::Queue),
            G::AtMostOnce => matches!(kind, Kind::Queue),
            G::Truncation => matches!(kind, Kind::Log),
            G::MutualExclusion | G::Fencing => matches!(kind, Kind::Lock),
            _ if self.bit() & OF_SESSIONS != 0 => matches!(kind, Kind::Register),
            _ => matches!(kind, Kind::ListAppend),
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Kind {
    Register,
    Set,
    Log,
    Queue,
    ListAppend,
    Lock,
}

/// The checker of all workloads.
pub(crate) const CHECKER: About = About {
    name: "workload",
    property: "the replies to the calls of the workload keep the guarantees that were named",
};

/// In the order of [`Kind`].
pub(super) const KINDS: [(Kind, &str); 6] = [
    (Kind::Register, "register"),
    (Kind::Set, "set"),
    (Kind::Log, "log"),
    (Kind::Queue, "queue"),
    (Kind::ListAppend, "list-append"),
    (Kind::Lock, "lock"),
];

/// A workload without its types.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Rules {
    pub kind: Kind,
    /// A bit for each guarantee that the user has named.
    pub named: u32,
    pub keys: u16,
    /// See [`Deployment::has_watches`](crate::subject::Deployment::has_watches).
    pub has_watches: bool,
    /// That of the plan.
    pub client_model: ClientModel,
}

impl Rules {
    pub const fn new(kind: Kind) -> Self {
        Self { kind, named: 0, keys: 3, has_watches: false, client_model: ClientModel::Racing }
    }

    pub const fn with(self, guarantee: Guarantee) -> Self {
        Self { named: self.named | guarantee.bit(), ..self }
    }

    pub(super) const fn contradicts(self, guarantee: Guarantee) -> bool {
        (self.with(guarantee).named & LEVELS).count_ones() > 1
    }

    pub fn named(name: &str, guarantees: &[String]) -> Result<Self, String> {
        let &(kind, _) = KINDS.iter().find(|(_, known)| is(known, name)).ok_or_else(|| names::no_workload(name))?;
        let mut rules = Self::new(kind);
        for name in guarantees {
            let known = || NAMES.iter().filter(|(guarantee, _)| guarantee.applies_to(kind));
            let others = OTHER_LEVELS.iter().filter(|(guarantee, _)| guarantee.applies_to(kind));
            let Some(&(guarantee, name)) = known().chain(others).find(|(_, known)| is(known, name)) else {
                let known = known().map(|(_, name)| *name).collect::<Vec<_>>().join(", ");
                return Err(match names::lacking_level(name).filter(|_| kind == Kind::ListAppend) {
                    Some(level) => format!("Elle's level {level} is not supported; {} has {known}", rules.name()),
                    None => format!("{} has no guarantee '{}'; it has {known}", rules.name(), one_line(name)),
                });
            };
            if rules.contradicts(guarantee) {
                return Err(format!("{name} contradicts {rules}; name only one of them"));
            }
            rules = rules.with(guarantee);
        }
        Ok(rules)
    }

    pub fn name(self) -> &'static str {
        KINDS[self.kind as usize].1
    }

    /// True if the user has named `guarantee`, or if it is the default and no other replaces it.
    pub fn has(self, guarantee: Guarantee) -> bool {
        let default = NAMES.iter().find(|(guarantee, _)| guarantee.applies_to(self.kind));
        self.named & guarantee.bit() != 0
            || self.named & !G::Truncation.bit() == 0 && default.is_some_and(|(default, _)| *default == guarantee)
    }

    pub fn checks_sessions(self) -> bool {
        let levels = G::StrongSessionSerializable.bit() | G::StrongSessionSnapshotIsolation.bit();
        self.named & (OF_SESSIONS | levels) != 0
    }

    pub(crate) fn has_sessions(self) -> bool {
        self.checks_sessions() || matches!(self.kind, Kind::Log | Kind::Lock)
    }
}

/// The guarantees that are checked.
impl Rules {
    /// The names of the guarantees, and the meaning of those whose names do not tell it.
    pub(crate) fn in_words(self) -> String {
        let meaning = |guarantee, words| if self.has(guarantee) { words } else { "" };
        let eventual = meaning(G::Eventual, " (reads may be stale, but must catch up after the faults)");
        format!("{self}{eventual}{}", meaning(G::Truncation, " (old entries may be removed if readers are told)"))
    }
}

impl fmt::Display for Rules {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names = NAMES.iter().filter(|(guarantee, _)| self.has(*guarantee)).map(|(_, name)| *name);
        f.write_str(&names.collect::<Vec<_>>().join(", "))
    }
}
