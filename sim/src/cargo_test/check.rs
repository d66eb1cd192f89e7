//! Runs seeds in `cargo test`.

use std::io::{self, Write};
use std::ops::Range;
use std::time::{Duration, Instant};

use crate::base::{Environment, Failure, FailureKind, IS_HERMETIC, wrapped};
use crate::cargo_test;
use crate::report::active_checkers::ActiveCheckers;
use crate::run::{
    AnyScenario, Campaign, CampaignReport, Scenario, check_faults, never_met_by, unsupported_faults, unused_features,
};
use crate::schedule::{Engine, Pct, PlanError};
use crate::shrink::folder::{Original, PAGE, page_of_seed, summary_of, timeline_of, warnings_of, write_run};
use crate::subject::{AnySettings, Subject};

use crate::shrink::{Shrinking, Shrunk, shrink_any_seed};
use crate::trace::lines_only_in;

/// Runs seeds of `scenario` in a test, and fails the test with all that is needed to find the cause.
///
/// By default it runs the seeds from 0 to `seeds`. The environment can change that: `RAFT_SIM_SEED=0x2a` runs one seed,
/// and `RAFT_SIM_SEEDS=100000` runs that many.
///
/// Afterwards it runs half as many seeds again under [random priorities](Pct), which find bugs that need a few events in
/// an unlikely order. It leaves out plans in which messages [keep their order](crate::plan::Network::keeps_order) or nodes
/// [trust their clocks](Subject::trusts_clocks): there, not every order of events is possible. The report that it returns
/// does not include these runs. Real servers and scripts have no such runs.
///
/// If nothing checked that the protocol makes [progress](Scenario::with_liveness), the first line of output says so.
/// A test that passes prints which checkers judged its runs, and what the subject would have to show for the others. It
/// also names faults of the scenario that never happened because the subject does not support them. To see that, run `cargo test -- --show-output`.
/// Warnings are always shown.
///
/// # Panics
/// This is how the test fails:
///
/// - a run fails;
/// - `seeds` is 0;
/// - the subject has an [invariant](Subject::invariant) that is never asked, or shows what it has
///   [decided](Subject::decided), and is never asked;
/// - no client gets an answer, though the subject says what its commands do ([`Subject::access`]), and it shows nothing
///   else that could be judged;
/// - the scenario names a class of faults that none of 2,000 of its plans contains;
/// - the campaign never meets a [`sometimes`](crate::sometimes) assertion, or something else that the scenario is for
///   ([`never_met`](crate::campaign::never_met));
/// - the plan of the scenario, or an environment variable, has a value that makes no sense.
#[track_caller]
pub fn check<S: Subject>(scenario: &Scenario<S>, seeds: u64) -> CampaignReport {
    match run(&scenario.erased(), seeds) {
        Ok(report) => report,
        Err(problem) => panic!("{problem}"),
    }
}

fn run(scenario: &AnyScenario, seeds: u64) -> Result<CampaignReport, String> {
    let in_plan = |problem: PlanError| format!("{}: {problem}", scenario.name);
    let environment = Environment::read()?;
    let _called = cargo_test::runs_seeds(&environment);
    let seeds = environment.seeds_or(0..seeds);
    if seeds.is_empty() {
        return Err(format!("{}: no seed is run, so nothing is tested", scenario.name));
    }
    // What one seed lacks says nothing about the scenario.
    let is_replay = environment.seed.is_some();
    if !is_replay {
        check_faults(scenario)?;
    }
    let campaign = Campaign { seeds: seeds.clone(), jobs: 1, fail_fast: true };
    let report = campaign.run_any(&|seed| scenario.run(seed), &mut |_| true).map_err(in_plan)?;
    if let Some((seed, failure)) = report.failures.first() {
        return Err(failure_text(scenario, *seed, failure, &environment));
    }
    let unmet = never_met_by(scenario, &report);
    if !unmet.is_empty() {
        return Err(format!("{} runs of scenario {} never met {}", report.runs, scenario.name, unmet.join(", ")));
    }
    let mut checkers = ActiveCheckers::of(scenario, seeds.clone()).map_err(in_plan)?;
    for feature in unused_features(scenario, &report).into_iter().filter(|_| !is_replay) {
        checkers.hints.push(format!("in {} runs it never happened that {feature}, so that is not tested", report.runs));
    }
    for warning in checkers.warnings() {
        // Unlike `eprintln`, this is shown for a test that passes.
        let _ =
            writeln!(io::stderr(), "\n{}", wrapped(&format!("Warning: {}: {warning}.", scenario.subject().name), 0));
    }
    if let Some(problem) = checkers.unanswered.as_ref().filter(|_| checkers.tests_nothing && !is_replay) {
        return Err(format!("{} in the scenario {}: {problem}", scenario.subject().name, scenario.name));
    }
    if scenario.subject().workload.is_some() && report.unknown > 0 {
        let (name, runs) = (scenario.subject().name, report.runs);
        let problem =
            format!("{} of {runs} runs have no verdict, since their histories show too little", report.unknown);
        if report.unknown == runs && !is_replay {
            return Err(format!("{name} in the scenario {}: {problem}", scenario.name));
        }
        let _ = writeln!(io::stderr(), "\nWarning: {name}: {problem}.");
    }
    if scenario.engine() == Engine::Time && scenario.subject().platform.has_other_orders {
        let by_priority = scenario.clone().under(Engine::Pct(Pct::USUAL));
        if let Some((seed, failure)) = first_failure(&by_priority, first_half(seeds)).map_err(in_plan)? {
            return Err(failure_text(&by_priority, seed, &failure, &environment));
        }
    }
    let unsupported = unsupported_faults(scenario, &report);
    let name = format!("{} in the scenario {}", scenario.subject().name, scenario.name);
    if let Some(why) = checkers.without_progress.take() {
        println!("{name}: progress was not checked.\n{}", wrapped(&format!("{why}."), 0));
    }
    println!("{name}: {}{unsupported}{UNCONTROLLED}", checkers.summary());
    Ok(report)
}

