//! Removes from a plan the faults of the classes that `--faults` or `without` leaves out.
//!
//! A nemesis draws only the chosen classes. This is for the faults that a scenario adds by itself.

use crate::model::plan::without::{CONNECTED_SERVERS, DEAF_SERVERS};
use crate::model::plan::{Background, Effect, Fault, FaultClass, Outside, Plan, Trigger};

impl<Settings> Plan<Settings> {
    /// Lets no clock run fast or slow by more than `most_ppm`.
    #[doc(hidden)]
    pub fn limit_drift(&mut self, most_ppm: u64) {
        let most_ppm = i32::try_from(most_ppm).unwrap_or(i32::MAX);
        self.clock_drift_ppm.iter_mut().for_each(|ppm| *ppm = (*ppm).clamp(-most_ppm, most_ppm));
    }

    /// Removes each fault whose class is not among `classes`. Effects without a class, such as fault points, stay.
    #[doc(hidden)]
    pub fn keep_only(&mut self, classes: &[FaultClass]) {
        let is_kept = |any_of: &[FaultClass]| any_of.is_empty() || any_of.iter().any(|class| classes.contains(class));
        self.retain_steps(&mut |step| {
            let trigger = step.trigger();
            step.retain_faults(&mut |fault| is_kept(&classes_of(fault, trigger)))
        });
        let backgrounds: [(_, &[_]); 8] = [
            (Background::Loss, &[FaultClass::Loss]),
            (Background::Duplication, &[FaultClass::Duplication]),
            (Background::Reordering, &[FaultClass::Reordering]),
            (Background::StaleReplay, &[FaultClass::StaleReplay]),
            (Background::UnevenLatency, &[FaultClass::UnevenLatency]),
            (Background::ClockDrift, &[FaultClass::ClockDrift]),
            (Background::TornWrites, &[FaultClass::TornWrite]),
            (Background::LostWrites, &[FaultClass::LostWrite, FaultClass::TornWrite]),
        ];
        for (background, _) in backgrounds.into_iter().filter(|(_, any_of)| !is_kept(any_of)) {
            background.remove_from(&mut self.network, &mut self.disk, &mut self.links, &mut self.clock_drift_ppm);
        }
        self.disk.overtakes &= is_kept(&[FaultClass::ReorderedWrites]);
        if let Some(recovery) = &mut self.recovery {
            recovery.outside.retain(|state| is_kept(state.class().as_slice()));
            // No voter can be outside the healthy quorum then, so all nodes recover.
            if recovery.outside.iter().all(|state| state.class().is_none()) {
                recovery.outside.clear();
            }
        }
    }
}

impl Outside {
    /// The class whose opt-out removes this state.
    pub(crate) fn class(self) -> Option<FaultClass> {
        match self {
            Self::Down => Some(FaultClass::Crash),
            Self::Paused => Some(FaultClass::Pause),
            Self::CutOff => Some(FaultClass::Partition),
            Self::Mute | Self::Deaf => Some(FaultClass::OneWayPartition),
            Self::HungDisk => Some(FaultClass::DiskStall),
            Self::Connected => None,
        }
    }

    /// True if opting out of `names` removes this state.
    #[doc(hidden)]
    pub fn is_removed_by(self, names: &[&str]) -> bool {
        let name = match self {
            Self::Deaf => Some(DEAF_SERVERS),
            Self::Connected => Some(CONNECTED_SERVERS),
            _ => None,
        };
        name.is_some_and(|name| names.contains(&name)) || self.class().is_some_and(|it| it.is_removed_by(names))
    }
}

/// The fault classes that allow a plan to have `fault`. Any one of them is enough. Empty if the fault has no class.
fn classes_of(fault: &Fault, trigger: Option<Trigger>) -> Vec<FaultClass> {
    match fault.effect {
        Effect::Crash if trigger.is_some_and(|trigger| !trigger.needs_compound_write) => {
            vec![FaultClass::Crash, FaultClass::CrashInWrite]
        }
        effect => Vec::from_iter(effect.class()),
    }
}
