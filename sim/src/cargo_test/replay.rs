//! Replays the seed of `RAFT_SIM_SEED` in a test.
//!
//! A test cannot hide what its program prints. So one run gives both the verdict and the timeline, and any further run
//! is announced.

use std::fs;

use super::failure::{folder_of, headline, replay_command, save_original};
use crate::base::Environment;
use crate::base::environment::SHRINK;
use crate::cargo_test;
use crate::run::{AnyScenario, Judged};
use crate::shrink::folder::{ORIGINAL_PAGE, original_page, timeline_of};

/// Returns the report of a clean run, or the text of the failing test.
pub(super) fn run(scenario: &AnyScenario, seed: u64, environment: &Environment) -> Result<Judged, String> {
    let in_plan = |problem| format!("{}: {problem}", scenario.name);
    let mut world = scenario.world(seed).map_err(in_plan)?.recorded_with_log_lines().finished();
    let mut report = Judged::of(&world, seed);
    // Log lines, and statics that draw entropy on first use, may have hidden the failure that a campaign has.
    let has_logged = scenario.subject().platform.distrusts_log_lines && world.trace_mut().has_logged();
    let may_differ = scenario.is_sampled(seed) || world.has_drawn() || has_logged;
    if report.failure.is_none() && may_differ || world.within_limits().is_err() {
        println!("---- The run of seed {seed:#x} ends here. It is now repeated, to check its result.");
        report = scenario.run(seed).map_err(in_plan)?;
        if report.failure.is_some() {
            world = scenario.record(seed).map_or(world, |(world, _)| world);
        }
    }
    let Some(failure) = &report.failure else { return Ok(report) };
    let (replay, timeline) = (replay_command(seed), timeline_of(&world, failure));
    let mut text =
        headline(scenario, seed, failure) + &format!("{timeline}\nreplay: {replay}\nshrink: {SHRINK}=1 {replay}\n");
    let (folder, warning) = folder_of(scenario, seed, failure, environment);
    text += &warning;
    text += &save_original(scenario, seed, failure, &folder);
    let file = folder.join(ORIGINAL_PAGE);
    if original_page((world, report), &scenario.label(), &replay).is_some_and(|page| fs::write(&file, page).is_ok()) {
        text += &format!("\nlook:   open {} in a browser", cargo_test::shown(&file));
    }
    Err(text)
}
