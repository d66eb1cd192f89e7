//! Runs the rules over the facts of one cluster, and keeps the first contradiction of each kind.

use std::collections::BTreeSet;

use super::causes;
use super::table::Focus;
use sim_engine::simulator::trace::fact_counts::FactCounts;
use sim_histories::raft_facts::logs::{Ambiguities, Cluster, InCluster, Order, Servers};
use sim_histories::raft_facts::{Checker, Contradiction};

const ELECTION_SAFETY: &str = "election_safety";

/// The first contradiction of each checker that an unknown form or order of lines may explain, with what decides it.
#[derive(Default)]
pub(super) struct Undecided(pub(super) Vec<(&'static str, String)>);

impl Undecided {
    pub(super) fn has(&self, checker: &str) -> bool {
        self.0.iter().any(|(known, _)| *known == checker)
    }

    pub(super) fn add(&mut self, checker: &'static str, text: String) {
        if !self.has(checker) {
            self.0.push((checker, text));
        }
    }
}

#[derive(Default)]
pub(super) struct Findings {
    /// Each with the number of terms or indexes that have one of its kind.
    pub(super) firsts: Vec<(Contradiction, u64)>,
    pub(super) undecided: Undecided,
    /// True if some wins or votes can be read only with `--all-lines`.
    pub(super) needs_all_lines: bool,
    pub(super) servers: Servers,
    pub(super) counts: FactCounts,
    /// Many lines may repeat one mistake.
    seen: BTreeSet<(usize, Focus)>,
}

impl Findings {
    /// `without` has the checkers that are switched off. `order` gets all statements too.
    pub(super) fn of(cluster: Cluster<'_>, without: &[&str], ambiguities: &Ambiguities, order: &mut Order) -> Self {
        let (mut findings, mut checker, mut ambiguities) =
            (Self::default(), cluster.checker(), ambiguities.in_cluster(cluster));
        let checks_wins = !without.contains(&ELECTION_SAFETY);
        order.begin_cluster();
        for mut statement in cluster.statements() {
            statement.give_to(&mut checker);
            findings.take(&mut checker, without, &ambiguities);
            findings.servers.add(&statement);
            order.add(&statement);
            if let Some(text) = ambiguities.of_win(&statement).filter(|_| checks_wins) {
                findings.undecided.add(ELECTION_SAFETY, text);
            }
        }
        checker.finish();
        checker.check_starts();
        findings.take(&mut checker, without, &ambiguities);
        for unread in &checker.results.unread {
            let rule = if unread.is_win { ELECTION_SAFETY } else { "one_vote" };
            if !without.contains(&rule) && !findings.undecided.has(rule) {
                findings.undecided.add(rule, causes::unread(unread));
                findings.needs_all_lines |= unread.needs_all_lines;
            }
        }
        Self { counts: checker.results.counts, ..findings }
    }

    fn take(&mut self, checker: &mut Checker, without: &[&str], ambiguities: &InCluster<'_>) {
        for contradiction in checker.results.contradictions.drain(..) {
            let (code, focus) = (contradiction.finding.code(), Focus::of(&contradiction.finding));
            if without.contains(&code.checker()) || self.seen.contains(&(code as usize, focus)) {
                continue;
            }
            let unknown_order = causes::unknown_order(&contradiction);
            let known = self.firsts.iter_mut().find(|(first, _)| first.finding.code() == code);
            if let Some((_, count)) = known.filter(|_| unknown_order.is_none()) {
                *count += 1;
            } else if let Some(text) = ambiguities.of(&contradiction).or(unknown_order) {
                self.undecided.add(code.checker(), text);
                continue;
            } else {
                self.firsts.push((contradiction, 1));
            }
            self.seen.insert((code as usize, focus));
        }
    }
}
