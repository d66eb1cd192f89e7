//! Runs jobs with scripts, each at one moment of the log.
//!
//! The jobs of a [group](super::groups) run as a batch, one after the other, on a copy of the keys that is made after all have
//! arrived. Until one of them writes, that copy is their moment. The writes go into the log as one entry, guarded by the reads of
//! all, and the other jobs are answered once that has taken effect. After a conflict they run again, and then the leader holds
//! back other writes to their keys (`replica/claims.rs`).

use std::collections::VecDeque;
use std::time::Duration;

use tokio::sync::{Semaphore, oneshot};
use tokio::time::{Instant, timeout_at};

use super::Clients;
use super::asking::unknown;
use super::groups::{Group, Groups, Member};
use crate::bytes::Bytes;
use crate::replica::DISK_IS_FULL;
use crate::server::node::now;
use crate::server::scripts::{Budget, Job, Rerun};
use crate::transaction::{Draft, Reply, Transaction};

/// A job that has not taken effect after this time is refused.
pub(super) const LONGEST_WAIT: Duration = Duration::from_secs(30);
/// A claim lasts this much longer than twice the time of the attempt before.
const CLAIM_MARGIN: Duration = Duration::from_millis(200);
/// A batch begins no further job after this time.
const LONGEST_BATCH: Duration = Duration::from_millis(30);
/// A job finds its group by at most so many of its keys.
const MOST_KEYS: usize = 100;

/// A reply for each step of a job, or `None` if a watched key has changed.
type Replies = Option<Vec<Reply>>;

/// What the scripts of all connections wait for.
pub(super) struct Queues {
    /// The threads for jobs with [`Budget::SHORT`].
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

/// A job that has no answer yet.
struct Waiting {
    job: Job,
    /// The keys that it is expected to use, if it may write.
    keys: Vec<Bytes>,
    /// It needs [`Budget::FULL`].
    is_long: bool,
    /// It shares no log entry with other jobs.
    is_alone: bool,
    waits_for_leader: bool,
    deadline: Instant,
    answer: oneshot::Sender<Result<Replies, Reply>>,
}

impl Member for Waiting {
    type Kind = (bool, bool);

    fn kind(&self) -> Self::Kind {
        (self.is_long, self.waits_for_leader)
    }

    fn keys(&self) -> &[Bytes] {
        &self.keys
    }
}

impl Waiting {
    fn end(self, result: Result<Replies, Reply>) {
        // The client may be gone.
        let _ = self.answer.send(result);
    }
}

/// Jobs on one copy of the keys.
struct Batch {
    draft: Draft,
    /// Those that are not answered, in their order. The first ones have run, and have `replies`.
    jobs: VecDeque<Waiting>,
    replies: Vec<Replies>,
    /// Those that have turned out to need the thread for long jobs.
    long: Vec<Waiting>,
    /// A job needs a copy from the log. The draft must not be committed.
    needs_log: bool,
}

impl Batch {
    /// Runs as many jobs as fit into one log entry.
    fn run(&mut self) {
        let (end, mut is_first) = (now() + LONGEST_BATCH, true);
        while let place = self.replies.len()
            && let Some(next) = self.jobs.get_mut(place).filter(|next| is_first || !next.is_alone && now() < end)
        {
            let (savepoint, is_alone) = (self.draft.savepoint(), next.is_alone);
            let ended = next.job.run(&mut self.draft, if next.is_long { Budget::FULL } else { Budget::SHORT });
            if is_first && self.draft.has_writes() {
                next.keys = next.job.keys_to_write().chain(self.draft.used_keys().cloned()).take(MOST_KEYS).collect();
            }
            match ended {
                Err(Rerun::ThroughLog) => {
                    self.needs_log = true;
                    return;
                }
                Err(Rerun::WithFullBudget) => {
                    self.draft.undo(savepoint);
                    self.long.extend(self.jobs.remove(place));
                }
                // It may have met a limit only because of the jobs before it.
                Ok(_) if !is_first && !self.draft.is_small() => return self.draft.undo(savepoint),
                Ok(replies) if self.draft.has_writes() => self.replies.push(replies),
                Ok(replies) => {
                    if let Some(job) = self.jobs.pop_front() {
                        job.end(Ok(replies));
                    }
                }
            }
            if is_alone {
                return;
            }
            is_first = false;
        }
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
    Reply::error("TRYAGAIN too many scripts wait to run")
}

fn aborted() -> Reply {
    Reply::error("ERR the script has ended abnormally, and had no effect")
}

/// What a group keeps from one batch to the next.
struct Contention {
    /// The owner of its claims.
    owner: u64,
    /// The draft whose keys the next batch claims, and for how long.
    to_claim: Option<(Draft, Duration)>,
    /// It has not tried to commit yet. Afterwards it joins no other group, so no job is passed on for ever.
    may_merge: bool,
}

impl Clients {
    pub(super) async fn evaluate(&self, job: Job) -> Result<Replies, Reply> {
        let (answer, pending) = oneshot::channel();
        self.enqueue(Waiting {
            keys: job.keys_to_write().take(MOST_KEYS).collect(),
            job,
            is_long: false,
            is_alone: false,
            waits_for_leader: self.waits,
            deadline: Instant::now() + LONGEST_WAIT,
            answer,
        });
        pending.await.unwrap_or_else(|_| Err(unknown()))
    }

