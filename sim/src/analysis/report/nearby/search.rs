//! Runs the variations of a tape: to count how often they show its bug, and later to look for that bug again.
//!
//! Budgets count runs and events, and results are taken in the order of their numbers. So neither the speed of the
//! machine nor the number of threads changes a verdict.

use std::cell::Cell;
use std::ops::Range;

use super::variation::Variation;
use super::{Nearby, test_plan};
use crate::analysis::run::AnyWorld;
use crate::stored::tape::{AnyTape, Evidence, MAX_VARIATIONS, TestPlan, Variations};
use crate::support::Threads;
use sim_engine::histories::linearizability::{Outcome, Verb};
use sim_engine::model::findings::{Failure, without_numbers};
use sim_engine::model::plan::Plan;
use sim_engine::simulator::trace::History;
use sim_engine::simulator::trace::history::reports::RequestCounts;
use sim_engine::simulator::trace::requests::RequestTotals;
use sim_engine::stored::signatures::false_assertion_in;

/// Runs are cheap until they have had so many events together. The first [`FEW_RUNS`] may have more.
const CHEAP_EVENTS: u64 = 300_000;
const FEW_RUNS: u64 = 50;
const EVENTS_OF_FEW: u64 = 1_000_000;
/// Counting ends after so many failures. More would hardly lower the number of variations that a fix needs.
const ENOUGH_FAILURES: u64 = 10;
/// By default, counting may cost so many times the cheap runs, and once more for each failure.
const COUNTING_EFFORT: u64 = 3;
/// By default, a search may make so many times the counted runs.
const SEARCH_EFFORT: u64 = 6;

/// How variations are run.
#[derive(Clone, Copy)]
pub(crate) struct Search<'a> {
    /// With 1, they run on the thread of the caller.
    pub(crate) jobs: usize,
    /// The most variations of one tape, if the user has named a number.
    pub(crate) budget: Option<u64>,
    pub(crate) may_go_on: &'a dyn Fn() -> bool,
    /// Called after each run, with its [work](AnyWorld::work).
    pub(crate) watch: &'a dyn Fn(Stage, u64),
    /// True for the failures of other bugs that the user knows.
    pub(crate) is_known: &'a dyn Fn(&Failure) -> bool,
}

/// What a search is doing.
#[derive(Clone, Copy)]
#[cfg_attr(not(feature = "command-line"), expect(dead_code))]
pub(crate) enum Stage {
    /// See [`test_plan`].
    Choosing,
    /// With the counts so far.
    Counting(Variations),
}

/// The results of some variations.
#[derive(Default)]
pub(crate) struct Results {
    /// Without those that failed in another way or had no verdict, which may have hidden the bug.
    pub(crate) counts: Variations,
    /// The first one that failed as the tape expects.
    pub(crate) nearby: Option<Nearby>,
    /// The first one of each other failure, without the known ones.
    pub(crate) others: Vec<Nearby>,
    /// The number of those with a known failure.
    pub(crate) known: u64,
    /// The number of those without a verdict.
    pub(super) undecided: u64,
    pub(super) served: Served,
    pub(crate) runs: u64,
    events: u64,
    pub(super) work: u64,
    /// True if a tape will store the counts. They then take a [lucky](Attempt::is_lucky) failure for a clean run.
    are_evidence: bool,
}

/// What runs have given their checkers to check.
#[derive(Clone, Default)]
pub(super) struct Served {
    /// Only those of real servers.
    pub(super) requests: RequestCounts,
    /// The same by operation. A compare-and-set succeeds with any answer: after a fix, that of a tape may never write.
    pub(super) operations: RequestTotals,
    pub(super) has_raft_facts: bool,
    /// True if the assertion was reached that the tape expects to be false.
    pub(super) has_assertion: bool,
}

impl Served {
    pub(super) fn of(world: &AnyWorld, tape: &AnyTape) -> Self {
        let is_reached = |expected| {
            world.totals().features.named.0.iter().any(|(name, met)| *met > 0 && without_numbers(name) == expected)
        };
        // Other tapes may withhold the messages that a reply needs.
        let history = world.subject().platform.has_kernel.then(|| world.history());
        let mut operations = history.map(|_| world.totals().features.requests).unwrap_or_default();
        for op in history.into_iter().flat_map(|history| history.ops().iter()) {
            if op.access.verb != Verb::Get && op.returned.is_some_and(|(_, outcome)| outcome != Outcome::Done) {
                let all = operations.0.iter_mut().filter_map(|it| it.operations.get_mut(op.access.verb.name()));
                all.for_each(|counts| counts.succeeded += 1);
            }
        }
        Self {
            operations,
            requests: history.map(History::request_counts).unwrap_or_default(),
            has_raft_facts: world.fact_counts().is_some_and(|counts| counts.facts > 0),
            has_assertion: false_assertion_in(&tape.expects).is_some_and(is_reached),
        }
    }

