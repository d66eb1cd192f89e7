//! Clients are told the truth. An acknowledged command is committed at the index that the answer names, and comes after
//! every command that was acknowledged before it was asked for. A refused command is never committed. It makes no
//! difference whether the client still waits for the answer.

use std::collections::{BTreeMap, VecDeque};

use super::About;
use crate::base::NodeId;
use crate::findings::Finding;
use crate::subject::{LogEntry, RequestId, Response};
use crate::world::facts::Change;
use crate::world::{Answered, Checked, Cluster, Observer, Question};

const NAME: &str = "acknowledged";

pub(super) const ABOUT: &[About] = &[About {
    name: NAME,
    property: "an acknowledged command is committed, after all that were acknowledged before it was sent; a rejected \
               command is never committed; every reply matches a request",
}];

/// Remembers the requests of clients and the answers to them.
#[derive(Clone, PartialEq, Hash, Debug, Default)]
pub(super) struct Acknowledged {
    /// By client: its requests without an answer, in the order of their numbers.
    open: Vec<VecDeque<OpenRequest>>,
    /// The highest log index of a command that was acknowledged.
    last_acknowledged: u64,
    /// The refused requests, by the digests of their commands.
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
    pub(super) fn invoked(&mut self, id: RequestId, digest: u64, is_write: bool) {
        let client = usize::from(id.client);
        if self.open.len() <= client {
            self.open.resize_with(client + 1, VecDeque::new);
        }
        let after = self.last_acknowledged;
        self.open[client].push_back(OpenRequest { number: id.number, digest, is_write, after, attempts: 1 });
    }

    /// Called when a client sends a request again, because it does not know the outcome. `digest` is the digest of the
    /// command.
    pub(super) fn asked_again(&mut self, id: RequestId, digest: u64) {
        let Some(open) = self.open.get_mut(usize::from(id.client)) else { return };
        match open.binary_search_by_key(&id.number, |open| open.number) {
            Ok(place) => open[place].attempts += 1,
            // All earlier attempts were refused, but this one may be committed.
            Err(place) => {
                if let Some((_, refused)) = self.refused.remove(&digest) {
                    open.insert(place, refused);
                }
            }
        }
    }

    /// Called when a node answers that a command took effect, without an index. Checks that a write is committed, and
    /// returns its index in the committed log, which is `committed`. Other commands are not checked: a read need not be
    /// in the log, and the subject may not say what the command does.
    ///
    /// # Errors
    /// Where a write is not committed after all commands that were acknowledged before it was asked for.
    pub(super) fn check_done_somewhere(&mut self, id: RequestId, committed: &[LogEntry]) -> Checked<Option<u64>> {
        let Some(OpenRequest { digest, after, .. }) = self.remove_open(id).filter(|open| open.is_write) else {
            return Ok(None);
        };
        let since = committed.get(after as usize..).unwrap_or_default();
        let Some(place) = since.iter().position(|entry| entry.digest == digest) else {
            return Err(Finding::DoneButNotCommitted { id }.boxed());
        };
        let index = after + place as u64 + 1;
        self.last_acknowledged = self.last_acknowledged.max(index);
        Ok(Some(index))
    }

    /// Called when one attempt of a request is refused. Returns true if there are others, which may still take effect.
    fn has_other_attempts(&mut self, id: RequestId) -> bool {
        let Some(open) = self.open.get_mut(usize::from(id.client)) else { return false };
        let Ok(place) = open.binary_search_by_key(&id.number, |open| open.number) else { return false };
        if open[place].attempts > 1 {
            open[place].attempts -= 1;
            return true;
        }
        false
    }

    /// Removes and returns a request that now has an answer.
    fn remove_open(&mut self, id: RequestId) -> Option<OpenRequest> {
        let open = self.open.get_mut(usize::from(id.client))?;
        let place = open.binary_search_by_key(&id.number, |open| open.number).ok()?;
        open.remove(place)
    }

