//! Runs the variations of a tape: to count how often they show its bug, and later to look for that bug again.
//!
//! Budgets count runs and events, and results are taken in the order of their numbers. So neither the speed of the
//! machine nor the number of threads changes a verdict.

use super::Nearby;
use super::variation::Variation;
use crate::base::Threads;
use crate::base::failure::without_numbers;
use crate::compat::false_assertion_in;
use crate::findings::Failed;
use crate::run::AnyWorld;
use crate::tape::{AnyTape, MOST_VARIATIONS, Variations};
use crate::trace::History;
use crate::trace::history::reports::RequestCounts;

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
}

/// The results of some variations.
#[derive(Default)]
pub(crate) struct Results {
    /// Without those that failed in another way or had no verdict, which may have hidden the bug.
    pub(crate) counts: Variations,
    /// The first one that failed as the tape expects.
    pub(crate) nearby: Option<Nearby>,
    /// The distinct signatures of the other failures.
    pub(crate) others: Vec<String>,
    /// The number of those without a verdict.
    pub(super) undecided: u64,
    pub(super) served: Served,
    runs: u64,
    events: u64,
}

/// What runs have given their checkers to check.
#[derive(Clone, Copy, Default)]
pub(super) struct Served {
    /// Only those of real servers.
    pub(super) requests: RequestCounts,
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
        Self {
            requests: history.map(History::request_counts).unwrap_or_default(),
            has_raft_facts: world.fact_counts().is_some_and(|counts| counts.facts > 0),
            has_assertion: false_assertion_in(&tape.expects).is_some_and(is_reached),
        }
    }

    pub(super) fn add(&mut self, other: Self) {
        self.requests.iter_mut().zip(other.requests).for_each(|(sum, more)| *sum = (sum.0 + more.0, sum.1 + more.1));
        self.has_raft_facts |= other.has_raft_facts;
        self.has_assertion |= other.has_assertion;
    }
}

impl Search<'_> {
    pub(crate) const USUAL: Self = Self { jobs: 1, budget: None, may_go_on: &|| true };

    /// Counts the failing variations of a tape whose bug is still there.
    pub(crate) fn count(self, tape: &AnyTape) -> Variations {
        let is_affordable = |so_far: &Results| match self.budget {
            Some(budget) => so_far.runs < budget,
            None => {
                let effort = COUNTING_EFFORT + so_far.counts.failed;
                is_cheap(tape, so_far.runs / effort, so_far.events / effort)
            }
        };
        self.run(tape, &|so_far| so_far.counts.failed < ENOUGH_FAILURES && is_affordable(so_far)).counts
    }

    /// Looks for the failure that `tape` expects, in as many variations as the `recorded` counts call for. Cheap runs
    /// are made in any case: a change can make a bug much rarer.
    pub(super) fn find(self, tape: &AnyTape, recorded: Option<Variations>) -> Results {
        let needed = recorded.and_then(Variations::needed);
        let most = recorded.map_or(0, usual_budget);
        let wants_more = |so_far: &Results| match self.budget {
            Some(budget) => so_far.runs < budget,
            None if needed.is_some_and(|needed| so_far.counts.tried < needed) && so_far.runs < most => true,
            None => is_cheap(tape, so_far.runs, so_far.events),
        };
        self.run(tape, &|so_far| so_far.nearby.is_none() && wants_more(so_far))
    }

    fn run(self, tape: &AnyTape, wants_more: &dyn Fn(&Results) -> bool) -> Results {
        let mut results = Results::default();
        if !tape.expects_failure() || !(self.may_go_on)() {
            return results;
        }
        let mut take = |attempt| {
            results.add(tape, attempt);
            wants_more(&results) && (self.may_go_on)()
        };
        let mut numbers = 1..MOST_VARIATIONS + 1;
        if self.jobs > 1 {
            let threads = Threads::new(self.jobs).one_by_one(None);
            let _ = threads.in_order(numbers, |number| attempt(tape, number), |one| Ok::<_, ()>(take(one)));
        } else {
            numbers.all(|number| take(attempt(tape, number)));
        }
        results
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
struct Attempt {
    variation: Variation,
    events: u64,
    failure: Option<Failed>,
    /// True if the run, or a part of its history, was not checked.
    is_undecided: bool,
    served: Served,
}

/// `None` if the variation is no valid run: a time may have grown beyond what a plan allows.
fn attempt(tape: &AnyTape, number: u64) -> Option<Attempt> {
    let variation = Variation::draw(tape, number).ok()?;
    let world = variation.world().map(AnyWorld::finished).ok()?;
    // A Raft must recover from any loss. Other protocols may rely on a message or a timer that was withheld.
    let is_fair = |failure: &&Failed| {
        let allows_loss = !failure.code.is_failure_to_recover() && (!world.is_healed() || world.heals_as_raft());
        allows_loss || variation.withholds_nothing()
    };
    let failure = world.failure().filter(is_fair).cloned();
    // A tape without a recovery phase has no final reads, so many workloads never give it a whole verdict. Its bug has
    // shown without them.
    let lacks_final_reads = world.schedule().recovery.is_none() && world.subject().workload.is_some();
    let is_undecided = world.is_unreal() || !lacks_final_reads && world.totals().keys_left_open > 0;
    let events = world.events() + tape.decisions.values.len() as u64;
    Some(Attempt { variation, events, failure, is_undecided, served: Served::of(&world, tape) })
}

impl Results {
    fn add(&mut self, tape: &AnyTape, attempt: Option<Attempt>) {
        self.runs += 1;
        let Some(Attempt { variation, events, failure, is_undecided, served }) = attempt else { return };
        self.served.add(served);
        self.events += events;
        match failure {
            None if is_undecided => self.undecided += 1,
            None => self.counts.tried += 1,
            Some(failure) if failure.has_signature(&tape.expects) => {
                self.counts.tried += 1;
                self.counts.failed += 1;
                self.nearby.get_or_insert(Nearby { failure, variation });
            }
            Some(other) if self.others.contains(&other.signature) => {}
            Some(other) => self.others.push(other.public.signature),
        }
    }
}
