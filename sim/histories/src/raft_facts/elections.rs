//! A term has one leader (Figure 3), and a server has one vote in it (§5.2).
//!
//! A second vote for the leader that the term already has can elect nobody, and some correct Rafts send it. The
//! leader's line may be late, so a second vote is judged once the leader is known, or else at the end. The lines of one
//! source are in order, so there a second vote before the win always fails.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::results::{Doubt, Results};
use sim_engine::base::{Names, NodeId, visible};
use sim_engine::model::findings::Finding;
use sim_engine::simulator::trace::quotes::Quote;

/// A line that names a server: a vote for it, or a follower's word that it leads.
#[derive(Clone, Debug)]
struct Mention {
    name: String,
    quote: Arc<Quote>,
}

impl Mention {
    fn new(name: &str, quote: &Arc<Quote>) -> Self {
        Self { name: name.to_owned(), quote: Arc::clone(quote) }
    }

    fn shown(&self) -> String {
        visible(&format!("{:.80}", self.name))
    }
}

#[derive(Clone, Debug, Default)]
struct Term {
    /// The first win, or the first that is attributed to a server.
    leader: Option<Arc<Quote>>,
    is_counted: bool,
    /// The leader that followers have named first.
    named: Option<Mention>,
    /// True once that name has been compared with the leader's own.
    is_compared: bool,
    /// The first vote of each server, by its number, and its second one.
    votes: BTreeMap<usize, (Mention, Option<Mention>)>,
    /// The servers whose second vote is not judged yet.
    open: Vec<usize>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Elections(BTreeMap<u64, Term>);

impl Elections {
    /// `is_evidence` says that another line about the leader could fail.
    fn with_leader(&mut self, term: u64, is_evidence: bool, results: &mut Results) -> &mut Term {
        let known = self.0.entry(term).or_default();
        results.counts.terms_with_leader += u64::from(is_evidence && !known.is_counted);
        known.is_counted |= is_evidence;
        known
    }

    pub(super) fn leads(&mut self, term: u64, quote: &Arc<Quote>, doubt: Option<Doubt>, results: &mut Results) {
        let is_only_source = quote.speaker.sources.as_ref().is_some_and(|all| all.len() == 1);
        let known = self.with_leader(term, quote.speaker.server.is_some() || !is_only_source, results);
        match &known.leader {
            Some(first) if first.is_other_win_than(quote) => two_leaders(term, [first, quote], doubt, results),
            Some(first) if first.speaker.server.is_some() => {}
            _ => {
                known.leader = Some(Arc::clone(quote));
                known.judge(term, false, results);
            }
        }
    }

    /// Called for a `win` in the order of its source, before [`leads`](Self::leads). A second vote that precedes it
    /// there may have caused it.
    pub(super) fn reject_early_votes(&mut self, term: u64, win: &Quote, results: &mut Results) {
        let Some(Term { leader: None, votes, open, .. }) = self.0.get_mut(&term) else { return };
        open.retain(|voter| match votes.get(voter) {
            Some((first, Some(second))) if second.quote.speaker.source == win.speaker.source => {
                let finding = |_, voter| two_votes(voter, term, first, second);
                results.add([&first.quote, &second.quote], Some(Doubt::LateWin), &finding);
                false
            }
            _ => true,
        });
    }

    /// The name for which the leader of `term` has voted.
    pub(super) fn own_vote(&self, term: u64) -> Option<&str> {
        self.0.get(&term)?.own_vote()
    }

    /// A line by which another server than that of `win` leads `term`.
    pub(super) fn rival_of(&self, term: u64, win: &Quote) -> Option<&Quote> {
        let known = self.0.get(&term)?;
        let named = known.named.as_ref().filter(|it| win.speaker.name().is_some_and(|own| own != it.name));
        known.leader.as_deref().filter(|it| it.is_other_win_than(win)).or(named.map(|it| &*it.quote))
    }

    pub(super) fn names_leader(&mut self, term: u64, name: &str, quote: &Arc<Quote>, results: &mut Results) {
        let (known, mention) = (self.with_leader(term, true, results), Mention::new(name, quote));
        match &known.named {
            Some(first) if first.name != name => other_leader(term, first, &mention, results),
            Some(_) => {}
            None => {
                known.named = Some(mention);
                known.judge(term, false, results);
            }
        }
    }

