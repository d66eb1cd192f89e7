//! Removes from a plan the faults of the classes that `--faults` or `without` leaves out.
//!
//! A nemesis draws only the chosen classes. This is for the faults that a scenario adds by itself.

use super::{Fault, Outside, Plan, TimedFault};
use crate::schedule::without::{CONNECTED_SERVERS, DEAF_SERVERS};
use crate::schedule::{Background, FaultClass, WriteError, class_of};

impl<Settings> Plan<Settings> {
    /// Removes each fault whose class is not among `classes`. What has no class stays, such as fault points.
    pub(crate) fn keep_only(&mut self, classes: &[FaultClass]) {
        let is_kept = |any_of: &[FaultClass]| any_of.is_empty() || any_of.iter().any(|class| classes.contains(class));
        self.faults.retain(|timed| is_kept(&classes_of(timed)));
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
        if let Some(heal) = &mut self.heal {
            heal.outside.retain(|state| is_kept(class_of_state(*state).as_slice()));
            // No voter can be outside the healthy quorum then, so all nodes recover.
            if heal.outside.iter().all(|state| class_of_state(*state).is_none()) {
                heal.outside.retain(|state| *state == Outside::Recovered);
            }
        }
    }
}

impl Outside {
    /// True if opting out of `names` removes this state.
    pub(crate) fn is_removed_by(self, names: &[&str]) -> bool {
        let name = match self {
            Self::Deaf => Some(DEAF_SERVERS),
            Self::Connected => Some(CONNECTED_SERVERS),
            _ => None,
        };
        name.is_some_and(|name| names.contains(&name)) || class_of_state(self).is_some_and(|it| it.is_removed_by(names))
    }
}

/// The classes that give a plan this fault. Any one of them is enough.
fn classes_of(TimedFault { fault, trigger, .. }: &TimedFault) -> Vec<FaultClass> {
    let class = match *fault {
        Fault::Crash { .. } if trigger.is_some() => return vec![FaultClass::Crash, FaultClass::CrashInWrite],
        Fault::Crash { .. } | Fault::CrashInCompoundWrite { .. } => FaultClass::Crash,
        Fault::Partition { .. } => FaultClass::Partition,
        Fault::OneWayPartition { .. } => FaultClass::OneWayPartition,
        Fault::Cut { shape, .. } => class_of(shape),
        Fault::ClientPartition { .. } => FaultClass::ClientPartition,
        Fault::Clog { is_swizzled: true, .. } => FaultClass::SwizzleClog,
        Fault::Clog { .. } => FaultClass::Clog,
        Fault::CrashTogether { .. } => FaultClass::ShuffledRestart,
        Fault::Upgrade { .. } => FaultClass::RollingUpgrade,
        Fault::Wipe { .. } => FaultClass::Wipe,
        Fault::StepClock { by_ns: ..0, .. } => FaultClass::ClockBackward,
        Fault::StepClock { .. } => FaultClass::ClockForward,
        Fault::FreezeClock { .. } => FaultClass::ClockFreeze,
        Fault::StallDisk { .. } => FaultClass::DiskStall,
        Fault::FailWrites { error: WriteError::Io, .. } => FaultClass::IoError,
        Fault::FailWrites { .. } | Fault::FillDisk { .. } => FaultClass::DiskFull,
        Fault::LyingSync { .. } => FaultClass::LyingSync,
        Fault::BitRot { .. } => FaultClass::BitRot,
        Fault::Pause { .. } | Fault::ReorderingPause { .. } => FaultClass::Pause,
        Fault::HoldThreads { .. } | Fault::HoldCaller { .. } => FaultClass::Pause,
        Fault::LoseLog { .. } => FaultClass::LostLog,
        Fault::SlowDisk { .. } => FaultClass::SlowDisk,
        Fault::ProcessCrash { .. } => FaultClass::ProcessCrash,
        Fault::Hold { .. } => FaultClass::Reordering,
        _ => return Vec::new(),
    };
    vec![class]
}

/// The class in which a state of a node outside the healthy quorum is counted.
fn class_of_state(state: Outside) -> Option<FaultClass> {
    match state {
        Outside::Down => Some(FaultClass::Crash),
        Outside::Paused => Some(FaultClass::Pause),
        Outside::CutOff => Some(FaultClass::Partition),
        Outside::Mute | Outside::Deaf => Some(FaultClass::OneWayPartition),
        Outside::HungDisk => Some(FaultClass::DiskStall),
        Outside::Connected | Outside::Recovered | Outside::Following | Outside::StableLeader | Outside::Failover => {
            None
        }
    }
}