    pub(super) fn add(&mut self, other: &Self) {
        self.operations.add(&other.operations);
        self.requests.iter_mut().zip(other.requests).for_each(|(sum, more)| *sum = (sum.0 + more.0, sum.1 + more.1));
        self.has_raft_facts |= other.has_raft_facts;
        self.has_assertion |= other.has_assertion;
    }
}

impl Search<'_> {
    pub(crate) const USUAL: Self =
        Self { jobs: 1, budget: None, may_go_on: &|| true, watch: &|_, _| {}, is_known: &|_| false };

    /// Counts the failing variations of a tape whose bug is still there. If the cheap ones could not show a fix, it
    /// first looks for a better [test](test_plan). `offered` is a further plan that has shown the bug.
    pub(crate) fn count(self, tape: &AnyTape, offered: Option<&Plan<()>>) -> Evidence {
        let is_affordable = |so_far: &Results| match self.budget {
            Some(budget) => so_far.runs < budget,
            None => {
                let effort = COUNTING_EFFORT + so_far.counts.failed;
                is_cheap(tape, so_far.runs / effort, so_far.events / effort)
            }
        };
        let wants_more = |so_far: &Results| so_far.counts.failed < ENOUGH_FAILURES && is_affordable(so_far);
        let is_first = |so_far: &Results| wants_more(so_far) && is_cheap(tape, so_far.runs, so_far.events);
        let own = self.run(tape, None, Results { are_evidence: true, ..Results::default() }, &is_first);
        let is_cheap_test = |needed: u64| is_cheap(tape, needed - 1, own.events / own.runs * (needed - 1));
        let has_better = own.runs > 0 && !own.counts.needed().is_some_and(is_cheap_test) && (self.may_go_on)();
        let counted = |test| {
            let counts = self.run(tape, Some(&test), Results::default(), &wants_more).counts;
            Evidence { counts, test: Some(test) }
        };
        let best = (has_better.then(|| test_plan::choose(self, tape, offered, &own)).flatten().map(counted))
            .filter(|chosen| is_enough(chosen.counts) || chosen.counts.failed > own.counts.failed)
            .unwrap_or_else(|| Evidence { counts: self.run(tape, None, own, &wants_more).counts, test: None });
        let is_measured = |it: &Evidence| it.counts.failed >= ENOUGH_FAILURES;
        let longer = is_measured(&best).then(|| test_plan::repeated_more(tape, &best)).flatten().map(counted);
        longer.filter(|longer| is_measured(longer) && longer.counts.tried < best.counts.tried).unwrap_or(best)
    }

    /// Looks for the failure that `tape` expects, in as many variations as the `recorded` counts call for. Cheap runs
    /// are made in any case: a change can make a bug much rarer.
    pub(super) fn find(self, tape: &AnyTape, recorded: Option<&Evidence>) -> Results {
        let needed = recorded.and_then(|recorded| recorded.counts.needed());
        let most = recorded.map_or(0, |recorded| usual_budget(recorded.counts));
        let wants_more = |so_far: &Results| match self.budget {
            Some(budget) => so_far.runs < budget,
            None if needed.is_some_and(|needed| so_far.counts.tried < needed) && so_far.runs < most => true,
            None => is_cheap(tape, so_far.runs, so_far.events),
        };
        let test = recorded.and_then(|recorded| recorded.test.as_ref());
        self.run(tape, test, Results::default(), &|so_far| so_far.nearby.is_none() && wants_more(so_far))
    }

    /// Like [`find`](Self::find), for any failure that `counts`. The runs that a fix needs are made in any case, and
    /// further ones until all have cost `budget`. Returns their cost too.
    pub(crate) fn find_within(
        tape: &AnyTape,
        recorded: Option<&Evidence>,
        budget: u64,
        counts: &dyn Fn(&Failure) -> bool,
    ) -> (u64, Option<Nearby>) {
        let (spent, runs) = (Cell::new(0), Cell::new(0));
        let needed = recorded.filter(|it| is_enough(it.counts)).and_then(|it| it.counts.needed()).unwrap_or(0);
        let watch = &|_, work| _ = (spent.replace(spent.get() + work), runs.replace(runs.get() + 1));
        let may_go_on = &|| spent.get() < budget || runs.get() < needed;
        let Results { nearby, others, .. } = Search { watch, may_go_on, ..Search::USUAL }.find(tape, recorded);
        (spent.get(), nearby.into_iter().chain(others).find(|nearby| counts(&nearby.failure)))
    }

    /// Adds the next variations to `results`.
    fn run(
        self,
        tape: &AnyTape,
        test: Option<&TestPlan>,
        mut results: Results,
        wants_more: &dyn Fn(&Results) -> bool,
    ) -> Results {
        if tape.expects_failure() && wants_more(&results) && (self.may_go_on)() {
            self.each(results.runs + 1..MAX_VARIATIONS + 1, &|number| attempt(tape, test, number), &mut |attempt| {
                let before = results.work;
                results.add(tape, attempt, self.is_known);
                (self.watch)(Stage::Counting(results.counts), results.work - before);
                wants_more(&results) && (self.may_go_on)()
            });
        }
        results
    }

    /// Calls `take` with the variations of these `numbers`, in their order, until it returns false.
    pub(super) fn each(
        self,
        mut numbers: Range<u64>,
        make: &(dyn Fn(u64) -> Option<Attempt> + Sync),
        take: &mut dyn FnMut(Option<Attempt>) -> bool,
    ) {
        if self.jobs > 1 {
            let _ = Threads::new(self.jobs).one_by_one(None).in_order(numbers, make, |one| Ok::<_, ()>(take(one)));
        } else {
            numbers.all(|number| take(make(number)));
        }
    }
}

