//! Facts of Raft in the log lines of hosts.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::time::Duration;

use sim::faults::{Aim, Effect, FactKind, Moment, Step};
use sim::fs::blocking::File;
use sim::script::PerRun;
use sim::trace::{Change, Length, Slice, timeline};
use sim::{FaultClass, Nemesis, Test};
use tokio::time::sleep;

/// Each of two servers calls `log` with its number.
fn servers(log: fn(u8)) -> Test {
    let serve = async move |number: u8| -> io::Result<()> {
        sleep(Duration::from_millis(number.into())).await;
        log(number);
        Ok(())
    };
    Test::new().hosts("db", 2, serve).eventually("idle", async || Ok(()))
}

#[test]
fn two_leaders_fail_through_tracing_and_through_log() {
    let loggers: [fn(u8); 2] =
        [|_| tracing::debug!(id = 5, "raft-fact: leader term=2 :end"), |_| log::info!("raft-fact: leader term=2 :end")];
    for log in loggers {
        let failure = servers(log).raft_facts().expect_failure(1);
        assert_eq!(failure.signature, "election_safety/two_leaders");
        assert!(failure.detail.contains(": db-"), "{}", failure.detail);
        assert_eq!(failure.detail.matches("raft-fact: leader term=2 :end").count(), 2, "{}", failure.detail);
    }
}

#[test]
fn undeclared_facts_that_cannot_be_read_are_no_pass() {
    sim::do_not_remember();
    let misspelt = servers(|_| tracing::info!("raft-fact: leader trem=2 :end"));
    let panic = catch_unwind(AssertUnwindSafe(|| misspelt.check(2))).expect_err("nothing was checked");
    assert!(panic.downcast_ref::<String>().expect("a text").contains("malformed facts"));
}

#[test]
fn opting_out_of_crashes_hides_no_failing_server() {
    let fails = async |_: u8| -> io::Result<()> { Err(io::Error::other("it gives up")) };
    let test = Test::new().hosts("db", 1, fails).eventually("idle", async || Ok(())).without(&["crash"]);
    assert!(test.expect_failure(1).detail.contains("it gives up"));
}

#[test]
fn facts_need_no_declaration() {
    let loggers: [fn(u8); 3] = [
        |_| tracing::debug!(id = 5, "raft-fact: leader term={} :end", 2),
        |host| log::debug!("{}-fact: leader term={} :end", "raft".to_owned(), host / host),
        |host| log::info!("host {host}: raft-fact: leader term=2 :end"),
    ];
    for log in loggers {
        assert_eq!(servers(log).expect_failure(1).checker, "election_safety");
    }
}

#[test]
fn one_host_may_run_several_servers_and_clusters() {
    let two_leaders = |host| {
        tracing::info!("raft-fact: leader term={host} server=a :end raft-fact: leader term={host} server=b :end");
    };
    let failure = servers(two_leaders).raft_facts().expect_failure(1);
    assert!(failure.detail.starts_with("two leaders in term 1: a and b, both on db-1"), "{}", failure.detail);
    let correct = |host| {
        for fact in ["voted for=a server=a", "voted for=b server=b", "voted for=c server=c", "leader server=a"] {
            tracing::info!("raft-fact: {fact} term={host} :end");
        }
        tracing::info!("raft-fact: new-cluster :end raft-fact: leader term={host} server=b :end");
        tracing::info!("raft-fact: leader term={host} server=a cluster=other :end");
    };
    servers(correct).raft_facts().check(1);
}

#[test]
fn patterns_read_fields_and_the_lines_of_a_library() {
    let own = servers(|_| tracing::info!(term = 2, "elected")).raft_pattern("leader", r"elected term=(?<term>\d+)");
    let library = servers(|_| log::info!("became leader at term 2, raft_id: 1")).raft_library("raft-rs");
    for test in [own, library] {
        assert_eq!(test.expect_failure(1).checker, "election_safety");
    }
}

#[test]
fn a_fact_after_a_blocking_sync_counts_once_that_is_durable() {
    let voting = |keeps_votes: bool| {
        let starts = PerRun::new(AtomicU32::default);
        let serve = async move || -> io::Result<()> {
            let start = starts.get().fetch_add(1, Relaxed);
            for term in 1..50 {
                if File::open(format!("/{term}")).is_err() {
                    File::create(format!("/{term}"))?.sync_all()?;
                    File::open("/")?.sync_all()?;
                    if !keeps_votes {
                        sim::fs::blocking::remove_file(format!("/{term}"))?;
                    }
                    tracing::info!("raft-fact: voted term={term} for={start} :end");
                    sleep(Duration::from_millis(20)).await;
                }
            }
            Ok(())
        };
        Test::new().host("db", serve).faults(Nemesis::crashes()).eventually("idle", async || Ok(())).raft_facts()
    };
    voting(true).check(10);
    let checker = voting(false).expect_failure(10).checker;
    assert!(["one_vote", "monotonic_term"].contains(&checker.as_str()), "{checker}");
}

#[test]
fn a_test_without_any_fact_fails() {
    let test = servers(|_| tracing::trace!("raft-fact: leader term=2 :end")).raft_facts();
    let panic = catch_unwind(AssertUnwindSafe(|| test.check(2))).expect_err("nothing was tested");
    assert!(panic.downcast_ref::<String>().unwrap().contains("no line has stated a fact"));
}

