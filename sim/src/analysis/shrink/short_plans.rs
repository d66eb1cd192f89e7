//! Builds a [short plan](crate::plan::short_plan) from the facts of a failing run.
//!
//! Removing one fault changes all later timing, so most faults of a seed cannot be removed. But a bug in a Raft usually
//! needs only a few leaders to be deposed at the right moments, and the logged facts reveal those moments.

use super::coarse::end_at_violation;
use super::tries::{Candidate, FailingRun, Tries};
use sim_engine::base::{Choice, Choices, HostSet};
use sim_engine::model::findings::FailureKind;
use sim_engine::model::plan::short_plan::{FAULTS, ISOLATION, Outage, Scale};
use sim_engine::model::plan::{Background, Clients, Effect, Fault, Moment, Plan};
use sim_engine::simulator::subject::AnyPlan;
use sim_engine::simulator::world::Reign;

/// The search for a plan gets this part of the budget, and at most so many tries.
const PARTS_OF_BUDGET: u64 = 5;
const MAX_TRIES: u64 = 256;
/// A change of a plan gets up to so many seeds.
const SEEDS: u64 = 8;
/// A plan is reliable once it has failed in this share of at least so many seeds.
const ENOUGH_PER_MILLE: u64 = 750;
const ENOUGH_SEEDS: u64 = 20;
const MAX_CHANGES: u64 = 256;

/// A short plan, and the rest of its plan.
#[derive(Clone, PartialEq)]
struct ShortPlan {
    rest: AnyPlan,
    outages: Vec<Outage>,
}

pub(super) struct Found {
    source: Source,
    plan: ShortPlan,
    pub(super) failing: FailingRun,
}

/// What the failing run has to offer.
struct Source {
    scale: Scale,
    at_ns: u64,
    /// One for each leader, in their order.
    outages: Vec<Outage>,
    /// The ways in which it has taken out servers. A correct Raft need not survive any other.
    effects: Vec<Effect>,
}

/// The effect by which a short plan does the same. `None` if `fault` cannot depose a leader.
fn as_outage(fault: &Fault) -> Option<Effect> {
    match fault.effect {
        Effect::Partition { .. } => Some(Effect::Partition { peers: None }),
        Effect::OneWayPartition { .. } => Some(Effect::OneWayPartition { to: HostSet::NONE }),
        Effect::CrashTogether { .. } => Some(Effect::Crash),
        Effect::ReorderingPause { .. } => Some(Effect::Pause),
        effect @ (Effect::Crash | Effect::Kill | Effect::Pause) => fault.role.is_none().then_some(effect),
        Effect::Cut { .. } => Some(ISOLATION),
        _ => None,
    }
}

impl Source {
    fn of(FailingRun { plan, recording, failure, .. }: &FailingRun, timeout_ns: u64) -> Option<Self> {
        let scale = Scale::new(
            &plan.network,
            &plan.disk,
            (plan.nodes, plan.nodes.saturating_sub(plan.subject().client_hosts)),
            timeout_ns,
        );
        let ends_ns = (failure.virtual_ms + 1) * 1_000_000;
        // The next leader could be a host that the test spares, though not its links.
        let mut roles = plan.settings.layout().into_iter().flat_map(|layout| &layout.roles);
        let spares = roles.any(|role| role.hosts.is_within(scale.servers) && role.most_struck < role.hosts.len());
        let may_repeat = |fault: &Fault| as_outage(fault).is_some() && (!spares || fault.effect.closes_links());
        let faults: Vec<_> =
            recording.faults().filter(|(at_ns, fault)| *at_ns < ends_ns && may_repeat(fault)).collect();
        let mut effects = Vec::new();
        // Any partition may leave the clients on either side.
        for effect in faults
            .iter()
            .flat_map(|(_, fault)| as_outage(fault).into_iter().chain(fault.effect.closes_links().then_some(ISOLATION)))
        {
            effects.extend(Some(effect).filter(|effect| !effects.contains(effect)));
        }
        let usual = *effects.iter().find(|effect| **effect == ISOLATION).or(effects.first())?;
        let outage = |pair: &[Reign]| {
            let (Reign { leader, elected_ns, commits_ns }, next_ns) = (pair[0], pair[1].elected_ns);
            let hits = |(at_ns, fault): &&(u64, &Fault)| {
                (elected_ns..next_ns).contains(at_ns) && fault.victims(scale.all).contains(leader)
            };
            let hit = faults.iter().rfind(hits);
            let (moment, since_ns) = match commits_ns.filter(|at_ns| hit.is_none_or(|hit| *at_ns <= hit.0)) {
                Some(at_ns) => (Moment::LeaderCommits, at_ns),
                None => (Moment::LeaderElected, elected_ns),
            };
            // A later fault has met a leader in the middle of its work, as any commit does.
            let after_ns = hit.map_or(0, |(at_ns, _)| at_ns - since_ns);
            let after_ns = if after_ns < timeout_ns { after_ns } else { 0 };
            let for_ns = hit.map_or(2 * timeout_ns, |(_, fault)| fault.for_ns.clamp(timeout_ns, 6 * timeout_ns));
            Outage { moment, after_ns, effect: hit.and_then(|(_, fault)| as_outage(fault)).unwrap_or(usual), for_ns }
        };
        let reigns = recording.reigns.iter().take_while(|reign| reign.elected_ns < ends_ns).count();
        let outages: Vec<_> = recording.reigns[..reigns].windows(2).map(outage).collect();
        let at_ns = plan.steps.iter().map(|step| step.at_ns).min()?;
        (!outages.is_empty()).then_some(Self { scale, at_ns, outages, effects })
    }

