//! How thorough a campaign was: the abstract states that its runs reached.
//!
//! A [`State`] describes the whole cluster by a few facts, such as "a leader of an earlier term is still in office" and
//! "a link is cut". It has no node ids, terms or indexes. So states that differ only in the names of the nodes are
//! equal. [`Coverage`] counts the states of many runs, and estimates how often another run would reach a new one.
//!
//! ```
//! # fn of<S: sim::Subject>(scenario: sim::Scenario<S>) -> Result<(), sim::PlanError> {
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

pub use crate::world::search::abstraction::State;
pub use coverage::Coverage;

use crate::run::{AnyScenario, AnyWorld, Judged, RunReport, Scenario};
use crate::schedule::PlanError;
use crate::subject::{AnyAdapter, Subject};

/// The first time that a run was seen in a state.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Visit {
    pub(crate) state: State,
    /// The number of events until then.
    pub(crate) event: u64,
    pub(crate) at_ns: u64,
}

/// Like [`run_seed`](crate::run::run_seed), and also returns the distinct states of the run.
///
/// # Errors
/// If the plan of the scenario makes no sense.
pub fn of_seed<S: Subject>(scenario: &Scenario<S>, seed: u64) -> Result<(RunReport, Vec<State>), PlanError> {
    of_any_seed(&scenario.erased(), seed).map(|(run, states)| (run.into_report(), states))
}

pub(crate) fn of_any_seed(scenario: &AnyScenario, seed: u64) -> Result<(Judged, Vec<State>), PlanError> {
    let (report, visits) = visits_of_seed(scenario, seed)?;
    Ok((report, visits.iter().map(|visit| visit.state).collect()))
}

/// Like [`of_seed`], with the moment at which each state was reached.
pub(crate) fn visits_of_seed(scenario: &AnyScenario, seed: u64) -> Result<(Judged, Vec<Visit>), PlanError> {
    let (report, visits) = scenario.world(seed)?.with_nodes(|world, adapter| finish(world, adapter, seed));
    Ok((scenario.check_repeatable(report)?, visits))
}

/// Runs `world` to its end, after which its nodes may be gone. Returns its report, and the distinct states from here on.
pub(crate) fn finish(world: &mut AnyWorld, adapter: &mut dyn AnyAdapter, seed: u64) -> (Judged, Vec<Visit>) {
    let mut visits: Vec<Visit> = Vec::new();
    // A bit for each hash of a visited state. It spares most searches in `visits`.
    let mut hashes = [0_u64; 64];
    world.finish_for_good(adapter, &mut |world, adapter| {
        while let Some(state) = world.run_to_next_state(adapter) {
            let hash = state.0.wrapping_mul(0x9E37_79B1) as usize >> 20;
            let (word, bit) = (&mut hashes[hash / 64], 1 << (hash % 64));
            if *word & bit == 0 || visits.iter().rev().all(|visit| visit.state != state) {
                *word |= bit;
                visits.push(Visit { state, event: world.events(), at_ns: world.now_ns() });
            }
        }
    });
    (Judged::of(world, seed), visits)
}
