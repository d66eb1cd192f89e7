//! A run of any subject: the simulator, observed by all checkers.

use std::cell::Cell;
use std::fmt;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use crate::trace::current;
use sim_engine::base::hermetic::on_new_thread;
use sim_engine::base::{Scope, catch_panic};
use sim_engine::model::plan::{Decisions, PlanError};
use sim_engine::simulator::checkers::{Checkers, all_of, to_switch_off};
use sim_engine::simulator::subject::{AnyAdapter, AnyPlan, SubjectInfo};
use sim_engine::simulator::trace::Totals;
use sim_histories::PLUGINS;

use sim_engine::simulator::world::{Simulator, Timetable};

/// Starting a run takes about as much time as this many events.
pub(crate) const EVENTS_FOR_A_START: u64 = 100;

thread_local! {
    static WORK: Cell<u64> = const { Cell::new(0) };
}

/// The total cost of all runs that this thread has made, in events. Tests use it as a budget because, unlike time, it
/// is the same on every machine.
pub(crate) fn work_of_thread() -> u64 {
    WORK.get()
}

/// Adds the cost of runs to [`work_of_thread`].
pub(crate) fn add_work(events: u64) {
    WORK.set(WORK.get() + events);
}

/// A [`World`](crate::run::World) without its nodes. They are in an adapter, which each step borrows.
pub(crate) struct AnyWorld(Box<Simulator>);

// Not derived: a derived function is compiled again in each crate that calls it.
impl Clone for AnyWorld {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

/// Generic code should call only small simulator functions through this `Deref`, because each user's crate compiles
/// those functions again.
impl Deref for AnyWorld {
    type Target = Simulator;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl DerefMut for AnyWorld {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.0
    }
}

impl fmt::Debug for AnyWorld {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (plan, failure) = (self.plan(), self.failure());
        let mut run = f.debug_struct("Run");
        run.field("plan", plan)
            .field("now_ns", &self.now_ns())
            .field("events", &self.events())
            .field("failure", &failure);
        run.finish_non_exhaustive()
    }
}

/// A callback that inspects a finished run and its nodes.
pub(crate) type Look<'a> = &'a mut (dyn FnMut(&AnyWorld, &mut dyn AnyAdapter) + Send);

/// The checkers of the subject, except those that `plan` opts out of. Returns an error if an opt-out is unknown.
fn checkers_of(plan: &AnyPlan) -> Result<Checkers, PlanError> {
    to_switch_off(plan.subject(), &plan.without)?;
    Ok(Checkers::of(plan.subject(), &Vec::from_iter(plan.opt_outs())))
}

impl AnyWorld {
    /// The run of `seed` with `plan`, at time 0. Its nodes start with the first [`step`](Self::step).
    pub(crate) fn new(plan: AnyPlan, seed: u64) -> Result<Self, PlanError> {
        let checkers = checkers_of(&plan)?;
        Simulator::new(plan, seed, checkers, PLUGINS).map(Box::new).map(Self)
    }

    /// Like `new`, but `decisions` from a tape override the random choices that they name.
    pub(crate) fn taped(plan: AnyPlan, seed: u64, decisions: Arc<Decisions>) -> Result<Self, PlanError> {
        Self::by_timetable(plan, seed, decisions, None)
    }

    /// Like [`taped`](Self::taped). A `timetable` replaces what `decisions` say about messages and writes.
    pub(crate) fn by_timetable(
        plan: AnyPlan,
        seed: u64,
        decisions: Arc<Decisions>,
        timetable: Option<Timetable>,
    ) -> Result<Self, PlanError> {
        let checkers = checkers_of(&plan)?;
        Simulator::taped(plan, seed, decisions, timetable, checkers, PLUGINS).map(Box::new).map(Self)
    }

    /// Turns off all checkers. Call it before the first event.
    pub(crate) fn unchecked(mut self) -> Self {
        self.0.observer =
            Checkers::of(self.subject(), &all_of(self.subject()).map(|about| about.name).collect::<Vec<_>>());
        self
    }

    /// Creates an adapter, which holds the nodes, and calls `action` with it and this run. The run must not have begun.
    /// The nodes are dropped afterwards, so the run cannot continue, but its results can still be read.
    ///
    /// With the feature `hermetic`, `action` runs on a new thread.
    pub(crate) fn with_nodes<T: Send>(&mut self, action: impl FnOnce(&mut Self, &mut dyn AnyAdapter) -> T + Send) -> T {
        let (mut action, mut result) = (Some(action), None);
        self.lend_nodes(&mut |world, adapter| result = action.take().map(|action| action(world, adapter)));
        result.expect("`lend_nodes` calls its argument once")
    }

    /// The non-generic body of `with_nodes`. It also adds the cost of the run to `work_of_thread`.
    fn lend_nodes(&mut self, action: &mut (dyn FnMut(&mut Self, &mut dyn AnyAdapter) + Send)) {
        let (settings, nodes) = (self.plan().settings.clone(), self.plan().nodes);
        on_new_thread(self.first_seed(), &mut || {
            let _scope = self.enter();
            settings.with_adapter(nodes, |adapter| {
                action(self, adapter);
                self.drop_nodes(adapter);
            });
        });
        add_work(EVENTS_FOR_A_START + self.events());
    }

