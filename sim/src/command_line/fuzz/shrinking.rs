//! Shrinks the distinct failures of a campaign, and writes a folder for each.

use std::cell::{Cell, RefCell};
use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

use super::report::Reporter;
use super::tally::Group;
use super::triage::DistinctFailure;
use crate::analysis::report::nearby::{Search, counts_in_words, is_enough};
use crate::analysis::run::MAY_NOT_REPLAY;
use crate::analysis::shrink::claim::keep_shorter;
use crate::analysis::shrink::folder::{
    DISKS, Original, TAPE, file_names, original_page, record_for_page, record_variations, summary_of, write_run,
};
use crate::analysis::shrink::{AnyShrunk, Effort, Sizes, shrink_any_seed, shrink_tape_to, small_budget};
use crate::command_line::output::warn;
use crate::command_line::progress::Progress;
use crate::stored::tape::AnyTape;
use crate::support::checksums;
use sim_engine::model::findings::{Class, FailureKind};

/// After the last try has begun, so many runs may follow: that try, and those for the files of the folder.
const LAST_RUNS: u32 = 4;
const NO_TIME: &str = "the time for all failures was over (--shrink-time)";

/// Shrinks as many `failures` as there is time for, from the first on. Those that have a folder are left as they are.
/// Returns what went wrong.
pub(super) fn write_folders(
    reporter: &Reporter<'_>,
    mut failures: Vec<(&Group, &mut DistinctFailure)>,
    may_shrink: &dyn Fn() -> bool,
) -> Vec<String> {
    failures.retain(|(_, way)| way.folder.is_none());
    for (_, way) in failures.iter_mut().filter(|(_, way)| way.other_plan) {
        way.shrunk = Some("not shrunk: its seed gives another run in this program".to_owned());
    }
    for (_, way) in failures.iter_mut().filter(|(group, _)| group.failure.is_preempted) {
        way.shrunk = Some(format!("no tape: {MAY_NOT_REPLAY}"));
    }
    failures.retain(|(group, way)| !way.other_plan && !group.failure.is_preempted);
    let mut problems = Vec::new();
    for (group, way) in &mut failures {
        match reporter.save_original(group) {
            Ok(file) => way.original = Some(file),
            // One cause needs one line.
            Err(problem) => problems = vec![format!("a run was not saved: {problem}")],
        }
    }
    if !reporter.shrinks {
        return problems;
    }
    let (started, total) = (Instant::now(), reporter.args.shrink_time.unwrap_or(Duration::MAX));
    // Only one of the two limits applies.
    let budget = if total == Duration::MAX { small_budget(reporter.scenario.subject()) } else { u64::MAX };
    let (spent, watch) = (Cell::new(0), RefCell::new(Progress::new()));
    let spend = |what: &str, work: u64| {
        spent.set(spent.get() + work);
        watch.borrow_mut().show(|| format!("{what}, for {} s so far (Ctrl-C ends that)", started.elapsed().as_secs()));
    };
    let (count, mut saved) = (failures.len() as u32, Vec::new());
    for ((group, way), remaining) in failures.into_iter().zip((1..=count).rev()) {
        let reason = match total.checked_sub(started.elapsed()) {
            _ if !may_shrink() => "interrupted",
            _ if group.failure.class() == Class::Limit => "the run has no verdict",
            _ if group.failure.kind == FailureKind::Divergence => "two runs of this seed differ",
            None => NO_TIME,
            _ if spent.get() >= budget => "the budget for all failures was used up (--shrink-time)",
            Some(time_left) => {
                // Each gets an equal share of what is left. What one does not use, the others may.
                let effort = Effort {
                    jobs: reporter.args.jobs(),
                    may_go_on: may_shrink,
                    watch: &|work, _| spend("shrinking", work),
                    ..Effort::of(budget.saturating_sub(spent.get()) / u64::from(remaining))
                };
                match shrink(reporter, group, way, (time_left / remaining, time_left), effort) {
                    Ok(shrunk) => saved.extend(shrunk.map(|shrunk| (way, shrunk))),
                    Err(problem) => problems.push(format!("a run was not saved: {problem}")),
                }
                continue;
            }
        };
        way.shrunk = Some(format!("not shrunk: {reason}"));
    }
    let count = saved.len().max(1) as u32;
    for (way, shrunk) in saved {
        let (Some(folder), begun, before) = (&way.folder, Instant::now(), spent.get()) else { continue };
        let has_work = || spent.get() - before < budget / u64::from(count);
        let search = Search {
            jobs: reporter.args.jobs(),
            may_go_on: &|| begun.elapsed() < total / count && has_work() && may_shrink(),
            watch: &|_, work| spend("counting failing variations", work),
            ..Search::USUAL
        };
        match record_variations(folder, &shrunk, search) {
            Ok(evidence) if is_enough(evidence.counts) => {}
            Ok(evidence) => {
                way.doubt =
                    Some(counts_in_words(evidence.counts) + ". Before you fix it, run `regress --record` on its tape");
            }
            Err(problem) => problems.push(problem),
        }
    }
    watch.borrow().clear();
    problems
}

