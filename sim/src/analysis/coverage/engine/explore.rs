//! Exhaustive search: tries every order of events in a small cluster, up to a certain number of events.
//!
//! The search is breadth first, so the first violation that it finds has one of the shortest runs. A state that was
//! reached before is not searched again. It is recognised by a 64-bit hash of everything that influences what can
//! happen next, including what the checkers remember. In memory are only these hashes and the tree of moves, not the
//! states. So each level is reached by repeating all moves from the start. This takes a little longer, and needs a
//! thousandth of the memory.
//!
//! Moves on two different nodes commute, because nodes share nothing and each has a clock of its own. Of two such
//! moves, one right after the other and neither caused by the other, only one order is tried: a move of a lower node
//! directly after one of a higher node is left out.
//!
//! No state is missed. Suppose the move `t` of a lower node is left out after the move `u` of a higher one. The state
//! after `u t` is the same as the one after `t u`. The state between `t` and `u` is as near to the start, so it is
//! searched too, and `u` is tried there. Only if the search first reached that state by a move of a still higher node
//! is `u` left out there as well. Then the same argument applies again, and it ends with the highest node.

use std::collections::BTreeSet;
use std::marker::PhantomData;

use super::search::search;
use sim_engine::model::findings::Failure;
use sim_engine::model::plan::{Clients, DiskPlan, Plan, PlanError};
use sim_engine::simulator::subject::{AnyPlan, Explorable, Searched, SearchedSubject};
use sim_engine::simulator::trace::Record;
use sim_engine::simulator::world::Bounds;
use sim_engine::simulator::world::search::abstraction::State;

/// The plan of a search by [`explore`], for a cluster of `nodes`.
///
/// If `loses` is true, disk writes take time, and a crash may lose the pending ones. Otherwise writes complete at once.
#[must_use]
pub fn search_plan<Settings>(nodes: u8, settings: Settings, loses: bool) -> Plan<Settings> {
    let write_ns = if loses { (1, 1) } else { (0, 0) };
    Plan {
        duration_ns: 1,
        disk: DiskPlan { write_ns, loses, tears: false, ..DiskPlan::default() },
        clients: Clients::Open { every_ns: 1 },
        ..Plan::new(nodes, settings)
    }
}

/// The result of a search.
#[derive(Clone, PartialEq, Debug)]
pub struct Exploration {
    /// All runs of up to this many events were searched.
    pub depth: u32,
    /// The number of different states in these runs.
    pub states: u64,
    /// The number of moves that were tried. A move is the execution of one event in one state.
    pub moves: u64,
    /// The number of states by the number of terms that have had a leader: `by_elections[2]` counts the states with two
    /// such terms.
    pub by_elections: Vec<u64>,
    /// Whether a violation was found.
    pub verdict: Verdict,
}

/// The result of model checking: whether a run within the limits violates a property.
#[doc(alias = "model checking")]
#[derive(Clone, PartialEq, Debug)]
pub enum Verdict {
    /// No run within the limits violates a property.
    Clean {
        /// True if the search also covered all longer runs: a greater depth would find no new state.
        is_whole: bool,
    },
    /// The failure, and a shortest run that ends with it, event by event. Its times have little meaning, since each
    /// node has its own clock.
    Violated(Failure, Vec<Record>),
    /// Inconclusive: the search reached its limit on the number of states. Nothing is known about runs longer than
    /// [`depth`](Exploration::depth).
    Unknown,
}

/// Searches all runs of `plan` within `bounds`. The search uses the cluster, the settings, the disks and the operations
/// of the plan. Operations happen in the given order, but at any time. Faults, clients and the network of the plan are
/// ignored: the search has its own.
///
/// # Errors
/// If the plan is invalid, or has drifting clocks.
pub fn explore<S: Explorable>(plan: &Plan<S::Settings>, bounds: &Bounds) -> Result<Exploration, PlanError> {
    explore_watched(&Searched::<S>(PhantomData), &AnyPlan::of::<S>(plan), bounds, 1, false, &mut |_, _| {})
        .map(|(found, _)| found)
}

/// Like [`explore`], on `jobs` threads. If `lists_abstract_states` is set, it also returns those of the search. Calls
/// `watch` again and again with the length of the runs that are being searched, and the number of states so far.
pub(crate) fn explore_watched(
    subject: &dyn SearchedSubject,
    plan: &AnyPlan,
    bounds: &Bounds,
    jobs: usize,
    lists_abstract_states: bool,
    watch: &mut dyn FnMut(u32, u64),
) -> Result<(Exploration, BTreeSet<State>), PlanError> {
    if let Some(drift) = plan.clock_drift_ppm.iter().find(|drift| **drift != 0) {
        let problem = format!("{drift}: a search has clocks of its own, which do not drift");
        return Err(PlanError { field: "clock_drift_ppm", problem });
    }
    let clients = Clients::Open { every_ns: plan.duration_ns.max(1) };
    let mut searched = Plan { clients, recovery: None, ..plan.clone() };
    searched.clear_faults();
    search(subject, &searched, bounds, jobs, lists_abstract_states, watch)
}
