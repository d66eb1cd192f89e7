//! Tests of the simulator that both network services have. Your own service does not need them.

use std::env;
use std::process::{Command, Stdio};

use sim::shrink::{Shrinking, shrink_seed};
use sim::{Campaign, Scenario, Subject};

fn number(variable: &str, default: u64) -> u64 {
    env::var_os(variable).map_or(default, |text| text.to_string_lossy().parse().expect("a number"))
}

/// The first seed that fails is not linearizable, and shrinks to at most 30 steps. `SHRUNK_SEEDS=10` tries the first ten.
pub fn assert_found_and_shrunk<S: Subject>(scenario: &Scenario<S>) {
    let (mut from, mut longest) = (0, 0);
    for _ in 0..number("SHRUNK_SEEDS", 1) {
        let campaign = Campaign { seeds: from..from + 1_000, jobs: 1, fail_fast: true };
        let (seed, failure) = campaign.run(scenario, |_| true).expect("valid plans").failures.pop().expect("a failure");
        assert_eq!(failure.checker, "linearizability", "{}", failure.detail);
        let shrunk = shrink_seed(scenario, seed, &Shrinking::usual()).expect("a valid plan").expect("a failure");
        println!(
            "seed {seed:#x} shrinks from {} steps to {} in {} tries",
            shrunk.steps.0, shrunk.steps.1, shrunk.tries
        );
        assert!(shrunk.tape.plan.recovery.is_none(), "the steps of the healed phase are not counted");
        (from, longest) = (seed + 1, longest.max(shrunk.steps.1));
    }
    assert!(longest <= 30);
}

/// Runs the calling test in a second process too. Both must have one hash over 20 seeds, or over `HASHED_SEEDS`.
pub fn assert_one_hash<S: Subject>(scenario: &Scenario<S>) {
    let other = env::var_os("IS_SECOND_PROCESS").is_none().then(|| {
        let test = std::thread::current().name().expect("the name of the test").to_owned();
        let mut other = Command::new(env::current_exe().expect("this program"));
        other.args([&test, "--exact", "--nocapture"]).env("IS_SECOND_PROCESS", "1");
        other.stdout(Stdio::piped()).spawn().expect("this program runs again")
    });
    let campaign =
        Campaign { seeds: 0..number("HASHED_SEEDS", 20), jobs: if other.is_some() { 1 } else { 2 }, fail_fast: false };
    let report = campaign.run(scenario, |_| true).expect("valid plans");
    let hash = format!("{} events, hash {:#x}", report.totals.events, report.trace_hash);
    println!("{hash}");
    if let Some(other) = other {
        let output = other.wait_with_output().expect("its output");
        let text = String::from_utf8_lossy(&output.stdout);
        assert!(text.contains(&hash), "{hash}, but the other process says {text}");
    }
    assert_eq!(report.failures, []);
}
