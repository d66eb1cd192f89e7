//! Implements `Script::try_seeds`: random runs that continue from a point in the middle of a story.

use std::panic::Location;

use super::Story;
use super::playing::{Lines, SEED, problem_of};
use super::script::{Ending, Purpose};
use crate::analysis::report::active_checkers::ActiveCheckers;
use crate::analysis::report::ledger::Ledger;
use crate::analysis::run::{AnyScenario, AnyWorld, CampaignReport, RunReport, repeated_by};
use crate::analysis::shrink::spelled_out;
use crate::interfaces::cargo_test;
use crate::interfaces::cargo_test::failure::{of_tape, replay_command, shrink_line};
use crate::interfaces::cargo_test::remembered::{OnExit, Remembered};
use crate::interfaces::cargo_test::screen::{Screen, files_of};
use sim_engine::base::Environment;
use sim_engine::model::findings::Class;
use sim_engine::model::plan::PlanError;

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
        let (subject, on_exit) = (scenario.subject().name, OnExit::new(environment));
        let run = |seed, is_recorded| {
            let _called = cargo_test::runs_seed(seed);
            let _stores = on_exit.of_seed(&scenario, seed);
            let (world, outcome) = self.run(&scenario, Purpose::Fork { fork, seed }, is_recorded, script)?;
            match outcome.ending {
                Some(Ending::HandedOver) => Ok(world),
                _ => Err(format!(
                    "the script does not reach {at} again, so it or {subject} is not deterministic: {}",
                    problem_of(&world, &outcome).unwrap_or_else(|| "it ends before".to_owned())
                )),
            }
        };
        let (remembered, mut work) = (Remembered::unless_replayed(&scenario, environment)?, 0);
        let (seeds, mut again) =
            (environment.seeds_or(0..seeds), remembered.play().or_else(|| remembered.play_originals()));
        // A seed that runs anyway gives the fuller report, and shrinks a run that was stored whole.
        if let Some(again) = again.take_if(|again| !seeds.contains(&again.seed())) {
            return Err(again.text(environment));
        }
        let earlier = remembered.seeds(false).into_iter().filter(|seed| !seeds.contains(seed));
        for seed in seeds.clone().chain(earlier) {
            let world = run(seed, false)?;
            world.within_limits().map_err(|problem| problem.to_string())?;
            let again = |is_recorded| run(seed, is_recorded).map_err(|problem| PlanError { field: "story", problem });
            let judged = repeated_by(RunReport::of(&world, seed), scenario.is_sampled(seed), &again);
            let judged = judged.map_err(|error| error.problem)?;
            if let Some(failure) = &judged.failure {
                let head = format!("Seed {seed:#x} fails for {subject} after the story at {at}");
                let foot = &format!("replay: {}", replay_command(seed));
                let screen = Screen { foot, ..Screen::new(scenario.subject(), &head, failure) };
                let green = ((work + world.work()) / (report.runs + 1)).saturating_mul(seeds.end - seeds.start);
                return Err(match failure.class() {
                    // No timeline and no tape would repeat the run.
                    Class::Divergence => screen.text(),
                    _ => failure_text(&scenario, run(seed, true)?, (seed, green), screen, environment),
                });
            }
            work += world.work();
            report.add(judged);
        }
        if let Some(again) = again.or_else(|| remembered.vary(work)) {
            return Err(again.text(environment));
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
fn failure_text(
    scenario: &AnyScenario,
    mut world: AnyWorld,
    (seed, green): (u64, u64),
    screen: Screen<'_>,
    environment: &Environment,
) -> String {
    let report = RunReport::of(&world, seed);
    let Some(failure) = report.failure.clone() else { return screen.text() + "\nIt passes when it is run again." };
    let folder = cargo_test::run_folder(environment, screen.subject.name, "story-replay", seed);
    let unshrunk = |world: &AnyWorld, remark: &str| {
        let foot = &format!("{}\n{remark}{}", screen.foot, files_of(world, &failure, screen.head, &folder));
        Screen { world: Some(world), foot, ..screen }.text()
    };
    if environment.only_replayed().is_some() {
        return unshrunk(&world, shrink_line(seed).trim_start());
    }
    let (plan, recording) = (world.plan().clone(), world.take_recording());
    let tape = spelled_out(&scenario.tape(SEED, scenario.plan(seed)), &plan, &recording, Some(&failure));
    if !tape.run_once().is_ok_and(|run| run.failure.is_some_and(|failure| failure.signature == tape.expects)) {
        return unshrunk(&world, "warning: no tape repeats this run, so it is not shrunk");
    }
    of_tape(scenario, tape, (world, report), (&failure, green), environment).text(screen.subject, screen.head, "", "")
}
