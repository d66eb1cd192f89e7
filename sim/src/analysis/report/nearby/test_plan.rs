//! Chooses the plan whose runs show a bug most often for their cost.
//!
//! The shortest run is often a lucky one: it has one chance to meet its bug, and pays for the start of the cluster. So
//! its plan competes with that of the run before shrinking, and both may repeat their faults. The runs of this contest
//! are not counted as evidence, since the winner has had more than its share of luck in them.

use super::search::{Attempt, Results, Search, Stage, attempt};
use crate::stored::tape::{AnyTape, Evidence, MAX_REPEATS, MAX_VARIATIONS, TestPlan, Variations};
use sim_engine::model::findings::{Code, checker_in};
use sim_engine::model::plan::{Action, Calls, Effect, Plan};

/// The first plan with so many failures wins.
const FAILURES: u64 = 4;
/// Each plan may cost so many times the cheap variations, and once more for each of its failures.
const EFFORT: u64 = 3;
/// The few cheap variations of slow runs may be very short. They count as at least this part of shrinking's budget.
const PARTS_OF_SHRINKING: u64 = 8;
/// The server that is first to send so often mostly leads.
const SENDS_OF_A_LEADER: u32 = 12;
/// A plan has so many runs at a time.
const RUNS: u64 = 2;

struct Entrant {
    test: TestPlan,
    most_repeats: u32,
    work: u64,
    failures: u64,
    /// Its runs with any failure.
    ended: u64,
    /// How often its runs have gone through the plan.
    passes: u64,
    /// The latest repeat in which a run has failed. Some bugs show only at the start of a cluster.
    latest: Option<u32>,
}

/// `own` are the results of the cheap variations of the tape itself. `None` if those are best.
pub(super) fn choose(
    search: Search<'_>,
    tape: &AnyTape,
    offered: Option<&Plan<()>>,
    own: &Results,
) -> Option<TestPlan> {
    if needs_own_length(tape) {
        return None;
    }
    let offered = offered.filter(|plan| **plan != tape.plan.with_settings(()));
    let aimed = aimed_at_leader(tape.plan.with_settings(()));
    let others = aimed.as_ref().into_iter().chain(offered).map(Some);
    let mut entrants: Vec<Entrant> = [None].into_iter().chain(others).map(|it| Entrant::new(tape, it)).collect();
    let (mut number, mut goes_on) = (MAX_VARIATIONS, true);
    let named = search.budget.map(|runs| own.work / own.runs.max(1) * runs);
    let platform = tape.subject().platform;
    let unit = own.work.max(if platform.is_slow { platform.shrink_work / PARTS_OF_SHRINKING } else { 0 });
    while goes_on && entrants.iter().all(|one| one.failures < FAILURES) {
        let open = entrants.iter_mut().filter(|one| one.work < named.unwrap_or(unit * (EFFORT + one.failures)));
        let Some(next) = open.min_by_key(|one| one.work) else { break };
        let (test, mut attempts) = (next.test.clone(), Vec::new());
        search.each(number + 1..number + 1 + RUNS, &|number| attempt(tape, Some(&test), number), &mut |attempt| {
            (search.watch)(Stage::Choosing, attempt.as_ref().map_or(0, |attempt| attempt.work));
            attempts.push(attempt);
            goes_on = (search.may_go_on)();
            goes_on
        });
        next.add(tape, &attempts);
        number += RUNS;
    }
    let best =
        entrants.into_iter().reduce(|one, other| match one.failures * other.work < other.failures * one.work {
            true => other,
            false => one,
        })?;
    // Few runs give a rough rate. In doubt, fresh seeds are better, since they depend least on the code.
    let is_better = best.failures > 0 && 2 * best.failures * own.work >= own.counts.failed * best.work;
    is_better.then(|| TestPlan { repeats: best.repeats(), ..best.test })
}

/// The test of `counted` with more repeats, since the contest has had too few runs to find their number. `None` if it
/// has enough, or if runs do not pay for the start of real servers.
pub(super) fn repeated_more(tape: &AnyTape, counted: &Evidence) -> Option<TestPlan> {
    let test = counted.test.clone().unwrap_or(TestPlan { repeats: 1, plan: None });
    let most = most_repeats(tape, test.plan.as_ref().map(|plan| plan.with_settings(())));
    let repeats = wanted_repeats(test.repeats, counted.counts).min(most.into()) as u32;
    let is_worth_it = repeats > test.repeats && tape.subject().platform.has_kernel && !needs_own_length(tape);
    is_worth_it.then_some(TestPlan { repeats, ..test })
}

