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
use crate::subject::AnyAdapter;
use crate::world::{Observer, Simulator};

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

            pub(super) fn begin<O: Observer>(self, sim: &mut Simulator<O>, adapter: &mut dyn AnyAdapter) -> Poll<O> {
                match self {
                    $(Self::$id => $begin(sim, adapter),)*
                }
            }
        }
    };
}

// The user's checks expect all servers, and a cluster that has had no further requests. So the last three come last.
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

/// The names of all stages, each once, in the order of the list.
pub(crate) fn stage_names() -> impl Iterator<Item = &'static str> {
    let is_first = |id: &&StageId| StageId::ALL.iter().find(|other| other.name() == id.name()) == Some(*id);
    StageId::ALL.iter().filter(is_first).map(|id| id.name())
}
