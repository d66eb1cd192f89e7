//! Short plans find Figure 8 in Debian's libraft, and shrinking makes a reliable test of it.

use sim::Campaign;
use sim::shrink::{Shrinking, shrink_seed};
use sim_exec::Server;

#[test]
#[ignore = "needs libraft-kv in PATH"]
fn figure_8_of_libraft_shrinks_to_a_short_plan_that_fails_with_other_seeds() {
    if !sim_exec::is_available() {
        return;
    }
    let scenario = sim_exec::scenario("../../tests/published/libraft-figure-8.toml").expect("the file is valid");
    let is_figure_8 = |failure: &sim::run::Failure| failure.checker == "state_machine_safety";
    let search = |first: u64| {
        let report = Campaign { seeds: first..first + 10, jobs: 1, fail_fast: false }.run(&scenario, |_| true);
        report.expect("the plans are valid").failures.into_iter().find(|(_, failure)| is_figure_8(failure))
    };
    let (seed, _) = (0..600).step_by(10).find_map(search).expect("some seed fails");
    let how = Shrinking { most_events: 600_000, ..Shrinking::usual() };
    let tape = shrink_seed(&scenario, seed, &how).expect("the plan is valid").expect("it fails").tape;
    assert!(tape.plan.faults.len() <= 5 && tape.write::<Server>().contains("\"version\": 4"), "{:?}", tape.plan.faults);
    let plan = sim::plan::Plan { duration_ns: 2 * tape.plan.duration_ns, ..tape.plan };
    let fails = |seed: &u64| sim::run_plan::<Server>(&plan, *seed).unwrap().failure.as_ref().is_some_and(is_figure_8);
    assert!((0..12).filter(fails).count() >= 3);
}