#[test]
fn a_timeline_has_roles_and_logs() {
    let test = servers(|term| {
        tracing::info!("raft-fact: leader term={term} :end");
        tracing::info!("raft-fact: appended index=7 term={term} :end");
    });
    let (world, run) = sim::run::record_seed(&test.raft_facts().scenario("lanes"), 1).unwrap();
    let text = timeline(world.plan().nodes, world.records(), &Slice::default(), Length::Full);
    assert!(run.failure.is_none() && text.contains("[L2]") && text.contains("db-2: LEADER in t2, log to 7"), "{text}");
}

#[test]
fn a_server_that_stays_behind_fails_unless_the_test_opts_out() {
    let test =
        servers(|last| (1..=last).for_each(|index| log::info!("raft-fact: applied index={index} digest=a :end")));
    test.clone().without(&["catch_up", "follow"]).check(2);
    let failure = test.expect_failure(5);
    assert!(failure.detail.contains("db-1 stays at index 1, although db-2 has applied 2"), "{}", failure.detail);
}

#[test]
fn a_server_that_restarts_from_an_old_snapshot_and_stays_there_fails() {
    let starts = PerRun::new(AtomicU32::default);
    let serve = async move |number: u8| -> io::Result<()> {
        match number == 1 && starts.get().fetch_add(1, Relaxed) > 0 {
            true => log::info!("raft-fact: snapshot index=2 :end"),
            false => log::info!("raft-fact: applied index=5 digest=a :end"),
        }
        Ok(())
    };
    let test = Test::new().hosts("db", 2, serve).eventually("idle", async || Ok(())).faults(Nemesis::crashes());
    let failure = test.raft_facts().expect_failure(20);
    assert!(failure.detail.contains("db-1 stays at index 2"), "{}", failure.detail);
}

/// Three servers that may crash. The second leads whenever it is up.
fn crashing_servers() -> Test {
    let serve = async |number: u8| -> io::Result<()> {
        sleep(Duration::from_millis(1)).await;
        log::info!("raft-fact: {} term=1 :end", if number == 2 { "leader" } else { "follower" });
        Ok(())
    };
    let nemesis = Nemesis::plain(&[FaultClass::Crash, FaultClass::Ambush]);
    Test::new().hosts("server", 3, serve).eventually("idle", async || Ok(())).faults(nemesis).raft_facts()
}

#[test]
fn facts_alone_are_a_check_and_the_report_has_whole_names() {
    let leads_in = |term: fn(u8) -> u8| {
        let serve = async move |number: u8| -> io::Result<()> {
            tokio::time::sleep(std::time::Duration::from_millis(300)).await;
            log::info!("raft-fact: leader term={} :end", term(number));
            Ok(())
        };
        Test::new().hosts("server", 2, serve).raft_facts()
    };
    sim::do_not_remember();
    leads_in(|number| number).check(2);
    let panic = catch_unwind(AssertUnwindSafe(|| leads_in(|_| 1).check(4))).expect_err("two leaders");
    let text = panic.downcast_ref::<String>().expect("a text");
    assert!(text.contains("two leaders in term 1") && text.contains("event   server-1 server-2 "), "{text}");
}

/// How often each host crashes in some runs. None of them has faults that wait for any server's facts.
fn crashes(test: &Test) -> [u32; 4] {
    let (scenario, mut counts) = (test.scenario("crashes"), [0; 4]);
    let waits_for_fact = |step: &Step| step.trigger().is_some_and(|it| matches!(it.moment, Moment::States { .. }));
    for seed in (0..).filter(|seed| !scenario.plan(*seed).steps.iter().any(waits_for_fact)).take(20) {
        let (world, _) = sim::run::record_seed(&scenario, seed).unwrap();
        for change in world.records().iter().flat_map(|record| &record.changes) {
            if let Change::Crashes { node } = change {
                counts[usize::from(node.0)] += 1;
            }
        }
    }
    counts
}

#[test]
fn most_faults_hit_the_leader_unless_it_is_spared() {
    let counts @ [first, leader, third, _] = crashes(&crashing_servers());
    assert!(leader > first + third, "{counts:?}");
    assert_eq!(crashes(&crashing_servers().spare("server")), [0; 4]);
}

#[test]
fn a_long_name_above_a_lane_is_marked_as_cut() {
    let (world, _) = sim::run::record_seed(&crashing_servers().scenario("lanes"), 1).unwrap();
    let text = timeline(world.plan().nodes, world.records(), &Slice::default(), Length::Full);
    assert!(text.contains(" …er-1 …er-2 …er-3 "), "{text}");
}

#[test]
fn some_runs_restart_the_voter_that_two_candidates_need() {
    let test = Test::new().hosts("db", 3, async |_| io::Result::Ok(())).faults(Nemesis::raft()).raft_facts();
    let scenario = test.eventually("idle", async || Ok(())).scenario("contests");
    let waits_for_vote = |step: &Step| {
        let vote = Moment::States { fact: FactKind::Voted };
        step.has(|effect| *effect == Effect::Crash)
            && step.trigger().is_some_and(|trigger| trigger.moment == vote && trigger.aim == Aim::Named)
    };
    let count = (0..300).filter(|seed| scenario.plan(*seed).steps.iter().any(waits_for_vote)).count();
    assert!((20..100).contains(&count), "{count} of 300 plans");
}
