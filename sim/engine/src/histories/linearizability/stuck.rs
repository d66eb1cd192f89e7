//! The explanation why a history is not linearizable.

use std::fmt::{Debug, Write};

use super::history::Op;

/// A key whose history is not linearizable: a longest order of operations that works, and the operation that does not
/// fit into it. Operations are named by their index in the history.
///
/// The history was still linearizable just before that operation returned. If the key was too costly to check in full,
/// the result ignores the operations that [change nothing](super::Model::changes_nothing).
///
/// One case needs no search: an operation needs a state that no write can have left for it. The search for an order of
/// the earlier operations may then reach its limit. In that case `linearized` is empty, and an earlier operation may be
/// wrong too.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Stuck {
    /// The key.
    pub key: u64,
    /// The operations that fit, in order. Some may not have returned yet when `unplaced` returned.
    pub linearized: Vec<usize>,
    /// The operation that does not fit anywhere.
    pub unplaced: usize,
}

impl Stuck {
    /// The moment when the violation becomes visible: the return of the operation that does not fit.
    #[must_use]
    pub fn shown_at<I, O>(&self, history: &[Op<I, O>]) -> u64 {
        history[self.unplaced].ended()
    }

    /// Describes the violation, one operation per line: the last `most` operations that fit, in order, and then the one
    /// that does not.
    #[must_use]
    pub fn words<I: Debug, O: Debug>(&self, history: &[Op<I, O>], most: usize) -> String {
        let skipped = self.linearized.len().saturating_sub(most);
        let mut words = match skipped {
            0 => String::new(),
            skipped => format!("  ... {skipped} that fit before these\n"),
        };
        for place in &self.linearized[skipped..] {
            words += "  ";
            put_op(&mut words, &history[*place]);
            words += "\n";
        }
        words += "✗ ";
        put_op(&mut words, &history[self.unplaced]);
        words + "  fits nowhere\n"
    }
}

fn put_op<I: Debug, O: Debug>(words: &mut String, op: &Op<I, O>) {
    let Op { client, called, input, returned } = op;
    // Writing to a string never fails.
    let _ = match returned {
        Some((at, output)) => write!(words, "client {client} [{called}, {at}]  {input:?} ─▶ {output:?}"),
        None => write!(words, "client {client} [{called}, ?]  {input:?} ─▶ ?"),
    };
}
