//! Runs seeds in `cargo test`.

use std::cell::RefCell;
use std::io::{self, Write};
use std::ops::Range;

use super::distinct::{Distinct, Results, Seeds};
use super::failure::{FailingSeed, headline, hint_on_order};
use super::remembered::{Again, Remembered};
use super::replay;
use super::workers::{self, Workers};
use crate::analysis::report::active_checkers::{ActiveCheckers, Sample};
use crate::analysis::report::conclusion::Verdict;
use crate::analysis::report::ledger::{Ledger, open_verdicts, run_warnings};
use crate::analysis::report::stages::{recipes_in_words, stages_in_words};
use crate::analysis::run::any_world::work_of_thread;
use crate::analysis::run::{AnyScenario, CampaignReport, Scenario, check_faults, unsupported_faults};
use crate::interfaces::cargo_test;
use sim_engine::base::{Environment, IS_HERMETIC, SCREEN_WIDTH, wrapped, wrapped_within};
use sim_engine::model::plan::{Engine, Pct, PlanError};
use sim_engine::simulator::subject::Subject;

/// Runs seeds of `scenario` in a test, and fails the test with all that is needed to find the cause.
///
/// By default it runs the seeds `0..seeds`. The environment can change that: `RAFT_SIM_SEED=0x2a` runs one seed, and
/// `RAFT_SIM_SEEDS=100000` runs that many. A single seed is shrunk only with `RAFT_SIM_SHRINK=1`.
///
/// With `RAFT_SIM_SEEDS`, a long test uses all cores: it starts further processes, which run the same test with a share
/// of the seeds. `RAFT_SIM_JOBS` sets the number of processes, with or without that variable.
///
/// Each further process runs the same test function, and so sets the same statics and thread-locals. There, earlier
/// calls of `check` run no seed, and a later call ends the process. The test trusts such a process only for seeds that
/// pass, and runs every other seed itself. If the test function fails in that process, for example in an assertion
/// after `check`, the test runs that process's seeds again. It does the same if a seed fails only there.
///
/// Each process has its own statics. So a `static` that counts runs misses those of the other processes, and a failure
/// that needs thousands of runs in one process takes more seeds to appear.
///
/// Afterwards it runs half as many seeds again under [random priorities](Pct), which find bugs that need a few events in
/// an unlikely order. It leaves out plans in which messages [keep their order](crate::plan::Network::keeps_order) or nodes
/// [trust their clocks](Subject::trusts_clocks): there, not every order of events is possible. The report that it returns
/// does not include these runs. Real servers and scripts have no such runs.
///
/// After the first failure, the test runs further seeds, for about as many events as it spends on finding and shrinking
/// that failure. It lists the distinct failures, and shrinks the most severe one. `RAFT_SIM_SHRINK=1` gives that more
/// work, and `RAFT_SIM_SHRINK=0` ends the test at its first failure.
///
/// The test remembers that failure: it stores a tape in the folder `raft-sim-failures` of your crate, for you to
/// commit. Later runs play the crate's tapes for this subject and scenario before the seeds, and try variations of them
/// afterwards. They use today's settings, and leave out the faults that the test no longer has.
/// [`do_not_remember`](crate::do_not_remember) opts out.
///
/// If nothing checked that the protocol makes [progress](Scenario::with_liveness), the first line of output says so. A
/// passing test lists the active checkers, and the methods that would enable the rest. It also lists the faults that
/// never happened because the subject does not support them. To see these lists, run `cargo test -- --show-output`.
/// Warnings are always shown.
///
/// A test also needs evidence for the checker `exactly_once`. If a put is committed twice, the state machine must skip
/// the copy. A copy that is applied anyway changes the stored value only if another put to the same key lies between
/// the two entries. If puts are committed twice and no run has such a case, a test of 100 runs or more is inconclusive,
/// and a shorter test prints a warning.
///
/// # Remembered failures
///
/// After its seeds, the test first runs as many variations of a tape as it takes to confirm a fix:
/// `sim/src/analysis/report/nearby/README.md` says how many. It then spends a further budget on variations: a third as
/// many events as its seeds have simulated, and at least the smallest budget for [shrinking](crate::shrink).
///
/// | If | Then |
/// |---|---|
/// | you change the test's settings or timeouts | the test plays the tape with the new values. Real servers get the current cluster file and programs |
/// | you take faults or clients out of the test, or exempt a host from a fault | the test plays the tape without them. The remaining faults keep their times |
/// | you change the number of hosts | the test plays the tape on the next larger of its cluster sizes, or else on its largest |
/// | neither the shrunk nor the unshrunk run fits the test any more | a warning says what to do |
/// | a tape cannot be read, or is of a later version | all tests of seeds in the crate fail, and name the file |
/// | a test fails on purpose | call `sim::do_not_remember()` at its start. `expect_failure` and known failures store nothing |
/// | no test should store or play tapes | set `RAFT_SIM_REMEMBER=0` |
/// | the command line has found a failing seed | to store it, run the test with that `RAFT_SIM_SEED` and `RAFT_SIM_SHRINK=1` |
///
/// A test also plays the tapes of other tests in its crate, if they have the same subject and scenario. A `sim::Test`
/// plays the tapes that have the same hosts. A test of real servers plays the tapes of its cluster file, and those of
/// cluster files that no longer exist. To play any other tape in a test, call `sim::check_tape`.
///
/// So you can rename a test, or move it within its crate, and it still plays its tapes. If you rename the subject or
/// the scenario as well, move the tapes into the test's new folder.
///
/// A stored tape has no shrunk run if the failing run hangs, ends the process or is nondeterministic, or if you
/// interrupt the shrinking. The shrunk run is also left out if it has faults that your test excludes, such as lost
/// messages. Even a correct protocol might fail under those faults.
///
/// # Panics
/// This is how the test fails:
///
/// - a run fails, and its failure is not [known](Scenario::with_known_failures);
/// - a remembered run fails, or its tape cannot be read;
/// - `seeds` is 0, no run has an event, or none of several runs of a Raft elects a leader;
/// - the subject has an [invariant](Subject::invariant) or reports what it has [decided](Subject::decided), but the
///   simulator never calls that method;
/// - the subject implements [`Subject::access`], but no client gets an answer, and there is no other state to check;
/// - the scenario names a class of faults that none of 2,000 of its plans contains;
/// - the campaign never meets a [`sometimes`](crate::sometimes) assertion, or something else that the scenario is for
///   ([`never_met`](crate::campaign::never_met));
/// - the test has checked less than it appears to, for example because every run ended in a known failure. The message
///   says what to change;
/// - the plan of the scenario, or an environment variable, has an invalid value.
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
    if let Some(report) = workers::serve(scenario) {
        return Ok(report);
    }
    let seeds = environment.seeds_or(0..seeds);
    if seeds.is_empty() {
        return Err(format!("{}: no seed is run, so nothing is tested", scenario.name));
    }
    if let Some(seed) = environment.only_replayed() {
        return run_one(scenario, seed, &environment);
    }
    // What one seed lacks says nothing about the scenario.
    let is_replay = environment.seed.is_some();
    if !is_replay {
        check_faults(scenario)?;
    }
    let remembered = Remembered::unless_replayed(scenario, &environment)?;
    let test = Test { scenario, seeds: seeds.end - seeds.start, environment: &environment };
    test.try_again(&remembered, &seeds)?;
    let work_before = work_of_thread();
    let first = (Some(Sample::default()), Workers::new(&environment, seeds.end));
    let Results { report, known, sample, .. } = test.passing(&mut seeds.clone(), first, None)?;
    let mut checkers =
        ActiveCheckers::with_sample(scenario, &mut seeds.clone(), sample.unwrap_or_default()).map_err(in_plan)?;
    checkers.add_totals(&report.totals);
    let known = &Vec::from_iter(known.iter().map(|one| (&one.failure, one.runs)));
    let conclusion = Ledger { known, ..Ledger::of_test(scenario, &report, &checkers, is_replay) }.conclude();
    conclusion.warnings.iter().for_each(|warning| warn(scenario, warning));
    let name = format!("{} in the scenario {}", scenario.subject().name, scenario.name);
    if conclusion.verdict() != Verdict::Passed {
        return Err(conclusion.gaps.iter().map(|gap| format!("{name}: {}.\n", gap.text)).collect());
    }
    if let Some(by_priority) = by_priority(scenario) {
        let seeds = first_half(seeds);
        let workers = Workers::new(&environment, seeds.end).by_priority();
        let mut seeds = seeds.filter(|seed| allows_any_order(&by_priority, *seed));
        Test { scenario: &by_priority, ..test }.passing(&mut seeds, (None, workers), None)?;
    }
    if let Some(again) = remembered.vary(work_of_thread() - work_before) {
        return Err(again.text(&environment));
    }
    let unsupported = unsupported_faults(scenario, &report);
    if let Some(why) = checkers.without_progress.take() {
        println!("{name}: progress was not checked.\n{}", wrapped(&format!("{why}."), 0));
    }
    println!("{name}: {}{}{unsupported}{UNCONTROLLED}", checkers.summary(true), stages_of(&report));
    Ok(report)
}

