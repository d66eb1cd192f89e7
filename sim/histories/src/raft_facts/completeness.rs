//! Leader Completeness (Figure 3), as far as the last entry of a leader shows it.
//!
//! A log that has an entry ends with it, or with one of a higher index and no lower term. So it ends no earlier than
//! that entry in two orders: by term and then index, and by index and then falling term.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::fact::Fact;
use super::results::{Doubt, Results};
use sim_engine::model::findings::Finding;
use sim_engine::simulator::trace::quotes::Quote;

/// A committed entry, or the last entry of a leader.
#[derive(Clone, Debug)]
struct Point {
    /// Its place in one of the two orders.
    rank: (u64, u64),
    index: u64,
    quote: Arc<Quote>,
    origin: Origin,
}

/// What a line says about a point.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Origin {
    /// It states the commit, or the leader's last entry.
    Stated,
    /// It is the request for votes before the win.
    Request,
    /// It has an entry of the leader's term at this index. A leader appends its entries after all that it has.
    Entry(u64),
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
        let (index, doubt) = (commit.index, (leader.origin == Origin::Request).then_some(Doubt::LostRestart));
        results.add([&commit.quote, &leader.quote], doubt, &|_, node| match leader.origin {
            Origin::Entry(own) => Finding::AppendedOverCommit { node, term, index, own, earlier },
            _ => Finding::ElectedWithoutEntry { node, term, index, earlier },
        });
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
    pub(super) fn leads(&mut self, term: u64, fact: &Fact, line: (&Arc<Quote>, Origin), results: &mut Results) {
        let Some(index) = fact.last_index else { return };
        self.uncounted.push(term);
        self.add_leader(term, (index, fact.last_term), line, results);
    }

    pub(super) fn appended(
        &mut self,
        (index, term): (u64, u64),
        fact: &Fact,
        quote: &Arc<Quote>,
        results: &mut Results,
    ) {
        // The entry before the first one of a term is the last one that its leader had.
        let last = (index.saturating_sub(1), fact.previous_term.filter(|previous| *previous < term));
        self.add_leader(term, last, (quote, Origin::Entry(index)), results);
    }

    /// The log of the leader of `term` ended no later than `index` when it was elected.
    fn add_leader(
        &mut self,
        term: u64,
        (index, last_term): (u64, Option<u64>),
        (quote, origin): (&Arc<Quote>, Origin),
        results: &mut Results,
    ) {
        let point = |rank| Point { rank, index, quote: Arc::clone(quote), origin };
        self.by_index.add_leader(term, point((index, !last_term.unwrap_or(0))), results);
        if let Some(last_term) = last_term {
            self.by_term.add_leader(term, point((last_term, index)), results);
        }
    }

    pub(super) fn committed(&mut self, index: u64, fact: &Fact, quote: &Arc<Quote>, results: &mut Results) {
        // A commit index of 0 mostly means that nothing is committed.
        let Some(in_term) = fact.in_term.filter(|_| index > 0 || fact.term > Some(0)) else { return };
        let point = |rank| Point { rank, index, quote: Arc::clone(quote), origin: Origin::Stated };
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