    /// The ends of a few leaders in a row, mostly of the last ones. Later tries differ more from the run, which may
    /// have had luck in place of a fault.
    fn draw(&self, number: u64, choice: &mut Choice) -> Vec<Outage> {
        if number.is_multiple_of(2) {
            let outages = self.scale.draw_plan(&self.effects, choice).into_iter();
            return outages.map(|outage| Outage { after_ns: 0, ..outage }).collect();
        }
        let skipped = choice.below(self.outages.len() as u64) * choice.below(2);
        let kept = &self.outages[..self.outages.len() - skipped as usize];
        let count = choice.within(FAULTS) as usize;
        let mut outages = kept[kept.len().saturating_sub(count)..].to_vec();
        for _ in 0..choice.below(1 + number.min(24) / 4) {
            self.change_outages(&mut outages, choice);
        }
        outages
    }

    fn change_outages(&self, outages: &mut Vec<Outage>, choice: &mut Choice) {
        let (place, count) = (choice.below(outages.len() as u64) as usize, outages.len());
        let drawn = self.scale.draw(&self.effects, place, choice);
        let outage = &mut outages[place];
        match choice.below(10) {
            0 | 1 if count > 1 => _ = outages.remove(place),
            2 => outage.after_ns = if outage.after_ns > 0 { 0 } else { drawn.after_ns },
            3 => (outage.moment, outage.after_ns) = (drawn.moment, 0),
            4 => outage.effect = drawn.effect,
            5 => outage.for_ns = drawn.for_ns,
            // A server that returns too early is the commonest reason for another course of events.
            6 => outages[place..].iter_mut().for_each(|later| later.for_ns += drawn.for_ns / 2),
            7 | 8 if (count as u64) < FAULTS.1 => {
                outages.push(Outage { after_ns: 0, ..self.scale.draw(&self.effects, count, choice) });
            }
            _ => outage.for_ns += drawn.for_ns,
        }
    }

    fn candidate(&self, ShortPlan { rest, outages }: &ShortPlan, failing: &FailingRun, seed: u64) -> Candidate {
        let timeout_ns = self.scale.timeout_ns;
        // The first fault finds the leader that there is.
        let first = Outage {
            moment: if outages[0].moment == Moment::LeaderElected { Moment::LeaderCommits } else { outages[0].moment },
            ..outages[0]
        };
        let steps = [first].iter().chain(&outages[1..]).map(|outage| self.scale.step(self.at_ns, outage)).collect();
        let longest_ns = outages.iter().map(|outage| outage.for_ns).max().unwrap_or(0);
        let duration_ns = self.at_ns + longest_ns + (2 * outages.len() as u64 + 3) * timeout_ns;
        Candidate::new(Plan { steps, duration_ns, ..rest.clone() }, failing.decisions.clone()).with_seed(seed)
    }
}

/// Returns a short plan that fails like `failing`, with another seed. `None` for a run without facts.
pub(super) fn find(tries: &mut Tries<'_>, failing: &FailingRun) -> Option<Found> {
    // A lost write needs its disk error, and decisions name the messages of one run.
    if failing.recording.has_lost_failed_sync || !failing.decisions.values.is_empty() {
        return None;
    }
    // A script may rely on the length of its faults.
    if !failing.plan.subject().platform.has_kernel && failing.failure.kind != FailureKind::Safety {
        return None;
    }
    let source = Source::of(failing, tries.heal()?.election_timeout_ns.1)?;
    let mut rest = AnyPlan { steps: Vec::new(), bursts: Vec::new(), ..failing.plan.clone() };
    // Without their bursts, the clients of a dense run would be nearly idle.
    if let (Clients::Closed { count, think_ns, .. }, [_, ..]) = (&mut rest.clients, &failing.plan.bursts[..]) {
        *think_ns = (0, u64::from(*count) * source.scale.timeout_ns / 8);
    }
    let reserve = tries.events_left() - tries.events_left() / PARTS_OF_BUDGET;
    for number in 1..=MAX_TRIES {
        if tries.events_left() < reserve || tries.are_over() {
            break;
        }
        let choice = &mut Choices::new(failing.seed).rerolled(number).other_plans();
        let mut plan = ShortPlan { rest: rest.clone(), outages: source.draw(number, choice) };
        // Lost messages mostly spoil the elections that a plan counts on.
        if choice.below(4) > 0 {
            Background::FAULTS.into_iter().for_each(|fault| plan.rest.remove(fault));
        }
        if let Some(found) = tries.first(vec![source.candidate(&plan, failing, choice.below(u64::MAX))]) {
            return Some(Found { source, plan, failing: end_at_violation(tries, found) });
        }
    }
    None
}

