//! Notices where the lines of a server go backwards. One such step is a restart or a late line. If most steps are such,
//! the lines are in reverse order.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::{Cluster, Statement};
use crate::raft_facts::{Fact, Kind};
use sim_engine::base::Role;
use sim_engine::simulator::trace::quotes::Quote;

/// A line at which a term falls, with the terms before and after.
pub type Fall = (Arc<Quote>, u64, u64);

/// Gets the statements of one cluster after the other.
#[derive(Default)]
pub struct Order {
    /// By the number of the source.
    steps: BTreeMap<usize, Steps>,
    /// The counters of the current cluster, by source, server and group.
    latest: BTreeMap<(usize, Option<usize>, Counter, Option<String>), u64>,
    /// The last term of each source, if that was a step backwards.
    fallen: BTreeMap<usize, u64>,
    /// The first of any server. Libraries log terms that are not durable, so their lines do not count.
    pub fall: Option<Fall>,
}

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
    /// The term of a role that the user has stated. It is only for [`Order::fall`].
    StatedTerm,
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
        // A library logs its commit index only at a start, and need not have stored the latest one.
        Kind::Committed if !fact.is_of_library => [with(Counter::Committed, fact.index), None],
        Kind::Applied => [with(Counter::Applied, fact.index), None],
        _ => [None, None],
    }
}

impl Order {
    pub fn begin_cluster(&mut self) {
        self.latest.clear();
        self.fallen.clear();
    }

    pub fn add(&mut self, Statement { fact, quote, .. }: &Statement) {
        let (Ok(fact), speaker) = (fact, &quote.speaker) else { return };
        let key = |counter| {
            (speaker.source, speaker.server.filter(|_| counter != Counter::Wins), counter, fact.group.clone())
        };
        let new = || Steps { source: speaker.source_name(), ..Steps::default() };
        let forgotten: &[Counter] = match fact.kind {
            Kind::Started => &[Counter::Committed, Counter::Applied],
            Kind::Wiped => &[Counter::Term, Counter::Campaign, Counter::Appended, Counter::StatedTerm],
            _ => &[],
        };
        forgotten.iter().for_each(|counter| _ = self.latest.remove(&key(*counter)));
        if fact.kind == Kind::Wiped {
            // The line that tells of the wipe may come after the first role, whose step backwards it explains.
            self.steps.entry(speaker.source).or_insert_with(new).of_one_server[0] += 1;
        }
        // A library logs its role before its start. So that step is a matter for the rules about starts.
        if fact.kind == Kind::Loaded && self.fallen.remove(&speaker.source).is_some_and(|it| Some(it) == fact.term) {
            self.steps.entry(speaker.source).or_insert_with(new).of_one_server[1] -= 1;
        }
        for &(counter, value) in counters(fact).iter().flatten() {
            if let Some(before) = self.latest.insert(key(counter), value).filter(|before| *before != value) {
                let Steps { of_one_server, between_winners, .. } = self.steps.entry(speaker.source).or_insert_with(new);
                let steps = if counter == Counter::Wins { between_winners } else { of_one_server };
                steps[usize::from(value < before)] += 1;
                if counter == Counter::Term && value < before {
                    self.fallen.insert(speaker.source, value);
                } else {
                    self.fallen.remove(&speaker.source);
                }
            }
        }
        let is_stated_role = !fact.is_of_library && matches!(fact.kind, Kind::Role(_)) && speaker.server.is_some();
        if let Some(term) = fact.own_term().filter(|_| is_stated_role && self.fall.is_none()) {
            let before = self.latest.insert(key(Counter::StatedTerm), term).filter(|before| term < *before);
            self.fall = before.map(|before| (Arc::clone(quote), before, term));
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
        self.steps.values().find(is_reversed).map(|steps| steps.source.as_str())
    }
}

/// The first one of the server of `line`.
pub fn first_fall(cluster: Cluster<'_>, line: &Statement) -> Option<Fall> {
    let (own, group, mut before) = (&line.quote.speaker, &line.fact.as_ref().ok()?.group, 0);
    let is_own = |it: &Statement| (it.quote.speaker.source, it.quote.speaker.server) == (own.source, own.server);
    cluster.completed().filter(is_own).find_map(|Statement { fact, quote, .. }| {
        let fact = fact.ok().filter(|fact| fact.group == *group && own.server.is_some())?;
        let term = fact.term.filter(|_| fact.index.is_none())?;
        let before = std::mem::replace(&mut before, term);
        (term < before).then_some((quote, before, term))
    })
}
