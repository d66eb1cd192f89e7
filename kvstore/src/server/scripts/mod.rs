//! Runs Lua scripts on a [`Draft`], a private copy of the keys. `clients/evaluating.rs` gets their writes into the log.
//!
//! | Concern | Files |
//! |---|---|
//! | Scripts by their SHA-1 | `script.rs`, `cache.rs` |
//! | One run | `sandbox.rs` and `sandbox.lua` (what a script can reach), `meter.rs` (its limits), `errors.rs` |
//! | Libraries | `redis.rs`, `values.rs` (replies as Lua values, and back), `search.rs` and `pattern.rs` (string patterns), `json/` |

mod cache;
mod errors;
mod json;
mod meter;
mod pattern;
mod redis;
mod sandbox;
mod script;
mod search;
#[cfg(test)]
mod tests;
mod values;

use std::rc::Rc;
use std::sync::Arc;

pub(super) use self::cache::Cache;
pub(super) use self::meter::Budget;
use self::meter::{Meter, Stop};
pub(super) use self::sandbox::check_syntax;
pub(super) use self::script::Script;
use super::metrics::Metrics;
use crate::bytes::Bytes;
use crate::transaction::{Call, Draft, Halt, Reply, Watch};

/// A script with its `KEYS` and `ARGV`.
pub(super) struct Invocation {
    pub(super) script: Arc<Script>,
    pub(super) keys: Vec<Bytes>,
    pub(super) arguments: Vec<Bytes>,
    pub(super) may_write: bool,
}

/// One command of a [`Job`].
pub(super) enum Step {
    Call(Call),
    Script(Invocation),
    /// A command that needs no keys, and has its reply.
    Done(Reply),
}

/// What runs at one moment: one script, or a `MULTI` block with scripts.
pub(super) struct Job {
    pub(super) watches: Vec<Watch>,
    pub(super) steps: Vec<Step>,
    /// For limits whose errors a script catches.
    pub(super) metrics: Arc<Metrics>,
}

/// Why a job has to run again.
#[derive(PartialEq, Eq, Debug)]
pub(super) enum Rerun {
    /// It needs more than [`Budget::SHORT`].
    WithFullBudget,
    /// See [`Halt::Overdue`].
    ThroughLog,
}

impl Job {
    /// The keys that the client has named in steps that may write. A script that names none stands for itself, by its SHA-1.
    pub(super) fn keys_to_write(&self) -> impl Iterator<Item = Bytes> {
        self.steps.iter().flat_map(|step| match step {
            Step::Call(call) if call.writes() => call.keys().cloned().collect(),
            Step::Script(Invocation { script, keys, may_write: true, .. }) => match keys.as_slice() {
                [] => vec![script.sha.as_str().into()],
                keys => keys.to_vec(),
            },
            _ => Vec::new(),
        })
    }

    /// Returns a reply for each step, or `None` if a watched key has changed. This blocks for up to the time of `budget`.
    pub(super) fn run(&self, draft: &mut Draft, budget: Budget) -> Result<Option<Vec<Reply>>, Rerun> {
        for watch in &self.watches {
            match draft.watch(watch) {
                Ok(true) => {}
                Err(Halt::Overdue) => return Err(Rerun::ThroughLog),
                Ok(false) | Err(Halt::TooLarge) => return Ok(None),
            }
        }
        let meter = Rc::new(Meter::new(budget, self.metrics.clone()));
        let run = |step: &Step| {
            let savepoint = draft.savepoint();
            let ended = meter.begin().and_then(|()| match step {
                Step::Call(call) => meter.run(draft, call.clone()),
                Step::Script(invocation) => sandbox::run(invocation, draft, &meter),
                Step::Done(reply) => Ok(reply.clone()),
            });
            ended.or_else(|stop| match stop {
                Stop::Draft(Halt::Overdue) => Err(Rerun::ThroughLog),
                Stop::Steps | Stop::Time | Stop::Memory | Stop::Draft(_) if budget == Budget::SHORT => {
                    Err(Rerun::WithFullBudget)
                }
                stop => {
                    draft.undo(savepoint);
                    Ok(stop.into_reply())
                }
            })
        };
        self.steps.iter().map(run).collect::<Result<_, _>>().map(Some)
    }
}