/// Further lines with the recipes, and the stages of the recovery phase.
fn stages_of(report: &CampaignReport) -> String {
    let list = |of: &str, lines: Vec<String>| {
        let head = if lines.is_empty() { String::new() } else { format!("\nThe runs of each {of}:") };
        lines.iter().fold(head, |text, line| format!("{text}\n  {}", wrapped_within(line, 2, SCREEN_WIDTH)))
    };
    let (totals, number) = (&report.totals, |runs: u64| runs.to_string());
    list("recipe", recipes_in_words(totals, number))
        + &list("stage of the recovery", stages_in_words(&totals.features.stages, false, number))
}

/// A call of [`check`], in one order of events.
#[derive(Clone, Copy)]
struct Test<'a> {
    scenario: &'a AnyScenario,
    /// The number of its seeds.
    seeds: u64,
    environment: &'a Environment,
}

impl Test<'_> {
    /// Tries what has failed before: the short runs, then their seeds, then their runs before shrinking. An error
    /// is the text of the failing test.
    fn try_again(self, remembered: &Remembered<'_>, seeds: &Range<u64>) -> Result<(), String> {
        if let Some(again) = remembered.play() {
            return Err(self.text_of(&again, seeds.clone()));
        }
        let by_priority = by_priority(self.scenario);
        for scenario in [self.scenario].into_iter().chain(&by_priority) {
            let mut seeds = remembered.seeds(scenario.engine() != Engine::Time);
            seeds.retain(|seed| has_run(scenario, *seed));
            Test { scenario, ..self }.passing(&mut seeds.into_iter(), (None, Workers::none()), None)?;
        }
        remembered.play_originals().map_or(Ok(()), |again| Err(again.text(self.environment)))
    }

    /// The text for a remembered failure. While its seed fails too, that is the text of the seed, with all its files.
    fn text_of(self, again: &Again<'_>, seeds: Range<u64>) -> String {
        let of_seed = again.scenario_of_seed().and_then(|scenario| {
            let others = seeds.filter(|seed| *seed != again.seed() && has_run(&scenario, *seed));
            let mut seeds = [again.seed()].into_iter().chain(others);
            Test { scenario: &scenario, ..self }.passing(&mut seeds, (None, Workers::none()), Some(again)).err()
        });
        of_seed.unwrap_or_else(|| again.text(self.environment))
    }

    /// Runs `seeds`, and adds the first runs to `sample`. An error is the text of the failing test.
    fn passing(
        self,
        seeds: &mut dyn Iterator<Item = u64>,
        (sample, workers): (Option<Sample>, Workers),
        again: Option<&Again<'_>>,
    ) -> Result<Results, String> {
        let (Self { scenario, environment, .. }, work_before) = (self, work_of_thread());
        let known = if environment.seed.is_some() { &[] } else { &scenario.source.known[..] };
        let seeds = Seeds::run_to_first_failure(scenario, known, seeds, sample, workers, environment);
        let seeds = RefCell::new(seeds.map_err(|problem| format!("{}: {problem}", scenario.name))?);
        let green =
            ((work_of_thread() - work_before) / seeds.borrow().results.report.runs.max(1)).saturating_mul(self.seeds);
        let found = loop {
            let Some(Distinct { seed, failure, .. }) = seeds.borrow_mut().run_due().cloned() else { break None };
            let failing_seeds = &|| {
                seeds.borrow_mut().run_due();
                Vec::from_iter(seeds.borrow().results.failures.iter().map(|one| one.seed))
            };
            let failing = FailingSeed { scenario, seed, failure: &failure, green, failing_seeds };
            if let Some(found) = failing.found(again, environment) {
                break Some((seed, found));
            }
        };
        let results = seeds.into_inner().results;
        let (all, order) = (results.report.runs, if scenario.engine() == Engine::Time { "" } else { " under PCT" });
        for Distinct { seed, failure, runs } in &results.known {
            let signature = &failure.signature;
            warn(
                scenario,
                &format!("a known failure has ended {runs} of {all} runs{order}, such as seed {seed:#x}: {signature}"),
            );
            known.iter().filter_map(|stored| failure.renamed_from(stored)).for_each(|warning| warn(scenario, &warning));
        }
        let Some((seed, found)) = found else { return Ok(results) };
        run_warnings(&results.report.totals).for_each(|warning| warn(scenario, &warning));
        let hints = results.hint(scenario.subject()) + hint_on_order(scenario);
        Err(found.text(scenario.subject(), &headline(scenario, seed), &hints, &format!("\n\n{}", results.text())))
    }
}

