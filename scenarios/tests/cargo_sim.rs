//! What `cargo sim` does differently from `raft-sim`. The other tests here cover what they share.
//!
//! `cargo test` builds the program with other features. So the tests that run it call the alias, and are ignored
//! because of its build. CI runs them with `cargo test --test main -- --ignored cargo_sim::`.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
const INSTALLED: &str = "cargo install --locked --path scenarios/raft-sim && raft-sim";

/// Runs `cargo sim`. Returns its exit code, its output and its errors.
fn cargo_sim(arguments: &[&str]) -> (Option<i32>, String, String) {
    let mut command = Command::new(env!("CARGO"));
    command.args(["--quiet", "sim"]).args(arguments).current_dir(ROOT);
    let output = command.env_remove("RAFT_SIM_SEED").env_remove("RAFT_SIM_SEEDS").output().expect("it starts");
    let text = |bytes| String::from_utf8(bytes).expect("text");
    (output.status.code(), text(output.stdout), text(output.stderr))
}

/// The command that the program suggests instead, in an error of one line.
fn referral(arguments: &[&str]) -> String {
    let (code, output, error) = cargo_sim(arguments);
    assert_eq!((code, output.as_str(), error.lines().count()), (Some(2), "", 1), "{error}");
    let (_, command) = error.split_once("is not in this build; run: ").unwrap_or_else(|| panic!("{error}"));
    command.trim_end().to_owned()
}

fn empty_folder(name: &str) -> PathBuf {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("light").join(name);
    let _ = fs::remove_dir_all(&folder);
    fs::create_dir_all(&folder).expect("a folder");
    folder
}

/// Runs the first of 1,000 shards of the usual seeds. Returns the file with its results.
fn first_shard(folder: &Path) -> PathBuf {
    let (code, _, error) = cargo_sim(&["fuzz", "--shard", "0/1000", "--out", folder.to_str().expect("text")]);
    assert_eq!(code, Some(0), "{error}");
    folder.join("shard-0-of-1000/progress.json")
}

#[test]
#[ignore = "builds `cargo sim`"]
fn the_usual_campaign_has_2000_seeds() {
    assert!(cargo_sim(&["fuzz", "--help"]).1.contains("[default: 2000,"));
    let shard = fs::read_to_string(first_shard(&empty_folder("seeds"))).expect("a shard");
    assert!(shard.replace(char::is_whitespace, "").contains("\"end\":2000}"), "{shard}");
}

#[test]
#[ignore = "builds `cargo sim`"]
fn a_budget_of_events_is_not_capped_by_the_usual_seeds() {
    let (_, json, _) = cargo_sim(&["fuzz", "--budget-events", "5600000", "--json"]);
    let runs = json.lines().find_map(|line| line.trim().strip_prefix("\"runs\": ")?.trim_end_matches(',').parse().ok());
    assert!(runs > Some(2_000), "{runs:?}");
}

#[test]
#[ignore = "builds `cargo sim`"]
fn printed_commands_use_the_alias() {
    let (code, text, _) = cargo_sim(&["fuzz", "--subject", "kvstore-go", "--count", "10", "--no-shrink"]);
    assert_eq!(code, Some(1), "{text}");
    assert!(text.contains("cargo sim replay 0x") && !text.contains("cargo run"), "{text}");
    let (_, help, _) = cargo_sim(&["--help"]);
    assert!(help.contains("Usage: cargo sim ") && help.contains("cargo sim replay SEED"), "{help}");
}

#[test]
#[ignore = "builds `cargo sim`"]
fn another_subject_gets_the_command_that_has_it() {
    for verb in ["fuzz", "replay 0x2a", "shrink 0x2a", "explain 0x2a", "explore"] {
        for subject in ["kvstore", "tikv-raft"] {
            let line = format!("{verb} --subject {subject}");
            assert_eq!(referral(&line.split(' ').collect::<Vec<_>>()), format!("{INSTALLED} {line}"));
        }
    }
    let tape = "scenarios/raft-sim/tests/tapes/lost-write.json";
    assert!(
        referral(&["replay", "--tape", tape])
            .ends_with(&format!("--features openraft && raft-sim replay --tape {tape}"))
    );
}

#[test]
#[ignore = "builds `cargo sim`"]
fn shards_of_another_subject_get_the_command_that_merges_them() {
    let folder = empty_folder("shards");
    let shard = first_shard(&folder);
    let text = fs::read_to_string(&shard).expect("a shard");
    fs::write(&shard, text.replace("\"raft-core\"", "\"kvstore\"")).expect("a file");
    assert!(referral(&["merge", folder.to_str().expect("text")]).starts_with(&format!("{INSTALLED} merge ")));
}

#[test]
#[ignore = "builds `cargo sim`"]
fn bench_and_score_get_the_command_that_has_them() {
    assert_eq!(referral(&["bench"]), format!("{INSTALLED} bench"));
    assert_eq!(referral(&["score", "--bugs-dir", "my bugs"]), format!("{INSTALLED} score --bugs-dir 'my bugs'"));
}

#[test]
#[ignore = "builds `cargo sim`"]
fn a_cluster_file_gets_the_command_that_runs_it() {
    assert_eq!(referral(&["fuzz", "--cluster", "redis.toml"]), format!("{INSTALLED} fuzz --cluster redis.toml"));
}

#[test]
#[ignore = "builds `cargo sim`"]
fn a_subject_of_no_build_is_unknown() {
    let (code, _, error) = cargo_sim(&["fuzz", "--subject", "paxos"]);
    assert_eq!(code, Some(2));
    assert!(error.contains("unknown subject 'paxos'; known subjects are raft-core, kvstore-go"), "{error}");
}

#[test]
fn the_alias_builds_neither_kvstore_nor_the_raft_crate() {
    let config = fs::read_to_string(format!("{ROOT}/.cargo/config.toml")).expect("the alias");
    assert!(config.contains(concat!("--package ", env!("CARGO_PKG_NAME"), " --no-default-features ")), "{config}");
    let mut tree = Command::new(env!("CARGO"));
    tree.args(["tree", "--frozen", "--edges=no-dev", "--prefix=none", "--package", env!("CARGO_PKG_NAME")]);
    tree.arg("--no-default-features");
    let tree = String::from_utf8(tree.output().expect("cargo starts").stdout).expect("text");
    let packages: Vec<&str> = tree.lines().filter_map(|line| line.split(' ').next()).collect();
    assert!(packages.contains(&"raft-core"), "{tree}");
    for heavy in ["kvstore-core", "imbl", "raft", "protobuf", "mimalloc", "flate2"] {
        assert!(!packages.contains(&heavy), "{heavy}");
    }
}

/// `raft-core` has fault points, which this scenario leaves out on purpose.
#[test]
#[ignore = "builds `cargo sim`"]
fn the_scenario_of_the_readme_gives_no_warning() {
    let (code, output, error) = cargo_sim(&["fuzz", "--scenario", "elections", "--count", "5"]);
    assert_eq!(code, Some(0), "{error}");
    assert!(!(output.clone() + &error).contains("Warning"), "{output}{error}");
}