    /// What the run has cost so far: its start, its events, and the system calls of real processes.
    pub(crate) fn work(&self) -> u64 {
        EVENTS_FOR_A_START + self.events() + self.system_calls()
    }

    /// Marks the current thread as executing this run, until the returned guard is dropped. Call it before any call
    /// into the subject.
    pub(crate) fn enter(&mut self) -> Scope {
        self.0.enter()
    }

    /// Drops all nodes. Their destructors may panic.
    pub(crate) fn drop_nodes(&mut self, adapter: &mut dyn AnyAdapter) {
        self.0.drop_nodes(adapter);
    }

    /// Executes the whole run, which must not have begun, and returns it without its nodes.
    pub(crate) fn finished(self) -> Self {
        self.finished_and(&mut |_, _| {})
    }

    /// Like [`finished`](Self::finished), and calls `look` before the nodes are dropped. In a long run, the growth
    /// check may already have dropped them.
    pub(crate) fn finished_and(mut self, look: Look<'_>) -> Self {
        self.with_nodes(|world, adapter| {
            world.finish_for_good(adapter, &mut |world, adapter| world.0.run(adapter));
            look(world, adapter);
        });
        self
    }

    /// Calls `run`, which must execute the remaining events, and turns a panic into a failure. The caller must not need
    /// the nodes afterwards: the growth check of a long run drops them to measure their memory, which saves a rerun.
    pub(crate) fn finish_for_good(
        &mut self,
        adapter: &mut dyn AnyAdapter,
        run: &mut dyn FnMut(&mut Self, &mut dyn AnyAdapter),
    ) {
        self.catching_panics_unsettled(&mut |world| run(world, adapter));
        self.settle_growth(Some(adapter));
    }

    /// Runs to the end. If a node panics, the run ends with a failure.
    pub(crate) fn finish(&mut self, adapter: &mut dyn AnyAdapter) {
        self.catching_panics(&mut |world| world.0.run(adapter));
    }

    /// Like [`finish`](Self::finish), but pauses once the run has executed `events` events in total.
    pub(crate) fn advance(&mut self, adapter: &mut dyn AnyAdapter, events: u64) {
        self.catching_panics(&mut |world| while world.events() < events && world.run_until(adapter, events) {});
    }

    /// Calls `action`. If a node panics, the run ends with a failure. If `action` has completed a long run, the growth
    /// check follows.
    pub(crate) fn catching_panics(&mut self, action: &mut dyn FnMut(&mut Self)) {
        self.catching_panics_unsettled(action);
        self.settle_growth(None);
    }

    /// Like `catching_panics`, without the growth check.
    fn catching_panics_unsettled(&mut self, action: &mut dyn FnMut(&mut Self)) {
        let _scope = self.enter();
        if let Err(message) = catch_panic(|| action(self)) {
            self.0.fail_with_panic(&message);
            // The history check calls the user's model. If that caused the first panic, it panics again here.
            let _ = catch_panic(|| self.0.check_history_after_failure());
        }
    }

    /// Executes events until the plan's end or the first failure.
    pub(crate) fn run(&mut self, adapter: &mut dyn AnyAdapter) {
        self.0.run(adapter);
        self.settle_growth(None);
    }

    /// Executes the next event. Returns whether the run may go on after it.
    pub(crate) fn step(&mut self, adapter: &mut dyn AnyAdapter) -> bool {
        self.run_until(adapter, 0)
    }

    /// Like [`step`](Self::step), but may continue until the run has executed `events` events in total.
    fn run_until(&mut self, adapter: &mut dyn AnyAdapter, events: u64) -> bool {
        let goes_on = self.0.run_until(adapter, events);
        if !goes_on {
            self.settle_growth(None);
        }
        goes_on
    }

    /// Performs the end-of-run checks now. For callers that stop a run before the end of its plan.
    pub(crate) fn stop(&mut self, adapter: &dyn AnyAdapter) {
        self.0.stop_run(adapter);
    }

    pub(crate) fn plan(&self) -> &AnyPlan {
        &self.0.cluster().plan
    }

    /// The counters of the simulator, plus those of the checkers.
    pub(crate) fn totals(&self) -> Totals {
        let (mut totals, checkers) = (self.0.totals(), &self.0.observer);
        totals.keys_left_open += checkers.keys_left_open();
        totals.marks.add(checkers.marks());
        totals
    }

    pub(crate) fn now_ns(&self) -> u64 {
        self.0.cluster().now_ns
    }

    pub(crate) fn subject(&self) -> &SubjectInfo {
        &self.cluster().subject
    }

    /// Turns on the recording of every event. Call it before the first event.
    pub(crate) fn recorded(mut self) -> Self {
        self.0.record(current::event_begins);
        self
    }
}