/// A plan, and how its seeds have ended.
struct Entrant {
    plan: ShortPlan,
    runs: u64,
    failures: u64,
    failing: FailingRun,
}

impl Entrant {
    fn run(&mut self, tries: &mut Tries<'_>, source: &Source, choice: &mut Choice) {
        let found = tries.first(vec![source.candidate(&self.plan, &self.failing, choice.below(u64::MAX))]);
        (self.runs, self.failures) = (self.runs + 1, self.failures + u64::from(found.is_some()));
        found.into_iter().for_each(|found| self.failing = found);
    }

    /// The share of failures in thousandths, if there were so many `more`. Above what is enough, only size counts.
    fn score(&self, more: u64) -> u64 {
        let share = 1000 * (self.failures + more) / (self.runs + more).max(1);
        share.min(ENOUGH_PER_MILLE) + 40 * (FAULTS.1 - self.plan.outages.len() as u64)
    }

    fn fails_in(&self, per_mille: u64) -> bool {
        1000 * self.failures >= per_mille * self.runs
    }
}

impl Source {
    /// `plan` without each of its faults, with fewer requests, and without the faults that last for the whole run. The
    /// best guess is the last.
    fn simpler(&self, plan: &ShortPlan) -> Vec<ShortPlan> {
        let mut all = vec![plan.clone(); plan.outages.len()];
        all.iter_mut().enumerate().for_each(|(place, fewer)| _ = fewer.outages.remove(place));
        let (mut idler, mut calm) = (plan.clone(), plan.clone());
        // Under load, a new leader soon has an entry of its own term, which repairs all logs.
        if let Clients::Closed { think_ns, .. } = &mut idler.rest.clients
            && think_ns.1 < self.scale.timeout_ns
        {
            *think_ns = (3 * think_ns.0, 3 * think_ns.1);
        }
        Background::FAULTS.into_iter().for_each(|fault| calm.rest.remove(fault));
        all.extend([idler, calm]);
        all.retain(|other| other != plan && !other.outages.is_empty());
        all
    }

    /// A plan that may fail more often than that of `best`.
    fn rival_of(&self, best: &Entrant, choice: &mut Choice) -> ShortPlan {
        let (mut plan, latency_ns) = (best.plan.clone(), best.plan.rest.network.latency_ns);
        match (choice.below(16), &mut plan.rest.clients) {
            (0, Clients::Closed { think_ns, .. }) => *think_ns = (think_ns.0 / 2, think_ns.1 / 2),
            (1, Clients::Closed { think_ns, .. }) => *think_ns = (2 * think_ns.0, 2 * think_ns.1),
            // A client that waits for the old leader gives the next one no entry.
            (2, Clients::Closed { timeout_ns, .. }) => *timeout_ns = (*timeout_ns / 2).max(self.scale.timeout_ns / 4),
            (3, _) => plan.rest.network.latency_ns = (latency_ns.0.div_ceil(4), latency_ns.1.div_ceil(4)),
            (4..10, _) if !best.fails_in(ENOUGH_PER_MILLE / 2) => plan.outages = self.draw(0, choice),
            _ => (0..=choice.below(2)).for_each(|_| self.change_outages(&mut plan.outages, choice)),
        }
        plan
    }
}

impl Found {
    /// Changes the plan so that it has fewer faults, and fails with more seeds, as a regression test needs.
    pub(super) fn made_reliable(self, tries: &mut Tries<'_>) -> FailingRun {
        let Self { source, plan, failing } = self;
        let (choice, mut simpler) = (&mut Choices::new(failing.seed).other_plans(), source.simpler(&plan));
        let mut best = Entrant { plan, runs: 0, failures: 0, failing };
        for _ in 0..MAX_CHANGES {
            // The winner of each contest has had luck, which further seeds correct.
            best.run(tries, &source, choice);
            let plan = match simpler.pop() {
                _ if tries.are_over() => break,
                Some(plan) => plan,
                None if !best.fails_in(ENOUGH_PER_MILLE) => source.rival_of(&best, choice),
                None if best.runs < ENOUGH_SEEDS => continue,
                None => break,
            };
            let mut other = Entrant { plan, runs: 0, failures: 0, failing: best.failing.clone() };
            while other.runs < SEEDS.min(2 + 3 * other.failures) && other.score(2) >= best.score(0) {
                other.run(tries, &source, choice);
            }
            if other.runs == SEEDS && other.score(0) >= best.score(0) && !tries.are_over() {
                (simpler, best) = (source.simpler(&other.plan), other);
            }
        }
        tries.go_on_with(&best.failing, None);
        end_at_violation(tries, best.failing)
    }
}
