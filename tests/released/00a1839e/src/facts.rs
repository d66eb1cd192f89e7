//! Raft's rules from log lines.

use std::io;

use sim::Test;

/// Each of two servers logs its lines.
fn logging(lines: [&[String]; 2]) -> Test {
    let lines = lines.map(<[String]>::to_vec);
    let serve = move |number: u8| {
        let own = lines[usize::from(number) - 1].clone();
        async move {
            own.iter().for_each(|line| tracing::info!("{line}"));
            io::Result::Ok(())
        }
    };
    Test::new().hosts("db", 2, serve).eventually("idle", async || Ok(()))
}

/// The first server states a whole term, and the second `facts`.
fn stating(facts: &[&str]) -> Test {
    let first = [
        "pre-candidate term=1",
        "candidate term=2",
        "voted term=2 for=db-1",
        "leader term=2 last_index=4 last_term=1",
        "appended index=5 term=2 previous_term=1 digest=a",
        "committed index=5 term=2 in_term=2",
        "applied index=5 term=2 digest=a",
    ];
    let lines = |facts: &[&str]| facts.iter().map(|fact| format!("raft-fact: {fact} :end")).collect::<Vec<_>>();
    logging([&lines(&first), &lines(facts)]).raft_facts()
}

#[test]
fn facts_that_agree_pass() {
    stating(&["follower term=2", "voted term=2 for=db-1", "snapshot index=5 term=2", "leader term=2 group=b"]).check(1);
}

#[test]
fn each_rule_finds_its_contradiction() {
    for (checker, facts) in [
        ("election_safety", &["leader term=2"][..]),
        ("one_vote", &["voted term=2 for=db-1", "voted term=2 for=db-2"]),
        ("log_matching", &["appended index=5 term=2 previous_term=2"]),
        ("leader_completeness", &["leader term=3 last_index=4 last_term=1"]),
        ("state_machine_safety", &["applied index=5 digest=b"]),
    ] {
        assert_eq!(stating(facts).expect_failure(1).checker, checker);
    }
}

#[test]
fn patterns_read_other_lines() {
    let test = logging([&["became leader at term 2, raft_id: 1".to_owned()], &["leads term 2".to_owned()]]);
    let test = test.raft_library("raft-rs").raft_pattern("leader", r"leads term (?<term>\d+)");
    assert_eq!(test.expect_failure(1).checker, "election_safety");
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
#[test]
fn a_cluster_file_finds_two_leaders_in_the_log_files_of_real_servers() {
    let scenario = sim_exec::scenario("clusters/facts.toml").expect("a cluster file");
    let failure = sim::run::run_seed(&scenario, 1).expect("a valid plan").failure.expect("a failure");
    assert_eq!(failure.checker, "election_safety", "{failure:?}");
}
