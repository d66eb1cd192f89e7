//! Counts the runs that have had each stage of the recovery phase, and those in which one was left out.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};

/// In the order in which they were first met.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct StageCounts(Vec<StageCount>);

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
struct StageCount {
    stage: Cow<'static, str>,
    /// Why these runs have not had it. `None` if they have.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    left_out: Option<Cow<'static, str>>,
    runs: u64,
}

impl StageCounts {
    /// For the counts of one run, which has each stage at most once however often that begins.
    pub(crate) fn note(&mut self, stage: &'static str, left_out: Option<&'static str>) {
        if self.0.iter().all(|known| known.stage != stage) {
            self.0.push(StageCount { stage: stage.into(), left_out: left_out.map(Cow::from), runs: 1 });
        }
    }

    pub(super) fn add(&mut self, other: &Self) {
        for new in &other.0 {
            match self.0.iter_mut().find(|known| (&known.stage, &known.left_out) == (&new.stage, &new.left_out)) {
                Some(known) => known.runs += new.runs,
                None => self.0.push(new.clone()),
            }
        }
    }

    #[cfg(any(feature = "command-line", feature = "proptest"))]
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The number of runs that have had `stage`.
    pub(crate) fn runs_of(&self, stage: &str) -> u64 {
        self.0.iter().filter(|count| count.stage == stage && count.left_out.is_none()).map(|count| count.runs).sum()
    }

    /// Each reason for which runs have not had `stage`, with their number.
    pub(crate) fn left_out(&self, stage: &str) -> impl Iterator<Item = (&str, u64)> {
        let counts = self.0.iter().filter(move |count| count.stage == stage);
        counts.filter_map(|count| Some((count.left_out.as_deref()?, count.runs)))
    }
}
