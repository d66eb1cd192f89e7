//! Finds the parts of a run that could make a correct system fail. The report says how a test can opt out
//! of them.

use crate::model::findings::{Class, Code};
use crate::model::plan::Effect;
use crate::model::plan::without::{CONNECTED_SERVERS, DEAF_SERVERS, SHUTDOWNS, SMALL_CLUSTERS};
use crate::simulator::world::Simulator;

impl Simulator {
    /// The names of the optional parts of this run that could make a correct system fail with `code`.
    pub(super) fn optional_parts(&self, code: Code) -> Vec<&'static str> {
        let plan = &self.cluster.plan;
        let stalls = code.class() == Class::Liveness;
        // A server may exit on purpose once it has lacked a leader for long, or if its cluster is too small.
        let gives_up = stalls || matches!(code, Code::Stops | Code::CannotStart);
        let (has_deaf, has_connected) = self.outside_servers();
        let parts = [
            (SMALL_CLUSTERS, self.cluster.view.shows_roles && plan.nodes <= 2 && gives_up),
            (SHUTDOWNS, gives_up && plan.has(|effect| *effect == Effect::Terminate)),
            (DEAF_SERVERS, stalls && has_deaf),
            (CONNECTED_SERVERS, stalls && has_connected),
        ];
        let stage = self.opt_out_of_stage().filter(|_| gives_up);
        stage.into_iter().chain(parts.into_iter().filter_map(|(name, is_there)| is_there.then_some(name))).collect()
    }
}
