//! Runs the jobs of several connections one after the other, on one copy of the keys.
//!
//! Until a job writes, that copy is the moment of each job. The writes go into the log as one entry, guarded by the
//! reads of that job and of all later ones. Their replies hold once that entry has taken effect.

use std::collections::VecDeque;
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::Instant;

use super::groups::Member;
use crate::Bytes;
use crate::server::node::now;
use crate::server::scripts::{Budget, Job, Rerun};
use crate::transaction::{Draft, Reply};
use kvstore_core::limit_kind::Tally;

/// A batch begins no further job after this time.
const LONGEST_BATCH: Duration = Duration::from_millis(30);
/// Jobs find their group by at most so many of the keys that they name, and of those that they have used.
pub(super) const MAX_KEYS: usize = 100;

/// A reply for each step of a job, or `None` if a watched key has changed.
pub(super) type Replies = Option<Vec<Reply>>;

/// The jobs of one connection, which take effect in their order.
pub(super) struct Sequence {
    pub(super) jobs: VecDeque<Job>,
    /// The results of the jobs before these, and the limits that their scripts have met.
    pub(super) ended: Vec<(Result<Replies, Reply>, Tally)>,
    /// The most jobs in a log entry that has one of these.
    pub(super) largest_batch: usize,
    /// True after a conflict that one of its reads may have caused. Its reads of further keys then end a batch.
    pub(super) keeps_reads_apart: bool,
}

impl Sequence {
    pub(super) fn new(jobs: Vec<Job>) -> Self {
        Self { jobs: jobs.into(), ended: Vec::new(), largest_batch: usize::MAX, keeps_reads_apart: false }
    }

    /// Ends the first job.
    pub(super) fn end(&mut self, result: Result<Replies, Reply>) {
        self.ended.extend(self.jobs.pop_front().map(|job| (result, job.reached)));
    }
}

/// A sequence in a group. It goes back to its connection after each batch that ends some of its jobs. So replies do
/// not pile up, and long pipelines take turns.
pub(super) struct Waiting {
    pub(super) sequence: Sequence,
    /// The keys that it is expected to use.
    pub(super) keys: Vec<Bytes>,
    /// No job may write. It never waits for a commit, and its keys are never claimed.
    pub(super) is_read: bool,
    /// Its first job needs [`Budget::FULL`], and runs alone.
    pub(super) is_long: bool,
    pub(super) waits_for_leader: bool,
    pub(super) deadline: Instant,
    pub(super) answer: oneshot::Sender<Sequence>,
}

impl Member for Waiting {
    type Kind = (bool, bool, bool);

    fn kind(&self) -> Self::Kind {
        (self.is_read, self.is_long, self.waits_for_leader)
    }

    fn keys(&self) -> &[Bytes] {
        &self.keys
    }
}

impl Waiting {
    pub(super) fn hand_back(self) {
        // The client may be gone.
        let _ = self.answer.send(self.sequence);
    }

    /// Ends all jobs.
    pub(super) fn fail(mut self, error: &Reply) {
        (0..self.sequence.jobs.len()).for_each(|_| self.sequence.end(Err(error.clone())));
        self.hand_back();
    }
}

pub(super) struct Batch {
    pub(super) draft: Draft,
    /// The draft before the first read that has brought further keys. Only its keys may be claimed after a conflict,
    /// since a read must hold up no write.
    pub(super) before_reads: Option<Draft>,
    /// True if the group has claimed its keys. A read of another key could still cause a conflict.
    is_claimed: bool,
    pub(super) members: VecDeque<Waiting>,
    /// For each job that waits for the commit: the place of its member, and its replies.
    pub(super) uncommitted: Vec<(usize, Replies)>,
    /// The members that have turned out to need the thread for long jobs.
    pub(super) long: Vec<Waiting>,
    /// Some job has run to its end.
    pub(super) has_run: bool,
    /// The next job needs a new copy from the log.
    pub(super) is_overdue: bool,
}

impl Batch {
    pub(super) fn new(draft: Draft, members: VecDeque<Waiting>, is_claimed: bool) -> Self {
        let (before_reads, uncommitted, long) = Default::default();
        Self { draft, before_reads, is_claimed, members, uncommitted, long, has_run: false, is_overdue: false }
    }

    /// Runs as many jobs as fit into one log entry. This blocks.
    pub(super) fn run(&mut self) {
        let (end, mut largest) = (now() + LONGEST_BATCH, usize::MAX);
        // The next member, and its next job.
        let (mut place, mut index) = (0, 0);
        while let Some(member) = self.members.get_mut(place) {
            let (is_long, is_first) = (member.is_long, self.uncommitted.is_empty());
            largest = largest.min(member.sequence.largest_batch);
            if self.uncommitted.len() >= largest {
                return;
            }
            let keeps_reads_apart = self.is_claimed || member.sequence.keeps_reads_apart;
            let (job, savepoint) = (&mut member.sequence.jobs[index], self.draft.savepoint());
            match job.run(&mut self.draft, if is_long { Budget::FULL } else { Budget::SHORT }) {
                Err(Rerun::WithFullBudget) if index == 0 => {
                    self.draft.forget(savepoint);
                    self.long.extend(self.members.remove(place));
                }
                Err(rerun) => {
                    self.is_overdue = rerun == Rerun::ThroughLog;
                    return self.draft.forget(savepoint);
                }
                // It may have met a limit only because of the jobs before it.
                Ok(_) if !is_first && !self.draft.is_small() => return self.draft.forget(savepoint),
                Ok(replies) if self.draft.has_writes() => {
                    if !is_first && job.is_read() && self.draft.has_used_more_than(&savepoint) {
                        if keeps_reads_apart {
                            return self.draft.forget(savepoint);
                        } else if self.before_reads.is_none() {
                            self.before_reads.insert(self.draft.clone()).forget(savepoint);
                        }
                    }
                    if is_first {
                        member.keys.truncate(MAX_KEYS);
                        member.keys.extend(self.draft.used_keys().take(MAX_KEYS).cloned());
                    }
                    self.has_run = true;
                    self.uncommitted.push((place, replies));
                    let is_last = index + 1 == member.sequence.jobs.len();
                    (place, index) = if is_last { (place + 1, 0) } else { (place, index + 1) };
                }
                Ok(replies) => {
                    self.has_run = true;
                    self.draft.forget(savepoint);
                    member.sequence.end(Ok(replies));
                    if let Some(member) = self.members.pop_front_if(|member| member.sequence.jobs.is_empty()) {
                        member.hand_back();
                    }
                }
            }
            if is_long || now() >= end {
                return;
            }
        }
    }
}
