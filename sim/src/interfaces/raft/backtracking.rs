//! Checks fast backtracking: a leader must find in few round trips where a follower's log matches its own (§5.3).

use sim_engine::base::{About, NodeId, PerNode};

pub(super) const BACKTRACKING: About = About {
    name: "backtracking",
    property: "after a rejected AppendEntries, a leader lowers the follower's next index by whole terms or by binary \
               search, not one entry at a time",
};

/// By follower: how far the leader has gone back in its term.
#[derive(Default)]
pub(super) struct Backtracking(PerNode<Search>);

#[derive(Clone, Copy, Default)]
struct Search {
    term: u64,
    /// The index before the entries of the first append, and the lowest such index.
    first: u64,
    lowest: u64,
    steps: u64,
}

impl Backtracking {
    /// The leader of `term` sends `follower` the entries after `index`. Says what is wrong if that is one step too
    /// many.
    ///
    /// Only an index below all earlier ones is a step. So lost, repeated and pipelined messages do not count.
    #[inline]
    pub(super) fn check(&mut self, follower: NodeId, term: u64, index: u64) -> Result<(), String> {
        let search = &mut self.0[follower];
        if search.term != term {
            *search = Search { term, first: index, lowest: index, steps: 0 };
        }
        search.steps += u64::from(index < search.lowest);
        search.lowest = search.lowest.min(index);
        // One step to the end of the follower's log, one for each term, and those of a binary search.
        let most = 1 + term + u64::from(search.first.saturating_add(1).ilog2() + 1);
        let Search { first, lowest, steps, .. } = *search;
        match steps <= most {
            true => Ok(()),
            false => Err(format!("it has gone back from entry {first} to {lowest} for {follower} in {steps} steps")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn passes(term: u64, indexes: impl IntoIterator<Item = u64>) -> bool {
        let mut backtracking = Backtracking::default();
        indexes.into_iter().all(|index| backtracking.check(NodeId(1), term, index).is_ok())
    }

    #[test]
    fn a_leader_may_go_back_by_terms_or_by_halves_but_not_by_entries() {
        assert!(passes(20, (0..=20).rev().map(|term| term * 50)));
        assert!(passes(2, (0..=11).map(|step| 1000 >> step)));
        assert!(passes(2, [1000, 5].repeat(100)), "a probe may be repeated");
        assert!(!passes(2, (980..=1000).rev()));
    }
}
