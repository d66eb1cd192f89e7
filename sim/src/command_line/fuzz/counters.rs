//! The rows of a summary that count what the runs have met: in sums, or with `--verbose` one by one.

use super::report::Reporter;
use super::summary::row;
use super::tally::Tally;
use crate::analysis::report::active_checkers::ActiveCheckers;
use crate::analysis::run::campaign::Mark;
use crate::analysis::run::{AnyScenario, CampaignReport};
use crate::command_line::numbers::{average, counted, grouped, per_second, readable};
use sim_engine::model::plan::{Family, FaultClass, FaultCounts};
use sim_engine::simulator::subject::SubjectInfo;
use sim_engine::simulator::trace::Totals;
use sim_engine::simulator::trace::requests::{RequestTotals, Successes, WorkloadRequests};

/// The counters that are no fault class, coverage goal or rare state, and what each counts. `list` prints them.
pub(in crate::command_line) const DEFINITIONS: &[(&str, &str)] = &[
    ("election safety", "terms in which a node became leader"),
    ("leader append-only", "steps in which a node that was leader already changed the length of its log"),
    ("log matching", "entries that a node got for the first time, and that another log had had"),
    ("leader completeness", "leaders that were elected after the first commit of their run"),
    ("state machine safety", "entries that a node committed for the first time, after another node"),
    ("linearizability", "requests of clients that were carried out and answered; the same for a workload"),
    ("events", "steps of the simulator: a message arrives, a timer fires, a write completes, or a fault begins"),
    ("elections", "terms in which a node became leader"),
    ("commits", "commands of clients that were committed, or values that were decided"),
    ("recoveries", "runs in which the cluster made progress after the faults; the evidence for liveness"),
    ("histories", "operations of clients that were checked together, with or without an answer"),
    ("states", "abstract states: a few facts about the whole cluster, without node ids or numbers"),
    ("trace hash", "a hash of all events of all runs; the same code and seeds give the same hash"),
];

/// The width of a name with its count, if a row has two.
const COLUMN: usize = 31;

/// The families of faults and their names, in the order of the summary.
const FAMILIES: [(Family, &str); 7] = [
    (Family::Crashes, "crashes"),
    (Family::Partitions, "partitions"),
    (Family::Pauses, "pauses"),
    (Family::Messages, "message faults"),
    (Family::Connections, "connection faults"),
    (Family::Disks, "disk faults"),
    (Family::Clocks, "clock faults"),
];

/// The name of the family whose sum has the faults of this class. `None` if they are counted in another class too.
pub(in crate::command_line) fn family_of(class: FaultClass) -> Option<&'static str> {
    FAMILIES.iter().find(|(family, _)| class.family() == Some(*family)).map(|(_, name)| *name)
}

/// How many faults of each class took effect: of those that the scenario names, and of all others that a run has had.
pub(super) fn fault_counts(scenario: &AnyScenario, faults: &FaultCounts) -> Vec<(FaultClass, u64)> {
    let others = FaultClass::ALL.iter().filter(|class| faults[**class] > 0 && !scenario.faults.contains(class));
    scenario.faults.iter().chain(others).map(|class| (*class, faults[*class])).collect()
}

/// The sums of the [`fault_counts`] by family, each with its classes that the scenario does not name.
fn families(scenario: &AnyScenario, faults: &FaultCounts) -> String {
    // Other subjects count each kill as a crash too. Real servers do not, so their kills are added here.
    let counted_as = |class| match class {
        FaultClass::ProcessCrash if scenario.subject().platform.has_kernel => FaultClass::Crash,
        _ => class,
    };
    let counts = fault_counts(scenario, faults);
    let item = |name: &str, count| format!("{name} {}", grouped(count)).replace(' ', "\u{a0}");
    let sum = |family| {
        let classes = || counts.iter().filter(|(class, _)| family_of(counted_as(*class)) == Some(family));
        classes().next()?;
        let unnamed = classes().filter(|(class, _)| !scenario.faults.contains(class));
        let unnamed = Vec::from_iter(unnamed.map(|(class, count)| item(class.name(), *count))).join(", ");
        let sum = item(family, classes().map(|(_, count)| count).sum());
        Some(if unnamed.is_empty() { sum } else { format!("{sum} (including {unnamed})") })
    };
    let sums: Vec<String> = FAMILIES.into_iter().map(|(_, name)| name).filter_map(sum).collect();
    if sums.is_empty() { "none".to_owned() } else { sums.join(", ") }
}

