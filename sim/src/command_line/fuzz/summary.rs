//! The text that `fuzz` prints at the end of a campaign.

use std::fmt::Write;

use super::report::{Missing, Reporter};
use super::tally::{Group, Tally};
use crate::base::{Failure, wrapped};
use crate::command_line::engine;
use crate::command_line::numbers::{average, counted, grouped, per_second, readable};
use crate::command_line::output::hex;
use crate::report::active_checkers::ActiveCheckers;
use crate::run::campaign::Mark;
use crate::run::{AnyScenario, CampaignReport, Totals, never_met_by, unsupported_faults};
use crate::subject::SubjectInfo;

/// The most distinct failures that are shown with an example.
const MOST_EXAMPLES: usize = 10;

/// The whole summary: what was run, what was counted, and what failed.
pub(super) fn text(reporter: &Reporter<'_>, tally: &Tally, checkers: &ActiveCheckers) -> String {
    let (Reporter { session, scenario, note, .. }, report) = (reporter, &tally.report);
    let about = if scenario.about.is_empty() { String::new() } else { format!(" ({})", scenario.about) };
    let title = format!("{}: {}{about}", session.title, scenario.plan(0).settings.title(scenario.name));
    let mut text = wrapped(&title, 2) + "\n";
    if !note.is_empty() {
        let _ = writeln!(text, "{note}");
    }
    let (least, most) = report.nodes.unwrap_or_default();
    // The machines of clients are counted too.
    let noun = if scenario.subject().platform.has_kernel { "machine" } else { "node" };
    let nodes = if least == most { counted(least.into(), noun) } else { format!("{least} to {most} {noun}s") };
    let interrupted = if reporter.interrupts() > 0 { ", then interrupted" } else { "" };
    let first = tally.first_seed();
    row(
        &mut text,
        "seeds",
        &format!("{} from {first:#x} on, clusters of {nodes}{interrupted}", grouped(tally.seed_count())),
    );
    if reporter.is_guided {
        let changed = counted(report.runs.saturating_sub(tally.seed_count()), "more run");
        row(&mut text, "guidance", &format!("{changed} from the corpus"));
    }
    total_rows(&mut text, reporter, tally, checkers);
    row(&mut text, "states", &states(tally, reporter.is_guided));
    if let Some(promise) = engine::promise(scenario.engine(), report) {
        row(&mut text, "engine", &promise);
    }
    count_rows(&mut text, scenario, &report.totals);
    for (place, (cause, count)) in report.totals.features.exits.0.iter().enumerate() {
        row(&mut text, if place == 0 { "exits" } else { "" }, &format!("{}: {cause}", counted(*count, "time")));
    }
    #[cfg(feature = "os")]
    super::servers::rows(&mut text, tally);
    row(&mut text, "trace hash", &hex(report.trace_hash));
    text.push('\n');
    conclusion(&mut text, reporter, tally, checkers);
    text
}

pub(super) fn row(text: &mut String, label: &str, value: &str) {
    let _ = writeln!(text, "  {label:<11} {}", wrapped(value, 14));
}

/// The rows with totals over all runs.
fn total_rows(text: &mut String, reporter: &Reporter<'_>, tally: &Tally, checkers: &ActiveCheckers) {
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
    if checkers.is_raft || subject.shows_decided {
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
    let named = &totals.features.named.0;
    #[cfg(feature = "os")]
    let named: Vec<_> = named.iter().filter(|(name, _)| !name.starts_with(crate::subject::servers::GOAL)).collect();
    if !named.is_empty() {
        let met = named.iter().filter(|(_, count)| *count > 0).count();
        row(
            text,
            "assertions",
            &format!("{met} of {} assertions and operations have succeeded in some run", named.len()),
        );
    }
}

/// The rows that say how often each fault, feature and rare state occurred: two to a line.
fn count_rows(text: &mut String, scenario: &AnyScenario, totals: &Totals) {
    for (label, counts) in counts(scenario, totals) {
        let column = |(name, count): &(&str, u64)| format!("{:<23} {:>12}", name.replace('_', " "), grouped(*count));
        let columns: Vec<String> = counts.iter().map(column).collect();
        for (place, pair) in columns.chunks(2).enumerate() {
            row(text, if place == 0 { label } else { "" }, pair.join("    ").trim_end());
        }
    }
}

/// How often each fault, feature and rare state occurred that the scenario names. Others are included if they occurred.
pub(super) fn counts(scenario: &AnyScenario, totals: &Totals) -> [(&'static str, Vec<(&'static str, u64)>); 3] {
    let faults = scenario.faults.iter().map(|class| (class.name(), totals.faults[*class]));
    let features = scenario
        .subject()
        .features
        .iter()
        .enumerate()
        .filter(|(_, name)| !scenario.subject().marks.contains(name))
        .map(|(feature, name)| (*name, totals.features.of(feature)))
        .filter(|(name, count)| scenario.features.contains(name) || *count > 0);
    let marks = marks(scenario.subject(), totals).filter(|(name, count)| scenario.marks.contains(name) || *count > 0);
    [("faults", faults.collect()), ("features", features.collect()), ("marks", marks.collect())]
}

