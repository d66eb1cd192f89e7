//! Measures the time of whole runs.

use divan::Bencher;
use scenarios::catalogue;
use scenarios::subjects::raft_core_subject::RaftCore;
use sim::choices::Choices;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() {
    divan::main();
}

/// Runs a scenario with one seed after the other. The time includes drawing the plan.
#[divan::bench(args = ["swarm", "elections", "replication"], sample_size = 50)]
fn scenario(bencher: Bencher, name: &str) {
    let scenario = catalogue::find::<RaftCore>(name, None).expect("the catalogue has it");
    let mut seed = 0;
    bencher.bench_local(|| {
        seed += 1;
        sim::run_plan::<RaftCore>(&scenario.plan(seed), seed)
    });
}

/// Runs the fixed workload for different times. The cost of a virtual second must not depend on the length of the run.
#[divan::bench(args = [6, 60, 600], sample_count = 3)]
fn virtual_seconds(bencher: Bencher, seconds: u64) {
    let plan = catalogue::bench_plan::<RaftCore>(&mut Choices::new(0).plan(), seconds * 1_000);
    bencher.bench_local(|| sim::run_plan::<RaftCore>(&plan, 0));
}
