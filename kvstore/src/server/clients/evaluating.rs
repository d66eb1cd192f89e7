//! Runs jobs with scripts, each at one moment of the log.
//!
//! The jobs of a [group](super::groups) run as a [batch](super::batch), on a copy of the keys that is made after all
//! have arrived. After a conflict they run again, by the rules of [`Attempts`]. If a claim does not help, batches
//! shrink, down to a single job. So jobs that work one by one also work at once.

use std::collections::VecDeque;
use std::time::Duration;

use tokio::sync::{Semaphore, oneshot};
use tokio::time::{Instant, sleep, timeout_at};

use super::Clients;
use super::asking::unknown;
use super::batch::{Batch, MAX_KEYS, Replies, Sequence, Waiting};
use super::groups::{Group, Groups, Member};
use crate::server::scripts::Job;
use crate::transaction::{Attempts, Draft, Reply, Transaction};
use kvstore_core::limit_kind::LimitKind;

/// A job that has not taken effect after this time is refused.
pub(super) const LONGEST_WAIT: Duration = Duration::from_secs(30);
/// A claim lasts this much longer than twice the time of the attempt before.
const CLAIM_MARGIN: Duration = Duration::from_millis(200);
/// The wait for the log's time to move on, after other scripts have got all its microseconds.
const TIME_PAUSE: Duration = Duration::from_millis(10);

/// What the scripts of all connections wait for.
pub(super) struct Queues {
    /// The threads for jobs with the short budget.
    pub(super) short: Semaphore,
    /// The one thread for all other jobs. So endless scripts take one processor, and delay no short script.
    pub(super) long: Semaphore,
    groups: Groups<Waiting>,
}

impl Default for Queues {
    fn default() -> Self {
        Self { short: Semaphore::new(4), long: Semaphore::new(1), groups: Groups::default() }
    }
}

/// Runs `work` on a thread that neither the replica nor any connection needs.
pub(super) async fn on_thread<T: Send + 'static>(
    threads: &Semaphore,
    deadline: Instant,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, Reply> {
    let _thread = timeout_at(deadline, threads.acquire()).await.map_err(|_| too_many())?;
    tokio::task::spawn_blocking(work).await.map_err(|_| aborted())
}

fn too_many() -> Reply {
    Reply::over(LimitKind::ScriptWait, "TRYAGAIN too many scripts wait to run")
}

fn aborted() -> Reply {
    Reply::error("ERR the script has ended abnormally, and had no effect")
}

/// What a group keeps from one batch to the next.
struct Contention {
    attempts: Attempts,
    /// How long its next claim lasts.
    claim_ms: u64,
    /// It has not tried to commit yet. Afterwards it joins no other group, so no job is passed on for ever.
    may_merge: bool,
}

impl Clients {
    /// Ends the first job of `sequence`, and those that fit into the same batch. Returns their results.
    pub(super) async fn evaluate(&self, sequence: &mut Sequence) -> Vec<Result<Replies, Reply>> {
        let (count, is_read) = (sequence.jobs.len(), sequence.jobs.iter().all(Job::is_read));
        let (answer, pending) = oneshot::channel();
        self.enqueue(Waiting {
            keys: sequence.jobs.iter().flat_map(|job| job.keys(!is_read)).take(MAX_KEYS).collect(),
            sequence: std::mem::replace(sequence, Sequence::new(Vec::new())),
            is_read,
            is_long: false,
            waits_for_leader: self.waits,
            deadline: Instant::now() + LONGEST_WAIT,
            answer,
        });
        let Ok(rest) = pending.await else { return vec![Err(unknown()); count] };
        *sequence = rest;
        sequence.largest_batch = sequence.largest_batch.saturating_mul(2);
        sequence.ended.iter().for_each(|(_, reached)| self.metrics.limits.note_all(reached));
        sequence.ended.drain(..).map(|(result, _)| result).collect()
    }

    fn enqueue(&self, member: Waiting) {
        if let Some(group) = self.scripts.queues.groups.join(member) {
            tokio::spawn(self.clone().serve_group(group));
        }
    }

    async fn serve_group(self, mut group: Group<Waiting>) {
        let begin = || match getrandom::u64() {
            Ok(owner) => Ok(Contention { attempts: Attempts::new(owner | 1), claim_ms: 0, may_merge: true }),
            Err(error) => Err(Reply::error(format!("ERR no random number: {error}"))),
        };
        let mut contention = begin();
        while group.refill() {
            while let Some(mut late) = group.members.pop_front_if(|member| member.deadline <= Instant::now()) {
                let text = "TRYAGAIN the script had no effect, because other clients keep changing its keys";
                late.sequence.end(Err(Reply::over(LimitKind::ScriptConflicts, text)));
                late.hand_back();
            }
            let ended = match &mut contention {
                Ok(contention) if group.members.is_empty() => {
                    self.release(&mut contention.attempts).await;
                    Ok(())
                }
                Ok(contention) => self.run_batch(&mut group, contention).await,
                Err(error) => Err(error.clone()),
            };
            if let Err(error) = ended {
                group.members.drain(..).for_each(|member| member.fail(&error));
                contention = begin();
            }
        }
    }

