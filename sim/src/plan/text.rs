//! Prints a whole plan.

use std::fmt::{self, Debug};

use super::Plan;
use super::parts::Part;
use crate::base::{WIDTH, wrapped_within};
use crate::schedule::{Engine, Pct, Schedule, clocks_in_words};

impl<Settings: Debug> Schedule<Settings> {
    /// The settings, network, disks, clocks and clients, as rows of a table.
    pub(crate) fn surroundings_in_words(&self, width: usize) -> String {
        let row = |name, words: &str| row_within(name, words, width);
        [
            row("settings", &format!("{:?}", self.settings)),
            row("messages", &self.network.in_words()),
            row("disks", &self.disk.in_words()),
            row("clocks", &clocks_in_words(&self.clock_drift_ppm)),
            row("clients", &self.clients.in_words()),
        ]
        .concat()
    }
}

impl Plan<&dyn Debug> {
    /// The surroundings, and a row for each fault and operation.
    fn in_words(&self) -> String {
        let mut text = format!("a cluster of {} for {} ms\n", self.nodes, self.duration_ns / 1_000_000);
        if self.members.len() != usize::from(self.nodes) {
            text += &row("members", &self.members.to_string());
        }
        text += &self.clone().lower(0).surroundings_in_words(WIDTH);
        let links = (!self.links.is_empty()).then_some(("links", Part::UnevenLatency));
        let faults = self.faults.iter().map(|fault| ("fault", Part::Fault(fault.clone())));
        let operations = self.operations.iter().map(|operation| ("operation", Part::Operation(*operation)));
        for (name, part) in links.into_iter().chain(faults).chain(operations) {
            // A plan does not know the names of its subject's messages.
            text += &row(name, &part.words(self, &[]));
        }
        if let Engine::Pct(Pct { depth, events }) = self.engine {
            text += &row("order", &format!("PCT, depth {depth}, {events} events"));
        }
        text + &row("recovery", if self.heal.is_some() { "follows the faults" } else { "not tested" })
    }
}

impl<Settings: Debug> Debug for Plan<Settings> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.for_printing().print(f)
    }
}

impl<Settings: Debug> Plan<Settings> {
    fn for_printing(&self) -> Plan<&dyn Debug> {
        self.with_settings(&self.settings)
    }
}

impl Plan<&dyn Debug> {
    fn print(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if f.alternate() {
            return f.write_str(self.in_words().trim_end());
        }
        let Self {
            nodes,
            members,
            duration_ns,
            settings,
            network,
            links,
            disk,
            clock_drift_ppm,
            clients,
            faults,
            operations,
            heal,
            engine,
        } = self;
        f.debug_struct("Plan")
            .field("nodes", nodes)
            .field("members", members)
            .field("duration_ns", duration_ns)
            .field("settings", settings)
            .field("network", network)
            .field("links", links)
            .field("disk", disk)
            .field("clock_drift_ppm", clock_drift_ppm)
            .field("clients", clients)
            .field("faults", faults)
            .field("operations", operations)
            .field("heal", heal)
            .field("engine", engine)
            .finish()
    }
}

fn row(name: &str, words: &str) -> String {
    row_within(name, words, WIDTH)
}

fn row_within(name: &str, words: &str, width: usize) -> String {
    format!("  {name:<10}{}\n", wrapped_within(words, 12, width))
}
