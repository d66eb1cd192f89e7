//! Notices where the lines of a server go backwards. One such step is a restart or a late line. If most steps are such,
//! the lines are in reverse order.

use std::collections::BTreeMap;

use super::{Cluster, Statement};
use crate::raft_facts::{Fact, Kind};
use sim_engine::base::Role;
use sim_engine::simulator::trace::quotes::Quote;

/// By the number of the source.
#[derive(Default)]
pub struct Order(BTreeMap<usize, Steps>);

/// Each pair has the steps forwards and backwards.
#[derive(Default)]
struct Steps {
    source: String,
    of_one_server: [u64; 2],
    between_winners: [u64; 2],
}

/// Something that rises in the lines of a source.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Counter {
    /// The terms that any of its servers has won. The others are those of one server.
    Wins,
    Term,
    /// Twice the term of a candidate, and one more once it has won.
    Campaign,
    Appended,
    Committed,
    Applied,
}

/// The counters that `fact` moves, each with its new value.
fn counters(fact: &Fact) -> [Option<(Counter, u64)>; 2] {
    let with = |counter, value: Option<u64>| value.map(|value| (counter, value));
    let campaign = |has_won: bool| with(Counter::Campaign, fact.term.map(|term| term << 1 | u64::from(has_won)));
    match fact.kind {
        Kind::Role(Role::Candidate) => [with(Counter::Term, fact.term), campaign(false)],
        Kind::Role(Role::Leader) => [with(Counter::Wins, fact.term), campaign(true)],
        Kind::Role(_) | Kind::Voted | Kind::NamesLeader => [with(Counter::Term, fact.term), None],
        Kind::Appended => [with(Counter::Appended, fact.index), None],
        Kind::Committed => [with(Counter::Committed, fact.index), None],
        Kind::Applied => [with(Counter::Applied, fact.index), None],
        _ => [None, None],
    }
}

impl Order {
    pub fn add(&mut self, cluster: &Cluster) {
        let mut latest = BTreeMap::new();
        for Statement { fact, quote, .. } in &cluster.statements {
            let (Ok(fact), speaker) = (fact, &quote.speaker) else { continue };
            for (counter, value) in counters(fact).into_iter().flatten() {
                let key = (speaker.source, speaker.server.filter(|_| counter != Counter::Wins), counter, &fact.group);
                if let Some(before) = latest.insert(key, value).filter(|before| *before != value) {
                    let new = || Steps { source: speaker.source_name(), ..Steps::default() };
                    let Steps { of_one_server, between_winners, .. } = self.0.entry(speaker.source).or_insert_with(new);
                    let steps = if counter == Counter::Wins { between_winners } else { of_one_server };
                    steps[usize::from(value < before)] += 1;
                }
            }
        }
    }

    /// The name of the first source whose lines seem to be in reverse order.
    ///
    /// The terms of winners also fall in a file that has one server's log after another. So they count only if
    /// `order_matters` to some rule.
    pub fn reversed(&self, order_matters: bool) -> Option<&str> {
        let is_reversed = |steps: &&Steps| {
            let count = |way: usize| steps.of_one_server[way] + u64::from(order_matters) * steps.between_winners[way];
            count(1) > count(0)
        };
        self.0.values().find(is_reversed).map(|steps| steps.source.as_str())
    }
}

/// The first line at which the term of any server falls, with the terms before and after. Libraries log terms that are
/// not durable, so their lines do not count.
pub fn first_fall_of_any(cluster: &Cluster) -> Option<(&Quote, u64, u64)> {
    let mut terms = BTreeMap::new();
    cluster.statements.iter().find_map(|Statement { fact, quote, .. }| {
        let fact = fact.as_ref().ok().filter(|fact| !fact.is_of_library && matches!(fact.kind, Kind::Role(_)))?;
        let term = fact.own_term()?;
        let before = terms.insert((quote.speaker.source, quote.speaker.server?, &fact.group), term)?;
        (term < before).then_some((&**quote, before, term))
    })
}

/// The first line at which the term of the server of `line` falls, with the terms before and after.
pub fn first_fall<'a>(cluster: &'a Cluster, line: &Statement) -> Option<(&'a Quote, u64, u64)> {
    let (own, group, mut before) = (&line.quote.speaker, &line.fact.as_ref().ok()?.group, 0);
    let is_own = |it: &&Statement| (it.quote.speaker.source, it.quote.speaker.server) == (own.source, own.server);
    cluster.statements.iter().filter(is_own).find_map(|Statement { fact, quote, .. }| {
        let fact = fact.as_ref().ok().filter(|fact| fact.group == *group && own.server.is_some())?;
        let term = fact.term.filter(|_| fact.index.is_none())?;
        let before = std::mem::replace(&mut before, term);
        (term < before).then_some((&**quote, before, term))
    })
}
