//! The results of a campaign so far.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::analysis::coverage::states::Coverage;
use crate::analysis::run::{CampaignReport, RunReport};
use sim_engine::base::sort_by_key;
use sim_engine::model::findings::Failure;
use sim_engine::simulator::trace::history::reports::RequestCounts;
use sim_engine::simulator::world::search::abstraction::State;

/// What a campaign remembers of single runs.
#[derive(Clone, Copy, PartialEq, Eq, Default)]
pub(super) enum Keep {
    /// Each failing run.
    #[default]
    Failures,
    /// Each failing run, and the hash of each run.
    Everything,
    /// Only the first run of each distinct failure, for at most this many failures.
    Examples(usize),
}

#[derive(Default, Serialize, Deserialize)]
pub(super) struct Tally {
    /// The counts. Its list of failures stays empty.
    #[serde(skip)]
    pub(super) report: CampaignReport,
    /// The seeds that were run, in order. Only merged shards have more than one range.
    pub(super) seeds: Vec<Range<u64>>,
    pub(super) wall: Duration,
    /// Unlike the nanoseconds of `report`, this does not overflow in a campaign of weeks.
    pub(super) virtual_time: Duration,
    /// The failing runs by signature.
    groups: BTreeMap<String, Group>,
    /// The number of failing runs for whose signature [there was no room](Keep::Examples).
    pub(super) unlisted: u64,
    pub(super) coverage: Coverage,
    /// The seeds of real servers that `--time` has stopped, and whose history so far had no violation.
    #[cfg_attr(feature = "os", serde(default, skip_serializing_if = "Vec::is_empty"))]
    #[cfg_attr(not(feature = "os"), serde(skip))]
    pub(super) unfinished: Vec<u64>,
    /// How many requests the clients of real servers have made, and how many were carried out.
    #[cfg_attr(feature = "os", serde(default))]
    #[cfg_attr(not(feature = "os"), serde(skip))]
    pub(super) requests: (usize, usize),
    /// The same for their reads.
    #[cfg_attr(feature = "os", serde(default))]
    #[cfg_attr(not(feature = "os"), serde(skip))]
    pub(super) reads: (usize, usize),
    /// The same for their writes.
    #[cfg_attr(feature = "os", serde(default))]
    #[cfg_attr(not(feature = "os"), serde(skip))]
    pub(super) writes: (usize, usize),
    #[cfg(feature = "os")]
    #[serde(default, skip_serializing_if = "super::servers::Costs::is_empty")]
    pub(super) costs: super::servers::Costs,
    /// True if a version that counted no evidence has run some of the seeds.
    #[serde(skip)]
    pub(super) lacks_evidence: bool,
    #[serde(skip)]
    pub(super) keep: Keep,
    #[serde(skip)]
    pub(super) details: Details,
}

/// The results that grow with the number of runs.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Details {
    pub(super) hashes: Vec<u64>,
    pub(super) failing: Vec<FailingRun>,
}

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct FailingRun {
    pub(super) seed: u64,
    pub(super) failure: Failure,
    /// The events of all runs up to this failure.
    pub(super) events_until: u64,
    /// True if the seed alone does not repeat the run. Only the guided shards of earlier releases have such runs.
    pub(super) is_changed: bool,
}

/// The runs that failed with one signature, and one of them as an example.
#[derive(Serialize, Deserialize)]
pub(super) struct Group {
    pub(super) runs: u64,
    pub(super) seed: u64,
    pub(super) failure: Failure,
    /// The text of the example's tape, if its seed alone does not repeat it.
    pub(super) tape: Option<String>,
}

impl Tally {
    /// A campaign that starts with `first_seed`.
    pub(super) fn new(first_seed: u64) -> Self {
        Self { seeds: std::iter::once(first_seed..first_seed).collect(), ..Self::default() }
    }

    /// Adds a run of the [next seed](Self::next_seed).
    pub(super) fn add(&mut self, mut run: RunReport, states: impl IntoIterator<Item = State>) {
        let (seed, failure) = (run.seed, run.failure.take());
        self.coverage.add(self.next_seed(), states);
        self.virtual_time += Duration::from_nanos(run.totals.virtual_ns);
        if self.keep == Keep::Everything {
            self.details.hashes.push(run.trace_hash);
        }
        self.report.add(run);
        let Some(failure) = failure else { return };
        if !self.is_endless() {
            let events_until = self.report.totals.events;
            self.details.failing.push(FailingRun { seed, failure: failure.clone(), events_until, is_changed: false });
        }
        self.add_group(Group { runs: 1, seed, failure, tape: None });
    }

