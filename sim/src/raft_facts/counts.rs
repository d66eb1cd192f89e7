//! Counts the facts, and says which rules they were enough for.

use serde::{Deserialize, Serialize};

use super::fact::{FORMS, Fact, Kind};
use super::reader::Patterns;
use crate::base::Role;

/// How often something has happened, and the first case.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Cases {
    count: u64,
    first: Option<String>,
}

impl Cases {
    pub(super) fn count(&mut self, case: &dyn Fn() -> String) {
        self.count += 1;
        self.first.get_or_insert_with(case);
    }

    fn add(&mut self, other: &Self) {
        self.count += other.count;
        self.first = self.first.take().or_else(|| other.first.clone());
    }
}

/// For one run, a campaign or some files. `--json` and checkpoints have these fields.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct FactCounts {
    pub(crate) facts: u64,
    /// Those that patterns have found.
    matched_facts: u64,
    /// The names of their kinds, in the order of their first occurrence.
    matched_kinds: Vec<String>,
    // The facts that have these fields.
    pub(super) votes: u64,
    appended_digests: u64,
    previous_terms: u64,
    last_indexes: u64,
    commits_in_terms: u64,
    committed_terms: u64,
    applied_digests: u64,
    // The occasions on which a rule could have failed.
    pub(super) terms_with_leader: u64,
    pub(super) compared_entries: u64,
    pub(super) leaders_after_commit: u64,
    pub(super) compared_commits: u64,
    /// Runs in which servers had to reach an applied entry without new requests.
    pub(crate) catch_ups: u64,
    pub(super) unreadable: Cases,
    pub(super) votes_for_leaders: Cases,
    /// Second votes in a term whose leader has no known id.
    pub(super) undecided_votes: Cases,
    /// Roles and votes without a name, in a source with several servers.
    pub(super) unattributed: Cases,
    /// Terms with two leaders, of which one was a sole voter that came back in an earlier term.
    pub(super) forgotten_leads: Cases,
}

type Count = fn(&FactCounts) -> u64;

pub(crate) struct Rule {
    pub(crate) checker: &'static str,
    pub(crate) evidence: Count,
    /// What the evidence counts.
    pub(crate) unit: &'static str,
    /// The facts that it reads, each as the line to print.
    inputs: &'static [(Count, &'static str)],
    /// False if each input switches on a part of it.
    needs_all: bool,
}

pub(crate) const RULES: [Rule; 5] = [
    Rule {
        checker: "election_safety",
        evidence: |all| all.terms_with_leader,
        unit: "terms with a leader",
        inputs: &[(|all| all.terms_with_leader, "leader term=T")],
        needs_all: true,
    },
    Rule {
        checker: "one_vote",
        evidence: |all| all.votes,
        unit: "votes",
        inputs: &[(|all| all.votes, "voted term=T for=ID")],
        needs_all: true,
    },
    Rule {
        checker: "log_matching",
        evidence: |all| all.compared_entries,
        unit: "entries compared between logs",
        inputs: &[(|all| all.appended_digests, APPENDED), (|all| all.previous_terms, APPENDED)],
        needs_all: false,
    },
    Rule {
        checker: "leader_completeness",
        evidence: |all| all.leaders_after_commit,
        unit: "last entries of leaders compared with commits",
        inputs: &[
            (|all| all.last_indexes, "leader term=T last_index=I last_term=L"),
            (|all| all.commits_in_terms, "committed index=I term=E in_term=T"),
        ],
        needs_all: true,
    },
    Rule {
        checker: "state_machine_safety",
        evidence: |all| all.compared_commits,
        unit: "committed entries compared",
        inputs: &[(|all| all.applied_digests, APPLIED), (|all| all.committed_terms + all.applied_digests, APPLIED)],
        needs_all: false,
    },
];
const APPENDED: &str = "appended index=I term=E previous_term=P digest=D";
const APPLIED: &str = "applied index=I term=E digest=D";

impl Rule {
    pub(crate) fn is_active(&self, counts: &FactCounts) -> bool {
        let present = self.inputs.iter().filter(|(count, _)| count(counts) > 0).count();
        present >= if self.needs_all { self.inputs.len() } else { 1 }
    }

    /// The lines that would switch on the rule, or the rest of it.
    pub(crate) fn missing_lines(&self, counts: &FactCounts) -> Vec<String> {
        let missing = self.inputs.iter().filter(|(count, _)| count(counts) == 0);
        let most = if self.needs_all { self.inputs.len() } else { 1 };
        missing.take(most).map(|(_, fact)| format!("raft-fact: {fact} :end")).collect()
    }
}

impl FactCounts {
    pub(super) fn count(&mut self, fact: &Fact) {
        let has = |field: Option<u64>| u64::from(field.is_some());
        self.facts += 1;
        if fact.is_matched {
            self.matched_facts += 1;
            FORMS.iter().filter(|form| form.kind == fact.kind).for_each(|form| self.add_matched_kind(form.name));
        }
        match fact.kind {
            Kind::Role(Role::Leader) => self.last_indexes += has(fact.last_index),
            Kind::Appended => {
                self.appended_digests += has(fact.digest);
                self.previous_terms += has(fact.previous_term);
            }
            Kind::Committed | Kind::Applied | Kind::Snapshot => {
                self.commits_in_terms += has(fact.in_term);
                self.committed_terms += has(fact.term);
                self.applied_digests += has(fact.digest);
            }
            _ => {}
        }
    }

