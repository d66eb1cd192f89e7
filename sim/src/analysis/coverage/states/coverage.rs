//! Counts which runs reached which states.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use sim_engine::base::sort_by_key;
use sim_engine::simulator::world::search::abstraction::State;

/// The states that the runs of a campaign reached. The order in which runs are added makes no difference.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Coverage(
    /// For each state, the lowest seed that reached it, and the number of runs that did.
    BTreeMap<u32, (u64, u64)>,
);

impl Coverage {
    /// Adds the distinct states of the run of `seed`. Returns how many of them are new.
    pub fn add(&mut self, seed: u64, states: impl IntoIterator<Item = State>) -> u64 {
        let before = self.distinct();
        states.into_iter().for_each(|state| self.count(state.0, (seed, 1)));
        self.distinct() - before
    }

    /// Adds the states of other runs.
    pub fn merge(&mut self, other: &Self) {
        other.0.iter().for_each(|(state, reached)| self.count(*state, *reached));
    }

    fn count(&mut self, state: u32, (seed, runs): (u64, u64)) {
        let known = self.0.entry(state).or_insert((seed, 0));
        *known = (known.0.min(seed), known.1.saturating_add(runs));
    }

    /// The number of distinct states.
    #[must_use]
    pub fn distinct(&self) -> u64 {
        self.0.len() as u64
    }

    /// The number of runs that reached `state`.
    #[must_use]
    pub fn runs_of(&self, state: State) -> u64 {
        self.0.get(&state.0).map_or(0, |(_, runs)| *runs)
    }

    /// The number of states that were first reached by `seed` or a higher seed.
    #[must_use]
    #[cfg(any(test, feature = "command-line"))]
    pub(crate) fn new_from(&self, seed: u64) -> u64 {
        self.0.values().filter(|(first, _)| *first >= seed).count() as u64
    }

    /// The seeds that reached a state which no other run reached. Those with the most such states come first.
    ///
    /// If runs are independent, the number of these seeds divided by the number of runs estimates the chance that one
    /// more run reaches a new state (the Good-Turing estimate).
    #[must_use]
    pub fn seeds_with_own_states(&self) -> Vec<u64> {
        let mut own_states = BTreeMap::<u64, u64>::new();
        for (seed, _) in self.0.values().filter(|(_, runs)| *runs <= 1) {
            *own_states.entry(*seed).or_default() += 1;
        }
        let mut seeds: Vec<(u64, u64)> = own_states.into_iter().collect();
        sort_by_key(&mut seeds, |(_, count)| Reverse(*count));
        seeds.into_iter().map(|(seed, _)| seed).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RUNS: [(u64, &[u32]); 4] = [(0, &[1, 2]), (1, &[1, 3]), (2, &[3]), (3, &[1, 4, 5])];

    fn of(runs: &[(u64, &[u32])]) -> Coverage {
        let mut coverage = Coverage::default();
        for (seed, states) in runs {
            coverage.add(*seed, states.iter().copied().map(State));
        }
        coverage
    }

    #[test]
    fn a_state_that_a_later_run_reaches_too_is_no_own_state() {
        assert_eq!(of(&RUNS[..2]).seeds_with_own_states(), [0, 1]);
        assert_eq!(of(&RUNS).seeds_with_own_states(), [3, 0]);
    }

    #[test]
    fn a_state_is_new_with_its_first_seed() {
        assert_eq!([0, 1, 2, 3, 4].map(|seed| of(&RUNS).new_from(seed)), [5, 3, 2, 2, 0]);
    }

    #[test]
    fn merged_parts_equal_the_whole() {
        let mut merged = of(&RUNS[2..]);
        merged.merge(&of(&RUNS[..2]));
        assert_eq!(merged, of(&RUNS));
    }
}
