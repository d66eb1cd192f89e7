//! Prints a whole plan.

use std::fmt::Debug;

use crate::in_words::clocks_in_words;
use crate::plan::Plan;
use crate::trace::wrapped;

impl<Settings: Debug> Plan<Settings> {
    /// The settings, network, disks, clocks and clients, as rows of a table.
    pub(crate) fn surroundings_in_words(&self) -> String {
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

fn row(name: &str, words: &str) -> String {
    format!("  {name:<10}{}\n", wrapped(words, 12))
}
