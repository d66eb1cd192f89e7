//! The table of a summary that says which properties were checked, and how much evidence each had.

use std::fmt::Write;

use super::tally::{Group, Tally};
use crate::analysis::report::active_checkers::ActiveCheckers;
use crate::command_line::numbers::{counted, grouped};
use sim_engine::base::{SCREEN_WIDTH, wrapped_within};
use sim_engine::simulator::checkers::rule_of;
use sim_engine::simulator::subject::SubjectInfo;
use sim_histories::raft_facts::RULES;

/// The column at which the evidence begins.
const INDENT: usize = 24;

/// A row of the table.
struct Property<'a> {
    checker: &'a str,
    /// The number of occasions on which the property could have failed. `None` if they were not counted.
    count: Option<u64>,
    /// What these occasions are.
    unit: String,
}

/// The table of the main properties, with its heading. Empty if it would have no row.
pub(super) fn text(subject: &SubjectInfo, tally: &Tally, checkers: &ActiveCheckers) -> String {
    table(properties(subject, tally, checkers), tally, checkers)
}

/// Like [`text`], with a row for each further property that is violated. A screen has no room for these.
pub(super) fn whole_text(subject: &SubjectInfo, tally: &Tally, checkers: &ActiveCheckers) -> String {
    let mut rows = properties(subject, tally, checkers);
    for Group { failure, .. } in tally.groups() {
        if rule_of(subject, failure).is_some() && rows.iter().all(|row| row.checker != failure.checker) {
            rows.push(Property { checker: &failure.checker, count: None, unit: String::new() });
        }
    }
    table(rows, tally, checkers)
}

fn table(properties: Vec<Property<'_>>, tally: &Tally, checkers: &ActiveCheckers) -> String {
    if properties.is_empty() {
        return String::new();
    }
    let heading = if checkers.is_raft {
        "Properties checked (the first five are Figure 3 of Raft's paper)"
    } else {
        "Properties checked"
    };
    let digits = properties.iter().filter_map(|row| row.count).map(|count| grouped(count).len()).max().unwrap_or(0);
    let mut text = format!("{heading}, and evidence:\n");
    for Property { checker, count, unit } in properties {
        let name = checker.replace('_', " ").replace("append only", "append-only");
        // The checkers of the unlisted runs are unknown.
        let failed = tally.failed(|failure| failure.checker == checker) - tally.unlisted;
        let evidence = match count {
            _ if failed > 0 => format!("VIOLATED in {}", counted(failed, "run")),
            _ if checkers.off.contains(&checker) => "NOT CHECKED: it is switched off".to_owned(),
            None => "not counted by the version that ran the shards".to_owned(),
            Some(0) => format!("NOT TESTED: no {unit}"),
            Some(count) if !checkers.lacks(checker).is_empty() => {
                format!("{:>digits$} {unit}; IN PART", grouped(count))
            }
            Some(count) => format!("{:>digits$} {unit}", grouped(count)),
        };
        let padding = evidence.len() - evidence.trim_start().len();
        let evidence = wrapped_within(evidence.trim_start(), INDENT + padding, SCREEN_WIDTH);
        let _ = writeln!(text, "  {name:<0$} {1:padding$}{evidence}", INDENT - 3, "");
    }
    text
}

fn properties(subject: &SubjectInfo, tally: &Tally, checkers: &ActiveCheckers) -> Vec<Property<'static>> {
    let (totals, evidence) = (&tally.report.totals, tally.report.totals.features.evidence);
    let mut rows = Vec::new();
    let mut add = |checker: &'static str, count: Option<u64>, unit: &str| {
        rows.push(Property { checker, count, unit: unit.to_owned() });
    };
    let is_listed = |checker| checkers.active.contains(&checker) || checkers.off.contains(&checker);
    let if_known = |count| (!tally.lacks_evidence).then_some(count);
    if checkers.is_raft {
        add("election_safety", Some(totals.elections), "terms with a leader");
        add("leader_append_only", if_known(evidence.leader_appends), "changes of a leader's log");
        add("log_matching", if_known(evidence.compared_entries), "entries compared between logs");
        add("leader_completeness", if_known(evidence.elections_after_commit), "leaders elected after a commit");
        add("state_machine_safety", if_known(evidence.compared_commits), "committed entries compared");
    } else if let Some(counts) = &totals.features.raft_facts {
        for rule in RULES.iter().filter(|rule| rule.is_active(counts)) {
            add(rule.checker, Some((rule.evidence)(counts)), rule.unit);
        }
    }
    if subject.options.shows_decided && !checkers.is_raft {
        add("decided", Some(totals.commits), "decided values");
    }
    let open = match totals.keys_left_open {
        0 => String::new(),
        count => format!("; runs or keys without a verdict: {}", grouped(count)),
    };
    if checkers.workloads.iter().any(Option::is_some) {
        let rules: Vec<_> =
            checkers.workloads.iter().map(|rules| rules.as_deref().unwrap_or("linearizability")).collect();
        add(
            "workload",
            if_known(evidence.answers),
            &format!("replies to clients, checked for {}{open}", rules.join("; or ")),
        );
    } else if is_listed("linearizability") && subject.has_clients {
        add("linearizability", if_known(evidence.answers), &format!("replies to clients{open}"));
    }
    if checkers.without_progress.is_none() && !subject.has_scripts {
        let idle = match totals.features.raft_facts.as_ref().map_or(0, |counts| counts.catch_ups) {
            0 => String::new(),
            count => format!("; runs that had to catch up when idle: {}", grouped(count)),
        };
        add("liveness", Some(totals.recoveries), &format!("runs that recovered after their faults{idle}"));
    }
    rows
}
