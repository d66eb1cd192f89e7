//! A term has one leader (Figure 3), and a server has one vote in it (§5.2).
//!
//! A second vote for the leader that the term already has can elect nobody, and some correct Rafts send it. The
//! leader's line may be late, so a second vote is judged once the leader is known, or else at the end.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::checker::{Quote, Results};
use super::rules;
use crate::base::NodeId;
use crate::findings::Finding;

#[derive(Clone, Debug)]
struct Vote {
    candidate: String,
    quote: Arc<Quote>,
}

#[derive(Clone, Debug, Default)]
struct Term {
    leader: Option<Arc<Quote>>,
    /// The first vote of each server, and a second one that is not judged yet.
    votes: Vec<(Vote, Option<Vote>)>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Elections(BTreeMap<u64, Term>);

impl Elections {
    pub(super) fn leads(&mut self, term: u64, quote: &Arc<Quote>, results: &mut Results) {
        let known = self.0.entry(term).or_default();
        results.counts.terms_with_leader += u64::from(known.leader.is_none());
        let first = known.leader.get_or_insert_with(|| Arc::clone(quote));
        results.judge(rules::same_leader(term, first.node, quote.node), first, quote);
        known.judge_second_votes(term, false, results);
    }

    pub(super) fn voted(&mut self, term: u64, candidate: &str, quote: &Arc<Quote>, results: &mut Results) {
        let known = self.0.entry(term).or_default();
        let vote = Vote { candidate: candidate.to_owned(), quote: Arc::clone(quote) };
        match known.votes.iter_mut().find(|(first, _)| first.quote.node == quote.node) {
            None => known.votes.push((vote, None)),
            Some((first, _)) if first.candidate == candidate => {}
            Some((_, second @ None)) => *second = Some(vote),
            Some((_, Some(second))) if second.candidate == candidate => {}
            // At most one of the later votes is for the leader.
            Some((first, Some(_))) => results.judge(Err(two_votes(term, first, &vote)), &first.quote, quote),
        }
        known.judge_second_votes(term, false, results);
    }

    pub(super) fn finish(&mut self, results: &mut Results) {
        self.0.iter_mut().for_each(|(term, known)| known.judge_second_votes(*term, true, results));
    }
}

impl Term {
    fn judge_second_votes(&mut self, term: u64, is_over: bool, results: &mut Results) {
        for place in 0..self.votes.len() {
            let (first, Some(second)) = &self.votes[place] else { continue };
            let finding = two_votes(term, first, second);
            match self.is_for_leader(first, second).or(is_over.then_some(self.leader.is_some())) {
                None => continue,
                Some(true) => results.counts.votes_for_leaders.count(&|| finding.text()),
                Some(false) => results.judge(Err(finding), &first.quote, &second.quote),
            }
            self.votes[place].1 = None;
        }
    }

    /// Whether `second` is for another server that leads. `None` if the lines so far do not tell.
    fn is_for_leader(&self, first: &Vote, second: &Vote) -> Option<bool> {
        let leader = self.leader.as_ref()?.node;
        // A leader has voted for itself, so its vote has the name by which the others know it.
        match self.votes.iter().find(|(vote, _)| vote.quote.node == leader) {
            Some((own, _)) => Some(own.candidate == second.candidate),
            None if is_name_of(leader, &second.candidate) => Some(true),
            None => is_name_of(leader, &first.candidate).then_some(false),
        }
    }
}

/// The name of a node may be the path of its log file.
fn is_name_of(node: NodeId, candidate: &str) -> bool {
    let name = node.to_string();
    name == candidate
        || candidate.starts_with(char::is_alphabetic) && name.split(['/', '\\', '.']).any(|it| it == candidate)
}

fn two_votes(term: u64, first: &Vote, second: &Vote) -> Box<Finding> {
    let name = |vote: &Vote| crate::base::one_line(&format!("{:.80}", vote.candidate));
    Finding::SecondVoteByName { voter: first.quote.node, candidate: name(second), term, first: name(first) }.boxed()
}
