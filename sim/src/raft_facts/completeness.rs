//! Leader Completeness (Figure 3), as far as the last entry of a leader shows it.
//!
//! A log that has an entry ends with it, or with one of a higher index and no lower term. So it ends no earlier than
//! that entry in two orders: by term and then index, and by index and then falling term.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::checker::{Quote, Results};
use super::fact::Fact;
use crate::findings::Finding;

/// A committed entry, or the last entry of a leader.
#[derive(Clone, Debug)]
struct Point {
    /// Its place in one of the two orders.
    rank: (u64, u64),
    index: u64,
    quote: Arc<Quote>,
}

/// The commits that demand most and the leaders that have least, by term. In both maps, the ranks grow with the terms.
/// So a new line needs only one comparison, in whatever order the lines come.
#[derive(Clone, Debug, Default)]
struct Order {
    commits: BTreeMap<u64, Point>,
    leaders: BTreeMap<u64, Point>,
}

impl Order {
    fn add_commit(&mut self, term: u64, commit: Point, results: &mut Results) {
        if self.commits.range(..=term).next_back().is_some_and(|(_, known)| known.rank >= commit.rank) {
            return;
        }
        if let Some(leader) = self.leaders.range(term..).find(|(later, _)| **later > term) {
            compare((&term, &commit), leader, results);
        }
        while let Some((&later, _)) = self.commits.range(term..).next().filter(|(_, it)| it.rank <= commit.rank) {
            self.commits.remove(&later);
        }
        self.commits.insert(term, commit);
    }

    fn add_leader(&mut self, term: u64, leader: Point, results: &mut Results) {
        if self.leaders.range(term..).next().is_some_and(|(_, known)| known.rank <= leader.rank) {
            return;
        }
        if let Some(commit) = self.commits.range(..=term).rfind(|(earlier, _)| **earlier < term) {
            compare(commit, (&term, &leader), results);
        }
        while let Some((&earlier, _)) = self.leaders.range(..=term).next_back().filter(|it| it.1.rank >= leader.rank) {
            self.leaders.remove(&earlier);
        }
        self.leaders.insert(term, leader);
    }
}

fn compare((&earlier, commit): (&u64, &Point), (&term, leader): (&u64, &Point), results: &mut Results) {
    if leader.rank < commit.rank {
        let finding = Finding::ElectedWithoutEntry { node: leader.quote.node, term, index: commit.index, earlier };
        results.judge(Err(finding.boxed()), &commit.quote, &leader.quote);
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct Completeness {
    by_index: Order,
    by_term: Order,
    /// The terms of the leaders that are not counted as evidence yet.
    uncounted: Vec<u64>,
}

impl Completeness {
    pub(super) fn leads(&mut self, term: u64, fact: &Fact, quote: &Arc<Quote>, results: &mut Results) {
        let Some(index) = fact.last_index else { return };
        let point = |rank| Point { rank, index, quote: Arc::clone(quote) };
        self.uncounted.push(term);
        self.by_index.add_leader(term, point((index, !fact.last_term.unwrap_or(0))), results);
        if let Some(last_term) = fact.last_term {
            self.by_term.add_leader(term, point((last_term, index)), results);
        }
    }

    pub(super) fn committed(&mut self, index: u64, fact: &Fact, quote: &Arc<Quote>, results: &mut Results) {
        // A commit index of 0 mostly means that nothing is committed.
        let Some(in_term) = fact.in_term.filter(|_| index > 0 || fact.term > Some(0)) else { return };
        let point = |rank| Point { rank, index, quote: Arc::clone(quote) };
        self.by_index.add_commit(in_term, point((index, !fact.term.unwrap_or(u64::MAX))), results);
        if let Some(term) = fact.term {
            self.by_term.add_commit(in_term, point((term, index)), results);
        }
    }

    pub(super) fn finish(&mut self, results: &mut Results) {
        let first = self.by_index.commits.keys().next().copied().unwrap_or(u64::MAX);
        results.counts.leaders_after_commit += self.uncounted.drain(..).filter(|term| *term > first).count() as u64;
    }
}
