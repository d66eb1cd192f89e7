//! A run with every checker: the simulator, observed by all of them.

use std::sync::Arc;

use crate::checkers::Checkers;
use crate::failure::Failure;
use crate::history::History;
use crate::node::NodeId;
use crate::plan::Plan;
use crate::plan_error::PlanError;
use crate::shrink::recording::Recording;
use crate::shrink::timetable::Timetable;
use crate::states::State;
use crate::subject::Subject;
use crate::tape::Decisions;
use crate::totals::Totals;
use crate::trace::Record;
use crate::view::Cluster;
use crate::world::Simulator;

/// A run that is under way.
///
/// Executes one event after the other, in order of virtual time, and lets all checkers judge after each event. It is
/// `Clone` if its subject is, so that a run can be continued in several ways from any event on.
#[derive(Clone, Debug)]
pub struct World<S: Subject>(Simulator<S, Checkers>);

impl<S: Subject> World<S> {
    /// The run of `seed` with `plan`, at time 0. Its nodes start with the first [`step`](Self::step).
    ///
    /// # Errors
    /// Where the plan makes no sense.
    pub fn new(plan: Plan<S::Settings>, seed: u64) -> Result<Self, PlanError> {
        Simulator::new(plan, seed, Checkers::default()).map(Self)
    }

    /// Like [`new`](Self::new), but the run keeps a record of every event.
    ///
    /// # Errors
    /// Where the plan makes no sense.
    pub fn recording(plan: Plan<S::Settings>, seed: u64) -> Result<Self, PlanError> {
        let mut world = Self::new(plan, seed)?;
        world.record();
        Ok(world)
    }

    /// The run of `seed` with `plan`, except that `decisions` decide what they name.
    ///
    /// # Errors
    /// Where the plan makes no sense.
    pub fn taped(plan: Plan<S::Settings>, seed: u64, decisions: Arc<Decisions>) -> Result<Self, PlanError> {
        Self::by_timetable(plan, seed, decisions, None)
    }

    /// Like [`taped`](Self::taped). A `timetable` replaces what `decisions` say about messages and writes.
    pub(crate) fn by_timetable(
        plan: Plan<S::Settings>,
        seed: u64,
        decisions: Arc<Decisions>,
        timetable: Option<Timetable>,
    ) -> Result<Self, PlanError> {
        Simulator::taped(plan, seed, decisions, timetable, Checkers::default()).map(Self)
    }

    /// The same run, in which these checkers are switched off. For a run that has not begun.
    #[must_use]
    pub(crate) fn without(mut self, checkers: &[&'static str]) -> Self {
        if !checkers.is_empty() {
            self.0.observer = Checkers::without(checkers);
        }
        self
    }

    /// Executes events until the plan's end or the first failure.
    pub fn run(&mut self) {
        self.0.run();
    }

    /// Executes the next event. Returns whether the run may go on after it.
    pub fn step(&mut self) -> bool {
        self.0.step()
    }

    /// Executes events until an abstract state is due, and returns it. `None` if the run has ended.
    pub(crate) fn run_to_next_state(&mut self) -> Option<State> {
        self.0.run_to_next_state()
    }

    /// Continues with a plan that is the same up to the current time.
    pub(crate) fn branch(&mut self, plan: Plan<S::Settings>) {
        self.0.branch(plan);
    }

    /// Why the run failed, if it did.
    #[must_use]
    pub fn failure(&self) -> Option<&Failure> {
        self.0.failure()
    }

    /// The hash of everything that has happened. Equal runs have equal hashes.
    #[must_use]
    pub fn trace_hash(&self) -> u64 {
        self.0.trace_hash()
    }

    /// The requests of clients and the answers that they got.
    #[must_use]
    pub fn history(&self) -> &History {
        self.0.observer.history()
    }

    /// Every event with its cause, if the run is recorded. The event with the number k is at index k. Event 0 is the
    /// start of the nodes.
    #[must_use]
    pub fn records(&self) -> &[Record] {
        self.0.records()
    }

    /// True if the run plays a tape that names decisions, and has come to none of them.
    pub(crate) fn ignores_tape(&self) -> bool {
        self.0.ignores_tape()
    }

    /// The nodes, with their disks and what they have shown.
    pub(crate) fn cluster(&self) -> &Cluster<S> {
        self.0.cluster()
    }

    /// The plan of the run.
    #[must_use]
    pub fn plan(&self) -> &Plan<S::Settings> {
        &self.0.cluster().plan
    }

    /// The number of events so far.
    #[must_use]
    pub fn events(&self) -> u64 {
        self.0.events()
    }

    /// What has happened, in numbers.
    #[must_use]
    pub fn totals(&self) -> Totals {
        let (mut totals, checkers) = (self.0.totals(), &self.0.observer);
        totals.operations = checkers.operations();
        totals.repeats = checkers.history().repeats();
        totals.keys_left_open = checkers.keys_left_open();
        totals.marks.add(checkers.marks());
        totals
    }

    /// The virtual time, in nanoseconds since the start of the run.
    #[must_use]
    pub fn now_ns(&self) -> u64 {
        self.0.cluster().now_ns
    }

    /// The node with this id. `None` if it is down.
    #[must_use]
    pub fn node(&self, node: NodeId) -> Option<&S> {
        let cluster = self.0.cluster();
        cluster.subjects.first(cluster.plan.nodes).get(node.index())?.as_deref()
    }

    /// Keeps a record of every event from here on. For a run that has not begun.
    pub(crate) fn record(&mut self) {
        self.0.record();
    }

    /// Ends the run with a panic that happened in a node.
    pub(crate) fn fail_with_panic(&mut self, message: String) {
        self.0.fail_with_panic(message);
    }

    /// Hands over the recording of a run that was made with [`taped`](Self::taped). Empty for other runs.
    pub(crate) fn take_recording(&mut self) -> Recording {
        self.0.take_recording()
    }

    /// Prepares the run for [`reroll`](Self::reroll), so that this can also change the random numbers that nodes draw
    /// themselves.
    pub(crate) fn prepare_reroll(&mut self) {
        self.0.prepare_reroll();
    }

    /// Draws anew whatever is still to be drawn. Messages under way and the timers that nodes have set stay as they
    /// are. The same `salt` always gives the same numbers.
    pub(crate) fn reroll(&mut self, salt: u64) {
        self.0.reroll(salt);
    }
}