/// The repeats with which at least two runs in three fail, if `repeats` have given these counts.
fn wanted_repeats(repeats: u32, Variations { tried, failed }: Variations) -> u64 {
    let repeats = u64::from(repeats);
    // A run that expects one and a half failures has at least one in about three cases of four.
    if 3 * failed < 2 * tried { (3 * tried * repeats).div_ceil(2 * failed.max(1)) } else { repeats }
}

/// Growth shows only in a run of the length in which it was measured.
fn needs_own_length(tape: &AnyTape) -> bool {
    checker_in(&tape.expects) == Code::Grows.checker()
}

/// How often `plan`, or else that of `tape`, may be repeated.
fn most_repeats(tape: &AnyTape, plan: Option<Plan<()>>) -> u32 {
    // A cluster need not survive more of these than its scenario has drawn.
    let lasts = |effect: &Effect| effect.loses_durable_data() || effect.breaks_clocks() || *effect == Effect::Upgrade;
    if plan.unwrap_or_else(|| tape.plan.with_settings(())).has(lasts) { 1 } else { MAX_REPEATS }
}

/// A rare call is rare only once, so the repeats of a fault that waits for one strike late and anywhere. In this plan,
/// such faults hit the server that sends most. `None` if there are none.
fn aimed_at_leader(mut plan: Plan<()>) -> Option<Plan<()>> {
    let mut is_changed = false;
    for step in &mut plan.steps {
        if let Action::OnCall(trigger, _) = &mut step.action
            && matches!(trigger.calls, Calls::Rare(_) | Calls::OfKind(_))
        {
            trigger.calls = Calls::Sends;
            trigger.nth = SENDS_OF_A_LEADER;
            is_changed = true;
        }
    }
    (is_changed && plan.nodes > 1).then_some(plan)
}

impl Entrant {
    fn new(tape: &AnyTape, plan: Option<&Plan<()>>) -> Self {
        let test =
            TestPlan { repeats: 1, plan: plan.map(|plan| Plan { without: Vec::new(), ..plan.with_settings(None) }) };
        Self {
            test,
            most_repeats: most_repeats(tape, plan.cloned()),
            work: 0,
            failures: 0,
            ended: 0,
            passes: 0,
            latest: None,
        }
    }

    /// With so many repeats, about three times as many runs show the bug as are clean. It must have a failure.
    fn repeats(&self) -> u32 {
        // A few early failures may be chance.
        let latest = self.latest.filter(|_| self.failures >= FAILURES).map_or(u64::MAX, u64::from);
        let mean = (self.passes / self.ended).min(latest);
        // Other failures end runs too. The share of clean ones halves with each three quarters of the mean.
        let halvings = u64::from((1 + 3 * self.ended / self.failures).ilog2());
        (3 * mean * halvings / 4).clamp(1, self.most_repeats.into()) as u32
    }

    /// Doubles the repeats if all runs were clean, and halves them if none was.
    fn add(&mut self, tape: &AnyTape, attempts: &[Option<Attempt>]) {
        let (repeats, mut clean) = (self.test.repeats, 0);
        for attempt in attempts {
            let Some(Attempt { work, failure, passes, .. }) = attempt else {
                // A plan that makes no sense must not keep the turn.
                self.work += self.work.max(1_000);
                continue;
            };
            self.work += work;
            self.passes += u64::from(*passes);
            if failure.as_ref().is_some_and(|failure| failure.has_signature(&tape.expects)) {
                (self.failures, self.latest) = (self.failures + 1, self.latest.max(Some(*passes)));
            }
            self.ended += u64::from(failure.is_some());
            clean += u64::from(failure.is_none());
        }
        self.test.repeats = match clean {
            0 => repeats.div_ceil(2),
            RUNS => (2 * repeats).min(self.most_repeats).min(self.latest.map_or(u32::MAX, |latest| 4 * latest)),
            _ => repeats,
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plan_that_seldom_fails_gets_more_repeats() {
        let wanted = |repeats, tried| wanted_repeats(repeats, Variations { tried, failed: 10 });
        assert_eq!([wanted(1, 10), wanted(1, 15), wanted(4, 15)], [1, 1, 4]);
        assert_eq!([wanted(1, 20), wanted(1, 37), wanted(4, 22)], [3, 6, 14]);
    }
}