    pub(super) fn voted(&mut self, term: u64, candidate: &str, quote: &Arc<Quote>, results: &mut Results) {
        let Some(voter) = quote.speaker.server else { return };
        results.counts.votes += 1;
        let (known, vote) = (self.0.entry(term).or_default(), Mention::new(candidate, quote));
        match known.votes.get_mut(&voter) {
            None => {
                known.votes.insert(voter, (vote, None));
                if known.leader.as_ref().is_some_and(|leader| leader.speaker.server == Some(voter)) {
                    known.judge(term, false, results);
                }
            }
            Some((first, _)) if first.name == candidate => {}
            Some((_, second @ None)) => {
                *second = Some(vote);
                if !known.judge_second_vote(term, voter, false, results) {
                    known.open.push(voter);
                }
            }
            Some((_, Some(second))) if second.name == candidate => {}
            // At most one of the later votes is for the leader.
            Some((first, Some(_))) => {
                results.add([&first.quote, quote], None, &|_, it| two_votes(it, term, first, &vote));
            }
        }
    }

    /// Called when `voter` has lost its disk. It may vote again in each term.
    pub(super) fn forget_votes(&mut self, voter: usize) {
        for known in self.0.values_mut() {
            known.votes.remove(&voter);
            known.open.retain(|open| *open != voter);
        }
    }

    pub(super) fn finish(&mut self, results: &mut Results) {
        self.0.iter_mut().for_each(|(term, known)| known.judge(*term, true, results));
    }
}

impl Term {
    /// Judges what has waited for the leader or for its name.
    fn judge(&mut self, term: u64, is_over: bool, results: &mut Results) {
        if let (Some(leader), Some(named), false) = (&self.leader, &self.named, self.is_compared)
            && let Some(name) = leader.speaker.name().or(self.own_vote())
        {
            if name != named.name {
                other_leader(term, &Mention::new(name, leader), named, results);
            }
            self.is_compared = true;
        }
        let mut open = std::mem::take(&mut self.open);
        open.retain(|voter| !self.judge_second_vote(term, *voter, is_over, results));
        self.open = open;
    }

    /// A leader has voted for itself, so its vote has the name by which the others know it.
    fn own_vote(&self) -> Option<&str> {
        Some(&self.votes.get(&self.leader.as_ref()?.speaker.server?)?.0.name)
    }

    /// Returns false if the lines so far do not tell whether the vote is for another server that leads.
    fn judge_second_vote(&self, term: u64, voter: usize, is_over: bool, results: &mut Results) -> bool {
        let Some((first, Some(second))) = self.votes.get(&voter) else { return true };
        let leader = self.leader.as_ref().map(|quote| &quote.speaker);
        let is_named = self.named.as_ref().is_some_and(|named| named.name == second.name);
        let described = || {
            let _names = Names::new(vec![first.quote.speaker.shown()]).enter();
            two_votes(NodeId(0), term, first, second).text()
        };
        let doubt = match (self.own_vote(), leader) {
            (Some(own), _) if own != second.name => None,
            (None, Some(leader)) if leader.is_stated && leader.name().is_some_and(|own| own != second.name) => None,
            (own, _) if own.is_some() || is_named || leader.is_some_and(|it| it.is_called(&second.name)) => {
                if first.quote.speaker.source == second.quote.speaker.source {
                    results.counts.votes_for_leaders.count(&described);
                    return true;
                }
                // The vote for the leader may be the first one.
                Some(Doubt::OrderOfFiles)
            }
            (_, Some(leader)) if leader.is_called(&first.name) => leader.name().is_none().then_some(Doubt::GuessedId),
            _ if !is_over => return false,
            (_, None) => self.named.is_none().then_some(Doubt::LostLeader),
            (_, Some(_)) => {
                results.counts.undecided_votes.count(&described);
                return true;
            }
        };
        results.add([&first.quote, &second.quote], doubt, &|_, voter| two_votes(voter, term, first, second));
        true
    }
}

fn two_leaders(term: u64, quotes: [&Arc<Quote>; 2], doubt: Option<Doubt>, results: &mut Results) {
    let [one, other] = quotes.map(|quote| &quote.speaker);
    let doubt = if one.shares_a_name_with(other) { Some(Doubt::LoggedTwice) } else { doubt };
    results.add(quotes, doubt, &|first, second| match first == second {
        true => Finding::TwoLeadersOnHost { term, first: one.shown(), second: other.shown(), node: first },
        false => Finding::TwoLeaders { term, first, second },
    });
}

fn other_leader(term: u64, first: &Mention, second: &Mention, results: &mut Results) {
    let finding =
        |node, other| Finding::NamesOtherLeader { term, first: first.shown(), node, second: second.shown(), other };
    results.add([&first.quote, &second.quote], None, &finding);
}

fn two_votes(voter: NodeId, term: u64, first: &Mention, second: &Mention) -> Finding {
    Finding::SecondVoteByName { voter, candidate: second.shown(), term, first: first.shown() }
}
