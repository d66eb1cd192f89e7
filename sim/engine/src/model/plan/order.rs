//! What decides which event of a run is next.

use serde::{Deserialize, Serialize};

/// The scheduler: what decides which event of a run is next.
#[doc(alias = "scheduler")]
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Engine {
    /// The earliest event is next.
    #[default]
    Time,
    /// The event with the highest random priority is next. The clock never goes back. The clock shows the latest time
    /// of all events so far. Such runs have no recovery phase, since an event may wait for any length of time. A
    /// deadline that is more than 12 hours away, and after the end of the plan, never comes.
    Pct(Pct),
}

/// Settings for random priorities: probabilistic concurrency testing for message passing (Burckhardt et al., ASPLOS
/// 2010; Ozkan et al., OOPSLA 2018).
///
/// Events form chains. An event can cause several others. The first of them continues its chain. Each of the others
/// begins a new chain. Each chain has a random priority, and the next event comes from the chain with the highest
/// priority. At `depth - 1` random moments, the current chain gets a priority below all random ones.
///
/// A bug has depth `d` if `d` events in the right order cause it, whatever else happens.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Pct {
    /// The depth of the bugs to find. At least 1.
    pub depth: u32,
    /// The number of events in a run. At least 1.
    pub events: u64,
}

impl Pct {
    /// The largest depth that is accepted. Known bugs have a depth below 10.
    pub const DEEPEST: u32 = 100;

    /// The usual depth and length of a run.
    pub const USUAL: Self = Self { depth: 3, events: 1_000 };

    /// Returns `n` such that, on average, at least one in `n` runs finds a bug of this depth. `chains` is the number of
    /// chains in a run. The result is `chains * events^(depth - 1)`, or the largest `u128`.
    ///
    /// The theory assumes a fixed set of events that may happen in any order. In a protocol, events depend on earlier
    /// ones. And the order is not completely free: an event waits at most until all others have happened and every
    /// timer has fired three times.
    #[must_use]
    pub fn one_in(&self, chains: u64) -> u128 {
        let orders = (1..self.depth).fold(1u128, |orders, _| orders.saturating_mul(self.events.into()));
        orders.saturating_mul(chains.max(1).into())
    }
}