/// The rows with the sums of faults, and with how many of the counters are above 0.
pub(super) fn short_rows(text: &mut String, scenario: &AnyScenario, totals: &Totals) {
    let mut faults = String::new();
    row(&mut faults, "faults", &families(scenario, &totals.faults));
    // The spaces inside an item have kept it on one line.
    *text += &faults.replace('\u{a0}', " ");
    let nouns = ["fault classes", "goals", "rare states"];
    let (mut shares, mut has_gaps) = (Vec::new(), false);
    let mut counts = counts(scenario, totals);
    // Only the classes that the scenario names are goals, and they come first.
    counts[0].1.truncate(scenario.faults.len());
    for ((_, counts), noun) in counts.iter().zip(nouns).filter(|((_, all), _)| !all.is_empty()) {
        let reached = counts.iter().filter(|(_, count)| *count > 0).count();
        has_gaps |= reached < counts.len();
        shares.push(format!("{reached} of {} {noun}", counts.len()));
    }
    if !shares.is_empty() {
        row(text, "coverage", &shares.join(", "));
        row(
            text,
            "",
            if has_gaps { "the others were NOT TESTED; --verbose marks them NEVER" } else { "--verbose counts each" },
        );
    }
}

/// The rows with the successes of each operation, and for real servers with the requests that the simulator refuses.
pub(super) fn request_rows(text: &mut String, scenario: &AnyScenario, totals: &RequestTotals) {
    let mut rows = String::new();
    for (place, requests) in totals.0.iter().enumerate() {
        let share = |(name, counts): (&String, &Successes)| {
            let share = match counts.tried {
                0 => format!("{name} NOT TESTED"),
                tried => format!("{name} {} of {}", grouped(counts.succeeded), grouped(tried)),
            };
            share.replace(' ', "\u{a0}")
        };
        let shares = Vec::from_iter(requests.operations.iter().map(share)).join(", ");
        let workload = requests.workload.as_ref().map_or(String::new(), |name| format!("{name}: "));
        row(&mut rows, if place == 0 { "successes" } else { "" }, &(workload + &shares));
    }
    // The spaces inside an item have kept it on one line.
    *text += &rows.replace('\u{a0}', " ");
    if scenario.subject().platform.has_kernel && !totals.is_empty() {
        let refused = grouped(totals.0.iter().map(|requests| requests.refused).sum());
        let tried = counted(totals.0.iter().map(WorkloadRequests::tried).sum(), "request");
        row(text, "refused", &format!("{refused} of {tried}, by the simulator itself"));
    }
}

/// The rows with totals over all runs.
pub(super) fn total_rows(text: &mut String, reporter: &Reporter<'_>, tally: &Tally, checkers: &ActiveCheckers) {
    let (CampaignReport { runs, totals, .. }, wall) = (&tally.report, tally.wall);
    let virtual_time = readable(tally.virtual_time);
    let factor = (tally.virtual_time.as_nanos() / wall.as_nanos().max(1)) as u64;
    let speed = if factor < 2 { String::new() } else { format!(", {} times as fast", grouped(factor)) };
    row(text, "time", &format!("{virtual_time} simulated in {}{speed}", readable(wall)));
    let (events, deliveries) = (grouped(totals.events), grouped(totals.deliveries));
    let speed = grouped(per_second(totals.events, wall));
    row(text, "events", &format!("{events}, including {deliveries} delivered messages; {speed} a second"));
    let with_average = |total| format!("{}, {} a run", grouped(total), average(total, *runs));
    let subject = reporter.scenario.subject();
    if checkers.is_raft {
        row(text, "elections", &with_average(totals.elections));
    }
    if checkers.is_raft || subject.options.shows_decided {
        row(text, "commits", &with_average(totals.commits));
    }
    if checkers.is_raft || checkers.without_progress.is_none() {
        let how =
            if checkers.is_raft { "a quorum led, committed and stayed stable" } else { "the cluster made progress" };
        row(text, "recoveries", &format!("{}: after the faults, {how}", with_average(totals.recoveries)));
    }
    if !subject.has_clients {
        return;
    }
    let operations = counted(totals.operations, "client operation");
    let (retried, unchecked) = (grouped(totals.repeats), counted(totals.keys_left_open, "key"));
    let histories = match &checkers.workloads[..] {
        [Some(rules)] => {
            format!("{operations}, checked for {rules}; {} without a verdict", counted(totals.keys_left_open, "run"))
        }
        several @ [_, _, ..] if cfg!(feature = "os") => {
            let rules: Vec<_> = several.iter().map(|rules| rules.as_deref().unwrap_or("linearizability")).collect();
            let (rules, open) = (rules.join("; or "), grouped(totals.keys_left_open));
            format!("{operations}, checked for {rules}; {open} runs or keys without a verdict")
        }
        _ => format!("{operations}, {retried} of them retried; {unchecked} too costly to check"),
    };
    row(text, "histories", &histories);
}

