//! Decides whether the faults are the cause of a [`Suspicion`], by making other runs of the same plan, with and without them.
//!
//! A correct service may come into a state in which it refuses something for good, and it may do so only now and then. So
//! the suspicion must be common with the faults, and absent without. A run fails if at least 4 of 8 reruns with the
//! faults have its suspicion, and no rerun without faults has it. There are 48 reruns without faults. Those that fail
//! for another reason do not count, and at least 24 must remain. In all other cases, the test only warns.
//!
//! If the faults make no difference, a suspicion fails fewer than 1 of 100,000 runs when all 48 reruns count, and fewer
//! than 7 when only 24 do.

use super::AnyWorld;
use crate::base::catch_panic;
use crate::plan::parts::Part;
use crate::subject::AnyPlan;
use crate::world::Suspicion;

/// None of so many runs without faults may have the suspicion. Those that fail do not count.
const RUNS_WITHOUT_FAULTS: u64 = 48;
/// At least half of so many runs with the faults must have it.
const RUNS_WITH_FAULTS: u64 = 8;

impl AnyWorld {
    /// Fails a run that has just ended with a suspicion that the faults cause. Does nothing at other times, or for real
    /// servers, whose runs are too slow to make so many.
    pub(super) fn settle_suspicions(&mut self) {
        if !self.has_suspicions_to_settle() || self.observer.off().contains(&"liveness") || self.subject().is_machine {
            return;
        }
        let (plan, calm) = (self.plan().clone(), without_faults(self.plan()));
        let mut suspicions = self.suspicions().to_vec();
        suspicions.retain(|suspicion| !matches!(suspicion, Suspicion::Silent(_)));
        let mut calm_runs = 0;
        for salt in 1..=RUNS_WITHOUT_FAULTS {
            if suspicions.is_empty() {
                return;
            }
            let Some(usual) = self.suspicions_of(&calm, salt) else { continue };
            suspicions.retain(|suspicion| !has(&usual, suspicion));
            calm_runs += 1;
        }
        // A few runs say too little about the habits of the service. The suspicion then stays a warning.
        if 2 * calm_runs < RUNS_WITHOUT_FAULTS {
            return;
        }
        let others: Vec<_> = (1..=RUNS_WITH_FAULTS).filter_map(|salt| self.suspicions_of(&plan, salt)).collect();
        let count = |suspicion: &Suspicion| others.iter().filter(|other| has(other, suspicion)).count() as u64;
        if let Some(suspicion) = suspicions.iter().find(|suspicion| 2 * count(suspicion) >= RUNS_WITH_FAULTS) {
            self.fail_with_suspicion(suspicion, calm_runs);
        }
    }

    /// The suspicions of a run of `plan` with other random numbers. `None` if that run fails.
    fn suspicions_of(&self, plan: &AnyPlan, salt: u64) -> Option<Vec<Suspicion>> {
        // It keeps the seed, so that the report of a run that hangs has the right replay command.
        let mut world = Self::new(plan.clone(), self.first_seed()).ok()?.without(self.observer.off());
        world.prepare_reroll();
        world.reroll(salt);
        // Unlike `finish`, this does not settle suspicions.
        world.with_nodes(|world, adapter| catch_panic(|| (**world).run(adapter)).ok())?;
        world.failure().is_none().then(|| world.suspicions().to_vec())
    }
}

fn has(suspicions: &[Suspicion], suspicion: &Suspicion) -> bool {
    suspicions.iter().any(|other| other.is_like(suspicion))
}

/// `plan` with the same clients, operators and usual latencies.
fn without_faults(plan: &AnyPlan) -> AnyPlan {
    let calm = AnyPlan { faults: Vec::new(), ..plan.clone() };
    let faults = Part::all_of(&calm).into_iter().filter(|part| !matches!(part, Part::DiskLatency | Part::Operation(_)));
    faults.fold(calm, |plan, part| part.removed_from(&plan))
}
