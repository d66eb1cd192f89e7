//! Chooses the few fault classes of a dense run. Most bugs need one or two, and any other class only takes their time.

use sim::{Choice, FaultClass};

/// One in so many dense runs has a random subset of all classes instead.
const UNFOCUSED_ONE_IN: u64 = 6;
const RESTARTS: [FaultClass; 4] =
    [FaultClass::Crash, FaultClass::ProcessCrash, FaultClass::RollingUpgrade, FaultClass::ShuffledRestart];

/// How often a class is chosen, compared with the others. It is 0 for those that only accompany other faults.
fn weight(class: FaultClass, servers: u8) -> usize {
    match class {
        // A single server has no peers to lose. Pauses, which look for races, get that share.
        FaultClass::Isolation | FaultClass::Partition if servers == 1 => 1,
        FaultClass::Pause if servers == 1 => 48,
        FaultClass::Pause | FaultClass::Isolation => 24,
        FaultClass::Crash | FaultClass::ProcessCrash => 16,
        FaultClass::RollingUpgrade => 12,
        // A file has `bit_rot` only if it asks for it.
        FaultClass::IoError | FaultClass::BitRot => 8,
        FaultClass::Partition | FaultClass::ShuffledRestart => 6,
        FaultClass::Loss
        | FaultClass::Duplication
        | FaultClass::Reordering
        | FaultClass::StaleReplay
        | FaultClass::UnevenLatency
        | FaultClass::ClockDrift
        | FaultClass::Ambush => 0,
        // They have a recipe of their own.
        FaultClass::EmptyDisk | FaultClass::EmptyMajority | FaultClass::OldDisk => 0,
        _ => 1,
    }
}

/// One or two of `classes`. `None` for a run that has no focus.
pub(super) fn draw(classes: &[FaultClass], servers: u8, choice: &mut Choice) -> Option<Vec<FaultClass>> {
    let mut weighted: Vec<FaultClass> =
        classes.iter().flat_map(|class| vec![*class; weight(*class, servers)]).collect();
    if weighted.is_empty() || choice.below(UNFOCUSED_ONE_IN) == 0 {
        return None;
    }
    let mut few = vec![*choice.pick(&weighted)];
    // The page cache hides what a failed sync has lost, until the power fails.
    if few == [FaultClass::IoError] && classes.contains(&FaultClass::Crash) {
        few.push(FaultClass::Crash);
    } else if choice.below(2) == 0 {
        // Two ways to restart a server test little more than one.
        weighted.retain(|class| *class != few[0] && !(RESTARTS.contains(class) && RESTARTS.contains(&few[0])));
        few.extend((!weighted.is_empty()).then(|| *choice.pick(&weighted)));
    }
    Some(few)
}
