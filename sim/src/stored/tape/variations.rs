//! Counts how often the variations of a tape failed, and derives how many must pass to confirm that its bug is fixed.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use super::{Current, TapeError, label};
use sim_engine::model::plan::Plan;

/// The most variations that a tape may record, and that one search tries.
pub(crate) const MAX_VARIATIONS: u64 = 1_000_000;
/// The limit of [`TestPlan::repeats`].
pub(crate) const MAX_REPEATS: u32 = 64;
/// The level of the test. Its result is doubled, since a change may have made the bug rarer.
const FALSE_PASS_ONE_IN: u128 = 100;

/// How often the variations of a tape failed while its bug was there. A variation is the run of the tape with other
/// times, orders and random numbers.
///
/// The fewer variations failed, the more [`check_tape`](crate::check_tape) tries. [`Tape`](crate::tape::Tape) does not
/// keep these counts, since an edit of the run would invalidate them.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Variations {
    /// The number of variations that passed or had the expected failure. Those with another failure do not count.
    pub tried: u64,
    /// The number of variations that had the expected failure.
    pub failed: u64,
}

/// What variations are drawn from, in place of the plan and the decisions of their tape.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct TestPlan<P = Plan<Option<()>>> {
    /// How often the faults and the load of the plan come in a row.
    pub(crate) repeats: u32,
    /// `None` for the plan of the tape. The settings are always those of the tape.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) plan: Option<P>,
}

/// What a tape records of its variations.
#[derive(Clone, PartialEq, Debug, Default)]
pub(crate) struct Evidence {
    pub(crate) counts: Variations,
    pub(crate) test: Option<TestPlan>,
}

impl Evidence {
    /// Like [`Variations::read`].
    pub(crate) fn read(json: &str) -> Result<Option<Self>, TapeError> {
        label(json)?;
        Current::parse(json)?.evidence()
    }
}

/// The text of the `stored` tape with the counts of the tape `counted`. All its other values stay letter by letter.
/// `None` unless both are tapes of one version.
pub(crate) fn with_counts_of(stored: &str, counted: &str) -> Option<String> {
    fn members(json: &str) -> Option<Vec<(String, &str)>> {
        let all: BTreeMap<String, &RawValue> = serde_json::from_str(json).ok()?;
        let mut all = Vec::from_iter(all.into_iter().map(|(key, value)| (key, value.get())));
        sim_engine::base::sort_by_key(&mut all, |(_, value)| value.as_ptr());
        Some(all)
    }
    // The counts hold for the models with which they were made.
    let is_count = |(key, _): &(String, &str)| ["os_model", "variations", "test"].contains(&key.as_str());
    let (mut all, counted) = (members(stored)?, members(counted)?);
    counted.iter().find(|member| member.0 == "version" && all.contains(member))?;
    all.retain(|member| !is_count(member));
    for (place, member) in counted.into_iter().enumerate().filter(|(_, member)| is_count(member)) {
        all.insert(place.min(all.len()), member);
    }
    let lines = Vec::from_iter(all.iter().map(|(key, value)| format!("  \"{key}\": {value}")));
    Some(format!("{{\n{}\n}}\n", lines.join(",\n")))
}

impl<Settings> Current<Settings> {
    pub(super) fn evidence(&self) -> Result<Option<Evidence>, TapeError> {
        if let Some(TestPlan { repeats, plan }) = &self.test {
            if !(1..=MAX_REPEATS).contains(repeats) {
                return Err(TapeError(format!("test.repeats: {repeats} is not between 1 and {MAX_REPEATS}")));
            }
            plan.iter().try_for_each(Plan::validate).map_err(|problem| TapeError(format!("test: {problem}")))?;
        }
        let counts = self.variations.map(Variations::validated).transpose()?;
        Ok(counts.map(|counts| Evidence { counts, test: self.test.clone() }))
    }
}

impl Variations {
    /// Reads the counts in the text of a tape. `None` if it has none.
    ///
    /// # Errors
    /// If `json` is not a tape, or the counts are invalid.
    pub fn read(json: &str) -> Result<Option<Self>, TapeError> {
        Ok(Evidence::read(json)?.map(|evidence| evidence.counts))
    }

    fn validated(self) -> Result<Self, TapeError> {
        let Self { tried, failed } = self;
        if failed > tried {
            return Err(TapeError(format!("variations: {failed} have failed, but only {tried} were tried")));
        }
        if tried > MAX_VARIATIONS {
            return Err(TapeError(format!("variations.tried: it is {tried}; the limit is {MAX_VARIATIONS}")));
        }
        Ok(self)
    }

    /// The number of clean variations that show a fix. `None` if no number within the limit does.
    ///
    /// This is Fisher's exact test. If nothing has changed, each order of the earlier and the new variations is equally
    /// likely, and few orders have all failures among the earlier ones.
    pub(crate) fn needed(self) -> Option<u64> {
        const CERTAIN: u128 = 1 << 64;
        let mut chance = CERTAIN;
        for clean in (1..=MAX_VARIATIONS / 2).take_while(|_| self.failed > 0) {
            chance = chance * u128::from(self.tried + clean - self.failed) / u128::from(self.tried + clean);
            if chance * FALSE_PASS_ONE_IN <= CERTAIN {
                return Some(2 * clean);
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rare_failures_and_small_samples_need_more_clean_variations() {
        let needed = |failed, tried| Variations { tried, failed }.needed();
        // All 10 failures are among the first 10 of 13 in one of 286 orders, and of 12 in one of 66.
        assert_eq!(needed(10, 10), Some(6));
        assert_eq!(needed(31, 100), Some(28));
        assert_eq!(needed(1, 3), Some(2 * 297));
        assert_eq!([needed(0, 0), needed(0, 100), needed(1, MAX_VARIATIONS)], [None; 3]);
    }
}
