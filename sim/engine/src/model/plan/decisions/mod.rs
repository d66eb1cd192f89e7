//! The decisions of a run that do not come from its seed.

mod decision;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

pub use self::decision::{Decision, Message, Request};

/// What happens where a tape does not name a decision.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Otherwise {
    /// What the seed says. The run is that of the seed, except for what the tape names.
    #[default]
    Seed,
    /// Nothing bad: each message arrives once and takes the median time, so do writes, and a crash loses no write. What
    /// a protocol draws at random, and what clients ask for, still comes from the seed.
    Benign,
    /// Nothing happens while the faults last, except for what the tape names: no message arrives, no node notices a
    /// deadline, and no client sends a request. A recovery phase still comes from the seed.
    Nothing,
}

/// The random numbers that the protocol draws itself, for example for its election timeouts.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Jitter {
    /// Those of the seed.
    #[default]
    Seed,
    /// Numbers close to 0. Then every deadline is due early enough to be noticed at the time that the tape names,
    /// however often the protocol draws. Only for runs without a recovery phase: there, two candidates would always
    /// campaign at the same time.
    Least,
}

/// The decisions of a run that do not come from its seed.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Decisions {
    /// What happens where `values` has no entry.
    pub otherwise: Otherwise,
    /// The random numbers of the protocol itself.
    pub jitter: Jitter,
    /// The value of each decision that the tape names.
    pub values: BTreeMap<Decision, u64>,
}

/// The shrinker calls these for each step of each try. Compiled in its own crate, the map would not be optimised.
#[doc(hidden)]
impl Decisions {
    #[inline(never)]
    pub fn set(&mut self, decision: Decision, value: u64) {
        self.values.insert(decision, value);
    }

    #[inline(never)]
    #[must_use]
    pub fn get(&self, decision: Decision) -> Option<u64> {
        self.values.get(&decision).copied()
    }
}
