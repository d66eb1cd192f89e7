//! The scenario of a [`Map`].

use std::time::Duration;

use crate::analysis::run::scenario::Scenario;
use crate::interfaces::program::Process;
use crate::interfaces::program::map::{Map, MapService};
use crate::model::plan::Nemesis;

/// The shortest timeout that a service is taken to have, unless its longest one is very short too.
const SHORTEST_TIMEOUT_NS: u64 = 100_000_000;

impl<S: MapService> Map<S> {
    /// The [standard](Scenario::standard) scenario with [`Nemesis::crashes`], `servers` servers and up to four clients.
    ///
    /// `timeout` is the longest timeout of the service or its client. It decides how long faults last, and how soon the service must
    /// have recovered. Usual latencies and writes are short enough for any timeout of 100 ms or more.
    #[must_use]
    pub fn scenario(servers: u8, timeout: Duration) -> Scenario<Process<Self>> {
        let nemesis = Nemesis { nodes: vec![(servers, 1)], clients: (1, 4), ..Nemesis::crashes() };
        let timeout_ns = u64::try_from(timeout.as_nanos()).unwrap_or(u64::MAX);
        Scenario::standard("crashes", nemesis, (), ((timeout_ns / 2).min(SHORTEST_TIMEOUT_NS), timeout_ns))
    }
}
