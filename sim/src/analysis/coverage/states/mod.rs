//! How thorough a campaign was: the abstract states that its runs reached.
//!
//! A [`State`] describes the whole cluster by a few facts, such as "a leader of an earlier term is still in office" and
//! "a link is cut". It has no node ids, terms or indexes. So states that differ only in the names of the nodes are
//! equal. [`Coverage`] counts the states of many runs, and estimates how often another run would reach a new one.
//!
//! ```
//! # fn of<S: sim::Subject>(scenario: sim::Scenario<S>) -> Result<(), sim::plan::PlanError> {
//! let mut coverage = sim::states::Coverage::default();
//! for seed in 0..1_000 {
//!     let (_, states) = sim::states::of_seed(&scenario, seed)?;
//!     coverage.add(seed, states);
//! }
//! println!("{} states; {} runs had one of their own", coverage.distinct(), coverage.seeds_with_own_states().len());
//! # Ok(())
//! # }
//! ```

mod coverage;

pub use coverage::Coverage;
pub use sim_engine::simulator::world::search::abstraction::State;

use crate::analysis::run::any_world::Look;
use crate::analysis::run::{AnyScenario, AnyWorld, RunReport, Scenario};
use sim_engine::model::plan::PlanError;
use sim_engine::simulator::subject::{AnyAdapter, Subject};

/// Like [`run_seed`](crate::run::run_seed), and also returns the distinct states of the run.
///
/// # Errors
/// If the scenario or its plan is invalid.
pub fn of_seed<S: Subject>(scenario: &Scenario<S>, seed: u64) -> Result<(RunReport, Vec<State>), PlanError> {
    of_any_seed(&scenario.erased(), seed)
}

pub(crate) fn of_any_seed(scenario: &AnyScenario, seed: u64) -> Result<(RunReport, Vec<State>), PlanError> {
    of_seed_and(scenario, seed, &mut |_, _| {})
}

/// Like [`of_seed`], and lets `look` inspect the finished run.
pub(crate) fn of_seed_and(
    scenario: &AnyScenario,
    seed: u64,
    look: Look<'_>,
) -> Result<(RunReport, Vec<State>), PlanError> {
    let (report, states) = scenario.world(seed)?.with_nodes(|world, adapter| {
        let result = finish(world, adapter, seed);
        look(world, adapter);
        result
    });
    Ok((scenario.check_repeatable(report)?, states))
}

/// Runs `world` to its end, after which its nodes may be gone. Returns its report and its distinct states.
pub(crate) fn finish(world: &mut AnyWorld, adapter: &mut dyn AnyAdapter, seed: u64) -> (RunReport, Vec<State>) {
    let mut states = Vec::new();
    world.finish_for_good(adapter, &mut |world, adapter| world.run_with_states(adapter, &mut states));
    (RunReport::of(world, seed), states)
}