/// The last lines that a passing test prints.
const UNCONTROLLED: &str = match IS_HERMETIC {
    true => "",
    false => {
        "\nNot controlled: the standard library's clock and randomness (Instant, SystemTime, HashMap order),\n\
              threads and sockets. On Linux, the feature `hermetic` of `sim` controls them."
    }
};

/// The first half of `seeds`, and at least one seed.
fn first_half(seeds: Range<u64>) -> Range<u64> {
    seeds.start..seeds.start + (seeds.end - seeds.start).div_ceil(2)
}

/// The first of `seeds` that fails, of those whose plans allow any order of events.
fn first_failure(scenario: &AnyScenario, seeds: Range<u64>) -> Result<Option<(u64, Failure)>, PlanError> {
    for seed in seeds {
        let plan = scenario.plan(seed);
        if plan.network.keeps_order || plan.settings.trusts_clocks() {
            continue;
        }
        if let Some(failure) = scenario.run(seed)?.failure {
            return Ok(Some((seed, failure)));
        }
    }
    Ok(None)
}

/// The longest time that a failing test spends on making its run short.
const SHRINK_TIME: Duration = Duration::from_secs(20);

/// Makes the run of a failing seed short. Says at once that the seed fails, since this takes a while. Also returns
/// whether the time ran out. `None` if the run cannot be shrunk, because two runs of its seed differ.
// Wall time decides how short the run becomes, and nothing else.
#[allow(clippy::disallowed_methods)]
fn shrunk(scenario: &AnyScenario, seed: u64, failure: &Failure, replay: &str) -> Option<(Shrunk<AnySettings>, bool)> {
    if failure.kind == FailureKind::Divergence {
        return None;
    }
    // Unlike `eprintln`, this is shown while the test still runs.
    let _ = writeln!(
        io::stderr(),
        "\n{} fails with seed {seed:#x} ({}).\nLooking for a short run that fails in the same way, for up to {} s.\n\
         replay: {replay}",
        scenario.subject().name,
        failure.checker,
        SHRINK_TIME.as_secs()
    );
    let started = Instant::now();
    let may_go_on = || started.elapsed() < SHRINK_TIME;
    let shrunk = shrink_any_seed(scenario, seed, &Shrinking { may_go_on: &may_go_on, ..Shrinking::usual() }).ok()??;
    let is_out_of_time = !shrunk.is_done && !may_go_on();
    Some((shrunk, is_out_of_time))
}

/// The text of a failing test: the failure, the shortest run that fails in the same way, and what to do next.
fn failure_text(scenario: &AnyScenario, seed: u64, failure: &Failure, environment: &Environment) -> String {
    let order = if scenario.engine() == Engine::Time { "" } else { " under random priorities" };
    let mut text = format!(
        "\nscenario {} of {} fails with seed {seed:#x}{order}\n\n  {}\n  after event {}, at {} ms of virtual time\n\n",
        scenario.name,
        scenario.subject().name,
        failure.with_detail(2),
        failure.event,
        failure.virtual_ms
    );
    if scenario.engine() != Engine::Time {
        text += "Random priorities let nodes notice their deadlines at any time. If your protocol relies on clocks,\n\
                 as leases do, return true from `trusts_clocks`. Its seeds are then run in the order of time only.\n\n";
    }
    let replay = cargo_test::command("RAFT_SIM_SEED", &format!("{seed:#x}"), cargo_test::name().as_deref());
    let mut more = String::new();
    if let Some((shrunk, is_out_of_time)) = shrunk(scenario, seed, failure, &replay) {
        if let Ok((world, _)) = shrunk.tape.record() {
            let detail = wrapped(shrunk.failure.detail.lines().next().unwrap_or_default(), 2);
            let mut summary = wrapped(&summary_of(&shrunk), 2);
            if is_out_of_time {
                summary += "\n  Shrinking stopped at its time limit.";
                if cargo_test::own_profile().is_empty() {
                    summary += " It gets further with `cargo test --release`.";
                }
            }
            text += &format!("A run that fails in the same way:\n\n  {detail}\n  {summary}\n\n");
            text += &warnings_of(&shrunk.tape, &shrunk.failure);
            text += &timeline_of(&world, &shrunk.failure);
            if let Ok((whole, _)) = scenario.record(seed) {
                text += &lines_only_in(whole.records(), world.records());
            }
        }
        let folder = cargo_test::run_folder(environment, scenario.subject().name, &scenario.folder_label(), seed);
        let page = page_of_seed(scenario, seed, &replay);
        more = match write_run(&folder, &shrunk, &Original { seed, is_changed: false, replay: &replay, page }, None) {
            Ok(()) => format!(
                "\nlook:   open {} in a browser\nfiles:  {}\n        with a report, every event, and a test to paste",
                cargo_test::shown(&folder.join(PAGE)),
                cargo_test::shown(&folder)
            ),
            Err(problem) => format!("\nwarning: there are no files of this run: {problem}"),
        };
    } else if let Ok((world, _)) = scenario.record(seed) {
        text += &timeline_of(&world, failure);
    }
    text + &format!("\nreplay: {replay}{more}")
}
