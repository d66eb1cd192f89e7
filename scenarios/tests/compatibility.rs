//! The documented options, names and exit codes of `raft-sim`. Users' scripts contain them, so all must go on working:
//! see "Compatibility" in CONTRIBUTING.md.

use std::process::{Command, Output};

use serde_json::Value;

fn raft_sim(line: &str) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_scenarios"));
    command.args(line.split_whitespace()).env_remove("RAFT_SIM_SEED").env_remove("RAFT_SIM_SEEDS");
    command.output().expect("the command starts")
}

/// `--help` at the end of a line makes the command parse the line and not run it.
#[test]
fn every_option_of_every_verb_is_still_known() {
    let target = "--scenario swarm --subject raft-core --conf raft_conf.json --peers peers.json";
    let engine = "--engine pct --depth 3 --events 1000";
    let lines = [
        format!("fuzz {target} {engine} --count 1 --jobs 1 --time 90s --fail-fast --shrink-time 5m --out DIR --json"),
        "fuzz --seeds 0..0x10 --no-shrink --against DIR --enough 1 --budget-events 1 --engine time".to_owned(),
        format!("replay 0x2a {target} {engine} --trace short --slice --json"),
        "replay --tape tape.json --trace full".to_owned(),
        "replay 42 --trace json".to_owned(),
        "replay 42 --trace shiviz".to_owned(),
        "replay 42 --trace mermaid".to_owned(),
        format!("shrink 0x2a {target} {engine} --jobs 2 --out DIR --shrink-time 30s --json"),
        "explore --subject raft-core --nodes 3 --depth 9 --faults crash=2,lost_write,duplication,loss".to_owned(),
        "explore --commands 1 --terms 2 --pre-vote --states 1000 --all-orders --json".to_owned(),
        format!("explain 0x2a {target} {engine} --json"),
        "list --json".to_owned(),
        "bench --subject raft-core --count 1 --virtual-seconds 1 --swarm-count 0 --json".to_owned(),
        format!("score --bugs-dir DIR --bugs E7,R1 --some 3 --turn 1 --source DIR --seeds 0..9 {engine}"),
        "score --budget-events 1 --enough 1 --scenario swarm --subject raft-core --jobs 1".to_owned(),
        "score --markdown SCORE.md --against score.json --json".to_owned(),
        "fuzz --without growth --known FILE --out DIR --shard 0/4".to_owned(),
        "fuzz --forever --out DIR".to_owned(),
        "merge DIR --jobs 1 --shrink-time 5m --out DIR --against DIR --known FILE --json".to_owned(),
        "merge DIR DIR --no-shrink".to_owned(),
        "replay 42 --without growth --html FILE --beside PAGE --history FILE --until 9s --disks DIR".to_owned(),
        "replay 42 --trace perfetto".to_owned(),
        "shrink tape.json".to_owned(),
        "shrink 42 --without growth".to_owned(),
        "explain 42 --without growth".to_owned(),
        "explore --scenario swarm --compare-seeds 10 --jobs 1".to_owned(),
        "check history.edn --workload log --promises at-least-once,truncation --json".to_owned(),
        "score --out score.json".to_owned(),
        "fuzz --verbose --nodes 3 --faults crash,partition".to_owned(),
        "replay 42 --nodes 3 --faults crash".to_owned(),
        "explain 42 --jobs 1 --time 9s".to_owned(),
        "regress tape.json --known FILE --time 9s --record".to_owned(),
        "check n1.log n2.log --raft etcd --pattern leader=REGEX".to_owned(),
        "score --profile light".to_owned(),
    ];
    for line in lines {
        let output = raft_sim(&format!("{line} --help"));
        assert_eq!(output.status.code(), Some(0), "{line}: {}", String::from_utf8_lossy(&output.stderr));
    }
}

/// The names that `--scenario`, `--subject`, `--engine` and `--without` take.
#[test]
fn every_scenario_subject_engine_and_checker_keeps_its_name() {
    let scenarios = "swarm elections replication pre_vote check_quorum transfers membership priorities reads sessions \
                     snapshots lost_log lying_sync bit_rot slow_disks bench";
    let checkers = "silence promises monotonic_term monotonic_commit monotonic_applied one_vote pre_vote \
                    election_safety election_quorum election_restriction snapshots leader_append_only log_matching \
                    state_machine_safety membership commit_rule leader_completeness durability applied same_state \
                    decided progress_order handovers leader_hints linearizable_reads acknowledged linearizability \
                    exactly_once leases read_confirmation check_quorum steady_leader election_timeout heartbeats \
                    leader_duties stranded_requests later_terms invariant runaway liveness members_serve changes_end \
                    leftovers split_votes growth limits honest_peers followers disk_handovers last_outcomes \
                    configured large_numbers refusals sessions wall_clocks registry backups snapshot_files";
    let lists = [
        ("scenarios", scenarios),
        ("subjects", "raft-core kvstore tikv-raft kvstore-go"),
        ("engines", "time pct explore"),
        ("checkers", checkers),
    ];
    let document: Value = serde_json::from_slice(&raft_sim("list --json").stdout).expect("one JSON document");
    for (list, names) in lists {
        let known = document[list].as_array().expect("a list");
        let known: Vec<&str> = known.iter().filter_map(|one| one["name"].as_str()).collect();
        for name in names.split_whitespace() {
            assert!(known.contains(&name), "{list} has no {name}: {known:?}");
        }
    }
}
