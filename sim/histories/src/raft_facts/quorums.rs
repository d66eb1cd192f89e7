//! A leader has the votes of a quorum, and a quorum has acknowledged what it commits (Figure 2).
//!
//! These rules fail if a line is absent, so they need all lines. A voter that has stated no fact under its name may
//! have done anything, and counts as a supporter.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::fact::{Fact, Kind};
use super::members::Configuration;
use super::ordered::{Line, Ordered};
use super::promises::Entries;
use super::results::Results;
use sim_engine::base::HostSet;
use sim_engine::model::findings::Finding;
use sim_engine::simulator::trace::fact_counts::Lines;
use sim_engine::simulator::trace::quotes::Quote;

/// What one server has given to leaders.
#[derive(Clone, Debug, Default)]
pub(super) struct Support {
    /// Each is a term and a candidate.
    votes: BTreeSet<(u64, String)>,
    /// The highest index in each term.
    acknowledged: BTreeMap<u64, u64>,
    /// The latest term that it has won.
    won: Option<u64>,
}

impl Support {
    pub(super) fn take(&mut self, fact: &Fact) {
        match (fact.kind, fact.own_term(), &fact.candidate, fact.index) {
            // A crash may come between the write of a vote and its line.
            (Kind::Voted | Kind::Started, Some(term), Some(candidate), _) => {
                self.votes.insert((term, candidate.clone()));
            }
            (Kind::Acknowledged, Some(term), _, Some(index)) => {
                let known = self.acknowledged.entry(term).or_default();
                *known = index.max(*known);
            }
            _ => {}
        }
    }

    fn gives(&self, claim: &Claim) -> bool {
        match claim.index {
            Some(index) => self.acknowledged.get(&claim.term).is_some_and(|known| *known >= index),
            None => claim.quote.speaker.name().is_none_or(|name| self.votes.contains(&(claim.term, name.to_owned()))),
        }
    }
}

/// A line by which a leader says that it has a quorum.
#[derive(Clone, Debug)]
pub(super) struct Claim {
    server: usize,
    term: u64,
    /// The index that it commits. `None` for its win.
    index: Option<u64>,
    /// The configurations that it may have used, the latest first.
    members: Vec<Configuration>,
    quote: Arc<Quote>,
}

impl Ordered {
    pub(super) fn claim_win(&mut self, line: Line<'_>, term: u64, lines: Lines, results: &mut Results) {
        let Some(server) = self.servers.get_mut(&line.server).filter(|_| lines >= Lines::All) else { return };
        // A leader that resumes its term after a restart was checked when it won.
        if server.support.won.replace(term) == Some(term) {
            return;
        }
        // It may have applied a configuration during its campaign.
        let [current, previous] = &server.process.members;
        let is_applied = |now: &Configuration| now.index.is_none_or(|index| index <= server.process.commit_index);
        let previous = previous.iter().filter(|_| current.as_ref().is_some_and(is_applied));
        let members = current.iter().chain(previous).cloned().collect();
        let claim = Claim { server: line.server, term, index: None, members, quote: Arc::clone(line.quote) };
        self.submit(claim, lines, results);
    }

    pub(super) fn claim_commit(
        &mut self,
        line: Line<'_>,
        (term, index): (u64, u64),
        lines: Lines,
        results: &mut Results,
    ) {
        let Some(server) = self.servers.get(&line.server).filter(|_| lines >= Lines::All) else { return };
        // The entries up to a configuration may be committed under the one before it.
        let [current, previous] = &server.process.members;
        let is_early = |now: &Configuration| now.index.is_none_or(|own| index <= own);
        let previous = previous.iter().filter(|_| current.as_ref().is_some_and(is_early));
        let members = current.iter().chain(previous).cloned().collect();
        let quote = Arc::clone(line.quote);
        let claim = Claim { server: line.server, term, index: Some(index), members, quote: Arc::clone(&quote) };
        if self.submit(claim, lines, results)
            && !line.is_damaged
            && let Some(server) = self.servers.get_mut(&line.server)
        {
            server.promises.promise_entries(Entries { term, index, entry_term: line.fact.term, quote }, &self.commits);
        }
    }

    /// Returns true if the leader is known to have counted itself.
    fn submit(&mut self, claim: Claim, lines: Lines, results: &mut Results) -> bool {
        if lines == Lines::Timely {
            return self.judge_claim(&claim, results);
        }
        self.claims.extend((!claim.members.is_empty()).then_some(claim));
        false
    }

    /// Returns true if the leader has a quorum only with itself, and is not the only voter.
    pub(super) fn judge_claim(&self, claim: &Claim, results: &mut Results) -> bool {
        let Claim { term, index, ref members, ref quote, .. } = *claim;
        let is_stated = if index.is_some() { self.roster.has_acknowledgements } else { self.roster.knows_votes };
        let is_learned = index.is_some_and(|index| self.commits.has_before(term, index));
        let Some(latest) = members.first().filter(|_| is_stated && !is_learned) else { return false };
        if latest.voters.all().iter().all(|place| self.roster.server_at(place).is_some()) {
            let counts = &mut results.counts;
            *if index.is_some() { &mut counts.counted_commits } else { &mut counts.counted_elections } += 1;
        }
        if self.has_quorum(claim, true) {
            return !self.has_quorum(claim, false) && members.iter().all(|it| it.voters.all().len() > 1);
        }
        results.add([&latest.quote, quote], None, &|_, node| {
            let (voters, membership) =
                (self.roster.shown(self.supporters(claim, latest, true)), self.roster.shown_voters(latest.voters));
            match index {
                Some(index) => Finding::TooFewAcknowledgements { node, term, index, holders: voters, membership },
                None => Finding::TooFewVotesByName { node, term, voters, membership },
            }
        });
        false
    }

    /// True if it is known that no quorum has acknowledged `index` to the leader of `term` so far.
    pub(super) fn cannot_commit(&self, line: Line<'_>, (term, index): (u64, u64)) -> bool {
        let known = self.servers.get(&line.server).into_iter().flat_map(|server| &server.process.members);
        let members = known.flatten().cloned().collect();
        let claim = Claim { server: line.server, term, index: Some(index), members, quote: Arc::clone(line.quote) };
        self.roster.has_acknowledgements && !claim.members.is_empty() && !self.has_quorum(&claim, true)
    }

    fn has_quorum(&self, claim: &Claim, has_leader: bool) -> bool {
        claim.members.iter().any(|members| members.voters.is_quorum(self.supporters(claim, members, has_leader)))
    }

    fn supporters(&self, claim: &Claim, members: &Configuration, has_leader: bool) -> HostSet {
        let supports = |server| match self.servers.get(&server) {
            _ if server == claim.server => has_leader,
            known => known.is_none_or(|known| known.support.gives(claim)),
        };
        members.voters.all().iter().filter(|place| self.roster.server_at(*place).is_none_or(supports)).collect()
    }
}
