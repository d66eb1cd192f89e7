//! A lone voter may commit entries in memory before they and its vote are durable, since Figure 2 requires durable
//! state only "before responding". Until then, no other server may commit them, and no answer to a client may show
//! them.

use std::hash::{Hash, Hasher};

use super::Definition;
use crate::histories::linearizability::{Access, Outcome, Value, Verb};
use crate::simulator::subject::{RequestId, Response};
use crate::simulator::world::facts::Change;
use crate::simulator::world::view::LoneCommit;
use crate::simulator::world::{Answered, Checked, Cluster, Observer, Question};

/// The findings belong to `durability` and `election_safety`, and are listed there.
pub(super) const DEFINITIONS: &[Definition] = &[];

/// The checker.
#[derive(Clone, PartialEq, Debug, Default)]
pub(super) struct Checker {
    /// The request, the value and the digest of each put, in the order in which clients sent them.
    puts: Vec<(RequestId, Value, u64)>,
}

/// `explore` compares states by this hash. It ignores the order of requests, which would only multiply the states.
impl Hash for Checker {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl Checker {
    /// If this reply acknowledges or returns a put that is committed only in the memory of the lone voter, returns the
    /// index of that put.
    #[cold]
    fn exposed_by(&self, cluster: &Cluster, lone: &LoneCommit, answered: &Answered<'_>) -> Option<u64> {
        let Response::Done { answer, .. } = answered.response else { return None };
        let (.., digest) = match answered.adapter.outcome(answer)? {
            Outcome::Found(found) => self.puts.iter().rfind(|(_, value, _)| found == Some(*value))?,
            _ => self.puts.iter().rfind(|(id, ..)| *id == answered.id)?,
        };
        let (durable, in_memory) = cluster.view.committed.log().split_at(lone.durable as usize);
        let offset = in_memory.iter().position(|entry| entry.digest == *digest)?;
        // A forwarded put can be in the log twice. It is enough if one copy is durable.
        let is_durable = durable.iter().any(|entry| entry.digest == *digest);
        if is_durable { None } else { Some(lone.durable + offset as u64 + 1) }
    }
}

impl Observer for Checker {
    #[inline]
    fn asked(&mut self, cluster: &Cluster, question: &Question) {
        if cluster.subject.options.has_plain_puts
            && let Some(Access { verb: Verb::Put(value), .. }) = question.access
        {
            self.puts.push((question.id, value, question.digest));
        }
    }

    #[inline]
    fn commit_moved(&mut self, cluster: &Cluster, change: &Change) -> Checked {
        match &cluster.view.committed.lone {
            Some(lone) if !change.commits_alone && change.now.commit_index > lone.durable => {
                let index = change.now.commit_index.min(cluster.view.committed.last_index());
                Err(lone.exposed(index).boxed())
            }
            _ => Ok(()),
        }
    }

    #[inline]
    fn answered(&mut self, cluster: &Cluster, answered: &Answered<'_>) -> Checked {
        let Some(lone) = &cluster.view.committed.lone else { return Ok(()) };
        match self.exposed_by(cluster, lone, answered) {
            Some(index) => Err(lone.exposed(index).boxed()),
            None => Ok(()),
        }
    }
}