    fn add_matched_kind(&mut self, name: &str) {
        if !self.has_matched(name) {
            self.matched_kinds.push(name.to_owned());
        }
    }

    fn has_matched(&self, kind: &str) -> bool {
        self.matched_kinds.iter().any(|known| known == kind)
    }

    pub(crate) fn add(&mut self, other: &Self) {
        other.matched_kinds.iter().for_each(|name| self.add_matched_kind(name));
        self.facts += other.facts;
        self.matched_facts += other.matched_facts;
        self.votes += other.votes;
        self.appended_digests += other.appended_digests;
        self.previous_terms += other.previous_terms;
        self.last_indexes += other.last_indexes;
        self.commits_in_terms += other.commits_in_terms;
        self.committed_terms += other.committed_terms;
        self.applied_digests += other.applied_digests;
        self.terms_with_leader += other.terms_with_leader;
        self.compared_entries += other.compared_entries;
        self.leaders_after_commit += other.leaders_after_commit;
        self.compared_commits += other.compared_commits;
        self.catch_ups += other.catch_ups;
        self.unreadable.add(&other.unreadable);
        self.votes_for_leaders.add(&other.votes_for_leaders);
        self.undecided_votes.add(&other.undecided_votes);
        self.unattributed.add(&other.unattributed);
        self.forgotten_leads.add(&other.forgotten_leads);
    }

    /// Says in which run the first cases were.
    pub(crate) fn name_seed(&mut self, seed: u64) {
        let Self { unreadable, votes_for_leaders, undecided_votes, unattributed, forgotten_leads, .. } = self;
        let all = [unreadable, votes_for_leaders, undecided_votes, unattributed, forgotten_leads];
        for first in all.into_iter().filter_map(|cases| cases.first.as_mut()) {
            *first += &format!(" (seed {seed:#x})");
        }
    }

    /// `None` if some rule could have failed, and the `patterns` were of use.
    pub(crate) fn why_untested(&self, patterns: &Patterns) -> Option<&'static str> {
        match self.facts {
            0 if self.has_unreadable() => Some("no fact of Raft could be read"),
            0 => Some("no line has stated a fact of Raft or matched a pattern"),
            _ if self.matched_facts == 0 && patterns.all.iter().any(|it| it.form.kind.is_fact()) => {
                Some("no line has matched a pattern for facts")
            }
            // Every Raft has leaders, so these are mistakes in its lines or in their pattern.
            _ if self.terms_with_leader == 0 && self.has_unreadable() => {
                Some("some facts of Raft cannot be read, and none of the others names a leader")
            }
            _ if self.terms_with_leader == 0 && self.unattributed.count > 0 => {
                Some("the lines are of several servers, and no line of a leader names its own")
            }
            _ if self.terms_with_leader == 0 && patterns.own_kinds.contains(&"leader") => {
                Some("no line has matched the pattern for leaders")
            }
            _ if self.catch_ups > 0 || RULES.iter().any(|rule| (rule.evidence)(self) > 0) => None,
            _ => Some("the facts of Raft have no leader, no vote, and no entry that two servers both report"),
        }
    }

    pub(crate) fn has_unreadable(&self) -> bool {
        self.unreadable.count > 0
    }

    /// The warning for the user's own `patterns` that have found no fact.
    pub(crate) fn idle_patterns(&self, patterns: &Patterns) -> Option<String> {
        let is_idle = |name: &&str| patterns.own_kinds.contains(name) && !self.has_matched(name);
        let idle: Vec<&str> =
            FORMS.iter().filter(|form| form.kind.is_fact()).map(|form| form.name).filter(is_idle).collect();
        (!idle.is_empty()).then(|| format!("no fact was found by the pattern for {}", idle.join(", ")))
    }

    /// Without final full stops.
    pub(crate) fn warnings(&self) -> Vec<String> {
        const HARMLESS: &str = "second votes that do not fail the run, since they may be for the leader of their term";
        const UNDECIDED: &str = "second votes that do not fail the run, since they may be for the leader of their term \
            (the field server=ID in that leader's line would decide it)";
        const UNATTRIBUTED: &str = "unattributed roles and votes, which have no server=ID although their source has \
            several servers";
        const FORGOTTEN: &str = "terms with two leaders that do not fail, since one of them may have been a sole voter \
            that crashed before its term was durable (if it lost its disk instead, this is a violation)";
        let all = [
            ("facts of Raft that cannot be read", &self.unreadable),
            (HARMLESS, &self.votes_for_leaders),
            (UNDECIDED, &self.undecided_votes),
            (UNATTRIBUTED, &self.unattributed),
            (FORGOTTEN, &self.forgotten_leads),
        ];
        let warning = |(what, Cases { count, first }): (&str, &Cases)| {
            Some(format!("{what}: {count}. The first: {}", first.as_ref()?))
        };
        all.into_iter().filter_map(warning).collect()
    }
}
