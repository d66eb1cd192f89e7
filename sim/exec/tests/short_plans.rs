//! Short plans find Figure 8 in Debian's libraft, and shrinking makes a reliable test of it.

use sim::plan::Plan;
use sim::run::Failure;
use sim::shrink::{Shrinking, shrink_seed};
use sim_exec::Server;

use crate::servers::edited;

fn is_figure_8(failure: Option<Failure>) -> bool {
    failure.is_some_and(|failure| failure.checker == "state_machine_safety")
}

/// With a quarter of the usual budget, shrinking needs some luck. So this takes the first seed that has it.
#[test]
#[ignore = "needs libraft-kv in PATH"]
fn figure_8_of_libraft_shrinks_to_a_short_plan_that_fails_with_other_seeds() {
    if !sim_exec::is_available() {
        return;
    }
    let scenario = edited("../../tests/published/libraft-figure-8.toml", &[]);
    let shrinks_well = |seed| {
        let how = Shrinking { most_events: 600_000, ..Shrinking::usual() };
        let tape = shrink_seed(&scenario, seed, &how).unwrap().unwrap().tape;
        let is_short = tape.plan.steps.len() <= 5;
        let plan = Plan { duration_ns: 2 * tape.plan.duration_ns, ..tape.plan };
        let fails = |seed: &u64| is_figure_8(sim::run_plan::<Server>(&plan, *seed).unwrap().failure);
        is_short && (0..12).filter(fails).count() >= 4
    };
    // Runs of real servers are slow, so the search begins with a seed that is known to have that luck.
    let seeds = (195..1_500).chain(0..195);
    assert!(seeds.filter(|seed| is_figure_8(sim::run_seed(&scenario, *seed).unwrap().failure)).any(shrinks_well));
}