/// The rows that say how often each fault, coverage goal and rare state occurred: two to a line.
pub(super) fn count_rows(text: &mut String, scenario: &AnyScenario, totals: &Totals) {
    for (label, counts) in counts(scenario, totals) {
        let column = |(name, count): &(&str, u64)| {
            let count = if *count == 0 { "NEVER".to_owned() } else { grouped(*count) };
            format!("{name} {count:>0$}", (COLUMN - 1).saturating_sub(name.len()))
        };
        let columns: Vec<String> = counts.iter().map(column).collect();
        let in_a_line = if columns.iter().all(|column| column.len() <= COLUMN) { 2 } else { 1 };
        for (place, line) in columns.chunks(in_a_line).enumerate() {
            row(text, if place == 0 { label } else { "" }, &line.join("    "));
        }
    }
}

/// How often each fault, coverage goal and rare state occurred that the scenario names. Others are included if they occurred.
pub(super) fn counts(scenario: &AnyScenario, totals: &Totals) -> [(&'static str, Vec<(&'static str, u64)>); 3] {
    let faults = fault_counts(scenario, &totals.faults).into_iter().map(|(class, count)| (class.name(), count));
    let features = scenario
        .subject()
        .features
        .iter()
        .enumerate()
        .filter(|(_, name)| !scenario.subject().marks.contains(name))
        .map(|(feature, name)| (*name, totals.features.of(feature)))
        .filter(|(name, count)| scenario.features.contains(name) || *count > 0);
    let marks = marks(scenario.subject(), totals).filter(|(name, count)| scenario.marks.contains(name) || *count > 0);
    [("faults", faults.collect()), ("coverage", features.collect()), ("rare states", marks.collect())]
}

/// How often each rare state was reached: those that any Raft has, and those of this subject.
pub(super) fn marks(subject: &SubjectInfo, totals: &Totals) -> impl Iterator<Item = (&'static str, u64)> {
    let of_any_raft = Mark::ALL.iter().map(|mark| (mark.name(), totals.marks[*mark]));
    let own = subject.features.iter().copied().enumerate().filter(|(_, name)| subject.marks.contains(name));
    of_any_raft.chain(own.map(|(feature, name)| (name, totals.features.of(feature))))
}

/// How many abstract states were reached, and how likely more are.
pub(super) fn states(tally: &Tally, is_guided: bool) -> String {
    let (distinct, new) = (grouped(tally.coverage.distinct()), grouped(tally.new_in_last_tenth()));
    let text = format!("{distinct} distinct, {new} of them new in the last tenth of the seeds");
    // The estimate needs independent runs.
    if is_guided {
        return text;
    }
    match (tally.coverage.seeds_with_own_states().len() as u64, tally.report.runs) {
        (0, _) => format!("{text}. No run reached a state that no other run reached"),
        (own, runs) => format!(
            "{text}. {} ({} %) reached a state that no other run reached: expect a new state from {} further runs",
            counted(own, "run"),
            average(100 * own, runs),
            if 2 * own > runs { "most".to_owned() } else { format!("1 in {}", grouped((runs + own / 2) / own)) }
        ),
    }
}
