//! Counts of what happened, in one run or in many.

use serde::{Deserialize, Serialize};

use super::advice::Advice;
use super::evidence::Evidence;
pub(crate) use super::fact_counts::FactCounts;
use super::marks::{Mark, MarkCounts};
use super::requests::RequestTotals;
use super::stages::StageCounts;
use crate::model::plan::{FaultClass, FaultCounts};
use crate::simulator::context::{Assertions, Named};

/// Counts of what happened in one run, or in all runs of a campaign.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Totals {
    /// Events.
    pub events: u64,
    /// Messages that reached a node.
    pub deliveries: u64,
    /// Virtual time, in nanoseconds. It stops at `u64::MAX`, which is 584 years.
    pub virtual_ns: u64,
    /// Terms that had a leader.
    pub elections: u64,
    /// Commands of clients that were committed.
    pub commits: u64,
    /// Runs with a [recovery phase](crate::plan::RecoveryPhase) in which the cluster recovered.
    pub recoveries: u64,
    /// Operations of clients, on keys or for the subject's own model. They are checked together at the end of each run.
    pub operations: u64,
    /// How often clients repeated a request because they had no answer.
    pub repeats: u64,
    /// Keys whose history was too costly to check for linearizability, and runs whose [workload](crate::workload) has
    /// no verdict.
    pub keys_left_open: u64,
    /// How often each class of faults took effect.
    pub faults: FaultCounts,
    /// The largest number of event chains in one run. 0 unless the engine uses [random
    /// priorities](crate::model::plan::Pct).
    pub most_chains: u64,
    /// How often each feature of the subject was exercised.
    pub features: FeatureCounts,
    /// How often each mark (a rare state) was reached.
    pub marks: MarkCounts,
}

impl Totals {
    /// Adds the counts of another run.
    pub fn add(&mut self, run: &Self) {
        let Self {
            events,
            deliveries,
            virtual_ns,
            elections,
            commits,
            recoveries,
            operations,
            repeats,
            keys_left_open,
            faults,
            most_chains,
            features,
            marks,
        } = run;
        self.events += events;
        self.deliveries += deliveries;
        self.virtual_ns = self.virtual_ns.saturating_add(*virtual_ns);
        self.elections += elections;
        self.commits += commits;
        self.recoveries += recoveries;
        self.operations += operations;
        self.repeats += repeats;
        self.keys_left_open += keys_left_open;
        self.faults.add(faults);
        self.most_chains = self.most_chains.max(*most_chains);
        self.features.add(features);
        self.marks.add(marks);
    }

    /// Calls `visit` for every count, with its key `[group, name]` and its value. `features` are those of the subject.
    #[doc(hidden)]
    pub fn for_each_count(&mut self, features: &[&'static str], mut visit: impl FnMut([&str; 2], &mut u64)) {
        let plain = [
            ("events", &mut self.events),
            ("deliveries", &mut self.deliveries),
            ("virtual_ns", &mut self.virtual_ns),
            ("elections", &mut self.elections),
            ("commits", &mut self.commits),
            ("recoveries", &mut self.recoveries),
            ("operations", &mut self.operations),
            ("repeats", &mut self.repeats),
            ("keys_left_open", &mut self.keys_left_open),
            ("most_chains", &mut self.most_chains),
        ];
        plain.into_iter().for_each(|(name, count)| visit(["total", name], count));
        FaultClass::ALL.iter().for_each(|class| visit(["fault", class.name()], &mut self.faults[*class]));
        Mark::ALL.iter().for_each(|mark| visit(["mark", mark.name()], &mut self.marks[*mark]));
        self.features.evidence.counts().into_iter().for_each(|(name, count)| visit(["evidence", name], count));
        self.features.counts.resize(features.len(), 0);
        features.iter().zip(&mut self.features.counts).for_each(|(name, count)| visit(["feature", name], count));
    }
}

/// How often each of a subject's [`FEATURES`](crate::Subject::FEATURES) was exercised.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct FeatureCounts {
    counts: Vec<u64>,
    /// The features whose [`sometimes`](crate::sometimes) assertion was reached, whether it was met or not.
    asserted: Vec<usize>,
    /// The assertions of real servers, which are no features.
    #[doc(hidden)]
    pub named: Named,
    /// The goals of a cluster file. Each counts at most once in a run.
    #[doc(hidden)]
    pub goals: Named,
    /// How often real servers have ended, by cause.
    #[doc(hidden)]
    pub exits: Named,
    /// The stack traces that they have printed, by message.
    #[serde(default)]
    #[doc(hidden)]
    pub traces: Named,
    /// The runs of each [recipe](crate::model::plan::Recipe).
    #[serde(default)]
    #[doc(hidden)]
    pub recipes: Named,
    /// This field and the following ones belong in [`Totals`]. But all fields of that type are public, so a new one
    /// would break users' code.
    #[serde(skip)]
    #[doc(hidden)]
    pub evidence: Evidence,
    pub advice: Vec<Advice>,
    #[doc(hidden)]
    pub stages: StageCounts,
    /// Empty for a state machine without a workload.
    #[serde(default)]
    #[doc(hidden)]
    pub requests: RequestTotals,
    pub raft_facts: Option<Box<FactCounts>>,
}