    /// Ends some jobs of the group's members, or none. An error is the answer to all that are left.
    async fn run_batch(&self, group: &mut Group<Waiting>, contention: &mut Contention) -> Result<(), Reply> {
        let (started, Contention { attempts, claim_ms, may_merge }) = (Instant::now(), contention);
        let draft = self.draft(&group.members, attempts, *claim_ms).await?;
        let batch = Batch::new(draft, std::mem::take(&mut group.members), attempts.to_claim.is_some());
        let Batch { draft, before_reads, members, uncommitted, long, has_run, is_overdue, .. } =
            self.run_on_thread(batch).await?;
        group.members = members;
        long.into_iter().for_each(|member| self.enqueue(Waiting { is_long: true, ..member }));
        let (mut has_conflict, count) = (false, uncommitted.len());
        let has_merged = (is_overdue || count > 0) && *may_merge && group.merge();
        if count > 0 && !has_merged {
            *may_merge = false;
            has_conflict = self.commit(attempts.commit(&draft, *claim_ms), &mut group.members, uncommitted).await;
        }
        *claim_ms = (2 * started.elapsed() + CLAIM_MARGIN).as_millis() as u64;
        if has_conflict {
            if before_reads.is_some() {
                group.members.iter_mut().take(count).for_each(|member| member.sequence.keeps_reads_apart = true);
            }
            attempts.note_conflict(before_reads.unwrap_or(draft));
            if attempts.has_lost_under_claim() {
                shrink(&mut group.members, count);
            }
            // This job may never commit, and must not keep the others waiting.
            if count == 1 && attempts.has_given_up_claim() {
                group.members.rotate_left(1);
            }
            return Ok(());
        }
        while let Some(member) = group.members.pop_front_if(|member| !member.sequence.ended.is_empty()) {
            member.hand_back();
        }
        self.release(attempts).await;
        if has_run {
            attempts.note_progress(draft, !group.members.is_empty());
        } else if is_overdue && draft.time_ms().is_ok() {
            sleep(TIME_PAUSE).await;
        }
        if is_overdue {
            attempts.note_overdue();
        }
        Ok(())
    }

    /// Copies the keys for `members`.
    async fn draft(&self, members: &VecDeque<Waiting>, attempts: &mut Attempts, claim_ms: u64) -> Result<Draft, Reply> {
        if let Some(to_claim) = &mut attempts.to_claim {
            // A key that is left out can only cause another conflict.
            members.iter().flat_map(Member::keys).for_each(|key| _ = to_claim.use_key(key));
        }
        let scripts = members.iter().flat_map(|member| &member.sequence.jobs).map(Job::count_scripts).sum();
        let text = "TRYAGAIN the script had no effect, because the leader does not answer";
        let no_copy = || Reply::over(LimitKind::AnswerTime, text);
        match self.transact(attempts.copy(scripts, claim_ms)).await {
            Ok(replies) => attempts.draft(replies).ok_or_else(no_copy),
            Err(Reply::OverLimit(LimitKind::AnswerTime, _)) => Err(no_copy()),
            Err(error) => Err(error),
        }
    }

    async fn release(&self, attempts: &mut Attempts) {
        if let Some(release) = attempts.release() {
            // If this fails, the claim ends by its time.
            let _ = self.transact(release).await;
        }
    }

    /// Runs `batch`. If no thread is free before the first job's deadline, ends that job.
    async fn run_on_thread(&self, mut batch: Batch) -> Result<Batch, Reply> {
        let (first, queues) = (batch.members.front().ok_or_else(aborted)?, &self.scripts.queues);
        let threads = if first.is_long { &queues.long } else { &queues.short };
        let thread = timeout_at(first.deadline, threads.acquire()).await;
        if thread.is_err() {
            batch.members[0].sequence.end(Err(too_many()));
            return Ok(batch);
        }
        let run = move || {
            batch.run();
            batch
        };
        tokio::task::spawn_blocking(run).await.map_err(|_| aborted())
    }

    /// Gets the writes of a batch into the log, and ends its `jobs`. Returns `true` after a conflict.
    async fn commit(&self, writes: Transaction, members: &mut VecDeque<Waiting>, jobs: Vec<(usize, Replies)>) -> bool {
        let committed = match self.transact(writes).await {
            Ok(None) => return true,
            Ok(Some(_)) => Ok(()),
            // It had no effect. But jobs that only read work at a follower, and those that delete on a full disk.
            Err(error) if jobs.len() > 1 && !matches!(error, Reply::OverLimit(LimitKind::AnswerTime, _)) => {
                jobs.iter().for_each(|(place, _)| members[*place].sequence.largest_batch = 1);
                return false;
            }
            Err(error) => Err(error),
        };
        for (place, replies) in jobs {
            members[place].sequence.end(committed.clone().map(|()| replies));
        }
        false
    }
}

/// Halves the batches of `members`, after one of `count` jobs has failed.
fn shrink(members: &mut VecDeque<Waiting>, count: usize) {
    for Waiting { sequence, .. } in members.iter_mut().take(count) {
        sequence.largest_batch = sequence.largest_batch.min(count.div_ceil(2));
    }
}
