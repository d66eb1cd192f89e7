//! Prints a whole plan.

use std::fmt::{self, Debug};

use super::parts::Part;
use crate::base::{WIDTH, wrapped_within};
use crate::model::plan::{Engine, Pct, Plan, clocks_in_words};

impl<Settings: Debug> Plan<Settings> {
    /// The settings, network, disks, clocks and clients, as rows of a table.
    #[doc(hidden)]
    pub fn surroundings_in_words(&self, width: usize) -> String {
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
        text += &self.surroundings_in_words(WIDTH);
        for part in Part::all_of(self) {
            let name = match part {
                Part::UnevenLatency => "links",
                Part::SmallKnobs | Part::Step(_) | Part::Burst(_) => "fault",
                Part::Operation(_) => "operation",
                _ => continue,
            };
            // A plan does not know the names of its subject's messages.
            text += &row(name, &part.words(self, &[]));
        }
        if let Engine::Pct(Pct { depth, events }) = self.engine {
            text += &row("order", &format!("PCT, depth {depth}, {events} events"));
        }
        text + &row("recovery", if self.recovery.is_some() { "follows the faults" } else { "not tested" })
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
        f.debug_struct("Plan")
            .field("nodes", &self.nodes)
            .field("members", &self.members)
            .field("duration_ns", &self.duration_ns)
            .field("settings", &self.settings)
            .field("network", &self.network)
            .field("links", &self.links)
            .field("disk", &self.disk)
            .field("clock_drift_ppm", &self.clock_drift_ppm)
            .field("clients", &self.clients)
            .field("client_model", &self.client_model)
            .field("bursts", &self.bursts)
            .field("recipe", &self.recipe)
            .field("steps", &self.steps)
            .field("operations", &self.operations)
            .field("small_knobs", &self.small_knobs)
            .field("recovery", &self.recovery)
            .field("without", &self.without)
            .field("engine", &self.engine)
            .field("date_s", &self.date_s)
            .finish()
    }
}

fn row(name: &str, words: &str) -> String {
    row_within(name, words, WIDTH)
}

fn row_within(name: &str, words: &str, width: usize) -> String {
    format!("  {name:<10}{}\n", wrapped_within(words, 12, width))
}
