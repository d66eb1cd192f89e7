//! Replies to clients are true. An acknowledged command is committed at the index that the reply names, and after every
//! command that was acknowledged before the client sent it. A refused command is never committed. This also holds if
//! the client has stopped waiting for the reply.

use std::collections::{BTreeMap, VecDeque};

use super::{Definition, Part};
use crate::base::NodeId;
use crate::model::findings::Finding;
use crate::simulator::subject::{LogEntry, RequestId, Response};
use crate::simulator::world::facts::Change;
use crate::simulator::world::{Answered, Checked, Cluster, Observer, Question};

const NAME: &str = "acknowledged";

pub(super) const DEFINITIONS: &[Definition] = &[Definition::new(
    NAME,
    "an acknowledged command is committed, after all that were acknowledged before it was sent; a rejected \
               command is never committed; every reply matches a request",
)
.source("Raft paper, section 8; dissertation, section 6.3")
.uses(&[Part::Decided])
.needs_all_entries()];

/// Remembers the requests of clients and the answers to them.
#[derive(Clone, PartialEq, Hash, Debug, Default)]
pub(super) struct Acknowledged {
    /// By client: its requests without an answer, in the order of their numbers.
    open: Vec<VecDeque<OpenRequest>>,
    /// The highest log index of a command that was acknowledged.
    last_acknowledged: u64,
    /// The requests of which all attempts were refused, by the digests of their commands.
    refused: BTreeMap<u64, (RequestId, OpenRequest)>,
}

/// A request without an answer.
#[derive(Clone, Copy, PartialEq, Hash, Debug)]
struct OpenRequest {
    number: u32,
    /// The digest of the command.
    digest: u64,
    is_write: bool,
    /// The highest acknowledged index when the client first sent the request. The command must be committed after it.
    after: u64,
    /// How often the client has sent the request, without the attempts that were refused.
    attempts: u32,
}

impl Acknowledged {
    /// Called when a client sends a request for the first time. `digest` is the digest of its command, and `is_write`
    /// is true if the command changes a key.
    #[inline]
    pub(super) fn record_request(&mut self, id: RequestId, digest: u64, is_write: bool) {
        let client = usize::from(id.client);
        if self.open.len() <= client {
            self.open.resize_with(client + 1, VecDeque::new);
        }
        let after = self.last_acknowledged;
        self.open[client].push_back(OpenRequest { number: id.number, digest, is_write, after, attempts: 1 });
    }

    /// Called when a client sends a request again, because it does not know the outcome. `digest` is the digest of the
    /// command.
    pub(super) fn record_retry(&mut self, id: RequestId, digest: u64) {
        let Some(open) = self.open.get_mut(usize::from(id.client)) else { return };
        match open.binary_search_by_key(&id.number, |open| open.number) {
            Ok(position) => open[position].attempts += 1,
            // All earlier attempts were refused, but this one may be committed.
            Err(position) => {
                if let Some((_, refused)) = self.refused.remove(&digest) {
                    open.insert(position, refused);
                }
            }
        }
    }

    /// Called when a node answers that a command took effect, without an index. Checks that a write is committed, and
    /// returns its index in the committed log, which is `committed`. Other commands are not checked: a read need not be
    /// in the log, and the subject may not say what the command does.
    ///
    /// # Errors
    /// If a write is not committed after all commands that were acknowledged before the client sent it.
    pub(super) fn check_done_without_index(&mut self, id: RequestId, committed: &[LogEntry]) -> Checked<Option<u64>> {
        let Some(OpenRequest { digest, after, is_write: true, .. }) = self.remove_open(id) else { return Ok(None) };
        let since = committed.get(after as usize..).unwrap_or_default();
        let Some(offset) = since.iter().position(|entry| entry.digest == digest) else {
            return Err(Finding::DoneButNotCommitted { id }.boxed());
        };
        let index = after + offset as u64 + 1;
        self.last_acknowledged = self.last_acknowledged.max(index);
        Ok(Some(index))
    }

    /// Called when one attempt of a request is refused. Returns true if other attempts may still take effect, and
    /// then counts one attempt less.
    fn discount_attempt(&mut self, id: RequestId) -> bool {
        let Some(open) = self.open.get_mut(usize::from(id.client)) else { return false };
        let Ok(position) = open.binary_search_by_key(&id.number, |open| open.number) else { return false };
        debug_assert!(open[position].attempts > 0, "a request is closed when its last attempt is refused");
        if open[position].attempts > 1 {
            open[position].attempts -= 1;
            return true;
        }
        false
    }

    /// Removes and returns a request that now has an answer.
    fn remove_open(&mut self, id: RequestId) -> Option<OpenRequest> {
        let open = self.open.get_mut(usize::from(id.client))?;
        // Most requests end in the order in which they were made.
        if open.front()?.number == id.number {
            return open.pop_front();
        }
        let position = open.binary_search_by_key(&id.number, |open| open.number).ok()?;
        open.remove(position)
    }

    /// Called when a node answers that this attempt of a request has no effect and never will. `committed` is the
    /// committed log.
    ///
    /// Returns the digest of the command if all attempts were refused.
    ///
    /// # Errors
    /// If the command is committed although all attempts were refused.
    pub(super) fn check_refused(&mut self, id: RequestId, committed: &[LogEntry]) -> Checked<Option<u64>> {
        if self.discount_attempt(id) {
            return Ok(None);
        }
        let Some(open) = self.remove_open(id) else { return Ok(None) };
        let OpenRequest { digest, after, .. } = open;
        self.refused.insert(digest, (id, open));
        // Entries up to `after` were committed before the client asked, so the command is not among them.
        let since = committed.get(after as usize..).unwrap_or_default();
        if since.iter().any(|entry| entry.digest == digest) {
            return Err(refused_but_committed(id));
        }
        Ok(Some(digest))
    }

