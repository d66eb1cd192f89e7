//! The recovery phase in the plans of formats 1 to 4.

use serde::Deserialize;

use crate::model::plan::{OperationClass, Outside, RecoveryPhase};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Heal {
    election_timeout_ns: (u64, u64),
    catch_up_ns: u64,
    outside: Vec<Listed>,
    then: Option<OperationClass>,
}

/// The list `outside` had the states of nodes, and also the requests for the phase and for its stages.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Listed {
    Down,
    Paused,
    CutOff,
    Mute,
    Deaf,
    Connected,
    HungDisk,
    Recovered,
    Following,
    StableLeader,
    Failover,
}

impl From<Heal> for RecoveryPhase {
    fn from(Heal { election_timeout_ns, catch_up_ns, outside, then }: Heal) -> Self {
        let mut phase = Self { catch_up_ns, then, ..Self::new(election_timeout_ns) };
        for listed in outside {
            match listed {
                Listed::Down => phase.outside.push(Outside::Down),
                Listed::Paused => phase.outside.push(Outside::Paused),
                Listed::CutOff => phase.outside.push(Outside::CutOff),
                Listed::Mute => phase.outside.push(Outside::Mute),
                Listed::Deaf => phase.outside.push(Outside::Deaf),
                Listed::Connected => phase.outside.push(Outside::Connected),
                Listed::HungDisk => phase.outside.push(Outside::HungDisk),
                Listed::Recovered => phase.is_for_any_protocol = true,
                Listed::Following => phase.asks_for.following = true,
                Listed::StableLeader => phase.asks_for.stable_leader = true,
                Listed::Failover => phase.asks_for.failover = true,
            }
        }
        phase
    }
}
