//! A guided campaign of any subject, round by round.

use std::ops::Range;
use std::sync::Arc;

use super::corpus::Corpus;
use super::{GuidedRun, changes};
use crate::base::{Choices, Fingerprint, Threads};
use crate::coverage::states::{self, Coverage, Visit};
use crate::run::{AnyScenario, AnyWorld, Judged};
use crate::schedule::{Decisions, Engine, PlanError};
use crate::subject::{AnyAdapter, AnyPlan, AnySettings};
use crate::tape::{AnyTape, CLEAN, Tape};

/// The number of changed runs that go with a seed.
const CONTINUATIONS: u32 = 2;
/// The least and the most seeds of a round. The corpus changes only between rounds, so the seeds of a round can run on any
/// threads. Early rounds are short, because the corpus changes most then.
const ROUND: (u64, u64) = (4, 128);

pub(crate) type AnyRun = GuidedRun<AnySettings>;

/// A [`Guide`](super::Guide) without the type of its subject. That type documents the functions.
#[derive(Debug)]
pub(crate) struct AnyGuide {
    scenario: AnyScenario,
    corpus: Corpus,
    /// The number of seeds so far.
    seeds: u64,
}

impl AnyGuide {
    pub(crate) fn new(scenario: AnyScenario) -> Result<Self, PlanError> {
        if scenario.engine() != Engine::Time {
            return Err(PlanError { field: "engine", problem: "guidance needs the engine 'time'".to_owned() });
        }
        Ok(Self { scenario, corpus: Corpus::new(), seeds: 0 })
    }

    pub(crate) fn remember(&mut self, coverage: &Coverage) {
        self.corpus.coverage.merge(coverage);
    }

    pub(crate) fn import(&mut self, tape: AnyTape) -> Result<AnyRun, PlanError> {
        if tape.decisions != Decisions::default() || tape.plan.engine != Engine::Time {
            let problem = "a tape of a corpus has the engine 'time', and leaves all decisions to its seed".to_owned();
            return Err(PlanError { field: "decisions", problem });
        }
        // Another version of the scenario may draw another cluster from the seed. Its faults would not fit the tape.
        let drawn = self.scenario.plan(tape.seed);
        let cluster = |plan: &AnyPlan| Fingerprint::of_words(&(plan.nodes, plan.members, plan.network, &plan.settings));
        let origin = if cluster(&drawn) == cluster(&tape.plan) { drawn } else { tape.plan.clone() };
        let run = self.run_from(0, tape.seed, tape.plan, &Arc::new(origin))?;
        self.corpus.import(&run);
        Ok(run)
    }

    /// Ranks the imported tapes, and drops the worst if there are too many.
    pub(crate) fn rank(&mut self) {
        self.corpus.trim();
    }

    pub(crate) fn tapes(&self) -> impl Iterator<Item = &AnyTape> {
        self.corpus.tapes()
    }

    /// `watch` can also read the corpus.
    pub(crate) fn run(&mut self, seeds: Range<u64>, jobs: usize, watch: &mut Watch<'_>) -> Result<(), PlanError> {
        self.rank();
        let (mut first, mut goes_on) = (seeds.start, true);
        while goes_on && first < seeds.end {
            let end = seeds.end.min(first.saturating_add((self.seeds / 4).clamp(ROUND.0, ROUND.1)));
            let mut round = Vec::new();
            let take = |(seed, runs): (u64, Result<Vec<_>, PlanError>)| {
                let runs = runs?;
                goes_on = watch(self, seed, &runs);
                round.extend(runs);
                Ok(goes_on)
            };
            Threads::new(jobs).in_order(first..end, |seed| (seed, self.runs_of(seed)), take)?;
            self.corpus.add(round);
            self.seeds += end - first;
            first = end;
        }
        Ok(())
    }

