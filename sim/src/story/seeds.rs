//! Seeds that go on from the middle of a story.

use std::panic::Location;

use super::Story;
use super::playing::{Lines, SEED, problem_of};
use super::script::{Ending, Purpose};
use crate::base::Environment;
use crate::base::environment::SHRINK;
use crate::cargo_test;
use crate::cargo_test::failure::{replay_command, tape_text};
use crate::findings::Class;
use crate::report::active_checkers::ActiveCheckers;
use crate::report::ledger::Ledger;
use crate::run::{AnyScenario, AnyWorld, CampaignReport, Judged, repeated_by};
use crate::schedule::PlanError;
use crate::shrink::folder::timeline_of;
use crate::shrink::spelled_out;

impl Story {
    /// Lets `seeds` go on from the call of `try_seeds` with the number `fork`. An error is the text of the test.
    pub(super) fn try_seeds(
        &self,
        (fork, at): (usize, &Location<'_>),
        seeds: u64,
        script: Lines<'_>,
        environment: &Environment,
    ) -> Result<(), String> {
        let (scenario, mut report) = (self.scenario()?, CampaignReport::default());
        let subject = scenario.subject().name;
        let run = |seed, is_recorded| {
            let _called = cargo_test::runs_seed(seed);
            let (world, outcome) = self.run(&scenario, Purpose::Fork { fork, seed }, is_recorded, script)?;
            match outcome.ending {
                Some(Ending::HandedOver) => Ok(world),
                _ => Err(format!(
                    "the script does not reach {at} again, so it or {subject} is not deterministic: {}",
                    problem_of(&world, &outcome).unwrap_or_else(|| "it ends before".to_owned())
                )),
            }
        };
        for seed in environment.seeds_or(0..seeds) {
            let world = run(seed, false)?;
            world.within_limits().map_err(|problem| problem.to_string())?;
            let again = |is_recorded| run(seed, is_recorded).map_err(|problem| PlanError { field: "story", problem });
            let judged = repeated_by(Judged::of(&world, seed), scenario.is_sampled(seed), &again);
            let judged = judged.map_err(|error| error.problem)?;
            if let Some(failure) = &judged.failure {
                let head = format!("\nSeed {seed:#x} fails for {subject} after the story at {at}\n\n");
                let text = match failure.class() {
                    // No timeline and no tape would repeat the run.
                    Class::Divergence => format!("replay: {}", replay_command(seed)),
                    _ => failure_text(&scenario, run(seed, true)?, seed, environment),
                };
                return Err(format!("{head}{}\n\n{text}", failure.paragraph()));
            }
            report.add(judged.into_report());
        }
        if report.runs == 0 {
            return Err(format!("no seed is run at {at}, so nothing is tested"));
        }
        let checkers = ActiveCheckers::of_story();
        let conclusion = Ledger::of_test(&scenario, &report, &checkers, environment.seed.is_some()).conclude();
        // A story chooses its situation, and need not reach all that a campaign does.
        let gaps = conclusion.gaps.iter().map(|gap| &gap.text);
        gaps.chain(&conclusion.warnings).for_each(|text| cargo_test::tapes::warn(text));
        println!(
            "{subject}: {} seeds pass after the story at {at}, with {} events.",
            report.runs, report.totals.events
        );
        Ok(())
    }
}

/// Makes a tape of the whole run, the story included, and shrinks it.
fn failure_text(scenario: &AnyScenario, mut world: AnyWorld, seed: u64, environment: &Environment) -> String {
    let (report, replay) = (Judged::of(&world, seed), replay_command(seed));
    let Some(failure) = report.failure.clone() else { return "It passes when it is run again.".to_owned() };
    let timeline = format!("{}\nreplay: {replay}", timeline_of(&world, &failure));
    if environment.only_replayed().is_some() {
        return format!("{timeline}\nshrink: {SHRINK}=1 {replay}");
    }
    let (schedule, recording) = (world.schedule().clone(), world.take_recording());
    let tape = spelled_out(&scenario.tape(SEED, scenario.plan(seed)), &schedule, &recording, Some(&failure));
    tape_text(tape, (world, report), environment)
        .unwrap_or_else(|| timeline + "\nwarning: no tape repeats this run, so it is not shrunk")
}
