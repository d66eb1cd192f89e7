//! The Raft in simulated clusters. `RAFT_SIM_SEED=0x2a cargo test` runs one seed, `RAFT_SIM_SEEDS=10000` that many.

use std::io;
use std::time::Duration;

use sim::{Campaign, Nemesis, Test};
use tokio_raft::Client;

fn members() -> Vec<String> {
    (1..=sim::script::host_count("raft")).map(|number| format!("raft-{number}:7000")).collect()
}

async fn serve(number: u8) -> io::Result<()> {
    tokio_raft::serve("/", &format!("raft-{number}:7000"), &members()).await
}

fn cluster(serve: impl AsyncFn(u8) -> io::Result<()> + Send + Sync + 'static) -> Test {
    Test::new()
        .hosts("raft", 5, serve)
        .sizes("raft", &[3, 3, 4, 5])
        .workload(|| Client::new(&members()), Client::put, Client::get)
        .faults(Nemesis::raft())
        .raft_facts()
        .timeout(Duration::from_millis(300))
}

#[test]
fn the_rules_of_raft_hold() {
    cluster(serve).check(100);
}

/// The planted bug: a server that starts finds its term and its log, but no vote.
async fn serve_without_votes(number: u8) -> io::Result<()> {
    if let Ok(journal) = sim::fs::read("/journal").await {
        let journal = String::from_utf8_lossy(&journal);
        let kept: String = journal.split_inclusive('\n').filter(|line| !line.contains("Vote")).collect();
        sim::fs::write("/edited", kept).await?;
        sim::fs::File::open("/edited").await?.sync_all().await?;
        sim::fs::rename("/edited", "/journal").await?;
    }
    serve(number).await
}

/// Call `check` instead of `expect_failure` to see the report of a failing seed.
#[test]
fn a_vote_that_a_crash_forgets_is_found() {
    assert_eq!(cluster(serve_without_votes).expect_failure(100).checker, "promises");
}

#[test]
#[ignore = "a measurement: see tests/bugs/EXAMPLES.md in the repository of the simulator"]
fn detection_rates() {
    let campaign = Campaign { seeds: 0..300, jobs: 2, fail_fast: false };
    let report = campaign.run(&cluster(serve_without_votes).scenario("hosts"), |_| true).expect("valid plans");
    let found = report.failures.iter().filter(|(_, failure)| failure.checker == "promises").count();
    println!("rate: tokio-raft/forgotten-vote promises {found} {}", report.runs);
    assert!(found > 0);
}