    /// The run of `seed`, and the changed runs that go with it.
    fn runs_of(&self, seed: u64) -> Result<Vec<AnyRun>, PlanError> {
        let (report, visits) = states::visits_of_seed(&self.scenario, seed)?;
        let plan = self.scenario.plan(seed);
        let tape = Tape { expects: expected(&report), ..self.scenario.tape(seed, plan.clone()) };
        let mut runs =
            vec![GuidedRun { report: report.into_report(), tape, is_changed: false, visits, origin: Arc::new(plan) }];
        let mut choice = Choices::new(seed).guidance();
        let Some((parent, visit)) = self.corpus.pick(&mut choice) else { return Ok(runs) };
        let Tape { seed, plan, .. } = &parent.tape;
        let plans: Vec<_> =
            (0..CONTINUATIONS).map(|_| changes::after(visit.at_ns, plan, &parent.origin, &mut choice)).collect();
        let copies = self.continue_copies(parent, visit, &plans);
        if copies.is_empty() {
            for plan in plans {
                runs.push(self.run_from(visit.event, *seed, plan, &parent.origin)?);
            }
        }
        for run in copies {
            runs.push(run?);
        }
        Ok(runs)
    }

    fn start(&self, seed: u64, plan: AnyPlan) -> Result<AnyWorld, PlanError> {
        AnyWorld::new(plan.schedule(self.scenario.off()?)?, seed)
    }

    /// Makes a changed run from its start. Its states count after so many `events`.
    fn run_from(&self, events: u64, seed: u64, plan: AnyPlan, origin: &Arc<AnyPlan>) -> Result<AnyRun, PlanError> {
        self.start(seed, plan.clone())?.with_nodes(|world, adapter| {
            world.advance(adapter, events);
            self.finish(world, adapter, (seed, plan), origin)
        })
    }

    /// Repeats `parent` up to `visit`, and continues a copy with each of `plans`. Empty if runs cannot be copied, or if
    /// the run does not get there again.
    fn continue_copies(&self, parent: &AnyRun, visit: Visit, plans: &[AnyPlan]) -> Vec<Result<AnyRun, PlanError>> {
        let (seed, mut runs) = (parent.tape.seed, Vec::new());
        // A copy lacks the thread-local variables that its run would have.
        let Some(with_copies) = self.scenario.source.with_copies.filter(|_| !crate::base::IS_HERMETIC) else {
            return runs;
        };
        let Ok(original) = self.start(seed, parent.tape.plan.clone()) else { return runs };
        let mut repeat = |world: &mut AnyWorld, adapter: &mut dyn AnyAdapter| {
            world.advance(adapter, visit.event);
            world.failure().is_none() && world.now_ns() == visit.at_ns
        };
        with_copies(original, &mut repeat, &mut |world, adapter| {
            let (plan, is_first, beginning) = (&plans[runs.len()], runs.is_empty(), world.totals());
            runs.push(plan.validate().and_then(|()| {
                world.branch(plan.clone().schedule(self.scenario.off()?)?);
                let mut run = self.finish(world, adapter, (seed, plan.clone()), &parent.origin)?;
                // The common beginning ran only once.
                if !is_first {
                    run.report.totals.subtract(beginning, world.subject().features);
                }
                Ok(run)
            }));
            runs.len() < plans.len()
        });
        runs
    }

    /// Runs a changed run to its end.
    fn finish(
        &self,
        world: &mut AnyWorld,
        adapter: &mut dyn AnyAdapter,
        (seed, plan): (u64, AnyPlan),
        origin: &Arc<AnyPlan>,
    ) -> Result<AnyRun, PlanError> {
        let mut tape = self.scenario.tape(seed, plan);
        let (mut report, visits) = states::finish(world, adapter, seed);
        if report.failure.is_some() {
            // Only what the tape repeats is a failure. Some checkers read the plan at the start of a run, so those of a
            // copy may not know that a new fault excuses a node.
            report = Judged { totals: report.totals, ..tape.run()? };
            tape.expects = expected(&report);
        }
        Ok(GuidedRun { report: report.into_report(), tape, is_changed: true, visits, origin: Arc::clone(origin) })
    }
}

/// Gets a campaign, a seed and its runs, and returns whether the campaign goes on.
type Watch<'w> = dyn FnMut(&AnyGuide, u64, &[AnyRun]) -> bool + 'w;

/// The value of [`Tape::expects`] for this run.
fn expected(report: &Judged) -> String {
    report.failure.as_ref().map_or(CLEAN, |failure| &failure.signature).to_owned()
}