    /// Called when a node answers that this attempt of a request has no effect and never will. `committed` is the
    /// committed log.
    ///
    /// Returns the digest of the command if all attempts were refused.
    ///
    /// # Errors
    /// Where the command is committed although all attempts were refused.
    pub(super) fn check_refused(&mut self, id: RequestId, committed: &[LogEntry]) -> Checked<Option<u64>> {
        if self.has_other_attempts(id) {
            return Ok(None);
        }
        let Some(open) = self.remove_open(id) else { return Ok(None) };
        let OpenRequest { digest, after, .. } = open;
        self.refused.insert(digest, (id, open));
        // Entries up to `after` were committed before the client asked, so the command is not among them.
        let since = committed.get(after as usize..).unwrap_or_default();
        if since.iter().any(|entry| entry.digest == digest) {
            return Err(contradicted(id));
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
    /// Where `node` may still commit the command.
    pub(super) fn check_buried(
        id: RequestId,
        digest: u64,
        node: NodeId,
        log: &[LogEntry],
        committed: &[LogEntry],
    ) -> Checked {
        let Some((first, uncommitted)) = log.split_at_checked(committed.len()) else { return Ok(()) };
        // By Log Matching, the node has all committed entries if it has the last one.
        if first.last() != committed.last() || uncommitted.iter().all(|entry| entry.digest != digest) {
            return Ok(());
        }
        Err(Finding::RefusedButMayCommit { id, node }.boxed())
    }

    /// Called when `entry` is committed. Checks that no client was told that its command would never take effect.
    ///
    /// # Errors
    /// Where a client was told so.
    #[inline]
    pub(super) fn check_committed(&self, entry: LogEntry) -> Checked {
        // Digests often grow with the number of the request. Then most entries need no search.
        if self.refused.last_key_value().is_none_or(|(highest, _)| *highest < entry.digest) {
            return Ok(());
        }
        match self.refused.get(&entry.digest) {
            None => Ok(()),
            Some((id, _)) => Err(contradicted(*id)),
        }
    }

    /// Called when a node answers that a command took effect at `index`. Checks that it is true. `committed` is the
    /// committed log.
    ///
    /// # Errors
    /// Where the command is not there, or comes before a command that was acknowledged before this one was asked for.
    pub(super) fn check_done(&mut self, id: RequestId, index: u64, committed: &[LogEntry]) -> Checked {
        let Some(OpenRequest { digest, after, .. }) = self.remove_open(id) else { return Ok(()) };
        let entry = index.checked_sub(1).and_then(|place| committed.get(place as usize));
        if entry.is_none_or(|entry| entry.digest != digest) {
            return Err(misplaced(id, digest, index, committed));
        }
        if index <= after {
            return Err(Finding::DoneTooEarly { id, index, after }.boxed());
        }
        self.last_acknowledged = self.last_acknowledged.max(index);
        Ok(())
    }
}

/// The violation for a command that was acknowledged at `index`, and is not there. If the index is off by one, a second
/// line names the likely mistake of the subject. Only the first line is part of the signature.
#[cold]
fn misplaced(id: RequestId, digest: u64, index: u64, committed: &[LogEntry]) -> Box<Finding> {
    let mut hint = String::new();
    let nearby = (1..).zip(committed).find(|(at, entry)| index.abs_diff(*at) == 1 && entry.digest == digest);
    if let Some((at, _)) = nearby {
        let suspect = if at > index { "the index in Response::Done" } else { "Subject::decided or log_entry" };
        hint = format!("\nIt is at {at}. Check that {suspect} counts from 1, not from 0.");
    }
    Finding::DoneElsewhere { id, index, hint }.boxed()
}

/// The violation for a command that was refused and is committed.
fn contradicted(id: RequestId) -> Box<Finding> {
    Finding::RefusedButCommitted { id }.boxed()
}

pub(super) use Acknowledged as Checker;

impl Observer for Acknowledged {
    #[inline]
    fn asked(&mut self, _: &Cluster, question: &Question) {
        let &Question { id, digest, access, is_repeated, .. } = question;
        if is_repeated {
            self.asked_again(id, digest);
        } else {
            self.invoked(id, digest, access.is_some_and(|access| !access.is_read()));
        }
    }

    #[inline]
    fn committed(&mut self, _: &Cluster, _: &Change, _: u64, entry: LogEntry) -> Checked {
        Self::check_committed(self, entry)
    }

    #[inline]
    fn answered(&mut self, cluster: &Cluster, answered: &Answered<'_>) -> Checked {
        let (id, committed) = (answered.id, cluster.view.committed.log());
        match answered.response {
            // Where the subject shows no log, nothing is known of what is committed.
            Response::Done { .. } if !cluster.view.shows_log => Ok(()),
            Response::Done { index: Some(index), .. } => self.check_done(id, *index, committed),
            Response::Done { index: None, .. } => self.check_done_somewhere(id, committed).map(|_| ()),
            Response::NotLeader { .. } | Response::NoEffect => {
                let Some(digest) = self.check_refused(id, committed)? else { return Ok(()) };
                for node in NodeId::all(cluster.schedule.nodes) {
                    let log = &cluster.view.nodes[node].log;
                    let is_up = node == answered.node || cluster.running.contains(node);
                    // Most logs hold nothing beyond what is committed.
                    if log.len() > committed.len() && is_up {
                        Self::check_buried(id, digest, node, log, committed)?;
                    }
                }
                Ok(())
            }
        }
    }
}