/// False for a seed that a test leaves out under PCT.
fn has_run(scenario: &AnyScenario, seed: u64) -> bool {
    scenario.engine() == Engine::Time || allows_any_order(scenario, seed)
}

/// Replays `seed` in each order of events that a campaign has.
fn run_one(scenario: &AnyScenario, seed: u64, environment: &Environment) -> Result<CampaignReport, String> {
    let mut report = CampaignReport::default();
    report.add(replay::run(scenario, seed, environment)?);
    run_warnings(&report.totals).for_each(|warning| warn(scenario, &warning));
    if report.unknown > 0 {
        warn(scenario, &open_verdicts(scenario, report.unknown));
    }
    if let Some(by_priority) = by_priority(scenario).filter(|scenario| allows_any_order(scenario, seed)) {
        println!("---- Seed {seed:#x} passes in the order of time. It now runs under PCT.");
        replay::run(&by_priority, seed, environment)?;
    }
    println!("{} in the scenario {}: seed {seed:#x} passes.", scenario.subject().name, scenario.name);
    Ok(report)
}

/// Unlike `eprintln`, this is shown for a test that passes.
fn warn(scenario: &AnyScenario, warning: &str) {
    let _ = writeln!(io::stderr(), "\n{}", wrapped(&format!("Warning: {}: {warning}.", scenario.subject().name), 0));
}

/// The scenario under random priorities. `None` if a test makes no such further runs.
pub(super) fn by_priority(scenario: &AnyScenario) -> Option<AnyScenario> {
    let has_them = scenario.engine() == Engine::Time && scenario.subject().platform.has_other_orders;
    has_them.then(|| scenario.clone().under(Engine::Pct(Pct::USUAL)))
}

pub(super) fn allows_any_order(scenario: &AnyScenario, seed: u64) -> bool {
    scenario.plan(seed).allows_any_order()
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
pub(super) fn first_half(seeds: Range<u64>) -> Range<u64> {
    seeds.start..seeds.start + (seeds.end - seeds.start).div_ceil(2)
}

/// The first of `seeds` that fails, of those whose plans allow any order of events.
#[cfg(all(feature = "io", feature = "tokio"))]
pub(super) fn first_failure(
    scenario: &AnyScenario,
    seeds: Range<u64>,
) -> Result<Option<(u64, sim_engine::model::findings::Failure)>, PlanError> {
    for seed in seeds.filter(|seed| allows_any_order(scenario, *seed)) {
        if let Some(failure) = scenario.run(seed)?.failure {
            return Ok(Some((seed, failure)));
        }
    }
    Ok(None)
}
