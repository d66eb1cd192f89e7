//! Replies that only say where a log ends. By Log Matching, such a reply acknowledges that entry if the leader has it.

use super::View;
use crate::base::NodeId;

/// `from`, in `term`, has told `to` the term and the index of its last entry.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) struct Position {
    from: NodeId,
    to: NodeId,
    term: u64,
    last: (u64, u64),
}

impl View {
    /// Called when `from` sends a [`Position`]. Returns true if that is an acknowledgement.
    pub(crate) fn note_position(&mut self, from: NodeId, to: NodeId, term: u64, last: (u64, u64)) -> bool {
        let Some(&leader) = self.leaders.get(&term) else {
            self.early_positions.push(Position { from, to, term, last });
            return false;
        };
        // `to` must still be in that term. In a later one, its log may differ from the one it had as the leader.
        leader == to && self.nodes[to].seen.term_and_vote.term == term && self.has_entry(to, last)
    }

    /// Called when `leader` wins `term`. Counts the positions that were sent to it in this term before it won as
    /// acknowledgements. They are replies to messages of an earlier term, and may still reach it.
    pub(crate) fn count_early_positions(&mut self, leader: NodeId, term: u64) {
        while let Some(index) = self.early_positions.iter().rposition(|position| position.term == term) {
            let Position { from, to, last, .. } = self.early_positions.swap_remove(index);
            if to == leader && self.has_entry(leader, last) {
                self.nodes[from].acknowledged.made(term, last.1);
            }
        }
    }

    fn has_entry(&self, node: NodeId, (term, index): (u64, u64)) -> bool {
        let entry = index.checked_sub(1).and_then(|offset| self.nodes[node].log.get(offset as usize));
        entry.is_some_and(|entry| entry.term == term)
    }
}