    /// Called when a node answers that a command has no effect and never will. Checks that `node`, which is up, cannot
    /// commit the command any more. `digest` is the digest of the command, `log` the log of `node`, and `committed` the
    /// committed log.
    ///
    /// A node that has all committed entries may be elected, and then commit the entries after them in its log. A
    /// command that is in some log can still be committed. This becomes impossible only when an entry of a later term,
    /// or another entry at the same index, is committed (§5.4, Figure 8). It is not enough that the node which refuses
    /// the command has removed it from its own log.
    ///
    /// # Errors
    /// If `node` may still commit the command.
    pub(super) fn check_cannot_commit(
        id: RequestId,
        digest: u64,
        node: NodeId,
        log: &[LogEntry],
        committed: &[LogEntry],
    ) -> Checked {
        let Some((prefix, uncommitted)) = log.split_at_checked(committed.len()) else { return Ok(()) };
        // By Log Matching, the node has all committed entries if it has the last one.
        let has_all_committed = prefix.last() == committed.last();
        if !has_all_committed || uncommitted.iter().all(|entry| entry.digest != digest) {
            return Ok(());
        }
        Err(Finding::RefusedButMayCommit { id, node }.boxed())
    }

    /// Called when `entry` is committed. Checks that no client was told that its command would never take effect.
    ///
    /// # Errors
    /// If a client was told so.
    #[inline]
    pub(super) fn check_committed(&self, entry: LogEntry) -> Checked {
        // A fast path. Digests often grow with the number of the request, so most are above all refused ones.
        if self.refused.last_key_value().is_none_or(|(highest, _)| *highest < entry.digest) {
            return Ok(());
        }
        match self.refused.get(&entry.digest) {
            None => Ok(()),
            Some((id, _)) => Err(refused_but_committed(*id)),
        }
    }

    /// Called when a node answers that a command took effect at `index`. Checks that it is true. `committed` is the
    /// committed log.
    ///
    /// # Errors
    /// If the command is not there, or comes before a command that was acknowledged before the client sent this one.
    pub(super) fn check_done(&mut self, id: RequestId, index: u64, committed: &[LogEntry]) -> Checked {
        let Some(OpenRequest { digest, after, .. }) = self.remove_open(id) else { return Ok(()) };
        let entry = index.checked_sub(1).and_then(|offset| committed.get(offset as usize));
        if entry.is_none_or(|entry| entry.digest != digest) {
            return Err(not_at_index(id, digest, index, committed));
        }
        if index <= after {
            return Err(Finding::DoneTooEarly { id, index, after }.boxed());
        }
        self.last_acknowledged = self.last_acknowledged.max(index);
        Ok(())
    }
}

/// The finding for a command that was acknowledged at `index`, and is not there. If the index is off by one, a second
/// line names the likely mistake of the subject. Only the first line is part of the signature.
#[cold]
fn not_at_index(id: RequestId, digest: u64, index: u64, committed: &[LogEntry]) -> Box<Finding> {
    let mut hint = String::new();
    let is_off_by_one = |(at, entry): &(u64, &LogEntry)| index.abs_diff(*at) == 1 && entry.digest == digest;
    if let Some((at, _)) = (1..).zip(committed).find(is_off_by_one) {
        let suspect = if at > index { "the index in Response::Done" } else { "Subject::decided or log_entry" };
        hint = format!("\nIt is at {at}. Check that {suspect} counts from 1, not from 0.");
    }
    Finding::DoneElsewhere { id, index, hint }.boxed()
}

/// The finding for a command that was refused and is committed.
fn refused_but_committed(id: RequestId) -> Box<Finding> {
    Finding::RefusedButCommitted { id }.boxed()
}

pub(super) use Acknowledged as Checker;

impl Observer for Acknowledged {
    #[inline]
    fn asked(&mut self, _: &Cluster, question: &Question) {
        let &Question { id, digest, access, is_repeated, .. } = question;
        if is_repeated {
            self.record_retry(id, digest);
        } else {
            let is_write = access.is_some_and(|access| !access.is_read());
            self.record_request(id, digest, is_write);
        }
    }

    #[inline]
    fn committed(&mut self, _: &Cluster, _: &Change, _: u64, entry: LogEntry) -> Checked {
        self.check_committed(entry)
    }

    #[inline]
    fn answered(&mut self, cluster: &Cluster, answered: &Answered<'_>) -> Checked {
        let id = answered.id;
        let committed = cluster.view.committed.log();
        match answered.response {
            // If the subject does not expose its log, the committed entries are unknown.
            Response::Done { .. } if !cluster.view.shows_log => Ok(()),
            Response::Done { index: Some(index), .. } => self.check_done(id, *index, committed),
            Response::Done { index: None, .. } => self.check_done_without_index(id, committed).map(|_| ()),
            Response::NotLeader { .. } | Response::NoEffect => {
                let Some(digest) = self.check_refused(id, committed)? else { return Ok(()) };
                for node in NodeId::all(cluster.plan.nodes) {
                    let log = &cluster.view.nodes[node].log;
                    // `running` lacks the node that is in the middle of its step.
                    let is_up = node == answered.node || cluster.running.contains(node);
                    // Most logs hold nothing beyond what is committed.
                    if log.len() > committed.len() && is_up {
                        Self::check_cannot_commit(id, digest, node, log, committed)?;
                    }
                }
                Ok(())
            }
        }
    }
}
