//! Takes the place of the `main` of `cargo sim`. Runs the seeds on standard input in the scenario that its argument
//! names, until one fails. Prints a line of JSON for the scenario, and then one for each seed.

use scenarios::catalogue;
use scenarios::subjects::raft_core_subject::RaftCore;
use sim::Subject;

#[global_allocator]
static ALLOCATOR: sim::CountingAllocator = sim::CountingAllocator::new(std::alloc::System);

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let scenario = catalogue::find::<RaftCore>(&std::env::args().nth(1).unwrap_or_default(), None)?;
    let is_general = |name: &&str| sim::checkers::ALL.iter().any(|about| about.name == *name);
    let own: Vec<&str> = RaftCore::CHECKERS.iter().map(|about| about.name).filter(|name| !is_general(name)).collect();
    println!(r#"{{"own_checkers": {own:?}, "goals": {:?}}}"#, scenario.features);
    for seed in std::io::read_to_string(std::io::stdin())?.split_whitespace() {
        raft_core::mutant::reset();
        let seed: u64 = seed.parse()?;
        let campaign = sim::campaign::Campaign { seeds: seed..seed + 1, jobs: 1, fail_fast: true };
        let report = campaign.run(&scenario, |_| true)?;
        if let Some((_, failure)) = report.failures.first() {
            println!(r#"{{"seed": {seed}, "kind": "{}", "checker": {:?}}}"#, failure.kind, failure.checker);
            break;
        }
        let is_met = |(feature, _): &(usize, &&str)| report.totals.features.of(*feature) > 0;
        let met: Vec<&&str> = RaftCore::FEATURES.iter().enumerate().filter(is_met).map(|(_, name)| name).collect();
        let (hash, states) = (report.trace_hash, raft_core::mutant::recorded());
        println!(r#"{{"seed": {seed}, "hash": {hash}, "met": {met:?}, "states": "{states}"}}"#);
    }
    Ok(())
}
