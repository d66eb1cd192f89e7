//! A run whose nodes have their own type, for users who step it themselves.

use std::sync::Arc;

use super::any_world::AnyWorld;
use sim_engine::base::NodeId;
use sim_engine::base::logs::SingleRun;
use sim_engine::model::findings::Failure;
use sim_engine::model::plan::{Decisions, Plan, PlanError};
use sim_engine::simulator::subject::{Adapter, AnyPlan, Subject};
use sim_engine::simulator::trace::{History, Record, Totals};

/// A run that is under way.
///
/// It executes one event after the other, in order of virtual time, and runs all checkers after each event. It is
/// `Clone` if its subject is, so that a run can be forked at any event.
///
/// Its nodes run on the thread that steps it. So even with the feature `hermetic`, they share that thread's thread-local
/// variables, such as the generator of `rand::rng`, with all earlier runs.
#[derive(Clone, Debug)]
pub struct World<S: Subject> {
    pub(crate) any: Box<AnyWorld>,
    pub(crate) adapter: Adapter<S>,
    plan: Plan<S::Settings>,
}

impl<S: Subject> Drop for World<S> {
    fn drop(&mut self) {
        self.any.drop_nodes(&mut self.adapter);
    }
}

impl<S: Subject> World<S> {
    /// Wraps the type-erased run `any`, which must not have begun, and creates the adapter for its nodes.
    #[cfg(all(feature = "command-line", feature = "os"))]
    pub(crate) fn of(any: AnyWorld) -> Self {
        let plan = any.plan().clone().typed();
        Self::of_plan(any, plan)
    }

    /// Like `of`, for a caller that still has the typed `plan` from which `any` was made.
    pub(crate) fn of_plan(mut any: AnyWorld, mut plan: Plan<S::Settings>) -> Self {
        let _scope = any.enter();
        let erased = any.plan();
        (plan.clients, plan.members) = (erased.clients, erased.members);
        Self { adapter: Adapter::new(&erased.settings, erased.nodes), plan, any: Box::new(any) }
    }

    /// The run of `seed` with `plan`, at time 0. Its nodes start with the first [`step`](Self::step).
    ///
    /// # Errors
    /// If the plan is invalid.
    pub fn new(plan: Plan<S::Settings>, seed: u64) -> Result<Self, PlanError> {
        let _single = SingleRun::begin();
        Ok(Self::of_plan(AnyWorld::new(AnyPlan::of::<S>(&plan), seed)?, plan))
    }

    /// Like [`new`](Self::new), but the run keeps a record of every event.
    ///
    /// # Errors
    /// If the plan is invalid.
    pub fn recording(plan: Plan<S::Settings>, seed: u64) -> Result<Self, PlanError> {
        let any = AnyWorld::new(AnyPlan::of::<S>(&plan), seed)?;
        Ok(Self::of_plan(any.recorded_with_log_lines(), plan))
    }

    /// Like `new`, but `decisions` from a tape override the random choices that they name.
    ///
    /// # Errors
    /// If the plan is invalid.
    pub fn taped(plan: Plan<S::Settings>, seed: u64, decisions: Arc<Decisions>) -> Result<Self, PlanError> {
        let _single = SingleRun::begin();
        Ok(Self::of_plan(AnyWorld::taped(AnyPlan::of::<S>(&plan), seed, decisions)?, plan))
    }

    /// Executes events until the plan's end or the first failure.
    pub fn run(&mut self) {
        let _scope = self.any.enter();
        self.any.run(&mut self.adapter);
    }

    /// Executes the next event. Returns whether the run may go on after it.
    pub fn step(&mut self) -> bool {
        let _scope = self.any.enter();
        self.any.step(&mut self.adapter)
    }

    /// Checks the clients' history so far, which is otherwise checked only when the run ends. Call it if you stop
    /// stepping before that. [`failure`](Self::failure) then has any violation.
    pub fn check_history(&mut self) {
        let _scope = self.any.enter();
        self.any.stop(&self.adapter);
    }

    /// Why the run failed, if it did.
    #[must_use]
    pub fn failure(&self) -> Option<&Failure> {
        self.any.failure()
    }

    /// The hash of everything that has happened. Equal runs have equal hashes.
    #[must_use]
    pub fn trace_hash(&self) -> u64 {
        self.any.trace_hash()
    }

    /// The requests of clients and the answers that they got.
    #[must_use]
    pub fn history(&self) -> &History {
        self.any.history()
    }

    /// Every event with its cause, if the run is recorded. The event with the number k is at index k. Event 0 is the
    /// start of the nodes.
    #[must_use]
    pub fn records(&self) -> &[Record] {
        self.any.records()
    }

    /// The plan of the run.
    #[must_use]
    pub fn plan(&self) -> &Plan<S::Settings> {
        &self.plan
    }

    /// The number of events so far.
    #[must_use]
    pub fn events(&self) -> u64 {
        self.any.events()
    }

    /// Counters of what has happened so far, such as deliveries and faults.
    #[must_use]
    pub fn totals(&self) -> Totals {
        self.any.totals()
    }

    /// The virtual time, in nanoseconds since the start of the run.
    #[must_use]
    pub fn now_ns(&self) -> u64 {
        self.any.now_ns()
    }

    /// The node with this id. `None` if it is down.
    #[must_use]
    pub fn node(&self, node: NodeId) -> Option<&S> {
        self.adapter.nodes.get(node.index())?.as_deref().filter(|_| self.any.cluster().running.contains(node))
    }
}
