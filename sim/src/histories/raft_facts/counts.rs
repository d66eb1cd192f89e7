//! Counts the facts, and says which rules they were enough for.

use serde::{Deserialize, Serialize};

use super::fact::{FORMS, Fact, Kind};
use super::reader::Patterns;
use crate::base::{NodeId, Role, visible};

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
    /// The [bits](super::reader::Own::bit) of the user's patterns that have found something. `None` if no pattern has,
    /// and in the shards of early versions.
    #[serde(skip_serializing_if = "Option::is_none")]
    matched_patterns: Option<u64>,
    /// The names of the kinds of all facts.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    kinds: Vec<String>,
    /// The names of the kinds of [unended](Kind::Unended) facts, each with their number.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    unended: Vec<(String, u64)>,
    /// A bit for each host that has stated a fact.
    #[serde(skip_serializing_if = "is_zero")]
    stating_hosts: u64,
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
    /// Those of the unreadable facts that no cut explains.
    pub(super) malformed: Cases,
    pub(super) votes_for_leaders: Cases,
    /// Second votes in a term whose leader has no known id.
    pub(super) undecided_votes: Cases,
    /// Roles and votes without a name, in a source with several servers.
    pub(super) unattributed: Cases,
    /// Terms with two leaders, of which one was a sole voter that came back in an earlier term.
    pub(super) forgotten_leads: Cases,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
fn is_zero(bits: &u64) -> bool {
    *bits == 0
}

fn add_name(all: &mut Vec<String>, name: &str) {
    if !all.iter().any(|known| known == name) {
        all.push(name.to_owned());
    }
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
    /// Called for all that a reader finds. `host` has printed it, unless it is from a file.
    pub(super) fn count(&mut self, fact: &Fact, host: Option<NodeId>) {
        if fact.is_matched || fact.own_patterns != 0 {
            *self.matched_patterns.get_or_insert(0) |= fact.own_patterns;
        }
        if let Kind::Unended(name) = fact.kind {
            self.add_unended(name, 1);
        }
        if !fact.kind.is_fact() {
            return;
        }
        self.facts += 1;
        self.matched_facts += u64::from(fact.is_matched);
        self.stating_hosts |= host.map_or(0, |host| 1 << host.index());
        if let Some(form) = FORMS.iter().find(|form| form.kind == fact.kind) {
            add_name(&mut self.kinds, form.name);
            if fact.is_matched {
                add_name(&mut self.matched_kinds, form.name);
            }
        }
        let has = |field: Option<u64>| u64::from(field.is_some());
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

    fn add_unended(&mut self, name: &str, count: u64) {
        match self.unended.iter_mut().find(|(known, _)| known == name) {
            Some((_, known)) => *known += count,
            None => self.unended.push((name.to_owned(), count)),
        }
    }

    fn has_kind(&self, name: &str) -> bool {
        self.kinds.iter().any(|known| known == name)
    }

    pub(crate) fn add(&mut self, other: &Self) {
        other.matched_kinds.iter().for_each(|name| add_name(&mut self.matched_kinds, name));
        other.kinds.iter().for_each(|name| add_name(&mut self.kinds, name));
        other.unended.iter().for_each(|(name, count)| self.add_unended(name, *count));
        other.matched_patterns.inspect(|bits| *self.matched_patterns.get_or_insert(0) |= bits);
        self.stating_hosts |= other.stating_hosts;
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
        self.malformed.add(&other.malformed);
        self.votes_for_leaders.add(&other.votes_for_leaders);
        self.undecided_votes.add(&other.undecided_votes);
        self.unattributed.add(&other.unattributed);
        self.forgotten_leads.add(&other.forgotten_leads);
    }

    /// Says in which run the first cases were.
    pub(crate) fn name_seed(&mut self, seed: u64) {
        let Self { unreadable, malformed, votes_for_leaders, undecided_votes, unattributed, forgotten_leads, .. } =
            self;
        let all = [unreadable, malformed, votes_for_leaders, undecided_votes, unattributed, forgotten_leads];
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
            _ if self.terms_with_leader == 0 && patterns.has_own(Kind::Role(Role::Leader)) => {
                Some("no line has matched the pattern for leaders")
            }
            _ if self.catch_ups > 0 || RULES.iter().any(|rule| (rule.evidence)(self) > 0) => None,
            _ => Some("the facts of Raft have no leader, no vote, and no entry that two servers both report"),
        }
    }

    pub(crate) fn has_unreadable(&self) -> bool {
        self.unreadable.count > 0
    }

    /// True if a server has voted for a leader after its vote for another candidate.
    pub(crate) fn has_second_votes(&self) -> bool {
        self.votes_for_leaders.count + self.undecided_votes.count > 0
    }

    /// Why the rules have not seen all that the lines say, each with what to change. Without final full stops.
    pub(crate) fn gaps(&self, patterns: &Patterns) -> Vec<String> {
        let mut all = Vec::new();
        if let Cases { count, first: Some(first) } = &self.malformed {
            all.push(format!(
                "malformed facts, which were not checked: {count}. Correct their lines or their pattern. The first: \
                 {first}"
            ));
        }
        // A cut hits single lines, and not each line of a kind.
        let unended = self.unended.iter().filter(|(name, count)| *count > 1 && !self.has_kind(name));
        all.extend(unended.map(|(name, _)| format!("no fact `{name}` was checked. End each with ` :end`")));
        if self.unattributed.count > 0 {
            let text = "some wins or votes may be of any server of their source, so they were not compared. Add \
                server=ID to them, write a pattern of the kind `server`, or give each server a log of its own";
            all.push(text.to_owned());
        }
        if self.undecided_votes.count > 0 {
            let text = "some second votes may be for a server that does not lead. Add server=ID to the fact `leader`";
            all.push(text.to_owned());
        }
        // A correct cluster may never need the first two. Without the others, more lines are compared and not fewer.
        let may_be_idle = |kind| matches!(kind, Kind::Snapshot | Kind::Handover | Kind::Cluster | Kind::NewCluster);
        let matched = self.matched_patterns.unwrap_or(if self.matched_facts == 0 { 0 } else { u64::MAX });
        let idle = patterns.own.iter().filter(|own| matched & own.bit == 0 && !may_be_idle(own.form.kind));
        all.extend(idle.map(|own| {
            let (name, text) = (own.form.name, visible(&format!("{:.200}", own.text)));
            format!("nothing was found by the pattern for {name}, `{text}`. Correct it, or leave it out")
        }));
        all
    }

    /// The hosts that have stated no fact, although others with the same role have. `roles` has the hosts of each.
    pub(crate) fn silent_in(&self, roles: &[Vec<NodeId>]) -> Vec<NodeId> {
        // A correct server may never campaign or lead, and may never need a snapshot.
        if !["follower", "voted", "appended", "committed", "applied"].iter().any(|name| self.has_kind(name)) {
            return Vec::new();
        }
        let has_stated = |host: NodeId| self.stating_hosts & (1 << host.index()) != 0;
        // A host may have several roles, and any of them may have stated its facts.
        let has_roles_of = |host, other| roles.iter().all(|hosts| hosts.contains(&host) || !hosts.contains(&other));
        let hosts = || (0..u64::BITS as u8).map(NodeId).filter(|host| roles.iter().any(|all| all.contains(host)));
        let is_due = |host| hosts().any(|other| has_stated(other) && has_roles_of(host, other));
        hosts().filter(|host| !has_stated(*host) && is_due(*host)).collect()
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
