//! A server votes for no candidate whose log is older than its own (§5.4.1).
//!
//! The log of a candidate does not change. Its own vote and its win say how that log ends.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::fact::Fact;
use super::results::Results;
use sim_engine::model::findings::rules;
use sim_engine::simulator::trace::quotes::Quote;

/// The term and the index of a last entry, and the line that has them.
type Last = ((u64, u64), Arc<Quote>);

#[derive(Clone, Debug, Default)]
struct Campaign {
    /// The newest log that the candidate has stated.
    own: Option<Last>,
    /// The newest log of one of its voters.
    voter: Option<Last>,
}

/// By the term and the name of the candidate.
#[derive(Clone, Debug, Default)]
pub(super) struct Restriction(BTreeMap<(u64, String), Campaign>);

impl Restriction {
    /// `fact` is a vote for `candidate` in `term`, or its win. It `is_own` if the candidate has stated it.
    pub(super) fn take(
        &mut self,
        (term, candidate): (u64, &str),
        (fact, is_own): (&Fact, bool),
        quote: &Arc<Quote>,
        results: &mut Results,
    ) {
        // A voter with an entry of this term repeats its vote for the leader.
        let Some(last) = fact.last().filter(|(last_term, _)| is_own || *last_term < term) else { return };
        let campaign = self.0.entry((term, candidate.to_owned())).or_default();
        let known = if is_own { &mut campaign.own } else { &mut campaign.voter };
        if known.as_ref().is_some_and(|(known, _)| *known >= last) {
            return;
        }
        *known = Some((last, Arc::clone(quote)));
        if let Campaign { own: Some((own, asked)), voter: Some((voters, vote)) } = campaign {
            results.counts.compared_votes += 1;
            results
                .check([asked, vote], &|candidate, voter| rules::check_votes(voter, candidate, (term, *own), *voters));
        }
    }
}
