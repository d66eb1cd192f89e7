//! Counts the runs that have had each stage of the recovery phase, and those in which one was left out.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};

/// The counts by stage and by reason for leaving it out, in the order of their first occurrence.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct StageCounts(Vec<StageCount>);

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
struct StageCount {
    stage: Cow<'static, str>,
    /// Why these runs left out the stage. `None` if they went through it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    left_out: Option<Cow<'static, str>>,
    runs: u64,
}

impl StageCounts {
    /// Records that this run has begun `stage`, or has left it out for the reason `left_out`. Use it only on the counts
    /// of a single run. Only the first call for each stage counts.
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

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The number of runs that have had `stage`.
    pub fn runs_of(&self, stage: &str) -> u64 {
        self.0.iter().filter(|count| count.stage == stage && count.left_out.is_none()).map(|count| count.runs).sum()
    }

    /// Each reason why `stage` was left out, with the number of runs.
    pub fn left_out(&self, stage: &str) -> impl Iterator<Item = (&str, u64)> {
        let counts = self.0.iter().filter(move |count| count.stage == stage);
        counts.filter_map(|count| Some((count.left_out.as_deref()?, count.runs)))
    }
}
