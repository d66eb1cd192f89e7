//! The comparisons that Raft's rules come down to, for facts and for the checkers of state machines. Each pair has
//! what `node` shows, and what was known before.

use crate::base::NodeId;
use crate::model::findings::{Checked, Finding};

/// Log Matching (Figure 3): an index and a term determine the entry.
#[inline]
pub fn same_entry((node, other): (NodeId, NodeId), (index, term): (u64, u64), (digest, known): (u64, u64)) -> Checked {
    if digest == known { Ok(()) } else { Err(Finding::OtherEntry { node, other, term, index }.boxed()) }
}

/// Log Matching: they also determine the term of the entry before it, and so by induction all earlier entries.
#[inline]
pub fn same_predecessor(
    (node, other): (NodeId, NodeId),
    (index, term): (u64, u64),
    (previous, known): (u64, u64),
) -> Checked {
    if previous == known {
        return Ok(());
    }
    Err(Finding::OtherPredecessor { node, other, term, index, previous, known }.boxed())
}

/// State Machine Safety (Figure 3). An entry is given by its term and its digest. `earlier` says who has
/// committed `known`, and is called only if the entries differ.
#[inline]
pub fn same_commit(
    node: NodeId,
    index: u64,
    entry: (u64, u64),
    known: (u64, u64),
    earlier: impl FnOnce() -> Finding,
) -> Checked {
    if entry == known {
        return Ok(());
    }
    Err(Finding::CommitsOtherEntry { node, index, term: entry.0, known: known.0, earlier: earlier().boxed() }.boxed())
}
