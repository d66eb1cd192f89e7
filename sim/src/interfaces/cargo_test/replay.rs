//! Replays the seed of `RAFT_SIM_SEED` in a test.
//!
//! A test cannot hide what its program prints. So one run gives both the verdict and the timeline, and any further run
//! is announced.

use super::failure::{folder_of, headline, hint_on_order, replay_command, save_original, shrink_line};
use super::screen::Screen;
use crate::analysis::run::{AnyScenario, RunReport};
use crate::analysis::shrink::folder::{ORIGINAL_PAGE, original_page_of, write_original_text};
use crate::interfaces::cargo_test;
use crate::support::{checksums::write_with, whole::write};
use sim_engine::base::Environment;

/// Returns the report of a clean run, or the text of the failing test.
pub(super) fn run(scenario: &AnyScenario, seed: u64, environment: &Environment) -> Result<RunReport, String> {
    let in_plan = |problem| format!("{}: {problem}", scenario.name);
    let mut world = scenario.world(seed).map_err(in_plan)?.recorded_with_log_lines().finished();
    let mut report = RunReport::of(&world, seed);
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
    let (replay, (folder, warning)) = (replay_command(seed), folder_of(scenario, seed, failure, environment));
    let mut foot = format!("replay: {replay}{}\n{warning}", shrink_line(seed));
    foot += &save_original(&scenario.failing_tape(seed, &failure.signature), failure, &folder);
    if let Ok(file) = write_original_text(&folder, &world, failure) {
        foot += &format!("\nmore:   {}", cargo_test::shown(&file));
    }
    let (page, file) = (original_page_of(&world, &report, &scenario.label(), &replay), folder.join(ORIGINAL_PAGE));
    if page.is_some_and(|page| write_with(write, &file, &page).is_ok()) {
        foot += &format!("\nlook:   open {} in a browser", cargo_test::shown(&file));
    }
    let (head, hints) = (headline(scenario, seed), hint_on_order(scenario));
    Err(Screen { hints, world: Some(&world), foot: &foot, ..Screen::new(scenario.subject(), &head, failure) }.text())
}
