//! For each key, there is one order of all operations that explains what clients were told. A request that a client
//! repeats takes effect once.
//!
//! The history of the clients is recorded during the run and judged at its end, by
//! [`linearizability`](crate::linearizability).

use std::hash::{Hash, Hasher};

use super::About;
use crate::findings::Finding;
use crate::subject::Response;
use crate::trace::history::NAME;
use crate::trace::{History, Judgement, ModelHistory, Stamp};
use crate::world::{Answered, Arrival, Checked, Cluster, Observer, Question};

pub(super) const ABOUT: &[About] = &[
    About { name: NAME, property: "the history of client operations on each key is linearizable" },
    About { name: "exactly_once", property: "a retried request takes effect once, and gets the same reply" },
];

/// Remembers what clients asked for and were told.
#[derive(Clone, PartialEq, Debug, Default)]
pub(crate) struct Checker {
    pub(crate) history: History,
    pub(crate) of_model: ModelHistory,
    /// The number of keys that were too costly to check.
    pub(crate) keys_left_open: u64,
}

/// The hash ignores everything: the history is judged at the end of a run, which a search does not have.
impl Hash for Checker {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl Observer for Checker {
    #[inline]
    fn asked(&mut self, _: &Cluster, question: &Question) {
        if let Some(input) = &question.model_input {
            self.of_model.asked(question.id, input);
        }
        if question.is_repeated {
            self.history.asked_again(question.id);
        } else {
            self.history.invoked(question.id, question.access);
        }
    }

    #[inline]
    fn arrived(&mut self, _: &Cluster, arrival: &Arrival) {
        self.history.arrived(arrival.id, arrival.at);
        self.of_model.arrived(arrival.id, arrival.at);
    }

    #[inline]
    fn answered(&mut self, _: &Cluster, answered: &Answered<'_>) -> Checked {
        match answered.response {
            Response::Done { answer, .. } => {
                self.of_model.done(answered.id, answered.at, || answered.adapter.model_output(answer))?;
                self.history.done(answered.id, answered.at, answered.adapter.outcome(answer))
            }
            Response::NotLeader { .. } | Response::NoEffect => {
                self.history.refused(answered.id);
                self.of_model.refused(answered.id);
                Ok(())
            }
        }
    }

    fn judge_run(&mut self, cluster: &Cluster) -> Option<(Box<Finding>, Stamp)> {
        self.keys_left_open = 0;
        for judgement in [self.history.judge(), self.of_model.judge(cluster.subject.check_model)] {
            match judgement {
                Judgement::Linearizable => {}
                Judgement::LeftOpen(keys) => self.keys_left_open += keys,
                Judgement::Violated(violation, shown_at) => return Some((violation, shown_at)),
            }
        }
        None
    }
}
