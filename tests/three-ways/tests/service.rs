//! The Raft as a `Test`, with the settings of `docs/tokio-raft.md`.

#[path = "../src/server.rs"]
mod server;

use std::io;

use sim::plan::Recipe;
use sim::script::{Change, host_count};
use sim::{Nemesis, Test, fs, net};
use three_ways::{Bug, LONGEST_TIMEOUT};
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::time::timeout;

fn log_line(line: &str) {
    log::info!("{line}");
}

fn random_range(range: std::ops::Range<u64>) -> u64 {
    sim::program::Executor::current().random(range)
}

fn hosts() -> Vec<String> {
    (1..=host_count("raft")).map(|number| format!("raft-{number}")).collect()
}

/// A connection to one server.
struct Client(BufReader<net::TcpStream>);

impl Client {
    async fn connect(number: usize) -> io::Result<Self> {
        let host = &hosts()[number % hosts().len()];
        Ok(Self(BufReader::new(timeout(LONGEST_TIMEOUT, net::TcpStream::connect((host.as_str(), 8000))).await??)))
    }

    async fn call(&mut self, request: String) -> io::Result<Option<String>> {
        let exchange = async {
            self.0.write_all(format!("{request} HTTP/1.1\r\n\r\n").as_bytes()).await?;
            let head = server::read_head(&mut self.0).await?;
            let words: Vec<&str> = head.split_whitespace().collect();
            let mut body = vec![0; words[4].parse().map_err(io::Error::other)?];
            self.0.read_exact(&mut body).await?;
            match (words[1], String::from_utf8(body).map_err(io::Error::other)?) {
                ("200", value) => Ok(Some(value)),
                ("404", _) => Ok(None),
                (_, problem) => Err(io::Error::other(problem)),
            }
        };
        timeout(LONGEST_TIMEOUT, exchange).await?
    }
}

async fn change_members(Change { host, joins, .. }: Change) -> io::Result<()> {
    let request = format!("POST /{}/{host}", if joins { "add" } else { "remove" });
    for number in 0..hosts().len() {
        if async { Client::connect(number).await?.call(request.clone()).await }.await.is_ok() {
            return Ok(());
        }
    }
    Err(io::Error::other("no server has made the change"))
}

fn cluster(bug: Option<Bug>) -> Test {
    Test::new()
        .hosts("raft", 5, async move |number| server::serve("/", number, &hosts(), bug).await)
        .sizes("raft", &[3, 3, 4, 5])
        .workload_mut(
            Client::connect,
            async |client, key, value| client.call(format!("PUT /{key}/{value}")).await.map(drop),
            async |client, key| client.call(format!("GET /{key}")).await,
        )
        .operator("raft", change_members)
        .faults(Nemesis::raft())
        .raft_facts()
        .timeout(LONGEST_TIMEOUT)
}

#[test]
fn the_correct_raft_passes_with_every_rule_and_size() {
    let (test, mut sizes) = (cluster(None), [false; 8]);
    test.check(30);
    (0..20).for_each(|seed| sizes[usize::from(test.scenario("sizes").plan(seed).nodes) - 2] = true);
    assert_eq!(sizes[2..7], [false, true, true, true, false]);
}

#[test]
fn three_bugs_are_found() {
    let bugs = [Bug::VotesEarly, Bug::ComparesTerms, Bug::CommitsEarlierTerms];
    let found = bugs.map(|bug| cluster(Some(bug)).expect_failure(1_000).checker);
    assert_eq!(found[1..], ["election_restriction", "commit_rule"]);
    assert!(["promises", "monotonic_term"].contains(&found[0].as_str()), "{found:?}");
}

#[test]
fn the_operator_gets_changes_through_and_so_finds_their_bugs() {
    let bugs = [Bug::RemovedLeaderCounts, Bug::ChangesDuringChange, Bug::RestartsWithOldMembers];
    let checkers = bugs.map(|bug| {
        // Options that are set later must not take these runs away.
        let scenario = cluster(Some(bug)).options(sim::Options::new()).scenario("changes");
        let mut calm = (0..1_000).filter(|seed| scenario.plan(*seed).recipe == Some(Recipe::ChangingMembers)).take(40);
        calm.find_map(|seed| sim::run_seed(&scenario, seed).expect("the plan is valid").failure).map(|it| it.checker)
    });
    assert_eq!(checkers, ["durability", "membership", "membership"].map(|name| Some(name.to_owned())));
}

#[test]
#[ignore = "a measurement: see README.md"]
fn measure() {
    sim::do_not_remember();
    cluster(super::chosen()).check(100);
}
