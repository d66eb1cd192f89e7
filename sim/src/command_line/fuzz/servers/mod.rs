//! What only a campaign of real servers has. `running.rs` makes its runs, and this file reports on them.

mod running;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::summary::row;
use super::tally::{Group, Tally};
use crate::command_line::numbers::{counted, grouped};
use sim_engine::simulator::subject::servers::{
    FINAL_RECOVERY, FIRST_BOOT, IDLE, LOAD, OTHER_PROGRAMS, RESTARTS, SET_UP,
};

/// The time of the runs that check whether a seed repeats itself.
const REPEATS: &str = "repeats";
/// The time between the steps of machines, mostly for checkers and for ending processes.
const OTHER: &str = "other";
/// These add up to the time of all runs.
const PARTS: [&str; 8] = [SET_UP, FIRST_BOOT, RESTARTS, IDLE, LOAD, FINAL_RECOVERY, REPEATS, OTHER];
/// So many further seeds of a failure are named.
const MAX_SEEDS: usize = 8;

/// What the runs have cost, and what they have tried. It has real times, and so is no part of their reports.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Costs {
    /// Microseconds, by part.
    spent_us: BTreeMap<String, u64>,
    repeated_runs: u64,
    /// The number of runs with each alternative of the cluster file.
    choices: BTreeMap<String, u64>,
    /// The same for the runs whose history, or a key of it, has no verdict.
    undecided: BTreeMap<String, u64>,
    /// The system calls that have failed with `ENOSYS`.
    missing_calls: BTreeSet<String>,
}

impl Costs {
    pub(super) fn add(&mut self, other: Self) {
        other.spent_us.into_iter().for_each(|(part, us)| *self.spent_us.entry(part).or_default() += us);
        other.choices.into_iter().for_each(|(name, runs)| *self.choices.entry(name).or_default() += runs);
        other.undecided.into_iter().for_each(|(name, runs)| *self.undecided.entry(name).or_default() += runs);
        self.missing_calls.extend(other.missing_calls);
        self.repeated_runs += other.repeated_runs;
    }

    /// True for other subjects, and for the results of early versions.
    pub(super) fn is_empty(&self) -> bool {
        self.spent_us.is_empty()
    }

    fn us(&self, part: &str) -> u64 {
        self.spent_us.get(part).copied().unwrap_or(0)
    }

    fn total_us(&self) -> u64 {
        PARTS.iter().map(|part| self.us(part)).sum()
    }
}

/// The name of each goal, and the number of runs that have met it.
fn goals(tally: &Tally) -> impl Iterator<Item = (&str, u64)> {
    tally.report.totals.features.goals.0.iter().map(|(name, runs)| (name.as_str(), *runs))
}

/// Adds the rows of the summary. Only a verbose one has the CPU time.
pub(super) fn rows(text: &mut String, tally: &Tally, is_verbose: bool) {
    for (place, (name, runs)) in goals(tally).enumerate() {
        let value = format!("{} of {}: {name}", grouped(runs), counted(tally.report.runs, "run"));
        row(text, if place == 0 { "goals" } else { "" }, &value);
    }
    for (place, (name, runs)) in tally.costs.choices.iter().enumerate() {
        let runs = if *runs == 0 { "NOT TESTED".to_owned() } else { counted(*runs, "run") };
        let open = tally.costs.undecided.get(name).map(|runs| format!(" ({} without a verdict)", grouped(*runs)));
        row(text, if place == 0 { "choices" } else { "" }, &format!("{runs}: {name}{}", open.unwrap_or_default()));
    }
    for (place, call) in tally.costs.missing_calls.iter().enumerate() {
        row(text, if place == 0 { "lacking" } else { "" }, &format!("{call}, which has failed with ENOSYS"));
    }
    let (costs, total_us) = (&tally.costs, tally.costs.total_us());
    if total_us == 0 || !is_verbose {
        return;
    }
    let percent = |part| (100 * costs.us(part) + total_us / 2) / total_us;
    let share =
        |part| format!("{} {}%", str::replace(part, '_', if part == SET_UP { "-" } else { " " }), percent(part));
    let shares = PARTS.map(share);
    row(text, "CPU time", &(shares[..4].join(", ") + ","));
    row(text, "", &shares[4..].join(", "));
    if costs.us(OTHER_PROGRAMS) > 0 {
        row(text, "", &format!("client programs and commands took {}% of all", percent(OTHER_PROGRAMS)));
    }
}

/// Adds a line with further seeds of `group`. Clients see only symptoms, so these runs may have other causes.
pub(super) fn other_seeds(text: &mut String, tally: &Tally, group: &Group) {
    let alike = tally.details.failing.iter().filter(|run| run.failure.signature == group.failure.signature);
    let others = alike.filter(|run| run.seed != group.seed).take(MAX_SEEDS);
    let seeds: Vec<String> = others.map(|run| format!("{:#x}", run.seed)).collect();
    if !seeds.is_empty() && !tally.costs.is_empty() {
        *text += &format!("    other seeds, whose cause may differ: {}\n", seeds.join(", "));
    }
}

/// The keys of the JSON document.
pub(super) fn keys(tally: &Tally) -> Map<String, Value> {
    let (mut keys, costs) = (Map::new(), &tally.costs);
    if !costs.is_empty() {
        let times = PARTS.into_iter().chain([OTHER_PROGRAMS]).map(|part| (part, costs.us(part) / 1_000));
        keys.insert("cpu_ms".to_owned(), times.collect());
        keys.insert("choices".to_owned(), costs.choices.iter().map(|(name, runs)| (name.as_str(), *runs)).collect());
        keys.insert("goals".to_owned(), goals(tally).collect());
        keys.insert("missing_calls".to_owned(), costs.missing_calls.iter().map(String::as_str).collect());
        keys.insert("repeated_runs".to_owned(), costs.repeated_runs.into());
        keys.insert("unfinished".to_owned(), tally.unfinished.clone().into());
    }
    keys
}
