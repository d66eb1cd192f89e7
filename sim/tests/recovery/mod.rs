//! What any protocol must do after the faults, and the tools that its author has: conditions, fault points and assertions.

mod conditions;
mod earlier;
mod errors;
mod kinds;
mod points;
mod rafts;
mod services;

use sim::run::Failure;
use sim::shrink::{Shrinking, Shrunk, shrink_seed};
use sim::{Campaign, CampaignReport, Scenario, Subject};

const MS: u64 = 1_000_000;
const TIMEOUTS_NS: (u64, u64) = (100 * MS, 200 * MS);

fn campaign<S: Subject>(scenario: &Scenario<S>, seeds: u64) -> CampaignReport {
    Campaign { seeds: 0..seeds, jobs: 1, fail_fast: true }.run(scenario, |_| true).expect("plans")
}

#[track_caller]
fn passes<S: Subject>(scenario: &Scenario<S>) {
    let report = campaign(scenario, 40);
    assert_eq!((report.failures, report.totals.recoveries), (vec![], 40));
}

/// The first failure, which must say all of `words`.
#[track_caller]
fn fails_with<S: Subject>(scenario: &Scenario<S>, words: &[&str]) -> (u64, Failure) {
    let (seed, failure) = campaign(scenario, 40).failures.pop().expect("a failure");
    assert!(words.iter().all(|word| failure.detail.contains(word)), "{}", failure.detail);
    (seed, failure)
}

fn shrunk<S: Subject>(scenario: &Scenario<S>, seed: u64) -> Shrunk<S::Settings> {
    let how = Shrinking { most_events: 1_000_000, ..Shrinking::usual() };
    shrink_seed(scenario, seed, &how).expect("a plan").expect("a failure")
}
