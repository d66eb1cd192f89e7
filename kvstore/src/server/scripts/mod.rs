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
use crate::Bytes;
use crate::transaction::{Call, Draft, Halt, Reply, US_PER_MS, Watch};
use kvstore_core::limit_kind::Tally;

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

impl Step {
    fn may_write(&self) -> bool {
        match self {
            Self::Call(call) => call.writes(),
            Self::Script(invocation) => invocation.may_write,
            Self::Done(_) => false,
        }
    }
}

/// What runs at one moment: one script, a `MULTI` block with scripts, or a command between pipelined scripts.
pub(super) struct Job {
    watches: Vec<Watch>,
    steps: Vec<Step>,
    /// The limits whose errors its scripts have got in the last run.
    pub(super) reached: Tally,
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
    pub(super) fn new(watches: Vec<Watch>, steps: Vec<Step>) -> Self {
        Self { watches, steps, reached: Tally::default() }
    }

    /// Whether it is known before the run that no step writes.
    pub(super) fn is_read(&self) -> bool {
        !self.steps.iter().any(Step::may_write)
    }

    pub(super) fn count_scripts(&self) -> usize {
        self.steps.iter().filter(|step| matches!(step, Step::Script(_))).count()
    }

    /// The keys that the client has named in the steps that may write, or in the others. A script that names none
    /// stands for itself, by its SHA-1.
    pub(super) fn keys(&self, of_writes: bool) -> impl Iterator<Item = Bytes> {
        self.steps.iter().filter(move |step| step.may_write() == of_writes).flat_map(|step| match step {
            Step::Call(call) => call.keys().cloned().collect(),
            Step::Script(Invocation { script, keys, .. }) => match keys.as_slice() {
                [] => vec![script.sha.as_str().into()],
                keys => keys.to_vec(),
            },
            Step::Done(_) => Vec::new(),
        })
    }

    /// Returns a reply for each step, or `None` if a watched key has changed. This blocks for up to the time of `budget`.
    pub(super) fn run(&mut self, draft: &mut Draft, budget: Budget) -> Result<Option<Vec<Reply>>, Rerun> {
        for watch in &self.watches {
            match draft.watch(watch) {
                Ok(true) => {}
                Err(Halt::Overdue) => return Err(Rerun::ThroughLog),
                Ok(false) | Err(Halt::TooLarge) => return Ok(None),
            }
        }
        let (meter, mut scripts) = (Rc::new(Meter::new(budget)), 0);
        let run = |step: &Step| {
            let savepoint = draft.savepoint();
            let ended = meter.begin().and_then(|()| match step {
                Step::Call(call) => meter.run(draft, call.clone()),
                Step::Script(invocation) => {
                    scripts += 1;
                    // No copy has more microseconds, so the last scripts of a huge block share one.
                    if scripts <= US_PER_MS {
                        draft.begin_script();
                    }
                    sandbox::run(invocation, draft, &meter)
                }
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
        let replies = self.steps.iter().map(run).collect::<Result<_, _>>()?;
        self.reached = meter.reached.take();
        Ok(Some(replies))
    }
}