/// How often each rare state was reached: those that any Raft has, and those of this subject.
pub(super) fn marks(subject: &SubjectInfo, totals: &Totals) -> impl Iterator<Item = (&'static str, u64)> {
    let of_any_raft = Mark::ALL.iter().map(|mark| (mark.name(), totals.marks[*mark]));
    let own = subject.features.iter().copied().enumerate().filter(|(_, name)| subject.marks.contains(name));
    of_any_raft.chain(own.map(|(feature, name)| (name, totals.features.of(feature))))
}

/// Whether the campaign failed, and what the user can do next.
fn conclusion(text: &mut String, reporter: &Reporter<'_>, tally: &Tally, checkers: &ActiveCheckers) {
    let (Reporter { session, scenario, options, missing, .. }, report) = (reporter, &tally.report);
    let (known, others) = reporter.known_and_others(tally);
    if !missing.is_empty() {
        let _ = writeln!(text, "{}\n", missing_shards(missing));
    }
    if let [first, ..] = reporter.other_builds[..] {
        let _ = writeln!(
            text,
            "Warning: another build of the program ran {} (the first is shard {first}).\n\
             This report holds only if all builds have the same code.\n",
            counted(reporter.other_builds.len() as u64, "shard")
        );
    }
    *text += &unfinished(tally);
    let never_met = never_met_by(scenario, report);
    // Runs that fail before their first event miss everything.
    if !never_met.is_empty() && (report.totals.events > 0 || others.is_empty()) {
        let advice = match scenario.subject().platform.has_kernel {
            true => {
                "Run more seeds, or lower the server's thresholds. To see why a command fails, replay a seed\nwith \
                --trace full."
            }
            false => {
                "The scenario names them, but its runs say nothing about them. Either the protocol does not \
                support them,\nor a change has disabled them."
            }
        };
        let _ = writeln!(
            text,
            "INCOMPLETE: in {}, these never occurred: {}.\n{advice}\n",
            counted(report.runs, "run"),
            never_met.join(", ")
        );
    }
    if !known.is_empty() {
        known_failures(text, &known);
    }
    if !others.is_empty() {
        failures(text, reporter, tally, &others);
        for hint in checkers.warnings() {
            let _ = write!(text, "\n\n{}", wrapped(&format!("Warning: {hint}."), 0));
        }
        return;
    }
    if tally.has_only_unfinished() {
        *text += "INCOMPLETE: no run has finished. Raise --time.";
        return;
    }
    if tally.has_no_verdict(checkers) {
        *text += "INCOMPLETE: no run has a verdict on its history. To see why, replay a seed with --history FILE,\n\
                  and give that file to `raft-sim check`.";
        return;
    }
    if report.runs == 0 {
        *text += "No seed was run, so nothing is known.";
        if missing.is_empty() && !tally.is_endless() {
            *text += " Raise --count or --time.";
        }
        return;
    }
    if !missing.is_empty() {
        let _ = write!(
            text,
            "No {}run failed in the seeds that have results.",
            if known.is_empty() { "" } else { "other " }
        );
        return;
    }
    if tally.is_endless() {
        let _ = write!(text, "No new failure was found: {}\n\nThe same command continues.", checkers.text());
        return;
    }
    let next = tally.next_seed();
    let guided = if reporter.is_guided { " --guided" } else { "" };
    let campaign_options = format!("{options}{guided}{}", reporter.args.known.options());
    let verdict = match (
        known.is_empty(),
        never_met.is_empty() && checkers.unanswered.is_none() && tally.unfinished.is_empty(),
    ) {
        (true, true) => "Nothing was violated",
        (true, false) => "No run failed",
        (false, _) => "No other run failed",
    };
    let _ = write!(
        text,
        "{verdict}: {}{}\n\n\
         Next: more seeds   {} fuzz --seeds {next}..{}{campaign_options}\n      see one run  {}",
        checkers.text(),
        if never_met.is_empty() { unsupported_faults(scenario, report) } else { String::new() },
        session.command,
        next.saturating_add(tally.seed_count().max(1)),
        session.replay(tally.first_seed(), options)
    );
}

