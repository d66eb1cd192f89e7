//! The stages of the recovery phase. `docs/liveness.md` has their table for users.
//!
//! The function in each line of the list decides whether its stage is due, by what is [known](super::status) of the
//! cluster, and begins it.

mod at_end;
mod calm;
mod catch_up;
mod checks;
mod condition;
mod failover;
mod follow;
mod obstacles;
mod operate;
mod repair;
mod rest;
mod retry;
mod rounds;
mod serve;
mod settle;
mod stable_leader;

pub use self::calm::CALM;

pub(super) use self::condition::Condition;
pub(super) use self::obstacles::Obstacles;
pub(super) use self::retry::Operated;
pub(super) use self::serve::Served;
pub(super) use self::stable_leader::STABLE_FOR;

use super::runner::Poll;
use crate::base::About;
use crate::simulator::subject::AnyAdapter;
use crate::simulator::world::Simulator;

/// Declares [`StageId`] from lines with a variant, the name in summaries, and the function that begins the stage.
macro_rules! stages {
    ($($id:ident $name:literal $begin:path,)*) => {
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        pub(super) enum StageId {
            $($id,)*
        }

        impl StageId {
            pub(super) const ALL: &[Self] = &[$(Self::$id,)*];

            pub(super) fn name(self) -> &'static str {
                match self {
                    $(Self::$id => $name,)*
                }
            }

            pub(super) fn begin(self, sim: &mut Simulator, adapter: &mut dyn AnyAdapter) -> Poll {
                match self {
                    $(Self::$id => $begin(sim, adapter),)*
                }
            }
        }
    };
}

// `Follow`, `StableLeader` and `Failover` come last, because the user's checks expect all servers and a cluster that
// has had no further requests.
stages! {
    Repair "repair" repair::begin,
    CatchUp "catch up" catch_up::begin,
    Settle "settle" settle::begin,
    Operate "operate" operate::begin,
    Retry "retry" retry::begin,
    Calm "calm" calm::begin,
    Readmit "operate" operate::begin,
    RetryReadmit "retry" retry::begin,
    Serve "serve" serve::begin,
    Condition "condition" condition::begin,
    Checks "checks" checks::begin,
    Rest "rest" rest::begin,
    AtEnd "at end" at_end::begin,
    Rounds "rounds" rounds::begin,
    After "at end" at_end::begin_after,
    Follow "follow" follow::begin,
    StableLeader "stable leader" stable_leader::begin,
    Failover "failover" failover::begin,
}

/// The stages that a test can opt out of, with the names for that.
const OPTIONAL: &[(&[StageId], About)] = {
    use StageId::*;
    &[
        (&[CatchUp], About { name: "catch_up", property: "followers of a Raft catch up while clients are idle" }),
        (
            &[Operate, Readmit],
            About { name: "operate", property: "a Raft recovers from a transfer or a change of members" },
        ),
        (
            &[Retry, RetryReadmit],
            About { name: "retry", property: "one of five attempts at such an operation succeeds" },
        ),
        (&[Calm], About { name: CALM.name, property: "a Raft works under load while a minority stays broken" }),
        (&[Rounds], About { name: "rounds", property: "requests to a service stop failing" }),
        (&[Follow], About { name: "follow", property: "each server that states `applied` follows the writes" }),
        (&[StableLeader], About { name: "stable_leader", property: "one leader stays in office for ten timeouts" }),
        (&[Failover], About { name: "failover", property: "a Raft serves a write after the loss of a minority" }),
    ]
};

/// The names and properties of the stages that a test can opt out of.
pub fn optional_stages() -> impl Iterator<Item = &'static About> {
    OPTIONAL.iter().map(|(_, about)| about)
}

impl StageId {
    /// The name that switches it off. `None` if a recovery phase cannot do without it.
    pub(super) fn opt_out(self) -> Option<&'static str> {
        OPTIONAL.iter().find(|(stages, _)| stages.contains(&self)).map(|(_, about)| about.name)
    }
}

impl Simulator {
    pub(super) fn is_off(&self, stage: StageId) -> bool {
        stage.opt_out().is_some_and(|name| self.cluster.plan.opts_out_of(name))
    }

    /// True if the servers must catch up while clients are idle.
    pub(crate) fn must_catch_up(&self) -> bool {
        !self.is_off(StageId::CatchUp) && !self.skips_stage(StageId::CatchUp)
    }

    /// True if a healthy service may fail requests. Transactions that run at once may abort each other.
    pub(super) fn may_fail_requests(&self) -> bool {
        self.is_off(StageId::Rounds) || self.history.has_transactions()
    }
}

/// The names of all stages, each once, in the order of the list.
pub fn stage_names() -> impl Iterator<Item = &'static str> {
    let is_first = |id: &&StageId| StageId::ALL.iter().find(|other| other.name() == id.name()) == Some(*id);
    StageId::ALL.iter().filter(is_first).map(|id| id.name())
}
