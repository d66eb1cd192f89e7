//! A leader commits by counting replicas only entries of its own term (§5.4.2, Figure 8).
//!
//! A leader may state each index of one advance of its commit index. So an advance is judged by its last line, once the
//! leader has stated something else. In the simulator, it fails at once if no quorum has acknowledged an entry of the
//! leader's term, since no further line can then complete it.
//!
//! Two kinds of entries are exempt, and only all lines can rule them out: one that was committed in an earlier term,
//! and one that all servers have.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::fact::{Fact, Kind};
use super::ordered::{Line, Ordered};
use super::results::Results;
use sim_engine::model::findings::rules;
use sim_engine::simulator::trace::fact_counts::Lines;
use sim_engine::simulator::trace::quotes::Quote;

/// The entries that one server may ever have had.
#[derive(Clone, Debug, Default)]
pub(super) struct Holdings {
    /// The highest index of each term.
    last_indexes: BTreeMap<u64, u64>,
    /// True from a restart until a line shows its log. The crash may have come between a write and its line.
    is_unknown: bool,
}

impl Holdings {
    pub(super) fn restart(&mut self) {
        self.is_unknown = true;
    }

    pub(super) fn take(&mut self, fact: &Fact) {
        let entry = match fact.kind {
            Kind::Appended | Kind::Snapshot => fact.term.zip(fact.index),
            Kind::Acknowledged => fact.term.or(fact.in_term).zip(fact.index),
            _ => fact.last(),
        };
        if let Some((term, index)) = entry {
            let known = self.last_indexes.entry(term).or_default();
            *known = index.max(*known);
            self.is_unknown &= fact.kind != Kind::Appended && fact.last().is_none();
        }
    }

    /// A log that reaches `index` in a later term may have the entry too, unless that term has an entry up to there.
    fn may_have(&self, term: u64, index: u64, TermStarts(starts): &TermStarts) -> bool {
        let conflicts = |later: u64| later > term && starts.get(&later).is_some_and(|start| *start <= index);
        self.is_unknown || self.last_indexes.range(term..).any(|(later, last)| *last >= index && !conflicts(*later))
    }
}

/// For each term, the lowest index of an appended entry. Its leader had no older entry from there on.
#[derive(Clone, Debug, Default)]
pub(super) struct TermStarts(BTreeMap<u64, u64>);

impl TermStarts {
    pub(super) fn take(&mut self, fact: &Fact) {
        if let (Kind::Appended, Some(term), Some(index)) = (fact.kind, fact.term, fact.index) {
            let start = self.0.entry(term).or_insert(index);
            *start = index.min(*start);
        }
    }
}

/// The leader of `term` has committed an entry of an earlier term.
#[derive(Clone, Debug)]
pub(super) struct Advance {
    server: usize,
    term: u64,
    index: u64,
    entry_term: u64,
    quote: Arc<Quote>,
}

impl Advance {
    pub(super) fn fail(&self, results: &mut Results) {
        let Self { term, index, entry_term, ref quote, .. } = *self;
        results.check([quote, quote], &|node, _| rules::check_leader_committed(node, term, index, entry_term));
    }
}

impl Ordered {
    /// Called when the leader of `term` states that it has committed `index`.
    pub(super) fn note_advance(
        &mut self,
        line: Line<'_>,
        (term, index): (u64, u64),
        lines: Lines,
        results: &mut Results,
    ) {
        let Some(entry_term) = line.fact.term.filter(|_| lines >= Lines::All) else { return };
        results.counts.commits_of_leaders += 1;
        let advance = Advance { server: line.server, term, index, entry_term, quote: Arc::clone(line.quote) };
        let is_open = entry_term < term && (lines == Lines::All || !self.is_excused(&advance));
        let inherited = self.servers.get(&line.server).and_then(|server| server.process.leads.as_ref()?.inherited);
        let first_own = index.max(inherited.unwrap_or(0)).saturating_add(1);
        if is_open && lines == Lines::Timely && self.cannot_commit(line, (term, first_own)) {
            advance.fail(results);
        } else if let Some(server) = self.servers.get_mut(&line.server) {
            server.process.advance = is_open.then_some(advance);
        }
    }

    /// Called when `server` states something that is no part of an advance.
    pub(super) fn end_advance(&mut self, server: usize, lines: Lines, results: &mut Results) {
        match self.servers.get_mut(&server).and_then(|server| server.process.advance.take()) {
            Some(advance) if lines == Lines::Timely => advance.fail(results),
            Some(advance) if lines == Lines::All => self.advances.push(advance),
            _ => {}
        }
    }

    pub(super) fn is_excused(&self, &Advance { server, term, index, entry_term, .. }: &Advance) -> bool {
        let members = self.servers.get(&server).and_then(|leader| leader.process.members[0].as_ref());
        let is_voter = |other: usize| {
            members.is_none_or(|it| it.voters.all().iter().any(|place| self.roster.server_at(place) == Some(other)))
        };
        let mut others = self.servers.iter().filter(|(other, _)| **other != server && is_voter(**other));
        self.commits.has_before(term, index)
            || others.all(|(_, other)| other.holdings.may_have(entry_term, index, &self.term_starts))
    }
}
