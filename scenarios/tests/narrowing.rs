//! The options `--nodes` and `--faults`.

use std::path::Path;

use serde_json::{Value, json};

use crate::shell::{folder, shell, words};

fn document(here: &Path, line: &str) -> Value {
    let output = shell(here, &format!("{line} --json"));
    serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{line}: {}", words(&output.stderr)))
}

/// The recovery phase shuts down or cuts off the servers that are no members.
const OF_RECOVERY: [&str; 2] = ["crash", "partition"];

#[test]
fn every_cluster_has_the_chosen_size_and_the_chosen_faults() {
    let campaign = document(&folder("narrowed"), "raft-sim fuzz --count 5 --nodes 4 --faults Bridge,clock-freeze");
    assert_eq!(campaign["nodes"], json!([4, 4]));
    let mut faults = campaign["faults"].as_object().expect("counts").clone();
    faults.retain(|class, _| !OF_RECOVERY.contains(&class.as_str()));
    assert_eq!(faults.keys().collect::<Vec<_>>(), ["bridge", "clock_freeze"]);
    assert!(faults.values().all(|count| count.as_u64() >= Some(5)), "{faults:?}");
}

/// Besides its nemesis, `swarm` adds upgrades, holds and partitions, and `bench` has no nemesis at all.
#[test]
fn no_fault_of_another_class_is_left_in_a_plan() {
    let here = folder("narrowed-others");
    for options in ["--count 30 --scenario swarm", "--count 1 --scenario bench"] {
        let campaign = document(&here, &format!("raft-sim fuzz {options} --faults loss"));
        let mut faults = campaign["faults"].as_object().expect("counts").clone();
        // `bench` has no recovery phase.
        faults.retain(|class, _| options.ends_with("bench") || !OF_RECOVERY.contains(&class.as_str()));
        assert_eq!(faults.keys().collect::<Vec<_>>(), ["loss"]);
    }
    for seed in 0..10 {
        let text = words(&shell(&here, &format!("raft-sim replay {seed} --faults loss")).stdout);
        assert!(text.contains("% lost") && !text.contains(" FAULT "), "{text}");
    }
}

#[test]
fn the_printed_command_repeats_a_failure_whose_folder_is_its_own() {
    let here = folder("narrowed-failure");
    let options = "--subject kvstore-go --nodes 3 --faults crash,partition";
    let campaign = document(&here, &format!("raft-sim fuzz --count 10 --no-shrink {options}"));
    let failure = &campaign["failures"][0];
    let (_, arguments) = failure["replay"].as_str().expect("a command").split_once(" replay ").expect("a replay");
    assert!(arguments.ends_with(options), "{arguments}");
    let again = document(&here, &format!("raft-sim replay {arguments}"));
    assert_eq!((&again["failure"]["detail"], &again["failure"]["event"]), (&failure["detail"], &failure["event"]));
    let folders = words(&shell(&here, "ls target/*").stdout);
    assert!(folders.lines().all(|name| name.starts_with("kvstore-go-swarm-3-nodes-faults-partition-crash-0x")));
    assert!(!folders.is_empty());
}

#[test]
fn shards_keep_their_options_and_do_not_mix_with_others() {
    let here = folder("narrowed-shards");
    shell(&here, "for k in 0 1; do raft-sim fuzz --count 4 --shard $k/2 --out out --nodes 2 --faults pause; done");
    let whole = document(&here, "raft-sim fuzz --count 4 --nodes 2 --faults pause");
    assert_eq!(document(&here, "raft-sim merge out")["trace_hash"], whole["trace_hash"]);
    let other = shell(&here, "raft-sim fuzz --count 4 --shard 0/2 --out out --nodes 3 --faults pause");
    assert!(words(&other.stderr).contains("[--nodes 2 --faults pause], not [--nodes 3"), "{}", words(&other.stderr));
}

#[test]
fn what_a_scenario_cannot_have_is_refused() {
    let here = folder("narrowed-refusals");
    let tape = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/tapes/E3-counts-replies.json");
    std::fs::copy(tape, here.join("tape.json")).expect("a tape");
    for (line, problem) in [
        ("fuzz --nodes 0", "--nodes"),
        ("fuzz --nodes 8", "a Raft has at most 7 nodes"),
        ("fuzz --nodes 3 --scenario bench", "sets the size of its clusters"),
        ("fuzz --faults crashes", "did you mean crash?"),
        ("fuzz --faults bit_rot", "the scenario swarm has no bit_rot"),
        ("fuzz --faults connection_reset", "the scenario swarm has no connection_reset"),
        ("fuzz --faults ring --nodes 3", "ring needs at least 4 nodes"),
        ("fuzz --faults none,loss", "none cannot be combined with loss"),
        ("replay tape.json --nodes 3", "--nodes cannot be used with a tape"),
        ("shrink tape.json --faults loss", "--faults cannot be used with a tape"),
    ] {
        let output = shell(&here, &format!("raft-sim {line}"));
        let error = words(&output.stderr);
        assert!(output.status.code() == Some(2) && error.lines().count() == 1, "{line}: {error}");
        assert!(error.contains(problem), "{line}: {error}");
    }
}
