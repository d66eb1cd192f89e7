//! The scenario of a [`Map`].

use std::time::Duration;

use super::scenario::Scenario;
use crate::plan::Nemesis;
use crate::program::Process;
use crate::program::map::{Map, MapService};

impl<S: MapService> Map<S> {
    /// The [standard](Scenario::standard) scenario with [`Nemesis::crashes`], for so many `servers` and up to four clients.
    ///
    /// `timeout` is the longest timeout of the service or its client. It decides how long faults last, and how soon the service must
    /// have recovered.
    #[must_use]
    pub fn scenario(servers: u8, timeout: Duration) -> Scenario<Process<Self>> {
        let nemesis = Nemesis { nodes: vec![(servers, 1)], clients: (1, 4), ..Nemesis::crashes() };
        let timeout_ns = u64::try_from(timeout.as_nanos()).unwrap_or(u64::MAX);
        Scenario::standard("crashes", nemesis, (), (timeout_ns / 2, timeout_ns))
    }
}
