//! Gives the rest of a run other random numbers.

use crate::base::{Kind, LazyChoice, NodeId};
use crate::simulator::world::Simulator;

impl Simulator {
    /// Carries out [`Reseed`](crate::plan::Effect::Reseed). Commands and damage keep their streams: a tape
    /// names them by their position, so shrinking could not remove the fault otherwise.
    pub(crate) fn reseed(&mut self, salt: u32) {
        self.choices = self.choices.rerolled(salt.into());
        self.links.reroll(self.choices);
        for node in NodeId::all(self.cluster.plan.nodes) {
            self.hosts[node].delay_choice = LazyChoice::new(self.choices, Kind::DiskDelay, node);
        }
    }
}