/// Shrinks the example of `group` within its `share` of the time that is `left`, and writes its folder. Returns the
/// shrunk run, if there is one.
fn shrink(
    reporter: &Reporter<'_>,
    group: &Group,
    way: &mut DistinctFailure,
    (share, left): (Duration, Duration),
    effort: Effort<'_>,
) -> Result<Option<AnyShrunk>, String> {
    let (Reporter { session, args, scenario, .. }, begun) = (reporter, Instant::now());
    let tape = group.tape.as_ref().map(|text| AnyTape::from_json(scenario.subject(), text));
    let tape = tape.transpose().map_err(|problem| problem.to_string())?;
    let (run, label) = match &tape {
        None => (record_for_page(scenario.world(group.seed), group.seed), scenario.label()),
        Some(tape) => (record_for_page(tape.world(), tape.seed), tape.label()),
    };
    // A long run, or its page, may take longer than all the time for shrinking.
    let is_too_slow = || args.shrink_time.is_some() && begun.elapsed() * (1 + LAST_RUNS) > left;
    let page = run.filter(|_| !is_too_slow()).and_then(|run| original_page(run, &label, &way.replay));
    let one_run = begun.elapsed();
    if is_too_slow() {
        way.shrunk = Some(format!("not shrunk: {NO_TIME}"));
        return Ok(None);
    }
    let may_go_on = &|| begun.elapsed() + one_run * LAST_RUNS < share && (effort.may_go_on)();
    let how = Effort { may_go_on, ..effort };
    let shrunk = match tape {
        None => shrink_any_seed(scenario, group.seed, &how),
        Some(tape) => shrink_tape_to(tape, Sizes::of(scenario), &how),
    };
    let Some(mut shrunk) = shrunk.map_err(|problem| problem.to_string())? else {
        way.shrunk = Some("not shrunk: the run does not fail in this program".to_owned());
        return Ok(None);
    };
    let folder = reporter.folder_of(group);
    keep_shorter(&folder, &mut shrunk).inspect(|warning| warn(warning));
    way.shrunk_steps = Some(shrunk.steps.1);
    way.shrunk = Some(summary_of(&shrunk, group.seed));
    let replay_tape = session.replay_tape(&folder.join(TAPE).to_string_lossy());
    let original = Original { seed: group.seed, is_changed: group.tape.is_some(), replay: &way.replay, page };
    write_run(&folder, &shrunk, &original, Some(&replay_tape))?;
    way.folder = Some(folder);
    Ok(Some(shrunk))
}

/// Removes an example that a newer one has replaced. The folder must have no obstacle for its failure. Files that the
/// user has added stay.
pub(super) fn remove_example(folder: &Path) {
    let disks = folder.join(DISKS);
    if checksums::is_unchanged(&disks) {
        let _ = fs::remove_dir_all(disks);
    }
    // Not every example has all these files.
    file_names().chain([checksums::FILE]).for_each(|name| _ = fs::remove_file(folder.join(name)));
    let _ = fs::remove_dir(folder);
}