    fn add_group(&mut self, new: Group) {
        let is_full = matches!(self.keep, Keep::Examples(most) if self.groups.len() >= most);
        match self.groups.get_mut(&new.failure.signature) {
            // The run that fails after the fewest events is the easiest to read.
            Some(group) if new.failure.event < group.failure.event && !matches!(self.keep, Keep::Examples(_)) => {
                *group = Group { runs: group.runs + new.runs, ..new };
            }
            Some(group) => group.runs += new.runs,
            None if is_full => self.unlisted += new.runs,
            None => drop(self.groups.insert(new.failure.signature.clone(), new)),
        }
    }

    pub(super) fn group(&self, signature: &str) -> Option<&Group> {
        self.groups.get(signature)
    }

    pub(super) fn groups_mut(&mut self) -> impl Iterator<Item = &mut Group> {
        self.groups.values_mut()
    }

    /// Notes that all runs of the next seed were added.
    pub(super) fn end_seed(&mut self) {
        if let Some(seeds) = self.seeds.last_mut() {
            seeds.end += 1;
        }
    }

    /// Adds the results of later seeds, which were kept with [`Keep::Everything`].
    pub(super) fn append(&mut self, later: Self) {
        let Self { report, seeds, wall, virtual_time, groups, coverage, details, .. } = later;
        #[cfg(feature = "os")]
        self.costs.add(later.costs);
        self.add_requests([later.requests, later.reads, later.writes]);
        self.lacks_evidence |= later.lacks_evidence;
        self.unfinished.extend_from_slice(&later.unfinished);
        let events_before = self.report.totals.events;
        details.hashes.into_iter().for_each(|hash| self.report.count_run(hash));
        let shifted = |run: FailingRun| FailingRun { events_until: events_before + run.events_until, ..run };
        self.details.failing.extend(details.failing.into_iter().map(shifted));
        report.nodes.into_iter().flat_map(<[u8; 2]>::from).for_each(|nodes| self.report.include_size(nodes));
        self.report.totals.add(&report.totals);
        self.report.unknown += report.unknown;
        self.seeds.extend(seeds);
        self.wall += wall;
        self.virtual_time += virtual_time;
        groups.into_values().for_each(|group| self.add_group(group));
        self.coverage.merge(&coverage);
    }

    pub(super) fn add_requests(&mut self, counts: RequestCounts) {
        for (sum, (asked, answered)) in [&mut self.requests, &mut self.reads, &mut self.writes].into_iter().zip(counts)
        {
            *sum = (sum.0 + asked, sum.1 + answered);
        }
    }

    pub(super) fn is_endless(&self) -> bool {
        matches!(self.keep, Keep::Examples(_))
    }

    pub(super) fn first_seed(&self) -> u64 {
        self.seeds.first().map_or(0, |seeds| seeds.start)
    }

    pub(super) fn next_seed(&self) -> u64 {
        self.seeds.last().map_or(0, |seeds| seeds.end)
    }

    pub(super) fn seed_count(&self) -> u64 {
        self.seeds.iter().map(|seeds| seeds.end - seeds.start).sum()
    }

    /// The distinct failures, the most frequent first.
    pub(super) fn groups(&self) -> Vec<&Group> {
        let mut groups: Vec<&Group> = self.groups.values().collect();
        sort_by_key(&mut groups, |group| Reverse(group.runs));
        groups
    }

    /// The number of failing runs whose failure `counts`.
    pub(super) fn failed(&self, counts: impl Fn(&Failure) -> bool) -> u64 {
        self.unlisted + self.groups.values().filter(|group| counts(&group.failure)).map(|group| group.runs).sum::<u64>()
    }

    /// The number of states that only the last tenth of the seeds reached.
    pub(super) fn new_in_last_tenth(&self) -> u64 {
        let before = self.seed_count() - self.seed_count().div_ceil(10);
        let first = self.seeds.iter().cloned().flatten().nth(before as usize);
        first.map_or(0, |first| self.coverage.new_from(first))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sim_engine::model::findings::Finding;
    use sim_engine::simulator::trace::totals::Totals;

    #[test]
    fn an_endless_campaign_keeps_a_bounded_number_of_failures_and_counts_all() {
        let mut tally = Tally { keep: Keep::Examples(2), ..Tally::new(0) };
        for (seed, problem) in (0..).zip(["a", "b", "c", "a"]) {
            let failure = Some(Failure::of(&Finding::BrokenInvariant { problem: problem.to_owned() }, "", 9 - seed, 0));
            let totals = Totals { virtual_ns: u64::MAX, ..Totals::default() };
            tally.add(RunReport { seed, nodes: 3, trace_hash: seed, totals, failure, divergence: None }, []);
        }
        let groups: Vec<_> = tally.groups().iter().map(|group| (group.seed, group.runs)).collect();
        assert_eq!((groups, tally.failed(|_| true)), (vec![(0, 2), (1, 1)], 4));
        assert!(tally.details.failing.is_empty() && tally.details.hashes.is_empty());
        assert_eq!(tally.virtual_time, 4 * Duration::from_nanos(u64::MAX));
    }
}