    fn enqueue(&self, job: Waiting) {
        if let Some(group) = self.scripts.queues.groups.join(job) {
            tokio::spawn(self.clone().serve_group(group));
        }
    }

    async fn serve_group(self, mut group: Group<Waiting>) {
        let owner = getrandom::u64().map_err(|error| Reply::error(format!("ERR no random number: {error}")));
        let mut contention = owner.map(|owner| Contention { owner: owner | 1, to_claim: None, may_merge: true });
        while group.refill() {
            while let Some(late) = group.members.pop_front_if(|job| job.deadline <= Instant::now()) {
                let text = "TRYAGAIN the script had no effect, because other clients keep changing its keys";
                late.end(Err(Reply::error(text)));
            }
            let ended = match &mut contention {
                Ok(_) if group.members.is_empty() => Ok(()),
                Ok(contention) => self.run_batch(&mut group, contention).await,
                Err(error) => Err(error.clone()),
            };
            if let Err(error) = ended {
                group.members.drain(..).for_each(|job| job.end(Err(error.clone())));
            }
        }
    }

    /// Answers some of the group's members, or none. An error is the answer to all that are left.
    async fn run_batch(&self, group: &mut Group<Waiting>, contention: &mut Contention) -> Result<(), Reply> {
        let (started, owner) = (Instant::now(), contention.owner);
        let claim = contention.to_claim.take().map(|(mut draft, duration)| {
            // A key that is left out can only cause another conflict.
            group.members.iter().flat_map(Member::keys).for_each(|key| _ = draft.use_key(key));
            draft.claim(owner, duration.as_millis() as u64)
        });
        let has_claim = claim.is_some();
        let draft = self.draft(claim).await?;
        let Batch { draft, jobs, replies, long, needs_log } = self.run_on_thread(draft, &mut group.members).await?;
        group.members = jobs;
        long.into_iter().for_each(|job| self.enqueue(Waiting { is_long: true, is_alone: true, ..job }));
        let goes_on = (needs_log || draft.has_writes()) && !(contention.may_merge && group.merge());
        let claims_next = if !goes_on {
            if has_claim {
                // If this fails, the claim ends by its time.
                let _ = self.transact(Draft::release(owner)).await;
            }
            false
        } else if needs_log {
            true
        } else {
            contention.may_merge = false;
            let has_conflict = self.commit(draft.commit(owner), &mut group.members, replies).await;
            has_conflict || has_claim && !group.members.is_empty()
        };
        contention.to_claim = claims_next.then(|| (draft, 2 * started.elapsed() + CLAIM_MARGIN));
        Ok(())
    }

    /// Copies the keys, with a read or with this claim.
    async fn draft(&self, claim: Option<Transaction>) -> Result<Draft, Reply> {
        let is_from_log = claim.is_some();
        let no_copy = || Reply::error("TRYAGAIN the script had no effect, because the leader does not answer");
        match self.transact(claim.unwrap_or_else(Draft::read)).await {
            Ok(replies) => Draft::from_replies(replies, is_from_log).ok_or_else(no_copy),
            Err(error) => Err(if error == unknown() { no_copy() } else { error }),
        }
    }

    /// Moves `jobs` into a batch and runs it. If no thread is free before the first job's deadline, ends that job instead.
    async fn run_on_thread(&self, draft: Draft, jobs: &mut VecDeque<Waiting>) -> Result<Batch, Reply> {
        let (first, queues) = (jobs.front().ok_or_else(aborted)?, &self.scripts.queues);
        let threads = if first.is_long { &queues.long } else { &queues.short };
        let thread = timeout_at(first.deadline, threads.acquire()).await;
        let jobs = std::mem::take(jobs);
        let mut batch = Batch { draft, jobs, replies: Vec::new(), long: Vec::new(), needs_log: false };
        if thread.is_err() {
            batch.jobs.drain(..1).for_each(|job| job.end(Err(too_many())));
            return Ok(batch);
        }
        let run = move || {
            batch.run();
            batch
        };
        tokio::task::spawn_blocking(run).await.map_err(|_| aborted())
    }

    /// Gets the writes of the first `jobs` into the log, and gives them their `replies`. Returns `true` after a conflict.
    async fn commit(&self, writes: Transaction, jobs: &mut VecDeque<Waiting>, replies: Vec<Replies>) -> bool {
        let count = replies.len();
        match self.transact(writes).await {
            Ok(None) => return true,
            Ok(Some(_)) => jobs.drain(..count).zip(replies).for_each(|(job, replies)| job.end(Ok(replies))),
            // Those that only read or delete must still work.
            Err(Reply::Error(text)) if count > 1 && text.contains(DISK_IS_FULL) => {
                jobs.iter_mut().take(count).for_each(|job| job.is_alone = true);
            }
            Err(error) => jobs.drain(..count).for_each(|job| job.end(Err(error.clone()))),
        }
        false
    }
}