/// A paragraph on the seeds that `--time` has stopped. Empty if there are none.
pub(super) fn unfinished(tally: &Tally) -> String {
    if !cfg!(feature = "os") || tally.unfinished.is_empty() {
        return String::new();
    }
    let seeds: Vec<_> = tally.unfinished.iter().map(|seed| format!("{seed:#x}")).collect();
    let (count, seeds) = (counted(seeds.len() as u64, "seed"), seeds.join(", "));
    wrapped(&format!("UNFINISHED: --time has stopped {count}: {seeds}."), 0)
        + "\nThe history up to there has no violation. `replay` runs a seed to its end.\n\n"
}

/// The known failures, each with the number of runs that it ended.
fn known_failures(text: &mut String, known: &[&Group]) {
    let _ = writeln!(text, "{} ended in a known failure:", counted(known.iter().map(|group| group.runs).sum(), "run"));
    for Group { failure, runs, .. } in known {
        let _ = writeln!(text, "  {} ({})", failure.signature, counted(*runs, "run"));
    }
    text.push('\n');
}

/// Names the seeds that were not run, and the shards to run again.
pub(super) fn missing_shards(missing: &[Missing]) -> String {
    let seeds = counted(missing.iter().map(|missing| missing.seeds.end - missing.seeds.start).sum(), "seed");
    let mut text = format!("INCOMPLETE: there are no results for {seeds}:\n");
    for Missing { shard, seeds } in missing.iter().take(MOST_EXAMPLES) {
        let _ = writeln!(text, "  shard {shard} lacks the seeds {seeds:?}");
    }
    let shards: Vec<String> = missing.iter().map(|missing| missing.shard.to_string()).collect();
    text + "Shards to run again: "
        + &shards.join(",")
        + "\nUse the same options. Delete the folder of a damaged shard first."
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

/// The distinct failures, the most frequent first, each with its shortest run as an example.
fn failures(text: &mut String, reporter: &Reporter<'_>, tally: &Tally, groups: &[&Group]) {
    let _ = writeln!(
        text,
        "{} of {} FAILED, with {}:\n",
        grouped(reporter.failed(tally)),
        counted(tally.report.runs, "run"),
        counted(groups.len() as u64, "distinct failure")
    );
    for group in groups.iter().take(MOST_EXAMPLES) {
        let failure = &group.failure;
        let (checker, Failure { event, virtual_ms, .. }) = (failure.checker_in_words(), failure);
        let (kind, detail) = (failure.kind_in_words(), failure.indented_detail(4));
        let _ = writeln!(
            text,
            "  {checker} ({kind}), {}\n    {detail}\n    after event {event}, at {virtual_ms} ms: {}",
            counted(group.runs, "run"),
            reporter.replay_of(group)
        );
        #[cfg(feature = "os")]
        super::servers::other_seeds(text, tally, group);
        text.push('\n');
    }
    if groups.len() > MOST_EXAMPLES {
        let _ = writeln!(text, "  and {}", counted((groups.len() - MOST_EXAMPLES) as u64, "more distinct failure"));
    }
    if tally.unlisted > 0 {
        let _ =
            writeln!(text, "  and {} with other failures, for which there was no room", counted(tally.unlisted, "run"));
    }
    text.truncate(text.trim_end().len());
}
