//! How much a test spends on its failures. All amounts are [work](crate::analysis::run::AnyWorld::work), not time, so
//! that a test does the same on every machine.

use crate::analysis::run::any_world::work_of_thread;
use sim_engine::base::Environment;
use sim_engine::simulator::subject::SubjectInfo;

/// Even the smallest test may spend the budget of the command `shrink` divided by this number: one or two seconds.
const LEAST: u64 = 64;
/// No test spends more on shrinking than that budget divided by this number, unless the user asks for it.
const MOST: u64 = 3;
/// Beyond those that a fix needs, the variations of all remembered runs may cost the work of the test divided by this number.
const SHARE_OF_VARIATIONS: u64 = 3;

/// For shrinking a failure, and as much again for counting its variations. `green` is what the test costs if it passes.
/// `None` if the user wants no shrinking.
pub(super) fn for_shrinking(subject: &SubjectInfo, green: u64) -> Option<u64> {
    let all = subject.platform.shrink_work;
    match Environment::shrinks() {
        Some(is_wanted) => is_wanted.then_some(all),
        None => Some((green / 2).clamp(all / LEAST, all / MOST)),
    }
}

/// The result is true until this thread has spent `budget`.
pub(super) fn lasts(budget: Option<u64>) -> impl Fn() -> bool {
    let end = work_of_thread() + budget.unwrap_or(0);
    move || work_of_thread() < end
}

/// For the variations of the remembered runs of a test that has cost `work`.
pub(super) fn for_variations(subject: &SubjectInfo, work: u64) -> u64 {
    (work / SHARE_OF_VARIATIONS).max(subject.platform.shrink_work / LEAST)
}
