//! For protocols that show only what they [decide](crate::Subject::decided): one sequence of commands, which is the
//! same on all nodes and never changes.
//!
//! - *Validity*: a client has asked for each command that is decided. A position may also hold no command.
//! - *Agreement*: no two nodes ever decide differently at the same position. Neither does a node after a restart.
//! - *Order*: while a node runs, it never shows less than before. After a restart it may have to learn again what it
//!   had decided.
//!
//! [`acknowledged`](super::acknowledged) checks that a command is in the sequence if a client was told so.

use std::collections::BTreeSet;

use super::{Definition, Part};
use crate::base::NodeId;
use crate::model::findings::Finding;
use crate::simulator::subject::{AnyNode, LogEntry};
use crate::simulator::world::{Checked, Cluster, Observer, Question, Start};

const NAME: &str = "decided";

pub(super) const DEFINITIONS: &[Definition] = &[Definition::new(
    NAME,
    "nodes decide only commands that clients sent (validity), decide the same command at each position \
               (agreement), and never revoke a decision",
)
.needs(&[Part::Decided])];

/// Remembers the sequence, and how much of it each node has shown.
#[derive(Clone, PartialEq, Hash, Debug, Default)]
pub(super) struct Decided {
    /// For each position: the digest of the command, and the node that was the first to decide it.
    sequence: Vec<(u64, NodeId)>,
    /// By node: the last position that it has shown since it started.
    shown: Vec<u64>,
    /// The digests of all commands that clients have asked for.
    asked: BTreeSet<u64>,
}

/// The element of `shown` for `node`. The list grows as needed.
fn shown_by(shown: &mut Vec<u64>, node: NodeId) -> &mut u64 {
    shown.resize(shown.len().max(node.index() + 1), 0);
    &mut shown[node.index()]
}

impl Decided {
    /// Called when a client asks for the command with this digest.
    pub(super) fn record_request(&mut self, digest: u64) {
        self.asked.insert(digest);
    }

    /// Called when `node` starts or restarts. It then counts as having shown nothing.
    pub(super) fn record_start(&mut self, node: NodeId) {
        *shown_by(&mut self.shown, node) = 0;
    }

    /// The last position that `node` has shown since it started. 0 if it has shown none.
    fn shown(&self, node: NodeId) -> u64 {
        self.shown.get(node.index()).copied().unwrap_or(0)
    }

    /// Called after each step of `node`. Checks what it has decided from the position `from` on, which is `digests`.
    /// `from` is a position that the node has shown before, or the next one. Returns the part of the sequence
    /// that no node had decided before.
    ///
    /// # Errors
    /// If the node shows less than before, if a node has decided something else at one of the positions, or if
    /// no client has asked for one of the commands.
    pub(super) fn check_shows(
        &mut self,
        node: NodeId,
        from: u64,
        digests: impl Iterator<Item = u64>,
    ) -> Checked<&[(u64, NodeId)]> {
        let known = self.sequence.len();
        debug_assert!((1..=known as u64 + 1).contains(&from), "positions count from 1, and the sequence has no gaps");
        // The last position that the node shows.
        let mut end = from - 1;
        for digest in digests {
            end += 1;
            match self.sequence.get(end as usize - 1) {
                Some(&(decided, _)) if decided == digest => {}
                Some(&(decided, by)) => {
                    return Err(Finding::DecidesOtherwise { node, digest, index: end, other: by, decided }.boxed());
                }
                None if digest == LogEntry::NO_COMMAND || self.asked.contains(&digest) => {
                    self.sequence.push((digest, node));
                }
                None => {
                    return Err(Finding::DecidesUnasked { node, digest, index: end }.boxed());
                }
            }
        }
        let shown = shown_by(&mut self.shown, node);
        if end < *shown {
            return Err(Finding::DecidesLess { node, now: end, before: *shown }.boxed());
        }
        *shown = end;
        Ok(&self.sequence[known..])
    }
}

pub(super) use Decided as Checker;

impl Decided {
    /// Checks again everything that `node` has decided, from the first position on. Called when the node crashes, and
    /// at the end of the run.
    fn audit(&mut self, cluster: &Cluster, node: NodeId, subject: &dyn AnyNode) -> Checked {
        if cluster.subject.options.shows_decided {
            self.check_shows(node, 1, subject.decided(1))?;
        }
        Ok(())
    }
}

impl Observer for Decided {
    fn started(&mut self, _: &Cluster, start: &Start) -> Checked {
        self.record_start(start.node);
        Ok(())
    }

    fn crashed(&mut self, cluster: &Cluster, node: NodeId, subject: Option<&dyn AnyNode>) -> Checked {
        subject.map_or(Ok(()), |subject| self.audit(cluster, node, subject))
    }

    fn ended(&mut self, cluster: &Cluster, node: NodeId, subject: &dyn AnyNode) -> Checked {
        self.audit(cluster, node, subject)
    }

    fn decides(&mut self, _: &Cluster, node: NodeId, subject: &dyn AnyNode) -> Checked {
        // Start at the last position that the node has shown, to notice at once if the node has lost it.
        let from = self.shown(node).max(1);
        self.check_shows(node, from, subject.decided(from)).map(|_| ())
    }

    #[inline]
    fn asked(&mut self, cluster: &Cluster, question: &Question) {
        if cluster.subject.options.shows_decided {
            self.record_request(question.digest);
        }
    }
}
