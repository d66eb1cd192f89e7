//! `EVAL`, `EVALSHA` and `SCRIPT`, alone and in a `MULTI` block.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::time::Instant;

use super::Clients;
use super::batch::Sequence;
use super::catalogue::LocalCall;
use super::evaluating::{LONGEST_WAIT, Queues, on_thread};
use super::multi::Block;
use crate::Bytes;
use crate::server::metrics::Metrics;
use crate::server::scripts::{Cache, Invocation, Job, Script, Step, check_syntax};
use crate::transaction::{Reply, integer, option};
use kvstore_core::limit_kind::LimitKind;

/// A longer text may take the compiler so long that it would delay short scripts.
const SHORT_TEXT: usize = 32 << 10;

/// What the connections of a server share for scripts.
#[derive(Default)]
pub(in crate::server) struct Scripts {
    cache: Mutex<Cache>,
    pub(super) queues: Queues,
    metrics: Arc<Metrics>,
}

impl Scripts {
    pub(in crate::server) fn new(metrics: Arc<Metrics>) -> Self {
        Self { metrics, ..Self::default() }
    }

    fn cache(&self) -> MutexGuard<'_, Cache> {
        self.cache.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Puts a script into the cache, if it compiles.
    async fn load(&self, text: &Bytes) -> Result<Arc<Script>, Reply> {
        let script = Arc::new(Script::new(text.clone())?);
        if self.cache().get(script.sha.as_bytes()).is_none() {
            let threads = if text.len() <= SHORT_TEXT { &self.queues.short } else { &self.queues.long };
            let checked = script.clone();
            on_thread(threads, Instant::now() + LONGEST_WAIT, move || check_syntax(&checked)).await??;
            let dropped = self.cache().insert(script.clone());
            let error = "a script is dropped from the full cache";
            self.metrics.limits.note_times(LimitKind::ScriptCache, error, dropped as u64);
        }
        Ok(script)
    }

    /// Does all of a command that needs no keys.
    async fn prepare(&self, call: &LocalCall) -> Result<Step, Reply> {
        Ok(Step::Done(match (call.name, call.arguments.as_slice()) {
            ("script|load", [text]) => Reply::bulk(&self.load(text).await?.sha),
            ("script|exists", shas) => {
                Reply::Array(shas.iter().map(|sha| Reply::count(self.cache().get(sha).is_some())).collect())
            }
            ("script|flush", modes) => {
                if modes.len() > 1 || modes.iter().any(|mode| !matches!(option(mode).as_str(), "sync" | "async")) {
                    return Err(Reply::error("ERR SCRIPT FLUSH only support SYNC|ASYNC option"));
                }
                *self.cache() = Cache::default();
                Reply::OK
            }
            // A script blocks no other client, and ends by its limits.
            ("script|kill", _) => Reply::error("NOTBUSY No scripts in execution right now."),
            _ => return self.invocation(call).await.map(Step::Script),
        }))
    }

    /// `EVAL text count key... argument...`, and the forms with `SHA` and `_RO`.
    async fn invocation(&self, call: &LocalCall) -> Result<Invocation, Reply> {
        let (first, is_by_sha) = (&call.arguments[0], call.name.starts_with("evalsha"));
        let no_script = || Reply::error("NOSCRIPT No matching script. Please use EVAL.");
        if is_by_sha && first.len() != 40 {
            return Err(no_script());
        }
        let (keys, arguments) = split_keys(&call.arguments[1..])?;
        let script = if is_by_sha { self.cache().get(first).ok_or_else(no_script)? } else { self.load(first).await? };
        if call.is_read_only_script() && script.declares_writes == Some(true) {
            return Err(Reply::error("ERR Can not execute a script with write flag using *_ro command."));
        }
        let may_write = script.declares_writes.unwrap_or(!call.is_read_only_script());
        Ok(Invocation { script, keys: keys.to_vec(), arguments: arguments.to_vec(), may_write })
    }
}

/// Splits `count key... argument...` into the keys and the arguments.
pub(super) fn split_keys(words: &[Bytes]) -> Result<(&[Bytes], &[Bytes]), Reply> {
    let count =
        usize::try_from(integer(&words[0])?).map_err(|_| Reply::error("ERR Number of keys can't be negative"))?;
    words[1..]
        .split_at_checked(count)
        .ok_or_else(|| Reply::error("ERR Number of keys can't be greater than number of args"))
}

impl Clients {
    /// Does all that needs no keys of a command for which [`LocalCall::is_about_scripts`] is true.
    pub(super) async fn prepare_script(&self, call: &LocalCall) -> Result<Step, Reply> {
        let step = self.scripts.prepare(call).await?;
        // As in Redis, only its first line makes a script a write before it has run.
        if matches!(&step, Step::Script(invocation) if invocation.script.declares_writes == Some(true)) {
            self.check_leader(false)?;
        }
        Ok(step)
    }

    /// Returns the replies to the first jobs of a pipeline, at least one. Each job is one command.
    pub(super) async fn answer_scripts(&self, sequence: &mut Sequence) -> Vec<Reply> {
        let only = |replies: Option<Vec<Reply>>| replies.and_then(|mut replies| replies.pop()).unwrap_or(Reply::Nil);
        self.evaluate(sequence).await.into_iter().map(|result| result.map_or_else(|error| error, only)).collect()
    }

    /// Like [`transact`](Self::transact), for a block with commands about scripts. Their replies stand among those of its calls.
    pub(super) async fn transact_with_scripts(&self, block: &Block) -> Result<Option<Vec<Reply>>, Reply> {
        let mut calls = block.transaction.calls().iter().cloned().map(Step::Call);
        let (mut steps, mut next_position) = (Vec::new(), 0);
        for (position, call) in &block.local {
            steps.extend(calls.by_ref().take(position - next_position));
            next_position = position + 1;
            if call.is_about_scripts() {
                steps.push(self.scripts.prepare(call).await.unwrap_or_else(Step::Done));
            }
        }
        steps.extend(calls);
        let mut sequence = Sequence::new(vec![Job::new(block.transaction.watches().to_vec(), steps)]);
        self.evaluate(&mut sequence).await.pop().unwrap_or(Ok(None))
    }
}
