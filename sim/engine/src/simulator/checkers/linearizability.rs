//! For each key, there is one order of all operations that explains what clients were told. A request that a client
//! repeats takes effect once.
//!
//! The simulator records the [history](crate::trace::history) of the clients. At the end of the run,
//! [`linearizability`](crate::linearizability) checks it.

use std::hash::{Hash, Hasher};

use super::{Definition, Part};
use crate::model::findings::Finding;
use crate::simulator::trace::history::NAME;
use crate::simulator::trace::{History, Judgement, Stamp};
use crate::simulator::world::{Answered, Checked, Cluster, Observer};

pub(super) const DEFINITIONS: &[Definition] = &[
    Definition::new(NAME, "the history of client operations on each key is linearizable")
        .source("Raft paper, section 8; dissertation, section 6.3")
        .needs(&[Part::Access]),
    Definition::new("exactly_once", "a retried request takes effect once, and gets the same reply")
        .source("Raft paper, section 8; dissertation, section 6.3")
        .needs(&[Part::Once]),
];

/// The checker. The history has all that it needs.
#[derive(Clone, PartialEq, Debug, Default)]
pub(super) struct Checker {
    /// The number of keys that were too costly to check.
    pub(super) keys_left_open: u64,
}

/// `explore` compares states by this hash, and checks no histories. So the hash is empty.
impl Hash for Checker {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl Observer for Checker {
    #[inline]
    fn answered(&mut self, _: &Cluster, answered: &Answered<'_>) -> Checked {
        answered.contradiction.map_or(Ok(()), |finding| Err(finding.clone().boxed()))
    }

    fn judge_run(&mut self, cluster: &Cluster, history: &History) -> Option<(Box<Finding>, Stamp)> {
        self.keys_left_open = 0;
        for judgement in history.check_linearizability(&cluster.subject) {
            match judgement {
                Judgement::Linearizable => {}
                Judgement::LeftOpen(keys) => self.keys_left_open += keys,
                Judgement::Violated(finding, shown_at) => return Some((finding, shown_at)),
            }
        }
        None
    }
}
