//! Counts the facts, and says which rules they were enough for.

use super::fact::{FORMS, Fact, Kind};
use super::reader::Patterns;
use sim_engine::base::{NodeId, Role, visible};
use sim_engine::simulator::trace::fact_counts::{Cases, FactCounts, add_name};

type Count = fn(&FactCounts) -> u64;

pub struct Rule {
    pub checker: &'static str,
    pub evidence: Count,
    /// What the evidence counts.
    pub unit: &'static str,
    /// The facts that it reads, each as the line to print.
    inputs: &'static [(Count, &'static str)],
    /// False if each input switches on a part of it.
    needs_all: bool,
}

pub const RULES: [Rule; 5] = [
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
    pub fn is_active(&self, counts: &FactCounts) -> bool {
        let present = self.inputs.iter().filter(|(count, _)| count(counts) > 0).count();
        present >= if self.needs_all { self.inputs.len() } else { 1 }
    }

    /// The lines that would switch on the rule, or the rest of it.
    pub fn missing_lines(&self, counts: &FactCounts) -> Vec<String> {
        let missing = self.inputs.iter().filter(|(count, _)| count(counts) == 0);
        let most = if self.needs_all { self.inputs.len() } else { 1 };
        missing.take(most).map(|(_, fact)| format!("raft-fact: {fact} :end")).collect()
    }
}

/// Called for all that a reader finds. `host` has printed it, unless it is from a file.
pub(super) fn count(counts: &mut FactCounts, fact: &Fact, host: Option<NodeId>) {
    if fact.is_matched || fact.own_patterns != 0 {
        *counts.matched_patterns.get_or_insert(0) |= fact.own_patterns;
    }
    if let Kind::Unended(name) = fact.kind {
        counts.add_unended(name, 1);
    }
    if !fact.kind.is_fact() {
        return;
    }
    counts.facts += 1;
    counts.matched_facts += u64::from(fact.is_matched);
    counts.stating_hosts |= host.map_or(0, |host| 1 << host.index());
    if let Some(form) = FORMS.iter().find(|form| form.kind == fact.kind) {
        add_name(&mut counts.kinds, form.name);
        if fact.is_matched {
            add_name(&mut counts.matched_kinds, form.name);
        }
    }
    let has = |field: Option<u64>| u64::from(field.is_some());
    match fact.kind {
        Kind::Role(Role::Leader) => counts.last_indexes += has(fact.last_index),
        Kind::Appended => {
            counts.appended_digests += has(fact.digest);
            counts.previous_terms += has(fact.previous_term);
        }
        Kind::Committed | Kind::Applied | Kind::Snapshot => {
            counts.commits_in_terms += has(fact.in_term);
            counts.committed_terms += has(fact.term);
            counts.applied_digests += has(fact.digest);
        }
        _ => {}
    }
}

impl Patterns {
    /// `None` if some rule could have failed, and these patterns were of use.
    pub fn why_untested(&self, counts: &FactCounts) -> Option<&'static str> {
        match counts.facts {
            0 if counts.has_unreadable() => Some("no fact of Raft could be read"),
            0 => Some("no line has stated a fact of Raft or matched a pattern"),
            _ if counts.matched_facts == 0 && self.all.iter().any(|it| it.form.kind.is_fact()) => {
                Some("no line has matched a pattern for facts")
            }
            // Every Raft has leaders, so these are mistakes in its lines or in their pattern.
            _ if counts.terms_with_leader == 0 && counts.has_unreadable() => {
                Some("some facts of Raft cannot be read, and none of the others names a leader")
            }
            _ if counts.terms_with_leader == 0 && counts.unattributed.count > 0 => {
                Some("the lines are of several servers, and no line of a leader names its own")
            }
            _ if counts.terms_with_leader == 0 && self.has_own(Kind::Role(Role::Leader)) => {
                Some("no line has matched the pattern for leaders")
            }
            _ if counts.catch_ups > 0 || RULES.iter().any(|rule| (rule.evidence)(counts) > 0) => None,
            _ => Some("the facts of Raft have no leader, no vote, and no entry that two servers both report"),
        }
    }

    /// Why the rules have not seen all that the lines say, each with what to change. Without final full stops.
    pub fn gaps(&self, counts: &FactCounts) -> Vec<String> {
        let mut all = Vec::new();
        if let Cases { count, first: Some(first) } = &counts.malformed {
            all.push(format!(
                "malformed facts, which were not checked: {count}. Correct their lines or their pattern. The first: \
                 {first}"
            ));
        }
        // A cut hits single lines, and not each line of a kind.
        let unended = counts.unended.iter().filter(|(name, count)| *count > 1 && !counts.has_kind(name));
        all.extend(unended.map(|(name, _)| format!("no fact `{name}` was checked. End each with ` :end`")));
        if counts.unattributed.count > 0 {
            let text = "some wins or votes may be of any server of their source, so they were not compared. Add \
                server=ID to them, write a pattern of the kind `server`, or give each server a log of its own";
            all.push(text.to_owned());
        }
        if counts.undecided_votes.count > 0 {
            let text = "some second votes may be for a server that does not lead. Add server=ID to the fact `leader`";
            all.push(text.to_owned());
        }
        // A correct cluster may never need the first two. Without the others, more lines are compared and not fewer.
        let may_be_idle = |kind| matches!(kind, Kind::Snapshot | Kind::Handover | Kind::Cluster | Kind::NewCluster);
        let matched = counts.matched_patterns.unwrap_or(if counts.matched_facts == 0 { 0 } else { u64::MAX });
        let idle = self.own.iter().filter(|own| matched & own.bit == 0 && !may_be_idle(own.form.kind));
        all.extend(idle.map(|own| {
            let (name, text) = (own.form.name, visible(&format!("{:.200}", own.text)));
            format!("nothing was found by the pattern for {name}, `{text}`. Correct it, or leave it out")
        }));
        all
    }
}