impl FeatureCounts {
    /// Counts one use of the feature with this index.
    pub fn count(&mut self, feature: usize) {
        if self.counts.len() <= feature {
            self.counts.resize(feature + 1, 0);
        }
        self.counts[feature] += 1;
    }

    /// How often the feature with this index was exercised.
    #[must_use]
    pub fn of(&self, feature: usize) -> u64 {
        self.counts.get(feature).copied().unwrap_or(0)
    }

    /// True if a `sometimes` assertion of the feature with this index was reached.
    #[doc(hidden)]
    pub fn is_asserted(&self, feature: usize) -> bool {
        self.asserted.contains(&feature)
    }

    /// Returns these counts plus those of the run's `sometimes` assertions, goals, exits and stack traces.
    pub(crate) fn with_assertions(&self, Assertions { met, named, goals, exits, traces, .. }: &Assertions) -> Self {
        let asserted = (0..met.len()).filter(|feature| met[*feature].is_some()).collect();
        let mut all = Self {
            counts: met.iter().map(|count| count.unwrap_or(0)).collect(),
            asserted,
            named: named.clone(),
            goals: goals.clone(),
            exits: exits.clone(),
            traces: traces.clone(),
            recipes: Named::default(),
            evidence: Evidence::default(),
            advice: Vec::new(),
            stages: StageCounts::default(),
            requests: RequestTotals::default(),
            raft_facts: None,
        };
        all.add(self);
        all
    }

    fn add(&mut self, other: &Self) {
        self.evidence.add(other.evidence);
        self.stages.add(&other.stages);
        self.requests.add(&other.requests);
        other.advice.iter().for_each(|advice| advice.add_to(&mut self.advice));
        other.raft_facts.iter().for_each(|counts| self.raft_facts.get_or_insert_default().add(counts));
        other.named.0.iter().for_each(|(name, count)| self.named.add(name, *count));
        other.recipes.0.iter().for_each(|(name, count)| self.recipes.add(name, *count));
        other.goals.0.iter().for_each(|(name, count)| self.goals.add(name, *count));
        other.exits.0.iter().for_each(|(cause, count)| self.exits.add_cause(cause, *count));
        other.traces.0.iter().for_each(|(message, count)| self.traces.add_cause(message, *count));
        for feature in &other.asserted {
            if let Err(place) = self.asserted.binary_search(feature) {
                self.asserted.insert(place, *feature);
            }
        }
        self.counts.resize(self.counts.len().max(other.counts.len()), 0);
        for (sum, count) in self.counts.iter_mut().zip(&other.counts) {
            *sum += count;
        }
    }
}
