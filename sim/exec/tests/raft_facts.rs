//! Facts of Raft in the output and the log files of servers. The servers are shells that then become Redis.

use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind};

use sim::Scenario;
use sim::faults::{Effect, Fault, Milestone, Step};
use sim::plan::Plan;
use sim::run::{World, finish};
use sim::subject::HostSet;
use sim_exec::Server;

use crate::servers::{folder, run_command};

const LEADS: &str = "raft-fact: leader term=2 :end";
const PATTERN: &str = r"raft.patterns.leader = 'I lead (?<term>\d+)'";

/// Two servers that run `script` first.
fn cluster(keys: &str, script: &str) -> Result<Scenario<Server>, String> {
    let text = format!(
        "nodes = 2\ntimeout = '100ms'\n{keys}\n\
         command = '''sh -c '{script}; exec redis-server --protected-mode no' '''\n\
         workload = {{ protocol = 'redis', port = 6379, served_by = 'first' }}\n\
         faults = {{ classes = [], runs = 'light', warm_up = '0s', duration = '200ms', recovery = '2s' }}"
    );
    fs::create_dir_all(folder()).and_then(|()| fs::write(folder().join("cluster.toml"), text)).expect("it is writable");
    sim_exec::scenario(folder().join("cluster.toml"))
}

/// The checker that fails, or an empty text.
fn verdict(keys: &str, script: &str) -> String {
    let run = sim::run_seed(&cluster(keys, script).expect("the file is valid"), 1).expect("the plan is valid");
    run.failure.map(|failure| failure.checker).unwrap_or_default()
}

#[test]
fn two_leaders_fail_wherever_they_say_so() {
    if !sim_exec::is_available() {
        return;
    }
    for (keys, script) in [
        ("", format!("echo {LEADS}")),
        ("raft = 'facts'", format!("echo {LEADS} >&2")),
        ("raft.log_file = '{name}.log'", format!("echo {LEADS} >>{{data}}/{{name}}.log")),
        ("raft = 'ETCD'", "echo became leader at term 2".to_owned()),
        (PATTERN, "printf I; echo \" lead 2\"".to_owned()),
    ] {
        assert_eq!(verdict(keys, &script), "election_safety", "{keys}");
    }
    assert_eq!(verdict(PATTERN, "printf \"I lead 2\"; echo {id}"), "");
}

#[test]
fn a_campaign_in_which_no_pattern_matches_is_incomplete() {
    if !sim_exec::is_available() {
        return;
    }
    let scenario = cluster(PATTERN, "echo I follow").expect("the file is valid");
    let panic = catch_unwind(AssertUnwindSafe(|| sim::check(&scenario, 1))).expect_err("nothing was tested");
    assert!(panic.downcast_ref::<String>().is_some_and(|text| text.contains("or matched a pattern")));
}