/// The most variations that are tried for a tape with these counts, unless the user names a number.
fn usual_budget(recorded: Variations) -> u64 {
    if is_enough(recorded) { SEARCH_EFFORT * recorded.tried } else { recorded.tried }
}

/// True if a tape with these counts can show a fix within the default budget.
pub(crate) fn is_enough(counts: Variations) -> bool {
    counts.needed().is_some_and(|needed| needed <= SEARCH_EFFORT * counts.tried)
}

/// True if counting has ended sooner than for the `stored` counts of the same tape, which should therefore stay.
pub(crate) fn is_weaker(counts: Variations, stored: Variations) -> bool {
    counts.tried < stored.tried && counts.failed < ENOUGH_FAILURES
}

fn is_cheap(tape: &AnyTape, runs: u64, events: u64) -> bool {
    runs < tape.subject().platform.nearby_runs && events <= if runs < FEW_RUNS { EVENTS_OF_FEW } else { CHEAP_EVENTS }
}

/// A variation that was run.
pub(super) struct Attempt {
    variation: Variation,
    events: u64,
    pub(super) work: u64,
    pub(super) failure: Option<Failure>,
    /// The number of repeats of its test plan that it has begun before any failure.
    pub(super) passes: u32,
    /// True if the run, or a part of its history, was not checked.
    is_undecided: bool,
    /// True if the nodes have drawn the random numbers of the tape's own run. An edit that draws one more changes all
    /// later ones, so a failure here does not show that the test would stay red.
    is_lucky: bool,
    served: Served,
}

/// `None` if the variation is no valid run: a time may have grown beyond what a plan allows.
pub(super) fn attempt(tape: &AnyTape, test: Option<&TestPlan>, number: u64) -> Option<Attempt> {
    let variation = Variation::draw(tape, test, number);
    let mut world = variation.world().map(AnyWorld::finished).ok()?;
    // A Raft must recover from any loss. Other protocols may rely on a message or a timer that was withheld.
    let is_fair = |failure: &&Failure| {
        let allows_loss = !failure.code.is_failure_to_recover() && (!world.are_faults_over() || world.exposes_raft());
        allows_loss || variation.withholds_nothing()
    };
    let failure = world.failure().filter(is_fair).cloned();
    // A tape without a recovery phase has no final reads, so many workloads never give it a whole verdict. Its bug has
    // shown without them.
    let lacks_final_reads = world.plan().recovery.is_none() && world.subject().workload.is_some();
    let is_undecided = world.is_unreal() || !lacks_final_reads && world.totals().keys_left_open > 0;
    let (repeats, Range { start, end }) = (test.map_or(1, |test| test.repeats), variation.period.clone());
    let failed_ns = failure.as_ref().map_or(u64::MAX, |it| world.take_recording().plan_ns_after(it.virtual_ms));
    let passes = failed_ns.saturating_sub(start).div_ceil(end - start).clamp(1, repeats.into()) as u32;
    let events = world.events() + tape.decisions.values.len() as u64;
    let is_lucky = variation.has_seed_of(tape) && (tape.subject().platform.is_service || world.has_drawn());
    Some(Attempt {
        variation,
        events,
        work: world.work(),
        failure,
        passes,
        is_undecided,
        is_lucky,
        served: Served::of(&world, tape),
    })
}

impl Results {
    fn add(&mut self, tape: &AnyTape, attempt: Option<Attempt>, is_known: &dyn Fn(&Failure) -> bool) {
        self.runs += 1;
        let Some(Attempt { variation, events, work, failure, is_undecided, is_lucky, served, .. }) = attempt else {
            return;
        };
        self.served.add(&served);
        (self.events, self.work) = (self.events + events, self.work + work);
        match failure {
            None if is_undecided => self.undecided += 1,
            None => self.counts.tried += 1,
            Some(failure) if failure.has_signature(&tape.expects) => {
                self.counts.tried += 1;
                self.counts.failed += u64::from(!(is_lucky && self.are_evidence));
                self.nearby.get_or_insert(Nearby { failure, variation });
            }
            Some(failure) if is_known(&failure) => self.known += 1,
            Some(failure) if self.others.iter().any(|other| other.failure.signature == failure.signature) => {}
            Some(failure) => self.others.push(Nearby { failure, variation }),
        }
    }
}
