//! Gives clients' commands to the replica. A command that surely had no effect is tried again until a leader takes it.

use std::sync::Arc;
use std::time::Duration;

use raft_core::NodeId;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, timeout_at};

use super::operations::Said;
use super::{Clients, LONGEST_ANSWER};
use crate::replica::{Completion, Outcome, Task};
use crate::server::node::Event;
use crate::transaction::{Reply, Transaction};
use kvstore_core::limit_kind::LimitKind;

/// The time between two attempts.
const PAUSE: Duration = Duration::from_millis(20);

impl Clients {
    /// Fails with a redirect if this server neither leads nor forwards, unless the client has asked to read here. Also fails
    /// if the client would have to wait for a leader, and does not want to.
    pub(super) fn check_leader(&self, reads_here: bool) -> Result<(), Reply> {
        if self.forward && !self.waits && !self.leadership.borrow().leader.is_some_and(|leader| self.is_up(leader)) {
            return Err(self.no_leader());
        }
        if self.forward || reads_here || self.leadership.borrow().is_leader { Ok(()) } else { Err(self.redirect(None)) }
    }

    /// Returns the replies of a transaction, or `None` if a watched key has changed.
    pub(super) async fn transact(&self, transaction: impl Into<Arc<Transaction>>) -> Result<Option<Vec<Reply>>, Reply> {
        let transaction: Arc<Transaction> = transaction.into();
        let writes = transaction.calls().iter().filter(|call| call.writes()).count();
        self.metrics.commands.inc_by(writes as u64);
        self.metrics.reads.inc_by((transaction.calls().len() - writes) as u64);
        let mut give_up = None;
        loop {
            let pending = self.submit(Task::Transaction(transaction.clone())).await;
            let outcome = match completion(pending, Instant::now() + LONGEST_ANSWER).await {
                Completion::Replied(replies) => return Ok(replies),
                Completion::Other(outcome) => outcome,
            };
            if !matches!(outcome, Outcome::Again(_)) && !self.waits_for_leader(&outcome) {
                return Err(self.error(outcome));
            }
            if !self.pause(&mut give_up).await {
                return Err(self.error(outcome));
            }
        }
    }

    /// Returns a reply for each of these `KV.` commands.
    pub(super) async fn operate(&self, calls: &[Task]) -> Vec<Said> {
        self.metrics.commands.inc_by(calls.len() as u64);
        let (mut outcomes, mut give_up) = (Vec::with_capacity(calls.len()), None);
        loop {
            let mut pending = Vec::new();
            for call in &calls[outcomes.len()..] {
                pending.push(self.submit(call.clone()).await);
            }
            let deadline = Instant::now() + LONGEST_ANSWER;
            for pending in pending {
                outcomes.push(match completion(pending, deadline).await {
                    Completion::Other(outcome) => outcome,
                    Completion::Replied(_) => Outcome::Unknown,
                });
            }
            // Only the last ones may be repeated: none must take effect after a later one.
            let repeated = outcomes.iter().rev().take_while(|outcome| self.waits_for_leader(outcome)).count();
            if repeated == 0 || !self.pause(&mut give_up).await {
                break;
            }
            outcomes.truncate(calls.len() - repeated);
        }
        let say = |outcome| match outcome {
            Outcome::Done { answer, .. } => Said::of(answer),
            outcome => Said::Reply(self.error(outcome)),
        };
        outcomes.into_iter().map(say).collect()
    }

    /// Whether a server is connected to this one.
    pub(super) fn is_up(&self, id: NodeId) -> bool {
        id == self.own || self.connections.is_connected(id)
    }

    fn waits_for_leader(&self, outcome: &Outcome) -> bool {
        self.forward && self.waits && matches!(outcome, Outcome::NotLeader { .. })
    }

    /// Waits before the next attempt, or returns `false` if it is time to give up. The first call sets that time.
    pub(super) async fn pause(&self, give_up: &mut Option<Instant>) -> bool {
        let goes_on = Instant::now() < *give_up.get_or_insert_with(|| Instant::now() + self.patience);
        if goes_on {
            sleep(PAUSE).await;
        }
        goes_on
    }

    /// Returns `None` if the replica has stopped.
    async fn submit(&self, task: Task) -> Option<oneshot::Receiver<Completion>> {
        let (answer, pending) = oneshot::channel();
        self.events.send(Event::Submitted { task, answer }).await.ok().map(|()| pending)
    }

    fn error(&self, outcome: Outcome) -> Reply {
        match outcome {
            // Clients of a forwarding server need not understand a redirect.
            Outcome::NotLeader { .. } if self.forward => self.no_leader(),
            Outcome::NotLeader { leader } => self.redirect(leader),
            Outcome::Again(why) => Reply::error(format!("TRYAGAIN {why}")),
            // The connection has checked the sizes, and a leader refuses a task for nothing else.
            Outcome::Refused(why) => Reply::over(LimitKind::Disk, format!("ERR {why}")),
            _ => unknown(),
        }
    }

    pub(super) fn no_leader(&self) -> Reply {
        Reply::over(LimitKind::LeaderWait, format!("CLUSTERDOWN {}", self.book.no_leader()))
    }

    /// The leader has all slots, so the reply always names slot 0.
    fn redirect(&self, leader: Option<NodeId>) -> Reply {
        let leader = leader.or(self.leadership.borrow().leader).filter(|leader| *leader != self.own);
        let addresses = leader.and_then(|leader| self.book.get(leader));
        // As in Redis, an IPv6 address has no brackets. Clients split at the last colon.
        let address = addresses.map(|addresses| addresses.clients.replace(['[', ']'], ""));
        address.map_or_else(|| self.no_leader(), |address| Reply::error(format!("MOVED 0 {address}")))
    }
}

async fn completion(pending: Option<oneshot::Receiver<Completion>>, deadline: Instant) -> Completion {
    let Some(pending) = pending else { return Completion::Other(Outcome::Again("the server stops".to_owned())) };
    timeout_at(deadline, pending).await.ok().and_then(Result::ok).unwrap_or(Completion::Other(Outcome::Unknown))
}

pub(super) fn unknown() -> Reply {
    Reply::over(LimitKind::AnswerTime, "UNKNOWN whether the command took effect is not known")
}