#[test]
fn the_tape_of_a_broken_rule_is_inconclusive_once_the_servers_state_no_facts() {
    if !sim_exec::is_available() {
        return;
    }
    for (script, code) in [("true", 6), ("echo raft-fact: leader term={id} :end", 0)] {
        let plan = cluster("raft = 'facts'", script).expect("the file is valid").plan(0);
        let (scenario, expects) =
            ("cluster".to_owned(), "election_safety: two leaders in term #: n# and n#".to_owned());
        let json =
            sim::tape::Tape { scenario, seed: 0, expects, plan, decisions: Default::default() }.write::<Server>();
        let json = json.replacen('{', r#"{"variations": {"tried": 1000, "failed": 1000},"#, 1);
        fs::write(folder().join("tape.json"), json).expect("the folder is writable");
        assert_eq!(run_command("regress @tape.json --budget 3"), code.into(), "{script}");
    }
}

#[test]
fn a_server_must_catch_up_within_the_bound() {
    if !sim_exec::is_available() {
        return;
    }
    for (seconds, checker) in [(1, ""), (60, "liveness")] {
        let later = format!("(sleep {seconds}; echo raft-fact: snapshot index=2 :end) &");
        assert_eq!(verdict("raft = 'facts'", &format!("{later} echo raft-fact: applied index={{id}} :end")), checker);
    }
}

/// n1 needs three times the bound, but advances within each.
#[test]
fn a_server_may_catch_up_slowly() {
    if !sim_exec::is_available() {
        return;
    }
    for (index, checker) in [("$i", ""), ("1", "liveness")] {
        let slowly = format!("for i in 1 2 3 4 5 20; do sleep 1; echo raft-fact: snapshot index={index} :end; done");
        let script = format!("({slowly}) & echo raft-fact: applied index=$((20 * {{id}} - 20)) :end");
        assert_eq!(verdict("raft = 'facts'", &script), checker);
    }
}

/// n1 loops for three seconds. That is longer than the bound of the recovery, and shorter than the plan.
#[test]
fn the_rest_of_the_plan_does_not_hide_a_server_that_stays_behind() {
    const MS: u64 = 1_000_000;
    if !sim_exec::is_available() {
        return;
    }
    let script = "([ {id} = 1 ] && for i in $(seq 30); do echo tries again; sleep 0.1; done; \
                  echo raft-fact: snapshot index=2 :end) & echo raft-fact: applied index={id} :end";
    let failure = |wait_ns| {
        let faults = vec![Step::at(
            100 * MS,
            Fault::new(HostSet::NONE, Effect::FastForward { at: Milestone::CaughtUp }, wait_ns),
        )];
        let plan = cluster("raft = 'facts'", script).expect("the file is valid").plan(1);
        let mut world =
            World::<Server>::recording(Plan { bursts: Vec::new(), steps: faults, duration_ns: 5_000 * MS, ..plan }, 1)
                .expect("a plan");
        finish(&mut world);
        world.failure().map(|failure| failure.detail.clone())
    };
    assert_eq!(failure(4_000 * MS), None);
    assert_eq!(failure(2_500 * MS), None, "it catches up in the recovery phase");
    let detail = failure(100 * MS).expect("the faults end after the wait");
    assert!(detail.contains("n1 stays at index 1") && detail.contains("times like n1: tries again"), "{detail}");
}

/// Each server starts in term 3 only once, and then in term 2.
#[test]
fn a_server_keeps_what_it_has_loaded_unless_its_page_cache_is_lost() {
    const MS: u64 = 1_000_000;
    if !sim_exec::is_available() {
        return;
    }
    let script = "[ -e {data}/ran ] && term=2 || term=3; mkdir -p {data}/ran; sync; \
                  echo \"newRaft {id} [peers: [], term: $term, commit: 0, applied: 0, lastindex: 0, lastterm: 0]\"";
    let failure = |script: &str, effect| {
        let steps = vec![Step::at(100 * MS, Fault::new(HostSet::all(2), effect, 20 * MS))];
        let text = format!(
            "nodes = 2\ntimeout = '100ms'\nraft = 'etcd'\ncommand = '''sh -c '{script}; sleep 999' '''\n\
             faults = {{ classes = [], runs = 'light', warm_up = '0s', duration = '200ms', recovery = '2s' }}"
        );
        let file = folder().join("starts.toml");
        fs::create_dir_all(folder()).and_then(|()| fs::write(&file, text)).expect("the folder is writable");
        let plan = sim_exec::scenario(file).expect("the file is valid").plan(1);
        let mut world = World::<Server>::recording(Plan { bursts: Vec::new(), steps, ..plan }, 1).expect("a plan");
        finish(&mut world);
        world.failure().map(|failure| failure.checker.clone())
    };
    assert_eq!(failure(script, Effect::Kill).as_deref(), Some("monotonic_term"));
    assert_eq!(failure(script, Effect::Crash), None);
    let complains = "echo \"tocommit(9) is out of range\"";
    assert_eq!(failure(complains, Effect::Kill).as_deref(), Some("promises"));
    assert_eq!(failure(&format!("{complains}; exit 2"), Effect::Kill).as_deref(), Some("crash"));
}

#[test]
fn a_wrong_key_is_named() {
    for (keys, part) in [
        ("raft = 'paxos'", "raft: `paxos` is none of facts, etcd"),
        ("raft = true", "line 3: "),
        ("raft.log = 'a'", "unknown field `log`"),
        ("raft.log_file = '{nam}'", "raft.log_file: there is no placeholder"),
        ("raft.patterns.leader = ['(?<epoch>.)']", "has no field `epoch`"),
    ] {
        let error = cluster(keys, "true").expect_err(keys);
        assert!(error.contains(part), "{error}");
    }
}

#[test]
fn a_file_with_facts_needs_no_workload() {
    if !sim_exec::is_available() {
        return;
    }
    let scenario = |keys: &str, term: &str| {
        let text = format!(
            "nodes = 2\ntimeout = '100ms'\ncommand = 'sh -c \"echo raft-fact: leader term={term} :end; sleep 999\"'"
        );
        fs::create_dir_all(folder())
            .and_then(|()| fs::write(folder().join("idle.toml"), format!("{text}\n{keys}")))
            .expect("a file");
        sim_exec::scenario(folder().join("idle.toml"))
    };
    sim::check(&scenario("raft = 'facts'", "{id}").expect("it is valid"), 3);
    let run = sim::run_seed(&scenario("raft = 'facts'", "1").expect("it is valid"), 0).expect("the plan is valid");
    assert_eq!(run.failure.expect("two leaders").checker, "election_safety");
    for keys in ["", "raft = 'facts'\nready = true"] {
        assert!(scenario(keys, "1").is_err_and(|problem| problem.contains("workload")), "{keys}");
    }
}

#[test]
#[ignore = "needs three-ways in PATH: see .ci/check"]
fn three_bugs_of_a_raft_show_in_its_facts() {
    if !sim_exec::is_available() {
        return;
    }
    let found = |bug: &str, seeds: u64| {
        let text = fs::read_to_string("../../tests/three-ways/cluster.toml")
            .expect("it exists")
            .replace(" none\"", &format!(" {bug}\""));
        fs::create_dir_all(folder()).and_then(|()| fs::write(folder().join("three-ways.toml"), text)).expect("a file");
        let scenario = sim_exec::scenario(folder().join("three-ways.toml")).expect("it is valid");
        let light = (0..).filter(|seed| scenario.plan(*seed).bursts.is_empty()).take(seeds as usize);
        light
            .into_iter()
            .find_map(|seed| sim::run_seed(&scenario, seed).expect("the plan is valid").failure)
            .map(|it| it.checker)
    };
    assert_eq!(found("none", 2), None);
    assert_eq!(found("ComparesTerms", 50).as_deref(), Some("election_restriction"));
    assert_eq!(found("TruncatesAfterAppend", 50).as_deref(), Some("promises"));
    assert_eq!(found("CommitsEarlierTerms", 50).as_deref(), Some("commit_rule"));
}
